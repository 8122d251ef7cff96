//! Tests what the judge of outages forbids and excuses.

use super::super::permits::Known;
use super::*;
use crate::placement::{Budgets, PerSet};

const SERVES: Condition = Condition { works: true, passes: true, taken_under: None };
const DEAD: Condition = Condition { works: false, passes: false, taken_under: None };

/// Three healthy members. `n1` is about to go, by a decision after revision 10.
struct Case {
    serving: Serving,
    permit: Permit,
}

impl Case {
    fn new(max_unavailable: usize) -> Self {
        let budgets = Budgets {
            per_set: Some(PerSet::Count(1)),
            has_set_label: true,
            has_domains: true,
            batch_per_domain: false,
        };
        let limits =
            Limits { max_parallel: 1, max_unavailable, min_healthy_ms: 0, budgets: Some(budgets), is_by_name: false };
        let permit = Permit { knew_up_to: Revision(10), ..Permit::default() };
        let case = Self { serving: Serving::new(Some("app.default"), limits), permit };
        ["n1", "n2", "n3"].into_iter().fold(case, |case, node| case.with(node, SERVES, Report::Healthy))
    }

    fn with(mut self, node: &str, condition: Condition, report: Report) -> Self {
        self.serving.observed(node, condition);
        self.permit
            .members
            .insert(node.to_owned(), Known { report, absence: Absence::Counts, is_voter: false, is_let_go: false });
        self
    }

    fn knowing(mut self, node: &str, change: impl FnOnce(&mut Known)) -> Self {
        change(self.permit.members.get_mut(node).unwrap());
        self
    }

    fn in_zone(mut self, node: &str, zone: u8) -> Self {
        self.serving.placed(node, &Place { domain: Some(zone), ..Place::default() });
        self
    }

    fn rule(&self) -> Option<String> {
        match self.serving.judge("n1", &self.permit, None) {
            Verdict::Allowed(_) => None,
            Verdict::Violated(violation) => Some(violation.rule),
        }
    }
}

#[test]
fn member_that_warns_and_serves_stays_beside_a_dead_one() {
    let case = Case::new(1).with("n1", SERVES, Report::Warning).with("n2", DEAD, Report::Down);
    assert_eq!(case.rule().as_deref(), Some("R1"));
    assert_eq!(case.with("n1", DEAD, Report::Warning).rule(), None, "it doesn't serve");
}

#[test]
fn missing_member_is_excused_if_its_report_was_no_worse() {
    assert_eq!(Case::new(1).with("n2", DEAD, Report::Healthy).rule(), None);
    let case = Case::new(1).with("n2", DEAD, Report::Critical);
    assert_eq!(case.rule().as_deref(), Some("R1"));
    assert_eq!(case.with("n1", SERVES, Report::Critical).rule(), None);
}

#[test]
fn member_that_serves_is_not_missing_whatever_it_reports() {
    assert_eq!(Case::new(1).with("n2", SERVES, Report::Down).rule(), None);
}

#[test]
fn drained_member_is_missing_unless_its_turn_came_later_or_was_revoked() {
    let drained =
        |fence| Case::new(1).with("n2", Condition { taken_under: Some(Fence(fence)), ..SERVES }, Report::Healthy);
    assert_eq!(drained(11).rule(), None);
    let mut case = drained(9);
    assert_eq!(case.rule().as_deref(), Some("R1"));
    case.serving.revoked("n2", Fence(10));
    assert_eq!(case.rule(), None);
}

#[test]
fn member_that_is_out_counts_only_for_majorities() {
    let out = |absence| Case::new(1).with("n2", DEAD, Report::Down).knowing("n2", |known| known.absence = absence);
    assert_eq!(out(Absence::KeepsMajority).rule().as_deref(), Some("I-45"));
    assert_eq!(out(Absence::Waived).rule(), None);
    assert_eq!(out(Absence::Waived).knowing("n1", |known| known.is_voter = true).rule().as_deref(), Some("R1"));
}

#[test]
fn let_go_excuses_only_an_unhealthy_member_and_no_other_turn() {
    let let_go = |own, other| {
        let case = Case::new(1).with("n1", SERVES, own).with("n2", other, Report::Down);
        case.knowing("n1", |known| known.is_let_go = true).rule()
    };
    assert_eq!(let_go(Report::Warning, DEAD), None);
    assert_eq!(let_go(Report::Healthy, DEAD).as_deref(), Some("R1"));
    assert_eq!(let_go(Report::Warning, Condition { taken_under: Some(Fence(9)), ..DEAD }).as_deref(), Some("R1"));
}

#[test]
fn new_label_moves_a_member_only_when_its_check_passes() {
    let mut case = Case::new(2).with("n2", DEAD, Report::Critical).in_zone("n1", 0).in_zone("n2", 1);
    case.serving.relabelled("n2", &Place { domain: Some(0), ..Place::default() });
    assert_eq!(case.rule().as_deref(), Some("I-44"));
    assert_eq!(case.with("n2", SERVES, Report::Healthy).with("n2", DEAD, Report::Critical).rule(), None);
}

#[test]
fn only_an_unhealthy_member_is_repaired_at_any_cost() {
    let mut case = Case::new(1).with("n2", DEAD, Report::Down);
    case.permit.continues_turn = Some(Fence(5));
    assert_eq!(case.rule().as_deref(), Some("R1"));
    assert_eq!(case.with("n1", SERVES, Report::Warning).rule(), None);
}

#[test]
fn failed_undrain_excuses_only_the_repair_of_its_own_turn() {
    let mut case = Case::new(1).with("n2", DEAD, Report::Down);
    case.permit.continues_turn = Some(Fence(5));
    case.serving.undrain_failed("n1", Fence(4));
    assert_eq!(case.rule().as_deref(), Some("R1"));
    case.serving.undrain_failed("n1", Fence(5));
    assert_eq!(case.rule(), None);
}
