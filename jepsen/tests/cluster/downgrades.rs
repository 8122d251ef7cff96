//! Nothing goes back unless somebody asked for it, through the real programs. The machines' tests cover `adopt`.

use serde_json::{Value, json};

use crate::support::{done, fails, stderr};
use crate::traced_cluster::{TracedCluster, assert_mentions, ident, steps};

/// Two nodes that run release 1 of `web`, and a release 2 with `rollback = false`.
fn cluster() -> TracedCluster {
    let cluster = TracedCluster::running(2, "", "", &[]);
    cluster.release("web", 2, "rollback = false", &[]);
    cluster
}

/// Replaces the only peer with one that has the snapshot, and returns the id of the freeze.
pub fn restore(cluster: &mut TracedCluster, snapshot: &str) -> String {
    let peer = &mut cluster.peers.machines[0];
    peer.kill();
    peer.lose_disk();
    let place = format!("--data-dir {} --advertise {}", peer.dir.display(), peer.grpc);
    let restored = cluster.json(&format!("snapshot restore {snapshot} {place}"));
    cluster.peers.start(0);
    cluster.peers.await_leader();
    restored["freeze_id"].as_str().unwrap().to_owned()
}

#[test]
fn members_keep_what_they_run_after_a_restore_until_an_operator_chooses() {
    let mut cluster = cluster();
    let snapshot = cluster.path("saved.snap").display().to_string();
    cluster.cli(&format!("snapshot save {snapshot}"));
    cluster.roll("web", 2);
    let freeze = restore(&mut cluster, &snapshot);
    (1..=2).for_each(|node| cluster.until_member(node, "web", 2, "healthy"));
    cluster.cli(&format!("freeze lift {freeze}"));

    // A catch-up for another member passes them.
    cluster.add_node(&["web"]);
    cluster.until_member(3, "web", 1, "healthy");
    let catch_up = cluster.until_status("web.default", "succeeded");
    assert_eq!(steps(&catch_up, "skipped"), [json!("kept"), json!("kept"), Value::Null]);
    assert_eq!(cluster.trace("pre-stop 2"), [""; 0]);
    let watch = cluster.run(&["rollout", "status", "web.default", "--watch"]);
    assert_mentions(&stderr(&watch), &["node-1 was not updated", "node-2 was not updated"]);

    let plan = cluster.run(&["rollout", "plan", "web.default", "--to", &ident("web", 1)]).stdout;
    assert_mentions(&String::from_utf8(plan).unwrap(), &["downgrade node-1, node-2", "`rollback = false`"]);
    cluster.roll("web", 2);
    assert_eq!(cluster.trace("pre-stop 2"), [""; 0]);
}

#[test]
fn release_without_rollback_refuses_an_undo_and_warns_of_a_named_downgrade() {
    let mut cluster = cluster();
    cluster.roll("web", 2);
    let refusal = fails(&cluster.run(&["rollout", "undo", "web.default"]), 1);
    assert_mentions(&refusal, &["rollback_forbidden", &format!("rollout start web.default --to {}", ident("web", 1))]);

    let started = cluster.run(&["rollout", "start", "web.default", "--to", &ident("web", 1)]);
    assert_mentions(&stderr(&started), &["downgrades node-1, node-2", "has `rollback = false`"]);
    cluster.until_status(done(&started).trim(), "succeeded");
    cluster.until_member(2, "web", 1, "healthy");
}
