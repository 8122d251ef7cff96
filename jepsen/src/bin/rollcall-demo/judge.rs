//! The demo's checks and measurements.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use rollcall_jepsen::check::{
    Verdict, accepted_release, fences, installs, lost_writes, no_repeat, no_skip, order, runs, serial, width,
};
use rollcall_jepsen::redis::deployment::{BUDGET, NODE_COUNT, node_names};
use rollcall_jepsen::redis::ledger::{Fate, Write, longest_gap};
use rollcall_jepsen::redis::scale::Scale;
use rollcall_jepsen::report::seconds;
use rollcall_proto::v1::Rollout;

use crate::demo_cluster::DemoCluster;
use crate::disturb::{CutMachine, Disturber};

/// The observations of one rollout.
pub struct Evidence {
    /// Just before the promotion.
    pub begun_at: Duration,
    /// When everything was healthy again.
    pub ended_at: Duration,
    /// The release.
    pub target: String,
    /// The rollout's final state.
    pub rollout: Rollout,
    /// All writes.
    pub writes: Vec<Write>,
    /// The value of each key at the end.
    pub read_back: BTreeMap<String, Option<String>>,
    /// The injected faults.
    pub disturber: Disturber,
}

/// Checks the update to release 2.
pub fn update(cluster: &DemoCluster, evidence: &Evidence, with_faults: bool) -> Vec<Verdict> {
    let history = cluster.redis.witness.history();
    let seen = cluster.redis.seen.snapshot();
    let nodes = node_names();
    let target = &evidence.target;
    let release = target.rsplit('/').next().unwrap_or(target);
    let turns = order::turns(&history, target, |node, at| seen.was_primary(node, at));
    let least_looks = seen.looks.values().copied().min().unwrap_or(0);
    let mut verdicts = vec![
        accepted_release::check(&seen.latest, release, NODE_COUNT),
        width::check(&seen.outages_since(evidence.begun_at), least_looks, BUDGET),
        serial::check(&history, target),
        order::check(&turns),
        lost_writes::check(&evidence.writes, &evidence.read_back, &cluster.redis.ledger.missed()),
        installs::check(&history, target, &nodes),
        runs::check(&history, target, &nodes),
        no_skip::check(&history, &evidence.rollout.rollout_id, target, &nodes),
        no_repeat::check(&history, &[]),
        fences::check(&history, &BTreeSet::new()),
    ];
    if !cluster.hosts.is_empty() {
        verdicts.push(leadership_was_elsewhere(&evidence.disturber.cut_machines, cluster.hosts.len()));
    } else if with_faults {
        verdicts.push(faults_were_installed(&evidence.disturber));
    }
    verdicts
}

/// A run without its faults proves nothing about them.
fn faults_were_installed(disturber: &Disturber) -> Verdict {
    let promise = "both faults were injected during a step";
    match (&disturber.killed_peer, &disturber.cut_node) {
        (Some(peer), Some(node)) => Verdict::held(promise, format!("{peer} killed as leader, power of {node} cut")),
        (peer, node) => Verdict::unknown(promise, format!("leader killed: {peer:?}, power cut: {node:?}")),
    }
}

/// Checks that leadership had moved away from each machine before it went down.
fn leadership_was_elsewhere(cuts: &[CutMachine], machines: usize) -> Verdict {
    let promise = "each peer's machine went down in its step, and never while it hosted the leader";
    if let Some(cut) = cuts.iter().find(|cut| cut.leader == cut.peer) {
        return Verdict::violated(promise, format!("{} went down with the peer at {}, which led", cut.node, cut.peer));
    }
    let names: Vec<&str> = cuts.iter().map(|cut| cut.node.as_str()).collect();
    let evidence = format!("power cut, in this order: {}", names.join(", "));
    if cuts.len() == machines { Verdict::held(promise, evidence) } else { Verdict::unknown(promise, evidence) }
}

/// A node's role at the start of its step, and whether its power was cut.
pub fn note(cluster: &DemoCluster, evidence: &Evidence, node: &str) -> String {
    let turns = order::turns(&cluster.redis.witness.history(), &evidence.target, |node, at| {
        cluster.redis.seen.ask(|seen| seen.was_primary(node, at))
    });
    let role = match turns.iter().find(|turn| turn.node == node).and_then(|turn| turn.primary) {
        Some(true) => "primary",
        Some(false) => "replica",
        None => "?",
    };
    let disturber = &evidence.disturber;
    let was_cut =
        disturber.cut_node.as_deref() == Some(node) || disturber.cut_machines.iter().any(|cut| cut.node == node);
    if was_cut { format!("{role}, cut") } else { role.to_owned() }
}

/// The rows of the table of measurements.
pub fn facts(cluster: &DemoCluster, evidence: &Evidence) -> Vec<(String, String)> {
    let (from, to) = (evidence.begun_at, evidence.ended_at);
    let acknowledged = evidence.writes.iter().filter(|write| write.fate == Fate::Acknowledged).count();
    let missing = evidence
        .writes
        .iter()
        .filter(|write| write.fate == Fate::Acknowledged)
        .filter(|write| evidence.read_back.get(&write.key).is_some_and(|found| found.as_ref() != Some(&write.value)))
        .count();
    let gaps: Vec<String> = (0..Scale::DEMO.shard_count)
        .map(|shard| seconds(longest_gap(&evidence.writes, from, to, Some(shard))))
        .collect();
    let outages = cluster.redis.seen.ask(|seen| seen.outages_since(from));
    let row = |name: &str, value: String| (name.to_owned(), value);
    vec![
        row("whole rollout", seconds(to.saturating_sub(from))),
        row("most members unhealthy at once", width::widest(&outages).0.to_string()),
        row("writes acknowledged / lost", format!("{acknowledged} / {missing}")),
        row("writes with unknown outcome", (evidence.writes.len() - acknowledged).to_string()),
        row("reads during the run", cluster.redis.ledger.read_count().to_string()),
        row("longest gap between acknowledged writes", seconds(longest_gap(&evidence.writes, from, to, None))),
        row("longest gap per shard (while its replica is down)", gaps.join(", ")),
    ]
}
