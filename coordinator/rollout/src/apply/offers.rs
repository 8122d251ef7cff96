//! Tells a user interface which commands to offer, with the checks of `apply` itself.

use rollcall_ident::{Feature, GroupName, ReleaseIdent, Revision};

use super::Transition;
use crate::model::log::{Command, Proposal, RolloutVerb};
use crate::model::state::{OfGroup, RolloutKind, RolloutStatus, State};
use crate::rules::releases::downgrade;
use crate::rules::releases::way_back::WayBack;

impl State {
    /// Whether this state would accept the command from its author. [`Self::authorize`] checks the author's rights.
    ///
    /// Commands that begin or end a rollout touch every member, so only their conditions are checked. Others run on a copy.
    #[must_use]
    pub fn would_accept(&self, proposal: &Proposal) -> bool {
        let Ok(identity) = self.author_of(proposal, self.now) else { return false };
        let actor = identity.actor(&proposal.actor).unwrap_or_else(|| proposal.actor.clone());
        let mut copy = self.clone();
        let mut trial = Transition::begin(&mut copy, Revision(self.revision.0 + 1), self.now, &actor, None, None);
        match proposal.command.without_proof() {
            Command::Steer { rollout, verb: verb @ (RolloutVerb::Deny | RolloutVerb::Stop | RolloutVerb::Abort) }
                if self.tasks.contains_key(rollout) =>
            {
                trial.check_task_steering(*rollout, verb).is_ok()
            }
            command @ Command::Steer { rollout, .. } if self.tasks.contains_key(rollout) => trial.run(command).is_ok(),
            Command::Steer { rollout, verb: verb @ RolloutVerb::Approve } => {
                trial.check_steering::<OfGroup>(*rollout, verb).and_then(|()| trial.check_approver(*rollout)).is_ok()
            }
            Command::Steer { rollout, verb: verb @ (RolloutVerb::Deny | RolloutVerb::Stop) } => {
                trial.check_steering::<OfGroup>(*rollout, verb).is_ok()
            }
            Command::Steer { rollout, verb: verb @ RolloutVerb::Abort } => {
                trial.check_steering::<OfGroup>(*rollout, verb).is_ok() && self.rollouts[rollout].can_go_back()
            }
            Command::TakeBack { group, update } => WayBack::of(self, group).is_ok_and(|way| {
                let may_abort = || {
                    let has_way_back = way.replaced.is_empty()
                        || downgrade::check_replaced(self, &self.groups[group], &way.replaced).is_ok();
                    has_way_back
                        && way.update.can_go_back()
                        && trial.check_steering::<OfGroup>(way.update.id, &RolloutVerb::Abort).is_ok()
                };
                if way.aborts() {
                    way.expect_update(*update).is_ok() && may_abort()
                } else {
                    trial.run(&proposal.command).is_ok()
                }
            }),
            Command::UndoRollout { group, to: None } => self.undo_target(group).is_some(),
            Command::StartRestart { group, reboots } => self.groups.get(group).is_some_and(|group| {
                let has_running_member = group.members.len() > group.unprovisioned.len();
                self.has(Feature::Restarts)
                    && has_running_member
                    && trial.check_restart(group, RolloutKind::of_restart(*reboots)).is_ok()
            }),
            command => trial.run(command).is_ok(),
        }
    }

    /// The release to which `rollout undo` returns, if the last rollout that changed the group's release has ended.
    #[must_use]
    pub fn undo_target(&self, name: &GroupName) -> Option<&ReleaseIdent> {
        let last = self.rollouts_of(name).into_iter().rfind(|it| !it.kind.is_restart())?;
        // The way back is checked last, because that scans the members.
        if !matches!(last.status, RolloutStatus::Succeeded | RolloutStatus::Stopped) {
            return None;
        }
        let group = self.groups.get(name)?;
        let target = self.earlier_target(group)?;
        let has_way_back = if downgrade::is_enforced(self) {
            downgrade::check_way_back(self, group, target).is_ok()
        } else {
            !last.is_one_way
        };
        (has_way_back && self.quarantined(name, target).is_none()).then_some(target)
    }
}
