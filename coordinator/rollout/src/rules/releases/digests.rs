//! Which digest a release must have in a group.
//!
//! INVARIANT I-34: once a rollout with a digest has begun or succeeded, only another such rollout of the same group changes
//! the digest of that release in the group. It holds for catch-ups and rollbacks too. A rollout that ends before its first
//! step leaves no digest, which may have been mistyped or unapproved.

use rollcall_ident::{Digest, Feature, ReleaseIdent};

use crate::legacy;
use crate::model::access::Patterns;
use crate::model::answer::Rejection;
use crate::model::state::{ChannelRelease, Group, Rollout, State};

impl State {
    /// The digest for a new rollout: the given one, else the group's own, else that of a channel or the store.
    ///
    /// # Errors
    /// The given digest is new to the group, and a channel has another.
    pub(crate) fn digest_to_start(
        &self,
        group: &Group,
        release: &ReleaseIdent,
        given: Option<Digest>,
    ) -> Result<Option<Digest>, Rejection> {
        let active = self.active_update(&group.name).filter(|active| active.target.bare() == release.bare());
        let waiting = active.filter(|_| self.has(Feature::PinnedDigests)).and_then(|active| active.digest);
        match waiting.or_else(|| pinned(group, release)).filter(|own| given.is_none_or(|given| given == *own)) {
            Some(own) => Ok(Some(own)),
            None => Ok(agreed(release, self.channel_digest(group, release), given)?
                .or_else(|| self.store.stored_digest(release))
                .or_else(|| legacy::reached_digest(self, &group.name, release))),
        }
    }

    /// The digest with which a member of `group` returns to `release`.
    pub(crate) fn digest_to_return(&self, group: &Group, release: &ReleaseIdent) -> Option<Digest> {
        pinned(group, release)
            .or_else(|| self.channel_digest(group, release))
            .or_else(|| self.store.stored_digest(release))
    }

    /// The digest for a promotion by a caller with this limit: the given one, the store's, or that of an earlier promotion.
    ///
    /// # Errors
    /// The two differ. The digest of a promotion under another limit only fills in for a missing one, and only if that limit
    /// covers a group with a say in the package. A release that staging has tested thus keeps its digest in production.
    pub(crate) fn digest_to_promote(
        &self,
        limit: &Patterns,
        release: &ReleaseIdent,
        given: Option<Digest>,
    ) -> Result<Option<Digest>, Rejection> {
        self.store.expect_digest(release, given)?;
        let given = given.or_else(|| self.store.stored_digest(release));
        let mut earlier = self.promotions_of(release).filter(|it| it.groups.allow_all() || it.groups == *limit);
        let has_say = |it: &&ChannelRelease| self.has_say_in_package(&it.groups, release);
        let of_others = || self.promotions_of(release).filter(has_say).find_map(|it| it.digest);
        Ok(agreed(release, earlier.find_map(|it| it.digest), given)?.or_else(of_others))
    }

    /// The digest of a promotion that counts for the group. The group's own channel comes first.
    fn channel_digest(&self, group: &Group, release: &ReleaseIdent) -> Option<Digest> {
        let own = group.channel.as_ref().and_then(|name| self.channels.get(name)?.releases.get(&release.bare()));
        let all = own.into_iter().chain(self.promotions_of(release));
        all.filter(|it| it.groups.allow(group.name.as_str())).find_map(|it| it.digest)
    }

    fn promotions_of<'a>(&'a self, release: &ReleaseIdent) -> impl Iterator<Item = &'a ChannelRelease> + use<'a> {
        let release = release.bare();
        self.channels.values().filter_map(move |channel| channel.releases.get(&release))
    }

    /// Whether the group has the digest of its rollout, if that is under way.
    pub(crate) fn has_pinned_digest_of(&self, rollout: &Rollout) -> bool {
        let is_due =
            rollout.is_active() && rollout.begun && rollout.digest.is_some() && self.has(Feature::PinnedDigests);
        !is_due || pinned(&self.groups[&rollout.group], &rollout.target) == rollout.digest
    }
}

fn pinned(group: &Group, release: &ReleaseIdent) -> Option<Digest> {
    group.digests.get(&release.bare()).map(|(digest, _)| *digest)
}

fn agreed(release: &ReleaseIdent, known: Option<Digest>, given: Option<Digest>) -> Result<Option<Digest>, Rejection> {
    match (known, given) {
        (Some(known), Some(given)) if known != given => Err(Rejection::DigestDiffers {
            release: release.clone(),
            known: known.to_string(),
            given: given.to_string(),
        }),
        (known, given) => Ok(given.or(known)),
    }
}
