//! Sets back a turn that makes no progress while others wait for it. The patience doubles if they are slow too, so that each
//! machine finishes in the end.

use std::collections::BTreeSet;

use rollcall_ident::{NodeId, RolloutId};

use super::Owner;
use crate::apply::Transition;
use crate::model::answer::Cause;
use crate::model::state::DeadlineKey;
use crate::model::testing::planted::{Planted, is_planted};
use crate::rules::unattended::slow_turn::UncommittedTurn;
use crate::rules::work::patch_terms::patience_after;
use crate::rules::work::turn_rules::TurnRule;

impl Transition<'_> {
    /// Runs for each turn of work that goes on past trouble, whenever that work is reconciled.
    pub(in crate::apply) fn follow_slow_turn(&mut self, id: RolloutId, node: NodeId) {
        let owner = self.owner_with(id);
        if !self.owner_follows(owner, TurnRule::DoublesOwnPatience) {
            return self.legacy_follow_slow_member(id, node);
        }
        let Some(turn) = UncommittedTurn::of(self.state, id, node) else { return };
        let progress_deadline = self.state.progress_deadline_of(id);
        let shortest = patience_after(progress_deadline, 0);
        let key = DeadlineKey::Patience(id, node);
        let now = self.clock();
        let step = self.step(id, node);
        let mark = turn.progress_mark();
        if mark != step.machine().progress_mark {
            let machine = self.step_mut(id, node).machine_mut();
            machine.progress_mark = mark;
            machine.progress_at = now;
            return self.state.deadlines.set(key, now + shortest);
        }
        let since = step.machine().progress_at;
        if now < since + shortest || is_planted(Planted::SlowTurnKept) {
            return;
        }
        let Some(of_waiting) = turn.fewest_slow_turns_among_waiting() else {
            // Every entry reconciles the tasks. A rollout does not notice that other work begins to wait.
            if owner == Owner::Rollout(id) && self.state.deadline(&key).is_none() {
                self.state.deadlines.set(key, now + shortest);
            }
            return;
        };
        // One other slow machine may be chance.
        let slow_others =
            self.state.slow_nodes_of(id).into_iter().flatten().filter(|other| **other != node).skip(1).count();
        let doublings = step.slow_turn_count().min(of_waiting).max(u32::try_from(slow_others).unwrap_or(u32::MAX));
        let limit = patience_after(progress_deadline, doublings);
        if now >= since + limit {
            let why = Cause::NoProgress { limit }.because(turn.delay().causes());
            // BOUND: each of them doubles the time that the next one gets.
            self.slow_nodes_mut(id).insert(node);
            self.set_back(id, node, why);
        } else if self.state.deadline(&key) != Some(since + limit) {
            self.step_mut(id, node).machine_mut().is_slow = true;
            self.state.deadlines.set(key, since + limit);
        }
    }

    /// Runs at each grant.
    pub(super) fn renew_patience(&mut self, id: RolloutId, node: NodeId) {
        if self.step(id, node).machine().is_slow {
            self.step_mut(id, node).machine_mut().is_slow = false;
        }
    }

    /// Runs at commit point B. A quick turn shows that the slow ones were slow by themselves.
    pub(super) fn note_pace_of_turn(&mut self, id: RolloutId, node: NodeId) {
        if !self.step(id, node).machine().is_slow && self.state.slow_nodes_of(id).is_some_and(|slow| !slow.is_empty()) {
            self.slow_nodes_mut(id).clear();
        }
    }

    fn slow_nodes_mut(&mut self, id: RolloutId) -> &mut BTreeSet<NodeId> {
        match self.owner_with(id) {
            Owner::Task(_) => &mut self.task_mut(id).machines.slow_nodes,
            Owner::Rollout(_) | Owner::Lock => &mut self.terms_mut(id).slow_nodes,
        }
    }
}
