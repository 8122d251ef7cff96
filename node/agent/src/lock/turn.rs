//! The agent's part of one lock, from the claim to the release.

use std::future::pending;
use std::time::Duration;

use rollcall_ident::Fence;
use rollcall_steps::{Hook, LockClaim, LockOrder, LockPhase, LockProgress, RunToken};
use tokio::time::sleep;

use super::caller::Caller;
use super::folder::Record;
use super::link::ClusterView;
use super::protocol::Notice;
use super::services::{Called, LockedService};
use super::{LockServer, shutdown};
use crate::driver::Backoff;
use crate::service::new_token;

const REVOKED: &str = "the lock was revoked";

pub(super) struct Turn<'a> {
    server: &'a LockServer,
    caller: &'a Caller,
    record: Record,
}

/// Why the command does not start.
enum NoStart {
    /// The caller has left, or must ask again because a gate has closed.
    Withdrawn,
    Refused(String),
}

fn hook_backoff() -> Backoff {
    Backoff::new(Duration::from_millis(250), Duration::from_secs(5))
}

impl Turn<'_> {
    /// Takes a caller through one lock.
    pub async fn serve(server: &LockServer, mut caller: Caller) {
        if let Err(error) = server.folder.renew_command_file() {
            let file = server.folder.command_file();
            return caller.tell(&Notice::Refused(format!("the agent can't create {}: {error}", file.display())));
        }
        let Some(request) = caller.read_request().await else { return };
        let (id, hook_token) = (rand::random(), new_token().0);
        let record = Record { id, purpose: request.purpose, hook_token, drained: Vec::new(), started_in: None };
        let tell_progress = server.node.lock.until(|view| {
            progress_notice(view, id).iter().for_each(|notice| caller.tell(notice));
            None
        });
        let mut turn = Turn { server, caller: &caller, record };
        tokio::select! {
            biased;
            () = tell_progress => {}
            () = turn.take() => {}
        }
    }

    /// Finishes the lock of an earlier agent. A caller that was still waiting asks again.
    pub async fn resume(server: &LockServer, record: Record) {
        let mut turn = Turn { server, caller: &Caller::default(), record };
        if let Some(service) = turn.record.drained.last().and_then(|group| service_of(server, group)) {
            service.wait_for_survivor(turn.hook_token(), turn.passed(LockPhase::Finishing)).await;
        }
        turn.finish().await;
    }

    async fn take(&mut self) {
        match self.acquire().await {
            Ok(fence) => {
                tracing::info!(purpose = self.record.purpose, %fence, "a command runs under the lock");
                self.caller.tell(&Notice::Run { fence: fence.0 });
            }
            Err(NoStart::Refused(why)) => self.caller.tell(&Notice::Refused(why)),
            Err(NoStart::Withdrawn) => {}
        }
        self.finish().await;
        if self.record.started_in.is_some() {
            let released = self.server.node.lock.until(|view| view.order(self.record.id).is_none().then_some(()));
            if self.unless_caller_leaves(released).await.is_ok() {
                self.caller.tell(&Notice::Released);
            }
        }
    }

    async fn acquire(&mut self) -> Result<Fence, NoStart> {
        let server = self.server;
        server.node.lock.claim.send_replace(Some(self.record.claim()));
        self.permission_for(LockPhase::Preparing).await?;
        for service in &server.services {
            self.run_hook(service, Hook::ReadyToUpdate, LockPhase::Preparing).await?;
        }
        self.report(LockProgress::Prepared);
        for service in server.services.iter().filter(|service| service.is_up()) {
            self.permission_for(LockPhase::Draining).await?;
            self.store(|record| record.drained.push(service.group().to_owned()))?;
            service.cancel_later_undrain().await;
            self.run_hook(service, Hook::Drain, LockPhase::Draining).await?;
        }
        self.permission_for(LockPhase::Draining).await?;
        self.report(LockProgress::Drained);
        let order = self.permission_for(LockPhase::Running).await?;
        self.store(|record| record.started_in = Some(server.node.boot_id.to_string()))?;
        Ok(order.fence)
    }

    /// Waits until the cluster allows `phase`.
    async fn permission_for(&self, phase: LockPhase) -> Result<LockOrder, NoStart> {
        let reached =
            self.server.node.lock.until(|view| view.order(self.record.id).filter(|it| it.phase >= phase).cloned());
        let order = self.unless_caller_leaves(reached).await?;
        match order.phase {
            LockPhase::Revoked => Err(NoStart::Refused(REVOKED.to_owned())),
            LockPhase::TurningBack if order.is_overdue => {
                Err(NoStart::Refused("a hook has waited for longer than ready_timeout or drain_timeout".to_owned()))
            }
            LockPhase::TurningBack | LockPhase::Verifying | LockPhase::Finishing => Err(NoStart::Withdrawn),
            LockPhase::Waiting | LockPhase::Preparing | LockPhase::Draining | LockPhase::Running => Ok(order),
        }
    }

    /// Calls a hook until it succeeds or the cluster stops waiting for it.
    async fn run_hook(&self, service: &LockedService, hook: Hook, phase: LockPhase) -> Result<(), NoStart> {
        let mut backoff = hook_backoff();
        while self.permission_for(phase).await?.phase == phase {
            match service.call(hook, self.hook_token(), self.passed(phase)).await {
                Called::Done | Called::NotRunning => break,
                Called::Failed(why) => return Err(NoStart::Refused(why)),
                Called::NotYet(detail) => self.change_claim(|claim| claim.detail = detail),
            }
            let _ = self.unless_caller_leaves(tokio::time::timeout(backoff.next_delay(), self.passed(phase))).await?;
        }
        Ok(())
    }

    /// Waits for the command and the verification if it started, undrains, and drops the claim.
    async fn finish(&mut self) {
        if self.record.started_in.is_some() {
            tokio::select! {
                () = self.command_ended() => self.report(LockProgress::Ended),
                () = self.passed(LockPhase::TurningBack) => {}
            }
            self.passed(LockPhase::Verifying).await;
        }
        while let Some(group) = self.record.drained.pop() {
            if let Some(service) = service_of(self.server, &group) {
                self.undrain(service).await;
            }
            // CRASH: without this record, `undrain` only runs again.
            let _ = self.server.folder.store_record(&self.record);
        }
        if let Err(error) = self.server.folder.remove_record() {
            tracing::warn!(%error, "the next agent finishes this lock again");
        }
        self.server.node.lock.claim.send_replace(None);
    }

    /// Completes when the command has ended, and the machine is not about to go down.
    async fn command_ended(&self) {
        if self.record.started_in != Some(self.server.node.boot_id.to_string()) {
            return;
        }
        let detail = match self.server.folder.wait_for_command().await {
            Ok(false) if !shutdown::is_pending().await => return,
            Ok(_) => "the node keeps the lock until it has rebooted".to_owned(),
            Err(error) => format!("the node keeps the lock, because the agent can't watch the command: {error}"),
        };
        self.caller.tell(&Notice::Dismissed(detail.clone()));
        self.change_claim(|claim| claim.detail = detail);
        pending().await
    }

    /// Calls `undrain` until it succeeds or the lock is revoked. A drained service must keep using the budget.
    async fn undrain(&self, service: &LockedService) {
        let mut backoff = hook_backoff();
        loop {
            match service.call(Hook::Undrain, self.hook_token(), pending()).await {
                Called::Done => return,
                Called::NotRunning => return service.undrain_later(),
                Called::NotYet(detail) | Called::Failed(detail) => self.change_claim(|claim| claim.detail = detail),
            }
            tokio::select! {
                () = sleep(backoff.next_delay()) => {}
                () = self.passed(LockPhase::TurningBack) => return service.undrain_later(),
            }
        }
    }

    /// Completes when the lock is in a later phase.
    async fn passed(&self, phase: LockPhase) {
        self.server.node.lock.until(|view| (view.order(self.record.id)?.phase > phase).then_some(())).await;
    }

    async fn unless_caller_leaves<T>(&self, work: impl Future<Output = T>) -> Result<T, NoStart> {
        tokio::select! {
            biased;
            () = self.caller.left() => Err(NoStart::Withdrawn),
            done = work => Ok(done),
        }
    }

    fn store(&mut self, change: impl FnOnce(&mut Record)) -> Result<(), NoStart> {
        let mut record = self.record.clone();
        change(&mut record);
        self.server.folder.store_record(&record).map_err(|error| NoStart::Refused(error.to_string()))?;
        self.record = record;
        Ok(())
    }

    fn report(&self, progress: LockProgress) {
        self.change_claim(|claim| (claim.progress, claim.detail) = (progress, String::new()));
    }

    fn change_claim(&self, change: impl FnOnce(&mut LockClaim)) {
        self.server.node.lock.claim.send_modify(|claim| claim.as_mut().map_or((), change));
    }

    fn hook_token(&self) -> RunToken {
        RunToken(self.record.hook_token)
    }
}

fn service_of<'a>(server: &'a LockServer, group: &str) -> Option<&'a LockedService> {
    server.services.iter().find(|service| service.group() == group)
}

/// What the caller with claim `id` is told about the cluster's view.
fn progress_notice(view: &ClusterView, id: u64) -> Option<Notice> {
    Some(match view {
        ClusterView::NoOrders | ClusterView::Free => Notice::Waiting("an answer from the cluster".to_owned()),
        ClusterView::Unsupported => Notice::Refused(
            "locks need feature level 5; upgrade the peers, and see `rollcall cluster status`".to_owned(),
        ),
        ClusterView::Locked(order) if order.id != id => {
            Notice::Waiting(format!("an earlier lock of this node, which waits for {}", order.waiting_on))
        }
        ClusterView::Locked(order) => match order.phase {
            LockPhase::Running => return None,
            LockPhase::Revoked => Notice::Dismissed(REVOKED.to_owned()),
            LockPhase::Verifying | LockPhase::Finishing if order.is_overdue => Notice::Dismissed(format!(
                "healthy_deadline has passed; the node keeps the lock and waits for {}",
                order.waiting_on
            )),
            _ => Notice::Waiting(order.waiting_on.clone()),
        },
    })
}
