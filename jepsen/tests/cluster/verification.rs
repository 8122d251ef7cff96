//! When a step counts as verified, and what hooks learn about the step.

use crate::traced_cluster::{TracedCluster, assert_mentions, ident, steps};

#[test]
fn soak_does_not_end_while_a_slow_health_check_is_running() {
    let mut cluster = TracedCluster::running(2, "", "", &[]);
    // The first check passes. The second one outlasts the soak and then fails.
    let check = "[ -e $SHARED/fixed ] && exit 0; mkdir checked && exit 0; sleep 2; echo overloaded; exit 2";
    cluster.release("web", 2, "", &[("health-check", check)]);
    let id = cluster.start("web", 2);
    cluster.until("the slow check fails", |cluster| cluster.json("node get node-1").to_string().contains("overloaded"));
    assert_eq!(steps(&cluster.status(&id), "phase"), ["verifying", "queued"]);
    assert!(cluster.trace("node-2 web drain").is_empty());

    cluster.touch("fixed");
    cluster.until_status(&id, "succeeded");
}

#[test]
fn one_good_sample_is_enough_without_a_soak() {
    let check = "mkdir checked || exec sleep 1000";
    let cluster = TracedCluster::running(1, "min_healthy_time = '0s'", "", &[("health-check", check)]);
    assert_eq!(steps(&cluster.status("web.default"), "phase"), ["succeeded"]);
}

#[test]
fn release_that_started_and_failed_is_quarantined() {
    let mut cluster = TracedCluster::running(1, "", "", &[]);
    cluster.release("web", 2, "", &[("run", "exit 1"), ("health-check", "exit 2")]);
    let id = cluster.start("web", 2);
    cluster.until_status(&id, "paused");
    cluster.cli(&format!("rollout abort {id}"));
    cluster.until_status(&id, "rolled_back");
    assert_mentions(&cluster.json("quarantine list").to_string(), &[&ident("web", 2)]);
    assert_eq!(cluster.trace("init").last().unwrap(), "node-1 web init 1 rollback");
}

#[test]
fn reason_compares_the_target_with_the_release_that_the_node_runs() {
    let mut cluster = TracedCluster::running(1, "", "", &[]);
    cluster.release("web", 5, "", &[]);
    cluster.release("web", 10, "", &[]);
    // Release 6 is not in the depot, so its rollout is replaced before any step begins.
    cluster.start("web", 6);
    for (version, reason) in [(5, "update"), (10, "update"), (5, "rollback")] {
        cluster.roll("web", version);
        assert_eq!(*cluster.trace("init").last().unwrap(), format!("node-1 web init {version} {reason}"));
    }
}

#[test]
fn doctor_names_a_role_that_cannot_be_read() {
    let mut cluster = TracedCluster::running(1, "", "", &[("init", "echo 'primary = maybe' > $ROLLCALL_STATUS_FILE")]);
    cluster.until("doctor names the role", |cluster| cluster.doctor().contains("maybe"));
}
