//! Checks that a patch which keeps going does what it can, pauses only for damage, and ends in time.
//!
//! The night's plan says what keeps each machine from a turn, and the machines say what they run. The states say only which
//! phase each step has and whether the patch is open. No rule of the planner is asked.

use std::collections::BTreeSet;

use rollcall_ident::RolloutId;
use rollcall_rollout::{Phase, RolloutStatus, State, Task};

use super::{Inner, Judge, Violation};
use crate::nights::{Night, Noise, PROGRESS_DEADLINE_MS, Trouble};
use crate::node::PackageVersions;
use crate::setup::Setup;

/// BOUND: how long a machine that could be patched may wait while no other is. It covers the wait for downloads, the delay
/// of a retry, and the hooks of its own turn.
const WAIT_MS: u64 = 22_000;
/// BOUND: what each machine that takes a turn in vain adds to that.
const WAIT_MS_PER_HINDRANCE: u64 = 9_000;
/// BOUND: how long the effects of a noise, a restart or a change of the leader last.
const RECOVERY_MS: u64 = 10_000;
/// BOUND: from commit point B to the installation on a connected machine.
const ORDER_MS: u64 = 1_000;
/// BOUND: the checks after the last turn, which `progress_deadline` limits.
const LAST_CHECKS_MS: u64 = PROGRESS_DEADLINE_MS + RECOVERY_MS;

/// What the judge knows of the nights.
#[derive(Default)]
pub(super) struct NightCheck {
    member_count: usize,
    machine_count: usize,
    max_unavailable: usize,
    primary: Option<usize>,
    tonight: Option<Tonight>,
    /// The newest versions in the machines' sources.
    offered: PackageVersions,
    /// The machines that an update has broken, or that were down in or after their turn.
    damaged: BTreeSet<usize>,
    /// The machines that a night with damage has changed and not finished. Their restart may be what does the harm.
    unfinished: BTreeSet<usize>,
}

struct Tonight {
    plan: Night,
    id: RolloutId,
    began_ms: u64,
    has_damage: bool,
    /// The machines whose turn has passed commit point B.
    changed: BTreeSet<usize>,
    /// When one last had such a turn.
    worked_at_ms: u64,
    /// Since when each machine could have been patched.
    possible_since_ms: Vec<u64>,
    phases: Vec<Phase>,
    is_over: bool,
}

fn name_of(node: usize) -> String {
    format!("n{}", node + 1)
}

fn number_of(name: &str) -> usize {
    name[1..].parse::<usize>().expect("a node's name has its number") - 1
}

impl Tonight {
    /// The machine's noise, while it or its effects last.
    fn trouble_on(&self, node: usize, now_ms: u64) -> Option<&Trouble> {
        let lasts =
            |trouble: &&Trouble| (trouble.from_ms..trouble.to_ms + RECOVERY_MS / 2).contains(&(now_ms - self.began_ms));
        self.plan.troubles.iter().filter(lasts).find(|trouble| trouble.node == node)
    }

    fn outage_on(&self, node: usize, now_ms: u64) -> Option<&Trouble> {
        self.trouble_on(node, now_ms).filter(|trouble| matches!(trouble.noise, Noise::Off | Noise::Unhealthy))
    }

    fn is_recent(&self, at_ms: u64, now_ms: u64) -> bool {
        (at_ms..at_ms + RECOVERY_MS).contains(&(now_ms - self.began_ms))
    }

    fn lacks_leader(&self, now_ms: u64) -> bool {
        self.plan.leader_dies_ms.is_some_and(|at_ms| self.is_recent(at_ms, now_ms))
    }

    /// Machines that have been slow get longer and longer turns, so one of them may wait for twice as long as it was slow.
    fn longest_wait_ms(&self, node: usize) -> u64 {
        let takes_turns = |trouble: &&Trouble| {
            matches!(
                trouble.noise,
                Noise::SlowMirror | Noise::Inhibitor | Noise::NotReady | Noise::DrainFails | Noise::Off
            )
        };
        let (own, others): (Vec<&Trouble>, Vec<_>) =
            self.plan.troubles.iter().filter(takes_turns).partition(|trouble| trouble.node == node);
        let doubled_ms = own.first().filter(|_| !others.is_empty()).map_or(0, |trouble| 2 * trouble.to_ms);
        WAIT_MS + WAIT_MS_PER_HINDRANCE * others.len() as u64 + doubled_ms
    }

    /// When the patch stops beginning turns.
    fn end_ms(&self) -> u64 {
        self.plan.until_ms.map_or(self.worked_at_ms + PROGRESS_DEADLINE_MS, |until_ms| self.began_ms + until_ms)
    }

    fn check_end(&self, task: &Task, now_ms: u64) -> Option<Violation> {
        let id = self.id;
        let is_paused = task.status == RolloutStatus::Paused;
        if is_paused && !self.has_damage {
            return Some(Violation::new("R28", format_args!("{id} pauses without damage: {:?}", task.pause_causes)));
        }
        let is_late = now_ms > self.end_ms().max(self.worked_at_ms) + LAST_CHECKS_MS;
        let keeps_machines = self.phases.contains(&Phase::Queued);
        (is_late && task.is_active() && (!self.has_damage || keeps_machines))
            .then(|| Violation::new("R29", format_args!("{id} is still {} after its time", task.status)))
    }
}

impl NightCheck {
    pub fn new(setup: &Setup) -> Self {
        Self {
            member_count: setup.nodes,
            machine_count: setup.nodes + setup.plain_nodes,
            max_unavailable: setup.max_unavailable,
            primary: setup.nights.as_ref().and_then(|nights| nights.primary),
            ..Self::default()
        }
    }

    /// Whether a person who knew everything would patch this machine now.
    fn could_patch(&self, tonight: &Tonight, node: usize, now_ms: u64) -> bool {
        let is_member = node < self.member_count;
        let neighbours = if is_member { 0..self.member_count } else { self.member_count..self.machine_count };
        let mut others = neighbours.filter(|other| *other != node);
        // A member that is held uses its group's budget.
        let is_held =
            |other| is_member && tonight.trouble_on(other, now_ms).is_some_and(|trouble| trouble.noise == Noise::Held);
        let is_down = |other: &usize| {
            self.damaged.contains(other) || tonight.outage_on(*other, now_ms).is_some() || is_held(*other)
        };
        let is_spared = others.clone().filter(is_down).count() < if is_member { self.max_unavailable } else { 1 };
        let is_disturbed = tonight.lacks_leader(now_ms)
            || tonight.plan.restarts_ms.iter().any(|at_ms| tonight.is_recent(*at_ms, now_ms));
        is_spared
            && !is_disturbed
            && !tonight.has_damage
            && tonight.trouble_on(node, now_ms).is_none()
            && !self.damaged.contains(&node)
            && !self.unfinished.contains(&node)
            && (!is_member || tonight.plan.closure.is_none())
            && (self.primary != Some(node) || others.all(|replica| tonight.phases[replica] == Phase::Succeeded))
    }

    fn follow_steps(&mut self, tonight: &mut Tonight, state: &State, task: &Task, now_ms: u64) {
        for step in task.steps.values() {
            let node = number_of(state.nodes()[&step.node].name.as_str());
            tonight.phases[node] = step.phase;
            if step.phase.is_past_b() {
                tonight.changed.insert(node);
                tonight.worked_at_ms = now_ms;
            }
            // Nobody can tell such an outage from the update's fault.
            let is_hit = tonight.outage_on(node, now_ms).is_some_and(|trouble| trouble.from_ms > 0);
            // The same holds for a hook or a preparation that fails in a machine's second turn.
            let fails_turns = tonight
                .trouble_on(node, now_ms)
                .is_some_and(|trouble| matches!(trouble.noise, Noise::DrainFails | Noise::FullDisk));
            let is_hit = is_hit || (fails_turns && step.phase == Phase::Failed);
            if tonight.changed.contains(&node) && (is_hit || self.damaged.contains(&node)) {
                self.damaged.insert(node);
                tonight.has_damage = true;
            }
        }
    }

    fn judge(&mut self, tonight: &mut Tonight, state: &State, unpatched: &[usize], now_ms: u64) -> Option<Violation> {
        let task = state.tasks().get(&tonight.id)?;
        self.follow_steps(tonight, state, task, now_ms);
        let is_time_over = now_ms > tonight.end_ms();
        let is_at_work = tonight.phases.iter().any(|phase| phase.holds_token() || *phase == Phase::Queued);
        let is_resting = !task.is_active() || task.status == RolloutStatus::Paused;
        tonight.is_over = is_resting && !is_at_work && (is_time_over || unpatched.is_empty());
        for &node in unpatched.iter().filter(|_| !is_time_over) {
            if !self.could_patch(tonight, node, now_ms) {
                tonight.possible_since_ms[node] = now_ms;
            }
            let waited_ms = now_ms - tonight.possible_since_ms[node].max(tonight.worked_at_ms);
            if waited_ms > tonight.longest_wait_ms(node) {
                let what = format!(
                    "{} could have been patched for {waited_ms} ms, and {} did nothing",
                    name_of(node),
                    task.id
                );
                return Some(Violation::new("R28", what));
            }
        }
        tonight.check_end(task, now_ms)
    }

    pub fn harmed(&mut self, name: &str) {
        self.damaged.insert(number_of(name));
    }

    /// Checks that an installation begins in time. The order may reach a machine late after an outage.
    pub fn installs(&self, name: &str, now_ms: u64) -> Option<Violation> {
        let tonight = self.tonight.as_ref().filter(|tonight| tonight.plan.until_ms.is_some())?;
        let is_excused = tonight.lacks_leader(now_ms) || self.damaged.contains(&number_of(name));
        (now_ms > tonight.end_ms() + ORDER_MS && !is_excused)
            .then(|| Violation::new("R29", format_args!("{name} begins to install after the time of {}", tonight.id)))
    }
}

impl Judge {
    /// Records that the timer has started this night's patch.
    pub fn night_begins(&self, plan: &Night, id: RolloutId, began_ms: u64) {
        self.count("nights");
        let nights = &mut self.lock().nights;
        nights.tonight = Some(Tonight {
            plan: plan.clone(),
            id,
            began_ms,
            has_damage: false,
            changed: BTreeSet::new(),
            worked_at_ms: began_ms,
            possible_since_ms: vec![began_ms; nights.machine_count],
            phases: vec![Phase::Queued; nights.machine_count],
            is_over: false,
        });
    }

    /// Compares the machines with what the night has allowed. The run calls it after each tick.
    pub fn look_at_night(&self) {
        let found = {
            let Inner { nights, jobs, at_ms, .. } = &mut *self.lock();
            let Some(mut tonight) = nights.tonight.take() else { return };
            let lacks_update = |node: &usize| jobs.lacks(&name_of(*node), tonight.plan.new_versions);
            let unpatched: Vec<usize> = (0..nights.machine_count).filter(lacks_update).collect();
            let found = jobs.latest().and_then(|state| nights.judge(&mut tonight, state, &unpatched, *at_ms));
            nights.tonight = Some(tonight);
            found
        };
        found.into_iter().for_each(|violation| self.report(violation));
    }

    /// Whether the patch has ended or paused, and nothing more can be asked of it.
    #[must_use]
    pub fn is_night_over(&self) -> bool {
        self.lock().nights.tonight.as_ref().is_some_and(|tonight| tonight.is_over)
    }

    /// Whether any machine has a package that the night updates. Otherwise a schedule need not start a patch.
    #[must_use]
    pub fn has_work_in(&self, night: &Night) -> bool {
        let Inner { nights, jobs, .. } = &*self.lock();
        (0..nights.machine_count).any(|node| jobs.lacks(&name_of(node), night.new_versions))
    }

    /// Publishes versions, for a patch that asks the machines what they are offered.
    pub fn offer_versions(&self, versions: PackageVersions) {
        self.lock().nights.offered = versions;
    }

    /// The versions that were last published.
    #[must_use]
    pub fn offered_versions(&self) -> PackageVersions {
        self.lock().nights.offered
    }

    /// Records that the morning has come.
    pub fn night_ends(&self) {
        let nights = &mut self.lock().nights;
        if let Some(tonight) = nights.tonight.take().filter(|tonight| tonight.has_damage) {
            nights.unfinished.extend(tonight.changed.iter().filter(|node| tonight.phases[**node] != Phase::Succeeded));
        }
    }

    /// A machine whose step in this night has failed.
    #[must_use]
    pub fn failed_machine(&self) -> Option<usize> {
        self.lock().nights.tonight.as_ref()?.phases.iter().position(|phase| *phase == Phase::Failed)
    }

    /// A machine with services that this night has patched.
    #[must_use]
    pub fn finished_member(&self) -> Option<usize> {
        let nights = &self.lock().nights;
        let tonight = nights.tonight.as_ref()?;
        tonight.changed.range(..nights.member_count).copied().find(|node| tonight.phases[*node] == Phase::Succeeded)
    }
}
