//! The new release's `preflight` hook runs while the old release is still undisturbed.

use rollcall_proto::v1::step_report::Event;
use rollcall_proto::v1::{Go, StepOrder};

use crate::support::{Coordinator, Machine, Package, step};

#[tokio::test]
async fn preflight_delays_or_fails_a_step_before_the_drain() {
    let preflight = "[ -e $GATES/unlocked ] || { echo apt is locked; exit 75; }\n\
                     [ -e $GATES/online ] || { echo apt is offline; exit 1; }";
    let machine = Machine::with(&[Package::new(1), Package::new(2).hook("preflight", preflight)]);
    let coordinator = Coordinator::start().await;
    let _agent = machine.start(&coordinator);
    coordinator.run_step(1, None, 10).await;
    coordinator.order_step(2, Some(1), 20, Go::Prepare);
    coordinator.until("the wait", |said| said.status().unwrap().hook_says.ends_with("apt is locked")).await;
    machine.open("unlocked");
    let said = coordinator.until_event("failed", 1).await;
    let Some(Event::Failed(failed)) = said.step_events().last() else { panic!("failed") };
    assert_eq!(failed.detail, "hook preflight exited with 1: apt is offline");
    assert_eq!((machine.starts("drain", 1), machine.starts("pre-stop", 1)), (0, 0));
    machine.open("online");
    coordinator.run_step(2, Some(1), 30).await;
}

#[tokio::test]
async fn no_order_gets_a_step_past_its_preflight() {
    let machine = Machine::with(&[Package::new(1), Package::new(2).hook("preflight", "echo invalid; exit 1")]);
    let coordinator = Coordinator::start().await;
    let _agent = machine.start(&coordinator);
    coordinator.run_step(1, None, 10).await;
    // A log from below feature level 7 may have passed both commit points for `--skip-drain`.
    for (fence, go) in [(20, Go::Prepare), (30, Go::Replace)] {
        coordinator.order(|orders| orders.step = Some(StepOrder { skip_hooks: true, ..step(2, Some(1), fence, go) }));
        let said = coordinator.until("the end of the preparation", |said| said.events_of(fence).len() > 1).await;
        assert!(matches!(said.events_of(fence)[1], Event::Failed(_)), "{:?}", said.events());
    }
    assert_eq!(machine.starts("pre-stop", 1), 0);
}
