//! The stored releases that were made from a pack.

use rollcall_ident::{Hop, ReleaseIdent};
use rollcall_proto::v1;
use rollcall_release::recipes::{PrivateFolder, Recipe, RecipeError};

use crate::Cluster;

/// BOUND: the archive that is unpacked only to learn whether it is from a pack. A pack has a hundredth of this.
const MAX_PROBED_BYTES: u64 = 4 << 20;

/// A stored release that was made from a pack.
#[derive(Debug)]
pub struct PackRelease {
    /// Its name.
    pub ident: ReleaseIdent,
    /// What its author has chosen.
    pub recipe: Recipe,
    /// Its files.
    pub folder: PrivateFolder,
}

/// The stored releases of one package, in ident order.
#[derive(Debug, Default)]
pub struct Stored(Vec<(ReleaseIdent, v1::StoredRelease)>);

impl PackRelease {
    /// Reads the release that was unpacked into `folder`.
    pub fn read(ident: &ReleaseIdent, folder: PrivateFolder) -> Result<Self, RecipeError> {
        Ok(Self { ident: ident.clone(), recipe: Recipe::read(folder.path(), &ident.to_string())?, folder })
    }
}

impl FromIterator<v1::StoredRelease> for Stored {
    fn from_iter<Records: IntoIterator<Item = v1::StoredRelease>>(records: Records) -> Self {
        Self(records.into_iter().filter_map(|record| Some((record.ident.parse().ok()?, record))).collect())
    }
}

impl Stored {
    pub(crate) fn idents(&self) -> impl DoubleEndedIterator<Item = &ReleaseIdent> {
        self.0.iter().map(|(ident, _)| ident)
    }

    /// The record of a release without a configuration.
    pub fn record(&self, release: &ReleaseIdent) -> Option<&v1::StoredRelease> {
        self.0.iter().find(|(ident, _)| ident == release).map(|(_, record)| record)
    }

    /// The release that holds a group's settings: its target, or else the newest that a member runs. It is stored.
    pub fn release_of(&self, target: &str, running: impl Iterator<Item = ReleaseIdent>) -> Option<ReleaseIdent> {
        bare_release(target).or_else(|| self.newest_of(running)).filter(|release| self.record(release).is_some())
    }

    pub(crate) fn newest_of(&self, releases: impl Iterator<Item = ReleaseIdent>) -> Option<ReleaseIdent> {
        releases.filter(|release| self.record(release).is_some()).max_by(ReleaseIdent::cmp_by_version)
    }

    /// `None` if the release is not stored or not from a pack, or if the caller may not download it.
    pub async fn pack_release<C: Cluster>(
        &self,
        release: &ReleaseIdent,
        cluster: &C,
    ) -> Result<Option<PackRelease>, C::Error> {
        if self
            .record(release)
            .is_none_or(|record| !record.settings.contains_key("pack") && record.size_bytes > MAX_PROBED_BYTES)
        {
            return Ok(None);
        }
        match cluster.release(release).await {
            Err(error) if C::is_refusal(&error) => Ok(None),
            unpacked => Ok(unpacked?.ok()),
        }
    }
}

/// An ident from the API, without its configuration.
pub fn bare_release(text: &str) -> Option<ReleaseIdent> {
    text.parse::<ReleaseIdent>().ok().map(|release| release.bare())
}

/// Converts a hop from the API.
pub fn hop_from_wire(v1::Hop { from, to, one_way, needs_finalize }: v1::Hop) -> Hop {
    Hop { from, to, is_one_way: one_way, needs_finalize }
}

/// Converts a hop for the API.
pub fn hop_to_wire(Hop { from, to, is_one_way, needs_finalize }: Hop) -> v1::Hop {
    v1::Hop { from, to, one_way: is_one_way, needs_finalize }
}
