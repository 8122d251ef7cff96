//! The end of an occurrence: the leader brings a scan of each machine, and then the result is recorded.

use std::sync::Arc;

use rollcall_ident::{Feature, Millis, NodeId, Revision, ScheduleName, WallTime};

use crate::apply::Transition;
use crate::model::schedule::{MachineScan, Schedule, ScheduleRejection};
use crate::model::state::AlarmKey;
use crate::rules::occurrence::groups::group_left_counts;
use crate::rules::occurrence::result::OccurrenceFacts;

/// BOUND: the wait for the scans. The leader gives up on a machine long before, so this ends only a wait for the leader.
const SCAN_TIME: Millis = Millis::from_secs(15 * 60);

impl Transition<'_> {
    /// Ends the running occurrence, whose work is over, as soon as it has its scans.
    pub(super) fn end_after_scans(&mut self, name: &ScheduleName) {
        let now = self.now.wall_time;
        let schedule = &self.state.schedules[name];
        let running = schedule.running.as_ref().expect("the caller has seen it run");
        let has_machine_to_scan = || schedule.machines_to_scan(self.state).next().is_some();
        // A clock that has gone back must not lengthen the wait.
        let until = running.scans_until.map_or(u64::MAX, |until| until.0).min(now.0 + SCAN_TIME.0);
        if !self.state.has(Feature::Remainders)
            || until <= now.0
            || (running.scans_until.is_none() && !has_machine_to_scan())
        {
            return self.end_with_stock(name);
        }
        if running.scans_until != Some(WallTime(until)) {
            self.running_mut(name).scans_until = Some(WallTime(until));
        }
        self.state.alarms.put(AlarmKey::Schedule(name.clone()), Some(WallTime(until)));
    }

    pub(super) fn note_scans(
        &mut self,
        name: &ScheduleName,
        occurrence: Revision,
        scans: &[(NodeId, Arc<MachineScan>)],
        is_last: bool,
    ) -> Result<(), ScheduleRejection> {
        if self.state.schedules[name].occurrence_to_scan() != Some(occurrence) {
            return Err(ScheduleRejection::OccurrenceChanged);
        }
        let running = self.running_mut(name);
        scans.iter().for_each(|(node, scan)| running.scans.put(*node, Some(scan.clone())));
        if is_last {
            self.end_with_stock(name);
        }
        Ok(())
    }

    fn end_with_stock(&mut self, name: &ScheduleName) {
        let schedule = &self.state.schedules[name];
        let running = schedule.running.as_ref().expect("the caller has seen it run");
        let facts = OccurrenceFacts::of(self.state, schedule, running);
        let result = facts.to_result();
        *self.schedule_mut(name) = Schedule {
            left_counts: facts.to_left_counts(),
            group_left_counts: group_left_counts(self.state, schedule, running),
            marks: facts.to_marks(),
            remainders: facts.to_remainders(),
            has_had_machines: self.state.has(Feature::Remainders)
                && (schedule.has_had_machines || schedule.has_result_with_machines() || result.machine_count > 0),
            knows_guards: self.state.has(Feature::MachineGuards),
            ..schedule.clone()
        };
        self.record_result(name, result);
    }
}
