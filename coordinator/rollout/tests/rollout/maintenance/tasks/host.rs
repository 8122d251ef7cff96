//! The part of an agent that does the jobs of tasks.
//!
//! It remembers nothing across grants, so only the cluster keeps a run's command from starting twice.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rollcall_ident::{Fence, GroupName, RolloutId};
use rollcall_rollout::{
    Job, PatchChange, PatchPlan, Rejection, Report, Scope, Stage, TaskFailure, TaskOrder, TaskProgress, TaskReport,
    TaskSupport, TaskTurn, UnitReport, orders_for,
};

use crate::support::{World, agent};

/// A machine's packages, and how jobs go there.
#[derive(Clone, Default)]
pub struct Host {
    /// What a patch would do now.
    needs: PatchPlan,
    /// The installation leaves a reboot to do that its plan does not show.
    hides_reboot: bool,
    /// How the next jobs go, as `job NODES WORDS` has said.
    course: Vec<String>,
    /// The grant whose job has begun, what that job stops, and its outcome once it has ended.
    begun: Option<(Fence, Scope, Option<TaskProgress>)>,
    /// The grants under which a command without a turn has started.
    begun_now: BTreeSet<Fence>,
    /// The services that each try has killed.
    killed: BTreeMap<(RolloutId, u32), Vec<GroupName>>,
    /// How often each run's command has started.
    pub starts: BTreeMap<RolloutId, u32>,
}

impl Host {
    /// The words are `nothing`, or any of `reboot`, `late-reboot`, a package as `+NAME`, and the groups and other
    /// units to restart.
    pub fn set_needs(&mut self, words: &[&str]) {
        let name = words.iter().find_map(|word| word.strip_prefix('+')).unwrap_or("libssl3").to_owned();
        let change = PatchChange { name, from: "1.0".to_owned(), to: "2.0".to_owned(), class: "security".to_owned() };
        let restarted = words.iter().copied().filter(|word| word.contains('.'));
        let (units, groups): (Vec<&str>, Vec<&str>) = restarted.partition(|word| word.ends_with(".service"));
        self.hides_reboot = words.contains(&"late-reboot");
        self.needs = PatchPlan {
            changes: Vec::from_iter((words != ["nothing"]).then_some(change)),
            groups: groups.into_iter().map(|group| group.parse().unwrap()).collect(),
            restarted_units: units.into_iter().map(str::to_owned).collect(),
            reboot: if words.contains(&"reboot") { "a new kernel" } else { "" }.to_owned(),
            ..PatchPlan::default()
        };
    }

    /// The words are `quick`, or any of `downloads`, `no-mirror`, `slow`, `fails`, `lost`, `restless`, a group that it breaks,
    /// and `bad-unit` or `silent-units` for the checks of its units.
    pub fn set_course(&mut self, words: &[&str]) {
        self.course = words.iter().map(|word| (*word).to_owned()).collect();
    }

    fn goes(&self, word: &str) -> bool {
        self.course.iter().any(|it| it == word)
    }

    /// Whether a job runs that may stop the group's service at any time.
    pub fn stops(&self, group: &GroupName) -> bool {
        self.begun.as_ref().is_some_and(|(_, stopped, outcome)| outcome.is_none() && stopped.contains(group))
    }

    /// Sends the next report. Returns false if there is none.
    pub fn act(&mut self, world: &mut World, name: &str) -> bool {
        let Some(orders) = orders_for(&world.state, world.machines[name].id) else { return false };
        if orders.tasks.iter().any(|order| order.platform.is_none()) {
            return support(world, name, true).is_ok();
        }
        for order in &orders.tasks {
            if let Some(request) = order.unit_request.filter(|_| !self.goes("silent-units")) {
                let [problem, output] =
                    if self.goes("bad-unit") { ["app.service keeps crashing", "no such table"] } else { [""; 2] }
                        .map(str::to_owned);
                world
                    .report(name, Report::Units(UnitReport { rollout: order.rollout, request, problem, output }.into()))
                    .unwrap();
                return true;
            }
            let Some(progress) = self.progress(world, name, order) else { continue };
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

    fn progress(&mut self, world: &mut World, name: &str, order: &TaskOrder) -> Option<TaskProgress> {
        let plan = Arc::new(self.needs.clone());
        match &order.turn {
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
        }
        let (_, stopped, outcome) = self.begun.clone()?;
        let reboots = reboots && stopped == Scope::Machine;
        if outcome.is_some() {
            return outcome;
        }
        if reboots && !turn.is_rebooting {
            return Some(TaskProgress::Rebooting);
        }
        if self.goes("slow") {
            return None;
        }
        if reboots {
            agent::boot(world, name);
        }
        if !reboots && (is_patch || matches!(&*order.job, Job::Run(run) if run.restarts)) {
            let services = world.machines[name].services.iter();
            let killed = services.filter(|(group, service)| service.stops_slowly && stopped.contains(group));
            self.killed.entry((order.rollout, order.retries)).or_default().extend(killed.map(|it| it.0.clone()));
        }
        let outcome = self.end_job(world, name, is_patch);
        self.begun = Some((turn.fence, stopped, Some(outcome.clone())));
        Some(outcome)
    }

    fn end_job(&mut self, world: &mut World, name: &str, is_patch: bool) -> TaskProgress {
        for (group, service) in &mut world.machine(name).services {
            service.is_sick |= self.goes(group.as_str());
        }
        if self.goes("fails") {
            return failure(if is_patch { "install_failed" } else { "command_failed" }, "exit code 3", Some(3));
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
        let done = std::mem::take(&mut self.needs);
        if std::mem::take(&mut self.hides_reboot) {
            self.needs.reboot = "reboot-required".to_owned();
            return TaskProgress::NeedsTurn(Arc::new(self.needs.clone()));
        }
        TaskProgress::Done(Some(Arc::new(done)))
    }
}

pub fn support(world: &mut World, name: &str, is_managed: bool) -> Result<(), Rejection> {
    world.report(name, Report::TaskSupport(TaskSupport { is_managed, platform: "debian-12/amd64".to_owned() }))
}

fn covers(granted: &Scope, needed: &Scope) -> bool {
    match needed {
        Scope::Services(groups) => groups.iter().all(|group| granted.contains(group)),
        Scope::Machine => *granted == Scope::Machine,
    }
}

fn failure(reason: &str, detail: &str, exit_code: Option<i32>) -> TaskProgress {
    let (reason, detail, output) = (reason.to_owned(), detail.to_owned(), "the last line".to_owned());
    TaskProgress::Failed(TaskFailure { reason, detail, output, exit_code })
}
