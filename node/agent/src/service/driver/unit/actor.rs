//! The actor that starts, stops and watches a unit.
//!
//! A signal or the exit of the main process makes it read the unit again. Every decision rests on such a reading, so
//! signals that are lost in a `daemon-reexec` do not matter.
//!
//! # Invariants
//! - A step's start lifts the [`StartBlock`] only when the unit is down, and succeeds only with a new `InvocationID`.
//! - A shutdown of the machine fails no step.

use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use rollcall_ident::ReleaseIdent;
use rollcall_steps::{Hook, Instance};
use rustix::process::Signal;
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, sleep, sleep_until, timeout, timeout_at};

use super::companions::CompanionKeeper;
use super::switched_off::note_intent;
use super::{SWITCHED_OFF, StartBlock, is_switched_off};
use crate::context::process_view::ProcessView;
use crate::context::service::{ServiceContext, new_token};
use crate::context::unit_record::UnitRecord;
use crate::host::backoff::Backoff;
use crate::host::disk::DiskError;
use crate::host::process::{Exit, Process};
use crate::host::systemd::{Bus, BusError, LEFT_TO_PACEMAKER, PlannedStop, UnitName, UnitState};
use crate::service::driver::actor::Request;
use crate::service::driver::{StartFailed, StopFailed, Stopped};
use crate::tools::hooks::HookReason;
use crate::tools::logs::last_output;
use crate::tools::releases::Release;

/// The pause before the next attempt to reach systemd.
const RECONNECT_DELAY: Duration = Duration::from_secs(5);

/// BOUND: the wait for the final state of a unit whose start has failed.
const SETTLE_LIMIT: Duration = Duration::from_secs(5);

/// BOUND: how long the report of an exit waits for systemd to say whether it was planned.
const EXIT_REPORT_LIMIT: Duration = Duration::from_secs(1);

/// BOUND: the journal lines in a health detail, and the length of each. The coordinator keeps 1 KiB.
const DETAIL_LINES: u32 = 3;
const LINE_CHARS: usize = 200;

#[derive(Debug, thiserror::Error)]
pub(super) enum UnitError {
    #[error(transparent)]
    Bus(#[from] BusError),
    #[error(transparent)]
    Disk(#[from] DiskError),
    #[error("{0}")]
    Failed(String),
}

/// A start outside a step.
struct DueStart {
    release: Arc<Release>,
    reason: HookReason,
    at: Instant,
    backoff: Backoff,
}

/// Manages one unit.
pub(in crate::service::driver) struct UnitActor {
    context: Arc<ServiceContext>,
    name: UnitName,
    block: StartBlock,
    bus: Bus,
    is_reachable: bool,
    view: watch::Sender<ProcessView>,
    /// The release that a new invocation runs.
    release: ReleaseIdent,
    state: UnitState,
    main: Option<Process>,
    /// The last invocation that was seen running. `None` if the next one is expected.
    invocation: Option<String>,
    planned_stop: Option<PlannedStop>,
    due: Option<DueStart>,
}

impl UnitActor {
    /// Creates the actor and publishes the unit's state.
    pub(in crate::service::driver) async fn new(
        context: Arc<ServiceContext>,
        name: UnitName,
        release: ReleaseIdent,
    ) -> Self {
        let mut actor = Self {
            view: context.process.clone(),
            context,
            block: StartBlock::of(&name),
            name,
            bus: Bus::default(),
            is_reachable: true,
            release,
            state: UnitState::default(),
            main: None,
            invocation: None,
            planned_stop: None,
            due: None,
        };
        actor.observe().await;
        actor.view.send_modify(|view| view.is_adopted = view.instance.is_some());
        actor
    }

    pub(in crate::service::driver) async fn run(mut self, mut inbox: mpsc::Receiver<Request>) {
        loop {
            let due_at = self.due.as_ref().map(|due| due.at);
            tokio::select! {
                request = inbox.recv() => match request {
                    Some(request) => self.handle(request).await,
                    None => return,
                },
                is_own = self.changed_or(true) => if is_own { self.observe().await } else { self.publish_dependents().await },
                () = sleep_until(due_at.unwrap_or_else(Instant::now)), if due_at.is_some() => self.start_due().await,
            }
        }
    }

    async fn handle(&mut self, request: Request) {
        if !matches!(request, Request::Relabel { .. }) {
            self.due = None;
        }
        match request {
            Request::Relabel { release, reply } => {
                let _ = reply.send(self.relabel(release).await.map_err(|error| error.to_string()));
            }
            Request::KeepUp { release, reason, reply } => {
                self.release = release.ident.clone();
                // A unit that an operator stopped in this boot stays down, also when the agent restarts.
                let was_started = UnitRecord::load(&self.context.layout).started_in_boot == Some(self.boot());
                if self.bus.is_left_to_pacemaker(&self.state).await {
                    if let Err(error) = self.block.lift() {
                        tracing::error!(unit = %self.name, %error, "can't let Pacemaker start the unit");
                    }
                } else if self.block.is_set()
                    || !(was_started || is_switched_off(&self.context, &self.state, true).await)
                {
                    self.due = Some(DueStart { release, reason, at: Instant::now(), backoff: Backoff::standard() });
                    self.view.send_modify(|view| (view.is_starting, view.stays_down) = (true, false));
                }
                let _ = reply.send(());
            }
            Request::Start { release, reply, .. } => {
                let started = self.start(&release).await;
                let _ = reply.send(self.unless_shutting_down(started).await.map_err(StartFailed::Unit));
            }
            Request::Stop { kill, reply, .. } => {
                let stopped = self.stop(Some(kill)).await;
                let _ = reply.send(self.unless_shutting_down(stopped).await.map_err(StopFailed::Unit));
            }
        }
    }

    async fn relabel(&mut self, release: ReleaseIdent) -> Result<Option<Instance>, UnitError> {
        self.release = release;
        self.read().await?;
        if self.main.is_none() {
            return Ok(None);
        }
        self.block.lift()?;
        self.view.send_modify(|view| {
            view.instance.iter_mut().for_each(|instance| instance.release = self.release.clone());
            // The last sample stays true of this process until the next one.
            view.is_adopted = true;
        });
        Ok(self.view.borrow().instance.clone())
    }

    /// Withholds a failure during a shutdown. The step continues after the boot.
    async fn unless_shutting_down<T>(&mut self, result: Result<T, UnitError>) -> Result<T, String> {
        if result.is_err() && self.bus.is_shutting_down().await {
            tracing::info!(unit = %self.name, "the machine is shutting down; the step continues after the boot");
            pending::<()>().await;
        }
        result.map_err(|error| error.to_string())
    }

    fn companions(&mut self) -> CompanionKeeper<'_> {
        CompanionKeeper { context: &self.context, bus: &mut self.bus }
    }

    async fn publish_dependents(&mut self) {
        // systemd announces no change of a unit's reverse dependencies.
        let Ok(state) = self.bus.peek(self.name.as_str()).await else { return };
        if let Ok(found) = self.companions().dependents(&state).await {
            self.view.send_if_modified(|view| std::mem::replace(&mut view.dependents, found) != view.dependents);
        }
    }

    fn boot(&self) -> String {
        self.context.node.boot_id.to_string()
    }

    async fn stop(&mut self, mut kill: Option<watch::Receiver<u64>>) -> Result<Stopped, UnitError> {
        self.read().await?;
        let old = Process::watch(self.state.main_pid);
        self.block.set()?;
        UnitRecord::update(&self.context.layout, |record| {
            record.started_in_boot = None;
            record.stopped_invocation =
                old.as_ref().map(|_| self.state.invocation.clone()).or(record.stopped_invocation.take());
        })?;
        let state = self.state.clone();
        self.companions().stop(&state).await?;
        self.bus.call("StopUnit", &(self.name.as_str(), "replace")).await?;
        self.read().await?;
        let mut killed = false;
        while !self.state.is_at_rest() {
            if self.state.job.is_none() && self.state.is_active() {
                return Err(UnitError::Failed(format!("somebody else cancelled the stop: {}", self.state)));
            }
            tokio::select! {
                () = self.changed() => {}
                Some(()) = async { kill.as_mut()?.changed().await.ok() } => {
                    // The call fails if the processes have just exited.
                    let arguments = (self.name.as_str(), "all", Signal::KILL.as_raw());
                    killed |= self.bus.call("KillUnit", &arguments).await.is_ok();
                }
            }
            self.read().await?;
        }
        if let Some(old) = old.as_ref().filter(|old| old.is_alive()) {
            let problem = format!("{}, but process {} still runs: check its KillMode=", self.state, old.pid());
            return Err(UnitError::Failed(problem));
        }
        // CRASH: the process may have ended while no agent ran.
        let is_ours =
            UnitRecord::load(&self.context.layout).stopped_invocation.as_ref() == Some(&self.state.invocation);
        let is_unclean = (old.is_some() || is_ours) && self.state.has_stopped_uncleanly();
        if is_unclean {
            tracing::warn!(unit = %self.name, "the stop was not clean: {}", self.state);
        }
        let has_harmed_dependent = self.companions().await_stops().await?;
        self.read().await?;
        let is_harmed = (killed || is_unclean) && !self.context.is_kill_harmless_for(&self.context.group);
        Ok(Stopped { killed: is_harmed || has_harmed_dependent })
    }

    async fn start(&mut self, release: &Release) -> Result<Instance, UnitError> {
        self.read().await?;
        // CRASH: otherwise this step's own start is already under way, or the boot has started the installed release.
        let is_first_try = self.block.is_set() || self.release != release.ident;
        if is_first_try && !self.state.is_at_rest() {
            tracing::warn!(unit = %self.name, "somebody else started the unit during the step; stopping it again");
            self.stop(None).await?;
        }
        if is_first_try {
            self.context.mark_log_start().await;
        }
        let old_invocation = self.state.is_at_rest().then(|| self.state.invocation.clone());
        self.release = release.ident.clone();
        self.request_start().await?;
        let job = self.state.job;
        while job.is_some() && self.state.job == job && !self.state.awaits_restart() {
            self.changed().await;
            self.read().await?;
        }
        // The process may have exited before systemd has noticed. The failure must show the state after that.
        let deadline = Instant::now() + SETTLE_LIMIT;
        while self.main.is_none()
            && !self.state.is_at_rest()
            && !self.state.awaits_restart()
            && timeout_at(deadline, self.changed()).await.is_ok()
        {
            self.read().await?;
        }
        let instance = self.view.borrow().instance.clone();
        match instance.filter(|_| old_invocation.as_ref() != Some(&self.state.invocation)) {
            Some(instance) => self.start_companions().await.map(|()| instance),
            None => Err(UnitError::Failed(self.explain().await)),
        }
    }

    async fn start_companions(&mut self) -> Result<(), UnitError> {
        if UnitRecord::load(&self.context.layout).companions.is_empty() {
            return Ok(());
        }
        self.companions().start_all().await?;
        let started = self.companions().await_starts().await;
        self.observe().await;
        started
    }

    /// Queues the start job.
    async fn request_start(&mut self) -> Result<(), UnitError> {
        if self.state.needs_reload {
            self.bus.call("Reload", &()).await?;
        }
        self.block.lift()?;
        if self.bus.is_left_to_pacemaker(&self.state).await {
            return Err(UnitError::Failed(format!("{} {LEFT_TO_PACEMAKER}", self.name)));
        }
        if self.main.is_none() {
            self.invocation = None;
            // Resets the start limit. The call fails for a unit that is not in memory, which has nothing to reset.
            let _ = self.bus.call("ResetFailedUnit", &self.name.as_str()).await;
        }
        self.companions().start_triggers().await?;
        self.bus.call("StartUnit", &(self.name.as_str(), "replace")).await?;
        let started = (Some(self.boot()), self.state.is_disabled());
        let note_start = |record: &mut UnitRecord| (record.started_in_boot, record.runs_while_disabled) = started;
        if let Err(error) = UnitRecord::update(&self.context.layout, note_start) {
            tracing::warn!(unit = %self.name, %error, "could not record the start");
        }
        Ok(self.read().await?)
    }

    async fn start_due(&mut self) {
        let Some(mut due) = self.due.take() else { return };
        match self.init_and_start(&due).await {
            Ok(()) => self.observe().await,
            Err(error) => {
                tracing::error!(unit = %self.name, %error, "can't start the unit");
                self.view.send_modify(|view| (view.is_starting, view.last_exit) = (false, Some(error.to_string())));
                due.at = Instant::now() + due.backoff.next_delay();
                self.due = Some(due);
            }
        }
    }

    async fn init_and_start(&mut self, due: &DueStart) -> Result<(), UnitError> {
        self.context.hand_over(&due.release);
        self.state = self.bus.read(self.name.as_str()).await?;
        let init = self.context.hook_run(&due.release, Hook::Init, due.reason, None, new_token());
        if let Some(init) = init.filter(|_| self.state.is_at_rest() && !due.release.ident.is_placeholder()) {
            let exit = init.run().await.exit;
            if exit != Exit::Code(0) {
                return Err(UnitError::Failed(format!("hook init {exit}")));
            }
        }
        if self.state.is_at_rest() {
            self.context.mark_log_start().await;
        }
        self.request_start().await
    }

    /// Completes when the unit should be read again. Cancel safe.
    async fn changed(&mut self) {
        self.changed_or(false).await;
    }

    /// With `other_services`, also completes with `false` when another service starts or stops. Cancel safe.
    async fn changed_or(&mut self, other_services: bool) -> bool {
        let Self { bus, main, is_reachable, .. } = self;
        let exited = async {
            match main.as_ref() {
                Some(main) => main.exited().await,
                None => pending().await,
            }
        };
        let signalled = async {
            if other_services {
                return bus.changed_or_other_service().await;
            }
            bus.changed().await;
            true
        };
        tokio::select! {
            is_own = signalled, if *is_reachable => return is_own,
            () = sleep(RECONNECT_DELAY), if !*is_reachable => return true,
            () = exited => {}
        }
        *main = None;
        true
    }

    /// Reads the unit, and explains it if it is down.
    async fn observe(&mut self) {
        if let Err(error) = self.read().await {
            let detail = Some(format!("{}: {error}", self.name));
            if self.view.send_if_modified(|view| std::mem::replace(&mut view.last_exit, detail.clone()) != detail) {
                tracing::error!(unit = %self.name, %error, "can't read the unit");
            }
            return;
        }
        if (self.state.is_at_rest() || self.state.awaits_restart()) && !self.block.is_set() {
            self.explain().await;
        } else if self.main.is_some()
            && !self.block.is_set()
            && let Err(error) = self.companions().start_all().await
        {
            tracing::error!(unit = %self.name, %error, "can't start the units that stopped with it");
        }
        self.publish_dependents().await;
    }

    /// Publishes and returns the state of a unit that is down, with its last output.
    async fn explain(&mut self) -> String {
        let output = last_output(&self.state.id, DETAIL_LINES, self.context.log_start().map(|start| start.at)).await;
        let lines: Vec<String> = output.lines().map(|line| line.trim().chars().take(LINE_CHARS).collect()).collect();
        let mut detail = self.describe();
        if self.view.borrow().is_left_to_pacemaker {
            detail = format!("{detail}: it {LEFT_TO_PACEMAKER}");
        } else if is_switched_off(&self.context, &self.state, !self.release.is_placeholder()).await {
            detail = format!("{detail}: it {SWITCHED_OFF}");
        } else if !lines.is_empty() {
            detail = format!("{detail}; last journal lines: {}", lines.join(" | "));
        }
        let stays_down = self.state.is_at_rest() && self.due.is_none() && !self.bus.is_shutting_down().await;
        self.view.send_modify(|view| (view.last_exit, view.stays_down) = (Some(detail.clone()), stays_down));
        detail
    }

    fn describe(&self) -> String {
        match self.state.problem() {
            Some(problem) => problem,
            None if self.block.is_set() => format!("{}; a step has stopped it", self.state),
            None if self.state.is_active() => format!("{}, but its main process has exited", self.state),
            None => self.state.to_string(),
        }
    }

    /// Reads the unit. If systemd is busy or does not answer, this publishes an exit of the main process meanwhile.
    async fn ask_systemd(&mut self) -> Result<UnitState, BusError> {
        let mut reading = std::pin::pin!(self.bus.read(self.name.as_str()));
        let early = timeout(EXIT_REPORT_LIMIT, &mut reading).await;
        if self.main.is_none() && !matches!(early, Ok(Ok(_))) {
            self.view.send_modify(|view| {
                let exited_pid = view.instance.as_ref().map(|instance| instance.pid);
                view.planned_stop_pid.take_if(|planned| exited_pid.is_some_and(|exited| exited != *planned));
                note_instance(view, None);
            });
        }
        if let Ok(state) = early { state } else { reading.await }
    }

    /// Reads the unit and publishes its state.
    async fn read(&mut self) -> Result<(), BusError> {
        let state = self.ask_systemd().await;
        self.is_reachable = state.is_ok();
        let before = std::mem::replace(&mut self.state, state?);
        let previous = Some(&before).filter(|before| !before.id.is_empty());
        if !self.block.is_set() {
            note_intent(&self.context, &mut self.bus, previous, &self.state).await;
        }
        let is_left_to_pacemaker = self.bus.is_left_to_pacemaker(&self.state).await;
        let state = &self.state;
        // An exit since this reading causes another one, which shows whether it was planned.
        let is_same = self
            .main
            .as_ref()
            .is_some_and(|main| main.pid() == state.main_pid && (state.is_active() || main.is_alive()));
        let mut view = ProcessView { is_left_to_pacemaker, ..self.view.borrow().clone() };
        if !is_same {
            self.main = Process::watch(state.main_pid).filter(|main| state.is_active() && main.is_alive());
            let boot_id = self.context.node.boot_id;
            let instance = self.main.as_ref().map(|main| Instance {
                pid: main.pid(),
                start_time: main.start_time(),
                boot_id,
                release: self.release.clone(),
            });
            note_instance(&mut view, instance);
        }
        if let Some(main) = self.main.as_ref().filter(|_| !is_same) {
            tracing::info!(unit = %self.name, pid = main.pid(), invocation = state.invocation, "the unit runs");
            view.up_since = Instant::now().checked_sub(main.age());
            let last = self.invocation.replace(state.invocation.clone());
            if last.is_some_and(|last| last != state.invocation) && state.restart_count == 0 {
                tracing::warn!(unit = %self.name, "somebody else restarted the unit");
                view.foreign_start_count += 1;
            }
        }
        // The process may have crashed before systemd has noticed.
        let may_be_planned = !self.block.is_set() && (self.main.is_some() || !state.is_active());
        let is_harmed = state.has_stopped_uncleanly() && !self.context.is_kill_harmless_for(&self.context.group);
        self.planned_stop =
            PlannedStop::follow(self.planned_stop.take(), &before, state, is_harmed).filter(|_| may_be_planned);
        view.planned_stop_pid = self.planned_stop.as_ref().map(|stop| stop.pid);
        view.exit_count += u64::from(state.restart_count.saturating_sub(before.restart_count));
        view.is_starting = self.main.is_none() && state.job.is_some() && state.restart_count == 0;
        view.stays_down &= state.is_at_rest();
        view.unit_command.clone_from(&state.command);
        let detail = self.describe();
        // Keep the journal lines while the state is the same, and while systemd tries again after a failure.
        let is_retrying = state.restart_count > 0 && !state.is_at_rest();
        if !view.last_exit.as_ref().is_some_and(|last| is_retrying || last.starts_with(&detail)) {
            view.last_exit = self.main.is_none().then_some(detail);
        }
        self.view.send_replace(view);
        Ok(())
    }
}

fn note_instance(view: &mut ProcessView, instance: Option<Instance>) {
    (view.instance, view.up_since, view.is_adopted) = (instance, None, false);
}
