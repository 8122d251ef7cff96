//! `rollcall-node lock`, observed through the trace of hooks and commands.

use std::io::{Read, Write};

use crate::caller::Caller;
use crate::reboots::{share_nodes, shared_machines};
use crate::support::eventually;
use crate::traced_cluster::{TracedCluster, assert_mentions};

/// Starts a command on node-1, and returns it with a caller on node-2 that waits for it.
fn holder_and_waiter(cluster: &mut TracedCluster, options: &[&str], script: &str) -> (Caller, Caller) {
    let holder = Caller::start(cluster, 1, options, script);
    cluster.until("the command runs", |cluster| !cluster.trace("lock begins").is_empty());
    let waiter = Caller::start(cluster, 2, &[], "true");
    waiter.until_it_says("waiting for db.default: node-1 not known healthy");
    (holder, waiter)
}

/// Asserts that each node was drained around its command, and that node-2 began after node-1 had finished.
#[track_caller]
fn assert_took_turns(cluster: &TracedCluster) {
    let turn =
        ["web drain 1 lock", "db drain 1 lock", "lock begins", "lock ends", "db undrain 1 lock", "web undrain 1 lock"];
    assert_eq!(cluster.trace("lock"), [1, 2].map(|node| turn.map(|line| format!("node-{node} {line}"))).concat());
    assert!(cluster.items("token list").is_empty());
}

#[test]
fn command_gets_the_callers_stdio_and_keeps_its_turn_until_the_services_are_healthy() {
    let mut cluster = share_nodes(TracedCluster::new(), TracedCluster::add_node);
    let script = "$PROGRAM lock -- cat; touch sick-node-1; exit 7";
    let (mut holder, mut waiter) = holder_and_waiter(&mut cluster, &["--reason", "new libc"], script);
    assert_mentions(&cluster.cli("token list"), &["node-1 db.default,web.default lock running", "new libc", "waiting"]);
    assert_mentions(&cluster.explain("node-2"), &["lock_waiting", "new libc", "token revoke node-1"]);
    holder.process.stdin.take().unwrap().write_all(b"hello").unwrap();
    holder.until_it_says("waiting for db.default to become healthy");
    assert!(cluster.trace("undrain").is_empty());

    cluster.remove("sick-node-1");
    assert_eq!([holder.exit_code(), waiter.exit_code()], [Some(7), Some(0)]);
    let mut output = String::new();
    holder.process.stdout.take().unwrap().read_to_string(&mut output).unwrap();
    assert_eq!(output, "hello");
    assert_took_turns(&cluster);
}

#[test]
fn lock_outlasts_the_caller_the_agents_and_the_leader() {
    let mut cluster = share_nodes(TracedCluster::with_peers(3), TracedCluster::add_node);
    let (mut holder, mut waiter) = holder_and_waiter(&mut cluster, &[], "cat");
    holder.process.kill().unwrap();
    let leader = cluster.peers.await_leader();
    cluster.peers.machines[leader].kill();
    cluster.restart_agent(1);
    cluster.restart_agent(2);
    cluster.until("node-2 asks again", |cluster| cluster.events("lock_requested").len() == 3);
    cluster.until("node-1 is back", |cluster| cluster.explain("node-1").contains("waits for the command"));
    holder.close_input();
    assert_eq!(waiter.exit_code(), Some(0));
    assert_took_turns(&cluster);
}

#[test]
#[ignore = "needs root"]
fn lock_lasts_until_the_announced_reboot_is_over() {
    let mut cluster = shared_machines();
    let (mut holder, mut waiter) = holder_and_waiter(&mut cluster, &["--reboot"], "true");
    assert_eq!(holder.exit_code(), Some(0));
    cluster.until("the lock awaits the reboot", |cluster| cluster.explain("node-1").contains("until it has rebooted"));
    cluster.touch("sick-node-1");
    cluster.touch("node-1/reboot");
    cluster.until("the lock awaits db", |cluster| cluster.explain("node-1").contains("db.default to become healthy"));
    assert_eq!(cluster.events("node_rebooted").len(), 1);
    cluster.remove("sick-node-1");
    assert_eq!(waiter.exit_code(), Some(0));
    assert_took_turns(&cluster);
}

#[test]
fn revoked_lock_frees_the_budget_and_undrains() {
    let mut cluster = share_nodes(TracedCluster::new(), TracedCluster::add_node);
    let (mut holder, mut waiter) = holder_and_waiter(&mut cluster, &[], "cat");
    cluster.cli("token revoke node-1 --force");
    assert_eq!(waiter.exit_code(), Some(0));
    cluster.until("both nodes are undrained", |cluster| cluster.trace("undrain").len() == 4);
    holder.close_input();
    holder.until_it_says("the lock was revoked");
}

#[test]
fn command_does_not_run_without_its_turn() {
    let mut cluster = TracedCluster::running(1, "", "", &[("drain", "echo no replica; exit 1")]);
    let refused = |cluster: &TracedCluster, options: &[&str], code, text| {
        let mut caller = Caller::start(cluster, 1, options, "true");
        assert_eq!(caller.exit_code(), Some(code));
        assert_mentions(&caller.messages(), &[text]);
        eventually("the end of the lock", || cluster.items("token list").is_empty().then_some(()));
    };
    refused(&cluster, &[], 1, "no replica; the command has not run");
    cluster.cli("node hold node-1");
    refused(&cluster, &["--timeout", "500ms"], 4, "timed out waiting for");
    cluster.agent(1).kill().unwrap();
    refused(&cluster, &[], 3, "can't reach the agent");
    assert_eq!(cluster.trace("lock"), ["node-1 web drain 1 lock", "node-1 web undrain 1 lock"]);
}

#[test]
fn undrain_from_an_earlier_reboot_ends_before_the_lock_drains() {
    let marker = "node-1/data/svc/web.default/drained";
    // This hook outlasts its marker by a second, and then asks to be called again.
    let undrain = format!(
        "[ $ROLLCALL_REASON = reboot ] || exit 0; while [ -e $SHARED/{marker} ]; do sleep 0.05; done; sleep 1; \
         echo slow undrain ends >> $SHARED/trace; exit 75"
    );
    let mut cluster = TracedCluster::running(1, "", "", &[("undrain", &undrain)]);
    cluster.touch(marker);
    cluster.restart_agent(1);
    cluster.until("undrain runs", |cluster| !cluster.trace("undrain 1 reboot").is_empty());
    assert_eq!(Caller::start(&cluster, 1, &[], "true").exit_code(), Some(0));
    let expected = ["slow undrain ends", "node-1 web drain 1 lock", "node-1 web undrain 1 lock"].map(String::from);
    assert!(cluster.trace("drain").ends_with(&expected), "{:?}", cluster.trace("drain"));
}

#[test]
fn service_that_version_0_2_has_drained_for_a_lock_is_undrained() {
    let record = r#"{"id":7,"purpose":"apt","hook_token":[1,1,1,1,1,1,1,1,1,1,1,1,1,1,1,1],"drained":["web.default"],"started_in":null}"#;
    let mut cluster = TracedCluster::running(1, "", "", &[]);
    std::fs::write(
        cluster.path("node-1/data/locks/record"),
        format!("{record}\n# blake3 37abdad74dd1688d55210c49c9f78829\n"),
    )
    .unwrap();
    cluster.restart_agent(1);
    cluster.until_traced("node-1 web undrain 1 lock");
}
