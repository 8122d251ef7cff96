//! The checks of a power-cut run.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::Result;
use rollcall_jepsen::availability::{Availability, Outage};
use rollcall_jepsen::check::{
    Verdict, accepted_release, fences, hook_journal, lost_writes, no_repeat, no_skip, one_outcome, order, runs, serial,
    width,
};
use rollcall_jepsen::history::{EventKind, History};
use rollcall_jepsen::redis::deployment::{BUDGET, NODE_COUNT, node_names};
use rollcall_jepsen::redis::ledger::Write;
use rollcall_jepsen::redis::sampler::LINK_DOWN;
use rollcall_proto::v1::Rollout;

use crate::cutter::{Cut, Done};
use crate::plan::Plan;
use crate::power_cut_cluster::PowerCutCluster;

/// How long a replica may take to reconnect to its restarted primary. It tries once a second.
const LINKED_WITHIN: Duration = Duration::from_secs(2);

/// The observations of one rollout.
pub struct Evidence<'a> {
    /// The time just before the rollout.
    pub begun_at: Duration,
    /// The rollout's final state.
    pub rollout: Rollout,
    /// All writes.
    pub writes: Vec<Write>,
    /// The value of each key at the end.
    pub read_back: BTreeMap<String, Option<String>>,
    /// The planned faults.
    pub plan: &'a Plan,
    /// The injected faults.
    pub done: Done,
}

/// Runs all checks.
pub fn judge(cluster: &PowerCutCluster, evidence: &Evidence) -> Result<Vec<Verdict>> {
    let history = cluster.redis.witness.history();
    let seen = cluster.redis.seen.snapshot();
    let nodes = node_names();
    let target = &cluster.redis.releases.second;
    let release = target.rsplit('/').next().unwrap_or(target);
    let least_looks = seen.looks.values().copied().min().unwrap_or(0);
    let rollout_id = &evidence.rollout.rollout_id;
    let outages = independent_outages(&seen, evidence.begun_at, cluster);
    let waiting = seen.outages_since(evidence.begun_at).len() - outages.len();
    Ok(vec![
        accepted_release::check(&seen.latest, release, NODE_COUNT),
        one_outcome::check(&evidence.rollout, &nodes),
        hook_journal::check(&cluster.journals()?, &history.records),
        with_note(width::check(&outages, least_looks, BUDGET), waiting),
        lost_writes::check(&evidence.writes, &evidence.read_back, &cluster.redis.ledger.missed()),
        serial::check(&history, target),
        order::check(&turns(&history, rollout_id, &seen)),
        no_skip::check(&history, rollout_id, target, &nodes),
        no_repeat::check(&history, &[]),
        runs::check(&history, target, &nodes),
        fences::check(&history, &BTreeSet::new()),
        cuts_were_done(evidence, &history),
        reboots_were_done(evidence),
    ])
}

/// All outages, except those of replicas whose primary had no power. Those count as part of the primary's outage.
fn independent_outages(seen: &Availability, since: Duration, cluster: &PowerCutCluster) -> Vec<Outage> {
    let outages = seen.outages_since(since);
    let primary_of = |outage: &Outage| {
        let address = outage.why.strip_prefix(LINK_DOWN)?.trim();
        cluster
            .redis
            .members
            .iter()
            .find(|member| member.address.to_string() == address)
            .map(|member| member.name.clone())
    };
    let belongs_to_another = |outage: &Outage| {
        primary_of(outage).is_some_and(|primary| {
            outages.iter().any(|other| {
                other.member == primary
                    && other.from <= outage.from + LINKED_WITHIN
                    && other.to.is_none_or(|to| outage.from <= to + LINKED_WITHIN)
            })
        })
    };
    outages.iter().filter(|outage| !belongs_to_another(outage)).cloned().collect()
}

/// Adds the number of excluded outages to the evidence.
fn with_note(mut verdict: Verdict, waiting: usize) -> Verdict {
    if waiting > 0 {
        verdict.evidence.push_str(&format!("; {waiting} times a replica waited for its primary, which had no power"));
    }
    verdict
}

/// Each node's role at its first hook, before its own step can have changed it.
fn turns(history: &History, rollout_id: &str, seen: &Availability) -> Vec<order::Turn> {
    let mut begun = BTreeSet::new();
    history
        .records
        .iter()
        .filter(|record| record.event == EventKind::Begin && record.rollout == rollout_id)
        .filter(|record| begun.insert(record.node.clone()))
        .map(|record| order::Turn {
            node: record.node.clone(),
            at: record.at,
            primary: seen.was_primary(&record.node, record.at),
        })
        .collect()
}

/// Checks that each planned cut happened in its phase and changed the node's boot id.
fn cuts_were_done(evidence: &Evidence, history: &History) -> Verdict {
    let promise = "every planned power cut happened in its phase";
    let (plan, done) = (evidence.plan, &evidence.done);
    let mut missing: Vec<String> = plan
        .nodes
        .keys()
        .filter(|point| !done.nodes.contains_key(*point))
        .map(|(node, moment)| format!("{node}, {}", moment.name()))
        .collect();
    if done.peers.len() < plan.peers.len() {
        missing.push(format!("{} of {} peers", plan.peers.len() - done.peers.len(), plan.peers.len()));
    }
    missing.extend(done.nodes.values().filter(|cut| !came_back_in_another_boot(cut, history)).map(|cut| {
        let (node, moment) = &cut.point;
        format!("{node} was not seen in another boot after {}", moment.name())
    }));
    match missing.first() {
        Some(first) => Verdict::unknown(promise, format!("missing: {first} ({} in all)", missing.len())),
        None => Verdict::held(promise, format!("{} of nodes, {} of peers", done.nodes.len(), done.peers.len())),
    }
}

fn came_back_in_another_boot(cut: &Cut, history: &History) -> bool {
    let of_node = history.records.iter().filter(|record| record.node == cut.machine);
    let after = of_node.skip_while(|record| record.boot != cut.boot);
    after.into_iter().any(|record| !record.boot.is_empty() && record.boot != cut.boot)
}

fn reboots_were_done(evidence: &Evidence) -> Verdict {
    let rebooted: BTreeSet<&String> = evidence.done.reboots.iter().collect();
    let meant: BTreeSet<&String> = evidence.plan.rebooting.iter().collect();
    let promise = format!("{} nodes rebooted themselves in install", meant.len());
    if rebooted != meant || evidence.done.reboots.len() != meant.len() {
        return Verdict::unknown(&promise, format!("{:?} did", evidence.done.reboots));
    }
    Verdict::held(&promise, meant.into_iter().cloned().collect::<Vec<_>>().join(" "))
}
