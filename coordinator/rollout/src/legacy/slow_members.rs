//! The patience of a schedule's upgrade at feature level 9. Each slow turn doubles it for all members.

use rollcall_ident::{NodeId, RolloutId};

use crate::apply::Transition;
use crate::model::answer::Cause;
use crate::model::state::DeadlineKey;
use crate::rules::unattended::slow_turn::UncommittedTurn;
use crate::rules::work::patch_terms::patience_after;

impl Transition<'_> {
    pub(crate) fn legacy_follow_slow_member(&mut self, id: RolloutId, node: NodeId) {
        let Some(turn @ UncommittedTurn::Member(member)) = UncommittedTurn::of(self.state, id, node) else { return };
        let doublings = member.upgrade_terms().map_or(0, |terms| terms.slow_turn_count);
        let limit = patience_after(member.group.policy.progress_deadline, doublings);
        let mark = turn.progress_mark();
        let key = DeadlineKey::Patience(id, node);
        let is_unchanged = mark == member.step.machine().progress_mark;
        if is_unchanged && self.state.deadline(&key).is_some() {
            return;
        }
        if is_unchanged && turn.fewest_slow_turns_among_waiting().is_some() {
            let why = Cause::NoProgress { limit }.because(turn.delay().causes());
            self.terms_mut(id).slow_turn_count += 1;
            self.set_back(id, node, why);
        } else {
            self.step_mut(id, node).machine_mut().progress_mark = mark;
            self.state.deadlines.set(key, self.clock() + limit);
        }
    }
}
