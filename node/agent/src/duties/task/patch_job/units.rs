//! Checks that the machine serves what it served before a patch, for the cluster or before the patch reports its end.

use std::time::Duration;

use rollcall_ident::RolloutId;
use rollcall_packages::{Breakage, CheckTime, Pin};
use rollcall_steps::{Health, TaskFailure, TaskFault, TaskOrder, UnitAnswer};

use crate::duties::task::TaskRunner;
use crate::service::served::{MachineCheck, note_served, require_served_again};
use crate::tools::package_worker::{Question, ask};
use crate::tools::unit_check::{UnitsFailure, begin_soak};

/// BOUND: the wait within one request of the cluster, which gives up after five minutes.
const LONGEST_ANSWER: Duration = Duration::from_secs(240);

fn task_failure(UnitsFailure { detail, output, .. }: UnitsFailure) -> TaskFailure {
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
                let limit = self.node.serving_deadline.min(LONGEST_ANSWER);
                // Its request is withdrawn then.
                let Some(order) = self.order(check.id) else { return std::future::pending().await };
                self.machine_check(order.noted_patch(), time).run(limit).await.map_err(task_failure)?;
                self.missing_versions(&order).await
            };
            tokio::select! {
                () = withdrawn => {}
                result = checked => sequencer.change(|sequence| sequence.tasks.note_unit_check(check, result)),
            }
        }
    }

    async fn missing_versions(&self, order: &TaskOrder) -> UnitAnswer {
        if order.asked_versions.is_empty() {
            return Ok(Vec::new());
        }
        let pins = order.asked_versions.iter().cloned().map(|(name, version)| Pin { name, version }).collect();
        let unknown =
            |why| TaskFailure::new(TaskFault::UnitFailed, format!("can't list the installed packages: {why}"));
        ask(Question::MissingVersions(self.folder.packages(), pins), LONGEST_ANSWER).await.map_err(unknown)
    }

    /// What the patch that the order repairs has broken.
    pub(super) async fn breakage(&self, order: &TaskOrder) -> Breakage {
        let mut breakage = self.machine_check(order.noted_patch(), CheckTime::InTurn).breakage().await;
        let unwell: Vec<_> = self.node.sequencer.read(|sequence| {
            let unwell = sequence.members.iter().filter(|member| !member.is_up || member.health != Health::Healthy);
            unwell.map(|member| member.group.clone()).collect()
        });
        breakage.units.extend(self.planner().units_of(|group| unwell.contains(group)));
        breakage
    }

    fn has_left_updates_out(&self) -> bool {
        self.planner().folders.prepared_patch().is_ok_and(|patch| patch.is_some_and(|it| !it.left_out.is_empty()))
    }

    /// Call it after the drains, and before the installation.
    pub(super) async fn note_served(&self, order: &TaskOrder) -> Result<(), String> {
        let (planner, rollout) = (self.planner(), order.noted_patch().to_string());
        if order.noted_patch() != order.id.rollout {
            require_served_again(&planner.folders)?;
        }
        for unknown in note_served(&self.node, &planner.folders, rollout, &planner.started_units()).await? {
            self.say(order.id, &unknown);
        }
        Ok(())
    }

    /// Begins the units' soak, after the restarts or the reboot. A cluster that asks for no check gets its result now.
    pub(super) async fn soak_units(&self, order: &TaskOrder) -> Result<(), TaskFailure> {
        begin_soak(self.folder.packages(), order.noted_patch().to_string()).await.map_err(task_failure)?;
        let (check, deadline) =
            (self.machine_check(order.noted_patch(), CheckTime::InTurn), self.node.serving_deadline);
        check.await_slow_health_checks(deadline).await;
        if !order.checks_units {
            return check.run(deadline).await.map_err(task_failure);
        }
        check.give_time(deadline.saturating_sub(LONGEST_ANSWER)).await;
        Ok(())
    }

    /// Keeps the turn while a container, a port or a site is missing. The cluster may check only after the further turn.
    pub(super) async fn await_served_before_further_turn(&self, order: &TaskOrder) {
        let check = self.machine_check(order.noted_patch(), CheckTime::InTurn);
        check.give_time(self.node.serving_deadline.min(LONGEST_ANSWER)).await;
    }

    fn machine_check(&self, rollout: RolloutId, time: CheckTime) -> MachineCheck<'_> {
        let planner = self.planner();
        let units_of_groups = [planner.units(), planner.started_units()].concat();
        MachineCheck { node: &self.node, folders: planner.folders, rollout: rollout.to_string(), time, units_of_groups }
    }
}
