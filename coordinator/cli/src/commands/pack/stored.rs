//! The stored releases that were made from a pack.

use rollcall_ident::ReleaseIdent;
use rollcall_proto::v1;
use rollcall_release::recipes::Recipe;
use tempfile::TempDir;

use crate::app::App;
use crate::args::ReadArgs;
use crate::failure::Failure;
use crate::store::{download_unpacked, list_with};
use crate::view::GroupView;

/// BOUND: the archive that a command downloads only to learn whether it is from a pack. A pack has a hundredth of this.
const MAX_PROBED_BYTES: u64 = 4 << 20;

/// A stored release that was made from a pack, in a temporary folder.
pub struct PackRelease {
    pub ident: ReleaseIdent,
    pub recipe: Recipe,
    _folder: TempDir,
}

/// The stored releases of one package, in ident order.
pub struct Stored(Vec<(ReleaseIdent, v1::StoredRelease)>);

impl PackRelease {
    pub async fn download(ident: &ReleaseIdent, app: &App) -> Result<Self, Failure> {
        let folder = TempDir::new()?;
        download_unpacked(app, ident, folder.path()).await?;
        Self::read(ident, folder)
    }

    fn read(ident: &ReleaseIdent, folder: TempDir) -> Result<Self, Failure> {
        Ok(Self { ident: ident.clone(), recipe: Recipe::read(folder.path(), &ident.to_string())?, _folder: folder })
    }
}

impl Stored {
    /// Lists the releases of a package such as `local/web`. A peer that has no store lists none.
    pub async fn list(package: Option<&str>, read: &ReadArgs, app: &App) -> Result<Self, Failure> {
        let Some(package) = package.and_then(|package| package.parse().ok()) else { return Ok(Self(Vec::new())) };
        let records = match list_with(app, Some(&package), read).await {
            Err(Failure::Refused { .. }) => Vec::new(),
            listed => listed?.items,
        };
        Ok(Self(records.into_iter().filter_map(|record| Some((record.ident.parse().ok()?, record))).collect()))
    }

    pub fn idents(&self) -> impl DoubleEndedIterator<Item = &ReleaseIdent> {
        self.0.iter().map(|(ident, _)| ident)
    }

    pub fn record(&self, release: &ReleaseIdent) -> Option<&v1::StoredRelease> {
        self.0.iter().find(|(ident, _)| ident == release).map(|(_, record)| record)
    }

    /// The release that holds a group's settings: its target, or else the newest that a member runs. It is stored.
    pub fn release_of(&self, group: &GroupView) -> Option<ReleaseIdent> {
        let is_stored = |release: &ReleaseIdent| self.record(release).is_some();
        let running = group.members.iter().filter_map(|member| bare_release(member.release.as_deref()?));
        let newest = running.filter(is_stored).max_by(ReleaseIdent::cmp_by_version);
        group.target.as_deref().and_then(bare_release).or(newest).filter(is_stored)
    }

    /// `None` if the release is not stored or not from a pack, or if the caller may not download it.
    pub async fn pack_release(&self, release: &ReleaseIdent, app: &App) -> Result<Option<PackRelease>, Failure> {
        let may_be_pack =
            |record: &&v1::StoredRelease| !record.settings.is_empty() || record.size_bytes <= MAX_PROBED_BYTES;
        if self.record(release).filter(may_be_pack).is_none() {
            return Ok(None);
        }
        let folder = TempDir::new()?;
        match download_unpacked(app, release, folder.path()).await {
            Ok(()) => Ok(PackRelease::read(release, folder).ok()),
            Err(Failure::Refused { .. }) => Ok(None),
            Err(failure) => Err(failure),
        }
    }

    /// Like [`Self::pack_release`], for the release that holds a group's settings.
    pub async fn pack_release_of(&self, group: &GroupView, app: &App) -> Result<Option<PackRelease>, Failure> {
        match self.release_of(group) {
            Some(release) => self.pack_release(&release, app).await,
            None => Ok(None),
        }
    }
}

/// An ident from the API, without its configuration.
pub fn bare_release(text: &str) -> Option<ReleaseIdent> {
    text.parse::<ReleaseIdent>().ok().map(|release| release.bare())
}
