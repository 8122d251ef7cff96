//! The replica sets and the zone that a member is really in, and since when the log can know them.

use std::collections::{BTreeMap, BTreeSet};

use rollcall_ident::Revision;
use rollcall_rollout::{Node, Service, SetReport};

use crate::placement::{Place, SET_LABEL, Sets, Statement, set_name};

/// Where a member stands.
#[derive(Debug, Default)]
pub(super) struct Position {
    /// The sets that its service has last named.
    named: Sets,
    /// How many statements it has made about its sets.
    statement_count: u32,
    /// Its last statement named no sets.
    is_vague: bool,
    labelled: Option<u8>,
    /// New labels. The member moves only when its check passes with them.
    next_labels: Option<Place>,
    /// The zones that it has been in. The log learns of a move late.
    zones: BTreeSet<u8>,
    /// The sets that it has ever been in.
    all_sets: Sets,
    /// Its sets, each with the revision at which it was first reported.
    reported_at: BTreeMap<u8, Revision>,
}

impl Position {
    /// Records what its service says about its sets from now on.
    pub fn says(&mut self, statement: &Statement) {
        self.statement_count += 1;
        if self.is_vague || (self.labelled.is_some() && !matches!(statement, Statement::Named(_))) {
            self.named.clear();
            self.forget_left_sets();
        }
        self.is_vague = !matches!(statement, Statement::Named(_));
        if let Statement::Named(sets) = statement {
            self.named.clone_from(sets);
            self.all_sets.extend(sets);
            self.forget_left_sets();
        }
    }

    /// Records that its node has new labels.
    pub fn relabelled(&mut self, place: &Place) {
        self.all_sets.extend(place.labelled);
        self.next_labels = Some(place.clone());
    }

    /// Records that its check passes.
    pub fn passes(&mut self) {
        let Some(place) = self.next_labels.take() else { return };
        self.labelled = place.labelled;
        self.zones.extend(place.domain);
        self.forget_left_sets();
    }

    fn forget_left_sets(&mut self) {
        self.reported_at.retain(|set, _| self.named.contains(set) || self.labelled == Some(*set));
    }

    /// Records which of its sets the log holds at `revision`.
    pub fn reached(&mut self, node: &Node, service: &Service, revision: Revision) {
        // See `ServiceModel::say`.
        let is_latest = service.facts.pack_revision.map(|number| number + 1) == Some(self.statement_count);
        let is_named = |set: &u8| {
            is_latest && matches!(&service.facts.sets, SetReport::Named(names) if names.contains(&set_name(*set)))
        };
        let is_labelled = |set: &u8| node.labels.get(SET_LABEL) == Some(&set_name(*set));
        for set in self.named.iter().copied().filter(is_named).chain(self.labelled.filter(is_labelled)) {
            self.reported_at.entry(set).or_insert(revision);
        }
    }

    /// Records that the log has lost entries.
    pub fn forget_reports(&mut self) {
        self.reported_at.clear();
    }

    /// The sets that it is in, and had reported by `revision`.
    pub fn sets_at(&self, revision: Revision) -> Sets {
        self.reported_at.iter().filter(|(_, at)| **at <= revision).map(|(set, _)| *set).collect()
    }

    /// Whether it may count towards the size of `set`.
    pub fn may_be_in(&self, set: u8) -> bool {
        self.all_sets.contains(&set)
    }

    /// Whether the two are surely in different zones.
    pub fn is_in_another_zone_than(&self, other: &Self) -> bool {
        !self.zones.is_empty() && !other.zones.is_empty() && self.zones.is_disjoint(&other.zones)
    }
}
