//! Restarts or reboots after a patch's installation, and checks that nothing is left to do.

use std::collections::BTreeSet;
use std::time::Duration;

use rollcall_ident::{GroupName, Risk};
use rollcall_packages::{PatchCheck, RestartRules};
use rollcall_steps::{
    PatchJob, PatchPlan, Progress, Reason, RebootRule, TaskEvent, TaskFailure, TaskFault, TaskOrder, TaskOutcome,
    TaskTurn, Warnings,
};

use crate::duties::task::TaskRunner;
use crate::duties::task::planner::{Planner, without_containers};
use crate::host::systemd::{self, Bus, until_booted};
use crate::service::served::{check_configs, unknown_in_note};
use crate::tools::package_worker::{Question, ask};

/// BOUND: the restarts of the units that belong to no group.
const RESTART_LIMIT: Duration = Duration::from_secs(3600);

/// What still uses replaced files, among the units and services that only the agent may restart.
struct Stale {
    groups: BTreeSet<GroupName>,
    /// The unit in which the agent runs.
    own_unit: Option<String>,
}

fn unchecked(why: String) -> TaskFailure {
    TaskFailure::new(TaskFault::StaleFiles, format!("can't tell what uses replaced files: {why}"))
}

impl TaskRunner {
    /// A restarted agent calls this again, and it then does what is left.
    pub(in crate::duties::task) async fn finish_patch(
        &self,
        order: &TaskOrder,
        job: &PatchJob,
    ) -> Result<TaskEvent, TaskFailure> {
        let turn = order.turn.as_ref().expect("a job finishes in its turn");
        let planner = self.planner();
        let refusal = |why| TaskFailure::new(TaskFault::RestartFailed, why);
        let ordered_job = job;
        let job = &planner.job_for_restarts(job, turn).await.map_err(refusal)?;
        let configs = async {
            if job.rules.guards.as_ref().is_some_and(|accepted| accepted.has_risk(Risk::BrokenConfig.name())) {
                return Ok(());
            }
            check_configs(&self.node, &planner.folders, &order.noted_patch().to_string()).await
        };
        let (configs, check) = tokio::join!(configs, planner.check(&job.rules));
        configs.map_err(refusal)?;
        let check = check.map_err(unchecked)?;
        let planned = self.record_of(order.id).plan.unwrap_or_default();
        // Without a reboot, the services must get their new files in any case.
        if job.rules.reboot != RebootRule::Never {
            check_boot_loader(&check)?;
        }
        let plan = planned.clone().with_reboot(job.rules.reboot, check.reboot.as_ref().map(ToString::to_string));
        let plan = planner.with_late_put_off(plan, &job.rules, ordered_job.rules.reboot);
        let may_reboot = !plan.reboot.is_empty() && turn.is_whole_machine;
        // Only the installation has asked for this reboot.
        if may_reboot && planned.reboot.is_empty() && planner.puts_reboot_off_for_jobs(order).await.map_err(refusal)? {
            return Box::pin(self.finish_patch(order, ordered_job)).await;
        }
        let is_postponed = may_reboot && self.postpones_reboot(order).await;
        if may_reboot && !is_postponed {
            self.check_before_reboot().await?;
            self.say(order.id, &format!("rebooting: {}", plan.reboot));
            self.announce_trial(order, check.expected_kernel.clone().filter(|new| *new != check.running_kernel)).await;
            let plan = Some(PatchPlan { restarted_units: Vec::new(), listed_units: Vec::new(), ..plan });
            return Ok(TaskEvent::RebootBegun {
                from: self.node.boot_id,
                kernel: check.expected_kernel,
                failure: None,
                plan,
            });
        }
        // The machine may have booted since the installation began.
        if !planned.reboot.is_empty() && job.rules.reboot != RebootRule::Never && !is_postponed {
            check_kernel(check.expected_kernel.as_deref(), &check)?;
        }
        let plan = self.restart_all(order, turn, job, plan, &check).await?;
        let check = planner.check(&job.rules).await.map_err(unchecked)?;
        let stale = stale_in(&planner, &check).await?;
        let mut listed_units = without_containers(&check.listed_units);
        if let Some(unit) = stale.own_unit {
            self.restart_agent(order.id, &unit).await?;
            listed_units.push(unit);
        }
        check_restarted(&check, plan.groups.iter().filter(|group| stale.groups.contains(*group)))?;
        if !stale.groups.is_empty() || !plan.reboot.is_empty() {
            self.say(order.id, "the packages are installed, and the rest needs a turn that covers more");
            let groups = planner.with_dependents(stale.groups).into_iter().collect();
            let rest = PatchPlan { groups, restarted_units: Vec::new(), ..plan };
            let event = self.ask_for_further_turn(order, rest).await?;
            self.await_served_before_further_turn(order).await;
            return Ok(event);
        }
        let plan = plan.with_kernels(check.wanted_kernel.as_deref(), &check.running_kernel);
        if !listed_units.is_empty() {
            self.say(
                order.id,
                &format!("not restarting {}, because that is unsafe or excluded", listed_units.join(" ")),
            );
        }
        self.soak_units(order).await?;
        check_boot_loader(&check)?;
        let done = self.success(order, PatchPlan { listed_units, ..plan }, &check);
        Ok(TaskEvent::Ended(TaskOutcome::Done(Some(done))))
    }

    /// Adds the new configuration files, the failed scripts, the differences after a rollback and the unchecked things.
    fn success(&self, order: &TaskOrder, plan: PatchPlan, check: &PatchCheck) -> PatchPlan {
        let files = check.new_config_files.clone();
        if !files.is_empty() {
            self.say(order.id, &format!("kept changed configuration files; the new ones are {}", files.join(" ")));
        }
        let scripts = check.failed_scripts.clone();
        if !scripts.is_empty() {
            self.say(
                order.id,
                &format!("the packages are installed, but these scripts failed: {}", scripts.join(", ")),
            );
        }
        check.differences.iter().for_each(|sentence| self.say(order.id, &format!("after the rollback, {sentence}")));
        let differences = Warnings(self.node.reportable_remarks(check.differences.clone()));
        let unknown = unknown_in_note(&self.folder.packages(), &order.noted_patch().to_string());
        let unchecked = Warnings(self.node.reportable_remarks(unknown));
        let (new_config_files, failed_scripts) = (Warnings(files), Warnings(scripts));
        PatchPlan { new_config_files, failed_scripts, differences, unchecked, ..plan }
    }

    /// A reboot restarts every service, so each must pass the checks of a restart.
    async fn check_before_reboot(&self) -> Result<(), TaskFailure> {
        self.check_next_boot().await?;
        let services = self.services.borrow().clone();
        for (group, service) in services.managed.iter().filter(|(_, service)| service.state().current.is_some()) {
            let refusal = |problem| format!("the machine stays up, because {group} would not start: {problem}");
            let checked = service.check_before(Reason::Restart).await;
            checked.map_err(|problem| TaskFailure::new(TaskFault::RestartFailed, refusal(problem)))?;
        }
        Ok(())
    }

    /// Restarts the plan's services, further stale ones if the turn covers them, and the other units. Adds them to the plan.
    async fn restart_all(
        &self,
        order: &TaskOrder,
        turn: &TaskTurn,
        job: &PatchJob,
        mut plan: PatchPlan,
        check: &PatchCheck,
    ) -> Result<PatchPlan, TaskFailure> {
        let planner = self.planner();
        let mut unforeseen = BTreeSet::new();
        let owed = match self.record_of(order.id).progress {
            Progress::Worked(owed) => owed,
            _ => Vec::new(),
        };
        for group in stale_in(&planner, check).await?.groups {
            let down = planner.with_dependents([group].into());
            if down.iter().all(|group| turn.covers_group(group)) {
                unforeseen.extend(down.into_iter().filter(|group| !owed.iter().any(|it| it.group == *group)));
            }
        }
        let mut units: BTreeSet<String> = plan.restarted_units.iter().cloned().collect();
        let rules = planner.restart_rules(&job.rules);
        let dependencies = self.restart_units(order, RestartRules { is_for_dependencies: true, ..rules.clone() });
        let meanwhile = async {
            // The services are down meanwhile.
            if check.has_stale_dependency {
                units.extend(dependencies.await?);
            }
            Ok(())
        };
        self.restart_services(order, &self.owed_restarts(&unforeseen), meanwhile).await?;
        // ORDER: another unit may need one of the services in order to start.
        let others = self.restart_units(order, rules).await;
        units.extend(others.map_err(|why| TaskFailure::new(TaskFault::RestartFailed, why))?);
        unforeseen.retain(|group| !plan.groups.contains(group));
        plan.groups.extend(unforeseen);
        Ok(PatchPlan { restarted_units: without_removed(units).await, ..plan })
    }

    /// Restarts units that belong to no group, and returns them.
    async fn restart_units(&self, order: &TaskOrder, rules: RestartRules) -> Result<Vec<String>, String> {
        let restarted: Vec<String> =
            ask(Question::RestartAfterPatch(self.folder.packages(), rules), RESTART_LIMIT).await?;
        if !restarted.is_empty() {
            self.say(order.id, &format!("restarted {}", restarted.join(" ")));
        }
        Ok(restarted)
    }

    /// The cluster verifies the services. This checks the kernel, and the other units. Returns what the patch has done.
    pub(super) async fn check_after_reboot(
        &self,
        order: &TaskOrder,
        job: &PatchJob,
        kernel: Option<&str>,
    ) -> Result<PatchPlan, TaskFailure> {
        let planner = self.planner();
        if systemd::is_running() {
            until_booted().await;
        }
        let check = planner.check(&job.rules).await.map_err(unchecked)?;
        if let Some(failed) = kernel.filter(|kernel| *kernel != check.running_kernel) {
            planner.folders.note_failed_kernel(failed).map_err(|error| unchecked(error.to_string()))?;
        }
        check_kernel(kernel, &check)?;
        if check.stale_units.is_empty() {
            self.soak_units(order).await?;
            return Ok(self.success(order, self.record_of(order.id).plan.unwrap_or_default(), &check));
        }
        let detail = format!("{} did not come back after the reboot", check.stale_units.join(" "));
        Err(TaskFailure::new(TaskFault::RestartFailed, detail))
    }
}

/// The plan foresees a restart of each running unit that a changed package ships, although the new version may drop it.
async fn without_removed(units: BTreeSet<String>) -> Vec<String> {
    let mut bus = Bus::default();
    let mut remaining = Vec::new();
    for unit in units {
        if !bus.peek(&unit).await.is_ok_and(|state| state.is_removed()) {
            remaining.push(unit);
        }
    }
    remaining
}

async fn stale_in(planner: &Planner, check: &PatchCheck) -> Result<Stale, TaskFailure> {
    let by_unit = planner.groups_by_unit().await.map_err(unchecked)?;
    let mut stale = Stale { groups: planner.groups_with(&check.processes), own_unit: None };
    for unit in &check.protected_units {
        match by_unit.get(unit) {
            Some(group) => drop(stale.groups.insert(group.clone())),
            None => stale.own_unit = Some(unit.clone()),
        }
    }
    Ok(stale)
}

/// Fails if a restarted unit has given up, or if a unit, PID 1 or one of these restarted services uses a replaced file.
fn check_restarted<'a>(check: &PatchCheck, groups: impl Iterator<Item = &'a GroupName>) -> Result<(), TaskFailure> {
    if let Some(problem) = &check.failed_restart {
        return Err(TaskFailure::new(TaskFault::RestartFailed, problem.clone()));
    }
    let init = (check.is_init_stale && systemd::is_running()).then(|| "systemd".to_owned());
    let stale: Vec<String> = groups.map(ToString::to_string).chain(check.stale_units.clone()).chain(init).collect();
    if stale.is_empty() {
        return Ok(());
    }
    Err(TaskFailure::new(TaskFault::StaleFiles, format!("replaced files are still used by {}", stale.join(" "))))
}

/// Fails if a reboot would not start the kernel that the patch has installed for it.
pub(super) fn check_boot_loader(check: &PatchCheck) -> Result<(), TaskFailure> {
    let Some((planned, expected)) = check.passed_over_kernel.as_ref().zip(check.expected_kernel.as_ref()) else {
        return Ok(());
    };
    let detail = format!(
        "the boot loader would start kernel {expected}, not {planned}, so the machine stays up. Make that kernel the \
         default, and retry"
    );
    Err(TaskFailure::new(TaskFault::WrongKernel, detail))
}

pub(super) fn check_kernel(expected: Option<&str>, check: &PatchCheck) -> Result<(), TaskFailure> {
    let Some(expected) = expected.filter(|expected| *expected != check.running_kernel) else { return Ok(()) };
    let detail = format!(
        "the machine runs kernel {}, not {expected}, and the patch does not reboot it again. Repair its boot, reboot it, \
         and retry",
        check.running_kernel
    );
    Err(TaskFailure::new(TaskFault::WrongKernel, detail))
}
