//! Restarts a drained service for a task, with the hooks and the driver that a step uses.

use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use rollcall_ident::Fence;
use rollcall_steps::{Hook, Instance, Reason, ServiceState};
use tokio::time::timeout;

use super::Service;
use crate::context::service::new_token;
use crate::duties::step::{NOT_YET, hook_backoff};
use crate::host::process::Exit;
use crate::host::systemd::{Bus, LEFT_TO_PACEMAKER};
use crate::service::driver::{
    BeforeKill, SWITCHED_OFF, StopCaller, StopFailed, Stopped, is_switched_off, prepare_unit, stop_service,
};
use crate::service::preflight::run_preflight;
use crate::tools::hooks::{HookReason, StepFacts};
use crate::tools::releases::Release;

/// Where a task records that a service was killed. It may hear of one kill twice.
pub(crate) trait KillRecord: Clone + Send + 'static {
    /// Tries once, because the kill must not wait for the disk.
    fn try_store(&self);

    /// Completes when the kill is on disk.
    async fn store(&self);
}

/// BOUND: a stop or a start, even if the service's own limit is endless.
const LIMIT: Duration = Duration::from_secs(3600);

impl Service {
    /// Its process, once a start that is under way has ended.
    pub async fn settled_instance(&self) -> Option<Instance> {
        let mut process = self.context().process.subscribe();
        let _ = timeout(LIMIT, process.wait_for(|view| !view.is_starting)).await;
        process.borrow().instance.clone()
    }

    /// Why a task must not start the service.
    pub async fn reason_to_stay_down(&self) -> Option<String> {
        let state = self.state();
        if state.current.is_none() {
            return Some("it has no release".to_owned());
        } else if state.is_left_down {
            return Some("a cancelled step has left it down".to_owned());
        }
        let mut bus = Bus::default();
        let unit = bus.peek(self.context().unit.as_ref()?.as_str()).await.ok()?;
        if bus.is_left_to_pacemaker(&unit).await {
            return Some(format!("{} {LEFT_TO_PACEMAKER}", unit.id));
        }
        is_switched_off(self.context(), &unit, true).await.then(|| format!("{} {SWITCHED_OFF}", unit.id))
    }

    /// Runs `preflight` as for a restart or a reload, because the job may have broken the service's configuration.
    ///
    /// # Errors
    /// Why the service should keep its present process.
    pub async fn check_before(&self, reason: Reason) -> Result<(), String> {
        let release = self.current_release()?;
        if release.hook(Hook::Preflight).is_none() || self.context().process.borrow().instance.is_none() {
            return Ok(());
        }
        let polling = async {
            let mut backoff = hook_backoff();
            loop {
                match run_preflight(self.context(), &release, HookReason::Step(reason), None, None).await {
                    Some(end) if end.exit == Exit::Code(NOT_YET) => tokio::time::sleep(backoff.next_delay()).await,
                    Some(end) if end.exit != Exit::Code(0) => return Err(end.summary(Hook::Preflight)),
                    _ => return Ok(()),
                }
            }
        };
        timeout(LIMIT, polling).await.map_err(|_| overdue())?
    }

    /// Runs `pre-stop`, stops the service, and runs `post-stop`. As in a step, a failure of these hooks is only logged.
    ///
    /// # Errors
    /// Why it may still run.
    pub(crate) async fn stop_for_task(
        &self,
        reason: Reason,
        fence: Fence,
        kill: impl KillRecord,
    ) -> Result<Stopped, String> {
        let release = self.current_release()?;
        if let Some(unit) = &self.context().unit {
            prepare_unit(unit).await?;
        }
        let supervisor = self.supervisor()?;
        let mut caller = TaskStop { service: self, release, reason, fence, kill };
        stop_service(&supervisor, &mut caller, pending()).await.map_err(|error| error.to_string())
    }

    /// Runs `init`, and starts the service unless it still runs. After a failure the driver keeps trying.
    ///
    /// # Errors
    /// Why it has not started.
    pub async fn start_for_task(&self, reason: Reason, fence: Fence) -> Result<(), String> {
        let release = Arc::new(self.current_release()?);
        let supervisor = self.supervisor()?;
        let hook_reason = HookReason::Step(reason);
        if self.context().process.borrow().instance.is_some() {
            supervisor.keep_up(release, hook_reason).await;
            return Ok(());
        }
        let start = async {
            self.context().hand_over(&release);
            if !release.ident.is_placeholder() {
                self.run_hook(&release, Hook::Init, reason, fence).await?;
            }
            let started = supervisor.start(Arc::clone(&release), hook_reason, facts(&release, fence));
            timeout(LIMIT, started).await.map_err(|_| overdue())?.map_err(|error| error.to_string())
        };
        let started = start.await.map(drop);
        if started.is_err() {
            let _ = timeout(LIMIT, supervisor.keep_up(release, hook_reason)).await;
        }
        started
    }

    /// Whether a patch replaces its processes without a stop.
    #[must_use]
    pub fn switches_in_place(&self) -> bool {
        self.context().process.borrow().instance.is_some()
            && self.current_release().is_ok_and(|it| it.switches_in_place())
    }

    /// Runs `switch-over`, and waits until no process that accepts requests runs the old files.
    ///
    /// # Errors
    /// Why one may still do so.
    pub async fn switch_for_task(&self, reason: Reason, fence: Fence) -> Result<(), String> {
        let release = self.current_release()?;
        self.run_hook(&release, Hook::SwitchOver, reason, fence).await?;
        self.context().await_switch(&release).await
    }

    async fn run_hook(&self, release: &Release, hook: Hook, reason: Reason, fence: Fence) -> Result<(), String> {
        let facts = Some(facts(release, fence));
        let Some(run) = self.context().hook_run(release, hook, HookReason::Step(reason), facts, new_token()) else {
            return Ok(());
        };
        let end = run.run().await;
        if end.exit == Exit::Code(0) {
            return Ok(());
        }
        tracing::warn!(group = %self.group(), "{}", end.summary(hook));
        Err(end.summary(hook))
    }

    pub(crate) fn state(&self) -> ServiceState {
        self.context().node.sequencer.read(|sequence| {
            let member = sequence.members.iter().find(|member| member.group == *self.group());
            member.map(|member| member.state.clone()).unwrap_or_default()
        })
    }

    /// The release that runs, or would be started.
    ///
    /// # Errors
    /// It has none, or its files are damaged.
    pub fn current_release(&self) -> Result<Release, String> {
        self.context().load(&self.state().current.ok_or("it has no release")?).map_err(|error| error.to_string())
    }
}

/// The stop of a service that a task restarts.
struct TaskStop<'a, K> {
    service: &'a Service,
    release: Release,
    reason: Reason,
    fence: Fence,
    kill: K,
}

impl<K: KillRecord> StopCaller for TaskStop<'_, K> {
    type Error = StopFailed;

    async fn run_stop_hook(&mut self, hook: Hook) -> Result<(), StopFailed> {
        let _ = self.service.run_hook(&self.release, hook, self.reason, self.fence).await;
        Ok(())
    }

    fn before_kill(&self) -> BeforeKill {
        let kill = self.kill.clone();
        Box::new(move || kill.try_store())
    }

    async fn await_stop(
        &mut self,
        stop: impl Future<Output = Result<Stopped, StopFailed>>,
    ) -> Result<Stopped, StopFailed> {
        let stopped = timeout(LIMIT, stop).await.map_err(|_| StopFailed::Overdue(LIMIT))??;
        if stopped.killed {
            self.kill.store().await;
        }
        Ok(stopped)
    }

    /// It also cleans up after a process that had crashed.
    fn owes_post_stop(&self, _was_running: bool) -> bool {
        true
    }
}

fn facts(release: &Release, fence: Fence) -> StepFacts {
    StepFacts::outside(&release.package_ident().to_string(), fence)
}

fn overdue() -> String {
    format!("it has taken longer than {LIMIT:?}")
}
