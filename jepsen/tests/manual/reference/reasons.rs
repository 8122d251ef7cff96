//! The reference of reasons: the names that `status`, `explain`, plans and results print.

use super::comments::{Entry, Item};
use super::section;

const STATE_MACHINE: &str = "coordinator/rollout/src";

#[test]
fn reasons_are_current() {
    let of_state_machine = |declaration| Item::find(STATE_MACHINE, declaration);
    let sections = [
        of_enum("Concerns", &of_state_machine("enum ConcernKind {"), &[]),
        of_enum("Pauses", &of_state_machine("enum PauseCause {"), &[]),
        waits(),
        of_enum(
            "Failures of rollouts",
            &Item::find("node/steps/src", "enum FailureReason {"),
            &["const HEALTHY_DEADLINE:", "const NEIGHBOUR_UNHEALTHY:", "const NEIGHBOUR_WAS_UNHEALTHY:"],
        ),
        of_enum(
            "Failures of patches and runs",
            &Item::find("node/steps/src", "enum TaskFault {"),
            &["fn fail_task_step("],
        ),
        of_enum("Failures of downloads", &Item::find("node/agent/src", "enum DownloadProblem {"), &[]),
        of_enum("Skipped members", &of_state_machine("enum SkipCause {"), &[]),
        of_enum("Packages that are not updated", &Item::find("node/packages/src", "enum Omission {"), &[]),
        of_enum("Results of a night", &of_state_machine("enum OccurrenceOutcome {"), &[]),
        of_enum("Groups after a night", &of_state_machine("enum GroupOutcome {"), &[]),
        of_enum("Machines after a night", &of_state_machine("enum RemainderKind {"), &[]),
        of_enum("Machines that are not updated", &of_state_machine("enum LeftReason {"), &[]),
        risks(),
        other_terms(),
        of_enum("Advice", &of_state_machine("pub enum Action {"), &[]),
        of_enum("Guarantees", &of_state_machine("enum Guarantee {"), &[]),
        refusals("TaskService"),
        refusals("UpgradeService"),
        refusals("ScheduleService"),
    ];
    super::keep("reasons", "Reasons", &sections.concat());
}

/// The variants of an enum, and the names that the comments of `others` in the state machine define.
fn of_enum(heading: &str, item: &Item, others: &[&str]) -> String {
    let mut entries = item.members();
    entries.extend(others.iter().flat_map(|declaration| Item::find(STATE_MACHINE, declaration).definitions()));
    section(heading, &item.summary(), &entries)
}

fn waits() -> String {
    let waiting_on = Item::find(STATE_MACHINE, "enum WaitingOn {");
    let mut entries = waiting_on.members();
    entries.extend(waiting_on.definitions());
    for (variant, inner) in [("alerts", "enum AlertWait {"), ("patch", "enum PatchWait {")] {
        entries.retain(|entry| entry.name != variant);
        entries.extend(Item::find(STATE_MACHINE, inner).members());
    }
    entries.sort_by(|left, right| left.name.cmp(&right.name));
    section("Waits", &waiting_on.summary(), &entries)
}

fn risks() -> String {
    let risk = Item::find("proto/ident/src", "enum Risk {");
    let with_dashes = |entry: Entry| Entry { name: entry.name.replace('_', "-"), ..entry };
    section("Risks", &risk.summary(), &risk.members().into_iter().map(with_dashes).collect::<Vec<_>>())
}

fn other_terms() -> String {
    let reason = Item::find("coordinator/rollout/src/derived/explain/explanation.rs", "pub reason:");
    section("Other terms of explain", &reason.summary(), &reason.definitions())
}

fn refusals(service: &str) -> String {
    let item = Item::find("proto/rollcall", &format!("service {service} {{"));
    section(&format!("Refusals of {service}"), "", &item.definitions())
}
