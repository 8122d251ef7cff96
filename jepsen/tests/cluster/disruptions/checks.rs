//! The health checks of a member in its own turn.

use super::{nodes, set_hook};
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
        let check = format!("echo {service} turn=$ROLLCALL_IN_TURN >> $SHARED/trace; [ ! -e $SHARED/{service}-sick ] || exit 2");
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
