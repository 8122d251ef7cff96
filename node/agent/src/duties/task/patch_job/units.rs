//! Checks that the machine serves what it served before a patch, for the cluster or before the patch reports its end.

use std::time::Duration;

use rollcall_ident::Accepted;
use rollcall_packages::{Breakage, CheckTime, Pin};
use rollcall_steps::{Health, Job, TaskFailure, TaskFault, TaskOrder, UnitAnswer};

use crate::duties::task::TaskRunner;
use crate::service::served::{Leeway, MachineCheck, note_machine, note_restarts, require_served_again};
use crate::tools::package_worker::{Question, ask};
use crate::tools::unit_check::{UnitsFailure, begin_soak};

/// BOUND: the wait within one request of the cluster, which gives up after five minutes.
pub(super) const LONGEST_ANSWER: Duration = Duration::from_secs(240);

pub(in crate::duties::task) fn task_failure(UnitsFailure { detail, output, .. }: UnitsFailure) -> TaskFailure {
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
                    self.node.scan_timing.until_reported().await;
                }
                let limit = self.node.serving_deadline.min(LONGEST_ANSWER);
                // Its request is withdrawn then.
                let Some(order) = self.order(check.id) else { return std::future::pending().await };
                self.machine_check(&order, time).run(limit).await.map_err(task_failure)?;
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
        let mut breakage = self.machine_check(order, CheckTime::InTurn).breakage().await;
        let members: Vec<_> = self.node.sequencer.read(|sequence| {
            let unwell = sequence.members.iter().filter(|member| !member.is_up || member.health != Health::Healthy);
            unwell.map(|member| (member.group.clone(), member.is_up)).collect()
        });
        let planner = self.planner();
        for (group, is_up) in members {
            let units = match is_up {
                false => &mut breakage.units,
                true if self.node.sites.of(&group).is_some() => &mut breakage.proxies,
                true => &mut breakage.unhealthy_units,
            };
            units.extend(planner.units_of(|other| *other == group));
        }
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
        let taken_back = if let Job::Patch(job) = &order.job { job.rules.rollback.as_ref() } else { None };
        let leeway = Leeway {
            unchecked_units: planner.started_units(),
            accepted: accepted_for(order),
            has_way_back: taken_back.is_none(),
            earlier_work: taken_back.map(|rollback| rollback.patch.to_string()),
            ..Leeway::default()
        };
        for unknown in note_machine(&self.node, &planner.folders, rollout, &leeway).await? {
            self.say(order.id, &unknown);
        }
        Ok(())
    }

    /// Begins the units' soak, after the restarts or the reboot. A cluster that asks for no check gets its result now.
    pub(super) async fn soak_units(&self, order: &TaskOrder) -> Result<(), TaskFailure> {
        begin_soak(self.folder.packages(), order.noted_patch().to_string()).await.map_err(task_failure)?;
        let (check, deadline) = (self.machine_check(order, CheckTime::InTurn), self.node.serving_deadline);
        check.await_slow_health_checks(deadline).await;
        self.watch_restarted_units(order).await;
        if !order.checks_units {
            return check.run(deadline).await.map_err(task_failure);
        }
        check.give_time(deadline.saturating_sub(LONGEST_ANSWER)).await;
        Ok(())
    }

    /// Keeps the turn while a container, a port or a site is missing. The cluster may check only after the further turn.
    pub(super) async fn await_served_before_further_turn(&self, order: &TaskOrder) {
        self.watch_restarted_units(order).await;
        let check = self.machine_check(order, CheckTime::InTurn);
        check.give_time(self.node.serving_deadline.min(LONGEST_ANSWER)).await;
    }

    async fn watch_restarted_units(&self, order: &TaskOrder) {
        if matches!(&order.job, Job::Patch(job) if job.rules.rollback.is_none()) {
            note_restarts(&self.machine_check(order, CheckTime::InTurn), order.id.rollout).await;
        }
    }

    pub(super) fn machine_check(&self, order: &TaskOrder, time: CheckTime) -> MachineCheck<'_> {
        let planner = self.planner();
        let verb = if time == CheckTime::InTurn { "retry" } else { "resume" };
        MachineCheck {
            node: &self.node,
            units_of_groups: [planner.units(), planner.started_units()].concat(),
            folders: planner.folders,
            rollout: order.noted_patch().to_string(),
            time,
            accepted: accepted_for(order),
            accepting_command: Some(format!("rollcall rollout {verb} {}", order.id.rollout)),
        }
    }
}

fn accepted_for(order: &TaskOrder) -> Accepted {
    if let Job::Patch(job) = &order.job { job.rules.guards.clone().unwrap_or_default() } else { Accepted::default() }
}
