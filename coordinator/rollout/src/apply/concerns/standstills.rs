//! Times how long a rollout or a task has stood still. That pauses nothing, and only opens a concern.

use rollcall_ident::{Feature, Millis, RolloutId};

use crate::apply::Transition;
use crate::model::concern::Standstill;
use crate::model::policy::Policy;
use crate::model::state::{DeadlineKey, Rollout, RolloutOf, State};
use crate::rules::work::pace::{Pace, keeps_machine_broken};

impl Transition<'_> {
    /// Runs for each rollout and task whose concerns may have changed, also if it has ended or is gone.
    pub(in crate::apply) fn time_standstill(&mut self, id: RolloutId) {
        let state = &*self.state;
        if !state.has(Feature::Vigilance) {
            return;
        }
        let limit_of = |name| state.groups.get(name).map(|group| group.policy.progress_deadline);
        let of_task = || {
            let task = state.tasks.get(&id)?;
            standstill_of(state, task, || task.machines.groups.iter().filter_map(limit_of).max())
        };
        let timed =
            state.rollouts.get(&id).and_then(|it| standstill_of(state, it, || limit_of(&it.group))).or_else(of_task);
        if timed.is_none() && !state.standstills.contains_key(&id) {
            return;
        }
        let due = timed.map(|(standstill, patience)| standstill.since.cluster_time + patience);
        self.state.deadlines.put(DeadlineKey::Standstill(id), due.filter(|due| *due > self.now.cluster_time));
        self.state.standstills.put(id, timed.map(|(standstill, _)| standstill));
    }
}

/// The work's standstill, and how long it may last.
fn standstill_of<Of: RolloutOf>(
    state: &State,
    work: &Rollout<Of>,
    progress_deadline: impl FnOnce() -> Option<Millis>,
) -> Option<(Standstill, Millis)> {
    let earlier =
        || state.standstills.get(&work.id).copied().filter(|it| it.progress_mark == work.progress_mark(state));
    let is_urgent = keeps_machine_broken(state, work.id);
    let standstill = match if is_urgent { Pace::Stands } else { work.pace(state) } {
        Pace::Moves => None,
        Pace::Undecided => earlier(),
        Pace::Stands => earlier().or(Some(Standstill { since: state.now, progress_mark: work.progress_mark(state) })),
    }?;
    let patience = work.patience(state, progress_deadline().unwrap_or_else(|| Policy::default().progress_deadline));
    Some((standstill, if is_urgent { Millis(0) } else { patience }))
}
