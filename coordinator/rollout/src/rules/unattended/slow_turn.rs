//! Whether a turn of work that goes on past trouble makes progress, and who waits for it.

use std::collections::BTreeSet;

use rollcall_ident::{NodeId, RolloutId};

use crate::model::answer::{Cause, Reason, WaitingOn};
use crate::model::disruption::Stage;
use crate::model::state::State;
use crate::rules::gates::task_step::TaskStep;
use crate::rules::unattended::leaving::{delay_of_turn, fewest_slow_turns_among_waiting};
use crate::rules::unattended::passing_over::has_waiting_work;
use crate::rules::work::candidate::Candidate;
use crate::rules::work::pace::refusal_of_hook;

/// A turn before commit point B.
#[derive(Clone, Copy)]
pub(crate) enum UncommittedTurn<'a> {
    /// That of a patch.
    Machine(TaskStep<'a>),
    /// That of a schedule's upgrade.
    Member(Candidate<'a>),
}

impl State {
    /// The member, if a schedule upgrades it and its step has not passed commit point B.
    pub(crate) fn uncommitted_member(&self, id: RolloutId, node: NodeId) -> Option<Candidate<'_>> {
        let rollout = self.rollouts.get(&id).filter(|rollout| rollout.is_active())?;
        let member = Candidate::new(self, rollout, node)?;
        member.upgrade_terms().filter(|_| !member.step.phase.is_past_b()).and(Some(member))
    }

    /// The machines that were too slow since a turn of this work has last been quick.
    pub(crate) fn slow_nodes_of(&self, id: RolloutId) -> Option<&BTreeSet<NodeId>> {
        let of_upgrade = || Some(&self.rollouts.get(&id)?.upgrade_terms.as_ref()?.slow_nodes);
        self.tasks.get(&id).map(|task| &task.machines.slow_nodes).or_else(of_upgrade)
    }
}

impl<'a> UncommittedTurn<'a> {
    /// `None` also for a member that turns back already.
    pub fn of(state: &'a State, id: RolloutId, node: NodeId) -> Option<Self> {
        if state.tasks.contains_key(&id) {
            TaskStep::in_flight(state, node).map(Self::Machine)
        } else {
            state.uncommitted_member(id, node).filter(|member| member.step.turn.is_none()).map(Self::Member)
        }
    }

    /// A number that changes when the turn gets nearer to commit point B, or when its `drain` hook reports something new.
    pub fn progress_mark(&self) -> u64 {
        match self {
            Self::Machine(step) => mark_of_turn(
                step.state,
                step.node.id,
                &[step.step.machine().is_accepted, awaits_round(step)].map(u8::from),
            ),
            Self::Member(member) => mark_of_turn(member.state, member.node.id, &[]),
        }
    }

    /// The fewest slow turns among those who wait for this one. `None` if nobody does.
    pub fn fewest_slow_turns_among_waiting(&self) -> Option<u32> {
        match self {
            Self::Machine(step) if awaits_round(step) => None,
            Self::Machine(step) => fewest_slow_turns_among_waiting(step.state, step.task),
            // Other work may wait too, whose turns are unknown here.
            Self::Member(member) => has_waiting_work(member).then_some(u32::MAX),
        }
    }

    /// What keeps the turn from commit point B, as far as its machine has said.
    pub fn delay(&self) -> Reason {
        match self {
            Self::Machine(step) => delay_of_turn(step),
            Self::Member(member) if member.node.session().is_none() => Cause::NodeAway.into(),
            Self::Member(member) => member.state.hook_message(member.step).into(),
        }
    }
}

/// Whether the turn waits only for the checks of the finished machines, as any other turn would.
fn awaits_round(step: &TaskStep<'_>) -> bool {
    matches!(step.waiting_on(), WaitingOn::UnitChecks { .. })
}

/// `of_owner` is the progress that only the turn's owner knows of.
fn mark_of_turn(state: &State, node: NodeId, of_owner: &[u8]) -> u64 {
    let open = &state.disruptions[&node];
    let is_draining = open.stage == Stage::Drain;
    let mut hasher = blake3::Hasher::new();
    hasher.update(&open.fence.0.to_le_bytes());
    hasher.update(&[u8::from(is_draining)]).update(of_owner);
    hasher.update(open.awaited.as_ref().map_or("", |hook| hook.group.as_str()).as_bytes());
    let refusal = refusal_of_hook(state, node).filter(|_| is_draining).unwrap_or_default();
    for word in refusal.split_whitespace().filter(|word| !has_time_of_day(word)) {
        hasher.update(word.as_bytes());
    }
    u64::from_le_bytes(*hasher.finalize().as_bytes().first_chunk().expect("a hash has 32 bytes"))
}

fn has_time_of_day(word: &str) -> bool {
    word.as_bytes().windows(3).any(|part| matches!(part, [b'0'..=b'9', b':', b'0'..=b'9']))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn time_of_day_is_no_progress_and_a_count_is() {
        assert!(["04:15:32", "[2027-01-01T04:15:32.5Z]"].into_iter().all(has_time_of_day));
        assert!(!["12", "left:12", "75:"].into_iter().any(has_time_of_day));
    }
}
