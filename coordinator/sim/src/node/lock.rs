//! The agent's lock server, as in `node/agent/src/duties/lock/turn.rs`.

use std::future::pending;
use std::rc::Rc;
use std::time::Duration;

use rollcall_steps::{LockAnswer, LockCall, LockCallState, LockPhase};
use tokio::task::spawn_local;
use tokio::time::{sleep, timeout};

use super::agent::Agent;
use crate::judge::Culprit;
use crate::schedule::{Effect, LockRequest};

/// Restores the claim of an interrupted lock, and serves the machine's callers one at a time.
pub(super) fn start(agent: &Rc<Agent>) {
    let (agent, record) = (agent.clone(), agent.machine.borrow().lock_record.clone());
    agent.change(|sequence| sequence.lock_call = record.as_ref().map(|(call, _)| call.clone()));
    spawn_local(async move {
        if record.is_some() {
            finish(&agent).await;
        }
        let has_caller = agent.machine.borrow().has_caller.clone();
        loop {
            let caller = agent.machine.borrow().callers.front().copied();
            match caller {
                Some((request, leaves_at_ms)) => serve(&agent, request, leaves_at_ms).await,
                None => has_caller.notified().await,
            }
        }
    });
}

async fn serve(agent: &Agent, request: LockRequest, leaves_at_ms: u64) {
    let ask = async {
        agent.until(|sequence| sequence.may_begin_turn().then_some(())).await;
        let (id, skips_drain) = (agent.machine.borrow_mut().draw(u64::MAX), request.skips_drain);
        let call = LockCall {
            id,
            purpose: format!("{:?}", request.effect),
            skips_drain,
            state: LockCallState::Asking,
            detail: String::new(),
        };
        store_record(agent, LockCall { state: LockCallState::Withdrawn, ..call.clone() });
        agent.change(|sequence| sequence.lock_call = Some(call));
        agent.until(|sequence| sequence.answer()).await
    };
    let answer = timeout(Duration::from_millis(leaves_at_ms.saturating_sub(agent.judge.now_ms())), ask).await.ok();
    agent.judge.note(&agent.name, format_args!("a caller hears {answer:?}"));
    let caller =
        if answer == Some(LockAnswer::AskAgain) { None } else { agent.machine.borrow_mut().callers.pop_front() };
    if let (Some(LockAnswer::Run(fence)), Some((request, _))) = (answer, caller) {
        set_state(agent, LockCallState::Running);
        store_record(agent, agent.sequence.borrow().lock_call.clone().expect("the caller has a turn"));
        agent.judge.count("commands");
        agent.takes_machine(fence, None, request.skips_drain);
        agent.machine.borrow_mut().run_command(request, fence, agent.judge.now_ms());
        for (group, service) in agent.machine.borrow().services.iter().enumerate() {
            if request.effect == Effect::Break && service.borrow().broken_in.is_some() {
                agent.judge.for_group(group).broken_by(&agent.name, Culprit::Lock);
            }
        }
    }
    if agent.machine.borrow().lock_record.is_some() {
        finish(agent).await;
    }
}

/// Waits for the command if it has started, and ends the turn.
async fn finish(agent: &Agent) {
    let (call, boot_id) = agent.machine.borrow().lock_record.clone().expect("there is a turn to finish");
    let has_run = call.state == LockCallState::Running;
    if has_run && boot_id == agent.machine.borrow().boot_id() {
        let is_cancelled = |phase| matches!(phase, LockPhase::TurningBack | LockPhase::Revoked);
        tokio::select! {
            biased;
            () = await_command(agent) => {}
            () = agent.until(|sequence| is_cancelled(sequence.own_lock()?.phase).then_some(())) => {}
        }
    }
    set_state(agent, if has_run { LockCallState::Ended } else { LockCallState::Withdrawn });
    agent.until(|sequence| (sequence.machine.is_some() && sequence.claim().is_none()).then_some(())).await;
    agent.machine.borrow_mut().lock_record = None;
    agent.change(|sequence| sequence.lock_call = None);
}

async fn await_command(agent: &Agent) {
    let ends_at_ms = agent.machine.borrow().command.map_or(0, |(_, at_ms)| at_ms);
    sleep(Duration::from_millis(ends_at_ms.saturating_sub(agent.judge.now_ms()))).await;
    if agent.machine.borrow().pending_reboot.is_some() {
        set_state(agent, LockCallState::AwaitsReboot);
        pending().await
    }
}

fn store_record(agent: &Agent, call: LockCall) {
    let mut machine = agent.machine.borrow_mut();
    machine.lock_record = Some((call, machine.boot_id()));
}

fn set_state(agent: &Agent, state: LockCallState) {
    agent.change(|sequence| sequence.lock_call.iter_mut().for_each(|call| call.state = state));
}
