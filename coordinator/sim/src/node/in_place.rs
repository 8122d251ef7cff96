//! Swaps, switch-overs and finalizations, as in `swap.rs` and `in_place.rs` of `node/agent/src/duties/step`.

use rollcall_ident::ReleaseIdent;
use rollcall_steps::{CheckedSwap, Event, FailureReason, Hook, Instance, Phase, Reason};
use tokio::time::sleep;

use super::engine::Engine;
use super::model::Exit;
use super::phases::{RETRY_DELAY, reason_of};
use super::service::Service;
use crate::groups::GROUPS;
use crate::in_place::{WITHOUT_SWITCH_OVER, differ_only_in_hooks};
use crate::planted::{Planted, is_planted};

impl Service {
    /// The swap to `to`, if that differs from the current release only in its hooks.
    pub fn check_swap(&self, to: &ReleaseIdent) -> Option<CheckedSwap> {
        let from = self.state.borrow().current.clone().filter(|_| self.model.borrow().keeps_process)?;
        let group = GROUPS[self.index];
        differ_only_in_hooks(group.index_of(&from), group.index_of(to)).then(|| CheckedSwap { from, to: to.clone() })
    }

    pub fn has_outdated_swap(&self) -> bool {
        let is_outdated = |swap: &CheckedSwap| swap.is_outdated(self.state.borrow().current.as_ref());
        self.checked_swap.borrow().as_ref().is_some_and(is_outdated) && !is_planted(Planted::SwapCheckKept)
    }

    pub fn can_switch_over(&self, to: &ReleaseIdent) -> bool {
        self.model.borrow().keeps_process && GROUPS[self.index].index_of(to) != WITHOUT_SWITCH_OVER
    }

    /// Counts the running process, if there is one, as that of `release`.
    pub fn relabel(&self, release: &ReleaseIdent) -> Option<Instance> {
        self.process.send_modify(|count| *count += 1);
        let mut model = self.model.borrow_mut();
        let instance = &mut model.process.as_mut()?.instance;
        instance.release = release.clone();
        Some(instance.clone())
    }
}

impl Engine {
    /// Returns whether a swap was due.
    pub(super) async fn swap_if_due(&mut self) -> bool {
        let service = self.service.clone();
        let Some(mut swap) = service.checked_swap.borrow().clone() else { return false };
        let current = service.state.borrow().current.clone().expect("a swap was checked against it");
        if is_planted(Planted::SwapCheckKept) && current != swap.to {
            swap.from = current.clone();
        }
        let is_in_turn = service.agent.sequence.borrow().is_in_turn(&service.group);
        if !self.orders.borrow().as_ref().is_some_and(|orders| swap.is_due(&service.state.borrow(), orders, is_in_turn))
        {
            return false;
        }
        service.judge.swaps(&service.name, &current, &swap.to);
        self.append(Event::HooksSwapped(swap.to.clone())).await;
        service.relabel(&swap.to);
        true
    }

    /// The starting phase of a switch-over or a finalization.
    pub(super) async fn go_on_in_place(&mut self) {
        let service = self.service.clone();
        let opened = service.step().opened;
        let is_final = opened.reason == Reason::Finalize;
        let hook = if is_final { Hook::Finalize } else { Hook::SwitchOver };
        self.await_survivor(hook).await;
        while service.model.borrow().process.is_some() {
            let exit = self.run_hook(hook).await;
            self.append(Event::HookEnded { hook }).await;
            match exit {
                Exit::Ok => break,
                Exit::Again if !self.is_end_ordered() => sleep(RETRY_DELAY).await,
                exit => return self.fail(Phase::Starting, reason_of(Some(exit))).await,
            }
        }
        let Some(instance) = service.relabel(&opened.to) else {
            return self.fail(Phase::Starting, FailureReason::UnitFailed).await;
        };
        service.judge.count(if is_final { "finalizations" } else { "switch-overs" });
        if !is_final {
            service.model.borrow_mut().broken_in.take_if(|broken| *broken != opened.to);
            service.judge.starts(&service.name, &opened.to, Some((opened.rollout, opened.fence)));
        }
        service.exits_before.set(service.model.borrow().exit_count);
        self.note_instance(instance).await;
    }
}
