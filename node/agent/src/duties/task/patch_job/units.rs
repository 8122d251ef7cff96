//! Checks that the units which ran before a patch still run, for the cluster or before the patch reports its end.

use rollcall_packages::CheckTime;
use rollcall_steps::{TaskFailure, TaskFault, TaskOrder};

use crate::duties::task::TaskRunner;
use crate::tools::unit_check::{UnitsFailure, begin_soak, check_units};

fn task_failure(UnitsFailure { detail, output }: UnitsFailure) -> TaskFailure {
    TaskFailure { output, ..TaskFailure::new(TaskFault::UnitFailed, detail) }
}

impl TaskRunner {
    /// Answers the cluster's requests. Runs until the agent ends.
    pub(in crate::duties::task) async fn answer_unit_checks(&self) {
        self.node.confirmed().await;
        let sequencer = &self.node.sequencer;
        loop {
            let check = sequencer.until(|sequence| sequence.tasks.due_unit_check()).await;
            let time = if check.is_in_turn { CheckTime::InTurn } else { CheckTime::Later };
            let withdrawn = sequencer.until(|sequence| (sequence.tasks.due_unit_check() != Some(check)).then_some(()));
            let checked = async {
                if check.is_in_turn && self.has_left_updates_out() {
                    self.node.look_timing.until_reported().await;
                }
                self.check_units(time).await
            };
            tokio::select! {
                () = withdrawn => {}
                result = checked => sequencer.change(|sequence| sequence.tasks.note_unit_check(check, result)),
            }
        }
    }

    fn has_left_updates_out(&self) -> bool {
        self.planner().folders.prepared_patch().is_ok_and(|patch| patch.is_some_and(|it| !it.left_out.is_empty()))
    }

    /// Begins the units' soak, after the restarts or the reboot. A cluster that asks for no check gets its result now.
    pub(super) async fn soak_units(&self, order: &TaskOrder) -> Result<(), TaskFailure> {
        begin_soak(self.folder.packages(), order.id.rollout.to_string()).await.map_err(task_failure)?;
        if order.checks_units { Ok(()) } else { self.check_units(CheckTime::InTurn).await }
    }

    async fn check_units(&self, time: CheckTime) -> Result<(), TaskFailure> {
        let planner = self.planner();
        let of_groups = [planner.units(), planner.started_units()].concat();
        check_units(self.folder.packages(), time, of_groups).await.map_err(task_failure)
    }
}
