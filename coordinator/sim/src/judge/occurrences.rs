//! Checks that a schedule works only in its windows, spreads no release that has failed, and records each result once.
//!
//! The operator says which windows it has set, and the machines say when they drain, stop and start. The log says only whose
//! turn a grant is, which step has failed, and when an occurrence begins and ends.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use rollcall_ident::{Fence, Revision, RolloutId, WallTime};
use rollcall_rollout::{Event, RolloutKind, ScheduleChange, StepChange, TaskChange};

use super::{Judge, Violation};

/// What the judge knows of a run in which the schedule starts all work.
#[derive(Default)]
pub(super) struct Occurrences {
    /// In true time. Other runs have none.
    windows_ms: Vec<RangeInclusive<u64>>,
    /// Tonight the leader can't know when the window ends. It takes a miss back, and may then begin anew.
    has_clock_jump: bool,
    offered_release: usize,
    /// When each turn's first `drain` succeeded. Its commit point A was earlier, and its commit point B is later.
    drained_at_ms: BTreeMap<(String, Fence), u64>,
    /// A rollout that goes back counts as a rollback from then on.
    rollout_kinds: BTreeMap<RolloutId, RolloutKind>,
    turn_kinds: BTreeMap<(String, Fence), RolloutKind>,
    task_turns: BTreeMap<(String, Fence), RolloutId>,
    /// The machines that have started the bad release, and whether it has broken them.
    with_bad_release: BTreeMap<String, bool>,
    /// When the step of a broken one has first failed.
    failed_at: Option<Revision>,
    /// A step has failed, or work has paused by itself.
    has_failure: bool,
    /// The ends of the windows whose occurrences have begun, and of those that have a result.
    begun: BTreeSet<WallTime>,
    ended: BTreeSet<WallTime>,
}

impl Occurrences {
    pub fn follow(&mut self, event: &Event, revision: Revision) -> Option<Violation> {
        self.has_failure |= is_failure(event);
        match event {
            Event::RolloutStarted { rollout, kind, .. } => {
                self.rollout_kinds.insert(*rollout, *kind);
            }
            Event::RollbackBegun { rollout, .. } => {
                self.rollout_kinds.insert(*rollout, RolloutKind::Rollback);
            }
            Event::TokenGranted { rollout, name, fence, .. } => {
                self.turn_kinds.insert((name.to_string(), *fence), *self.rollout_kinds.get(rollout)?);
            }
            Event::Task(task) => {
                if let Some((_, name, StepChange::Granted(fence))) = task.step() {
                    self.task_turns.insert((name.to_string(), *fence), task.rollout);
                }
            }
            Event::StepFailed { name, .. } if self.with_bad_release.get(name.as_str()) == Some(&true) => {
                self.failed_at.get_or_insert(revision);
            }
            Event::Schedule(event) => {
                let is_first = match &event.change {
                    ScheduleChange::OccurrenceBegan { until } => self.begun.insert(*until) || self.has_clock_jump,
                    ScheduleChange::OccurrenceEnded(result) if self.has_clock_jump && !result.outcome.has_run() => true,
                    ScheduleChange::OccurrenceEnded(result) => self.ended.insert(result.occurrence.until),
                    _ => true,
                };
                return (!is_first).then(|| Violation::new("I-77", format_args!("again in one window: {event}")));
            }
            _ => {}
        }
        None
    }

    /// Records that a machine's order for this task is a rollback.
    pub fn goes_back(&mut self, task: RolloutId) {
        self.rollout_kinds.insert(task, RolloutKind::Rollback);
    }

    pub fn drained(&mut self, node: &str, fence: Fence, now_ms: u64) {
        self.drained_at_ms.entry((node.to_owned(), fence)).or_insert(now_ms);
    }

    /// A slow order may stop a service after the window. But the machine must have asked for it in time.
    pub fn stops(&self, node: &str, fence: Fence) -> Option<Violation> {
        let turn = (node.to_owned(), fence);
        let drained_at_ms = self.drained_at_ms.get(&turn).filter(|_| !self.windows_ms.is_empty())?;
        let of_task = || self.rollout_kinds.get(self.task_turns.get(&turn)?);
        let work = match self.turn_kinds.get(&turn).or_else(of_task) {
            None => "a patch",
            Some(RolloutKind::Rollback) => return None,
            Some(RolloutKind::CatchUp) => "a catch-up",
            Some(_) => "an upgrade",
        };
        let what = format!("{node} goes down for {work} outside the window, after a drain at {drained_at_ms} ms");
        self.windows_ms.iter().all(|window| !window.contains(drained_at_ms)).then(|| Violation::new("R29", what))
    }

    fn starts_bad_release(&mut self, node: &str, fence: Fence, is_victim: bool) -> Option<Violation> {
        let is_new = self.with_bad_release.insert(node.to_owned(), is_victim).is_none();
        let failed_at = self.failed_at.filter(|failed_at| is_new && fence.0 > failed_at.0)?;
        Some(Violation::new("R30", format_args!("{node} gets the release that has failed at revision {failed_at}")))
    }
}

fn is_failure(event: &Event) -> bool {
    match event {
        Event::StepFailed { .. } | Event::MemberWentBad { .. } | Event::RolloutPaused { .. } => true,
        Event::Task(task) => {
            matches!(task.change, TaskChange::Suspected { .. })
                || matches!(task.step(), Some((.., StepChange::Failed(_) | StepChange::WentBad(_))))
        }
        _ => false,
    }
}

impl Judge {
    /// Whether the log has a failure, after which a schedule may wait for a person.
    #[must_use]
    pub fn has_seen_failure(&self) -> bool {
        self.lock().occurrences.has_failure
    }

    /// Records a window that the operator has set. It replaces the rest of the one before.
    pub fn window_is_set(&self, window_ms: RangeInclusive<u64>, has_clock_jump: bool) {
        let now_ms = self.now_ms();
        let occurrences = &mut self.lock().occurrences;
        occurrences.has_clock_jump = has_clock_jump;
        if let Some(earlier) = occurrences.windows_ms.last_mut() {
            *earlier = *earlier.start()..=now_ms.min(*earlier.end());
        }
        occurrences.windows_ms.push(if has_clock_jump { *window_ms.start()..=u64::MAX } else { window_ms });
    }

    /// Publishes the package of the first group's release with this index.
    pub fn offer_release(&self, release: usize) {
        self.lock().occurrences.offered_release = release;
    }

    /// The release whose package was last published.
    #[must_use]
    pub fn offered_release(&self) -> usize {
        self.lock().occurrences.offered_release
    }

    /// Judges the start of a process of the bad release.
    pub fn starts_bad_release(&self, node: &str, fence: Fence, is_victim: bool) {
        self.count("starts of a bad release");
        let found = self.lock().occurrences.starts_bad_release(node, fence, is_victim);
        found.into_iter().for_each(|violation| self.report(violation));
    }

    /// A member of the first group that runs an older release than the offered one.
    #[must_use]
    pub fn outdated_member(&self) -> Option<String> {
        let inner = self.lock();
        inner.versions[0].member_below(inner.occurrences.offered_release).cloned()
    }

    /// The newest revision that any peer has applied.
    #[must_use]
    pub fn revision(&self) -> Option<Revision> {
        self.lock().jobs.latest().map(|state| state.revision())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_rollback_takes_a_member_down_between_the_windows() {
        use RolloutKind::{CatchUp, Rollback, Update};
        let cases = [(Update, 20, true), (Update, 21, false), (CatchUp, 29, false), (Rollback, 29, true)];
        for (kind, drained_at_ms, is_allowed) in cases {
            let mut judge = Occurrences { windows_ms: vec![10..=20, 30..=40], ..Occurrences::default() };
            judge.turn_kinds.insert(("n1".to_owned(), Fence(7)), kind);
            judge.drained("n1", Fence(7), drained_at_ms);
            assert_eq!(judge.stops("n1", Fence(7)).is_none(), is_allowed, "{kind:?} at {drained_at_ms}");
        }
    }

    #[test]
    fn failed_release_reaches_only_the_machines_whose_turn_had_begun() {
        let mut judge = Occurrences { failed_at: Some(Revision(8)), ..Occurrences::default() };
        assert_eq!(judge.starts_bad_release("n2", Fence(7), false), None);
        assert_eq!(judge.starts_bad_release("n2", Fence(9), false), None, "a restart");
        assert_eq!(judge.starts_bad_release("n3", Fence(9), false).unwrap().rule, "R30");
    }
}
