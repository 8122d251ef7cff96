//! Channel commands, and their effect on the groups that follow the channel.

use std::collections::BTreeSet;

use rollcall_ident::{ChannelName, Digest, Feature, GroupName, ReleaseIdent, RolloutId};

use crate::apply::Transition;
use crate::model::answer::{Cause, Reason, Rejection, Reply};
use crate::model::history::Event;
use crate::model::policy::OnDemote;
use crate::model::state::{Channel, ChannelRelease, Deletable, RolloutKind, RolloutStatus, Source};
use crate::rules::blame::bad_way_back;
use crate::rules::releases::downgrade::Choice;
use crate::rules::releases::follow::{followers, release_to_follow};

/// BOUND: a group with this many demotions forgets those that don't concern its members.
const MAX_DEMOTIONS: usize = 32;

impl Transition<'_> {
    pub(in crate::apply) fn create_channel(&mut self, channel: &ChannelName) -> Result<Reply, Rejection> {
        if self.state.channels.contains_key(channel) {
            return Err(Rejection::AlreadySo(Cause::ChannelExists { channel: channel.clone() }.into()));
        }
        self.expect_not_deleted(&Deletable::Channel(channel.clone()))?;
        self.ensure_channel(channel);
        Ok(Reply::Done)
    }

    /// Creates the channel if it is missing. A group that follows a channel declares it.
    pub(in crate::apply) fn ensure_channel(&mut self, channel: &ChannelName) {
        if !self.state.channels.contains_key(channel) {
            self.state.channels.insert(channel.clone(), Channel::new(channel.clone(), self.revision));
            self.emit(Event::ChannelCreated { channel: channel.clone() });
        }
    }

    pub(in crate::apply) fn delete_channel(&mut self, channel: &ChannelName) -> Result<Reply, Rejection> {
        if let Some(group) = self.state.groups.values().find(|group| group.channel.as_ref() == Some(channel)) {
            return Err(Rejection::ChannelInUse { channel: channel.clone(), group: group.name.clone() });
        }
        self.expect_channel(channel)?;
        self.state.channels.remove(channel);
        self.state.access.promoters.remove(channel);
        self.note_deleted(Deletable::Channel(channel.clone()));
        self.emit(Event::ChannelDeleted { channel: channel.clone() });
        Ok(Reply::Done)
    }

    /// Checks that the channel exists and has not changed since the expected revision.
    fn expect_channel(&self, channel: &ChannelName) -> Result<(), Rejection> {
        let found = self.state.channels.get(channel).ok_or_else(|| Rejection::UnknownChannel(channel.clone()))?;
        self.expect_unchanged_since(found.modified_revision)
    }

    pub(in crate::apply) fn promote(
        &mut self,
        releases: &[(ReleaseIdent, Option<Digest>)],
        channel: &ChannelName,
    ) -> Result<Reply, Rejection> {
        self.expect_channel(channel)?;
        self.drop_expected_revision();
        let (promoted_at, revision, limit) = (self.now, self.revision, self.limit.clone());
        for (release, digest) in releases {
            let digest = self.state.digest_to_promote(&limit, release, *digest)?;
            let Some(found) = self.state.channels.get_mut(channel) else { continue };
            found.modified_revision = revision;
            // A promotion under another limit is replaced. It would otherwise keep the release from this caller's groups.
            if found.releases.get(release).is_some_and(|known| known.groups.allow_all() || known.groups == limit) {
                return Err(Rejection::AlreadySo(
                    Cause::InChannel { release: release.clone(), channel: channel.clone() }.into(),
                ));
            }
            found.releases.insert(release.clone(), ChannelRelease { digest, promoted_at, groups: limit.clone() });
            self.note_promoter(channel, release);
            self.emit(Event::ReleasePromoted { release: release.clone(), channel: channel.clone(), digest });
        }
        let idents: Vec<ReleaseIdent> = releases.iter().map(|(release, _)| release.clone()).collect();
        let followers = self.followers_within_limit(channel, &idents);
        Ok(Reply::Promoted(followers.iter().filter_map(|group| self.follow_channel(group, releases)).collect()))
    }

    fn followers_within_limit(&self, channel: &ChannelName, releases: &[ReleaseIdent]) -> Vec<GroupName> {
        followers(self.state, channel, releases).into_iter().filter(|group| self.limit.allow(group.as_str())).collect()
    }

    pub(in crate::apply) fn demote(
        &mut self,
        releases: &[ReleaseIdent],
        channel: &ChannelName,
    ) -> Result<Reply, Rejection> {
        self.expect_channel(channel)?;
        self.drop_expected_revision();
        let revision = self.revision;
        for release in releases {
            let Some(found) = self.state.channels.get_mut(channel) else { continue };
            found.modified_revision = revision;
            if found.releases.remove(release).is_none() {
                return Err(Rejection::NotInChannel { release: release.clone(), channel: channel.clone() });
            }
            self.forget_promoter(channel, release);
            self.note_demotion(release, channel);
            self.emit(Event::ReleaseDemoted { release: release.clone(), channel: channel.clone() });
        }
        let mut ended = Vec::new();
        for group in self.followers_within_limit(channel, releases) {
            // Demoting the target affects its rollout even if the target is not the channel's head.
            match self.state.active_update(&group) {
                Some(rollout) if releases.contains(&rollout.target.bare()) && rollout.going_back.is_none() => {
                    let (id, target) = (rollout.id, rollout.target.clone());
                    self.apply_on_demote(id, Cause::Demoted { release: target, channel: channel.clone() });
                    ended.push(id);
                }
                Some(_) => {}
                None => {
                    self.follow_channel(&group, &[]);
                }
            }
        }
        Ok(Reply::Demoted(ended))
    }

    /// Takes a release that the store has dropped out of the channels. That is no demotion, and it changes no head.
    pub(super) fn withdraw_from_channels(&mut self, release: &ReleaseIdent) {
        let offering = self.state.channels.values().filter(|channel| channel.releases.contains_key(release));
        for mut channel in offering.cloned().collect::<Vec<Channel>>() {
            channel.releases.remove(release);
            channel.modified_revision = self.revision;
            self.forget_promoter(&channel.name, release);
            self.state.channels.insert(channel.name.clone(), channel);
        }
    }

    /// The channel forgets the release, so only its followers can tell later that it was demoted.
    fn note_demotion(&mut self, release: &ReleaseIdent, channel: &ChannelName) {
        if !self.state.has(Feature::Demotions) {
            return;
        }
        for name in followers(self.state, channel, std::slice::from_ref(release)) {
            let group = &self.state.groups[&name];
            let mut demoted = group.demoted.clone();
            if demoted.len() >= MAX_DEMOTIONS {
                let running = self.state.members(group).filter_map(|(_, service)| service.release.as_ref());
                let in_use: BTreeSet<ReleaseIdent> = running.chain(&group.target).map(ReleaseIdent::bare).collect();
                for unused in group.demoted.keys().filter(|earlier| !in_use.contains(earlier)) {
                    demoted.remove(unused);
                }
            }
            demoted.insert(release.clone(), channel.clone());
            self.group_mut(&name).demoted = demoted;
        }
    }

    /// Applies the policy's `on_demote`.
    fn apply_on_demote(&mut self, id: RolloutId, demoted: Cause) {
        let why = Reason::from(demoted.clone());
        let has_begun = self.state.rollouts.get(&id).is_some_and(|it| !it.awaits_own_approval());
        match self.policy_of(id).on_demote {
            OnDemote::Rollback if has_begun => {
                let ban = self.ban_before_rollback(id);
                if let Some(release) = bad_way_back(self.state, &self.state.rollouts[&id]) {
                    let why = demoted.because(&[Cause::InQuarantine { release: release.bare() }]);
                    self.end_rollout(id, RolloutStatus::Stopped, why);
                } else if self.begin_rollback(id, why.clone()).is_ok() {
                    self.impose_ban(id, ban);
                } else {
                    // The release forbids a rollback, so the nodes stay as they are.
                    self.end_rollout(id, RolloutStatus::Stopped, why);
                }
            }
            OnDemote::Rollback | OnDemote::Stop => self.end_rollout(id, RolloutStatus::Stopped, why),
        }
    }

    /// Starts a rollout to the release that the group's channel offers, if any. A rejected start becomes an event and
    /// does not fail the command that changed the channel.
    pub(in crate::apply) fn follow_channel(
        &mut self,
        group: &GroupName,
        promoted: &[(ReleaseIdent, Option<Digest>)],
    ) -> Option<RolloutId> {
        let found = self.state.groups.get(group)?;
        let channel = found.channel.clone()?;
        let idents: Vec<ReleaseIdent> = promoted.iter().map(|(release, _)| release.clone()).collect();
        let head = release_to_follow(self.state, found, &idents).ok()?;
        let given = promoted.iter().find(|(release, _)| *release == head).and_then(|(_, digest)| *digest);
        let kind = match &found.target {
            Some(target) if self.state.compare_releases(&head, &target.bare()).is_lt() => RolloutKind::Rollback,
            _ => RolloutKind::Update,
        };
        let head = head.with_config(found.config);
        match self.start_rollout(group, &head, given, kind, Source::Channel(channel), Choice::Implied) {
            Ok(id) => Some(id),
            Err(refusal) => {
                self.emit_not_started(group, head, &refusal);
                None
            }
        }
    }

    /// Emits the event for an automatic start that was rejected.
    pub(in crate::apply) fn emit_not_started(&mut self, group: &GroupName, target: ReleaseIdent, refusal: &Rejection) {
        self.emit(Event::StartRefused { group: group.clone(), target, refusal: Box::new(refusal.clone()) });
    }
}
