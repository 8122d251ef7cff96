//! The check before the turn of a run, and the comparison after it. Without guards in its order, it has neither.

use rollcall_ident::{Accepted, GroupName, Risk};
use rollcall_packages::CheckTime;
use rollcall_steps::{Job, Progress, RunJob, TaskFailure, TaskFault, TaskId, TaskOrder, TaskOutcome};

use super::TaskRunner;
use super::patch_job::task_failure;
use crate::service::risks::Disturbance;
use crate::service::served::{Leeway, MachineCheck, check_configs, discard_note, folders_of_command, note_machine};

fn guarded_run(order: &TaskOrder) -> Option<(&RunJob, &Accepted)> {
    if let Job::Run(job) = &order.job { Some((job, job.guards.as_ref()?)) } else { None }
}

impl TaskRunner {
    /// Fails before the drain if a risk forbids the run's restart. The command may repair a configuration first.
    pub(super) async fn check_risks_of_run(&self, order: &TaskOrder) -> Result<(), TaskFailure> {
        let Some((_, accepted)) = guarded_run(order) else { return Ok(()) };
        let mut accepted = accepted.clone();
        accepted.add(&Accepted::from_iter([Risk::BrokenConfig]));
        self.check_restart(order, &accepted, TaskFault::Risk).await
    }

    async fn check_restart(&self, order: &TaskOrder, accepted: &Accepted, fault: TaskFault) -> Result<(), TaskFailure> {
        let Job::Run(RunJob { group: Some(group), restarts: true, .. }) = &order.job else { return Ok(()) };
        let planner = self.planner();
        let turn = Disturbance { units: planner.units_stopped_with(group), ..Disturbance::default() };
        let refusal = planner.search().refusal(turn, accepted, order.id.rollout).await;
        refusal.map_or(Ok(()), |why| Err(TaskFailure::new(fault, why)))
    }

    /// Call it after the drains, and before the command.
    pub(super) async fn note_before_run(&self, order: &TaskOrder) -> Result<(), String> {
        let Some((_, accepted)) = guarded_run(order) else { return Ok(()) };
        let (planner, work) = (self.planner(), order.id.rollout.to_string());
        let is_drained = |group: &GroupName| order.turn.as_ref().is_some_and(|turn| turn.covers_group(group));
        let leeway = Leeway {
            unchecked_units: planner.started_units(),
            changed_units: planner.units_of(is_drained),
            excuses_stops: true,
            accepted: accepted.clone(),
            ..Leeway::default()
        };
        for unknown in note_machine(&self.node, &folders_of_command(&self.node, &work), work, &leeway).await? {
            self.say(order.id, &unknown);
        }
        Ok(())
    }

    /// The fault of the previous try, if its command has succeeded, and a person has since accepted what has failed after it.
    pub(super) fn accepted_fault_of_last_try(&self, order: &TaskOrder) -> Option<TaskFault> {
        let (_, accepted) = guarded_run(order)?;
        let last = TaskId { retries: order.id.retries.checked_sub(1)?, ..order.id };
        let progress = self.node.sequencer.read(|sequence| Some(sequence.tasks.journal.get(last)?.progress.clone()))?;
        let Progress::Ended(TaskOutcome::Failed(TaskFailure { fault, exit_code: Some(0), .. })) = progress else {
            return None;
        };
        let is_accepted = match fault {
            TaskFault::UnitFailed => accepted.has_any_loss() || !accepted.named_losses().is_empty(),
            TaskFault::RestartFailed => accepted.has_risk(Risk::BrokenConfig.name()),
            _ => false,
        };
        is_accepted.then_some(fault)
    }

    /// Fails if the command has broken a configuration, or has left that of its service broken. Call it before the restart.
    pub(super) async fn check_configs_after_run(&self, order: &TaskOrder) -> Result<(), TaskFailure> {
        let Some((_, accepted)) = guarded_run(order).filter(|(_, it)| !it.has_risk(Risk::BrokenConfig.name())) else {
            return Ok(());
        };
        let work = order.id.rollout.to_string();
        check_configs(&self.node, &folders_of_command(&self.node, &work), &work).await.map_err(|why| {
            let advice = format!("If that is meant, run `rollcall rollout retry {work} --accept broken-config`");
            TaskFailure::new(TaskFault::RestartFailed, format!("{why}. {advice}"))
        })?;
        let mut others: Accepted = Risk::ALL.iter().filter(|risk| **risk != Risk::BrokenConfig).collect();
        others.add(accepted);
        self.check_restart(order, &others, TaskFault::RestartFailed).await
    }

    /// Call it after the command, and after its restart or its reboot.
    pub(super) async fn compare_after_run(&self, order: &TaskOrder) -> Result<(), TaskFailure> {
        let Some((_, accepted)) = guarded_run(order) else { return Ok(()) };
        let (planner, work) = (self.planner(), order.id.rollout.to_string());
        let check = MachineCheck {
            node: &self.node,
            folders: folders_of_command(&self.node, &work),
            rollout: work.clone(),
            time: CheckTime::InTurn,
            units_of_groups: [planner.units(), planner.started_units()].concat(),
            accepted: accepted.clone(),
            accepting_command: Some(format!("rollcall rollout retry {work}")),
        };
        check.end_turn().await.map_err(|failure| TaskFailure { exit_code: Some(0), ..task_failure(failure) })?;
        discard_note(&self.node, &work);
        Ok(())
    }
}
