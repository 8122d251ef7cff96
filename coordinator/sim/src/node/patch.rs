//! Plans, installs and finishes a patch on the modelled system.

use std::rc::Rc;
use std::time::Duration;

use rollcall_ident::{Fence, Millis, TrialFailure};
use rollcall_proto::v1;
use rollcall_steps::{
    Job, JobKind, LeftOutPackage, PatchChange, PatchJob, PatchPlan, TaskAction, TaskEvent, TaskFailure, TaskFault,
    TaskId, TaskOrder, TaskOutcome, TaskTurn, VersionSet,
};
use tokio::time::sleep;

use super::agent::Agent;
use super::system::{PLATFORM, Package, PackageVersions, System};
use super::tasks::{failure, name_of};
use super::way_back::left_out;
use crate::nights::{Harm, Noise};
use crate::planted::{Planted, is_planted};

impl Agent {
    /// Says what a patch of the newest versions would do, or what an upgrade could install.
    pub(super) fn answer(&self, query: &v1::InventoryQuery) -> v1::Inventory {
        let offered = self.judge.offered_versions();
        let patch = query.patch.as_ref().map(|patch| {
            let rules = rollcall_wire::patch_rules(patch);
            let versions = Package::ALL.map(|package| (package.to_string(), offered[package].to_string())).into();
            let sets = vec![VersionSet { platform: PLATFORM.to_owned(), versions }];
            let job = PatchJob { rules: rules.expect("the coordinator sends valid rules"), sets, timeout: Millis(0) };
            rollcall_wire::patch_plan(self.plan(&job))
        });
        let packages = Vec::from_iter(self.installed_package(query));
        let platform = PLATFORM.to_owned();
        let updates = query.updates.as_ref().filter(|asked| asked.is_current).map(|_| self.scan());
        v1::Inventory { number: query.number, managed: true, patch, packages, platform, updates, ..Default::default() }
    }

    /// Each package below its offered version lacks a security update.
    fn scan(&self) -> v1::UpdateList {
        let offered = self.judge.offered_versions();
        let machine = self.machine.borrow();
        let lacked = machine.system.iter().flat_map(|system| system.installed.below(offered));
        let row = |package: Package| v1::PackageUpdate {
            name: package.to_string(),
            offered: offered[package].to_string(),
            class: "security".to_owned(),
            status: "pending".to_owned(),
            ..Default::default()
        };
        let missing_kernel =
            machine.system.as_ref().filter(|system| system.is_pinned()).map(|system| v1::MissingKernel {
                release: system.installed[Package::Kernel].to_string(),
                is_passed_over: true,
                failure: TrialFailure::NoBoot.name().to_owned(),
            });
        let packages = lacked.map(row).chain(self.adopted_update()).collect();
        v1::UpdateList { packages, missing_kernel, ..Default::default() }
    }

    /// Plans and downloads a patch without a turn.
    pub(super) async fn download(&self, action: &TaskAction, id: TaskId) {
        let Some(result) = self.prepare(action, id, 2_000).await else { return };
        if result.is_ok() {
            self.judge.jobs(|jobs| {
                jobs.downloaded(&self.name, id.rollout);
                None
            });
        }
        self.change(|sequence| sequence.tasks.note_plan(id, result));
    }

    /// Plans again, and accepts the grant.
    pub(super) async fn plan_again(&self, action: &TaskAction, id: TaskId, fence: Fence) {
        let wanted = versions_of(&self.patch_job(id));
        self.system(|system| system.maybe_load_library(wanted));
        match self.prepare(action, id, 600).await {
            Some(Ok(plan)) => {
                let Some(plan) = self.unless_overtaken(action, self.past_inhibitor(plan)).await else { return };
                if !self.turn().covers(&plan) {
                    self.judge.count("plans grown before a turn");
                }
                self.record(id, TaskEvent::Accepted(JobKind::Patch, fence, Some(plan))).await;
            }
            Some(Err(failure)) => self.record(id, TaskEvent::Refused(JobKind::Patch, fence, failure)).await,
            None => {}
        }
    }

    /// For how long the machine still has this noise.
    pub(super) fn remaining_ms(&self, noise: Noise) -> u64 {
        let hindrance = self.machine.borrow().system.as_ref().and_then(|system| system.hindrance);
        let hindrance = hindrance.filter(|(present, _)| *present == noise);
        hindrance.map_or(0, |(_, until_ms)| until_ms.saturating_sub(self.judge.now_ms()))
    }

    /// The part of the plan that a lock allows. With nothing to install, it waits for the lock's end.
    async fn past_inhibitor(&self, plan: PatchPlan) -> PatchPlan {
        let blocked_ms = self.remaining_ms(Noise::Inhibitor);
        if blocked_ms > 0 && !plan.reboot.is_empty() {
            self.judge.count("reboots inhibited");
            if let Some(first_part) = plan.before_reboot() {
                return first_part;
            }
            sleep(Duration::from_millis(blocked_ms)).await;
        }
        plan
    }

    /// `None` if another action has become due meanwhile.
    async fn prepare(
        &self,
        action: &TaskAction,
        id: TaskId,
        longest_ms: u64,
    ) -> Option<Result<PatchPlan, TaskFailure>> {
        let job = self.patch_job(id);
        job.rules.rollback.iter().for_each(|rollback| self.judge.plans_rollback(&self.name, id.rollout, rollback));
        let takes_ms = 20 + self.system(|system| system.draw(longest_ms)) + self.remaining_ms(Noise::SlowMirror);
        self.unless_overtaken(action, sleep(Duration::from_millis(takes_ms))).await?;
        let fails = self.system(|system| system.has_fault(0.03)) || self.remaining_ms(Noise::FullDisk) > 0;
        let has_no_way = |rollback| !self.system(|system| system.choose_way_back(id.rollout, rollback));
        if !fails && job.rules.rollback.as_ref().is_some_and(has_no_way) {
            self.judge.count("rollbacks without a way back");
            return Some(Err(failure(TaskFault::NotPrepared)));
        }
        Some(if fails { Err(failure(TaskFault::NotPrepared)) } else { Ok(self.plan(&job)) })
    }

    /// What the patch would do now. It also makes up for the restarts and the reboot that earlier ones have left.
    fn plan(&self, job: &PatchJob) -> PatchPlan {
        let machine = self.machine.borrow();
        let system = machine.system.as_ref().expect("only a machine with a system gets tasks");
        let (wanted, left_out) = changes_for(job, system);
        let changed = || system.installed.unlike(wanted);
        let unfinished = system.half_configured.filter(|package| wanted[*package] == 0);
        let change = |package: Package| PatchChange {
            name: package.to_string(),
            from: system.installed[package].to_string(),
            to: if unfinished == Some(package) { system.installed } else { wanted }[package].to_string(),
            class: match job.rules.rollback {
                None => "other",
                Some(_) if unfinished == Some(package) => "dependent",
                Some(_) => "suspect",
            }
            .to_owned(),
        };
        let must_restart = |group: &usize| {
            let has_old_files = system.replaced_in(*group, machine.pids()).next().is_some();
            machine.is_provisioned(*group) && (has_old_files || changed().any(|it| system.uses(*group, it)))
        };
        let groups = machine.with_dependents((0..machine.services.len()).filter(must_restart));
        let cause = changed().find(|package| *package == Package::Kernel).or(system.reboot_cause(&job.rules));
        let plan = PatchPlan {
            platform: PLATFORM.to_owned(),
            changes: changed().chain(unfinished).map(change).collect(),
            left_out,
            groups: groups.into_iter().map(name_of).collect(),
            restarted_units: changed().filter(|it| *it == Package::Tool).map(|it| format!("{it}.service")).collect(),
            ..PatchPlan::default()
        };
        plan.with_reboot(job.rules.reboot, cause.map(|package| package.to_string()))
    }

    pub(super) fn patch_job(&self, id: TaskId) -> PatchJob {
        let Job::Patch(job) = self.job(id) else { unreachable!("only a patch has a plan") };
        job
    }

    fn turn(&self) -> TaskTurn {
        self.sequence.borrow().tasks.turn().expect("the action is one of a turn").1.clone()
    }

    pub(super) async fn start_installation(&self, id: TaskId, job: &PatchJob) {
        self.system(|system| system.maybe_load_library(versions_of(job)));
        let plan = self.plan(job);
        if !self.turn().covers(&plan) {
            self.judge.count("plans grown in a turn");
            if job.rules.keep_going.is_some() && !plan.changes.is_empty() {
                return self.end_job(id, TaskOutcome::Failed(failure(TaskFault::NotPrepared))).await;
            }
            return self.end_job(id, TaskOutcome::NeedsTurn(plan)).await;
        }
        self.system(|system| system.transaction = changes_for(job, system).0);
        let versions = self.system(|system| system.transaction);
        self.judge.jobs(|jobs| jobs.kernels.installs(&self.name, id.rollout, versions[Package::Kernel]));
        if job.rules.rollback.is_none() {
            self.system(|system| system.keep_copies(id.rollout));
        }
        self.install(id, Some(plan)).await;
    }

    /// Starts the stored transaction. As a fault, it breaks a service.
    pub(super) async fn install(&self, id: TaskId, plan: Option<PatchPlan>) {
        self.system(|system| system.process = None);
        self.judge.count(if plan.is_some() { "installations" } else { "installations resumed" });
        let boot_id = self.machine.borrow().boot_id();
        self.record(id, TaskEvent::Begun(boot_id, plan)).await;
        let fence = self.record_of(id).fence;
        let ends_at_ms = self.start_process(id);
        self.draw_unit_failure(id);
        self.suffer_bad_update(id.rollout, ends_at_ms);
        let breaks_service = self.system(|system| system.has_fault(0.05));
        let machine = &mut *self.machine.borrow_mut();
        if machine.services.is_empty() {
            machine.show_disturbance(&self.judge, fence, |_| true, false);
            machine.command = Some((fence, ends_at_ms));
        } else if breaks_service {
            let group = usize::try_from(machine.draw(machine.services.len() as u64)).unwrap_or(0);
            if machine.services[group].borrow_mut().break_running() {
                self.judge.for_group(group).broken_by_packages(&self.name, id.rollout, fence);
            }
        }
    }

    /// As a fault, a unit that no group covers fails at once or after a while.
    fn draw_unit_failure(&self, id: TaskId) {
        let is_checked = self.sequence.borrow().tasks.orders().iter().any(|order| order.id == id && order.checks_units);
        if is_checked && self.system(|system| system.has_fault(0.1)) {
            let is_late = self.system(|system| system.has_fault(0.7));
            let fails_at_ms = if is_late { self.judge.now_ms() + self.system(|system| system.draw(8_000)) } else { 0 };
            self.system(|system| system.unit_fails_at_ms = Some(fails_at_ms));
            self.judge.unit_fails(&self.name, Some((id.rollout, fails_at_ms)));
        }
    }

    pub(super) async fn answer_unit_checks(self: Rc<Self>) {
        loop {
            let check = self.until(|sequence| sequence.tasks.due_unit_check()).await;
            sleep(Duration::from_millis(20 + self.system(|system| system.draw(300)))).await;
            let now_ms = self.judge.now_ms();
            let has_failed = self.system(|system| system.unit_fails_at_ms.take_if(|at_ms| *at_ms <= now_ms)).is_some();
            self.judge.count("checks of units");
            if has_failed {
                self.judge.count("units found broken");
                self.judge.unit_fails(&self.name, None);
            }
            let order = self.sequence.borrow().tasks.orders().iter().find(|order| order.id == check.id).cloned();
            let missing =
                order.filter(|_| !has_failed).and_then(|order| self.system(|system| check_units(system, &order)));
            let result = missing.ok_or_else(|| failure(TaskFault::UnitFailed));
            self.change(|sequence| sequence.tasks.note_unit_check(check, result));
        }
    }

    /// Orders the reboot, or restarts what is owed. What the turn does not cover needs another one.
    pub(super) async fn finish_patch(&self, id: TaskId, job: &PatchJob) {
        let done = self.record_of(id).plan.unwrap_or_default();
        let reboot = self.plan(job).reboot;
        if !reboot.is_empty() && self.turn().is_whole_machine && self.remaining_ms(Noise::Inhibitor) == 0 {
            self.judge.count(if job.rules.rollback.is_some() { "reboots of rollbacks" } else { "reboots of patches" });
            self.arm_trial(id, job);
            let from = self.machine.borrow().boot_id();
            let plan = Some(PatchPlan { reboot, ..done });
            return self.record(id, TaskEvent::RebootBegun { from, kernel: None, failure: None, plan }).await;
        }
        if !done.restarted_units.is_empty() && !self.machine.borrow().services.is_empty() {
            self.judge.count("units restarted by patches");
            self.judge.for_group(0).stops(&self.name, self.record_of(id).fence);
        }
        let restarted = self.restart_owed(id).await;
        let rest = self.plan(job);
        let outcome = match restarted {
            Err(failure) => TaskOutcome::Failed(failure),
            Ok(()) if rest.groups.is_empty() && rest.reboot.is_empty() => TaskOutcome::Done(Some(done)),
            Ok(()) => {
                self.judge.count(if rest.reboot.is_empty() {
                    "restarts that show late"
                } else {
                    "reboots that show late"
                });
                TaskOutcome::NeedsTurn(PatchPlan { changes: done.changes, ..rest })
            }
        };
        self.end_job(id, outcome).await;
    }
}

/// If the units pass: the packages that lack the asked versions. A unit that was down before the noted patch does not count.
fn check_units(system: &System, order: &TaskOrder) -> Option<Vec<String>> {
    let is_broken = system.harm().is_some_and(|(harm, patch)| harm == Harm::Unit && patch >= order.noted_patch());
    let has =
        |name: &str, version: &str| name.parse().is_ok_and(|it: Package| system.installed[it].to_string() == version);
    let missing = order.asked_versions.iter().filter(|(name, version)| !has(name, version));
    (!is_broken).then(|| missing.map(|(name, _)| name.clone()).collect())
}

fn versions_of(job: &PatchJob) -> PackageVersions {
    let suspects = || job.rules.suspects.iter();
    let listed = job.sets.iter().filter(|set| set.platform == PLATFORM).flat_map(|set| &set.versions);
    PackageVersions::parse(listed.filter(|entry| suspects().all(|(name, version)| (name, version) != *entry)))
}

/// The versions that the job would install now, and the packages that it leaves out.
fn changes_for(job: &PatchJob, system: &System) -> (PackageVersions, Vec<LeftOutPackage>) {
    if let Some(rollback) = &job.rules.rollback {
        return system.way_back(rollback);
    }
    let (wanted, mut changes, mut held) = (versions_of(job), PackageVersions::default(), Vec::new());
    for package in system.installed.below(wanted) {
        match system.held_below(package) {
            Some(version) if version == wanted[package] => held.push(left_out(package, version, "held")),
            _ if package == Package::Tool && is_planted(Planted::PackageForgotten) => {}
            _ => changes[package] = wanted[package],
        }
    }
    (changes, held)
}
