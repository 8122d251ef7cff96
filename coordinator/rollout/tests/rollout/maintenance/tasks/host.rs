//! The part of an agent that does the jobs of tasks.
//!
//! It remembers nothing across grants, so only the cluster keeps a run's command from starting twice.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rollcall_ident::{Fence, GroupName, Millis, Revision, RolloutId, TrialFailure};
use rollcall_rollout::{
    Job, KernelFallback, LeftOutPackage, PatchChange, PatchPlan, Rejection, Report, Scope, Stage, TaskFailure,
    TaskOrder, TaskProgress, TaskReport, TaskSupport, TaskTurn, UnitReport,
};

use super::way_back::Packages;
use crate::support::{World, agent};

/// A machine's packages, and how jobs go there.
#[derive(Clone, Default)]
pub struct Host {
    /// What a patch would do now.
    pub(super) needs: PatchPlan,
    /// The installation leaves a reboot to do that its plan does not show.
    hides_reboot: bool,
    /// How the next jobs go, as `job NODES WORDS` has said.
    pub(super) course: Vec<String>,
    /// The grant whose job has begun, what that job stops, and its outcome once it has ended.
    pub(super) begun: Option<(Fence, Scope, Option<TaskProgress>)>,
    /// The grants under which a command without a turn has started.
    begun_now: BTreeSet<Fence>,
    /// The services that each try has killed.
    killed: BTreeMap<(RolloutId, u32), Vec<GroupName>>,
    /// How often each run's command has started.
    pub starts: BTreeMap<RolloutId, u32>,
    /// Each version whose installation has begun, like `libssl3=2.0`.
    pub installed: Vec<String>,
    pub packages: Packages,
    /// The packages of the kernel that is installed, and that no job has booted yet.
    new_kernel: Vec<(String, String)>,
    /// The packages of each kernel from which it has fallen back.
    pub failed_kernels: Vec<Vec<(String, String)>>,
}

impl Host {
    /// The words are `nothing`, or any of `reboot`, `late-reboot`, packages as `+NAME[=VERSION]`, and the groups and other
    /// units to restart.
    pub fn set_needs(&mut self, words: &[&str]) {
        let mut packages: Vec<&str> = words.iter().filter_map(|word| word.strip_prefix('+')).collect();
        packages.extend((packages.is_empty() && words != ["nothing"]).then_some("libssl3"));
        let change = |package: &str| {
            let (name, to) = package.split_once('=').unwrap_or((package, "2.0"));
            PatchChange {
                name: name.to_owned(),
                from: "1.0".to_owned(),
                to: to.to_owned(),
                class: "security".to_owned(),
            }
        };
        let restarted = words.iter().copied().filter(|word| word.contains('.') && !word.starts_with('+'));
        let (units, groups): (Vec<&str>, Vec<&str>) = restarted.partition(|word| word.ends_with(".service"));
        self.hides_reboot = words.contains(&"late-reboot");
        self.needs = PatchPlan {
            platform: "debian-12/amd64".to_owned(),
            changes: packages.into_iter().map(change).collect(),
            groups: groups.into_iter().map(|group| group.parse().unwrap()).collect(),
            restarted_units: units.into_iter().map(str::to_owned).collect(),
            reboot: if words.contains(&"reboot") { "a new kernel" } else { "" }.to_owned(),
            ..PatchPlan::default()
        };
    }

    /// The words are `quick`, or any of `downloads`, `no-mirror`, `slow`, `fails`, `lost`, `wrong-kernel`, `restless`,
    /// a group that it breaks, and `bad-unit` or `silent-units` for the checks of its units. `inhibited` blocks a turn that
    /// only reboots, `lock-held` fails an installation before it begins, `stubborn` plans suspect versions, and `unlisted` finds
    /// its update missing from the patch. `held` leaves out one more update. With `harmless-script`, a package's script
    /// fails, and the installation succeeds. `risky` refuses the turn. With `falls-back`, a reboot tries the packages named
    /// `linux-*` in vain: by a panic or with `no-peer`, and with `alike` the old kernel is no better. With `puts-off`,
    /// a plan leaves a restart out. With `unknown-sites`, the turn could not list the sites.
    ///
    /// While `PACKAGE[=VERSION]` is installed, its script fails with `script:` before it, a unit with `breaks:`, and the first group's
    /// service with `sickens:`. `names:` makes it the evidence, and `no-copy:` keeps it from going back. A rollback does not plan with
    /// `no-plan-back`, and does not end with `slow-back`.
    pub fn set_course(&mut self, words: &[&str]) {
        self.course = words.iter().map(|word| (*word).to_owned()).collect();
    }

    pub(super) fn goes(&self, word: &str) -> bool {
        self.course.iter().any(|it| it == word)
    }

    /// Whether a job runs that may stop the group's service at any time.
    pub fn stops(&self, group: &GroupName) -> bool {
        self.begun.as_ref().is_some_and(|(_, stopped, outcome)| outcome.is_none() && stopped.contains(group))
    }

    /// Sends the next report. Returns false if there is none.
    pub fn act(&mut self, world: &mut World, name: &str) -> bool {
        let Some(orders) = world.all_orders(name) else { return false };
        if orders.tasks.iter().any(|order| order.platform.is_none()) {
            return support(world, name, true).is_ok();
        }
        for order in &orders.tasks {
            if let Some(request) = order.unit_request.filter(|_| !self.goes("silent-units")) {
                let report = self.check_units(world, name, order, request);
                world.report(name, report).unwrap();
                return true;
            }
            let is_rollback = order.job.rollback().is_some();
            let progress =
                if is_rollback { self.go_back(world, name, order) } else { self.progress(world, name, order) };
            let Some(progress) = progress else { continue };
            let fence = order.turn.as_ref().map(|turn| turn.fence).unwrap_or_default();
            let report = TaskReport { rollout: order.rollout, retries: order.retries, fence, progress };
            let killed = self.killed.get(&(order.rollout, order.retries)).cloned().unwrap_or_default();
            let report = if killed.is_empty() {
                Report::Task(report.into())
            } else {
                Report::TaskAfterKill(report.into(), killed)
            };
            world.report(name, report).unwrap();
            return true;
        }
        false
    }

    /// An agent below feature level 10 is not asked about versions.
    fn check_units(&self, world: &mut World, name: &str, order: &TaskOrder, request: Revision) -> Report {
        let is_broken = self.goes("bad-unit") || !self.bad_packages("breaks").is_empty();
        let [problem, output] =
            if is_broken { ["app.service keeps crashing", "no such table"] } else { [""; 2] }.map(str::to_owned);
        let report = UnitReport { rollout: order.rollout, request, problem, output }.into();
        let asked = order.asked_versions.iter().filter(|_| !is_broken && agent::of(world, name).scans);
        let lacked = asked.filter(|(package, versions)| !versions.iter().all(|it| self.packages.has(package, it)));
        let missing: Vec<String> = lacked.map(|(package, _)| package.clone()).collect();
        if missing.is_empty() { Report::Units(report) } else { Report::UnitsWithout(report, missing) }
    }

    /// Its needs without the suspect versions.
    fn plan_for(&self, order: &TaskOrder) -> PatchPlan {
        let mut plan = self.needs.clone();
        let left_out = |reason: &str| LeftOutPackage {
            name: "curl".to_owned(),
            version: "2.0".to_owned(),
            reason: reason.into(),
            detail: String::new(),
        };
        if self.goes("unlisted") {
            return PatchPlan { left_out: vec![left_out("not_in_set")], ..PatchPlan::default() };
        }
        plan.left_out.extend(self.goes("held").then(|| left_out("held")));
        plan.put_off.extend(self.goes("puts-off").then(|| "shop is not restarted".to_owned()));
        let barred = order.keep_going.as_ref().map(|it| &it.barred).or(order.guards.as_ref().map(|it| &it.barred));
        if let Some(barred) = barred.filter(|_| !self.goes("stubborn")) {
            plan.changes
                .retain(|change| barred.get(&change.name).is_none_or(|versions| !versions.contains(&change.to)));
        }
        if let Job::Patch(patch) = &*order.job
            && order.keep_going.as_ref().is_some_and(|terms| terms.lists_all)
        {
            plan.changes.retain(|change| patch.sets.values().any(|set| set.get(&change.name) == Some(&change.to)));
        }
        if plan.changes.is_empty() && !self.needs.changes.is_empty() { PatchPlan::default() } else { plan }
    }

    fn progress(&mut self, world: &mut World, name: &str, order: &TaskOrder) -> Option<TaskProgress> {
        let plan = Arc::new(self.plan_for(order));
        match &order.turn {
            Some(turn) if !turn.is_accepted && self.goes("inhibited") && plan.changes.is_empty() => None,
            Some(turn) if !turn.is_accepted && self.goes("risky") => Some(failure("risk", "shop is not enabled", None)),
            Some(turn) if turn.stage == Stage::Act && self.goes("lock-held") => {
                Some(failure("not_prepared", "apt is busy", None))
            }
            None if !order.wants_plan || self.goes("downloads") => None,
            None if self.goes("no-mirror") => Some(failure("not_prepared", "the mirror is down", None)),
            None => Some(TaskProgress::Planned(plan)),
            Some(turn) if !turn.is_accepted => {
                Some(TaskProgress::Accepted(matches!(*order.job, Job::Patch(_)).then_some(plan)))
            }
            Some(turn) if turn.stage == Stage::Act && matches!(*order.job, Job::RunNow(_)) => {
                *self.starts.entry(order.rollout).or_default() += u32::from(self.begun_now.insert(turn.fence));
                (!self.goes("slow")).then(|| self.end_job(world, name, false))
            }
            Some(turn) if turn.stage == Stage::Act => self.do_job(world, name, order, turn),
            Some(_) => None,
        }
    }

    fn do_job(&mut self, world: &mut World, name: &str, order: &TaskOrder, turn: &TaskTurn) -> Option<TaskProgress> {
        let is_patch = matches!(*order.job, Job::Patch(_));
        let reboots = is_patch && !self.needs.reboot.is_empty();
        if self.begun.as_ref().is_none_or(|(fence, ..)| *fence != turn.fence) {
            let stopped = match &*order.job {
                Job::Patch(_) if !reboots => Scope::Services(self.needs.groups.clone()),
                Job::Run(run) => run.group.clone().map_or(Scope::Machine, |group| Scope::Services(vec![group])),
                _ => Scope::Machine,
            };
            if is_patch && !covers(&turn.scope, &stopped) {
                return Some(TaskProgress::NeedsTurn(Arc::new(self.needs.clone())));
            }
            *self.starts.entry(order.rollout).or_default() += u32::from(!is_patch);
            self.begun = Some((turn.fence, stopped, None));
            if is_patch {
                let plan = self.plan_for(order);
                (self.needs.changes, self.needs.left_out) = (plan.changes, plan.left_out);
                self.packages.install(order.rollout, &self.needs);
                self.installed.extend(self.needs.changes.iter().map(|change| format!("{}={}", change.name, change.to)));
                let of_kernel = self.needs.changes.iter().filter(|change| change.name.starts_with("linux-"));
                let kernel = Vec::from_iter(of_kernel.map(|change| (change.name.clone(), change.to.clone())));
                if !kernel.is_empty() {
                    self.new_kernel = kernel;
                }
            }
        }
        let (_, stopped, outcome) = self.begun.clone()?;
        let reboots = reboots && stopped == Scope::Machine;
        if outcome.is_some() {
            return outcome;
        }
        if reboots && !turn.is_rebooting {
            let is_trial = self.goes("falls-back");
            return Some(if is_trial {
                TaskProgress::TriesKernel(Millis::from_secs(240))
            } else {
                TaskProgress::Rebooting
            });
        }
        if self.goes("slow") {
            return None;
        }
        if reboots {
            agent::boot(world, name);
        }
        if !reboots && (is_patch || matches!(&*order.job, Job::Run(run) if run.restarts)) {
            self.note_kills(world, name, order, &stopped);
        }
        let outcome = self.end_job(world, name, is_patch);
        self.begun = Some((turn.fence, stopped, Some(outcome.clone())));
        Some(outcome)
    }

    pub(super) fn note_kills(&mut self, world: &World, name: &str, order: &TaskOrder, stopped: &Scope) {
        let services = world.machines[name].services.iter();
        let killed = services.filter(|(group, service)| service.stops_slowly && stopped.contains(group));
        self.killed.entry((order.rollout, order.retries)).or_default().extend(killed.map(|it| it.0.clone()));
    }

    fn end_job(&mut self, world: &mut World, name: &str, is_patch: bool) -> TaskProgress {
        for (group, service) in &mut world.machine(name).services {
            service.is_sick |= self.goes(group.as_str());
        }
        self.follow_packages(world, name);
        let blamed = self.bad_packages("script");
        if is_patch && !blamed.is_empty() {
            let TaskProgress::Failed(failure) = failure("install_failed", "exit code 100", None) else {
                unreachable!()
            };
            return TaskProgress::ScriptFailed(failure, blamed);
        }
        if self.goes("fails") {
            return failure(if is_patch { "install_failed" } else { "command_failed" }, "exit code 3", Some(3));
        }
        if self.goes("wrong-kernel") {
            return failure("wrong_kernel", "it runs the old kernel", None);
        }
        if self.goes("lost") {
            return failure("unknown_outcome", "the machine has lost power", None);
        }
        if !is_patch {
            return TaskProgress::Done(None);
        }
        if self.goes("restless") {
            return TaskProgress::NeedsTurn(Arc::new(self.needs.clone()));
        }
        let mut done = std::mem::take(&mut self.needs);
        done.failed_scripts.extend(self.goes("harmless-script").then(|| "libssl3: exit code 1".to_owned()));
        done.unchecked.extend(self.goes("unknown-sites").then(|| "the sites of apache2 are unknown".to_owned()));
        self.needs.platform.clone_from(&done.platform);
        if std::mem::take(&mut self.hides_reboot) {
            self.needs.reboot = "reboot-required".to_owned();
            return TaskProgress::NeedsTurn(Arc::new(self.needs.clone()));
        }
        let kernel = std::mem::take(&mut self.new_kernel);
        if self.goes("falls-back") && !kernel.is_empty() {
            done.put_off.push("it has fallen back".to_owned());
            self.failed_kernels.push(kernel.clone());
            return TaskProgress::FellBack(Some(Arc::new(done)), self.fallback(kernel).into());
        }
        TaskProgress::Done(Some(Arc::new(done)))
    }

    fn fallback(&self, packages: Vec<(String, String)>) -> KernelFallback {
        KernelFallback {
            release: "6.1".to_owned(),
            packages,
            failure: if self.goes("no-peer") { TrialFailure::NoPeer } else { TrialFailure::NoBoot },
            old_kernel_fails_alike: self.goes("alike"),
        }
    }
}

pub fn support(world: &mut World, name: &str, is_managed: bool) -> Result<(), Rejection> {
    world.report(
        name,
        Report::TaskSupport(TaskSupport { is_managed, platform: "debian-12/amd64".to_owned(), lacks_systemd: false }),
    )
}

fn covers(granted: &Scope, needed: &Scope) -> bool {
    match needed {
        Scope::Services(groups) => groups.iter().all(|group| granted.contains(group)),
        Scope::Machine => *granted == Scope::Machine,
    }
}

pub(super) fn failure(reason: &str, detail: &str, exit_code: Option<i32>) -> TaskProgress {
    let (reason, detail, output) = (reason.to_owned(), detail.to_owned(), "the last line".to_owned());
    TaskProgress::Failed(TaskFailure { reason, detail, output, exit_code })
}
