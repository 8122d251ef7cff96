//! `node drain` and `node in`.

use rollcall_proto::v1::*;

use super::{cluster, document, exits, machine, skipped, skipped_step, started, step, task, texts};
use crate::fake::Fake;
use crate::samples::{self, REVISION};
use crate::{stderr, stdout};

fn drained() -> Node {
    Node { drained: true, out: Some(Out { by: "ann".to_owned(), ..Default::default() }), ..samples::node() }
}

fn view(revision: u64, node: Node) -> View {
    let cause =
        Explanation { reason: "unhealthy".to_owned(), text: "its check fails".to_owned(), ..Default::default() };
    let content = NodeView { node: Some(node), chain: vec![cause], ..Default::default() };
    View { revision, content: Some(view::Content::Node(content)), ..Default::default() }
}

#[test]
fn drain_says_when_the_machine_can_be_switched_off() {
    let steps = vec![step("m6", &[Phase::Draining, Phase::Succeeded], MachineStep::default())];
    let done = task(job::Kind::Drain(DrainJob::default()), RolloutStatus::Succeeded, steps);
    let plan = MachinePlan { service_effects: texts(&["db.default: is drained"]), ..machine("m6") };
    let fake = cluster(vec![plan], vec![done]);
    let text = stdout(&exits(&fake, "node drain m6 --yes --until 2100-01-01T00:00:00Z --waive-majority", 0));
    for said in
        ["db.default: is drained", "goes out until 2100-01-01 00:00 UTC, with the majority waived", "switch it off"]
    {
        assert!(text.contains(said), "{text}");
    }
    let job = DrainJob { until_ms: Some(4_102_444_800_000), waive_majority: true };
    assert_eq!(started(&fake).1, job::Kind::Drain(job));
}

#[test]
fn drain_that_an_operator_skips_fails() {
    let skipped =
        task(job::Kind::Drain(DrainJob::default()), RolloutStatus::Succeeded, vec![skipped_step("m6", "operator")]);
    let output = exits(&cluster(vec![machine("m6")], vec![skipped]), "node drain m6 --yes", 1);
    assert!(stderr(&output).contains("m6 is not drained"), "{}", stderr(&output));
    assert!(!stdout(&output).contains("switch it off"), "{}", stdout(&output));
}

#[test]
fn drain_starts_nothing_on_a_node_that_is_offline() {
    let fake = cluster(vec![skipped("m6", "offline")], Vec::new());
    assert!(stderr(&exits(&fake, "node drain m6 --yes", 1)).contains("`rollcall node out m6`"));
    fake.script().node = Node { presence: "away".to_owned(), ..drained() };
    assert!(stderr(&exits(&fake, "node drain m6 --yes", 1)).contains("is not connected to confirm"));
    assert_eq!(fake.script().tasks.started, []);
}

#[test]
fn repeated_drain_is_answered_from_a_record_without_facts() {
    let fake = cluster(vec![skipped("m6", "out")], Vec::new());
    fake.script().node = drained();
    assert_eq!(document(&exits(&fake, "node drain m6 --yes -o json", 0))["changed"], false);
    assert_eq!(fake.script().tasks.started, []);
}

#[test]
fn node_in_waits_until_a_drained_node_is_undrained() {
    let fake = Fake::start();
    let verifying = Node { disruption_open: true, ..samples::node() };
    // The first view is from before the drain, at a peer that lags.
    fake.script().tasks.views =
        vec![view(1, samples::node()), view(REVISION, drained()), view(REVISION + 1, verifying)];
    exits(&fake, "node in m6 --timeout 5s", 0);

    fake.script().node = drained();
    exits(&fake, "node in m6 --no-watch --timeout 5s", 0);
    let error = stderr(&exits(&fake, "node in m6 --timeout 1s", 4));
    assert_eq!(error.matches("its check fails").count(), 1, "{error}");

    fake.script().tasks.views.push(view(REVISION + 2, samples::node()));
    assert_eq!(document(&exits(&fake, "node in m6 -o json", 0))["revision"], REVISION + 2);
}
