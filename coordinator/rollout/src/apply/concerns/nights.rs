//! Keeps each schedule's indexes of the machines and the groups that need a person.

use std::collections::BTreeSet;
use std::sync::Arc;

use rollcall_ident::ScheduleName;

use crate::apply::Transition;
use crate::apply::concerns::Sources;
use crate::model::concern::Subject;
use crate::model::schedule::{OccurrenceResult, Schedule};
use crate::rules::concerns::nights::{find_in_need, find_left_twice, is_in_need, is_left_twice};
use crate::rules::concerns::problems::schedule_needs_person;

impl Transition<'_> {
    /// Fills the indexes for a result that is about to be recorded. Returns whether the schedule then has a concern.
    pub(in crate::apply) fn take_needs_of(&mut self, name: &ScheduleName, result: &OccurrenceResult) -> bool {
        let mut after = Schedule { running: None, ..self.state.schedules[name].clone() };
        after.results.push(Arc::new(result.clone()));
        if result.outcome.has_run() {
            after.left_twice = find_left_twice(self.state, &after);
            after.in_need = find_in_need(self.state, &after);
        }
        let needs_person = schedule_needs_person(self.state, name, &after);
        let schedule = self.state.schedules.get_mut(name).expect("looked up above");
        schedule.left_twice = after.left_twice;
        schedule.in_need = after.in_need;
        schedule.has_earlier_last_run &= !result.outcome.has_run();
        needs_person
    }

    /// Fills the indexes in the entry that raises the feature level.
    pub(super) fn index_needs(&mut self) {
        for (name, schedule) in self.state.schedules.clone().iter() {
            let left_twice = find_left_twice(self.state, schedule);
            let in_need = find_in_need(self.state, schedule);
            let has_earlier_last_run = schedule.last_run().is_some();
            let indexed = Schedule { left_twice, in_need, has_earlier_last_run, ..schedule.clone() };
            self.state.schedules.insert(name.clone(), indexed);
            self.check_needs_again(name, &self.indexed_subjects(name));
        }
    }

    /// Asks again about the subjects that the entry has changed. The end of a night or of an upgrade, and new options, may
    /// settle any machine, so all in the indexes are asked about then.
    pub(super) fn follow_needs(&mut self, before: &Sources, changed: &BTreeSet<Subject>) {
        if self.state.schedules.is_empty() {
            return;
        }
        let schedules = self.state.schedules.clone();
        let has_new_run = |name: &ScheduleName, schedule: &Schedule| {
            let revision_of_run = |schedule: &Schedule| schedule.last_run().map(|run| run.occurrence.revision);
            before.schedules.get(name).and_then(revision_of_run) != revision_of_run(schedule)
        };
        let has_ended_work = schedules.iter().any(|(name, schedule)| has_new_run(name, schedule))
            || before
                .rollouts
                .changes(self.state.rollouts())
                .any(|(_, _, now)| now.is_some_and(|now| !now.is_active()));
        for (name, schedule) in schedules.iter() {
            let is_set = schedule.modified_revision == self.revision;
            if has_new_run(name, schedule) && !is_set {
                continue;
            }
            self.check_needs_again(name, changed);
            if has_ended_work || is_set {
                self.check_needs_again(name, &self.indexed_subjects(name));
            }
        }
    }

    fn indexed_subjects(&self, name: &ScheduleName) -> BTreeSet<Subject> {
        let schedule = &self.state.schedules[name];
        schedule.left_twice.keys().chain(schedule.in_need.keys()).cloned().collect()
    }

    fn check_needs_again(&mut self, name: &ScheduleName, subjects: &BTreeSet<Subject>) {
        for subject in subjects {
            let schedule = &self.state.schedules[name];
            let was = (schedule.left_twice.contains_key(subject), schedule.in_need.contains_key(subject));
            // Only the end of a night adds a group, because that takes a look at all its members.
            let may_be_left = was.0 || matches!(subject, Subject::Node(_));
            let is_left = may_be_left && is_left_twice(self.state, schedule, subject);
            let has_need = is_in_need(self.state, schedule, subject);
            if was != (is_left, has_need) {
                let schedule = self.state.schedules.get_mut(name).expect("looked up above");
                schedule.left_twice.put(subject.clone(), is_left.then_some(()));
                schedule.in_need.put(subject.clone(), has_need.then_some(()));
            }
        }
    }
}
