//! Begins and ends the occurrences of schedules.

use std::collections::BTreeSet;
use std::sync::Arc;

use rollcall_ident::{UserName, WallTime};

use crate::apply::Transition;
use crate::model::notify::{Notice, NoticeKind, Topic};
use crate::model::schedule::{MAX_RESULTS, Occurrence, OccurrenceOutcome, OccurrenceResult, ScheduleChange};
use crate::model::state::{AlarmKey, RolloutStatus};
use crate::rules::occurrence_result::{Stock, is_news};
use crate::rules::schedule::DAY;

impl Transition<'_> {
    /// Follows the reconciliation of the tasks.
    pub(in crate::apply) fn follow_schedules(&mut self) {
        if !self.state.schedules.is_empty() {
            self.state.schedules.clone().keys().for_each(|name| self.follow_schedule(name));
        }
    }

    /// Precedes the command. An occurrence that a wrong clock has begun would otherwise last until the real time reaches its end.
    pub(in crate::apply) fn follow_clock_set_back(&mut self) {
        if self.state.schedules.is_empty() {
            return;
        }
        let now = self.now.wall_time;
        for (name, _) in self.state.schedules.clone().iter().filter(|(_, schedule)| schedule.is_ahead_of(now)) {
            let schedule = self.schedule_mut(name);
            schedule.calendar_read_at = now;
            schedule
                .results
                .retain(|result| result.outcome != OccurrenceOutcome::Missed || result.occurrence.until <= now);
            schedule.running.take_if(|running| running.patch.is_none() && now < running.opens_at);
            let early_patch =
                schedule.running.as_ref().filter(|running| now < running.opens_at).and_then(|running| running.patch);
            if let Some(id) = early_patch.filter(|id| self.state.tasks[id].is_active()) {
                self.leave_waiting_machines(id);
            }
            self.state.alarms.clear(&AlarmKey::Schedule(name.clone()));
        }
    }

    pub(super) fn follow_schedule(&mut self, name: &UserName) {
        self.follow_occurrence(name);
        if self.state.schedules[name].running.is_none()
            && self.state.alarms.get(&AlarmKey::Schedule(name.clone())).is_none()
        {
            self.read_calendar(name);
        }
    }

    /// Records the openings that have passed. It then begins the one that is due, or sets the alarm for the next.
    fn read_calendar(&mut self, name: &UserName) {
        let now = self.now.wall_time;
        self.schedule_mut(name).calendar_read_at = now;
        for opening in self.state.schedules[name].unused_openings(now).into_iter().filter(|(from, _)| *from <= now) {
            let occurrence = Occurrence::new(opening, self.revision);
            if now < occurrence.until {
                return self.begin_occurrence(name, occurrence);
            }
            // Its result was dropped while the clock was behind.
            if self.state.schedules[name]
                .regular_occurrences()
                .any(|later| (occurrence.until..=now).contains(&later.opens_at))
            {
                continue;
            }
            let obstacle = self.state.schedules[name].obstacle_at(self.state, WallTime(occurrence.until.0 - 1));
            self.end_unstarted(name, Occurrence { obstacle, ..occurrence });
        }
        let next = self.state.schedules[name].next_opening(now).unwrap_or(WallTime(now.0 + DAY.0));
        self.state.alarms.put(AlarmKey::Schedule(name.clone()), Some(next));
    }

    pub(super) fn begin_occurrence(&mut self, name: &UserName, occurrence: Occurrence) {
        self.emit_schedule(name, ScheduleChange::OccurrenceBegan { until: occurrence.until });
        let now = self.now.wall_time;
        let schedule = self.schedule_mut(name);
        schedule.running = Some(occurrence);
        schedule.calendar_read_at = now;
        self.follow_occurrence(name);
    }

    fn follow_occurrence(&mut self, name: &UserName) {
        let now = self.now.wall_time;
        let schedule = &self.state.schedules[name];
        let Some(running) = &schedule.running else { return };
        if let Some(id) = running.patch {
            let patch = &self.state.tasks[&id];
            // A pause outlasts the window, and must not keep the next occurrence from the other machines.
            if !patch.is_active() || (patch.status == RolloutStatus::Paused && patch.is_out_of_time(self.state)) {
                self.end_with_stock(name);
            }
        } else if running.until <= now {
            self.end_unstarted(name, running.clone());
        } else {
            let obstacle = schedule.obstacle_at(self.state, now);
            let wakes_at =
                self.state.openness_of_uncovered().next_edge.map_or(running.until, |edge| edge.min(running.until));
            if obstacle != running.obstacle {
                self.running_mut(name).obstacle = obstacle;
            }
            self.state.alarms.put(AlarmKey::Schedule(name.clone()), Some(wakes_at));
        }
    }

    fn end_unstarted(&mut self, name: &UserName, occurrence: Occurrence) {
        let outcome = occurrence.obstacle.unwrap_or(OccurrenceOutcome::Missed);
        self.record_result(name, OccurrenceResult::new(occurrence, outcome, self.now.wall_time));
    }

    /// Ends the running occurrence, whose machines were asked.
    pub(super) fn end_with_stock(&mut self, name: &UserName) {
        let schedule = &self.state.schedules[name];
        let stock = Stock::of(self.state, schedule, schedule.running.as_ref().expect("the caller has seen it run"));
        let (result, left_counts) = (stock.to_result(), stock.to_left_counts());
        self.schedule_mut(name).left_counts = left_counts;
        self.record_result(name, result);
    }

    fn record_result(&mut self, name: &UserName, result: OccurrenceResult) {
        let result = Arc::new(result);
        self.emit_schedule(name, ScheduleChange::OccurrenceEnded(result.clone()));
        let schedule = &self.state.schedules[name];
        if is_news(schedule, &result) {
            let groups: BTreeSet<_> = schedule.machines_in(self.state).flat_map(|node| node.services.keys()).collect();
            let topic = Topic::Occurrence { schedule: name.clone(), result: result.clone() };
            self.queue_notice(Notice {
                kind: NoticeKind::Finished,
                groups: groups.into_iter().cloned().collect(),
                topic,
            });
        }
        self.state.alarms.clear(&AlarmKey::Schedule(name.clone()));
        let now = self.now.wall_time;
        let schedule = self.schedule_mut(name);
        schedule.running = None;
        schedule.results.push(result);
        if schedule.results.len() > MAX_RESULTS {
            let forgotten = schedule.results.remove(0).occurrence.opens_at;
            // A time from a clock that was ahead must not stop the schedule until then.
            if forgotten <= now {
                schedule.counts_after = schedule.counts_after.max(forgotten);
            }
        }
    }
}
