//! Releases that reboot machines which also run another group's service.

use crate::site::{REBOOT, Site, assert_mentions, steps};

/// Two machines that both run release 1 of `web` and `db`. The file `sick-NODE` makes `db` critical on that node.
pub fn shared_machines() -> Site {
    share_nodes(Site::new(), |site, services| site.add_machine(services, ""))
}

/// Like [`shared_machines`], on an empty `site` with nodes from `add`.
pub fn share_nodes(mut site: Site, add: fn(&mut Site, &[&str])) -> Site {
    site.release("web", 1, "", &[]);
    site.release("db", 1, "", &[("health-check", "[ ! -e $SITE/sick-$ROLLCALL_NODE ] || exit 2")]);
    for _ in 0..2 {
        add(&mut site, &["web", "db"]);
    }
    for service in ["web", "db"] {
        site.group(service, "");
        site.roll(service, 1);
    }
    site.touch("trace");
    site
}

/// Starts a rebooting rollout of `web` while `db` cannot spare node-1. Returns once the rollout waits for `db`.
fn start_blocked_rollout(site: &mut Site) -> String {
    site.touch("sick-node-2");
    site.until_member(2, "db", 1, "critical");
    let id = site.start("web", 2);
    site.until("the rollout waits for db", |site| site.status(&id)["waiting_on"]["reason"] == "machine_needed");
    site.until_member(1, "web", 1, "healthy");
    assert_mentions(&site.explain(&id), &["db.default", "node-2"]);
    assert!(site.items("token list").is_empty());
    assert!(site.events("node_rebooted").is_empty());
    id
}

/// Heals `db`. Each machine must then reboot once, with `db` drained before and undrained after.
fn finish_rollout(site: &mut Site, id: &str) {
    site.remove("sick-node-2");
    assert_eq!(steps(&site.until_status(id, "succeeded"), "reboots"), [1, 1]);
    site.until("db is undrained", |site| site.trace("db undrain").len() == 2);
    for node in ["node-1", "node-2"] {
        let mut calls = site.trace(&format!("{node} db"));
        calls.retain(|call| call.contains("drain") || call.contains("init"));
        assert_eq!(
            calls,
            ["drain 1 reboot", "init 1 start", "undrain 1 reboot"].map(|call| format!("{node} db {call}"))
        );
    }
}

#[test]
#[ignore = "needs root"]
fn announced_reboot_waits_for_the_other_group_before_anything_stops() {
    let mut site = shared_machines();
    site.release("web", 2, "reboots = true", &[("install", "exit 35")]);
    let id = start_blocked_rollout(&mut site);
    assert!(site.trace("drain").is_empty() && site.trace("pre-stop").is_empty());
    finish_rollout(&mut site, &id);
}

#[test]
#[ignore = "needs root"]
fn refused_unannounced_reboot_restarts_the_old_release_and_queues_the_step() {
    let mut site = shared_machines();
    site.release("web", 2, "", &[("install", "exit 35")]);
    let id = start_blocked_rollout(&mut site);
    assert_eq!(site.trace("install"), ["node-1 web install 2 update"]);
    assert_eq!(steps(&site.status(&id), "phase"), ["queued", "queued"]);
    finish_rollout(&mut site, &id);
}

#[test]
#[ignore = "needs root"]
fn two_groups_with_rebooting_releases_do_not_deadlock() {
    let mut site = shared_machines();
    let ids = ["web", "db"].map(|service| {
        site.release(service, 2, "reboots = true", &[("install", "exit 35")]);
        site.start(service, 2)
    });
    for id in ids {
        assert_eq!(steps(&site.until_status(&id, "succeeded"), "reboots"), [1, 1]);
    }
}

#[test]
#[ignore = "needs root"]
fn announced_install_that_reboots_by_itself_finds_the_other_service_drained() {
    let mut site = shared_machines();
    let install = format!("[ $ROLLCALL_REBOOTS = 1 ] && exit 0; {REBOOT}");
    site.release("web", 2, "reboots = true", &[("install", &install)]);
    let id = start_blocked_rollout(&mut site);
    finish_rollout(&mut site, &id);
}

#[test]
#[ignore = "needs root"]
fn old_release_runs_again_after_max_reboots() {
    let mut site = Site::new();
    site.group("web", "max_reboots = 1");
    site.release("web", 1, "", &[]);
    site.release("web", 2, "", &[("install", REBOOT)]);
    site.add_machine(&["web"], "");
    site.roll("web", 1);
    let id = site.start("web", 2);
    assert_eq!(steps(&site.until_status(&id, "paused"), "failure")[0]["reason"], "max_reboots");
    site.until_member(1, "web", 1, "healthy");
    assert_eq!(site.trace("install").len(), 2);
}
