//! Performs the actions that the agent's rules derive for its tasks. `patch.rs` has what only a patch does.

use std::future::pending;
use std::rc::Rc;
use std::time::Duration;

use rollcall_ident::{Fence, GroupName};
use rollcall_steps::{
    Job, JobKind, OwedRestart, Progress, RunJob, TaskAction, TaskEvent, TaskFailure, TaskFault, TaskId, TaskOutcome,
    TaskRecord, Warnings,
};
use tokio::task::spawn_local;
use tokio::time::sleep;

use super::agent::Agent;
use super::system::{JobExit, PackageVersions, System};
use crate::groups::{GROUPS, index_of};
use crate::planted::{Planted, is_planted};

/// The argument of a command that reboots its machine.
pub const REBOOT_COMMAND: &str = "reboot";

/// How often the agent looks at a process that it waits for.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// BOUND: the polls for a restarted service's new process.
const RESTART_POLLS: u32 = 100;

/// After this time, a service that is slow to stop is killed.
const STOP_TIMEOUT: Duration = Duration::from_millis(1_300);

/// Recovers the task journal, and follows the orders for tasks.
pub(super) fn start(agent: &Rc<Agent>) {
    let Some(journal) = agent.machine.borrow().system.as_ref().map(|system| system.journal.clone()) else { return };
    agent.fences.borrow_mut().raise(journal.fence);
    let kills = agent.system(|system| system.kills.clone());
    agent.change(|sequence| (sequence.tasks.journal, sequence.tasks.kills) = (journal, kills));
    spawn_local(agent.clone().answer_unit_checks());
    let agent = agent.clone();
    spawn_local(async move {
        loop {
            let action = agent.until(|sequence| sequence.task_action(*agent.fences.borrow())).await;
            agent.judge.note(&agent.name, format_args!("does {action:?}"));
            agent.perform(&action).await;
        }
    });
}

impl Agent {
    async fn perform(&self, action: &TaskAction) {
        match *action {
            TaskAction::Plan(id) => self.download(action, id).await,
            TaskAction::Accept(id, fence) => {
                self.record(id, TaskEvent::Accepted(self.job(id).kind(), fence, None)).await;
            }
            TaskAction::Replan(id, fence) => self.plan_again(action, id, fence).await,
            TaskAction::Refuse(id, fence, ref failure) => {
                self.record(id, TaskEvent::Refused(self.job(id).kind(), fence, failure.clone())).await;
            }
            TaskAction::Start(id) => match self.job(id) {
                Job::Patch(job) => self.start_installation(id, &job).await,
                Job::Run(job) => self.start_command(id, &job).await,
                Job::RunNow(_) | Job::Drain => unreachable!("only a patch or a run starts something in a turn"),
            },
            TaskAction::Await(id) => self.await_process(id).await,
            TaskAction::Resume(id) => self.install(id, None).await,
            TaskAction::Finish(id) => match self.job(id) {
                Job::Patch(job) => self.finish_patch(id, &job).await,
                Job::Run(_) | Job::RunNow(_) | Job::Drain => self.finish_run(id).await,
            },
            TaskAction::Reboot(id) => {
                let fence = self.record_of(id).fence;
                self.takes_for_job(fence, None);
                self.machine.borrow_mut().order_reboot(fence, self.judge.now_ms());
                self.unless_overtaken(action, pending::<()>()).await;
            }
            TaskAction::AwaitReboot(id) if self.machine.borrow().pending_reboot.is_none() => {
                self.record(id, TaskEvent::RebootCancelled).await;
            }
            TaskAction::AwaitReboot(_) => drop(self.unless_overtaken(action, pending::<()>()).await),
            TaskAction::Confirm(id) => self.confirm_reboot(id).await,
        }
    }

    /// Awaits `work`, or returns `None` once another action is due.
    pub(super) async fn unless_overtaken<T>(&self, action: &TaskAction, work: impl Future<Output = T>) -> Option<T> {
        let overtaken = self.until(|it| (it.task_action(*self.fences.borrow()).as_ref() != Some(action)).then_some(()));
        tokio::select! {
            biased;
            () = overtaken => None,
            done = work => Some(done),
        }
    }

    /// Stores an event in the task journal. It takes effect only after the sync.
    pub(super) async fn record(&self, id: TaskId, event: TaskEvent) {
        let is_synced = !(matches!(event, TaskEvent::Begun(..)) && is_planted(Planted::UnsyncedStart));
        let journal = self.sequence.borrow().tasks.record(id, event);
        self.system(|system| system.journal = journal.clone());
        if is_synced {
            // CRASH: the journal is written but not synced. It survives an agent crash, and a power cut may lose it.
            sleep(Duration::from_millis(1 + self.system(|system| system.draw(30)))).await;
            self.system(|system| system.synced_journal = journal.clone());
        }
        self.fences.borrow_mut().raise(journal.fence);
        self.change(|sequence| sequence.tasks.journal = journal);
    }

    pub(super) async fn end_job(&self, id: TaskId, outcome: TaskOutcome) {
        self.record(id, TaskEvent::Ended(outcome)).await;
    }

    pub(super) fn system<T>(&self, with: impl FnOnce(&mut System) -> T) -> T {
        with(self.machine.borrow_mut().system.as_mut().expect("only a machine with a system gets tasks"))
    }

    pub(super) fn job(&self, id: TaskId) -> Job {
        let sequence = self.sequence.borrow();
        sequence.tasks.orders().iter().find(|order| order.id == id).expect("the action is ordered").job.clone()
    }

    pub(super) fn record_of(&self, id: TaskId) -> TaskRecord {
        self.sequence.borrow().tasks.journal.get(id).expect("the grant is accepted").clone()
    }

    /// Shows the judge that a job disturbs one service, or with `None` the whole machine.
    pub(super) fn takes_for_job(&self, fence: Fence, only: Option<usize>) {
        self.judge.jobs(|jobs| jobs.disturbs(&self.name, fence, only));
        let is_taken = |group| only.is_none_or(|only| only == group);
        self.machine.borrow().show_disturbance(&self.judge, fence, is_taken, false);
    }

    /// Starts the job's process, and returns when it ends.
    pub(super) fn start_process(&self, id: TaskId) -> u64 {
        let now_ms = self.judge.now_ms();
        self.judge.job_begins(&self.name, id.rollout);
        self.system(|system| system.start_process(id, now_ms))
    }

    async fn start_command(&self, id: TaskId, job: &RunJob) {
        let group = job.group.as_ref().map(index_of);
        self.system(|system| {
            system.process = None;
            system.transaction = PackageVersions::default();
            system.restarts = group.filter(|_| job.restarts);
        });
        let boot_id = self.machine.borrow().boot_id();
        self.record(id, TaskEvent::Begun(boot_id, None)).await;
        let fence = self.record_of(id).fence;
        self.judge.count("commands of runs");
        self.judge.jobs(|jobs| jobs.command_starts(&self.name, id));
        self.takes_for_job(fence, group);
        let ends_at_ms = self.start_process(id);
        self.draw_harm(id, group, ends_at_ms);
        let delay_ms = self.system(|system| system.draw(1_000));
        let machine = &mut *self.machine.borrow_mut();
        if group.is_none() {
            machine.command = Some((fence, ends_at_ms));
        }
        if job.arguments == [REBOOT_COMMAND] {
            machine.order_reboot(fence, ends_at_ms + delay_ms);
        }
    }

    /// As faults, a command breaks the service that it is for after a while, or the machine's other service at once.
    fn draw_harm(&self, id: TaskId, group: Option<usize>, ends_at_ms: u64) {
        let services = self.machine.borrow().services.clone();
        if let Some(service) = services.get(group.unwrap_or(0)).filter(|_| self.system(|system| system.has_fault(0.1)))
        {
            let delay_ms = 2_000 + self.system(|system| system.draw(4_000));
            service.borrow_mut().breaks_later = Some((id.rollout, ends_at_ms + delay_ms));
        }
        if let Some(other) = group.filter(|_| services.len() == 2).map(|group| 1 - group)
            && self.system(|system| system.has_fault(0.1))
            && services[other].borrow_mut().break_running()
        {
            self.judge.count("neighbours broken by runs");
            self.judge.for_group(other).broken_by_packages(&self.name, id.rollout, self.record_of(id).fence);
        }
    }

    async fn await_process(&self, id: TaskId) {
        let process = || self.system(|system| system.process).filter(|process| process.id == id);
        while process().is_some_and(|process| process.ends_at_ms.is_some()) {
            sleep(POLL_INTERVAL).await;
        }
        let is_run = self.record_of(id).kind == JobKind::Run;
        let failure = match process().map_or(JobExit::Lost, |process| process.exit) {
            JobExit::Lost if is_run => Some(TaskFailure::of_lost_command()),
            JobExit::Lost => return self.record(id, TaskEvent::Interrupted).await,
            JobExit::Failed if is_run => Some(TaskFailure { exit_code: Some(1), ..failure(TaskFault::CommandFailed) }),
            JobExit::Failed => Some(failure(TaskFault::InstallFailed)),
            JobExit::ScriptFailed(package) => {
                self.judge.count("scripts that fail");
                let blamed_packages = Warnings(vec![package.to_string()]);
                Some(TaskFailure { blamed_packages, ..failure(TaskFault::InstallFailed) })
            }
            JobExit::Ok => None,
        };
        let from = self.machine.borrow().boot_id();
        let has_ordered_reboot = is_run && self.machine.borrow().pending_reboot.is_some();
        let event = match failure {
            _ if has_ordered_reboot => TaskEvent::RebootBegun { from, kernel: None, failure, plan: None },
            Some(failure) => TaskEvent::Ended(TaskOutcome::Failed(failure)),
            None if is_run => TaskEvent::Worked(self.owed_restarts(self.system(|system| system.restarts))),
            None => TaskEvent::Worked(self.owed_restarts(self.record_of(id).plan.iter().flat_map(indexes_of))),
        };
        self.record(id, event).await;
    }

    fn owed_restarts(&self, groups: impl IntoIterator<Item = usize>) -> Vec<OwedRestart> {
        let machine = self.machine.borrow();
        let owed = |group: usize| OwedRestart { group: name_of(group), instance: machine.instance_of(group) };
        groups.into_iter().filter(|group| machine.is_provisioned(*group)).map(owed).collect()
    }

    /// Restarts the services that the job still owes it, with those that depend on them.
    pub(super) async fn restart_owed(&self, id: TaskId) -> Result<(), TaskFailure> {
        let TaskRecord { fence, progress: Progress::Worked(owed), .. } = self.record_of(id) else { return Ok(()) };
        for restart in owed {
            let group = index_of(&restart.group);
            let instance = || self.machine.borrow().instance_of(group);
            if !restart.is_due(instance().as_ref()) {
                continue;
            }
            let stopped = self.machine.borrow().with_dependents([group]);
            for group in &stopped {
                self.judge.count("services restarted by tasks");
                self.takes_for_job(fence, Some(*group));
            }
            if instance().is_some() && self.system(|system| system.has_fault(0.1)) {
                self.kill_after_timeout(id, restart.group.clone()).await;
            }
            stopped.into_iter().for_each(|group| self.machine.borrow().services[group].borrow_mut().process = None);
            // The supervisor starts them again.
            for _ in (0..RESTART_POLLS).take_while(|_| instance().is_none()) {
                sleep(POLL_INTERVAL).await;
            }
            instance().ok_or_else(|| failure(TaskFault::RestartFailed))?;
        }
        Ok(())
    }

    async fn kill_after_timeout(&self, id: TaskId, group: GroupName) {
        sleep(STOP_TIMEOUT).await;
        self.judge.killed(&self.name, id.rollout);
        let kills = self.sequence.borrow().tasks.record_kill(id, group);
        self.system(|system| system.kills = kills.clone());
        self.change(|sequence| sequence.tasks.kills = kills);
    }

    async fn finish_run(&self, id: TaskId) {
        let restarted = self.restart_owed(id).await;
        self.end_job(id, restarted.map_or_else(TaskOutcome::Failed, |()| TaskOutcome::Done(None))).await;
    }

    async fn confirm_reboot(&self, id: TaskId) {
        let record = self.record_of(id);
        let outcome = match record.progress {
            Progress::Rebooting { failure: Some(failure), .. } => TaskOutcome::Failed(failure),
            _ if record.kind == JobKind::Patch => return self.judge_reboot(id).await,
            _ => TaskOutcome::Done(record.plan),
        };
        self.end_job(id, outcome).await;
    }
}

fn indexes_of(plan: &rollcall_steps::PatchPlan) -> impl Iterator<Item = usize> {
    plan.groups.iter().map(index_of)
}

pub(super) fn name_of(group: usize) -> GroupName {
    GROUPS[group].name.parse().expect("the name is well-formed")
}

/// A failure whose detail is the name of its reason.
pub(super) fn failure(fault: TaskFault) -> TaskFailure {
    TaskFailure::new(fault, fault.name())
}
