//! The new release's `preflight` hook runs while the old release is still undisturbed.

use rollcall_proto::v1::Go;
use rollcall_proto::v1::step_report::Event;

use crate::support::{Coordinator, Machine, Package};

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
