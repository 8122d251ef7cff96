//! `--watch` of `package upload` and `package promote`, and what they say without it.

use nix::sys::signal::Signal;

use super::{Job, WATCH, add_node, document, follow_stable, following, latest_id, promote, run, store, upload};
use crate::support::{done, fails, stderr};
use crate::traced_cluster::{TracedCluster, assert_mentions, ident};

/// Runs a command with `--watch` that must fail for this reason.
#[track_caller]
fn assert_not_deployed(cluster: &TracedCluster, line: &str, reason: &str) -> String {
    let output = run(cluster, &format!("-o json {line} {WATCH}"));
    let said = fails(&output, 1);
    let deployment = &document(&output)["deployments"][0];
    assert_eq!((&deployment["state"], &deployment["reason"]), (&"not_deployed".into(), &reason.into()), "{said}");
    said
}

#[test]
fn watch_succeeds_only_if_the_group_runs_the_release() {
    let cluster = following(TracedCluster::new(), "");
    let runs = format!("web.default runs {} on 1 of 1 members", ident("web", 4));
    for line in [upload(&cluster, 4), upload(&cluster, 4), promote(4)] {
        assert_mentions(&cluster.cli(&format!("{line} {WATCH}")), &[&runs]);
        assert_eq!(cluster.trace("web run 4").len(), 1);
    }
    for line in [upload(&cluster, 3), upload(&cluster, 3), promote(2), promote(1)] {
        assert_mentions(&assert_not_deployed(&cluster, &line, "target_is_newer"), &[&ident("web", 4)]);
    }
    let partly_new = format!("package promote {} {} stable {WATCH}", ident("web", 4), ident("web", 5));
    assert_mentions(&fails(&run(&cluster, &partly_new), 1), &["already_so"]);

    cluster.cli(&format!("quarantine add {} --reason leaks", ident("web", 5)));
    assert_mentions(&assert_not_deployed(&cluster, &promote(5), "quarantined"), &["leaks"]);
    follow_stable(&cluster, "", "auto_start = false");
    cluster.release("web", 6, "", &[]);
    assert_not_deployed(&cluster, &upload(&cluster, 6), "auto_start_off");
    assert_eq!(cluster.status("web.default")["target"], ident("web", 4));
}

#[test]
fn release_that_reaches_no_machine_is_not_called_deployed() {
    let cluster = TracedCluster::new();
    (1..=2).for_each(|version| cluster.release("web", version, "", &[]));
    assert_mentions(&cluster.cli(&upload(&cluster, 1)), &["nothing is deployed"]);
    let watched = format!("{} {WATCH}", upload(&cluster, 2));
    assert_mentions(&fails(&run(&cluster, &watched), 1), &["no group takes it from stable"]);
    follow_stable(&cluster, "", "");
    assert_mentions(&fails(&run(&cluster, &watched), 1), &["have no members"]);
}

#[test]
fn repeated_job_follows_a_waiting_rollout_to_its_end() {
    let cluster = following(TracedCluster::new(), "");
    follow_stable(&cluster, "", "approval_required = true");
    let steer = |verb: &str| cluster.cli(&format!("rollout {verb} web.default --actor bob"));

    cluster.cli(&promote(2));
    let timed_out = run(&cluster, &format!("-o json {} --watch --timeout 3s", promote(2)));
    assert_mentions(&fails(&timed_out, 4), &[&latest_id(&cluster)]);
    assert_eq!(document(&timed_out)["deployments"][0]["state"], "rolling_out");
    let job = Job::start(&cluster, &promote(2));
    // A new configuration replaces the rollout, and still delivers the release.
    let first = latest_id(&cluster);
    follow_stable(&cluster, "", "[config]\nport = 1");
    assert_eq!(cluster.status(&first)["status"], "superseded");
    steer("approve");
    done(&job.finish());
    assert_eq!(cluster.trace("web run 2").len(), 1);

    let job = Job::start(&cluster, &promote(3));
    steer("deny");
    assert_mentions(&fails(&job.finish(), 1), &["ended as denied"]);
    assert_not_deployed(&cluster, &promote(3), "denied");

    let job = Job::start(&cluster, &promote(4));
    cluster.cli(&promote(5));
    assert_mentions(&fails(&job.finish(), 1), &["ended as superseded", &ident("web", 5)]);
    assert_not_deployed(&cluster, &promote(4), "superseded");
}

#[test]
fn job_with_a_bad_release_stays_red_and_starts_nothing() {
    let cluster = following(TracedCluster::new(), "");
    for (version, action, reason) in [(10, "rollback", "rolled_back"), (11, "pause", "needs_operator")] {
        follow_stable(&cluster, "", &format!("failure_action = '{action}'"));
        cluster.release("web", version, "", &[("install", "echo no space; exit 1")]);
        for _ in 0..2 {
            assert_not_deployed(&cluster, &upload(&cluster, version), reason);
            assert_eq!(cluster.trace(&format!("web install {version}")).len(), 1);
        }
    }
}

#[test]
fn promotion_of_an_unknown_ident_warns_unless_a_depot_may_have_it() {
    let mut cluster = TracedCluster::new();
    follow_stable(&cluster, "", "auto_start = false");
    let warns = |cluster: &TracedCluster, version| {
        let output = run(cluster, &format!("-o json {}", promote(version)));
        done(&output);
        let is_said = stderr(&output).contains("nobody has uploaded");
        assert_eq!(is_said, document(&output)["warnings"][0].is_string());
        is_said
    };
    (1..=3).for_each(|version| cluster.release("web", version, "", &[]));
    add_node(&mut cluster);
    cluster.cli(&store(&cluster, 1));
    assert!(!warns(&cluster, 1));
    assert!(warns(&cluster, 2));

    cluster.add_node(&["web"]);
    assert!(!warns(&cluster, 3));
    assert!(warns(&cluster, 4));

    // Nobody can list such a depot, and no rollout starts that would call it.
    cluster.add_node_with(&["web"], |config| config.service[0].source = "https://127.0.0.1:1/depot".to_owned());
    assert!(!warns(&cluster, 5));
}

#[test]
fn watch_leaves_a_frozen_peer() {
    let cluster = following(TracedCluster::with_peers(3), "");
    follow_stable(&cluster, "", "approval_required = true");
    let leader = cluster.leader();
    let frozen = &cluster.peers.machines[(leader + 1) % 3];
    let leader = &cluster.peers.machines[leader].grpc;
    let job = Job::start(&cluster, &format!("--endpoints {},{leader} {}", frozen.grpc, promote(2)));
    frozen.signal(Signal::SIGSTOP);
    let approve = ["rollout", "approve", "web.default", "--actor", "bob"];
    done(&crate::support::rollcall(&cluster.peers.programs, leader, &approve));
    done(&job.finish());
    assert_eq!(cluster.trace("web run 2").len(), 1);
}
