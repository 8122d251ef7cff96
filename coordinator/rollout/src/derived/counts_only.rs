//! A schedule for a page that people share. It says how many updates each machine lacks, and not which.
//!
//! The names leave the records, so no sentence that is made of them can have one.

use std::sync::Arc;

use crate::model::map::Map;
use crate::model::schedule::{GroupPart, LeftReason, Occurrence, Remainder, Schedule};

impl Schedule {
    /// Like [`Self::without_update_names`], for a list: it has only the last result, and no record of single machines.
    #[must_use]
    pub fn last_result_in_counts(&self) -> Self {
        let results = Vec::from_iter(self.results.last().cloned());
        Self { results, remainders: Map::default(), ..self.clone() }.without_update_names()
    }

    /// A copy whose results name no package and no version.
    #[must_use]
    pub fn without_update_names(&self) -> Self {
        let mut schedule = self.clone();
        schedule.running.iter_mut().for_each(unname_occurrence);
        for result in schedule.results.iter_mut().map(Arc::make_mut) {
            unname_occurrence(&mut result.occurrence);
            result.groups.iter_mut().for_each(unname_group);
            result.remainders.listed.iter_mut().for_each(|shared| unname_remainder(&mut shared.remainder));
            result.taken_back.iter_mut().for_each(|machine| machine.versions.clear());
            // What one machine has got is what the others lack.
            result.packages.clear();
            unname(&mut result.suspect_versions, "see `rollcall quarantine list`");
        }
        for (node, remainders) in self.remainders.iter() {
            let mut remainders = remainders.clone();
            remainders.iter_mut().for_each(unname_remainder);
            schedule.remainders.insert(*node, remainders);
        }
        schedule
    }
}

fn unname_occurrence(occurrence: &mut Occurrence) {
    for (name, part) in occurrence.groups.clone().iter() {
        let mut part = part.clone();
        unname_group(&mut part);
        occurrence.groups.insert(name.clone(), part);
    }
}

fn unname_group(part: &mut GroupPart) {
    unname(&mut part.versions, "newer versions");
    // The planner's words often name the versions.
    unname(&mut part.verdict.why, "`rollcall schedule list` says why");
}

fn unname_remainder(remainder: &mut Remainder) {
    let named_count = u32::try_from(std::mem::take(&mut remainder.updates).len()).unwrap_or(u32::MAX);
    remainder.more_update_count = remainder.more_update_count.saturating_add(named_count);
    match &mut remainder.reason {
        LeftReason::Blocked(cause) => *cause = None,
        LeftReason::PutOff(put_off) if !put_off.packages.is_empty() => put_off.packages = vec!["packages".to_owned()],
        _ => {}
    }
}

fn unname(text: &mut String, general: &str) {
    if !text.is_empty() {
        general.clone_into(text);
    }
}
