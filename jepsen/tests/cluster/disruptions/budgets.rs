//! Who may take a lock, and when.

use super::{assert_drained_in_turns, machines, nodes, set_hook};
use crate::caller::Caller;
use crate::traced_cluster::{TracedCluster, assert_mentions};

#[test]
fn unhealthy_members_take_turns() {
    let mut cluster = nodes(3, &["web"]);
    for node in 1..=3 {
        set_hook(&cluster, node, "web", "health-check", "exit 1");
        cluster.until_member(node, "web", 1, "warning");
    }
    let mut callers =
        [1, 2, 3].map(|node| Caller::start(&cluster, node, &[], &format!("cat; rm node-{node}-web-health-check")));
    cluster.until("all have asked", |cluster| cluster.events("lock_requested").len() == 3);
    cluster.until_traced("lock begins");
    callers.iter_mut().for_each(Caller::close_input);
    assert_eq!(callers.each_mut().map(Caller::exit_code), [Some(0); 3]);
    assert_drained_in_turns(&cluster, "web");
}

#[test]
#[ignore = "needs root"]
fn standbys_that_fail_while_their_primary_reboots_wait_for_it() {
    let mut cluster = machines(3, &["db"]);
    assert_eq!(Caller::start(&cluster, 1, &["--reboot"], "true").exit_code(), Some(0));
    let mut standbys = [2, 3].map(|node| {
        set_hook(&cluster, node, "db", "health-check", "grep -q 'node-1 db init' $SHARED/trace || exit 2");
        cluster.until_member(node, "db", 1, "critical");
        Caller::start(&cluster, node, &[], "true")
    });
    standbys[0].until_it_says("waiting for db.default: node-1");
    cluster.touch("node-1/reboot");
    cluster.until_traced("node-1 db passed-undrain");
    assert_eq!(standbys.each_mut().map(Caller::exit_code), [Some(0); 2]);
    assert_drained_in_turns(&cluster, "db");
}

#[test]
fn nodes_without_a_budget_take_turns() {
    let mut cluster = TracedCluster::new();
    cluster.group("unreleased", "max_unavailable = 3");
    for services in [&[][..], &["undeclared"], &["unreleased"]] {
        cluster.add_node(services);
    }
    let mut holder = Caller::start(&cluster, 1, &[], "cat");
    cluster.until_traced("lock begins");
    let mut waiters = [2, 3].map(|node| Caller::start(&cluster, node, &[], "true"));
    cluster.until("all have asked", |cluster| cluster.events("lock_requested").len() == 3);
    assert_mentions(&cluster.explain("node-3"), &["lock_waiting", "node-1"]);
    holder.close_input();
    for caller in waiters.iter_mut().chain([&mut holder]) {
        assert_eq!(caller.exit_code(), Some(0));
        assert_mentions(&caller.messages(), &["no budget covers this node", "one at a time"]);
    }
    let trace = cluster.trace("lock");
    assert!(trace.chunks(2).all(|turn| turn[0].replace("begins", "ends") == turn[1]), "{trace:?}");
}

#[test]
fn node_that_is_not_ready_yields_its_turn() {
    let cluster = nodes(2, &["web"]);
    set_hook(&cluster, 1, "web", "ready-to-update", "echo a backup runs; exit 75");
    let mut first = Caller::start(&cluster, 1, &[], "true");
    first.until_it_says("a backup runs");
    assert_eq!(Caller::start(&cluster, 2, &[], "true").exit_code(), Some(0));
    assert!(cluster.trace("node-1 web drain").is_empty());
    set_hook(&cluster, 1, "web", "ready-to-update", "");
    assert_eq!(first.exit_code(), Some(0));
    assert_drained_in_turns(&cluster, "web");
}

#[test]
fn ready_timeout_counts_across_yielded_turns() {
    let cluster = nodes(1, &["web"]);
    cluster.group("web", "ready_timeout = '2s'");
    set_hook(&cluster, 1, "web", "ready-to-update", "exit 75");
    let mut caller = Caller::start(&cluster, 1, &[], "true");
    assert_eq!(caller.exit_code(), Some(1));
    assert_mentions(&caller.messages(), &["ready_timeout", "the command has not run"]);
}

#[test]
fn timeout_of_zero_takes_a_free_turn_and_waits_for_no_other() {
    let mut cluster = nodes(2, &["web"]);
    let mut holder = Caller::start(&cluster, 1, &["--timeout", "0s"], "cat");
    cluster.until_traced("lock begins");
    for node in [1, 2] {
        assert_eq!(Caller::start(&cluster, node, &["--timeout", "0s"], "true").exit_code(), Some(4));
    }
    holder.close_input();
    assert_eq!(holder.exit_code(), Some(0));
}

#[test]
fn freeze_of_all_groups_stops_a_node_without_a_budget_until_it_ends() {
    let mut cluster = TracedCluster::new();
    cluster.add_node(&[]);
    cluster.until("the node has joined", |cluster| cluster.items("node list").len() == 1);
    cluster.cli("freeze create --reason holidays");
    let mut caller = Caller::start(&cluster, 1, &[], "true");
    caller.until_it_says("holidays");
    cluster.cli(&format!("freeze lift {}", cluster.items("freeze list")[0]["freeze_id"].as_str().unwrap()));
    assert_eq!(caller.exit_code(), Some(0));
}
