//! The commands for schedules. `occurrences.rs` follows their calendars.

mod groups;
mod occurrences;
mod scans;
mod staging;
mod upgrade_suspects;
mod upgrade_terms;

use std::collections::BTreeSet;
use std::sync::Arc;

use rollcall_ident::{Feature, NodeId, Revision, ScheduleName, WallTime};

pub(super) use staging::StagingSources;

use super::Transition;
use crate::model::access::{KeyHolder, Proof};
use crate::model::answer::{Rejection, Reply};
use crate::model::history::Event;
use crate::model::map::Map;
use crate::model::schedule::{
    MAX_SCHEDULES, Occurrence, Ping, Schedule, ScheduleChange, ScheduleCommand, ScheduleEvent, ScheduleRejection,
    ScheduleSpec, ScheduleVerb,
};
use crate::model::state::AlarmKey;
use crate::model::task::{JobKind, StartTask, VersionSets};

impl Transition<'_> {
    pub(super) fn change_schedule(
        &mut self,
        ScheduleCommand { name, verb }: &ScheduleCommand,
    ) -> Result<Reply, Rejection> {
        if let Some(schedule) = self.state.schedules.get(name) {
            self.expect_unchanged_since(schedule.modified_revision)?;
            // ORDER: a change must not hide an occurrence that has been missed or has ended by now.
            self.follow_schedule(name);
        } else if !matches!(verb, ScheduleVerb::Set(_) | ScheduleVerb::SetWithPing(..)) {
            return Err(ScheduleRejection::UnknownSchedule(name.clone()).into());
        }
        match verb {
            ScheduleVerb::Set(spec) => self.set_schedule(name, spec)?,
            ScheduleVerb::SetWithPing(spec, url) => {
                self.set_schedule(name, spec)?;
                self.schedule_mut(name).ping = url.clone().map(|url| Ping { url, due_since: None, problem: None });
            }
            ScheduleVerb::NotePing { due_since, problem } => {
                if let Some(ping) =
                    self.schedule_mut(name).ping.as_mut().filter(|ping| ping.due_since == Some(*due_since))
                {
                    ping.due_since = None;
                    ping.problem.clone_from(problem);
                }
            }
            ScheduleVerb::NoteScans { occurrence, scans, is_last } => {
                self.note_scans(name, *occurrence, scans, *is_last)?
            }
            ScheduleVerb::NoteVersions { present, gone } => self.note_versions(name, present, gone),
            ScheduleVerb::NoteOffers { occurrence, chosen_at, offers, fixes } => {
                self.note_offers(name, (*occurrence, *chosen_at), offers, fixes)?
            }
            ScheduleVerb::NoteDependents { occurrence, group } => self.note_dependents(name, *occurrence, group)?,
            ScheduleVerb::Remove => {
                self.expect_no_follower(name)?;
                self.detach_upgrades(name);
                self.state.schedules.remove(name);
                self.index_stagings();
                self.state.alarms.clear(&AlarmKey::Schedule(name.clone()));
                self.emit_schedule(name, ScheduleChange::ScheduleRemoved);
            }
            ScheduleVerb::Start => self.start_by_request(name)?,
            ScheduleVerb::StartPatch { occurrence, versions, planned_nodes } => {
                let patch = self.planned_patch(name, *occurrence, versions.clone(), planned_nodes)?;
                let id = self.free_id();
                let started = self.start_task(&patch)?;
                self.running_mut(name).patch = Some(id);
                self.task_mut(id).machines.requested_by = self.running_mut(name).requested_by.clone();
                self.task_mut(id).queued_since = Some(self.revision);
                return Ok(started);
            }
            ScheduleVerb::NoteNoWork { occurrence, planned_nodes } => {
                self.note_no_work(name, *occurrence, planned_nodes)?
            }
            ScheduleVerb::StartUpgrade(planned) => return self.start_scheduled_upgrade(name, planned),
            ScheduleVerb::NoteGroup { occurrence, group, verdict } => {
                self.note_group(name, *occurrence, group, verdict)?
            }
            ScheduleVerb::NoteProblem { occurrence, problem } => {
                self.expect_unplanned(name, *occurrence)?;
                self.running_mut(name).problem.clone_from(problem);
                self.emit_schedule(name, ScheduleChange::OccurrenceDelayed { problem: problem.clone() });
            }
        }
        Ok(Reply::Done)
    }

    fn set_schedule(&mut self, name: &ScheduleName, spec: &Arc<ScheduleSpec>) -> Result<(), ScheduleRejection> {
        let invalid =
            |(field, problem): (&str, _)| ScheduleRejection::InvalidSchedule { field: field.to_owned(), problem };
        spec.window.validate().map_err(invalid)?;
        let proof = self.proof.unwrap_or(Proof::Claimed);
        if let Proof::Bearer(key) = proof
            && let KeyHolder::Bearer { name, expiry: Some(_), .. } = &self.state.access().keys[&key].holder
        {
            return Err(ScheduleRejection::KeyExpires(name.clone()));
        }
        let now = self.now.wall_time;
        let mut schedule = Schedule {
            spec: spec.clone(),
            set_by: self.actor.clone(),
            proof,
            modified_revision: self.revision,
            created_at: now,
            counts_after: now,
            calendar_read_at: now,
            is_restored: false,
            running: None,
            results: Vec::new(),
            left_counts: Map::default(),
            group_left_counts: Map::default(),
            marks: Map::default(),
            remainders: Map::default(),
            has_had_machines: false,
            knows_guards: self.state.has(Feature::MachineGuards),
            ping: None,
            left_twice: Map::default(),
            in_need: Map::default(),
            has_earlier_last_run: false,
            as_staging: None,
            offers: Map::default(),
            offers_noted_at: None,
        };
        match self.state.schedules.get(name) {
            Some(earlier) => inherit(&mut schedule, earlier.clone()),
            None if self.state.schedules.len() >= MAX_SCHEDULES => return Err(ScheduleRejection::TooManySchedules),
            None => {}
        }
        self.check_following(name, &schedule)?;
        self.state.schedules.insert(name.clone(), schedule);
        self.index_stagings();
        self.select_groups(name);
        self.state.alarms.clear(&AlarmKey::Schedule(name.clone()));
        self.emit_schedule(name, ScheduleChange::ScheduleSet(spec.clone()));
        Ok(())
    }

    fn start_by_request(&mut self, name: &ScheduleName) -> Result<(), ScheduleRejection> {
        let schedule = &self.state.schedules[name];
        if schedule.halt_in(self.state).is_some() {
            return Err(ScheduleRejection::ScheduleHalted(name.clone()));
        }
        if schedule.running.is_some() {
            return Err(ScheduleRejection::OccurrenceRunning(name.clone()));
        }
        let now = self.now.wall_time;
        let period = (now, WallTime(now.0 + schedule.spec.window.length.0));
        self.begin_occurrence(
            name,
            Occurrence { requested_by: Some(self.actor.clone()), ..Occurrence::new(period, self.revision) },
        );
        Ok(())
    }

    /// INVARIANT I-77: an occurrence starts at most one patch, however many leaders have planned one.
    fn expect_unplanned(&self, name: &ScheduleName, occurrence: Revision) -> Result<(), ScheduleRejection> {
        let is_unplanned = self.state.schedules[name].unplanned_occurrence(self.state) == Some(occurrence);
        if is_unplanned { Ok(()) } else { Err(ScheduleRejection::OccurrenceChanged) }
    }

    fn planned_patch(
        &self,
        name: &ScheduleName,
        occurrence: Revision,
        versions: VersionSets,
        planned_nodes: &BTreeSet<NodeId>,
    ) -> Result<StartTask, ScheduleRejection> {
        self.expect_unplanned(name, occurrence)?;
        if self.state.schedules[name].lacks_offers() {
            return Err(ScheduleRejection::OccurrenceChanged);
        }
        let patch = self.state.schedules[name].patch_with(self.state, versions);
        Ok(StartTask { unplanned_nodes: &patch.nodes - planned_nodes, ..patch })
    }

    fn note_no_work(
        &mut self,
        name: &ScheduleName,
        occurrence: Revision,
        planned_nodes: &BTreeSet<NodeId>,
    ) -> Result<(), ScheduleRejection> {
        let patch = self.planned_patch(name, occurrence, VersionSets::new(), planned_nodes)?;
        // A machine that has joined meanwhile must not pass for patched.
        if patch.unplanned_nodes.iter().any(|id| self.state.absence_of(&self.state.nodes[id], JobKind::Patch).is_none())
        {
            return Err(ScheduleRejection::OccurrenceChanged);
        }
        self.running_mut(name).idle_machines = Some(planned_nodes.iter().map(|node| (*node, ())).collect());
        self.emit_schedule(name, ScheduleChange::NoPatchNeeded);
        Ok(())
    }

    /// A restored state may have forgotten occurrences, and may be a trial beside the real cluster.
    pub(super) fn halt_restored_schedules(&mut self) {
        for name in self.state.schedules.clone().keys() {
            let schedule = self.schedule_mut(name);
            schedule.is_restored = true;
            // The key of its URL is not in a snapshot.
            schedule.ping = None;
            // Nobody knows what staging has been through since the snapshot.
            schedule.as_staging.iter_mut().for_each(|record| record.versions = Map::default());
        }
    }

    fn schedule_mut(&mut self, name: &ScheduleName) -> &mut Schedule {
        self.state.schedules.get_mut(name).expect("the caller looked it up")
    }

    fn running_mut(&mut self, name: &ScheduleName) -> &mut Occurrence {
        self.schedule_mut(name).running.as_mut().expect("the caller has seen it run")
    }

    fn emit_schedule(&mut self, name: &ScheduleName, change: ScheduleChange) {
        self.emit(Event::Schedule(Box::new(ScheduleEvent { name: name.clone(), change })));
    }
}

/// Gives a schedule the past of the one that it replaces.
fn inherit(schedule: &mut Schedule, earlier: Schedule) {
    let openings = schedule.spec.window.openings(schedule.calendar_read_at);
    if earlier.spec.window == schedule.spec.window {
        schedule.counts_after = schedule.counts_after.min(earlier.counts_after);
    }
    // No patch starts in an opening that the schedule no longer has.
    let running = earlier.running.and_then(|running| {
        if running.requested_by.is_some() || running.has_started_work() {
            return Some(running);
        }
        let (_, until) = openings.into_iter().find(|(from, _)| *from == running.opens_at)?;
        Some(Occurrence { until, ..running })
    });
    // The new options may give it more to do, and decide which updates a scan counts.
    schedule.running = running.map(|running| Occurrence {
        revision: schedule.modified_revision,
        idle_machines: None,
        scans_until: None,
        scans: Map::default(),
        staged: None,
        ..running
    });
    schedule.has_had_machines = earlier.has_had_machines && earlier.spec.selector == schedule.spec.selector;
    schedule.as_staging = earlier.as_staging;
    if schedule.spec.follows.is_some() {
        schedule.offers = earlier.offers;
        schedule.offers_noted_at = earlier.offers_noted_at;
    }
    schedule.remainders = earlier.remainders;
    schedule.knows_guards = earlier.knows_guards;
    schedule.ping = earlier.ping;
    schedule.created_at = schedule.created_at.min(earlier.created_at);
    schedule.results = earlier.results;
    schedule.left_counts = earlier.left_counts;
    schedule.group_left_counts = earlier.group_left_counts;
    schedule.marks = earlier.marks;
    schedule.left_twice = earlier.left_twice;
    schedule.in_need = earlier.in_need;
    schedule.has_earlier_last_run = earlier.has_earlier_last_run;
}
