//! What runs before a rollout is approved, and what a denied rollout leaves behind.

use std::fs;
use std::process::Command;

use crate::support::done;
use crate::support::secured::assert_refused;
use crate::traced_cluster::{TracedCluster, assert_mentions, ident};

/// The digest of a release in the depot.
fn digest_of(cluster: &TracedCluster, service: &str, version: u32) -> String {
    let mut check = Command::new(&cluster.peers.programs.node);
    let printed = done(&check.arg("check").arg(cluster.path("depot").join(ident(service, version))).output().unwrap());
    printed.split_whitespace().nth(1).unwrap().to_owned()
}

/// Changes a release in the depot, so that its health check leaves a trace of its own.
fn tamper_with(cluster: &TracedCluster, version: u32) {
    let hook = cluster.path("depot").join(ident("web", version)).join("hooks/health-check");
    fs::write(&hook, fs::read_to_string(&hook).unwrap() + "echo tampered >> $SHARED/trace\n").unwrap();
}

#[test]
fn no_hook_runs_with_an_unapproved_release_or_configuration() {
    let hooks = [("preflight", "echo checked $ROLLCALL_CONFIG_MODE >> $SHARED/trace")];
    let mut cluster = TracedCluster::running(1, "", "", &hooks);
    cluster.release("web", 2, "", &hooks);
    cluster.group("web", "approval_required = true\n[config]\nmode = 'unapproved'");
    cluster.until("the node has the configuration", |cluster| cluster.events("release_prefetched").len() == 2);
    let id = cluster.start("web", 2);
    cluster.until("the node has the release", |cluster| cluster.events("release_prefetched").len() == 3);
    assert_eq!([cluster.trace("unapproved"), cluster.trace("preflight 2")].concat(), Vec::<String>::new());
    let plan = cluster.run(&["rollout", "plan", "web.default", "--to", &ident("web", 2)]).stdout;
    assert_mentions(&String::from_utf8(plan).unwrap(), &["not checked node-1: the release's `preflight` hook"]);

    cluster.cli(&format!("rollout approve {id} --actor ben"));
    cluster.until_status(&id, "succeeded");
    assert_eq!(cluster.trace("preflight 2")[0], "node-1 web preflight 2 start", "it runs before the step");
}

#[test]
fn approver_sees_what_an_approval_would_not_remove() {
    let mut cluster = TracedCluster::running(1, "", "", &[]);
    cluster.group("web", "approval_required = true");
    let id = cluster.start("web", 2);
    cluster.until("explain names the missing release", |cluster| {
        let explanation = cluster.run(&["explain", &id]).stdout;
        String::from_utf8(explanation).unwrap().contains("after the approval, it waits on the release can't be fetched")
    });
}

#[test]
fn digest_outlasts_other_channels_and_denied_rollouts() {
    let mut cluster = TracedCluster::new();
    cluster.group("web", "");
    cluster.release("web", 1, "", &[]);
    cluster.add_node(&["web"]);
    let (release, digest) = (ident("web", 1), digest_of(&cluster, "web", 1));
    let id = cluster.cli(&format!("rollout start web.default --to {release} --digest {digest}"));
    cluster.until_status(id.trim(), "succeeded");

    tamper_with(&cluster, 1);
    let changed = digest_of(&cluster, "web", 1);
    cluster.cli("channel create other");
    cluster.cli(&format!("package promote {release} other --digest {changed}"));
    cluster.group("web", "approval_required = true");
    for _ in 0..11 {
        let id = cluster.start("web", 2);
        cluster.cli(&format!("rollout deny {id} --actor ben"));
    }
    cluster.add_node(&["web"]);
    cluster.until("the catch-up gets the release or fails to", |cluster| {
        !cluster.events("prefetch_failed").iter().all(|event| event["node_name"] != "node-2")
            || !cluster.trace("tampered").is_empty()
    });
    assert_mentions(&cluster.explain("web.default"), &["digest_differs"]);
    assert_eq!(cluster.trace("node-2"), Vec::<String>::new());
}

#[test]
fn unapproved_digest_does_not_replace_the_running_release() {
    let mut cluster = TracedCluster::running(1, "", "", &[]);
    tamper_with(&cluster, 1);
    cluster.group("web", "approval_required = true\nauto_start = false\n[config]\nmode = 'new'");
    let digest = digest_of(&cluster, "web", 1);
    let id = cluster.cli(&format!("rollout start web.default --to {} --digest {digest}", ident("web", 1)));
    let checks = cluster.trace("health-check").len();
    cluster.until("further health checks have run", |cluster| cluster.trace("health-check").len() >= checks + 4);
    assert_eq!(cluster.trace("tampered"), Vec::<String>::new());

    cluster.cli(&format!("rollout approve {} --actor ben", id.trim()));
    cluster.until_traced("tampered");
}

#[test]
fn author_of_a_delay_cannot_approve_the_finalization_that_it_starts() {
    let mut cluster = TracedCluster::secure();
    cluster.peers.log_in("bob", &["bob", "--role", "approver"]);
    cluster.group("web", "");
    cluster.release("web", 1, "", &[("finalize", "")]);
    cluster.add_node(&["web"]);
    cluster.roll("web", 1);
    cluster.group("web", "approval_required = true\nfinalize_after = '1s'");
    cluster.until("the finalization waits", |cluster| cluster.status("web.default")["status"] == "awaiting_approval");

    assert_refused(&cluster.run(&["rollout", "approve", "web.default"]), &["approval_by_same_person: ann"]);
    assert_eq!(cluster.trace("web finalize"), Vec::<String>::new());
    cluster.cli("--context bob rollout approve web.default");
    cluster.until_traced("web finalize");
}
