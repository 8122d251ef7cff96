//! The `supervise` driver: an actor that runs `init`, then `run`, and restarts the process when it exits.

use std::process::ExitStatus;
use std::sync::Arc;
use std::time::Duration;

use rollcall_ident::{Millis, ReleaseIdent};
use rollcall_steps::{Hook, Instance, RunToken};
use rustix::process::Signal;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::JoinHandle;
use tokio::time::{Instant, MissedTickBehavior, interval, sleep, sleep_until, timeout};
use tokio_util::sync::CancellationToken;

use super::log::bound_log;
use super::output::{OutputSink, find_writer, supervise_adopted_writer};
use super::record::{Found, mark_of, mark_prefix, store_record};
use super::supervise::{BeforeKill, KILL_LIMIT};
use super::{NO_STOP_TIMEOUT, StartFailed, StopFailed, Stopped, leftovers};
use crate::context::process_view::ProcessView;
use crate::context::service::ServiceContext;
use crate::host::backoff::Backoff;
use crate::host::process::{Exit, Process, SpawnError, kill_by_environment};
use crate::host::task::{spawn, spawn_blocking};
use crate::tools::contain::{Launch, Reaper, is_shutting_down};
use crate::tools::hooks::{HOOK_TOKEN, HookEnd, HookReason, StepFacts};
use crate::tools::releases::{Release, hook_command};

/// The restart back-off resets if the process ran at least this long.
const BACKOFF_RESET_AFTER: Duration = Duration::from_secs(30);

/// Interval between size checks of the log, for services that write it directly.
const LOG_INTERVAL: Duration = Duration::from_secs(5);

/// How long to wait for an exited process's output to reach the log. It usually explains the exit.
const OUTPUT_FLUSH_TIMEOUT: Duration = Duration::from_millis(500);

/// The release that should be running.
struct Wanted {
    release: Arc<Release>,
    /// The reason to pass to the next start.
    reason: HookReason,
}

/// A request from the [`Supervisor`](super::Supervisor) to the actor.
pub(super) enum Request {
    KeepUp {
        release: Arc<Release>,
        reason: HookReason,
        reply: oneshot::Sender<()>,
    },
    Start {
        release: Arc<Release>,
        step: Box<StepFacts>,
        reason: HookReason,
        reply: oneshot::Sender<Result<Instance, StartFailed>>,
    },
    /// The running process is now that of this release.
    Relabel {
        release: ReleaseIdent,
        reply: oneshot::Sender<Result<Option<Instance>, String>>,
    },
    Stop {
        /// A change on this channel kills the process at once.
        kill: watch::Receiver<u64>,
        before_kill: BeforeKill,
        reply: oneshot::Sender<Result<Stopped, StopFailed>>,
    },
}

#[allow(clippy::large_enum_variant, reason = "there is one for each service")]
enum State {
    Down,
    /// A start is scheduled for this time.
    Due(Instant),
    /// `init` runs before a restart.
    Init {
        task: JoinHandle<HookEnd>,
        token: RunToken,
        cancel: CancellationToken,
    },
    Up {
        process: Process,
        instance: Instance,
        since: Instant,
    },
}

enum Event {
    Request(Option<Request>),
    Due,
    InitEnded(HookEnd),
    Exited,
    CheckLogSize,
}

/// Owns the process.
pub(super) struct Actor {
    context: Arc<ServiceContext>,
    view: watch::Sender<ProcessView>,
    state: State,
    wanted: Option<Wanted>,
    backoff: Backoff,
    /// Finishes when all of the process's output is in the log. `None` if the process writes the log directly.
    writing: Option<JoinHandle<()>>,
    /// The process's parent, if that is a subreaper.
    reaper: Option<Reaper>,
}

impl Actor {
    /// Creates the actor. `running` is the process adopted from a previous agent run, if any.
    pub(super) fn new(context: Arc<ServiceContext>, running: Option<Found>) -> Self {
        let (view, backoff) = (context.process.clone(), Backoff::standard());
        let mut actor = Self { context, view, state: State::Down, wanted: None, backoff, writing: None, reaper: None };
        if let Some(Found { process, instance, start }) = running {
            tracing::info!(group = %actor.context.group, pid = instance.pid, release = %instance.release, "re-adopted");
            store_record(&actor.context.layout, &instance, &start);
            actor.writing = supervise_adopted_writer(instance.pid, &actor.context.layout.log("run"));
            let age = process.age();
            actor.mark_running(process, instance, age);
            actor.view.send_modify(|view| view.is_adopted = true);
        }
        actor
    }

    pub(super) async fn run(mut self, mut inbox: mpsc::Receiver<Request>) {
        let mut log_ticks = interval(LOG_INTERVAL);
        log_ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            let event = tokio::select! {
                command = inbox.recv() => Event::Request(command),
                event = next_event(&mut self.state) => event,
                _ = log_ticks.tick() => Event::CheckLogSize,
            };
            match event {
                Event::Request(None) => return,
                Event::Request(Some(command)) => self.handle(command).await,
                Event::Due => self.start_init(),
                Event::InitEnded(end) => self.after_init(&end).await,
                Event::Exited => self.after_exit().await,
                Event::CheckLogSize => bound_log(&self.context.layout.log("run")),
            }
            self.publish_is_starting();
        }
    }

    /// Publishes whether a start is in progress. A start that waits for its back-off does not count, because that wait
    /// can be long.
    fn publish_is_starting(&self) {
        let is_starting = match &self.state {
            State::Due(at) => *at <= Instant::now(),
            State::Init { .. } => true,
            State::Down | State::Up { .. } => false,
        };
        self.view.send_if_modified(|view| std::mem::replace(&mut view.is_starting, is_starting) != is_starting);
    }

    async fn handle(&mut self, command: Request) {
        match command {
            Request::KeepUp { release, reason, reply } => {
                self.wanted = Some(Wanted { release, reason });
                if matches!(self.state, State::Down) {
                    self.state = State::Due(Instant::now());
                }
                self.publish_is_starting();
                let _ = reply.send(());
                if self.view.borrow().is_adopted {
                    self.contain_adopted().await;
                }
            }
            Request::Start { release, step, reason, reply } => {
                self.backoff.reset();
                let started = self.start(&release, reason, Some(*step)).await;
                self.wanted = Some(Wanted { release, reason: HookReason::Crash });
                if started.is_err() {
                    self.state = State::Down;
                }
                let _ = reply.send(started.map_err(StartFailed::Spawn));
            }
            // A supervised process runs from its release's folder, so no other release can take it over.
            Request::Relabel { release, reply } => {
                let _ = reply.send(Ok(self.view.borrow().instance.clone().filter(|it| it.release == release)));
            }
            Request::Stop { kill, before_kill, reply } => {
                self.wanted = None;
                let stopped = self.stop(kill, before_kill).await;
                let _ = reply.send(stopped);
            }
        }
    }

    fn start_init(&mut self) {
        let Some(wanted) = &self.wanted else {
            self.state = State::Down;
            return;
        };
        self.context.hand_over(&wanted.release);
        let token = RunToken(*uuid::Uuid::new_v4().as_bytes());
        let run = self.context.hook_run(&wanted.release, Hook::Init, wanted.reason, None, token);
        let cancel = CancellationToken::new();
        let task = match run {
            Some(run) => spawn(run.run_unless(cancel.clone().cancelled_owned())),
            None => {
                let end = HookEnd { exit: Exit::Code(0), output: Default::default(), took: Duration::ZERO };
                spawn(async { end })
            }
        };
        self.state = State::Init { task, token, cancel };
    }

    async fn after_init(&mut self, end: &HookEnd) {
        let Some(Wanted { release, reason }) = &self.wanted else {
            self.state = State::Down;
            return;
        };
        let (release, reason) = (Arc::clone(release), *reason);
        if end.exit != Exit::Code(0) {
            return self.note_failed_start(format!("hook init {}", end.exit));
        }
        if let Err(error) = self.start(&release, reason, None).await {
            self.note_failed_start(error.to_string());
        }
    }

    /// Starts the `run` hook. The previous process must have exited.
    async fn start(
        &mut self,
        release: &Arc<Release>,
        reason: HookReason,
        step: Option<StepFacts>,
    ) -> Result<Instance, SpawnError> {
        // Leftovers of an earlier process must not run alongside the new one.
        leftovers::kill(&self.context).await;
        // What a crashed process has printed explains its successor's state too.
        if !matches!(reason, HookReason::Crash) {
            self.await_last_output().await;
            self.context.mark_log_start().await;
        }
        let context = &self.context;
        let program = release.path.join("hooks").join(Hook::Run.name());
        let user = release.manifest.service.user.as_ref().map(|user| format!(" as {user}")).unwrap_or_default();
        let error = |source| SpawnError { program: format!("{}{user}", program.display()), source };
        let account = context.user_for(release, Hook::Run).map_err(|why| error(std::io::Error::other(why)))?;
        let account = account.as_ref();
        let containers = context.containers();
        let sink =
            OutputSink::open(&context.layout.log("run"), account, containers.cgroup_prefix()).await.map_err(error)?;
        let launch = Launch {
            containers: &containers,
            release,
            account,
            data: context.layout.data(),
            writer: sink.writer_pid(),
        };
        let start = RunToken(*uuid::Uuid::new_v4().as_bytes());
        let mark = mark_of(&mark_prefix(context.node.node_id, &context.group), &release.ident, start);
        let mut command = launch.command(hook_command(&program), &mark);
        command.current_dir(context.layout.root());
        let environment = context.environment(release, reason, step);
        environment.apply(&mut command).map_err(|why| error(std::io::Error::other(why)))?;
        environment.hand_over_config(account);
        sink.redirect(&mut command).map_err(error)?;
        let started = launch.spawn(command).await;
        self.writing = sink.supervise_writer(started.as_ref().ok().map(|(process, _)| process.pid()));
        let (process, reaper) = started.map_err(error)?;
        self.reaper = reaper;
        // CRASH: before the record is stored, the next agent finds the process by its container.
        let instance = Instance {
            pid: process.pid(),
            start_time: process.start_time(),
            boot_id: context.node.boot_id,
            release: release.ident.clone(),
        };
        store_record(&context.layout, &instance, &start.to_string());
        tracing::info!(group = %context.group, pid = instance.pid, release = %instance.release, "started");
        self.mark_running(process, instance.clone(), Duration::ZERO);
        Ok(instance)
    }

    fn mark_running(&mut self, process: Process, instance: Instance, age: Duration) {
        let now = Instant::now();
        let since = now.checked_sub(age).unwrap_or(now);
        self.view.send_modify(|view| {
            view.instance = Some(instance.clone());
            view.up_since = Some(since);
            view.is_adopted = false;
        });
        self.state = State::Up { process, instance, since };
    }

    async fn after_exit(&mut self) {
        let State::Up { mut process, instance, since } = std::mem::replace(&mut self.state, State::Down) else {
            return;
        };
        if is_shutting_down().await {
            // systemd is stopping the scope. The remaining processes keep their `stop_timeout`.
            self.view.send_modify(|view| (view.instance, view.up_since) = (None, None));
            return std::future::pending().await;
        }
        // Kill the rest of the process group before the next start.
        let left_in_group = process.has_other_members();
        process.signal_group(Signal::KILL);
        let status = self.exit_status(&mut process).await;
        let how = status.map_or_else(|| "exited".to_owned(), |status| Exit::from(status).to_string());
        let left_behind = leftovers::kill(&self.context).await > 0 || left_in_group;
        self.await_last_output().await;
        if since.elapsed() >= BACKOFF_RESET_AFTER {
            self.backoff.reset();
        }
        tracing::warn!(group = %self.context.group, pid = instance.pid, %how, "the service has ended by itself");
        if let Some(wanted) = &mut self.wanted {
            wanted.reason = HookReason::Crash;
        }
        // Exit code 0 with leftover processes means that the service daemonized, and a daemon cannot be supervised.
        let daemon = if left_behind && how == Exit::Code(0).to_string() {
            "; the processes it left behind were killed: `run` must stay in the foreground"
        } else {
            ""
        };
        self.note_failed_start(format!("the process {how}{daemon}"));
    }

    async fn await_last_output(&mut self) {
        if let Some(writing) = self.writing.take() {
            let _ = timeout(OUTPUT_FLUSH_TIMEOUT, writing).await;
        }
    }

    async fn exit_status(&mut self, process: &mut Process) -> Option<ExitStatus> {
        match self.reaper.take() {
            Some(reaper) => reaper.exit_status().await,
            None => process.reap(),
        }
    }

    /// Records an exit or a failed start, and schedules a restart with back-off.
    fn note_failed_start(&mut self, why: String) {
        self.view.send_modify(|view| {
            view.instance = None;
            view.up_since = None;
            view.exit_count += 1;
            view.last_exit = Some(why);
        });
        self.state = match self.wanted {
            Some(_) => State::Due(Instant::now() + self.backoff.next_delay()),
            None => State::Down,
        };
    }

    async fn stop(&mut self, kill: watch::Receiver<u64>, before_kill: BeforeKill) -> Result<Stopped, StopFailed> {
        match std::mem::replace(&mut self.state, State::Down) {
            State::Down | State::Due(_) => {
                self.remove_leftovers().await?;
                Ok(Stopped { killed: false })
            }
            State::Init { task, token, cancel } => {
                cancel.cancel();
                let _ = task.await;
                let token = token.to_string();
                let _ = spawn_blocking(move || kill_by_environment(HOOK_TOKEN, |value| value == token)).await;
                Ok(Stopped { killed: false })
            }
            State::Up { process, instance, since } => {
                let stopped = self.stop_process(process, &instance, kill, before_kill).await;
                match stopped {
                    Ok(stopped) => {
                        self.view.send_modify(|view| {
                            view.instance = None;
                            view.up_since = None;
                            // An earlier crash is not why the service is down now.
                            view.last_exit = None;
                        });
                        self.remove_leftovers().await.map(|()| stopped)
                    }
                    Err((process, error)) => {
                        self.state = State::Up { process: *process, instance, since };
                        Err(error)
                    }
                }
            }
        }
    }

    async fn stop_process(
        &mut self,
        mut process: Process,
        instance: &Instance,
        mut kill: watch::Receiver<u64>,
        before_kill: BeforeKill,
    ) -> Result<Stopped, (Box<Process>, StopFailed)> {
        let settings = self.context.load(&instance.release).map(|release| release.manifest.service);
        let settings = settings.unwrap_or_else(|error| {
            tracing::warn!(%error, "could not read the manifest; using the default stop signal and timeout");
            Default::default()
        });
        let signal = settings.stop_signal.signal();
        process.signal_group(signal);
        // ORDER: the main process first gets the chance to stop its workers in its own way.
        let all_gone = async {
            process.group_gone().await;
            leftovers::stop(&self.context, signal).await;
        };
        let why_killed = tokio::select! {
            () = all_gone => None,
            Ok(()) = kill.changed() => Some("an immediate kill was requested".to_owned()),
            () = sleep_or_wait_forever(stop_limit(settings.stop_timeout)) => Some(format!("it outlived its stop_timeout of {}", settings.stop_timeout)),
        };
        let killed = why_killed.is_some();
        if let Some(why) = why_killed {
            tracing::warn!(group = %self.context.group, pid = instance.pid, "killed: {why}");
            before_kill();
            process.signal_group(Signal::KILL);
            if timeout(KILL_LIMIT, process.exited()).await.is_err() {
                return Err((Box::new(process), StopFailed::Unkillable(instance.pid)));
            }
        }
        // The status of a process that an earlier agent started is unknown.
        let unclean =
            self.exit_status(&mut process).await.map(Exit::from).filter(|it| !it.is_clean_stop(signal.as_raw()));
        if let Some(exit) = unclean.as_ref().filter(|_| !killed) {
            tracing::warn!(group = %self.context.group, pid = instance.pid, "the stop was not clean: the process {exit}");
        }
        Ok(Stopped { killed: killed || unclean.is_some() })
    }

    /// Kills what is left of the service, and waits until it is gone.
    async fn remove_leftovers(&self) -> Result<(), StopFailed> {
        leftovers::kill(&self.context).await;
        let left = leftovers::find(&self.context);
        let Some(first) = left.first() else { return Ok(()) };
        leftovers::kill(&self.context).await;
        timeout(KILL_LIMIT, leftovers::exited(&left)).await.map_err(|_| StopFailed::Unkillable(first.pid))
    }

    /// Gives an adopted process a container if it has none.
    async fn contain_adopted(&self) {
        let State::Up { instance, .. } = &self.state else { return };
        let Ok(release) = self.context.load(&instance.release) else { return };
        let writer = find_writer(instance.pid).map(|writer| writer.pid());
        self.context.containers().enclose_running(instance.pid, writer, &release, &self.context.layout.data()).await;
    }
}

async fn next_event(state: &mut State) -> Event {
    match state {
        State::Down => std::future::pending().await,
        State::Due(at) => {
            sleep_until(*at).await;
            Event::Due
        }
        State::Init { task, .. } => match task.await {
            Ok(end) => Event::InitEnded(end),
            // The runtime is shutting down.
            Err(_) => std::future::pending().await,
        },
        State::Up { process, .. } => {
            process.exited().await;
            Event::Exited
        }
    }
}

/// How long to wait before killing the process. `None` means no limit.
fn stop_limit(stop_timeout: Millis) -> Option<Duration> {
    (stop_timeout != NO_STOP_TIMEOUT).then(|| Duration::from_millis(stop_timeout.0))
}

async fn sleep_or_wait_forever(stop_limit: Option<Duration>) {
    match stop_limit {
        Some(stop_limit) => sleep(stop_limit).await,
        None => std::future::pending().await,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stop_timeout_may_have_no_limit() {
        assert_eq!(stop_limit(Millis::from_secs(90)), Some(Duration::from_secs(90)));
        assert_eq!(stop_limit(NO_STOP_TIMEOUT), None);
    }
}
