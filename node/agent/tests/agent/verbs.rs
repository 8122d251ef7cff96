//! Operator commands on a running step: turning it back, forcing it, and revoking its grant.

use std::fs;

use rollcall_node::host::process::read_stat;
use rollcall_proto::v1::{Go, Health};

use crate::support::{Agent, Coordinator, Machine, Package, eventually, ident, step};

async fn running(old: Package, new: Package) -> (Machine, Coordinator, Agent) {
    let machine = Machine::with(&[old, new]);
    let coordinator = Coordinator::start().await;
    let agent = machine.start(&coordinator);
    coordinator.run_step(1, None, 10).await;
    coordinator.drive(false);
    (machine, coordinator, agent)
}

/// Starts a step to version 2 that blocks in `hook`, after commit point B, until the gate opens.
async fn inside(hook: &str) -> (Machine, Coordinator, Agent) {
    let (machine, coordinator, agent) = running(Package::new(1), Package::new(2).gate(hook)).await;
    coordinator.order_step_up_to(2, Some(1), 20, Go::Replace);
    machine.until_started(hook, 2, 1).await;
    (machine, coordinator, agent)
}

async fn until_logged(machine: &Machine, text: &str) {
    eventually(text, || machine.log().contains(text).then_some(())).await;
}

/// Waits until the agent has received the current orders.
async fn until_orders_received(machine: &Machine, coordinator: &Coordinator) {
    until_logged(machine, &format!("orders revision={}\n", coordinator.revision())).await;
}

async fn turn_back(machine: &Machine, coordinator: &Coordinator) {
    coordinator.go(Go::TurnBack);
    until_logged(machine, "ends at its next boundary, by order ending=TurnedBack").await;
}

async fn withdraw(machine: &Machine, coordinator: &Coordinator) {
    coordinator.order(|orders| orders.step = None);
    until_logged(machine, "ends at its next boundary, by order ending=Withdrawn").await;
}

/// Asserts that the step started neither release and reported the service as down.
async fn check_left_down(machine: &Machine, coordinator: &Coordinator, release: u32) {
    let is_down = |said: &crate::support::Said| {
        said.status().is_some_and(|status| {
            status.release == ident(release) && status.instance.is_none() && status.health() == Health::Critical
        })
    };
    coordinator.until("a service that is down", is_down).await;
    assert_eq!((machine.starts("run", 1), machine.starts("run", 2)), (1, 0));
}

/// A release whose hooks record their environment.
fn recording_environment(version: u32) -> Package {
    let body = "echo \"because $ROLLCALL_REASON $ROLLCALL_FROM $ROLLCALL_TO\" >> $WITNESS";
    Package::new(version).hook("init", body)
}

#[tokio::test]
async fn turned_back_after_the_stop_the_service_waits_for_its_next_step() {
    let (machine, coordinator, agent) = running(recording_environment(1), Package::new(2).gate("install")).await;
    coordinator.order_step_up_to(2, Some(1), 20, Go::Replace);
    machine.until_started("install", 2, 1).await;
    turn_back(&machine, &coordinator).await;
    machine.open("install");
    let said = coordinator.until_event("turned_back", 1).await;
    // The running hook finished, and that is reported too.
    assert!(said.events().ends_with(&["stopped", "installed", "turned_back"]), "{:?}", said.events());
    check_left_down(&machine, &coordinator, 1).await;
    assert_eq!((machine.starts("undrain", 1), machine.starts("init", 2)), (2, 0));

    assert_eq!(coordinator.said().events().iter().filter(|event| **event == "turned_back").count(), 1);

    // A restarted agent starts nothing either.
    agent.kill();
    let _agent = machine.start(&coordinator);
    coordinator.until("the second hello", |said| said.hellos.len() >= 2).await;
    until_logged(&machine, "left down").await;
    check_left_down(&machine, &coordinator, 1).await;

    // The rollback starts the old release, which is still installed.
    fs::remove_dir_all(machine.depot()).unwrap();
    coordinator.drive(true);
    let mut back = step(1, Some(1), 30, Go::Prepare);
    back.reason = "rollback".to_owned();
    coordinator.order(|orders| orders.step = Some(back));
    coordinator.until_finished(30).await;
    assert_eq!((machine.starts("install", 1), machine.starts("run", 1)), (1, 2));
    let because: Vec<String> = machine.witness().into_iter().filter(|line| line.starts_with("because")).collect();
    assert_eq!(because, [format!("because update  {0}", ident(1)), format!("because rollback {0} {0}", ident(1))]);
}

#[tokio::test]
async fn turn_back_survives_a_restart_without_a_coordinator() {
    let (machine, coordinator, agent) = inside("install").await;
    turn_back(&machine, &coordinator).await;
    agent.kill();
    coordinator.stop().await;
    let _agent = machine.start(&coordinator);
    machine.open("install");
    until_logged(&machine, "ending=TurnedBack timings").await;
    coordinator.restart().await;
    coordinator.until_event("turned_back", 1).await;
    check_left_down(&machine, &coordinator, 1).await;
    assert_eq!(machine.starts("install", 2), 1);
}

#[tokio::test]
async fn a_machine_whose_step_is_turned_back_is_not_rebooted() {
    let install = "while [ ! -e $GATES/install ]; do sleep 0.02; done; exit 35";
    let machine = Machine::with(&[Package::new(1), Package::new(2).hook("install", install)])
        .config("reboot_command = [\"/bin/sh\", \"-c\", \"echo begin reboot >> $WITNESS\"]\n");
    let coordinator = Coordinator::start().await;
    let _agent = machine.start(&coordinator);
    coordinator.run_step(1, None, 10).await;
    coordinator.order_step_up_to(2, Some(1), 20, Go::Replace);
    machine.until_started("install", 2, 1).await;
    turn_back(&machine, &coordinator).await;
    machine.open("install");
    coordinator.until_event("turned_back", 1).await;
    check_left_down(&machine, &coordinator, 1).await;
    assert!(!machine.witness().contains(&"begin reboot".to_owned()));
}

#[tokio::test]
async fn late_turn_back_is_ignored() {
    let (machine, coordinator, _agent) = running(Package::new(1), Package::new(2)).await;
    coordinator.order_step_up_to(2, Some(1), 20, Go::Replace);
    coordinator.until_event("started", 2).await;
    coordinator.go(Go::TurnBack);
    until_orders_received(&machine, &coordinator).await;
    coordinator.until("version 2 to be healthy", |said| said.is_healthy(2)).await;
    coordinator.go(Go::Finish);
    coordinator.until_finished(20).await;
}

/// A hook that never ends, with a child.
fn hanging(hook: &str) -> Package {
    Package::new(1).hook(hook, "sleep 1000 & echo $! > child; wait")
}

async fn child_of(machine: &Machine) -> u32 {
    let pid = || fs::read_to_string(machine.service().join("child")).ok()?.trim().parse().ok();
    eventually("the hook's child", pid).await
}

/// `hook` hangs in version 1 and the coordinator forces the step, optionally across an agent crash.
async fn forced_past(hook: &str, at: Go, next: Go, dies: bool) {
    let (machine, coordinator, mut agent) = running(hanging(hook), Package::new(2)).await;
    coordinator.order_step_up_to(2, Some(1), 20, at);
    machine.until_started(hook, 1, 1).await;
    let child = child_of(&machine).await;
    if dies {
        agent.kill();
        coordinator.go(next);
        agent = machine.start(&coordinator);
    } else {
        coordinator.go(next);
    }
    let is_gone = || read_stat(child).is_none_or(|stat| stat.is_zombie).then_some(());
    eventually("the end of the hook's child", is_gone).await;
    coordinator.drive(true);
    coordinator.until_finished(20).await;
    assert_eq!(machine.starts(hook, 1), 1);
    assert!(machine.log().contains("forced: continuing without the hook"), "the journal has it as forced");
    for (later, version) in [("drain", 1), ("pre-stop", 1), ("post-stop", 1), ("install", 2), ("undrain", 2)] {
        assert_eq!(machine.starts(later, version), 1, "starts of {later}");
    }
    drop(agent);
}

#[tokio::test]
async fn a_service_that_is_never_ready_is_forced() {
    forced_past("ready-to-update", Go::Prepare, Go::Drain, false).await;
}

#[tokio::test]
async fn a_service_that_is_never_ready_is_forced_after_a_crash() {
    forced_past("ready-to-update", Go::Prepare, Go::Drain, true).await;
}

#[tokio::test]
async fn a_drain_that_never_ends_is_forced() {
    forced_past("drain", Go::Drain, Go::Replace, false).await;
}

#[tokio::test]
async fn a_drain_that_never_ends_is_forced_after_a_crash() {
    forced_past("drain", Go::Drain, Go::Replace, true).await;
}

#[tokio::test]
async fn order_to_skip_ends_a_running_hook_also_after_a_crash() {
    for (hook, dies) in [("ready-to-update", false), ("drain", false), ("drain", true)] {
        let old = hanging(hook).manifest("[hooks.drain]\nrerun = \"fail\"\n");
        let (machine, coordinator, mut agent) = running(old, Package::new(2)).await;
        coordinator.drive(true);
        coordinator.order_step(2, Some(1), 20, Go::Prepare);
        let child = child_of(&machine).await;
        if dies {
            agent.kill();
            agent = machine.start(&coordinator);
        }
        coordinator.order(|orders| orders.step.as_mut().unwrap().skip_hooks = true);
        coordinator.until_finished(20).await;
        eventually("the end of the child", || read_stat(child).is_none_or(|stat| stat.is_zombie).then_some(())).await;
        assert_eq!(machine.starts(hook, 1), 1);
        drop(agent);
    }
}

#[tokio::test]
async fn nothing_starts_when_the_grant_is_lost_after_the_stop() {
    for (hook, release) in [("install", 1), ("init", 2)] {
        let (machine, coordinator, agent) = inside(hook).await;
        withdraw(&machine, &coordinator).await;
        machine.open(hook);
        until_logged(&machine, "ending=Withdrawn timings").await;
        check_left_down(&machine, &coordinator, release).await;
        // Without a grant, even `undrain` does not run.
        assert_eq!(machine.starts("undrain", 1) + machine.starts("undrain", 2), 1);
        agent.kill();
        let _agent = machine.start(&coordinator);
        coordinator.until("the second hello", |said| said.hellos.len() >= 2).await;
        until_logged(&machine, "left down").await;
        check_left_down(&machine, &coordinator, release).await;
        // The next grant brings it up.
        coordinator.run_step(2, Some(1), 30).await;
        assert_eq!(machine.starts("run", 2), 1);
    }
}

#[tokio::test]
async fn stale_orders_do_not_revoke_a_grant() {
    let (machine, coordinator, agent) = inside("install").await;
    agent.kill();
    // A lagging peer does not know the grant and orders no step.
    let ordered = coordinator.orders().step;
    coordinator.order_of_the_past(19, |orders| orders.step = None);
    let _agent = machine.start(&coordinator);
    until_orders_received(&machine, &coordinator).await;
    machine.open("install");
    machine.until_started("run", 2, 1).await;
    coordinator.order(|orders| orders.step = ordered);
    // Drive the step from the reports so far and from later ones.
    coordinator.drive(true);
    coordinator.until_finished(20).await;
}
