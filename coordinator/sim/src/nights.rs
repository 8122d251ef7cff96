//! Derives a series of nights from a seed. Each has one `patch --keep-going` amid a fleet's ordinary noise.

use rand::RngExt as _;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;

use crate::node::{Package, PackageVersions};
use crate::rollbacks;
use crate::schedule::{Fault, Kind};
use crate::setup::{Setup, stream};
use crate::upgrades::{self, Upgrades};

/// The groups' `progress_deadline` during the nights.
pub const PROGRESS_DEADLINE_MS: u64 = 20_000;
/// BOUND: one night, with its preparation and the turns that outlast it.
pub const LONGEST_NIGHT_MS: u64 = 300_000;

/// A run that has nights in place of a schedule.
#[derive(Debug, Clone)]
pub struct Nights {
    /// In order.
    pub nights: Vec<Night>,
    /// The machine whose first service is the primary.
    pub primary: Option<usize>,
    /// A version of the first night that breaks machines.
    pub bad_update: Option<BadUpdate>,
    /// The cluster starts the patches that have an `--until`, as after `rollcall schedule set`.
    pub are_scheduled: bool,
    /// Present if the schedule also upgrades the first group.
    pub upgrades: Option<Upgrades>,
    /// The schedule has `--on-failure rollback`.
    pub rolls_back: bool,
}

/// One patch, and what happens around it.
#[derive(Debug, Clone)]
pub struct Night {
    /// The newest version of each package.
    pub versions: PackageVersions,
    /// Those of them that no earlier night had.
    pub new_versions: PackageVersions,
    /// The newest release of the first group whose package is offered.
    pub release: usize,
    /// Its `--until`, counted from its start.
    pub until_ms: Option<u64>,
    /// Its `--parallel`.
    pub parallel: u32,
    /// What keeps all members of the first group from their turns.
    pub closure: Option<Closure>,
    /// At most one for each machine.
    pub troubles: Vec<Trouble>,
    /// The faults beside that noise, with their times.
    pub faults: Vec<(u64, Fault)>,
    /// When configuration management restarts a service on a finished machine.
    pub restarts_ms: Vec<u64>,
    /// When the leader's process dies for a moment.
    pub leader_dies_ms: Option<u64>,
    /// What the operator does about a pause.
    pub reaction: Reaction,
}

/// Why a whole group takes no turn.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Closure {
    /// Its window is closed.
    Window,
    /// Nobody approves the patch.
    Approval,
}

/// One machine's noise. Its times count from the start of the patch.
#[derive(Debug, Clone, Copy)]
pub struct Trouble {
    /// The machine.
    pub node: usize,
    /// What is wrong there.
    pub noise: Noise,
    /// At 0, it is older than the patch.
    pub from_ms: u64,
    /// When it ends.
    pub to_ms: u64,
}

/// What keeps a machine from its turn.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Noise {
    /// Its preparation fails.
    FullDisk,
    /// Its download does not end.
    SlowMirror,
    /// A lock blocks its reboot.
    Inhibitor,
    /// It has no power.
    Off,
    /// An operator holds it.
    Held,
    /// A paused patch has not finished with it.
    InOtherPatch,
    /// One of its services is unhealthy.
    Unhealthy,
    /// `ready-to-update` says "not yet".
    NotReady,
    /// `drain` fails.
    DrainFails,
}

/// A version that breaks some machines.
#[derive(Debug, Clone)]
pub struct BadUpdate {
    /// Its package.
    pub package: Package,
    /// The version.
    pub version: u32,
    /// The machines that it breaks.
    pub victims: Vec<usize>,
    /// How.
    pub harm: Harm,
    /// The package that a broken machine's evidence names.
    pub evidence: Option<Package>,
    /// The machines can get the version that it replaces.
    pub has_copy: bool,
    /// A downgrade does not end its harm, and only a newer version does.
    pub changes_data: bool,
}

/// How an update breaks a machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Harm {
    /// Its installation fails, and names no package.
    Installation,
    /// Its script fails, and leaves it half-configured.
    Script,
    /// A unit without a group fails.
    Unit,
    /// The first service breaks at once.
    Service,
    /// That service breaks after its soak.
    ServiceLater,
    /// That service breaks in each boot that begins with the version.
    AfterReboot,
}

/// None of these frees a suspect version.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reaction {
    /// The patch stays paused through the following nights.
    Ignore,
    /// The operator stops it in the morning, and repairs the services.
    Stop,
    /// The operator skips each failed step at once.
    Skip,
    /// The operator runs `rollcall rollback` in the morning, also for a patch that has succeeded.
    TakeBack,
    /// The operator downgrades and holds the package on the broken machines, and runs `retry`.
    Downgrade,
}

impl Nights {
    /// One seed in seventeen has nights, and then no other kind of fault. Half of those are scheduled, and each of
    /// these has upgrades, rollbacks or neither.
    pub(crate) fn kinds_of(seed: u64, only: &[Kind]) -> Option<Vec<Kind>> {
        let has_upgrades = only.contains(&Kind::ScheduledUpgrades) || (only.is_empty() && seed % 68 == 64);
        let has_rollbacks = only.contains(&Kind::Rollbacks) || (only.is_empty() && seed % 136 == 98);
        let are_scheduled = has_upgrades
            || has_rollbacks
            || only.contains(&Kind::ScheduledNights)
            || (only.is_empty() && seed % 34 == 30);
        let has_nights = are_scheduled || only.contains(&Kind::Nights) || (only.is_empty() && seed % 17 == 13);
        let second_group = seed.is_multiple_of(3).then_some(Kind::Reboots);
        has_nights.then(|| {
            [Kind::Nights, Kind::Patches]
                .into_iter()
                .chain(second_group)
                .chain(are_scheduled.then_some(Kind::ScheduledNights))
                .chain(has_upgrades.then_some(Kind::ScheduledUpgrades))
                .chain(has_rollbacks.then_some(Kind::Rollbacks))
                .collect()
        })
    }

    /// Replaces the schedule of `setup`.
    pub(crate) fn added_to(mut setup: Setup, kinds: &[Kind]) -> Setup {
        let rng = &mut stream(setup.seed, "nights");
        setup.nodes = setup.nodes.min(rng.random_range(3..=5));
        setup.plain_nodes = rng.random_range(0..=2);
        setup.max_unavailable = rng.random_range(1..setup.nodes);
        setup.faults_ms = 0;
        setup.tasks = Some(crate::tasks::Tasks { has_last_patch: false, has_faults: false, trial_ends: &[] });
        let first = Night::draw(&setup, PackageVersions::default(), 2, rng);
        let second = Night::draw(&setup, first.versions, 3, rng);
        let bad_update = rng.random_bool(0.4).then(|| BadUpdate::draw(&setup, first.versions, rng));
        let primary = rng.random_bool(0.3).then(|| rng.random_range(0..setup.nodes));
        let are_scheduled = kinds.contains(&Kind::ScheduledNights);
        let mut plan =
            Self { nights: vec![first, second], primary, bad_update, are_scheduled, upgrades: None, rolls_back: false };
        if kinds.contains(&Kind::ScheduledUpgrades) {
            upgrades::add_to(&mut plan, &setup);
        } else if kinds.contains(&Kind::Rollbacks) {
            rollbacks::add_to(&mut plan, &setup);
        }
        setup.nights = Some(plan);
        setup
    }
}

pub(crate) fn one_of<T: Copy>(choices: &[T], rng: &mut StdRng) -> T {
    *choices.choose(rng).expect("the list is not empty")
}

impl Night {
    fn draw(setup: &Setup, mut versions: PackageVersions, version: u32, rng: &mut StdRng) -> Self {
        let mut new_versions = PackageVersions::default();
        for package in [one_of(&Package::ALL, rng), one_of(&Package::ALL[..4], rng)] {
            versions[package] = version;
            new_versions[package] = version;
        }
        let length_ms = rng.random_range(10_000..70_000);
        let share = one_of(&[0.2, 0.4], rng);
        let mut troubles = Vec::new();
        for node in 0..setup.nodes + setup.plain_nodes {
            troubles.extend(rng.random_bool(share).then(|| Trouble::draw(node, node < setup.nodes, length_ms, rng)));
        }
        Self {
            versions,
            new_versions,
            release: 0,
            until_ms: rng.random_bool(0.8).then_some(length_ms),
            parallel: rng.random_range(1..=3),
            closure: rng.random_bool(0.1).then(|| one_of(&[Closure::Window, Closure::Approval], rng)),
            troubles,
            faults: Vec::new(),
            restarts_ms: Vec::from_iter(rng.random_bool(0.4).then(|| rng.random_range(5_000..20_000))),
            leader_dies_ms: rng.random_bool(0.15).then(|| rng.random_range(1_000..length_ms)),
            reaction: one_of(&[Reaction::Ignore, Reaction::Stop, Reaction::Skip], rng),
        }
    }
}

impl Harm {
    /// Whether it keeps the machine's first service from working.
    #[must_use]
    pub fn breaks_service(self) -> bool {
        matches!(self, Self::Service | Self::ServiceLater | Self::AfterReboot)
    }
}

impl Trouble {
    fn draw(node: usize, has_service: bool, length_ms: u64, rng: &mut StdRng) -> Self {
        use Noise::{DrainFails, FullDisk, Held, InOtherPatch, Inhibitor, NotReady, Off, SlowMirror, Unhealthy};
        let mut choices = vec![FullDisk, SlowMirror, Inhibitor, Off, Held, InOtherPatch];
        choices.extend([Unhealthy, NotReady, DrainFails].into_iter().filter(|_| has_service));
        let noise = one_of(&choices, rng);
        let from_ms = if noise == InOtherPatch || rng.random_bool(0.7) { 0 } else { rng.random_range(1_000..8_000) };
        let to_ms = if rng.random() { length_ms + 2_000 } else { rng.random_range(from_ms + 1_000..length_ms) };
        Self { node, noise, from_ms, to_ms }
    }
}

impl BadUpdate {
    fn draw(setup: &Setup, versions: PackageVersions, rng: &mut StdRng) -> Self {
        let packages: Vec<Package> = Package::ALL.into_iter().filter(|package| versions[*package] > 0).collect();
        let package = one_of(&packages, rng);
        Self {
            package,
            version: versions[package],
            victims: (0..setup.nodes).filter(|_| rng.random_bool(0.7)).collect(),
            harm: one_of(&[Harm::Installation, Harm::Unit, Harm::Service, Harm::ServiceLater], rng),
            evidence: Some(package),
            has_copy: true,
            changes_data: false,
        }
    }
}
