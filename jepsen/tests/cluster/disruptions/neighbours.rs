//! Reboots of `web` on machines that also run `db`.

use std::fs;

use super::{assert_drained_in_turns, machines, release, set_hook};
use crate::caller::Caller;
use crate::traced_cluster::{TracedCluster, assert_mentions, ident, steps};

fn start_reboot(cluster: &TracedCluster) -> String {
    cluster.cli("rollout reboot web.default").trim().to_owned()
}

#[track_caller]
fn finish(cluster: &mut TracedCluster, id: &str) {
    assert_eq!(steps(&cluster.until_status(id, "succeeded"), "reboots"), [1, 1]);
    assert_drained_in_turns(cluster, "web");
    assert_drained_in_turns(cluster, "db");
}

#[test]
#[ignore = "needs root"]
fn every_kind_of_reboot_waits_until_db_is_ready() {
    let mut cluster = machines(2, &["web", "db"]);
    release(&cluster, "web", 2, "reboots = true", &[("install", "exit 35")]);
    release(&cluster, "web", 3, "", &[("install", "exit 35")]);
    for version in 1..=3 {
        cluster.touch("trace");
        set_hook(&cluster, 1, "db", "ready-to-update", "echo a backup runs; exit 75");
        let id = if version == 1 { start_reboot(&cluster) } else { cluster.start("web", version) };
        cluster.until_explained(&id, "a backup runs");
        assert!(cluster.trace("db drain").is_empty());
        set_hook(&cluster, 1, "db", "ready-to-update", "");
        finish(&mut cluster, &id);
    }
}

#[test]
#[ignore = "needs root"]
fn drain_of_db_that_fails_or_times_out_stops_the_reboot() {
    let mut cluster = machines(2, &["web", "db"]);
    cluster.group("web", "drain_timeout_action = 'force'");
    for (script, timeout, reason) in [("exit 1", "1m", "hook_failed"), ("exit 75", "1s", "drain_timeout")] {
        cluster.touch("trace");
        cluster.group("db", &format!("drain_timeout = '{timeout}'"));
        set_hook(&cluster, 1, "db", "drain", script);
        let id = start_reboot(&cluster);
        assert_mentions(
            &steps(&cluster.until_status(&id, "paused"), "failure")[0].to_string(),
            &[reason, "db.default"],
        );
        cluster.until_traced("db passed-undrain");
        assert!(cluster.trace("pre-stop").is_empty());
        cluster.cli(&format!("rollout stop {id}"));
    }
    cluster.group("db", "drain_timeout_action = 'force'");
    let id = start_reboot(&cluster);
    finish(&mut cluster, &id);
}

#[test]
#[ignore = "needs root"]
fn db_uses_its_budget_until_it_is_undrained() {
    let mut cluster = machines(2, &["web", "db"]);
    set_hook(&cluster, 1, "db", "undrain", "echo no balancer; exit 1");
    let id = start_reboot(&cluster);
    cluster.until("doctor names the hook", |cluster| cluster.doctor().contains("no balancer"));
    assert_eq!(steps(&cluster.status(&id), "phase"), ["verifying", "queued"]);
    set_hook(&cluster, 1, "db", "undrain", "");
    finish(&mut cluster, &id);
}

#[test]
#[ignore = "needs root"]
fn db_soaks_for_its_own_min_healthy_time() {
    let mut cluster = machines(2, &["web", "db"]);
    cluster.group("db", "min_healthy_time = '4m'");
    let id = start_reboot(&cluster);
    cluster.until_explained(&id, "db.default to stay healthy");
    cluster.touch("trace");
    cluster.until("the soak of web has passed", |cluster| cluster.trace("node-1 db passed-health-check").len() > 3);
    assert!(cluster.trace("drain").is_empty());
    assert_eq!(steps(&cluster.status(&id), "phase"), ["verifying", "queued"]);
}

#[test]
#[ignore = "needs root"]
fn restarted_agent_finishes_the_drain_of_db() {
    let mut cluster = machines(2, &["web", "db"]);
    set_hook(&cluster, 1, "db", "drain", "exit 75");
    let id = start_reboot(&cluster);
    cluster.until_traced("db drain");
    // As many services do, db fails its check while it drains.
    set_hook(&cluster, 1, "db", "health-check", "exit 1");
    cluster.restart_agent(1);
    let calls = cluster.trace("node-1 db drain").len();
    cluster.until("drain runs again", |cluster| cluster.trace("node-1 db drain").len() > calls + 1);
    assert!(cluster.events("node_rebooted").is_empty());
    set_hook(&cluster, 1, "db", "health-check", "");
    set_hook(&cluster, 1, "db", "drain", "");
    finish(&mut cluster, &id);
}

/// Gives node-1 a `reboot_command` that returns while the machine is still up.
fn set_reboot_command(cluster: &mut TracedCluster, script: &str) {
    let path = cluster.path("node-1/agent.toml");
    let mut config: toml::Table = fs::read_to_string(&path).unwrap().parse().unwrap();
    let script = format!("echo reboot scheduled >> ../trace; {script}");
    config.insert("reboot_command".to_owned(), vec!["sh", "-c", &script].into());
    config.insert("reboot_patience".to_owned(), "100ms".into());
    fs::write(path, config.to_string()).unwrap();
    cluster.restart_agent(1);
}

/// Machines on which the file `NODE/shutdown/scheduled` stands for a shutdown that systemd has scheduled. They start with
/// this `folder`, and systemd seems to run once `/run/systemd/system` exists.
fn machines_with_systemd(folder: &str) -> TracedCluster {
    let setup = &format!(
        "mount -t tmpfs none /run; rm -rf shutdown; mkdir -p shutdown {folder}; ln -s $PWD/shutdown /run/systemd/shutdown"
    );
    super::cluster_of(2, &["web", "db"], |cluster, services| cluster.add_machine(services, setup))
}

#[test]
#[ignore = "needs root"]
fn lock_ends_when_its_scheduled_shutdown_is_cancelled() {
    let mut cluster = machines_with_systemd("/run/systemd/system");
    let mut caller = Caller::start(&cluster, 1, &[], "touch node-1/shutdown/scheduled");
    assert_eq!(caller.exit_code(), Some(0));
    assert_mentions(&caller.messages(), &["until it has rebooted", "token revoke node-1 --force"]);
    cluster.remove("node-1/shutdown/scheduled");
    cluster.until("the turn ends", |cluster| cluster.items("token list").is_empty());
    assert_drained_in_turns(&cluster, "db");
}

#[test]
#[ignore = "needs root"]
fn token_is_kept_while_systemd_has_a_reboot_scheduled() {
    // This systemd can't name its units, so the search for risks must not find it.
    let mut cluster = machines_with_systemd("/run/systemd");
    set_reboot_command(&mut cluster, "mkdir /run/systemd/system; touch shutdown/scheduled");
    let id = start_reboot(&cluster);
    cluster.until_explained(&id, "the reboot is pending");
    assert_eq!(cluster.trace("reboot scheduled").len(), 1);
    cluster.touch("node-1/reboot");
    finish(&mut cluster, &id);
}

#[test]
#[ignore = "needs root"]
fn reboot_that_may_still_come_keeps_the_budget_after_its_step_has_failed() {
    let mut cluster = machines(2, &["web", "db"]);
    set_reboot_command(&mut cluster, "true");
    let id = start_reboot(&cluster);
    cluster.until_status(&id, "paused");
    cluster.restart_agent(1);
    cluster.until_member(1, "web", 1, "healthy");
    let mut waiter = Caller::start(&cluster, 2, &[], "grep -q 'node-1 db init' trace");
    waiter.until_it_says("node-1");
    assert_mentions(&cluster.explain("node-1"), &["the reboot", "token revoke node-1 --force"]);
    assert_mentions(&cluster.cli("token list"), &[&format!("node-1 web.default {id}")]);
    let own = Caller::start(&cluster, 1, &[], "true");
    own.until_it_says("the reboot that its reboot_command has ordered");
    assert!(cluster.trace("node-1 db undrain").is_empty());
    cluster.touch("node-1/reboot");
    cluster.until_traced("node-2 lock ends");
    assert_eq!(waiter.exit_code(), Some(0));
}

#[test]
fn update_names_the_machines_that_the_replaced_round_has_not_rebooted() {
    let cluster = super::nodes(2, &["web"]);
    cluster.group("web", "mode = 'manual'");
    let id = start_reboot(&cluster);
    let started = cluster.peers.rollcall(&["rollout", "start", "web.default", "--to", &ident("web", 2)]);
    for text in [String::from_utf8(started.stderr).unwrap(), cluster.explain(&id)] {
        assert_mentions(&text, &["not rebooted: node-1, node-2"]);
    }
}
