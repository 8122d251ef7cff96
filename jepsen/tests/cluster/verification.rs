//! When a step counts as verified, and what hooks learn about the step.

use crate::site::{Site, assert_mentions, ident, steps};

#[test]
fn soak_does_not_end_while_a_slow_health_check_is_running() {
    let mut site = Site::running(2, "", "", &[]);
    // The first check passes. The second one outlasts the soak and then fails.
    let check = "[ -e $SITE/fixed ] && exit 0; mkdir checked && exit 0; sleep 2; echo overloaded; exit 2";
    site.release("web", 2, "", &[("health-check", check)]);
    let id = site.start("web", 2);
    site.until("the slow check fails", |site| site.json("node get node-1").to_string().contains("overloaded"));
    assert_eq!(steps(&site.status(&id), "phase"), ["verifying", "queued"]);
    assert!(site.trace("node-2 web drain").is_empty());

    site.touch("fixed");
    site.until_status(&id, "succeeded");
}

#[test]
fn one_good_sample_is_enough_without_a_soak() {
    let check = "mkdir checked || exec sleep 1000";
    let site = Site::running(1, "min_healthy_time = '0s'", "", &[("health-check", check)]);
    assert_eq!(steps(&site.status("web.default"), "phase"), ["succeeded"]);
}

#[test]
fn release_that_started_and_failed_is_quarantined() {
    let mut site = Site::running(1, "", "", &[]);
    site.release("web", 2, "", &[("run", "exit 1"), ("health-check", "exit 2")]);
    let id = site.start("web", 2);
    site.until_status(&id, "paused");
    site.cli(&format!("rollout abort {id}"));
    site.until_status(&id, "rolled_back");
    assert_mentions(&site.json("quarantine list").to_string(), &[&ident("web", 2)]);
    assert_eq!(site.trace("init").last().unwrap(), "node-1 web init 1 rollback");
}

#[test]
fn reason_compares_the_target_with_the_release_that_the_node_runs() {
    let mut site = Site::running(1, "", "", &[]);
    site.release("web", 5, "", &[]);
    site.release("web", 10, "", &[]);
    // Release 6 is not in the depot, so its rollout is replaced before any step begins.
    site.start("web", 6);
    for (version, reason) in [(5, "update"), (10, "update"), (5, "rollback")] {
        site.roll("web", version);
        assert_eq!(*site.trace("init").last().unwrap(), format!("node-1 web init {version} {reason}"));
    }
}

#[test]
fn doctor_names_a_role_that_cannot_be_read() {
    let mut site = Site::running(1, "", "", &[("init", "echo 'primary = maybe' > $ROLLCALL_STATUS_FILE")]);
    site.until("doctor names the role", |site| site.doctor().contains("maybe"));
}
