//! The times of a patch with `--keep-going` or `--until`, and what keeps one of its machines from planning.

use rollcall_ident::{Millis, RolloutId, WallTime};

use crate::model::policy::Policy;
use crate::model::state::{Node, Phase, State, Step};
use crate::model::task::{JobKind, PatchTime, PatchWait, Task};
use crate::model::testing::planted::{Planted, is_planted};

/// BOUND: how long one machine holds up the others without progress.
const LONGEST_PATIENCE: Millis = Millis::from_secs(60);
/// BOUND: the delay after a setback doubles between these limits.
const FIRST_DELAY: Millis = Millis::from_secs(10);
const LONGEST_DELAY: Millis = Millis::from_secs(300);

impl Task {
    /// The longest `progress_deadline` of its groups.
    pub(crate) fn progress_deadline(&self, state: &State) -> Millis {
        let groups = self.machines.groups.iter().filter_map(|name| state.groups.get(name));
        groups.map(|group| group.policy.progress_deadline).max().unwrap_or_else(|| Policy::default().progress_deadline)
    }

    /// Its `--until`, while that applies.
    pub(crate) fn open_until(&self) -> Option<WallTime> {
        self.machines
            .terms
            .until
            .filter(|_| self.machines.time == PatchTime::Open && !is_planted(Planted::UntilIgnored))
    }

    /// INVARIANT I-73: no turn passes a commit point from then on.
    pub(crate) fn is_out_of_time(&self, state: &State) -> bool {
        self.machines.time == PatchTime::Over || self.open_until().is_some_and(|until| until <= state.now.wall_time)
    }

    pub(crate) fn patience_after(&self, state: &State, doublings: u32) -> Millis {
        patience_after(self.progress_deadline(state), doublings)
    }
}

impl State {
    /// That of a task, or of a rollout's group.
    pub(crate) fn progress_deadline_of(&self, id: RolloutId) -> Millis {
        match self.tasks.get(&id) {
            Some(task) => task.progress_deadline(self),
            None => self.groups[&self.rollouts[&id].group].policy.progress_deadline,
        }
    }
}

/// How long the others wait for a machine. It doubles if they are slow too, so that each finishes in the end.
pub(crate) fn patience_after(progress_deadline: Millis, doublings: u32) -> Millis {
    doubled(quarter_of(progress_deadline).min(LONGEST_PATIENCE), doublings)
}

/// When a machine tries again after this many setbacks.
pub(crate) fn delay_after(progress_deadline: Millis, setback_count: u32) -> Millis {
    doubled(FIRST_DELAY, setback_count - 1).min(LONGEST_DELAY).min(quarter_of(progress_deadline))
}

fn quarter_of(progress_deadline: Millis) -> Millis {
    Millis::from_secs((progress_deadline.0 / 4 / 1_000).max(1))
}

fn doubled(time: Millis, count: u32) -> Millis {
    Millis(time.0 << count.min(16))
}

impl Step {
    pub(crate) fn setback_count(&self) -> u32 {
        self.machine().setback.as_ref().map_or(0, |setback| setback.count)
    }

    pub(crate) fn slow_turn_count(&self) -> u32 {
        self.machine().setback.as_ref().map_or(0, |setback| setback.slow_count)
    }
}

/// Why the step neither plans nor takes a turn now. A second patch's plan would replace the first one's downloads.
pub(crate) fn postponement(state: &State, task: &Task, step: &Step, node: &Node) -> Option<PatchWait> {
    if !task.ends_by_itself() {
        return None;
    }
    if let Some(setback) = step.machine().setback.as_ref().filter(|setback| setback.is_delayed) {
        return Some(PatchWait::Setback { node: node.name.clone(), why: setback.why.clone() });
    }
    let has_open_step = |other: &&Task| {
        let is_open = |step: &Step| step.phase.holds_token() || (other.is_active() && !step.phase.is_settled());
        let is_repaired = |its: &Step| its.phase == Phase::Failed && step.machine().repair.is_some();
        let is_rollback = other.target.rollback().is_some();
        (is_rollback || (other.kind == JobKind::Patch && other.id < task.id))
            && other.steps.get(&node.id).is_some_and(|its| is_open(its) && (is_rollback || !is_repaired(its)))
    };
    let earlier = state.open_tasks().find(has_open_step)?;
    Some(PatchWait::InOtherPatch { node: node.name.clone(), rollout: earlier.id })
}
