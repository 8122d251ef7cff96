//! The key of a pipeline in a secure cluster.

use std::fs;

use super::{WATCH, add_node, document, follow_stable, promote, run, upload};
use crate::support::secured::assert_refused;
use crate::support::{Peers, done, fails};
use crate::traced_cluster::{TracedCluster, assert_mentions};

/// Creates a key, and returns the option that selects it.
fn create_key(cluster: &TracedCluster, name: &str, rights: &str) -> String {
    let file = cluster.path(name).display().to_string();
    cluster.cli(&format!("key create {name} {rights} --out {file}"));
    format!("--key {file}")
}

#[test]
fn pipeline_needs_an_admins_consent_for_a_group_that_hosts_a_peer() {
    let mut peers = Peers::blank(0);
    for index in 0..3 {
        peers.machines.push(peers.new_machine());
        peers.machines[index].start_with(&peers.programs, &["--machine-id", &format!("peer-{index}")]);
    }
    peers.init_secure();
    let mut cluster = TracedCluster::on(peers, true);
    follow_stable(&cluster, "", "");
    (1..=2).for_each(|version| cluster.release("web", version, "", &[]));
    cluster.add_node_with(&["web"], |config| {
        config.machine_id = Some("peer-2".to_owned());
        config.service[0].source.clear();
    });
    cluster.until("node-1 hosts a peer", |cluster| cluster.json("node get node-1")["hosted_peer_ids"][0].is_string());
    let ci = create_key(&cluster, "ci", "--role operator,publisher --groups web.*");
    let job = |version| run(&cluster, &format!("{ci} {} {WATCH}", upload(&cluster, version)));
    assert_refused(&job(1), &["group_hosts_peer", "--allow-operators"]);

    // Either an admin starts each rollout,
    follow_stable(&cluster, "", "auto_start = false");
    done(&run(&cluster, &format!("{ci} {}", upload(&cluster, 1))));
    cluster.cli(&format!("rollout start web.default --to 1.1 {WATCH}"));
    done(&job(1));

    // or lets operators do so.
    follow_stable(&cluster, "", "auto_start = true");
    cluster.cli(&format!("group apply -f {} --allow-operators", cluster.path("web.toml").display()));
    let publisher = create_key(&cluster, "publisher", "--role publisher --groups web.*");
    assert_refused(
        &run(&cluster, &format!("{publisher} {} {WATCH}", upload(&cluster, 2))),
        &["role_missing", "operator"],
    );
    done(&job(2));
    assert_eq!(cluster.trace("web run 2").len(), 1);
}

#[test]
fn limited_key_answers_only_for_its_own_groups() {
    let mut cluster = TracedCluster::secure();
    let web = create_key(&cluster, "web", "--role operator,publisher --groups web.*");
    let other = create_key(&cluster, "other", "--role operator --groups other.*");
    follow_stable(&cluster, "", "");
    let file = cluster.path("other.toml");
    fs::write(&file, "[group]\nname = 'other.default'\npackage = 'acme/web'\nchannel = 'stable'\n").unwrap();
    done(&run(&cluster, &format!("{other} group apply -f {}", file.display())));
    cluster.release("web", 1, "", &[]);
    add_node(&mut cluster);

    let output = run(&cluster, &format!("{web} -o json {} {WATCH}", upload(&cluster, 1)));
    done(&output);
    let deployments = document(&output)["deployments"].clone();
    let states: Vec<_> =
        deployments.as_array().unwrap().iter().map(|group| [&group["group"], &group["state"]]).collect();
    assert_eq!(states, [["other.default", "excluded"], ["web.default", "deployed"]]);
    assert_mentions(&fails(&run(&cluster, &format!("{other} {} {WATCH}", promote(1))), 1), &["group_not_allowed"]);
}
