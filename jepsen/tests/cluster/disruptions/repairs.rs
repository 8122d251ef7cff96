//! The ways out of a turn that has broken its service.

use super::{assert_drained_in_turns, nodes, release, set_hook};
use crate::caller::Caller;
use crate::traced_cluster::assert_mentions;

const BREAK_NODE_2: &str = "echo 'exit 2' > node-2-web-health-check";

#[test]
fn skip_drain_passes_a_failing_hook_and_is_audited() {
    let cluster = nodes(1, &["web"]);
    set_hook(&cluster, 1, "web", "drain", "exit 1");
    let mut refused = Caller::start(&cluster, 1, &[], "true");
    assert_eq!(refused.exit_code(), Some(1));
    assert_mentions(&refused.messages(), &["--skip-drain"]);
    assert_eq!(Caller::start(&cluster, 1, &["--skip-drain", "--reason", "new disk"], "true").exit_code(), Some(0));
    assert_eq!(cluster.trace("web drain").len(), 1);
    assert_mentions(&cluster.events("lock_drain_skipped")[0].to_string(), &["node-1", "new disk"]);
}

#[test]
fn repair_joins_the_stuck_turn() {
    let cluster = nodes(2, &["web"]);
    let mut breaker = Caller::start(&cluster, 2, &[], BREAK_NODE_2);
    breaker.until_it_says("web.default to become healthy");
    set_hook(&cluster, 2, "web", "drain", "exit 1");
    let mut waiter = Caller::start(&cluster, 1, &[], "true");
    let mut repair = Caller::start(&cluster, 2, &[], "rm node-2-web-health-check");
    assert_eq!([repair.exit_code(), breaker.exit_code(), waiter.exit_code()], [Some(0); 3]);
    assert_eq!(cluster.trace("node-2 web undrain").len(), 1);
    assert_drained_in_turns(&cluster, "web");
}

#[test]
fn good_release_takes_over_a_stuck_turn_before_the_members_that_fail_with_it() {
    let mut cluster = nodes(2, &["web", "db"]);
    set_hook(&cluster, 1, "web", "health-check", "[ ! -e $SHARED/node-2-web-health-check ] || exit 2");
    let mut breaker = Caller::start(&cluster, 2, &[], BREAK_NODE_2);
    breaker.until_it_says("web.default to become healthy");
    cluster.until_member(1, "web", 1, "critical");
    release(&cluster, "web", 2, "", &[("install", "rm -f $SHARED/$ROLLCALL_NODE-web-health-check")]);
    cluster.roll("web", 2);
    assert_eq!(cluster.trace("install"), ["node-2 web install 2 update", "node-1 web install 2 update"]);
    assert_eq!(breaker.exit_code(), Some(5), "its command has broken the service");
    cluster.until_traced("node-2 db passed-undrain");
    assert_drained_in_turns(&cluster, "web");
}

#[test]
fn command_that_breaks_the_service_gets_a_warning_or_its_own_exit_code() {
    let cluster = nodes(2, &["web"]);
    cluster.group("web", "healthy_deadline = '1s'");
    for (options, code) in [(&["--fail-unhealthy=false"][..], 0), (&[], 5)] {
        let mut caller = Caller::start(&cluster, 2, options, BREAK_NODE_2);
        assert_eq!(caller.exit_code(), Some(code));
        assert_mentions(&caller.messages(), &["warning", "web.default"]);
    }
}

#[test]
fn fail_unhealthy_waits_for_an_agent_that_the_command_restarts() {
    let mut cluster = nodes(1, &["web"]);
    let mut caller = Caller::start(&cluster, 1, &["--fail-unhealthy"], "cat");
    cluster.until_traced("lock begins");
    cluster.restart_agent(1);
    caller.close_input();
    assert_eq!(caller.exit_code(), Some(0));
    assert_drained_in_turns(&cluster, "web");
}

#[test]
fn member_whose_undrain_fails_after_an_update_keeps_using_the_budget() {
    let mut cluster = nodes(2, &["web"]);
    set_hook(&cluster, 1, "web", "undrain", "echo no balancer; exit 1");
    release(&cluster, "web", 2, "", &[]);
    let id = cluster.start("web", 2);
    cluster.until_status(&id, "paused");
    let mut waiter = Caller::start(&cluster, 2, &[], "true");
    waiter.until_it_says("waiting for web.default: node-1");
    cluster.until("doctor names the hook", |cluster| cluster.doctor().contains("no balancer"));
    set_hook(&cluster, 1, "web", "undrain", "");
    assert_eq!(waiter.exit_code(), Some(0));
    assert_drained_in_turns(&cluster, "web");
}

#[test]
fn repairs_that_block_each_other_are_named_with_a_command_that_works() {
    let mut cluster = nodes(2, &["web", "db"]);
    let broken = [(1, "web"), (2, "db")];
    for (node, service) in broken {
        set_hook(&cluster, node, service, "health-check", "exit 2");
        cluster.until_member(node, service, 1, "critical");
    }
    let mut repairs = broken
        .map(|(node, service)| Caller::start(&cluster, node, &[], &format!("rm node-{node}-{service}-health-check")));
    cluster.until("both have asked", |cluster| cluster.events("lock_requested").len() == 2);
    for text in [cluster.explain("node-1"), cluster.doctor()] {
        assert_mentions(
            &text,
            &["repair_cycle", "web.default", "db.default", "rollcall node set-health node-2 healthy"],
        );
    }
    cluster.cli("node set-health node-2 healthy");
    assert_eq!(repairs.each_mut().map(Caller::exit_code), [Some(0); 2]);
}

#[test]
fn revoked_turn_is_not_verified_and_doctor_still_names_the_drained_service() {
    let mut cluster = nodes(1, &["web"]);
    set_hook(&cluster, 1, "web", "undrain", "echo no balancer; exit 1");
    let mut caller = Caller::start(&cluster, 1, &["--fail-unhealthy"], "cat");
    cluster.until_traced("lock begins");
    cluster.cli("token revoke node-1 --force");
    cluster.until("doctor names the hook", |cluster| {
        cluster.doctor().contains("still drained: hook undrain exited with 1")
    });
    caller.close_input();
    assert_eq!(caller.exit_code(), Some(5));
    set_hook(&cluster, 1, "web", "undrain", "");
    cluster.until("the finding ends", |cluster| !cluster.doctor().contains("still drained"));
}
