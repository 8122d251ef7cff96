//! Starts a rollout to a version of a system package. One entry records a peer's copy of the release and starts its rollout.

use rollcall_ident::{Feature, ReleaseIdent};

use crate::apply::Transition;
use crate::model::answer::{Rejection, Reply};
use crate::model::state::{RolloutKind, Source, Upgrade, VersionCopy};
use crate::model::store::{StoreRejection, StoredRelease};
use crate::rules::releases::downgrade::Choice;
use crate::rules::releases::hops::has_mixed_platforms;

impl Transition<'_> {
    pub(in crate::apply) fn start_upgrade(&mut self, upgrade: &Upgrade) -> Result<Reply, Rejection> {
        self.expect_feature(Feature::DowngradeGuard)?;
        let Upgrade { group: name, target, digest, version, is_named, copy, .. } = upgrade;
        if upgrade.is_only_retry() {
            return Err(StoreRejection::NotStored(target.clone()).into());
        }
        // ORDER: the rights were judged by the state as it is before any change.
        let routine = self.state.as_routine(upgrade);
        let group = self.state.groups.get(name).ok_or_else(|| Rejection::UnknownGroup(name.clone()))?;
        let pending_config = group.config;
        let planned = Choice::Planned { has_mixed_platforms: has_mixed_platforms(self.state, group) };
        if let Some(copy) = copy {
            self.record_copy(target, copy)?;
        }
        if let Some(version) = version {
            self.note_package_version(name, target, version);
        }
        let Some(routine) = routine else {
            let choice = if *is_named { Choice::Named } else { planned };
            return self.start_rollout_by_request(name, target, *digest, RolloutKind::Update, choice);
        };
        let target = target.with_config(routine.config);
        let id = self.start_rollout(name, &target, *digest, RolloutKind::Update, Source::Operator, planned)?;
        self.rollout_mut(id).is_routine_upgrade = true;
        self.group_mut(name).config = pending_config;
        self.decline_channel_head(name, &target);
        Ok(Reply::RolloutStarted(id))
    }

    /// The copy has the hooks of its base, so it also has that release's hops and its uploader's limit.
    fn record_copy(&mut self, target: &ReleaseIdent, copy: &VersionCopy) -> Result<(), Rejection> {
        let store = &self.state.store;
        let base = store.get(&copy.base).ok_or_else(|| StoreRejection::NotStored(copy.base.clone()))?;
        if store.get(target).is_some() {
            return store.expect_digest(target, Some(copy.archive.file.digest));
        }
        let stored = StoredRelease {
            groups: base.groups.clone(),
            hops: base.hops.clone(),
            settings: copy.settings.clone(),
            ..self.new_record(copy.archive)
        };
        self.record_release(target.bare(), stored)?;
        self.state.store.modified_revision = self.revision;
        Ok(())
    }
}
