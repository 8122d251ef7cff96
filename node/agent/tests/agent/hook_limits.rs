//! Misbehaving hooks and services: waits are bounded, roles are kept, and stop hooks run only for a process.

use std::fs;
use std::path::Path;

use rollcall_node::host::process::read_stat;
use rollcall_proto::v1::step_report::Event;
use rollcall_proto::v1::{Go, Health};

use crate::support::dead_mount::DeadMount;
use crate::support::{Agent, Coordinator, Machine, Package, Said, eventually};

async fn running(packages: &[Package]) -> (Machine, Coordinator, Agent) {
    let machine = Machine::with(packages);
    let coordinator = Coordinator::start().await;
    let agent = machine.start(&coordinator);
    coordinator.run_step(1, None, 10).await;
    (machine, coordinator, agent)
}

/// A release whose hook records each start and accesses a path that the test chooses.
fn looking(hook: &str) -> Package {
    let body = format!("echo x >> {hook}-starts; [ ! -e $GATES/look ] || stat $(cat $GATES/look)");
    Package::new(1).hook(hook, &body).manifest(&format!("[hooks.{hook}]\ntimeout = \"300ms\"\n"))
}

fn look_at(machine: &Machine, path: &Path) {
    let next = machine.path().join("look");
    fs::write(&next, path.display().to_string()).unwrap();
    fs::rename(next, machine.path().join("gates/look")).unwrap();
}

fn starts(machine: &Machine, hook: &str) -> usize {
    fs::read_to_string(machine.service().join(format!("{hook}-starts"))).unwrap_or_default().lines().count()
}

#[tokio::test]
#[ignore = "needs root"]
async fn unkillable_health_check_gives_unknown_health_and_is_not_started_twice() {
    let (machine, coordinator, agent) = running(&[looking("health-check")]).await;
    let mount = DeadMount::new(&machine.path().join("mount"));
    look_at(&machine, &machine.path().join("mount"));
    let is_unknown = |said: &Said| {
        let status = said.status().unwrap();
        status.health() == Health::Unknown && status.health_detail.contains("is still there")
    };
    let said = coordinator.until("the health to be unknown", is_unknown).await;
    let detail = &said.status().unwrap().health_detail;
    assert!(detail.starts_with("health-check did not end within 300ms"), "{detail}");
    // Further samples start no second check.
    let before = starts(&machine, "health-check");
    let looks = || machine.log().matches("hook=\"health-check\"").count();
    let enough = looks() + 3;
    eventually("some more looks", || (looks() >= enough).then_some(())).await;
    assert_eq!(starts(&machine, "health-check"), before);
    assert!(is_unknown(&coordinator.said()));
    // A restarted agent starts none either.
    agent.kill();
    let reports = coordinator.said().reports.len();
    let _agent = machine.start(&coordinator);
    coordinator.until("a word of the next agent", |said| said.reports.len() > reports && is_unknown(said)).await;
    assert_eq!(starts(&machine, "health-check"), before);
    // The server is back.
    fs::remove_file(machine.path().join("gates/look")).unwrap();
    drop(mount);
    coordinator.until("the service to be healthy", |said| said.is_healthy(1)).await;
    assert!(starts(&machine, "health-check") > before);
}

#[tokio::test]
#[ignore = "needs root"]
async fn unkillable_drain_times_out_and_is_not_started_twice() {
    let (machine, coordinator, _agent) = running(&[looking("drain"), Package::new(2)]).await;
    let mount = DeadMount::new(&machine.path().join("mount"));
    look_at(&machine, &machine.path().join("mount"));
    for (fence, failures) in [(20, 1), (30, 2)] {
        coordinator.order_step(2, Some(1), fence, Go::Prepare);
        let said = coordinator.until_event("failed", failures).await;
        let Some(Event::Failed(failed)) = said.step_events().last() else { panic!("failed") };
        assert_eq!(failed.reason, "hook_timeout");
        assert!(failed.output.contains("is still there"), "{}", failed.output);
        assert_eq!(starts(&machine, "drain"), 1);
    }
    drop(mount);
    eventually("the end of the hook", || machine.log().contains("the stuck process has exited").then_some(())).await;
    coordinator.run_step(2, Some(1), 40).await;
    assert_eq!(starts(&machine, "drain"), 2);
}

#[tokio::test]
async fn post_stop_does_not_run_again_for_a_service_that_was_left_down() {
    let (machine, coordinator, _agent) = running(&[Package::new(1), Package::new(2).gate("install")]).await;
    coordinator.order_step_up_to(2, Some(1), 20, Go::Replace);
    machine.until_started("install", 2, 1).await;
    coordinator.go(Go::TurnBack);
    let is_heard = || machine.log().contains("by order ending=TurnedBack").then_some(());
    eventually("the turn to be heard", is_heard).await;
    machine.open("install");
    coordinator.until_event("turned_back", 1).await;
    coordinator.run_step(2, Some(1), 30).await;
    assert_eq!((machine.starts("pre-stop", 1), machine.starts("post-stop", 1)), (1, 1));
}

/// The process exits while the agent is down, and the release has no `pre-stop` to leave a journal record.
#[tokio::test]
async fn post_stop_runs_though_the_agent_died_before_the_process() {
    let trap = "trap 'echo told >> $WITNESS; while [ ! -e $GATES/end ]; do sleep 0.02; done; exit 0' TERM";
    let old = Package::new(1)
        .without("pre-stop")
        .service(trap, "while :; do sleep 0.05; done")
        .manifest("[service]\nstop_timeout = \"1h\"\n");
    let (machine, coordinator, agent) = running(&[old, Package::new(2)]).await;
    let pid = machine.recorded_pid().unwrap();
    coordinator.order_step(2, Some(1), 20, Go::Prepare);
    eventually("the signal", || machine.witness().contains(&"told".to_owned()).then_some(())).await;
    agent.kill();
    machine.open("end");
    eventually("the old process's end", || read_stat(pid).is_none_or(|stat| stat.is_zombie).then_some(())).await;
    let _agent = machine.start(&coordinator);
    coordinator.until_finished(20).await;
    assert_eq!(machine.starts("post-stop", 1), 1);
}

#[tokio::test]
async fn unreadable_status_file_is_reported_and_keeps_the_role() {
    let (machine, coordinator, _agent) = running(&[Package::new(1).hook("suitability", "echo 100.0")]).await;
    let say = |text: &str| fs::write(machine.service().join("status.toml"), text).unwrap();
    say("primary = True\n");
    let said = coordinator.until("the role", |said| said.status().unwrap().primary).await;
    assert_eq!((said.status().unwrap().priority, said.status().unwrap().health()), (Some(100), Health::Healthy));
    say("primary = ye\n");
    let is_named = |said: &Said| said.status().unwrap().health_detail.contains("status.toml: primary is ye");
    let said = coordinator.until("a word on the file", is_named).await;
    assert!(said.status().unwrap().primary && said.status().unwrap().health() == Health::Healthy);
    say("{\"primary\": false}");
    coordinator.until("the end of the role", |said| !said.status().unwrap().primary).await;
}

#[tokio::test]
async fn post_stop_runs_for_a_service_that_crashed_before_the_stop() {
    let crashing = Package::new(1)
        .hook("run", "until [ -e $GATES/crash ]; do sleep 0.02; done")
        .hook("init", "[ ! -e $GATES/crash ] || exit 1");
    let machine = Machine::with(&[crashing, Package::new(2)]);
    let coordinator = Coordinator::start().await;
    let _agent = machine.start(&coordinator);
    coordinator.run_step(1, None, 10).await;
    machine.open("crash");
    coordinator.until("the crash", |said| said.status().unwrap().instance.is_none()).await;
    coordinator.run_step(2, Some(1), 20).await;
    assert_eq!((machine.starts("pre-stop", 1), machine.starts("post-stop", 1)), (0, 1));
}
