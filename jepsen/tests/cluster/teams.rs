//! A key that is limited to `web.*` beside another team's group, and operators beside a peer.

use std::fs;
use std::process::Output;

use rollcall_jepsen::agent::{Agent, AgentConfig};
use rollcall_tls::InvitationKind;

use crate::approvals::digest_of;
use crate::site::{Site, assert_mentions, ident, steps};
use crate::support::done;
use crate::support::secured::{assert_refused, invitation_in, join_node};

/// A secure site with the operator keys `web` and `db`, whose nodes run release 1 of these services.
fn site_with(nodes: &[&[&str]]) -> Site {
    let mut site = Site::secure();
    for team in ["web", "db"] {
        site.cli(&format!("key create {team} --role operator --groups {team}.* --out {}", site.path(team).display()));
        site.group(team, "");
        (1..=3).for_each(|version| site.release(team, version, if version == 3 { "reboots = true" } else { "" }, &[]));
    }
    nodes.iter().for_each(|services| site.add_node(services));
    for team in ["web", "db"] {
        site.roll(team, 1);
    }
    site
}

/// Runs a command line with a team's key.
fn as_team(site: &Site, team: &str, line: &str) -> Output {
    let key = site.path(team);
    site.run(&[vec!["--key", key.to_str().unwrap()], line.split(' ').collect()].concat())
}

/// Declares a group with the package of `db`.
fn declare(site: &Site, team: &str, group: &str, rest: &str) {
    let file = site.path("team.toml");
    fs::write(&file, format!("[group]\nname = '{group}'\npackage = 'acme/db'\n{rest}\n")).unwrap();
    done(&as_team(site, team, &format!("group apply -f {}", file.display())));
}

/// Restarts a node's agent with these top-level lines in place of its machine id, and waits for its new session.
fn reconfigure(site: &mut Site, node: usize, lines: &str) {
    let (name, config) = (format!("node-{node}"), site.path(&format!("node-{node}/agent.toml")));
    let text = fs::read_to_string(&config).unwrap();
    fs::write(config, text.replace(&format!("machine_id = \"{name}\""), lines)).unwrap();
    let epoch = site.peers.await_session(0, &name, 0);
    site.restart_agent(node);
    site.peers.await_session(0, &name, epoch);
}

#[test]
fn empty_group_gives_no_say_over_another_teams_package() {
    let mut site = site_with(&[&["db"]]);
    let (release, wrong) = (ident("db", 2), "ab".repeat(32));
    declare(&site, "web", "web.extra", "channel = 'prod'");
    for line in [format!("package promote {release} prod --digest {wrong}"), format!("quarantine add {release}")] {
        assert_refused(&as_team(&site, "web", &line), &["group_not_allowed", "db.default"]);
    }
    for verb in ["add", "remove"] {
        done(&as_team(&site, "db", &format!("quarantine {verb} {release}")));
    }
    declare(&site, "db", "db.default", "channel = 'prod'");
    let digest = digest_of(&site, "db", 2);
    done(&as_team(&site, "db", &format!("package promote {release} prod --digest {digest}")));
    site.until_member(1, "db", 2, "healthy");
}

#[test]
fn promotion_and_failure_in_a_shared_package_count_only_for_their_team() {
    let mut site = site_with(&[&["db"]]);
    site.release("db", 4, "", &[("run", "[ $ROLLCALL_NODE = node-1 ] && exec sleep 1000")]);
    site.add_node(&["web-db"]);
    let key = format!("key create sharer --role operator --groups web-db.* --out {}", site.path("sharer").display());
    site.cli(&key);
    let policy = "[policy]\nmin_healthy_time = '100ms'\nhealthy_deadline = '5s'\nfailure_action = 'rollback'";
    declare(&site, "sharer", "web-db.default", &format!("channel = 'prod'\n{policy}"));
    let promote = |site: &Site, version| {
        done(&as_team(site, "sharer", &format!("package promote {} prod", ident("db", version))));
    };
    promote(&site, 2);
    site.until_status("web-db.default", "succeeded");
    promote(&site, 4);
    site.until_status("web-db.default", "rolled_back");

    declare(&site, "db", "db.default", "channel = 'prod'");
    assert_eq!(site.status("db.default")["target"], ident("db", 1));
    site.roll("db", 4);
    for list in ["channel list", "quarantine list"] {
        assert_mentions(&site.cli(list), &[&format!("{} for web-db.*", ident("db", 4))]);
    }
}

#[test]
fn release_that_reboots_needs_the_rights_for_the_whole_machine() {
    let mut site = site_with(&[&["web"], &["web", "db"]]);
    assert_refused(&as_team(&site, "web", "rollout reboot web.default"), &["group_not_allowed"]);
    site.touch("trace");
    let id = done(&as_team(&site, "web", &format!("rollout start web.default --to {}", ident("web", 3))));
    let is_decided =
        |site: &Site| site.explain(id.trim()).contains("rights_missing") || !site.trace("drain").is_empty();
    site.until("the rollout is blocked or begins", is_decided);
    assert_eq!(site.trace("drain"), Vec::<String>::new());
    assert_mentions(&site.explain(id.trim()), &["db.default", "node-2", "rollout stop"]);

    site.cli(&format!("rollout stop {}", id.trim()));
    site.roll("web", 3);
}

#[test]
fn taking_a_node_out_needs_the_rights_for_all_its_groups() {
    let site = site_with(&[&["web"], &["web", "db"]]);
    assert_refused(&as_team(&site, "web", "node out node-2"), &["group_not_allowed", "db.default"]);
    site.cli("node out node-2");
    assert_refused(&as_team(&site, "web", "node in node-2"), &["group_not_allowed", "db.default"]);
    assert_mentions(&done(&as_team(&site, "web", "node out node-1")), &["node-1 is available now"]);
    done(&as_team(&site, "web", "node in node-1"));
}

#[test]
fn stale_claim_leaves_a_peers_machine_admin_only() {
    let mut site = site_with(&[&["web"]]);
    reconfigure(&mut site, 1, "machine_id = 'peer'\nhosts_peer = '127.0.0.1:9'");
    let start = format!("rollout start web.default --to {}", ident("web", 2));
    assert_refused(&as_team(&site, "web", &start), &["group_hosts_peer"]);
}

#[test]
fn operator_neither_aborts_nor_changes_windows_on_a_peers_machine() {
    let mut site = site_with(&[&["web"]]);
    reconfigure(&mut site, 1, "machine_id = 'peer'");
    site.group("web", "mode = 'manual'");
    site.cli("window add web.default --start 02:00 --length 2h");
    let id = site.start("web", 2);
    for line in [&format!("rollout abort {id}"), "window remove web.default w1", &format!("rollout next {id}")] {
        assert_refused(&as_team(&site, "web", line), &["group_hosts_peer"]);
    }
    for verb in ["pause", "resume", "stop"] {
        done(&as_team(&site, "web", &format!("rollout {verb} {id}")));
    }
}

#[test]
fn new_claim_to_host_a_peer_holds_up_only_its_own_node() {
    let mut site = site_with(&[&["web"], &["web"]]);
    reconfigure(&mut site, 1, "machine_id = 'node-1'\nhosts_peer = '1'");
    let hosted = |site: &Site| site.json("node get node-1")["hosted_peer_ids"].as_array().unwrap().len();
    assert_eq!(hosted(&site), 0);
    let id = site.start("web", 2);
    site.until_explained(&id, "rollcall node confirm-peer node-1");
    assert_eq!(steps(&site.status(&id), "phase"), ["queued", "succeeded"]);
    assert_mentions(&site.doctor(), &["hosts_peer_unconfirmed"]);

    assert_refused(&as_team(&site, "web", "node confirm-peer node-1"), &["role_missing"]);
    site.cli("node confirm-peer node-1");
    assert_eq!(hosted(&site), 1);
    assert_eq!(site.status(&id)["waiting_on"]["reason"], "quorum_guard");
}

#[test]
fn replacement_keeps_to_the_invited_names() {
    let site = Site::secure();
    let join = |name: &str, invitation: &str| {
        let config =
            AgentConfig { name: name.to_owned(), endpoints: vec![site.peers.endpoints()], ..Default::default() };
        join_node(&Agent::create(site.path(name), site.peers.programs.node.clone(), config).unwrap(), invitation)
    };
    done(&join("web-1", &site.peers.invite(0, InvitationKind::Node, &["--names", "web-*"])));
    let invitation = invitation_in(&site.cli("node replace web-1"), InvitationKind::Node);
    assert_refused(&join("db-1", &invitation), &["web-*", "db-1"]);
    done(&join("web-2", &invitation));
}
