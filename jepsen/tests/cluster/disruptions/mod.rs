//! Locks and reboots keep the budget as updates do. The tests steer the hooks through files, and judge their trace.

mod budgets;
mod checks;
mod commands;
mod degraded;
mod neighbours;
mod placement;
mod rechecks;
mod repairs;

use std::collections::BTreeSet;
use std::fs;

use crate::traced_cluster::TracedCluster;

/// Adds a release. Each hook runs the script that [`set_hook`] has set for it.
fn release(cluster: &TracedCluster, service: &str, version: u32, manifest: &str, other_hooks: &[(&str, &str)]) {
    let bodies = ["health-check", "ready-to-update", "drain", "undrain"].map(|hook| {
        let script = format!("$SHARED/$ROLLCALL_NODE-{service}-{hook}");
        let trace = format!("echo $ROLLCALL_NODE {service} passed-{hook} >> $SHARED/trace");
        (hook, format!("[ ! -e {script} ] || . {script}\n{trace}"))
    });
    let hooks: Vec<(&str, &str)> = bodies.iter().map(|(hook, body)| (*hook, body.as_str())).collect();
    cluster.release(service, version, manifest, &[&hooks, other_hooks].concat());
}

fn set_hook(cluster: &TracedCluster, node: usize, service: &str, hook: &str, script: &str) {
    fs::write(cluster.path("next-hook"), script).unwrap();
    fs::rename(cluster.path("next-hook"), cluster.path(&format!("node-{node}-{service}-{hook}"))).unwrap();
}

/// Nodes that run release 1 of each service.
fn nodes(count: usize, services: &[&str]) -> TracedCluster {
    cluster_of(count, services, TracedCluster::add_node)
}

/// Like [`nodes`], on machines that can reboot.
fn machines(count: usize, services: &[&str]) -> TracedCluster {
    cluster_of(count, services, |cluster, services| cluster.add_machine(services, ""))
}

fn cluster_of(count: usize, services: &[&str], add: impl Fn(&mut TracedCluster, &[&str])) -> TracedCluster {
    let mut cluster = TracedCluster::new();
    (0..count).for_each(|_| add(&mut cluster, services));
    for service in services {
        release(&cluster, service, 1, "", &[]);
        cluster.group(service, "");
        cluster.roll(service, 1);
    }
    cluster.touch("trace");
    cluster
}

/// The nodes on which the service was drained, after each change.
fn drained_over_time(cluster: &TracedCluster, service: &str) -> Vec<BTreeSet<String>> {
    let (mut drained, mut moments) = (BTreeSet::new(), Vec::new());
    for line in cluster.trace("drain") {
        match line.split(' ').collect::<Vec<_>>()[..] {
            [node, of, "drain", ..] if of == service => drained.insert(node.to_owned()),
            [node, of, "passed-undrain"] if of == service => drained.remove(node),
            _ => continue,
        };
        moments.push(drained.clone());
    }
    moments
}

/// Asserts that at most one member was drained at a time, and that none is drained now.
#[track_caller]
fn assert_drained_in_turns(cluster: &TracedCluster, service: &str) {
    let (moments, trace) = (drained_over_time(cluster, service), cluster.trace("drain"));
    assert!(moments.iter().all(|drained| drained.len() <= 1), "{service} is drained on {moments:?}: {trace:#?}");
    assert!(moments.last().is_none_or(BTreeSet::is_empty), "{service} stays drained: {trace:#?}");
}
