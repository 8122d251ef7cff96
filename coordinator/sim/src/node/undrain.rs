//! Runs `undrain`, as in `node/agent/src/duties/step/undrain.rs`.

use std::time::Duration;

use rollcall_steps::{Drain, Ending, Event, GroupOrders, Hook, LostDrain, Phase, Reason, RunToken, Wanted};
use tokio::time::{sleep, timeout};

use super::engine::Engine;
use super::model::Exit;
use super::phases::{RETRY_DELAY, reason_of};

/// BOUND: how often `undrain` may keep a step from ending.
const UNDRAIN_TRIES: u32 = 10;

impl Engine {
    /// Calls the hook until it succeeds or fails. A failure fails a step that would otherwise succeed.
    pub(super) async fn undrain_in_step(&mut self, ending: Ending) {
        let step = self.service.step();
        if self.orders.borrow().as_ref().is_some_and(|orders| orders.leave_drained(ending)) {
            self.service.judge.count("steps that leave a returning member drained");
            return self.append(Event::LeftDrained(Drain::begun(Reason::Drain))).await;
        }
        for tries in 0.. {
            let exit = self.run_hook(Hook::Undrain).await;
            self.service.publish_setback(Hook::Undrain, exit);
            return match exit {
                Exit::Ok => self.append(Event::HookEnded { hook: Hook::Undrain }).await,
                Exit::Again if tries < UNDRAIN_TRIES && self.wanted(&step) != Wanted::Superseded => {
                    sleep(RETRY_DELAY).await;
                    continue;
                }
                _ if ending == Ending::Finished => self.fail(Phase::Verifying, reason_of(Some(exit))).await,
                _ => self.append(Event::LeftDrained(Drain::begun(step.opened.reason))).await,
            };
        }
    }

    /// Journals a drain that only the cluster has recorded, once its `undrain` is due.
    async fn recover_lost_drain(&mut self) {
        let lost = self.orders.borrow().as_ref().filter(|orders| orders.allow_undrain()).and_then(|it| it.lost_drain);
        let Some(LostDrain { fence, reason }) = lost else { return };
        if self.service.state.borrow().drained.is_none() {
            self.service.judge.count("drains that a journal lacked");
            self.append(Event::LeftDrained(Drain::begun(reason))).await;
        }
        self.service.agent.change(|sequence| sequence.members[self.service.index].recovered_drain = fence);
    }

    /// Between steps, calls the hook once if the orders allow it. Returns whether it was due.
    pub(super) async fn undrain_if_due(&mut self) -> bool {
        let is_allowed = |orders: &Option<GroupOrders>| orders.as_ref().is_some_and(GroupOrders::allow_undrain);
        self.recover_lost_drain().await;
        let (service, drained) = (self.service.clone(), self.service.state.borrow().drained);
        let Some(drain) = drained.filter(|_| is_allowed(&self.orders.borrow())) else { return false };
        let Some(release) = service.model.borrow().process.as_ref().map(|process| process.instance.release.clone())
        else {
            let _ = timeout(RETRY_DELAY, self.orders_changed()).await;
            return true;
        };
        if drain.token.is_none() {
            self.append(Event::LeftDrained(Drain { token: Some(RunToken([0; 16])), ..Drain::begun(drain.reason) }))
                .await;
        }
        if let Some(fence) = service.model.borrow_mut().traffic.must_soak.take() {
            service.judge.undrains_passive(&service.name, fence);
        }
        let now_ms = service.judge.now_ms();
        let (token, running) = service.model.borrow_mut().start_hook(Hook::Undrain, &release, now_ms);
        service.note_hook(Hook::Undrain, None);
        service.judge.note(&service.name, format_args!("begins undrain of {} between steps", service.group));
        sleep(Duration::from_millis(running.ends_at_ms - now_ms)).await;
        service.model.borrow_mut().hooks.remove(&token);
        service.note_hook(Hook::Undrain, Some(running.exit));
        if running.exit == Exit::Ok {
            self.append(Event::Undrained).await;
        }
        service.publish_setback(Hook::Undrain, running.exit);
        if running.exit != Exit::Ok {
            let _ = timeout(RETRY_DELAY, self.orders.wait_for(|orders| !is_allowed(orders))).await;
        }
        true
    }
}
