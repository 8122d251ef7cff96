//! The two-person rule of a cluster with a CA.
//!
//! INVARIANT I-28: nobody approves a rollout that they count as having started. That includes whoever uploaded or promoted its
//! release, wrote its new configuration or changed the group while it waits. If it supersedes a rollout to the same release, it
//! also includes whoever started or retried that one. A finalization that `finalize_after` starts counts as started by whoever
//! has last set or shortened that delay.

use std::collections::BTreeSet;

use rollcall_ident::{ChannelName, GroupName, ReleaseIdent, RolloutId};

use crate::apply::Transition;
use crate::model::access::{AccessEvent, AccessRejection, GroupAccess};
use crate::model::answer::Rejection;
use crate::model::log::Actor;
use crate::model::state::{Group, Rollout, Source, State};
use crate::rules::access::{is_same_person, refuse_unless};

impl State {
    /// The actors who may not approve this active rollout.
    pub(crate) fn starters_of(&self, rollout: &Rollout) -> BTreeSet<String> {
        let recorded = self.access().groups.get(&rollout.group).into_iter().flat_map(|group| &group.starters);
        let uploader = self.uploader_of(rollout).map(|uploader| &uploader.0);
        let delay_author = self.delay_author_of(rollout).map(|author| &author.0);
        let requester = rollout.requested_by().map(|requester| &requester.0);
        recorded.chain([&rollout.started_by.0]).chain(uploader).chain(delay_author).chain(requester).cloned().collect()
    }

    /// Who has chosen the delay, if that has started this finalization.
    pub(in crate::apply) fn delay_author_of(&self, rollout: &Rollout) -> Option<&Actor> {
        self.groups.get(&rollout.group)?.delay_author.as_ref().filter(|_| rollout.source == Source::Delay)
    }
}

impl Transition<'_> {
    pub(super) fn change_group_access(&mut self, group: &GroupName, change: impl FnOnce(&mut GroupAccess)) {
        if self.has_ca() {
            let mut access = self.access().groups.get(group).cloned().unwrap_or_default();
            change(&mut access);
            self.access_mut().groups.put(group.clone(), Some(access));
        }
    }

    /// Counts the actor as a starter of the group's active rollout. BOUND: claims are left out, because any name can be claimed.
    pub(in crate::apply) fn add_starter(&mut self, group: &GroupName) {
        if self.is_proved() && self.state.active_rollout(group).is_some() {
            let actor = self.actor.0.clone();
            self.change_group_access(group, |access| access.starters.extend([actor]));
        }
    }

    /// Records the author of the delay as a starter, so that a later change of the delay does not free them.
    pub(in crate::apply) fn add_delay_author(&mut self, group: &GroupName) {
        let author = self.state.active_rollout(group).and_then(|rollout| self.state.delay_author_of(rollout));
        if let Some(Actor(author)) = author.cloned() {
            self.change_group_access(group, |access| access.starters.extend([author]));
        }
    }

    /// Records the starters of a rollout to `target`. Runs before that rollout supersedes the active one.
    pub(in crate::apply) fn note_starters(&mut self, group: &GroupName, target: &ReleaseIdent) {
        let (release, active) = (target.bare(), self.state.active_rollout(group));
        let continues = active.is_some_and(|active| active.target.bare() == release);
        let reached =
            self.state.groups.get(group).filter(|group| group.settled).and_then(|group| group.target.as_ref());
        let reached =
            active.filter(|active| active.was_settled).and_then(|active| active.previous.as_ref()).or(reached);
        let is_new_config = reached.and_then(ReleaseIdent::config) != target.config();
        let is_new_release = reached.is_none_or(|reached| reached.bare() != release);
        let promoters = self.access().promoters.values().filter_map(|channel| channel.get(&release));
        let starters = promoters.filter(|_| is_new_release).chain(self.is_proved().then_some(self.actor));
        let starters: Vec<String> = starters.map(|actor| actor.0.clone()).collect();
        self.change_group_access(group, |access| {
            access.starters.retain(|_| continues);
            let author = access.config_author.iter().filter(|_| is_new_config).map(|author| author.0.clone());
            access.starters.extend(author.chain(starters));
        });
    }

    pub(in crate::apply) fn note_promoter(&mut self, channel: &ChannelName, release: &ReleaseIdent) {
        if !self.has_ca() || !self.is_proved() {
            return;
        }
        let mut promoters = self.access().promoters.get(channel).cloned().unwrap_or_default();
        promoters.insert(release.clone(), self.actor.clone());
        self.access_mut().promoters.insert(channel.clone(), promoters);
    }

    pub(in crate::apply) fn forget_promoter(&mut self, channel: &ChannelName, release: &ReleaseIdent) {
        if let Some(promoters) = self.access_mut().promoters.get_mut(channel) {
            promoters.remove(release);
        }
    }

    /// Applies the rule to a change of a group. Runs before `changed` is stored.
    pub(in crate::apply) fn note_group_change(
        &mut self,
        changed: &Group,
        is_new_config: bool,
    ) -> Result<(), Rejection> {
        let name = &changed.name;
        let was_required = self.state.groups.get(name).is_some_and(|group| group.policy.approval_required);
        if self.has_ca() && was_required && !changed.policy.approval_required {
            if let Some(waiting) = self.state.active_rollout(name).filter(|it| it.awaits_own_approval()) {
                return Err(AccessRejection::ApprovalPending(waiting.id).into());
            }
            self.emit_access(AccessEvent::ApprovalSwitchedOff { group: name.clone() });
        }
        if is_new_config {
            let author = self.is_proved().then(|| self.actor.clone());
            self.change_group_access(name, |access| access.config_author = author);
        }
        self.add_starter(name);
        Ok(())
    }

    pub(in crate::apply) fn expect_second_person(&self, id: RolloutId) -> Result<(), Rejection> {
        self.expect_not_uploader(id)?;
        let Some(rollout) = self.state.rollouts.get(&id).filter(|_| self.has_ca()) else { return Ok(()) };
        let is_starter = self.state.starters_of(rollout).iter().any(|starter| is_same_person(starter, &self.actor.0));
        refuse_unless(!is_starter, || AccessRejection::ApprovalBySamePerson {
            rollout: id,
            actor: self.actor.0.clone(),
        })
    }
}
