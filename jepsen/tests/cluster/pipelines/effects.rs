//! Each command names the rollouts that it causes.

use serde_json::Value;

use super::{add_node, document, follow_stable, following, latest_id, promote, run, upload};
use crate::support::{done, rollcall, stderr};
use crate::traced_cluster::{TracedCluster, assert_mentions, ident};

/// Each effect of a write as its kind, with its rollout or else its release.
fn effects(answer: &Value) -> Vec<String> {
    let line = |effect: &Value| {
        let subject = effect["rollout_id"].as_str().or(effect["release"].as_str()).unwrap();
        format!("{} {subject}", effect["kind"].as_str().unwrap())
    };
    answer["effects"].as_array().unwrap_or_else(|| panic!("no effects in {answer}")).iter().map(line).collect()
}

fn demote(version: u32) -> String {
    format!("package demote {} stable", ident("web", version))
}

#[test]
fn demotion_names_the_rollout_that_it_starts_on_any_peer_and_in_a_retry() {
    let mut cluster = following(TracedCluster::with_peers(3), "update_condition = 'track-channel'");
    for version in [2, 3] {
        cluster.cli(&promote(version));
        cluster.until_status("web.default", "succeeded");
    }
    let text = cluster.cli(&demote(3));
    assert_mentions(&text, &[&format!("started rollout {}", latest_id(&cluster)), &ident("web", 2)]);
    cluster.until_status("web.default", "succeeded");

    // The first attempt is forwarded to the leader.
    let leader = cluster.leader();
    let line = format!("-o json {} --request-id job-7 --actor ci", demote(2));
    for offset in 1..=3 {
        let peer = &cluster.peers.machines[(leader + offset) % 3].grpc;
        let output = rollcall(&cluster.peers.programs, peer, &line.split(' ').collect::<Vec<_>>());
        done(&output);
        let id = latest_id(&cluster);
        assert_eq!(effects(&document(&output)), [format!("started {id}")]);
        assert_eq!(document(&output)["started_rollout_ids"][0], id);
    }
}

#[test]
fn commands_name_the_rollouts_that_they_replace_block_and_end() {
    let cluster = following(TracedCluster::new(), "");
    cluster.cli("node hold node-1");
    cluster.cli(&promote(2));
    let second = latest_id(&cluster);
    let promoted = cluster.json(&promote(3));
    let third = latest_id(&cluster);
    assert_eq!(effects(&promoted), [format!("ended {second}"), format!("started {third}")]);
    assert_eq!(promoted["effects"][0]["code"], "superseded");

    let release = ident("web", 3);
    let quarantined = cluster.json(&format!("quarantine add {release}"));
    assert_eq!(effects(&quarantined), [format!("quarantined {release}"), format!("blocked {third}")]);
    assert_mentions(&stderr(&run(&cluster, &format!("quarantine remove {release}"))), &[&third]);

    let started = cluster.json(&format!("rollout start web.default --to {}", ident("web", 4)));
    let fourth = latest_id(&cluster);
    assert_eq!(effects(&started), [format!("ended {third}"), format!("started {fourth}")]);
    assert_eq!(effects(&cluster.json("rollout stop web.default")), [format!("ended {fourth}")]);
    assert!(effects(&cluster.json("node release node-1")).is_empty());

    follow_stable(&cluster, "", "auto_start = false");
    cluster.cli(&promote(5));
    let refused = follow_stable(&cluster, "", "auto_start = true\nfailure_domain = 'rack'");
    assert_mentions(&stderr(&refused), &[&format!("no rollout to {}", ident("web", 5))]);
    assert_mentions(&cluster.cli(&promote(7)), &["web.default stays", "rack"]);
}

#[test]
fn command_names_the_catch_up_that_it_makes_due() {
    let mut cluster = following(TracedCluster::new(), "");
    let first = latest_id(&cluster);
    cluster.cli(&format!("quarantine add {}", ident("web", 1)));
    add_node(&mut cluster);
    assert_eq!(latest_id(&cluster), first);
    let lifted = cluster.json(&format!("quarantine remove {}", ident("web", 1)));
    assert_eq!(cluster.status("web.default")["kind"], "catch_up");
    assert_eq!(effects(&lifted), [format!("started {}", latest_id(&cluster))]);
}

#[test]
fn rollback_names_the_release_that_it_quarantines() {
    let mut cluster = following(TracedCluster::new(), "");
    cluster.release("web", 6, "", &[("init", "exit 1")]);
    cluster.cli(&upload(&cluster, 6));
    cluster.until_status("web.default", "paused");
    cluster.cli(&demote(6));
    let output = run(&cluster, "rollback web.default --yes");
    assert_eq!(done(&output).trim(), latest_id(&cluster));
    assert_mentions(&stderr(&output), &[&format!("{} quarantined", ident("web", 6))]);
}
