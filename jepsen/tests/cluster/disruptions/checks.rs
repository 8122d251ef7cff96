//! The health checks of a member in its own turn.

use super::{machines, nodes, release, set_hook};
use crate::caller::Caller;
use crate::traced_cluster::TracedCluster;

/// Whether the next health check of `service` on node 1 is told that it is in a turn.
fn is_checked_in_turn(cluster: &mut TracedCluster, service: &str) -> bool {
    let pattern = format!("{service} turn=");
    // The first of two checks may have begun earlier.
    let enough = cluster.trace(&pattern).len() + 2;
    cluster.until("two checks", |cluster| cluster.trace(&pattern).len() >= enough);
    cluster.trace(&pattern)[enough - 1].ends_with("turn=1")
}

#[test]
fn health_check_knows_when_its_service_is_in_a_turn() {
    let mut cluster = nodes(1, &["web", "db"]);
    for service in ["web", "db"] {
        let check = format!(
            "echo {service} turn=$ROLLCALL_IN_TURN >> $SHARED/trace; [ ! -e $SHARED/{service}-sick ] || exit 2"
        );
        set_hook(&cluster, 1, service, "health-check", &check);
    }
    let mut caller = Caller::start(&cluster, 1, &["--skip-drain", "--fail-unhealthy"], "touch web-sick");
    cluster.until_explained("node-1", "web.default to become healthy");
    assert!(is_checked_in_turn(&mut cluster, "web"), "the lock is being verified");
    cluster.remove("web-sick");
    assert_eq!(caller.exit_code(), Some(0));
    assert!(!is_checked_in_turn(&mut cluster, "web"));

    set_hook(&cluster, 1, "web", "ready-to-update", "exit 75");
    cluster.cli("rollout restart web.default");
    cluster.until_traced("web ready-to-update");
    assert!(is_checked_in_turn(&mut cluster, "web"));
    assert!(!is_checked_in_turn(&mut cluster, "db"), "the step does not cover db");
}

/// Makes `db` on node 1 turn into one of two voters when the service `drained` drains. Its group can't spare it then.
/// The check is slow, so that a periodic one can't report this in time.
fn become_needed_with_the_drain(cluster: &TracedCluster, drained: &str) {
    set_hook(cluster, 1, drained, "drain", "touch $SHARED/votes");
    set_hook(cluster, 1, "db", "health-check", "[ ! -e $SHARED/votes ] || { sleep 0.5; echo status voters=2; }");
}

#[test]
fn lock_passes_commit_point_b_only_with_a_fresh_check() {
    let mut cluster = nodes(1, &["db", "web"]);
    become_needed_with_the_drain(&cluster, "web");
    let _caller = Caller::start(&cluster, 1, &[], "true");
    cluster.until_traced("db undrain");
    assert_eq!(cluster.trace("lock begins"), Vec::<String>::new());
    cluster.until_explained("node-1", "needs a majority");
}

#[test]
fn step_passes_commit_point_b_only_with_a_fresh_check() {
    let mut cluster = nodes(1, &["db"]);
    become_needed_with_the_drain(&cluster, "db");
    cluster.cli("rollout restart db.default");
    cluster.until_traced("db undrain");
    assert_eq!(cluster.trace("pre-stop"), Vec::<String>::new());
}

#[test]
#[ignore = "needs root"]
fn every_kind_of_reboot_needs_a_fresh_check_of_the_other_service() {
    for is_announced in [true, false] {
        let mut cluster = machines(1, &["web", "db"]);
        release(&cluster, "web", 2, &format!("reboots = {is_announced}"), &[("install", "exit 35")]);
        // An announced reboot drains the step's own service last.
        become_needed_with_the_drain(&cluster, if is_announced { "web" } else { "db" });
        let id = cluster.start("web", 2);
        cluster.until_traced("db undrain");
        assert_eq!(cluster.events("node_rebooted").len(), 0);
        cluster.until_explained(&id, "needs a majority");
    }
}
