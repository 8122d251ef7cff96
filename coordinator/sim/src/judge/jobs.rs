//! Checks what the machines really do for tasks.
//!
//! The machines say what they download, start, disturb and run on, and the operator says when it asks for a retry. The
//! states say only what was granted and what has succeeded. [`super::Serving`] and [`super::Turns`] judge the budgets
//! and the drains.

use std::collections::{BTreeMap, BTreeSet};

use rollcall_ident::{Fence, RolloutId};
use rollcall_rollout::{Job, Node, Phase, RebootRule, Scope, State, Step, Task, Work};
use rollcall_steps::TaskId;

use super::Violation;
use super::kernels::Kernels;
use crate::groups::GROUPS;
use crate::node::{Package, PackageVersions};

/// The versions of a machine's packages.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct PatchLevel {
    /// Those on its disk.
    pub installed: PackageVersions,
    /// The lowest that its kernel or a service runs on.
    pub in_use: PackageVersions,
}

/// The jobs of all tasks.
#[derive(Default)]
pub struct Jobs {
    latest: Option<State>,
    /// The machines that have joined.
    levels: BTreeMap<String, PatchLevel>,
    /// The machines that had joined when each task began.
    joined_before: BTreeMap<RolloutId, BTreeSet<String>>,
    /// Each scope that a turn was seen with.
    scopes: BTreeMap<(String, Fence), Vec<Scope>>,
    /// The tasks that have had a turn.
    begun: BTreeSet<RolloutId>,
    downloads: BTreeSet<(String, RolloutId)>,
    /// The tries for which each machine has started a run's command.
    starts: BTreeMap<(String, RolloutId), Vec<u32>>,
    retry_counts: BTreeMap<RolloutId, usize>,
    /// The names and versions that have ever been suspect. A patch that keeps going may succeed without them.
    suspected: BTreeSet<(String, String)>,
    /// For each task, those that it may leave out even if it does not keep going.
    excused: BTreeSet<(RolloutId, String, String)>,
    /// The kernels that the patches install, and their fallbacks.
    pub kernels: Kernels,
}

impl Jobs {
    /// Records the true versions of a machine that has joined.
    pub fn observed(&mut self, node: &str, level: PatchLevel) {
        self.levels.insert(node.to_owned(), level);
    }

    pub(super) fn latest(&self) -> Option<&State> {
        self.latest.as_ref()
    }

    pub(super) fn installed_on(&self, node: &str) -> PackageVersions {
        self.levels[node].installed
    }

    /// Whether the machine has or runs anything older than `wanted`.
    pub(super) fn lacks(&self, node: &str, wanted: PackageVersions) -> bool {
        self.levels[node].lacks(wanted, RebootRule::IfNeeded).is_some()
    }

    /// Records that a machine has the packages of a patch.
    pub fn downloaded(&mut self, node: &str, task: RolloutId) {
        self.downloads.insert((node.to_owned(), task));
    }

    /// Records that the operator asks for a retry, whatever the answer is.
    pub fn retry_requested(&mut self, task: RolloutId) {
        *self.retry_counts.entry(task).or_default() += 1;
    }

    /// Checks that a command or an installation begins on a machine that was there when its task began.
    pub(super) fn begins(&self, node: &str, task: RolloutId) -> Option<Violation> {
        let was_there = self.joined_before.get(&task).is_some_and(|joined| joined.contains(node));
        (!was_there)
            .then(|| Violation::new("R20", format_args!("{node} works for {task}, which began before it joined")))
    }

    /// Checks that a run's command starts again only for a retry.
    pub fn command_starts(&mut self, node: &str, id: TaskId) -> Option<Violation> {
        let retry_count = self.retry_counts.get(&id.rollout).copied().unwrap_or_default();
        let starts = self.starts.entry((node.to_owned(), id.rollout)).or_default();
        let is_repeat = starts.contains(&id.retries) || starts.len() > retry_count;
        starts.push(id.retries);
        let what = format!("{node} starts the command of {} for the tries {starts:?}", id.rollout);
        is_repeat.then(|| Violation::new("R20", format_args!("{what}, after {retry_count} retries")))
    }

    /// Checks that the turn has covered this group's service from its grant on, or with `None` the whole machine.
    pub fn disturbs(&self, node: &str, fence: Fence, group: Option<usize>) -> Option<Violation> {
        let name = group.map(|group| GROUPS[group].name);
        let covers = |scope: &Scope| match scope {
            Scope::Machine => true,
            Scope::Services(groups) => groups.iter().any(|group| Some(group.as_str()) == name),
        };
        let scopes = self.scopes.get(&(node.to_owned(), fence));
        let what = format!("{node} disturbs {} under {fence}", name.unwrap_or("the whole machine"));
        let is_covered = scopes.is_some_and(|scopes| scopes.iter().all(covers));
        (!is_covered).then(|| Violation::new("R19", format_args!("{what}, whose scopes were {scopes:?}")))
    }

    /// The grant under which the newest state has the node drained.
    #[must_use]
    pub fn drained_under(&self, node: &str) -> Option<Fence> {
        let state = self.latest.as_ref()?;
        let node = state.nodes().values().find(|it| it.is_drained() && it.name.as_str() == node)?;
        let steps = state.tasks().values().filter_map(|task| task.steps.get(&node.id));
        steps.filter(|step| step.phase == Phase::Succeeded).filter_map(|step| step.fence).max()
    }

    /// Checks a state, if it is newer than all before.
    pub(super) fn reached(&mut self, state: &State) -> Option<Violation> {
        if self.latest.as_ref().is_some_and(|latest| latest.revision() >= state.revision()) {
            return None;
        }
        let before = self.latest.replace(state.clone())?;
        self.note_suspects(state);
        for id in state.tasks().keys() {
            self.joined_before.entry(*id).or_insert_with(|| self.levels.keys().cloned().collect());
        }
        let mut found = self.kernels.reached(&before, state);
        for (node, open) in state.disruptions().iter() {
            let Work::Task(id) = open.work else { continue };
            let scopes = self.scopes.entry((state.nodes()[node].name.to_string(), open.fence)).or_default();
            if !scopes.contains(&open.scope) {
                scopes.push(open.scope.clone());
            }
            // After a gap, it is unknown who was connected at the grant.
            if self.begun.insert(id) && before.revision().0 + 1 == state.revision().0 {
                found = found.or_else(|| self.check_downloads(&before, state, id));
            }
        }
        found.or_else(|| state.tasks().values().find_map(|task| self.check_patched(&before, state, task)))
    }

    /// Checks that the machines which a patch can reach at its first grant have their packages.
    fn check_downloads(&self, before: &State, state: &State, id: RolloutId) -> Option<Violation> {
        let awaits_all = |task: &&Task| matches!(*task.target, Job::Patch(_)) && !task.machines.terms.keeps_going;
        let task = state.tasks().get(&id).filter(awaits_all)?;
        let is_reachable = |node: &Node| node.session().is_some() && node.hold.is_none() && node.out.is_none();
        let queued = task.steps.values().filter(|step| step.phase == Phase::Queued).map(|step| step.node);
        let reachable = queued.filter(|node| [before, state].iter().all(|it| is_reachable(&it.nodes()[node])));
        let mut names = reachable.map(|node| state.nodes()[&node].name.to_string());
        let name = names.find(|name| !self.downloads.contains(&(name.clone(), id)))?;
        Some(Violation::new("I-55", format_args!("{id} takes its first machine before {name} has its packages")))
    }

    /// A version that is suspect while a patch is open is excused in it. A patch that pauses for its own suspect version
    /// must still install it, unless the broken machine is skipped.
    fn note_suspects(&mut self, state: &State) {
        for (origin, suspects) in state.suspects().iter() {
            let versions = || suspects.versions.iter().map(|it| (it.name.clone(), it.version.clone()));
            self.suspected.extend(versions());
            let is_other = |step: &Step| state.nodes().get(&step.node).is_some_and(|node| node.name != suspects.node);
            let gives_up = |task: &Task| task.steps.values().any(|it| it.phase == Phase::Skipped && !is_other(it));
            for task in state.open_tasks().filter(|task| task.id != *origin || gives_up(task)) {
                self.excused.extend(versions().map(|(name, version)| (task.id, name, version)));
            }
        }
    }

    fn may_leave_out(&self, patch: &Task, name: &str, version: &str) -> bool {
        let (name, version) = (name.to_owned(), version.to_owned());
        if patch.machines.terms.keeps_going {
            self.suspected.contains(&(name, version))
        } else {
            self.excused.contains(&(patch.id, name, version))
        }
    }

    /// Checks the machines whose step in a patch has just succeeded.
    fn check_patched(&self, before: &State, state: &State, task: &Task) -> Option<Violation> {
        let Job::Patch(job) = &*task.target else { return None };
        let earlier = before.tasks().get(&task.id);
        let had_succeeded = |node| earlier.is_some_and(|it| it.steps[node].phase == Phase::Succeeded);
        let mut fresh = task.steps.values().filter(|step| step.phase == Phase::Succeeded && !had_succeeded(&step.node));
        fresh.find_map(|step| {
            let name = state.nodes()[&step.node].name.as_str();
            let is_required = |&(name, version): &(&String, &String)| !self.may_leave_out(task, name, version);
            let mut wanted = PackageVersions::parse(job.sets.values().flatten().filter(is_required));
            if wanted[Package::Kernel] <= self.kernels.newest_failed() {
                wanted[Package::Kernel] = 0;
            }
            let package = self.levels[name].lacks(wanted, job.rules.reboot)?;
            let what = format!("{name} has succeeded in {}, and has or runs an old {package}", task.id);
            Some(Violation::new("R21", what))
        })
    }
}

impl PatchLevel {
    /// A package that is older than `wanted`, on the disk or in use.
    fn lacks(self, wanted: PackageVersions, reboot: RebootRule) -> Option<Package> {
        let may_stay = |package: &Package| reboot == RebootRule::Never && Package::BOOTED.contains(package);
        self.installed.below(wanted).chain(self.in_use.below(wanted).filter(|package| !may_stay(package))).next()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TASK: RolloutId = RolloutId(7);

    fn is_allowed(jobs: &mut Jobs, retries: u32) -> bool {
        jobs.command_starts("n1", TaskId { rollout: TASK, retries }).is_none()
    }

    #[test]
    fn command_starts_again_only_for_a_retry_that_the_operator_asked_for() {
        for (requests, retries, expected) in [(0, 1, false), (1, 0, false), (1, 1, true)] {
            let mut jobs = Jobs::default();
            assert!(is_allowed(&mut jobs, 0));
            (0..requests).for_each(|_| jobs.retry_requested(TASK));
            assert_eq!(is_allowed(&mut jobs, retries), expected, "{requests} requests, try {retries}");
        }
    }

    #[test]
    fn machine_that_joins_later_runs_nothing() {
        let mut jobs = Jobs::default();
        jobs.joined_before.insert(TASK, ["n1".to_owned()].into());
        assert_eq!(jobs.begins("n1", TASK), None);
        assert_eq!(jobs.begins("n2", TASK).unwrap().rule, "R20");
    }

    #[test]
    fn patched_machine_runs_on_no_old_package_unless_it_may_not_reboot() {
        let at = |package, version| {
            let mut versions = PackageVersions::default();
            versions[package] = version;
            versions
        };
        for (package, may_stay) in [(Package::LibSsl, false), (Package::Kernel, true)] {
            let [old, new] = [1, 2].map(|version| at(package, version));
            let lacks = |installed, in_use, reboot| PatchLevel { installed, in_use }.lacks(new, reboot).is_some();
            assert!(!lacks(new, new, RebootRule::IfNeeded));
            assert!(lacks(old, old, RebootRule::Never));
            assert!(lacks(new, old, RebootRule::IfNeeded));
            assert_eq!(lacks(new, old, RebootRule::Never), !may_stay);
        }
    }
}
