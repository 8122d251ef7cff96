//! A member that breaks after its turn, while its rollout is still active.

use rollcall_ident::{NodeId, RolloutId};

use crate::apply::Transition;
use crate::model::answer::Cause;
use crate::model::history::Event;
use crate::model::policy::FailureAction;
use crate::model::state::{PauseCause, RolloutStatus};

impl Transition<'_> {
    /// Treats an updated member that became unhealthy as a failure of the rollout.
    pub(in crate::apply) fn handle_unhealthy_member(&mut self, id: RolloutId, node: NodeId) {
        if !self.state.disruptions.contains_key(&node) {
            self.end_silences_of_node(node);
        }
        let Some(rollout) = self.state.rollouts.get(&id) else { return };
        let (status, is_noted) = (rollout.status, rollout.pause_causes.contains(&PauseCause::MemberUnhealthy));
        let is_tolerated = self.policy_of(id).failure_action == FailureAction::Continue
            && rollout.going_back.is_none()
            && !self.exceeds_failure_ratio(rollout);
        let is_out = self.state.groups[&rollout.group].discounted.contains_key(&node);
        if is_noted || is_tolerated || is_out || rollout.awaits_own_approval() {
            return;
        }
        let group = rollout.group.clone();
        if self.state.is_disrupted(node, &group) && !self.state.disruptions[&node].updates(&group) {
            // The member is checked again when the disruption ends.
            return;
        }
        let detail = self.health_detail(id, node);
        let name = self.state.name_of(node);
        let why = Cause::MemberUnhealthy { node: name.clone() }.because(detail.causes());
        self.emit(Event::MemberWentBad { rollout: id, group, node, name, detail });
        if status == RolloutStatus::Paused {
            self.add_pause_cause(id, PauseCause::MemberUnhealthy);
        } else {
            self.apply_failure_action(id, PauseCause::MemberUnhealthy, why);
        }
    }
}
