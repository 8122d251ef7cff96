//! Rollouts that cannot continue: the operator sees the cause and has a way out.

use std::fs::{self, File};
use std::io::Write;
use std::process::Command;

use rollcall_jepsen::power::ailment::Illness;
use rollcall_jepsen::power::apart::live_apart;
use rollcall_jepsen::power::disk::Durability;
use rollcall_jepsen::power::mount::PoweredDisk;
use serde_json::json;

use crate::support::own_process::passes_in_own_process;
use crate::traced_cluster::{TracedCluster, assert_mentions, ident, steps};

#[test]
fn nodes_before_a_departed_node_are_updated_before_the_pause() {
    let mut cluster = TracedCluster::running(4, "max_unavailable = 2\nstale_after = '4s'\nlost_after = '5s'", "", &[]);
    cluster.agent(3).cut_power().unwrap();
    cluster.until("node-3 departs", |cluster| cluster.json("node get node-3")["presence"] == "departed");
    cluster.release("web", 2, "", &[]);
    let id = cluster.start("web", 2);
    let status = cluster.until_status(&id, "paused");
    assert_eq!(status["pause_causes"], json!(["node_away"]));
    assert_eq!(steps(&status, "phase"), ["succeeded", "succeeded", "queued", "queued"]);
    assert_eq!(steps(&status, "attempt"), [1, 1, 0, 0]);
    let explanation = cluster.explain(&id);

    cluster.cli(&format!("rollout skip {id} --node node-3"));
    cluster.until_member(4, "web", 2, "healthy");
    assert_mentions(&explanation, &["node-3", "rollout skip", "offline_policy"]);
}

#[test]
fn skip_drain_passes_a_failing_hook_and_abort_does_not_quarantine_the_target() {
    for hook in ["drain", "ready-to-update"] {
        let mut cluster = TracedCluster::running(1, "", "", &[(hook, "exit 1")]);
        cluster.release("web", 2, "", &[]);
        let id = cluster.start("web", 2);
        cluster.until_status(&id, "paused");
        cluster.cli(&format!("rollout abort {id}"));
        cluster.until_status(&id, "rolled_back");
        assert!(cluster.items("quarantine list").is_empty());

        let id = cluster.start("web", 2);
        cluster.until_status(&id, "paused");
        assert_mentions(&cluster.explain(&id), &["--skip-drain"]);
        cluster.cli(&format!("rollout retry {id} --skip-drain --reason broken-hook"));
        cluster.until_status(&id, "succeeded");
        assert_eq!(cluster.trace(&format!("web {hook} 1")).len(), 2, "the third attempt must not call {hook}");
        assert_mentions(&cluster.json("audit").to_string(), &["broken-hook"]);
    }
}

#[test]
fn skip_drain_does_not_pass_a_failing_preflight() {
    let mut cluster = TracedCluster::running(1, "", "", &[]);
    // The check before the first step passes.
    let preflight = "[ -z \"$ROLLCALL_PHASE\" ] || { echo line 7 is invalid; exit 1; }";
    cluster.release("web", 2, "", &[("preflight", preflight)]);
    let id = cluster.start("web", 2);
    cluster.until_status(&id, "paused");
    cluster.cli(&format!("rollout retry {id} --skip-drain"));
    let failure = steps(&cluster.until_status(&id, "paused"), "failure").remove(0);
    assert_mentions(&failure.to_string(), &["line 7 is invalid"]);
    // The member was never disturbed, so there is nothing to roll back.
    cluster.cli(&format!("rollout abort {id}"));
    cluster.until_status(&id, "rolled_back");
    assert_eq!(cluster.trace("pre-stop"), Vec::<String>::new());
}

#[test]
fn forced_timeouts_end_the_hooks_but_wait_for_preflight_and_the_fresh_check() {
    let policy = "ready_timeout = '1s'\nready_timeout_action = 'force'\n\
                  drain_timeout = '1s'\ndrain_timeout_action = 'force'";
    // The check traces whether it began after the end of `drain`.
    let drain = "echo $$ > $SHARED/drain.pid; exec sleep 1000";
    let check =
        "[ ! -s $SHARED/drain.pid ] || kill -0 $(cat $SHARED/drain.pid) || { sleep 0.3; echo fresh >> $SHARED/trace; }";
    let hooks = [("ready-to-update", "exec sleep 1000"), ("drain", drain), ("health-check", check)];
    let mut cluster = TracedCluster::running(1, "", "", &hooks);
    cluster.group("web", policy);
    let preflight = "[ -z \"$ROLLCALL_PHASE\" ] || [ -e $SHARED/unlocked ] || exit 75";
    cluster.release("web", 2, "", &[("preflight", preflight)]);
    let id = cluster.start("web", 2);
    cluster.until("ready_timeout passes", |cluster| !cluster.events("step_forced").is_empty());
    assert_eq!(steps(&cluster.status(&id), "phase"), ["preparing"]);
    cluster.touch("unlocked");
    cluster.until_status(&id, "succeeded");
    let trace = cluster.trace("");
    let place = |pattern| trace.iter().position(|line| line.contains(pattern)).unwrap();
    assert!(place("fresh") < place("pre-stop"), "{trace:#?}");
}

#[test]
fn last_line_of_a_waiting_hook_is_shown_until_the_hook_is_skipped() {
    for hook in ["drain", "ready-to-update"] {
        let mut cluster = TracedCluster::running(1, "", "", &[(hook, "echo checking; echo 3 clients left; exit 75")]);
        cluster.release("web", 2, "", &[]);
        let id = cluster.start("web", 2);
        cluster
            .until("status shows the line", |cluster| steps(&cluster.status(&id), "hook_says") == ["3 clients left"]);
        assert_mentions(&cluster.cli(&format!("rollout status {id}")), &["3 clients left"]);
        let explanations = [cluster.explain(&id), cluster.explain("node-1")];

        cluster.cli(&format!("rollout retry {id} --skip-drain"));
        assert!(steps(&cluster.until_status(&id, "succeeded"), "hook_says")[0].is_null());
        explanations.iter().for_each(|text| assert_mentions(text, &["3 clients left", "--skip-drain"]));
    }
}

#[test]
#[ignore = "needs root"]
fn healthy_deadline_names_a_disk_that_was_full() {
    if passes_in_own_process(healthy_deadline_names_a_disk_that_was_full) {
        return;
    }
    live_apart().unwrap();
    assert!(Command::new("ip").args(["link", "set", "lo", "up"]).status().unwrap().success());
    let folder = tempfile::tempdir().unwrap();
    let mut disk = PoweredDisk::new(folder.path().join("disk"), Durability::Journaled);
    disk.power_on().unwrap();
    let mut cluster = TracedCluster::new();
    cluster.group("web", "min_healthy_time = '19900ms'\nhealthy_deadline = '20s'");
    cluster.add_machine(&["web"], &format!("mount --bind {} data", disk.place().display()));
    // The first process ends, and the agent must journal the second.
    let run = "[ -e $SHARED/full ] && exec sleep 1000; echo awaits the disk >> $SHARED/trace; \
               until [ -e $SHARED/full ]; do sleep 0.05; done";
    cluster.release("web", 1, "", &[("run", run), ("health-check", "test -e $SHARED/freed")]);
    let id = cluster.start("web", 1);
    cluster.until("the step verifies", |cluster| steps(&cluster.status(&id), "phase") == ["verifying"]);
    cluster.until_traced("awaits the disk");
    disk.ailment().set(Some(Illness::FullDisk));
    cluster.touch("full");
    cluster.until_explained(&id, "is full");
    disk.ailment().set(None);
    cluster.touch("freed");
    let failure = steps(&cluster.until_status(&id, "paused"), "failure").remove(0);
    assert_mentions(&failure.to_string(), &["healthy_deadline", "The disk at"]);
}

#[test]
#[ignore = "needs root"]
fn explain_names_a_disk_that_fills_up_during_a_step() {
    let mut cluster = TracedCluster::new();
    cluster.group("web", "");
    cluster.add_machine(&["web"], "mount -t tmpfs -o size=2m tmpfs data");
    // The failure record carries the hook's output, so the journal needs a new block for it.
    let install = "[ -e $SHARED/freed ] && exit 0; until [ -e $SHARED/full ]; do sleep 0.05; done; seq 2000; exit 1";
    cluster.release("web", 1, "", &[("install", install)]);
    let id = cluster.start("web", 1);
    cluster.until("install runs", |cluster| !cluster.trace("install").is_empty());
    let pid = cluster.agent(1).id().unwrap();
    let filler = format!("/proc/{pid}/root{}", cluster.path("node-1/data/filler").display());
    let mut file = File::create(&filler).unwrap();
    while file.write_all(&[0; 4096]).is_ok() {}
    drop(file);
    cluster.touch("full");
    cluster.until("explain names the disk", |cluster| cluster.explain(&id).contains("is full"));

    fs::remove_file(filler).unwrap();
    cluster.touch("freed");
    cluster.until_status(&id, "paused");
    cluster.cli(&format!("rollout retry {id}"));
    assert!(steps(&cluster.until_status(&id, "succeeded"), "hook_says")[0].is_null());
}

#[test]
fn repeated_fetch_failure_is_reported_once() {
    let mut cluster = TracedCluster::running(1, "", "", &[]);
    let archive = cluster.path("depot").join(format!("{}.tar.gz", ident("web", 2)));
    fs::create_dir_all(archive.parent().unwrap()).unwrap();
    fs::write(&archive, "not an archive").unwrap();
    let id = cluster.start("web", 2);
    cluster.until("the first failure", |cluster| !cluster.events("prefetch_failed").is_empty());
    // Each try creates a temporary folder here.
    let last_try =
        |cluster: &TracedCluster| fs::metadata(cluster.path("node-1/data/pkgs/.new")).unwrap().modified().unwrap();
    for _ in 0..2 {
        let before = last_try(&cluster);
        cluster.until("another try", |cluster| last_try(cluster) > before);
    }
    assert_eq!(cluster.events("prefetch_failed").len(), 1);
    assert_eq!(fs::read_to_string(cluster.path("node-1/log")).unwrap().matches("is not ready").count(), 1);
    assert_eq!(steps(&cluster.status(&id), "attempt"), [0]);
}
