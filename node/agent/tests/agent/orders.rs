//! Stale, withdrawn, replaced and undelivered orders.

use rollcall_proto::v1::Go;
use rollcall_proto::v1::report::Kind as Reported;

use crate::support::{Coordinator, Machine, Package, eventually, ident, step};

async fn running(old: Package, new: Package) -> (Machine, Coordinator, crate::support::Agent) {
    let machine = Machine::with(&[old, new]);
    let coordinator = Coordinator::start().await;
    let agent = machine.start(&coordinator);
    coordinator.run_step(1, None, 10).await;
    coordinator.drive(false);
    (machine, coordinator, agent)
}

async fn until_logged(machine: &Machine, text: &str) {
    eventually(text, || machine.log().contains(text).then_some(())).await;
}

/// Waits until the agent has received the current orders.
async fn until_orders_received(machine: &Machine, coordinator: &Coordinator) {
    until_logged(machine, &format!("orders revision={}\n", coordinator.revision())).await;
}

#[tokio::test]
async fn a_lower_fence_is_refused() {
    let (machine, coordinator, agent) = running(Package::new(1), Package::new(2)).await;
    coordinator.order_step(2, Some(1), 9, Go::Replace);
    until_logged(&machine, "is below 10").await;
    // A restarted agent reads the fence from disk and refuses too.
    agent.kill();
    let _agent = machine.start(&coordinator);
    coordinator.until("the second hello", |said| said.hellos.len() >= 2).await;
    eventually("the refusal again", || (machine.log().matches("is below 10").count() >= 2).then_some(())).await;
    assert_eq!(machine.starts("ready-to-update", 1), 0);
    assert_eq!(coordinator.said().events().len(), 7);
}

#[tokio::test]
async fn a_step_that_vanishes_before_the_stop_is_undone() {
    let (machine, coordinator, _agent) = running(Package::new(1), Package::new(2)).await;
    coordinator.order_step(2, Some(1), 20, Go::Drain);
    coordinator.until_event("drained", 2).await;
    coordinator.order(|orders| orders.step = None);
    machine.until_started("undrain", 1, 2).await;
    until_logged(&machine, "ending=Withdrawn").await;
    assert_eq!((machine.starts("pre-stop", 1), machine.starts("run", 1)), (0, 1));
    // If the coordinator still orders a turn back, the agent confirms it.
    coordinator.order_step(2, Some(1), 20, Go::TurnBack);
    coordinator.until_event("turned_back", 1).await;
    // The node accepts the next grant.
    coordinator.run_step(2, Some(1), 30).await;
}

#[tokio::test]
async fn a_higher_fence_takes_over_at_the_next_boundary() {
    let (machine, coordinator, _agent) = running(Package::new(1), Package::new(2).gate("install")).await;
    coordinator.order_step_up_to(2, Some(1), 20, Go::Replace);
    machine.until_started("install", 2, 1).await;
    coordinator.drive(true);
    coordinator.order(|orders| orders.step = Some(step(1, Some(2), 21, Go::Prepare)));
    until_orders_received(&machine, &coordinator).await;
    machine.open("install");
    let said = coordinator.until_finished(21).await;
    assert_eq!(said.status().unwrap().release, ident(1));
    assert_eq!((machine.starts("run", 2), machine.starts("install", 1)), (0, 1));
}

#[tokio::test]
async fn a_service_that_is_not_ready_is_asked_again() {
    let asked = "[ -e $GATES/ready ] || exit 75";
    let (machine, coordinator, _agent) = running(Package::new(1).hook("ready-to-update", asked), Package::new(2)).await;
    coordinator.order_step(2, Some(1), 20, Go::Prepare);
    machine.until_started("ready-to-update", 1, 3).await;
    assert_eq!(coordinator.said().events().last(), Some(&"accepted"));
    machine.open("ready");
    coordinator.until_event("prepared", 2).await;
}

#[tokio::test]
async fn waiting_drain_can_be_forced() {
    let (machine, coordinator, _agent) = running(Package::new(1).hook("drain", "exit 75"), Package::new(2)).await;
    coordinator.order_step(2, Some(1), 20, Go::Drain);
    machine.until_started("drain", 1, 2).await;
    coordinator.drive(true);
    coordinator.go(Go::Replace);
    coordinator.until_finished(20).await;
}

#[tokio::test]
async fn running_drain_is_killed_only_after_its_timeout() {
    let old = Package::new(1).hook("drain", "trap 'exit 0' TERM; while :; do sleep 0.1; done");
    let (machine, coordinator, _agent) = running(old, Package::new(2)).await;
    coordinator.order_step(2, Some(1), 20, Go::Drain);
    machine.until_started("drain", 1, 1).await;
    coordinator.go(Go::TurnBack);
    until_orders_received(&machine, &coordinator).await;
    assert!(!coordinator.said().events().contains(&"turned_back"), "{:?}", coordinator.said().events());
    coordinator.order(|orders| orders.step.as_mut().unwrap().cut_drain = true);
    coordinator.until_event("turned_back", 1).await;
    assert_eq!((machine.starts("drain", 1), machine.starts("undrain", 1)), (1, 2));
}

#[tokio::test]
async fn ready_to_update_is_killed_when_its_step_ends() {
    let old = Package::new(1).hook("ready-to-update", "sleep 600");
    let (machine, coordinator, _agent) = running(old, Package::new(2)).await;
    coordinator.order_step(2, Some(1), 20, Go::Prepare);
    machine.until_started("ready-to-update", 1, 1).await;
    coordinator.order(|orders| orders.step = None);
    coordinator.order_step(2, Some(1), 30, Go::Prepare);
    machine.until_started("ready-to-update", 1, 2).await;
}

#[tokio::test]
async fn unacknowledged_reports_are_resent() {
    let (machine, coordinator, agent) = running(Package::new(1), Package::new(2)).await;
    coordinator.mute(true);
    coordinator.order_step_up_to(2, Some(1), 20, Go::Drain);
    coordinator.until_event("drained", 2).await;
    // The same agent repeats the reports in a new session.
    coordinator.stop().await;
    coordinator.restart().await;
    coordinator.until_event("drained", 3).await;
    let numbers = |said: crate::support::Said| -> Vec<u64> {
        let steps = said.reports.iter().filter(|report| matches!(report.kind, Some(Reported::Step(_))));
        steps.map(|report| report.number).collect()
    };
    let sent = numbers(coordinator.said());
    let (first, again) = sent[7..].split_at(3);
    assert_eq!(first, again, "in the same order, under the same numbers");
    // A restarted agent repeats them from its journal, except those that were acknowledged.
    agent.kill();
    coordinator.mute(false);
    let agent = machine.start(&coordinator);
    coordinator.until_event("drained", 4).await;
    until_logged(&machine, "fence=20 milestone=3").await;
    agent.kill();
    let before = coordinator.said().events().len();
    let _agent = machine.start(&coordinator);
    coordinator.drive(true);
    let said = coordinator.until_finished(20).await;
    assert!(!said.events()[before..].contains(&"accepted"), "{:?}", said.events());
    assert_eq!((machine.starts("drain", 1), machine.starts("ready-to-update", 1)), (1, 1));
}

#[tokio::test]
async fn another_endpoint_is_tried_when_one_fails() {
    let machine = Machine::with(&[Package::new(1)]);
    let coordinator = Coordinator::start().await;
    let dead = crate::support::reserve_port().to_string();
    let _agent = machine.start_with(&[dead, coordinator.address()]);
    coordinator.run_step(1, None, 10).await;
}

#[tokio::test]
async fn permanent_refusal_is_logged_and_retried_slowly() {
    let machine = Machine::with(&[Package::new(1)]);
    let coordinator = Coordinator::start().await;
    coordinator.refuse("identity_in_use", false);
    let _agent = machine.start(&coordinator);
    until_logged(&machine, "identity_in_use").await;
    assert_eq!(coordinator.said().hellos.len(), 1);
}

#[tokio::test]
async fn agent_keeps_its_service_and_waits_while_the_cluster_is_below_level_9() {
    let (machine, coordinator, _agent) = running(Package::new(1), Package::new(2)).await;
    let pid = machine.recorded_pid();
    coordinator.stop().await;
    coordinator.set_level(8);
    coordinator.drive(true);
    coordinator.order_step(2, Some(1), 20, Go::Prepare);
    let before = coordinator.said();
    coordinator.restart().await;

    let has_acted = |said: &crate::support::Said| said.hellos.len() > before.hellos.len();
    let said = coordinator
        .until("three attempts", |said| said.status_count >= before.status_count + 3 || has_acted(said))
        .await;
    assert!(!has_acted(&said), "it has opened a session");
    assert_eq!(machine.recorded_pid(), pid);
    assert_eq!(machine.starts("pre-stop", 1), 0);
    let message = "the cluster is at feature level 8, and this agent needs level 9. Upgrade the peers";
    assert_eq!(machine.log().matches(message).count(), 1, "{}", machine.log());

    coordinator.set_level(9);
    coordinator.until_finished(20).await;
}

#[tokio::test]
async fn stale_hello_is_retried_at_once() {
    let machine = Machine::with(&[Package::new(1)]);
    let coordinator = Coordinator::start().await;
    coordinator.know_something_newer(41);
    let _agent = machine.start(&coordinator);
    coordinator.run_step(1, None, 10).await;
    let named: Vec<u64> = coordinator.said().hellos.iter().map(|hello| hello.last_epoch).collect();
    assert_eq!(named, [0, 41]);
}

#[tokio::test]
async fn copied_data_folder_reports_the_same_id_with_another_locus() {
    let (machine, coordinator, agent) = running(Package::new(1), Package::new(2)).await;
    agent.kill();
    let copy = Machine::with(&[Package::new(1)]);
    let status = std::process::Command::new("cp").arg("-a").arg(machine.data()).arg(copy.path()).status().unwrap();
    assert!(status.success());
    let _agent = copy.start(&coordinator);
    let said = coordinator.until("the second hello", |said| said.hellos.len() >= 2).await;
    assert_eq!(said.hellos[0].node_id, said.hellos[1].node_id);
    assert_ne!(said.hellos[0].identity_locus, said.hellos[1].identity_locus);
}

#[tokio::test]
async fn fetch_result_is_reported_once_per_session() {
    let (_machine, coordinator, _agent) = running(Package::new(1), Package::new(2)).await;
    let told = |said: &crate::support::Said| {
        let fetched = said.reports.iter().filter(|it| matches!(it.kind, Some(Reported::Prefetch(_))));
        fetched.count()
    };
    coordinator.order(|orders| orders.prefetch = ident(2));
    coordinator.until("it is told", |said| told(said) == 1).await;
    // The orders change with each phase, but the release to fetch does not.
    coordinator.run_step(2, Some(1), 20).await;
    assert_eq!(told(&coordinator.said()), 1);
    // Another peer or cluster may not have received the report.
    coordinator.stop().await;
    coordinator.restart().await;
    coordinator.until("it is told again", |said| told(said) == 2).await;
}

#[tokio::test]
async fn orphaned_ready_to_update_is_killed_when_its_step_ends() {
    let (machine, coordinator, agent) = running(Package::new(1).gate("ready-to-update"), Package::new(2)).await;
    coordinator.order_step_up_to(2, Some(1), 20, Go::Prepare);
    machine.until_started("ready-to-update", 1, 1).await;
    agent.kill();
    coordinator.order(|orders| orders.step = None);
    let _agent = machine.start(&coordinator);
    until_logged(&machine, "ending=Withdrawn").await;
    // A surviving hook would now finish and record that.
    machine.open("ready-to-update");
    coordinator.drive(true);
    coordinator.run_step(2, Some(1), 30).await;
    let answered: Vec<String> = machine.witness().into_iter().filter(|line| line.starts_with("end ready")).collect();
    assert_eq!(answered, ["end ready-to-update preparing 1 30 1"]);
}
