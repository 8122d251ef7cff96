//! Runs the command of a run.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;

use nix::unistd::{User, geteuid};
use rollcall_ident::Millis;
use rollcall_steps::{
    Job, OwedRestart, RunJob, TaskAction, TaskEvent, TaskFailure, TaskFault, TaskId, TaskLane, TaskOrder, TaskOutcome,
};

use super::keeper::{End, Work};
use super::{TaskRunner, failed};
use crate::host::disk::{DiskError, write_private};
use crate::host::systemd::{is_shutdown_pending_since, shutdown_schedule};

const PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/// What a shell reports for a program that it can't start.
const NOT_RUNNABLE: i32 = 127;

impl TaskRunner {
    pub(super) async fn start_run(&self, action: &TaskAction, order: &TaskOrder, job: &RunJob) -> Option<TaskEvent> {
        let noted = self.unless_outdated(action, self.note_before_run(order)).await?;
        if let Some(fault) = self.accepted_fault_of_last_try(order).filter(|_| noted.is_ok()) {
            self.say(order.id, "the command has succeeded in an earlier try, and does not run again");
            let has_restarted = fault == TaskFault::UnitFailed;
            return Some(TaskEvent::Worked(if has_restarted {
                Vec::new()
            } else {
                self.restarts_of_run(order.id).await
            }));
        }
        if let Err(why) = noted.and_then(|()| self.prepare_command(action.id(), job).map_err(|it| it.to_string())) {
            return Some(failed(TaskFailure::new(TaskFault::CommandFailed, format!("the command has not run: {why}"))));
        }
        self.start_prepared_work(action, None, None).await
    }

    fn prepare_command(&self, id: TaskId, job: &RunJob) -> Result<(), DiskError> {
        let script = self.folder.of_try(id).script();
        let (program, arguments) = match job.arguments.split_first().filter(|_| job.script.is_empty()) {
            Some((program, arguments)) => (program.into(), arguments.to_vec()),
            None => (script.clone(), job.arguments.clone()),
        };
        let is_script = program == script;
        let environment = self.environment(id);
        let timeout_ms = job.timeout.0;
        self.prepare_work(
            id,
            &Work { program, is_script, arguments, has_clean_environment: true, environment, timeout_ms },
        )?;
        write_private(&self.folder.of_try(id).earlier_shutdown(), shutdown_schedule().as_bytes())?;
        if is_script {
            write_private(&script, &job.script)?;
            fs::set_permissions(&script, Permissions::from_mode(0o700)).map_err(DiskError::new("write", &script))?;
        }
        Ok(())
    }

    fn environment(&self, id: TaskId) -> Vec<(String, String)> {
        let user = User::from_uid(geteuid()).ok().flatten();
        let name = user.as_ref().map(|user| user.name.clone()).unwrap_or_default();
        let variables = [
            ("PATH", PATH.to_owned()),
            ("LANG", "C.UTF-8".to_owned()),
            ("HOME", user.map_or_else(|| "/".to_owned(), |user| user.dir.display().to_string())),
            ("USER", name.clone()),
            ("LOGNAME", name),
            ("ROLLCALL_NODE", self.node.name.to_string()),
            ("ROLLCALL_ROLLOUT", id.rollout.to_string()),
            ("ROLLCALL_FENCE", self.record_of(id).fence.to_string()),
        ];
        variables.map(|(name, value)| (name.to_owned(), value)).into()
    }

    /// A command that has begun a reboot keeps the turn until then, even if it has failed. One without a turn ends at once.
    pub(super) async fn after_command(
        &self,
        id: TaskId,
        failure: Option<TaskFailure>,
        is_same_boot: bool,
        announces_reboot: bool,
    ) -> TaskEvent {
        if self.lane == TaskLane::Now {
            return failure.map_or(TaskEvent::Ended(TaskOutcome::Done(None)), failed);
        }
        let earlier = fs::read_to_string(self.folder.of_try(id).earlier_shutdown()).unwrap_or_default();
        if is_same_boot && (announces_reboot || is_shutdown_pending_since(&earlier).await) {
            self.say(id, "the node keeps its turn until it has rebooted");
            return TaskEvent::RebootBegun { from: self.node.boot_id, kernel: None, failure, plan: None };
        }
        match failure {
            Some(failure) => failed(failure),
            None if is_same_boot => TaskEvent::Worked(self.restarts_of_run(id).await),
            // The boot has restarted the service.
            None => TaskEvent::Worked(Vec::new()),
        }
    }

    /// A restarted agent learns from the orders whether the run restarts a service.
    pub(super) async fn restarts_of_run(&self, id: TaskId) -> Vec<OwedRestart> {
        let granted = self.record_of(id).fence;
        self.node.sequencer.until(|sequence| sequence.tasks.has_heard_of(granted).then_some(())).await;
        match self.order(id).map(|order| order.job) {
            Some(Job::Run(RunJob { group: Some(group), restarts: true, .. })) => {
                self.owed_restarts(&self.planner().with_dependents([group].into()))
            }
            _ => Vec::new(),
        }
    }

    pub(super) async fn finish_run(&self, order: &TaskOrder) -> Result<TaskEvent, TaskFailure> {
        let succeeded = |failure| TaskFailure { exit_code: Some(0), ..failure };
        self.check_configs_after_run(order).await.map_err(succeeded)?;
        self.restart_services(order, &[], async { Ok(()) }).await.map_err(succeeded)?;
        if let Job::Run(RunJob { group: Some(group), reloads: true, .. }) = &order.job {
            self.reload_service(order.id, group).await.map_err(succeeded)?;
        }
        self.compare_after_run(order).await?;
        Ok(TaskEvent::Ended(TaskOutcome::Done(None)))
    }
}

pub(super) fn failure_of(end: End) -> Option<TaskFailure> {
    let (fault, detail, exit_code) = match end {
        End::Exited(0) => return None,
        End::Exited(code) => (TaskFault::CommandFailed, format!("the command exited with {code}"), Some(code)),
        End::NotStarted(why) => (TaskFault::CommandFailed, why, Some(NOT_RUNNABLE)),
        End::TimedOut { after_ms } => {
            let limit = Millis(after_ms);
            (TaskFault::CommandTimeout, format!("the command and its children were ended after {limit}"), None)
        }
    };
    Some(TaskFailure { exit_code, ..TaskFailure::new(fault, detail) })
}
