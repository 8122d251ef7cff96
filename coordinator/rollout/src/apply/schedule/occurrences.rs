//! Begins and ends the occurrences of schedules.

use std::collections::BTreeSet;
use std::sync::Arc;

use rollcall_ident::{Feature, ScheduleName, WallTime};

use crate::apply::Transition;
use crate::legacy;
use crate::model::map::Map;
use crate::model::notify::{Notice, NoticeKind, Topic};
use crate::model::schedule::{MAX_RESULTS, Occurrence, OccurrenceOutcome, OccurrenceResult, ScheduleChange};
use crate::model::state::{AlarmKey, RolloutStatus};
use crate::rules::concerns::problems::state_tells_problems;
use crate::rules::occurrence::groups::with_groups;
use crate::rules::occurrence::result::is_news;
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
            self.move_staging_times_back(name, now);
            let schedule = self.schedule_mut(name);
            schedule.calendar_read_at = now;
            schedule
                .results
                .retain(|result| result.outcome != OccurrenceOutcome::Missed || result.occurrence.until <= now);
            schedule.running.take_if(|running| !running.has_started_work() && now < running.opens_at);
            let is_early = schedule.running.as_ref().is_some_and(|running| now < running.opens_at);
            if is_early && !self.state.schedules[name].may_await_window(self.state) {
                self.cut_short(name);
            }
            self.state.alarms.clear(&AlarmKey::Schedule(name.clone()));
        }
    }

    /// Follows the command. INVARIANT I-78: the work of a schedule that has halted begins no further turn.
    pub(in crate::apply) fn cut_halted_occurrences_short(&mut self) {
        if self.state.schedules.is_empty() {
            return;
        }
        for (name, schedule) in self.state.schedules.clone().iter() {
            let is_at_work =
                schedule.running.as_ref().is_some_and(|running| !running.is_cut_short && running.has_started_work());
            if is_at_work && schedule.halt_in(self.state).is_some() {
                self.cut_short(name);
            }
        }
    }

    fn cut_short(&mut self, name: &ScheduleName) {
        self.running_mut(name).is_cut_short = true;
        let running = self.running_mut(name).clone();
        if let Some(id) = running.patch.filter(|id| self.state.tasks[id].is_active()) {
            self.leave_waiting_machines(id);
        }
        running.upgrade_ids().for_each(|id| self.leave_waiting_machines(id));
    }

    pub(super) fn follow_schedule(&mut self, name: &ScheduleName) {
        self.follow_occurrence(name);
        if self.state.schedules[name].running.is_none()
            && self.state.alarms.get(&AlarmKey::Schedule(name.clone())).is_none()
        {
            self.read_calendar(name);
        }
    }

    /// Records the openings that have passed. It then begins the one that is due, or sets the alarm for the next.
    fn read_calendar(&mut self, name: &ScheduleName) {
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

    pub(super) fn begin_occurrence(&mut self, name: &ScheduleName, occurrence: Occurrence) {
        self.emit_schedule(name, ScheduleChange::OccurrenceBegan { until: occurrence.until });
        let now = self.now.wall_time;
        let schedule = self.schedule_mut(name);
        schedule.running = Some(occurrence);
        schedule.calendar_read_at = now;
        self.select_groups(name);
        self.follow_occurrence(name);
    }

    fn follow_occurrence(&mut self, name: &ScheduleName) {
        self.follow_groups(name);
        let now = self.now.wall_time;
        let schedule = &self.state.schedules[name];
        let Some(running) = &schedule.running else { return };
        let is_over = running.is_over_at(now);
        // A pause outlasts the window, and must not keep the next occurrence from the other machines.
        let is_patching = running.patch.map(|id| &self.state.tasks[&id]).is_some_and(|patch| {
            let is_paused = patch.status == RolloutStatus::Paused && !patch.awaits_own_rollback();
            patch.is_active() && !(is_paused && patch.is_out_of_time(self.state))
        });
        let is_at_work = is_patching || running.groups.values().any(|part| part.outcome.is_open());
        if is_at_work && running.scans_until.is_some() {
            // A person has retried its paused work, so the scans would be outdated.
            let running = self.running_mut(name);
            running.scans_until = None;
            running.scans = Map::default();
        } else if !is_at_work && (running.has_asked_machines() || (is_over && running.has_started_work())) {
            self.end_after_scans(name);
        } else if !is_at_work && is_over {
            self.end_unstarted(name, running.clone());
        } else if !is_over {
            let obstacle = schedule.obstacle_at(self.state, now);
            let own_edge = if running.is_early_in(self.state) { running.opens_at } else { running.until };
            let wakes_at = self.state.openness_of_uncovered().next_edge.map_or(own_edge, |edge| edge.min(own_edge));
            if obstacle != running.obstacle {
                self.running_mut(name).obstacle = obstacle;
            }
            self.state.alarms.put(AlarmKey::Schedule(name.clone()), Some(wakes_at));
        }
    }

    fn end_unstarted(&mut self, name: &ScheduleName, occurrence: Occurrence) {
        let outcome = occurrence.obstacle.unwrap_or(OccurrenceOutcome::Missed);
        self.record_result(name, OccurrenceResult::new(occurrence, outcome, self.now.wall_time));
    }

    pub(super) fn record_result(&mut self, name: &ScheduleName, mut result: OccurrenceResult) {
        self.detach_upgrades(name);
        result.occurrence.idle_machines = result.occurrence.idle_machines.map(|_| Map::default());
        result.occurrence.scans_until = None;
        result.occurrence.scans = Map::default();
        result.occurrence.staged = None;
        let mut result = with_groups(result);
        result.needs_person = if state_tells_problems(self.state) {
            self.take_needs_of(name, &result)
        } else {
            self.state.has(Feature::Remainders) && legacy::result_needs_person(&self.state.schedules[name], &result)
        };
        let result = Arc::new(result);
        self.emit_schedule(name, ScheduleChange::OccurrenceEnded(result.clone()));
        let schedule = &self.state.schedules[name];
        if is_news(self.state, schedule, &result) {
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
        schedule.ping.iter_mut().for_each(|ping| ping.due_since = (!result.needs_person).then_some(now));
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
