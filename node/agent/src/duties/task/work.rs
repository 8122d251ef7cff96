//! Starts a job's keeper, and learns how its work has ended.

use std::fs::{self, File};
use std::io;
use std::process::{Command, Stdio};

use rollcall_steps::{JobKind, PatchPlan, Progress, TaskAction, TaskEvent, TaskFailure, TaskFault, TaskId, TaskLane};

use super::folder::{TryFolder, load_json, store_json};
use super::keeper::{Outcome, Work};
use super::run::failure_of;
use super::{TaskRunner, failed};
use crate::host::backoff::Backoff;
use crate::host::disk::{DiskError, create_dir};
use crate::host::marks::{KEEPER, TASK_FOLDER};
use crate::host::process::{Process, kill_by_environment};
use crate::host::task::{spawn, spawn_blocking};
use crate::tools::package_worker::PROGRAM;
use crate::tools::peers::JOIN_VARIABLE;
use crate::tools::shutdown_watch::ShutdownWatch;

impl TaskRunner {
    /// Creates the folder of a try, and describes its work there.
    pub(super) fn prepare_work(&self, id: TaskId, work: &Work) -> Result<TryFolder, DiskError> {
        let folder = self.folder.of_try(id);
        create_dir(&folder.0)?;
        self.node.sequencer.read(|sequence| {
            self.folder.remove_old_tries(sequence.tasks.journal_of(self.lane), sequence.tasks.orders())
        });
        // A patch may have had an earlier turn.
        for file in [folder.outcome(), folder.agent_restart()] {
            let _ = fs::remove_file(file);
        }
        // CRASH: this syncs the folder, so that no earlier outcome counts for this work.
        store_json(&folder.work(), work)?;
        Ok(folder)
    }

    /// Journals the start, and then starts the keeper. `input` is the package manager's lock. Returns a failure to journal.
    pub(super) async fn start_prepared_work(
        &self,
        action: &TaskAction,
        plan: Option<PatchPlan>,
        input: Option<File>,
    ) -> Option<TaskEvent> {
        let id = action.id();
        if matches!(action, TaskAction::Resume(_)) {
            self.say(id, "the installation was interrupted, and continues");
            // The outcome, if there is one, is that of the interruption.
            let _ = fs::remove_file(self.folder.of_try(id).outcome());
        }
        // CRASH: from here on, a command counts as started.
        self.unless_outdated(action, self.record(id, TaskEvent::Begun(self.node.boot_id, plan))).await?;
        if self.record_of(id).kind == JobKind::Patch {
            self.watch_shutdowns(id, ShutdownWatch::begin);
        }
        let error = self.spawn_keeper(id, input).await.err()?;
        let fault =
            if self.record_of(id).kind == JobKind::Run { TaskFault::CommandFailed } else { TaskFault::InstallFailed };
        Some(failed(TaskFailure::new(fault, format!("the job could not start: {error}"))))
    }

    async fn spawn_keeper(&self, id: TaskId, input: Option<File>) -> io::Result<()> {
        let locks = self.folder.for_locks(self.lane, id);
        locks.renew_command_file()?;
        let held = locks.open_command_file()?;
        held.lock_shared()?;
        let mut command = Command::new(PROGRAM);
        command.arg(KEEPER).arg(self.folder.of_try(id).0).current_dir("/");
        command.env_remove(JOIN_VARIABLE).env_remove("NOTIFY_SOCKET");
        command.stdin(input.map_or_else(Stdio::null, Stdio::from)).stdout(held).stderr(Stdio::null());
        let mut keeper = Process::spawn(&mut command).await.map_err(io::Error::other)?;
        tracing::info!(rollout = %id.rollout, pid = keeper.pid(), "the job has started");
        spawn(async move {
            keeper.exited().await;
            keeper.reap();
        });
        Ok(())
    }

    /// Waits for the keeper, whichever agent has started it.
    pub(super) async fn await_work(&self, id: TaskId) -> TaskEvent {
        let record = self.record_of(id);
        let announces_reboot = match record.kind {
            JobKind::Patch => match self.await_installation(id).await {
                Ok(()) => false,
                Err(failure) => return failed(failure),
            },
            JobKind::Run | JobKind::Drain => self.await_keeper(id).await,
        };
        let folder = self.folder.of_try(id);
        let is_same_boot = matches!(record.progress, Progress::Working { boot_id, .. } if boot_id == self.node.boot_id);
        let Some(outcome) = load_json::<Outcome>(&folder.outcome()) else {
            // Without its keeper, nothing bounds what is left of the work.
            let mark = folder.0.to_string_lossy().into_owned();
            let _ = spawn_blocking(move || kill_by_environment(TASK_FOLDER, |found| found == mark)).await;
            if record.kind == JobKind::Patch {
                return TaskEvent::Interrupted;
            }
            // The command may have ordered a reboot before that.
            return self.after_command(id, Some(TaskFailure::of_lost_command()), is_same_boot, announces_reboot).await;
        };
        match record.kind {
            JobKind::Patch => self.after_installation(&record, outcome).await,
            JobKind::Run | JobKind::Drain => {
                self.after_command(id, failure_of(outcome.end), is_same_boot, announces_reboot).await
            }
        }
    }

    /// Completes when nothing holds the command file. Returns whether `rollcall-node lock --reboot` has run in the job.
    pub(super) async fn await_keeper(&self, id: TaskId) -> bool {
        let mut backoff = Backoff::standard();
        loop {
            match self.folder.for_locks(self.lane, id).wait_for_command().await {
                Ok(announces_reboot) => return announces_reboot,
                // Somebody has removed the folder, and no outcome can be stored there.
                Err(error) if self.lane == TaskLane::Now && error.kind() == io::ErrorKind::NotFound => return false,
                Err(error) => tracing::error!(%error, "can't watch the job's process; the job stays open"),
            }
            tokio::time::sleep(backoff.next_delay()).await;
        }
    }
}
