//! Derives a run's patches, runs and drains from its seed, with the commands that steer them.

use rand::RngExt as _;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rollcall_ident::{RolloutId, TrialFailure};
use rollcall_steps::{Hook, RebootRule};

use crate::node::{Package, PackageVersions};
use crate::schedule::{Fault, Kind, Verb};
use crate::setup::{Setup, stream};

/// The version that the last patch installs. It is above all that a schedule has.
const LAST_VERSION: u32 = 1_000;

/// The ends of a trial with [`Kind::Kernels`].
const TRIAL_ENDS: &[Option<TrialFailure>] = &[None, Some(TrialFailure::NoBoot), Some(TrialFailure::NotServing)];

/// A task that the operator starts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TaskRequest {
    /// What it does.
    pub job: Job,
    /// Its only node, or `None` for all.
    pub node: Option<usize>,
    /// Its `--parallel`.
    pub parallel: u32,
}

/// What a task does on each machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[allow(missing_docs, reason = "the fields are the commands' options")]
pub enum Job {
    /// Installs these versions. It leaves out the packages at version 0.
    Patch { versions: PackageVersions, reboot: RebootRule, terms: Terms },
    /// Takes this patch back on all machines that it has changed.
    Rollback { patch: RolloutId },
    /// Runs a command with the whole machine drained.
    Run { reboots: bool },
    /// Runs a command with one service drained.
    RunInGroup { group: usize, restarts: bool },
    /// Drains the node, and takes it out.
    Drain { for_ms: Option<u64>, waives_majority: bool },
}

/// How a patch ends without a person.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Terms {
    /// Its `--keep-going`.
    pub keeps_going: bool,
    /// Its `--until`, counted from its start.
    pub for_ms: Option<u64>,
}

/// A command for one of the active tasks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[allow(missing_docs, reason = "the API's verbs")]
pub enum Steering {
    Pause,
    Resume,
    Abort,
    Retry,
    Skip(usize),
}

impl From<Steering> for Verb {
    fn from(steering: Steering) -> Self {
        match steering {
            Steering::Pause => Self::Pause,
            Steering::Resume => Self::Resume,
            Steering::Abort => Self::Abort,
            Steering::Retry => Self::Retry,
            Steering::Skip(node) => Self::Skip(node),
        }
    }
}

/// What a run with tasks has beside its schedule.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Tasks {
    /// Whether the run ends with a patch that must succeed.
    pub has_last_patch: bool,
    /// Whether jobs fail and plans grow while the faults last.
    pub has_faults: bool,
    /// Each trial of a kernel draws one of these failures, also after the faults. Without any, each passes.
    pub trial_ends: &'static [Option<TrialFailure>],
}

impl Tasks {
    /// Draws them, if `kinds` has any task.
    pub(crate) fn draw(seed: u64, kinds: &[Kind]) -> Option<Self> {
        Kind::TASKS.iter().any(|kind| kinds.contains(kind)).then_some(())?;
        let rng = &mut stream(seed, "tasks");
        Some(Self {
            has_last_patch: kinds.contains(&Kind::Patches),
            has_faults: rng.random_bool(0.8),
            trial_ends: if kinds.contains(&Kind::Kernels) { TRIAL_ENDS } else { &[] },
        })
    }
}

impl TaskRequest {
    /// The patch with which a run ends. It also makes up for the restarts and reboots that earlier patches have left.
    pub(crate) fn last_patch() -> Self {
        let mut versions = PackageVersions::default();
        versions[Package::Tool] = LAST_VERSION;
        Self {
            job: Job::Patch { versions, reboot: RebootRule::IfNeeded, terms: Terms::default() },
            node: None,
            parallel: 8,
        }
    }
}

/// Chooses the kinds of tasks. Two seeds in seven have some, and in half of those the patches keep going. Kernels fail in
/// a third of them.
pub(crate) fn draw_kinds(seed: u64) -> Vec<Kind> {
    let rng = &mut stream(seed, "kinds of tasks");
    let surely = *Kind::TASKS.choose(rng).expect("the list is not empty");
    let tasks = Kind::TASKS.into_iter().filter(|kind| seed % 7 < 2 && (*kind == surely || rng.random_bool(0.7)));
    let kernels = matches!(seed % 21, 7 | 15).then_some([Kind::Patches, Kind::Kernels]).into_iter().flatten();
    tasks.chain(matches!(seed % 14, 7 | 8).then_some(Kind::KeepGoing)).chain(kernels).collect()
}

/// Draws the tasks of a run, the commands for them, and the crashes in their jobs.
pub(crate) fn draw_events(setup: &Setup, kinds: &[Kind]) -> Vec<(u64, Fault)> {
    let rng = &mut stream(setup.seed, "task events");
    let jobs: Vec<_> = Kind::TASKS.into_iter().filter(|kind| kinds.contains(kind)).collect();
    let mut events = Vec::new();
    let mut version = 1;
    let mut at_ms = rng.random_range(0..3_000);
    while let Some(kind) = jobs.choose(rng).filter(|_| at_ms < setup.faults_ms) {
        let node = rng.random_range(0..setup.nodes + setup.plain_nodes);
        // A patch that keeps the version has little or nothing to do.
        version += u32::from(version == 1 || rng.random_bool(0.8));
        let job = match kind {
            Kind::Patches => draw_patch(version, kinds, rng),
            Kind::Runs => draw_run(setup, rng),
            _ => draw_drain(rng),
        };
        if *kind == Kind::Drains {
            events.extend(draw_repair(node, at_ms, rng));
        }
        let is_narrow = *kind == Kind::Drains || (node < setup.nodes && rng.random_bool(0.15));
        let request = TaskRequest { job, node: is_narrow.then_some(node), parallel: rng.random_range(1..=4) };
        events.push((at_ms, Fault::Command(0, Verb::StartTask(request))));
        events.extend(draw_crash(kinds, rng).map(|crash| (at_ms, crash)));
        at_ms += rng.random_range(2_000..25_000);
    }
    if !jobs.is_empty() {
        events.extend(draw_steering(setup, rng));
    }
    events
}

fn draw_patch(version: u32, kinds: &[Kind], rng: &mut StdRng) -> Job {
    let has_terms = kinds.contains(&Kind::KeepGoing);
    let mut versions = PackageVersions::default();
    let surely = *Package::ALL.choose(rng).expect("the list is not empty");
    // Only a plan that spares a service can grow.
    let share = |package| if matches!(package, Package::LibSsl | Package::Kernel) { 0.05 } else { 0.3 };
    for package in Package::ALL.into_iter().filter(|package| *package == surely || rng.random_bool(share(*package))) {
        versions[package] = version;
    }
    if kinds.contains(&Kind::Kernels) && rng.random_bool(0.8) {
        versions[Package::Kernel] = version;
    }
    let reboot = match rng.random_range(0..10) {
        0 => RebootRule::Never,
        1 => RebootRule::Always,
        _ => RebootRule::IfNeeded,
    };
    let keeps_going = has_terms && rng.random_bool(0.8);
    let for_ms = (has_terms && rng.random_bool(0.7)).then(|| rng.random_range(3_000..40_000));
    Job::Patch { versions, reboot, terms: Terms { keeps_going, for_ms } }
}

fn draw_run(setup: &Setup, rng: &mut StdRng) -> Job {
    if rng.random() {
        Job::Run { reboots: rng.random_bool(0.25) }
    } else {
        Job::RunInGroup { group: rng.random_range(0..setup.groups), restarts: rng.random() }
    }
}

fn draw_drain(rng: &mut StdRng) -> Job {
    let for_ms = rng.random_bool(0.3).then(|| rng.random_range(3_000..30_000));
    Job::Drain { for_ms, waives_majority: rng.random_bool(0.4) }
}

/// After asking for a drain, the operator may switch the machine off and bring it in, without waiting for the answer.
fn draw_repair(node: usize, at_ms: u64, rng: &mut StdRng) -> Vec<(u64, Fault)> {
    let power_cut = Fault::CutNodePower { node, for_ms: rng.random_range(1_000..15_000), is_silent: false };
    let mut events = Vec::new();
    for (fault, share) in [(power_cut, 0.3), (Fault::Command(0, Verb::BringIn(node)), 0.7)] {
        events.extend(rng.random_bool(share).then(|| (at_ms + rng.random_range(2_000..20_000), fault)));
    }
    events
}

/// A crash in the next job. Those wait for `install`, which a job counts as.
fn draw_crash(kinds: &[Kind], rng: &mut StdRng) -> Option<Fault> {
    let crashes: Vec<_> = [Kind::AgentCrash, Kind::NodePower].into_iter().filter(|it| kinds.contains(it)).collect();
    let is_power = *crashes.choose(rng)? == Kind::NodePower;
    let after_ms = rng.random_range(0..1_500);
    Some(Fault::DieInHook { hook: Hook::Install, after_ms, for_ms: rng.random_range(50..8_000), is_power })
}

fn draw_steering(setup: &Setup, rng: &mut StdRng) -> Vec<(u64, Fault)> {
    let mut events = Vec::new();
    let mut at_ms = rng.random_range(2_000..8_000);
    while at_ms < setup.faults_ms {
        let steering = match rng.random_range(0..12) {
            0 | 1 => Steering::Pause,
            2 => Steering::Resume,
            3 => Steering::Abort,
            4 => Steering::Skip(rng.random_range(0..setup.nodes)),
            _ => Steering::Retry,
        };
        let task = rng.random_range(0..12);
        events.push((at_ms, Fault::Command(0, Verb::SteerTask { task, steering })));
        if steering == Steering::Pause {
            let resume = Verb::SteerTask { task, steering: Steering::Resume };
            events.push((at_ms + rng.random_range(300..3_000), Fault::Command(0, resume)));
        }
        at_ms += rng.random_range(1_000..7_000);
    }
    events
}
