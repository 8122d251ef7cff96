//! A node reconnects after its rollout was paused, stopped, superseded, finished or aborted. The agent sees unchanged
//! orders, a turn back, another step or no step. It must neither skip nor repeat work.

use rollcall_proto::v1::Go;

use crate::support::{Agent, Coordinator, Machine, Package, eventually, step};

/// What happened to the rollout while the node was away.
#[derive(Debug, Clone, Copy)]
enum Meanwhile {
    /// Running, or paused or stopped after commit point B. The step continues.
    Unchanged,
    /// Paused or stopped before commit point B, or aborted after it.
    TurnedBack,
    /// It has ended without the node: skipped, revoked, finished, removed.
    Gone,
    /// Another rollout has granted the node its next step.
    Superseded,
}

const ALL: [Meanwhile; 4] = [Meanwhile::Unchanged, Meanwhile::TurnedBack, Meanwhile::Gone, Meanwhile::Superseded];

async fn running(old: Package, new: Package) -> (Machine, Coordinator, Agent) {
    let machine = Machine::with(&[old, new]);
    let coordinator = Coordinator::start().await;
    let agent = machine.start(&coordinator);
    coordinator.run_step(1, None, 10).await;
    (machine, coordinator, agent)
}

async fn until_logged(machine: &Machine, text: &str) {
    eventually(text, || machine.log().contains(text).then_some(())).await;
}

fn goes_on(coordinator: &Coordinator, meanwhile: Meanwhile) {
    match meanwhile {
        Meanwhile::Unchanged => {}
        Meanwhile::TurnedBack => coordinator.go(Go::TurnBack),
        Meanwhile::Gone => coordinator.order(|orders| orders.step = None),
        Meanwhile::Superseded => {
            coordinator.drive(true);
            coordinator.order(|orders| orders.step = Some(step(1, Some(1), 21, Go::Prepare)));
        }
    }
}

/// The node disconnects at commit point B, after its drain.
#[tokio::test]
async fn node_returns_after_leaving_before_the_stop() {
    for meanwhile in ALL {
        let (machine, coordinator, agent) = running(Package::new(1), Package::new(2)).await;
        coordinator.order_step_up_to(2, Some(1), 20, Go::Drain);
        coordinator.until_event("drained", 2).await;
        agent.kill();
        coordinator.drive(false);
        goes_on(&coordinator, meanwhile);
        let _agent = machine.start(&coordinator);
        match meanwhile {
            Meanwhile::Unchanged => {
                coordinator.drive(true);
                coordinator.until_finished(20).await;
            }
            Meanwhile::TurnedBack => {
                coordinator.until_event("turned_back", 1).await;
            }
            Meanwhile::Gone => until_logged(&machine, "step closed group=app.default ending=Withdrawn").await,
            Meanwhile::Superseded => {
                coordinator.until_finished(21).await;
            }
        }
        let goes_on = matches!(meanwhile, Meanwhile::Unchanged);
        // A separate step to the first release drained and restarted the service once more.
        let again = usize::from(matches!(meanwhile, Meanwhile::Superseded));
        assert_eq!(machine.starts("drain", 1), 1 + again, "{meanwhile:?}");
        assert_eq!(machine.starts("run", 1), 1 + again, "{meanwhile:?}");
        assert_eq!(machine.starts("install", 2), usize::from(goes_on), "{meanwhile:?}");
        // Once for the first step, once for each drain that was undone or has succeeded.
        let undrained = machine.starts("undrain", 1) + machine.starts("undrain", 2);
        assert_eq!(undrained, 2 + again, "{meanwhile:?}");
    }
}

/// The machine loses power during `install`.
#[tokio::test]
async fn node_returns_after_leaving_during_install() {
    for meanwhile in ALL {
        let (machine, coordinator, agent) = running(Package::new(1), Package::new(2).gate("install")).await;
        coordinator.order_step_up_to(2, Some(1), 20, Go::Replace);
        machine.until_started("install", 2, 1).await;
        agent.kill();
        machine.kill_everything();
        machine.open("install");
        coordinator.drive(false);
        goes_on(&coordinator, meanwhile);
        let _agent = machine.start(&coordinator);
        match meanwhile {
            Meanwhile::Unchanged => {
                coordinator.drive(true);
                coordinator.until_finished(20).await;
            }
            Meanwhile::TurnedBack => {
                coordinator.until_event("turned_back", 1).await;
            }
            Meanwhile::Gone => until_logged(&machine, "step closed group=app.default ending=Withdrawn").await,
            Meanwhile::Superseded => {
                coordinator.until_finished(21).await;
            }
        }
        // The interrupted install is recovered only if the step continues.
        let (installs, runs) = match meanwhile {
            Meanwhile::Unchanged => (2, 1),
            Meanwhile::TurnedBack | Meanwhile::Gone | Meanwhile::Superseded => (1, 0),
        };
        assert_eq!((machine.starts("install", 2), machine.starts("run", 2)), (installs, runs), "{meanwhile:?}");
        assert_eq!((machine.starts("drain", 1), machine.starts("pre-stop", 1)), (1, 1), "{meanwhile:?}");
        let brought_up = usize::from(matches!(meanwhile, Meanwhile::Superseded));
        assert_eq!(machine.starts("run", 1), 1 + brought_up, "{meanwhile:?}");
    }
}

/// The node finished its step, but its reports were never acknowledged.
#[tokio::test]
async fn node_returns_to_an_ended_rollout_with_unacknowledged_reports() {
    let (machine, coordinator, agent) = running(Package::new(1), Package::new(2)).await;
    coordinator.mute(true);
    coordinator.run_step(2, Some(1), 20).await;
    agent.kill();
    coordinator.mute(false);
    coordinator.order(|orders| orders.step = None);
    let _agent = machine.start(&coordinator);
    coordinator.until_event("finished", 3).await;
    coordinator.until("version 2 to be healthy", |said| said.hellos.len() >= 2 && said.is_healthy(2)).await;
    for (hook, version) in [("drain", 1), ("install", 2), ("run", 2), ("undrain", 2)] {
        assert_eq!(machine.starts(hook, version), 1, "starts of {hook}");
    }
}
