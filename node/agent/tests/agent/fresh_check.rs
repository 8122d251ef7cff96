//! The health check between the drain and the request for commit point B.

use rollcall_proto::v1::report::Kind as Reported;
use rollcall_proto::v1::step_report::Event;
use rollcall_proto::v1::{Go, Health, ServiceStatus};

use crate::support::{Agent, Coordinator, Machine, Package, Said, eventually};

/// Once the service is drained, its check waits for the gate `check`, and then fails as a primary.
const CHECK: &str = "[ -e $GATES/drained ] || exit 0\n\
                     touch $GATES/checking\n\
                     while [ ! -e $GATES/check ]; do sleep 0.02; done\n\
                     echo status primary=true; exit 2";

/// Takes a step through its drain.
async fn drained() -> (Machine, Coordinator, Agent) {
    let old = Package::new(1).hook("health-check", CHECK).hook("drain", "touch $GATES/drained");
    let machine = Machine::with(&[old, Package::new(2)]);
    let coordinator = Coordinator::start().await;
    let agent = machine.start(&coordinator);
    coordinator.run_step(1, None, 10).await;
    coordinator.order_step_up_to(2, Some(1), 20, Go::Drain);
    eventually("a check after the drain", || machine.path().join("gates/checking").exists().then_some(())).await;
    (machine, coordinator, agent)
}

/// The last status that was reported before the step's first request for commit point B, if it has asked.
fn status_at_b(said: &Said) -> Option<&ServiceStatus> {
    let mut last = None;
    for report in &said.reports {
        match &report.kind {
            Some(Reported::Status(status)) => last = Some(status),
            Some(Reported::Step(step)) if step.fence == 20 && matches!(step.event, Some(Event::Drained(_))) => {
                return last;
            }
            _ => {}
        }
    }
    None
}

async fn finish_with_fresh_status(machine: &Machine, coordinator: &Coordinator) {
    machine.open("check");
    let said = coordinator.until("the request for B", |said| status_at_b(said).is_some()).await;
    let status = status_at_b(&said).unwrap();
    assert_eq!((status.primary, status.health()), (true, Health::Critical));
    coordinator.drive(true);
    coordinator.until_finished(20).await;
    assert_eq!(machine.starts("drain", 1), 1);
}

#[tokio::test]
async fn request_for_b_follows_a_check_of_the_drained_service_even_if_that_fails() {
    let (machine, coordinator, _agent) = drained().await;
    finish_with_fresh_status(&machine, &coordinator).await;
}

#[tokio::test]
async fn restarted_agent_checks_again_before_it_asks_for_b() {
    let (machine, coordinator, agent) = drained().await;
    // The check can also be a periodic one that began before the drain was journalled.
    eventually("the end of the drain", || machine.log().contains("Ended { phase: Draining }").then_some(())).await;
    agent.kill();
    let _agent = machine.start(&coordinator);
    finish_with_fresh_status(&machine, &coordinator).await;
}
