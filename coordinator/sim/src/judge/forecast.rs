//! Compares the answer of `rollout plan` with a rollout that nothing has disturbed.
//!
//! The plan assumes that steps end in the order of their grants, each after the grants that the one before allows. As
//! long as they do, it must predict each grant. It must always predict the members, the order within each set if every
//! member is in one, and the order of the domains if the group limits no sets.

use std::collections::VecDeque;

use rollcall_ident::RolloutId;
use rollcall_proto::v1;

/// A plan, and the grants that have followed it.
pub(super) struct Forecast {
    planned: Vec<v1::PlannedStep>,
    /// The rollout, once it has started.
    pub rollout: Option<RolloutId>,
    granted: Vec<String>,
    in_flight: VecDeque<String>,
    /// Whether the steps have so far ended as the plan assumes.
    pub is_as_assumed: bool,
}

impl Forecast {
    pub fn new(plan: &v1::PlanRolloutResponse) -> Self {
        let planned = plan.rounds.iter().flat_map(|round| round.steps.clone()).collect();
        Self { planned, rollout: None, granted: Vec::new(), in_flight: VecDeque::new(), is_as_assumed: true }
    }

    /// The node whose grant the plan puts next.
    pub fn next(&self) -> Option<&str> {
        self.planned.get(self.granted.len()).map(|step| step.node_name.as_str())
    }

    /// Checks a grant.
    pub fn granted(&mut self, node: &str) -> Option<String> {
        let is_wrong = self.is_as_assumed && self.next() != Some(node);
        self.granted.push(node.to_owned());
        self.in_flight.push_back(node.to_owned());
        is_wrong.then(|| self.difference("order"))
    }

    /// Records the end of a step. It `is_early` if a grant may still have been due.
    pub fn ended(&mut self, node: &str, is_early: bool) {
        self.is_as_assumed &= !is_early && self.in_flight.front().is_some_and(|oldest| oldest == node);
        self.in_flight.retain(|other| other != node);
    }

    /// Checks the whole rollout.
    pub fn succeeded(&self, limits_sets: bool) -> Option<String> {
        let planned: Vec<_> = self.planned.iter().collect();
        let ran: Vec<_> =
            self.granted.iter().filter_map(|node| self.planned.iter().find(|step| step.node_name == *node)).collect();
        if ran.len() != planned.len() || ran.len() != self.granted.len() {
            return Some(self.difference("members"));
        }
        let [planned_domains, domains] = [&planned, &ran].map(|steps| {
            let mut domains: Vec<_> = steps.iter().map(|step| &step.domain).collect();
            domains.dedup();
            domains
        });
        if planned_domains != domains && !limits_sets {
            return Some(self.difference("order of the domains"));
        }
        let [planned_by_set, by_set] = [planned, ran].map(|mut steps| {
            steps.sort_by_key(|step| step.sets.as_ref().map(|sets| sets.names.clone()));
            steps
        });
        let is_in_one_set = |step: &v1::PlannedStep| step.sets.as_ref().is_some_and(|sets| sets.names.len() == 1);
        (self.planned.iter().all(is_in_one_set) && planned_by_set != by_set).then(|| self.difference("order in a set"))
    }

    fn difference(&self, what: &str) -> String {
        let describe = |step: &v1::PlannedStep| {
            let sets = step.sets.as_ref().map(|sets| sets.names.join("+")).unwrap_or_default();
            format!("{} ({} {sets} {})", step.node_name, step.domain, step.placed_by)
        };
        let planned: Vec<_> = self.planned.iter().map(describe).collect();
        format!("the plan has the wrong {what}: it names {planned:?}, and {:?} ran", self.granted)
    }
}
