//! Records and removes stored releases.

use std::collections::{BTreeMap, BTreeSet};

use rollcall_ident::{Feature, GroupName, Hop, PackageName, ReleaseIdent, Revision, RolloutId};

use crate::apply::Transition;
use crate::model::answer::{Rejection, Reply};
use crate::model::history::Event;
use crate::model::log::Actor;
use crate::model::state::{Group, Rollout, State};
use crate::model::store::{
    Archive, MAX_RELEASES, Need, Size, Store, StoreCommand, StoreEvent, StoreLimits, StoreRejection, StoredRelease,
};
use crate::rules::access::is_same_person;
use crate::rules::releases::hops::hops_of;

impl State {
    /// Who uploaded the release that the rollout brings. A restart or a new configuration brings none.
    pub(crate) fn uploader_of(&self, rollout: &Rollout) -> Option<&Actor> {
        let reached = rollout.previous.as_ref().filter(|_| rollout.was_settled);
        let is_new = !rollout.kind.is_restart() && reached.is_none_or(|it| it.bare() != rollout.target.bare());
        self.store.get(&rollout.target).filter(|_| is_new).map(|stored| &stored.uploader)
    }
}

impl Store {
    fn forget_removal(&mut self, release: &ReleaseIdent) {
        self.removed.remove(release);
        self.expired.remove(release);
    }
}

impl Transition<'_> {
    pub(in crate::apply) fn change_store(&mut self, command: &StoreCommand) -> Result<Reply, Rejection> {
        if !self.state.has(Feature::ReleaseStore) {
            return Err(StoreRejection::LevelTooLow.into());
        }
        self.expect_unchanged_since(self.state.store.modified_revision)?;
        match command {
            StoreCommand::Record { release, archive } => self.record_release(release.bare(), self.new_record(*archive)),
            StoreCommand::RecordWithSettings { release, archive, settings } => {
                self.expect_feature(Feature::PublicSettings)?;
                self.record_release(
                    release.bare(),
                    StoredRelease { settings: settings.clone(), ..self.new_record(*archive) },
                )
            }
            StoreCommand::RecordWithHops { release, archive, settings, hops } => {
                self.expect_feature(Feature::LoggedHops)?;
                let stored =
                    StoredRelease { settings: settings.clone(), hops: hops.clone(), ..self.new_record(*archive) };
                self.record_release(release.bare(), stored)
            }
            StoreCommand::NoteHops { release, hops } => {
                self.expect_feature(Feature::LoggedHops)?;
                self.note_hops(release.bare(), hops)
            }
            StoreCommand::Remove { release } => self.remove_release(release.bare()),
            StoreCommand::RestrictDownloads { is_restricted } => {
                self.expect_feature(Feature::RestrictedDownloads)?;
                self.restrict_downloads(*is_restricted);
                Ok(())
            }
            StoreCommand::SetLimits { max_release_bytes, quota_bytes, keep_count } => {
                let old = self.state.store.limits;
                self.set_store_limits(StoreLimits {
                    max_release_bytes: max_release_bytes.unwrap_or(old.max_release_bytes),
                    quota_bytes: quota_bytes.unwrap_or(old.quota_bytes),
                    keep_count: keep_count.unwrap_or(old.keep_count),
                })
            }
        }?;
        self.state.store.modified_revision = self.revision;
        Ok(Reply::Done)
    }

    fn restrict_downloads(&mut self, is_restricted: bool) {
        self.state.store.restricts_downloads = is_restricted;
        let event = if is_restricted { StoreEvent::DownloadsRestricted } else { StoreEvent::DownloadsOpened };
        self.emit(Event::Store(event));
    }

    /// A cluster that reaches the level before its first upload and its first rollout is new. Nobody relies on its downloads.
    pub(in crate::apply) fn restrict_downloads_if_new(&mut self) {
        let is_new = self.state.store.modified_revision == Revision(0) && self.state.rollouts.is_empty();
        self.state.store.restricts_downloads = is_new;
    }

    /// The record of an archive that the caller uploads now.
    pub(in crate::apply) fn new_record(&self, archive: Archive) -> StoredRelease {
        StoredRelease {
            archive,
            uploader: self.actor.clone(),
            uploaded_at: self.now,
            revision: self.revision,
            groups: self.limit.clone(),
            settings: BTreeMap::new(),
            hops: Vec::new(),
        }
    }

    /// The first hops of a release stay, so a leader with another pack can't change them.
    fn note_hops(&mut self, release: ReleaseIdent, hops: &[Hop]) -> Result<(), StoreRejection> {
        match self.state.store.releases.get_mut(&release) {
            Some(stored) if stored.hops.is_empty() => stored.hops = hops.to_vec(),
            Some(_) => return Err(StoreRejection::AlreadyStored(release)),
            None => return Err(StoreRejection::NotStored(release)),
        }
        self.judge_hops_again(&release);
        self.emit(Event::Store(StoreEvent::HopsRecorded { release }));
        Ok(())
    }

    /// Follows a change of what the rule on hops knows about the release.
    pub(in crate::apply) fn judge_hops_again(&mut self, release: &ReleaseIdent) {
        let has_hops =
            |group: &&Group| group.target.as_ref().is_some_and(|target| hops_of(self.state, target).is_some());
        let groups = self.state.groups_running(release).filter(has_hops);
        for name in groups.map(|group| group.name.clone()).collect::<Vec<_>>() {
            self.touch_all_members(&name);
        }
    }

    pub(in crate::apply) fn record_release(
        &mut self,
        release: ReleaseIdent,
        stored: StoredRelease,
    ) -> Result<(), StoreRejection> {
        let archive = stored.archive;
        let (store, file) = (&self.state.store, archive.file);
        match store.get(&release).map(|stored| stored.archive) {
            Some(stored) if stored.file == file || stored.contents == archive.contents => {
                return Err(StoreRejection::AlreadyStored(release));
            }
            Some(_) => return Err(StoreRejection::IdentTaken(release)),
            None => {}
        }
        match store.digest_of(&release) {
            Some(former) if former != file.digest => return Err(StoreRejection::IdentWasTaken(release)),
            Some(_) => {}
            None => self.expect_no_approval_bypassed(&release)?,
        }
        let (size, StoreLimits { max_release_bytes, quota_bytes, .. }) = (Size(file.size_bytes), store.limits);
        if size.0 > max_release_bytes {
            return Err(StoreRejection::ReleaseTooLarge { size, limit: Size(max_release_bytes) });
        }
        self.state.store.forget_removal(&release);
        self.state.store.releases.insert(release.clone(), stored);
        self.emit(Event::Store(StoreEvent::ReleaseStored { release: release.clone(), file }));
        self.judge_hops_again(&release);
        // ORDER: the releases that this one displaces don't count against the quota. A refusal restores them.
        self.expire_releases(release.package());
        let used = self.state.store.used_bytes();
        if used > quota_bytes {
            let free = Size(quota_bytes.saturating_sub(used - size.0));
            return Err(StoreRejection::QuotaExceeded { size, free, quota: Size(quota_bytes) });
        }
        if self.state.store.releases.len() > MAX_RELEASES {
            return Err(StoreRejection::TooManyReleases(MAX_RELEASES as u64));
        }
        Ok(())
    }

    /// An approval covers the archive that was stored at the time. A later upload must not supply another.
    fn expect_no_approval_bypassed(&self, release: &ReleaseIdent) -> Result<(), StoreRejection> {
        let is_waiting = |group: &GroupName| self.state.active_update(group).is_some_and(|it| it.awaits_own_approval());
        let is_approved = |need: &&Need| !matches!(need, Need::Target(group) if is_waiting(group));
        let needs = self.state.needs_for(release.package()).remove(release).unwrap_or_default();
        let mut groups = needs.iter().filter(is_approved).filter_map(Need::group);
        match groups.find(|group| self.state.groups[group].policy.approval_required) {
            Some(group) => Err(StoreRejection::UploadAfterApproval { release: release.clone(), group: group.clone() }),
            None => Ok(()),
        }
    }

    pub(in crate::apply) fn expect_not_uploader(&self, id: RolloutId) -> Result<(), Rejection> {
        let uploader = self.state.rollouts.get(&id).and_then(|rollout| self.state.uploader_of(rollout));
        // In an open cluster, `ann@laptop` and `ann@desk` are two actors, as they are for the start of a rollout.
        let is_same =
            |uploader: &Actor| uploader == self.actor || (self.has_ca() && is_same_person(&uploader.0, &self.actor.0));
        if uploader.is_some_and(is_same) {
            return Err(StoreRejection::ApprovalByUploader { rollout: id, actor: self.actor.0.clone() }.into());
        }
        Ok(())
    }

    fn remove_release(&mut self, release: ReleaseIdent) -> Result<(), StoreRejection> {
        if self.state.store.get(&release).is_none() {
            return Err(StoreRejection::NotStored(release));
        }
        if let Some(need) = self.state.needs_for(release.package()).remove(&release).into_iter().flatten().next() {
            return Err(StoreRejection::ReleaseNeeded { release, need });
        }
        self.drop_release(&release);
        self.emit(Event::Store(StoreEvent::ReleaseRemoved { release }));
        Ok(())
    }

    fn set_store_limits(&mut self, limits: StoreLimits) -> Result<(), StoreRejection> {
        let StoreLimits { max_release_bytes, quota_bytes, keep_count } = limits;
        let values =
            [("max_release_bytes", max_release_bytes), ("quota_bytes", quota_bytes), ("keep_count", keep_count.into())];
        if let Some((field, _)) = values.into_iter().find(|(_, value)| *value == 0) {
            return Err(StoreRejection::LimitIsZero(field.to_owned()));
        }
        self.state.store.limits = limits;
        self.emit(Event::Store(StoreEvent::StoreLimitsChanged(limits)));
        let packages: BTreeSet<_> = self.state.store.releases.keys().map(|it| it.package().clone()).collect();
        packages.iter().for_each(|package| self.expire_releases(package));
        Ok(())
    }

    /// Removes the package's unneeded releases, except the `keep_count` that were uploaded last.
    fn expire_releases(&mut self, package: &PackageName) {
        for release in
            self.state.expiring_releases(package).into_iter().skip(self.state.store.limits.keep_count as usize)
        {
            if self.state.has(Feature::ChannelExpiry) && self.state.store.has_later_build(&release) {
                let contents = self.state.store.releases[&release].archive.contents;
                self.state.store.expired.insert(release.clone(), contents);
            }
            self.drop_release(&release);
            self.emit(Event::Store(StoreEvent::ReleaseExpired { release }));
        }
    }

    /// Keeps only the release's digest. BOUND: a full table forgets its oldest removal.
    fn drop_release(&mut self, release: &ReleaseIdent) {
        let store = &mut self.state.store;
        let Some(stored) = store.releases.remove(release) else { return };
        if store.removed.len() >= MAX_RELEASES {
            let oldest = store.removed.iter().min_by_key(|(_, (_, revision))| *revision).map(|(it, _)| it.clone());
            oldest.into_iter().for_each(|oldest| store.forget_removal(&oldest));
        }
        store.removed.insert(release.clone(), (stored.archive.file.digest, self.revision));
        self.withdraw_from_channels(release);
    }
}
