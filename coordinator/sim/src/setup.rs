//! Derives a run from its seed: the system's size and speed, the kinds of faults, and the schedule.
//!
//! This is swarm testing: most runs enable few kinds of faults and inject them often. Mixing all kinds into every run
//! would hide bugs that need many faults of one kind.

use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use rollcall_coordinator::raft::Tuning;
use rollcall_steps::Hook;

use crate::alerts::{self, Alerts, BadReleases};
use crate::changes::{self, Joiner};
use crate::groups::{Group, LAST_RELEASE};
use crate::growth::{self, Growth};
use crate::in_place;
use crate::judge::Limits;
use crate::nights::Nights;
use crate::node::HookRates;
use crate::placement::{self, Placement};
use crate::schedule::{Effect, Event, Fault, Kind, LockRequest, Verb};
use crate::tasks::{self, Tasks};
use crate::unattended::Unattended;

/// The releases that the schedule rolls out. The last release is reserved for the final rollout.
const STARTED: std::ops::Range<usize> = 1..LAST_RELEASE;

/// The hooks during which a node may crash. The journal must not lose what they began.
const CRASH_HOOKS: [Hook; 6] = [Hook::Drain, Hook::PreStop, Hook::PostStop, Hook::Install, Hook::Init, Hook::Undrain];

/// The hooks that precede a commit point.
const UNCOMMITTED: [Hook; 2] = [Hook::ReadyToUpdate, Hook::Drain];

/// How many peers and nodes a run has.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Size {
    /// Three or five peers.
    Full,
    /// One peer and longer ticks. It tries the rules for nodes several times faster.
    Quick,
    /// One peer, still longer ticks, and six nodes with replica sets, failure domains and machines under repair.
    Wide,
}

/// The parameters of a run.
#[derive(Debug, Clone)]
pub struct Setup {
    /// The seed.
    pub seed: u64,
    /// How many peers.
    pub peers: usize,
    /// Present if the cluster starts with only some of them.
    pub growth: Option<Growth>,
    /// The time step. Messages arrive and machines crash between ticks.
    pub tick_ms: u64,
    /// How many nodes.
    pub nodes: usize,
    /// How many further nodes run no service, and only take locks and tasks.
    pub plain_nodes: usize,
    /// The last of the `nodes`, if it joins late.
    pub joiner: Option<Joiner>,
    /// Whether members warn or fail while another member of their group is down.
    pub depends_on_neighbours: bool,
    /// Whether the second group's unit stops and starts with the first group's, on every machine but the second.
    pub has_dependents: bool,
    /// Whether releases install system packages, which may restart or break the other service on the machine.
    pub has_packages: bool,
    /// Whether the first group swaps hooks, switches over and is finalized.
    pub keeps_processes: bool,
    /// Whether the members say that a majority of them must stay up.
    pub needs_majority: bool,
    /// The members' sets, roles and domains, if they have any.
    pub placement: Option<Placement>,
    /// Present if the run has patches, runs or drains.
    pub tasks: Option<Tasks>,
    /// Present if the first group has silences and lists of alerts.
    pub alerts: Option<Alerts>,
    /// Present if the operator is away for a while after the faults.
    pub unattended: Option<Unattended>,
    /// Present if the run has nightly patches in place of a schedule.
    pub nights: Option<Nights>,
    /// How many groups share every node: 1 or 2.
    pub groups: usize,
    /// Whether the cluster is secured before the faults begin.
    pub is_secure: bool,
    /// Whether the operator can repair a broken service on its machine. Otherwise only another release does.
    pub repairs_by_hand: bool,
    /// Each group's `max_parallel`.
    pub max_parallel: usize,
    /// Each group's `max_unavailable`.
    pub max_unavailable: usize,
    /// What happens when a step fails: pause, or rollback.
    pub failure_action: &'static str,
    /// For how long a node may be away before it counts as departed.
    pub lost_after_ms: u64,
    /// The Raft settings.
    pub tuning: Tuning,
    /// The shortest and longest message latency.
    pub latency_ms: (u64, u64),
    /// The longest sync time of a peer's disk and of a node's disk.
    pub sync_ms: (u64, u64),
    /// Each peer's clock drift, in parts per million.
    pub drift_ppm: Vec<i64>,
    /// How often hooks and services misbehave.
    pub rates: HookRates,
    /// How long faults are injected, starting when the cluster is ready.
    pub faults_ms: u64,
    /// The faults and operator commands, in time order.
    pub schedule: Vec<Event>,
}

/// An independent random stream for one purpose, so that draws in one part do not affect another.
#[must_use]
pub fn stream(seed: u64, purpose: &str) -> StdRng {
    let mut hasher = blake3::Hasher::new();
    hasher.update(&seed.to_le_bytes()).update(purpose.as_bytes());
    StdRng::from_seed(*hasher.finalize().as_bytes())
}

impl Setup {
    /// Derives the setup from `seed`.
    #[must_use]
    pub fn draw(seed: u64) -> Self {
        Self::draw_with(seed, &[], Size::Full)
    }

    /// Like [`Self::draw`], but enables exactly the kinds of faults in `only`, unless it is empty.
    #[must_use]
    pub fn draw_with(seed: u64, only: &[Kind], size: Size) -> Self {
        let rng = &mut stream(seed, "setup");
        let is_wide = size == Size::Wide;
        let peers = if size != Size::Full {
            1
        } else if rng.random_bool(0.8) {
            3
        } else {
            5
        };
        let nodes = if is_wide { 6 } else { rng.random_range(2..=4) };
        let max_unavailable = rng.random_range(if is_wide { 2..=5 } else { 1..=2.min(nodes - 1) });
        let faults_ms = rng.random_range(if is_wide { 15_000..30_000 } else { 20_000..60_000 });
        let of_nights = Nights::kinds_of(seed, only);
        let only = of_nights.as_deref().unwrap_or(only);
        let is_drawn = only.is_empty() || only.contains(&Kind::Drawn);
        let mut kinds: Vec<_> = only.iter().copied().filter(|kind| *kind != Kind::Drawn).collect();
        if is_drawn {
            kinds.extend(if is_wide { placement::draw_kinds(rng) } else { draw_kinds(rng) });
            kinds.extend(changes::draw_kinds(seed, size));
            kinds.extend(tasks::draw_kinds(seed));
            kinds.extend((!is_wide && seed % 11 == 7).then_some(Kind::Alerts));
            kinds.extend((!is_wide && seed % 22 == 18).then_some(Kind::BadReleases));
            kinds.extend(Unattended::draw_kind(seed, size));
            kinds.extend((seed % 7 == 5).then_some(Kind::Growth));
            kinds.extend(in_place::draw_kind(seed, size));
        }
        let has_bad_releases = kinds.contains(&Kind::BadReleases);
        kinds.extend(has_bad_releases.then_some(Kind::Alerts));
        kinds.retain(|kind| peers > 1 || *kind != Kind::Amnesia);
        // A restore leaves one peer, and no Alertmanager. A simulated cluster has no CA key.
        let can_restore = peers == 1 && !kinds.contains(&Kind::Access) && !kinds.contains(&Kind::Alerts);
        kinds.retain(|kind| can_restore || *kind != Kind::Restores);
        // A drain that both the cluster and the journal have lost is recorded nowhere.
        let has_restore = kinds.contains(&Kind::Restores);
        kinds.retain(|kind| !has_restore || *kind != Kind::Journals);
        let is_secure = kinds.contains(&Kind::Access) || (is_drawn && size == Size::Full && seed.is_multiple_of(3));
        // A new peer of a secure cluster needs certificates, and the checks of alerts allow for no lost leader.
        let can_grow = peers > 1 && !is_secure && !kinds.contains(&Kind::Alerts);
        kinds.retain(|kind| can_grow || *kind != Kind::Growth);
        let tuning = Tuning {
            snapshot_every: *[20, 40, 120, 5_000].choose(rng).expect("the list is not empty"),
            keep_entries: rng.random_range(5..50),
            purge_batch: rng.random_range(1..20),
            ..if is_wide { with_slowest_heartbeat(Tuning::default()) } else { Tuning::default() }
        };
        let misbehaves = kinds.contains(&Kind::Hooks);
        let rate = |rng: &mut StdRng, most: u32| if misbehaves { rng.random_range(0..most) } else { 0 };
        let rates = HookRates {
            fail: rate(rng, 60),
            hang: rate(rng, 40),
            again: rate(rng, 400),
            reboot: rate(rng, 500),
            sick: rate(rng, 60),
            crash: rate(rng, 100),
            flap: rate(rng, 500),
            slow_check: rate(rng, 200),
            repeat: if kinds.contains(&Kind::Repeats) { rng.random_range(100..800) } else { 0 },
            longest_ms: *[200, 400, 2_000].choose(rng).expect("the list is not empty"),
        };
        let drift = |rng: &mut StdRng| if kinds.contains(&Kind::Clock) { rng.random_range(-20_000..20_000) } else { 0 };
        let has = |kind, by_seed| kinds.contains(&kind) || (is_drawn && !is_wide && by_seed);
        let has_dependents = has(Kind::Dependents, seed % 5 == 1);
        let has_packages = kinds.contains(&Kind::Packages) || (is_drawn && seed % 5 == 4);
        let tasks = Tasks::draw(seed, &kinds);
        let takes_machines = kinds.contains(&Kind::Locks) || tasks.is_some();
        let mut setup = Self {
            seed,
            peers,
            growth: Growth::draw(seed, peers, &kinds),
            tick_ms: match size {
                Size::Full => 5,
                Size::Quick => 25,
                Size::Wide => 100,
            },
            nodes,
            plain_nodes: if takes_machines && !is_wide && seed.is_multiple_of(4) { 2 } else { 0 },
            joiner: Joiner::draw(seed, nodes, &kinds),
            depends_on_neighbours: kinds.contains(&Kind::Neighbours),
            has_dependents,
            has_packages,
            keeps_processes: kinds.contains(&Kind::InPlace) && !has_bad_releases,
            needs_majority: has(Kind::Majority, seed.is_multiple_of(3)) && nodes >= 3,
            placement: Placement::draw(seed, nodes, &kinds),
            tasks,
            alerts: Alerts::draw(seed, peers, nodes, &kinds),
            unattended: Unattended::draw(seed, nodes, &kinds),
            nights: None,
            groups: if kinds.contains(&Kind::Reboots) || has_dependents || has_packages || has_bad_releases {
                2
            } else {
                1
            },
            is_secure,
            repairs_by_hand: stream(seed, "repairs").random(),
            max_parallel: rng.random_range(if is_wide { 2..=5 } else { 1..=2 }),
            max_unavailable,
            failure_action: if rng.random_bool(0.7) && !has_bad_releases { "pause" } else { "rollback" },
            lost_after_ms: *[4_000, 8_000, 30_000].choose(rng).expect("the list is not empty"),
            tuning,
            latency_ms: (1, rng.random_range(2..40)),
            sync_ms: (rng.random_range(1..40), rng.random_range(1..40)),
            drift_ppm: (0..peers).map(|_| drift(rng)).collect(),
            rates,
            faults_ms: (if has_bad_releases { BadReleases::FAULTS_MS } else { faults_ms }) + changes::extra_ms(&kinds),
            schedule: Vec::new(),
        };
        if of_nights.is_some() {
            return Nights::added_to(setup, only);
        }
        setup.faults_ms += setup.growth.map_or(0, |_| growth::EXTRA_MS);
        setup.schedule = setup.draw_schedule(&kinds);
        setup
    }

    /// How many peers the cluster starts with.
    #[must_use]
    pub fn first_peers(&self) -> usize {
        self.growth.map_or(self.peers, |growth| growth.first_peers)
    }

    /// How many nodes with services are there from the start.
    #[must_use]
    pub fn first_nodes(&self) -> usize {
        self.nodes - usize::from(self.joiner.is_some())
    }

    /// The policy limits that the judge checks.
    #[must_use]
    pub fn limits(&self, group: Group) -> Limits {
        let Self { max_parallel, max_unavailable, .. } = *self;
        let budgets = self.placement.as_ref().map(|placement| placement.budgets);
        let is_by_name = budgets.is_none() && self.nights.is_none();
        Limits { max_parallel, max_unavailable, min_healthy_ms: group.min_healthy_ms, budgets, is_by_name }
    }

    fn draw_commands(&self, group: usize, restarts: bool, rng: &mut StdRng) -> Vec<(u64, Fault)> {
        let mut events = Vec::new();
        // Every run starts a rollout.
        let mut at_ms = rng.random_range(0..2_000);
        let restart = |rng: &mut StdRng, share| {
            (restarts && rng.random_bool(share)).then(|| Verb::Restart { reboots: rng.random() })
        };
        let first = restart(rng, 0.5).unwrap_or_else(|| Verb::Start(rng.random_range(STARTED)));
        events.push((at_ms, Fault::Command(group, first)));
        while at_ms < self.faults_ms {
            at_ms += rng.random_range(1_500..12_000);
            let verb = restart(rng, 0.15).unwrap_or_else(|| self.draw_verb(rng));
            events.push((at_ms, Fault::Command(group, verb)));
            // A quick resume restarts an interrupted step under a new fence.
            if verb == Verb::Pause && rng.random_bool(0.6) {
                events.push((at_ms + rng.random_range(300..3_000), Fault::Command(group, Verb::Resume)));
            }
        }
        events
    }

    fn draw_schedule(&self, kinds: &[Kind]) -> Vec<Event> {
        let rng = &mut stream(self.seed, "schedule");
        let restarts = kinds.contains(&Kind::Restarts);
        // A run with bad releases has its own commands.
        let steered = (0..self.groups).filter(|_| !kinds.contains(&Kind::BadReleases));
        let mut events: Vec<_> = steered.flat_map(|group| self.draw_commands(group, restarts, rng)).collect();
        if kinds.contains(&Kind::Locks) {
            events.extend(self.draw_locks(rng));
        }
        events.extend(self.placement.iter().flat_map(|placement| placement.draw_events(self, kinds)));
        events.extend(changes::draw_events(self, kinds));
        events.extend(tasks::draw_events(self, kinds));
        events.extend(alerts::draw_events(self));
        events.extend(growth::draw_events(self));
        if self.keeps_processes {
            events.extend(in_place::draw_events(self));
        }
        // No seed draws this kind. `Hooks` delays the reboots of single nodes.
        if kinds.contains(&Kind::LateReboots) {
            events.extend((0..self.nodes).map(|node| (0, Fault::DelayReboots { node, by_ms: 20_000 })));
            events.push((1, Fault::Command(0, Verb::Restart { reboots: true })));
        }
        let is_scheduled = |kind: &&Kind| {
            !matches!(kind, Kind::Repeats | Kind::Access | Kind::Neighbours | Kind::LateReboots | Kind::Unattended)
                && !matches!(
                    kind,
                    Kind::Dependents
                        | Kind::Majority
                        | Kind::Packages
                        | Kind::Alerts
                        | Kind::BadReleases
                        | Kind::Growth
                        | Kind::InPlace
                        | Kind::KeepGoing
                        | Kind::Kernels
                )
                && !Kind::DISRUPTIONS.contains(kind)
                && !Kind::PLACEMENT.contains(kind)
                && !Kind::CHANGES.contains(kind)
                && !Kind::TASKS.contains(kind)
        };
        let faults: Vec<_> = kinds.iter().filter(is_scheduled).collect();
        let pace_ms = rng.random_range(1_500..10_000);
        let mut at_ms = rng.random_range(0..5_000);
        while at_ms < self.faults_ms && !faults.is_empty() {
            let kind = **faults.choose(rng).expect("the list is not empty");
            events.push((at_ms, self.draw_fault(kind, rng)));
            at_ms += rng.random_range(200..pace_ms);
        }
        events.sort_by_key(|(at_ms, _)| *at_ms);
        let numbered = events.into_iter().enumerate();
        numbered.map(|(number, (at_ms, fault))| Event { number, at_ms, fault }).collect()
    }

    /// Locks come alone, or from all nodes at once as a timer starts them.
    fn draw_locks(&self, rng: &mut StdRng) -> Vec<(u64, Fault)> {
        use Effect::{Break, Nothing, Reboot, Repair, Restart};
        let (mut events, mut at_ms, all) = (Vec::new(), rng.random_range(0..3_000), self.nodes + self.plain_nodes);
        while at_ms < self.faults_ms {
            let one = rng.random_range(0..all);
            for node in if rng.random_bool(0.4) { 0..all } else { one..one + 1 } {
                let request = LockRequest {
                    effect: *[Nothing, Nothing, Nothing, Restart, Restart, Reboot, Reboot, Repair, Repair, Break]
                        .choose(rng)
                        .expect("the list is not empty"),
                    takes_ms: *[50, 500, 1_500, 5_000].choose(rng).expect("the list is not empty"),
                    timeout_ms: *[700, 5_000, 20_000, 20_000].choose(rng).expect("the list is not empty"),
                    skips_drain: rng.random_bool(0.1),
                };
                events.push((at_ms, Fault::Lock { node, request }));
            }
            at_ms += rng.random_range(2_000..15_000);
        }
        events
    }

    fn draw_verb(&self, rng: &mut StdRng) -> Verb {
        let node = rng.random_range(0..self.nodes);
        match rng.random_range(0..30) {
            0..=4 => Verb::Start(rng.random_range(STARTED)),
            5..=7 => Verb::Pause,
            8..=10 => Verb::Resume,
            11 => Verb::Stop,
            12 | 22 if node % 2 == 1 => Verb::RollBack,
            12 => Verb::Abort,
            13..=14 => Verb::Retry,
            15 => Verb::Skip(node),
            16..=17 => Verb::Hold(node),
            18 => Verb::Release(node),
            19..=20 => Verb::Revoke(node),
            21 | 28.. if self.peers == 1 => Verb::Retry,
            21 => Verb::TransferLeader(rng.random_range(0..self.peers)),
            22 => Verb::Undo,
            23..=27 => Verb::Repeat(rng.random_range(0..12)),
            // A new peer of a secure cluster needs certificates, which simulated peers lack.
            _ if self.is_secure => Verb::TransferLeader(rng.random_range(0..self.peers)),
            // A growing cluster has no peer to spare.
            _ if self.growth.is_some() => Verb::TransferLeader(rng.random_range(0..self.peers)),
            _ => Verb::ReplacePeer(rng.random_range(0..self.peers)),
        }
    }

    pub(crate) fn draw_fault(&self, kind: Kind, rng: &mut StdRng) -> Fault {
        let (peer, node) = (rng.random_range(0..self.peers), rng.random_range(0..self.nodes));
        let for_ms = match rng.random_range(0..4) {
            0 => rng.random_range(50..1_000),
            1 | 2 => rng.random_range(500..5_000),
            _ => rng.random_range(3_000..20_000),
        };
        match kind {
            Kind::PeerCrash => Fault::KillPeer { peer, for_ms },
            Kind::PeerPower => Fault::CutPeerPower { peer, for_ms, is_silent: rng.random_bool(0.5) },
            Kind::AgentCrash | Kind::NodePower if rng.random_bool(0.6) => Fault::DieInHook {
                hook: *CRASH_HOOKS.choose(rng).expect("the list is not empty"),
                after_ms: rng.random_range(0..800),
                // Often long enough for the node to count as departed.
                for_ms: if rng.random_bool(0.5) { for_ms } else { rng.random_range(5_000..15_000) },
                is_power: kind == Kind::NodePower,
            },
            Kind::AgentCrash => Fault::KillAgent { node, for_ms },
            Kind::NodePower => Fault::CutNodePower { node, for_ms, is_silent: rng.random_bool(0.5) },
            Kind::Service if rng.random_bool(0.4) => Fault::MakeOtherUnhealthy {
                hook: *UNCOMMITTED.choose(rng).expect("the list is not empty"),
                after_ms: rng.random_range(0..200),
                for_ms,
            },
            Kind::Service if rng.random_bool(0.5) => Fault::CrashService { node },
            Kind::Service => Fault::MakeUnhealthy { node, for_ms },
            Kind::Partition => {
                let all = self.peers + self.nodes;
                let side: Vec<usize> = (0..all).filter(|_| rng.random_bool(0.5)).collect();
                Fault::Partition { side, for_ms }
            }
            Kind::OneWay => {
                let all = self.peers + self.nodes;
                let from = rng.random_range(0..all);
                let to = (from + rng.random_range(1..all)) % all;
                Fault::CutOneWay { from, to, for_ms }
            }
            Kind::Stall => Fault::Stall { side: vec![peer], for_ms: for_ms.min(4_000) },
            Kind::Slow => Fault::SlowNetwork { latency_ms: rng.random_range(50..600), for_ms },
            Kind::Loss => Fault::LoseMessages { permille: rng.random_range(1..40), for_ms },
            Kind::Disk => match rng.random_range(0..3) {
                0 => Fault::FillDisk { peer, for_ms },
                1 => Fault::FailSync { peer },
                _ => Fault::SlowDisk { peer, for_ms },
            },
            Kind::Clock => Fault::JumpClock { peer, by_ms: rng.random_range(-7_200_000..7_200_000) },
            Kind::Hooks if rng.random_bool(0.3) => Fault::DelayReboots { node, by_ms: rng.random_range(1_000..20_000) },
            Kind::Hooks => {
                let hook =
                    *[Hook::ReadyToUpdate, Hook::Drain, Hook::Undrain].choose(rng).expect("the list is not empty");
                Fault::BlockHook { node, hook, for_ms }
            }
            Kind::Repeats
            | Kind::Reboots
            | Kind::Access
            | Kind::Locks
            | Kind::Restarts
            | Kind::Neighbours
            | Kind::LateReboots
            | Kind::Dependents
            | Kind::Majority
            | Kind::Sets
            | Kind::Domains
            | Kind::Out
            | Kind::Moves
            | Kind::Checks
            | Kind::Failovers
            | Kind::Joins
            | Kind::Labels
            | Kind::Restores
            | Kind::Packages
            | Kind::Unattended
            | Kind::Patches
            | Kind::Runs
            | Kind::Drains
            | Kind::Alerts
            | Kind::BadReleases
            | Kind::Silence
            | Kind::Journals
            | Kind::Growth
            | Kind::InPlace
            | Kind::KeepGoing
            | Kind::Kernels
            | Kind::Nights
            | Kind::ScheduledNights
            | Kind::ScheduledUpgrades
            | Kind::Rollbacks
            | Kind::Drawn => {
                unreachable!("{kind:?} is not scheduled")
            }
            Kind::Planner => Fault::WrongGrant { node },
            Kind::Amnesia => Fault::AmnesiaQuorum {
                follower: peer,
                before_ms: rng.random_range(300..1_500),
                after_ms: rng.random_range(500..2_500),
            },
        }
    }
}

/// A peer without followers needs no heartbeats, and openraft's timer for them would be much of its work.
fn with_slowest_heartbeat(tuning: Tuning) -> Tuning {
    Tuning { heartbeat_ms: 1_000, leader_timeout_ms: 3_000, election_min_ms: 3_000, election_max_ms: 4_500, ..tuning }
}

/// Chooses the kinds of faults for a run, usually only a few.
fn draw_kinds(rng: &mut StdRng) -> Vec<Kind> {
    let likely = *[0.1, 0.2, 0.4, 0.8].choose(rng).expect("the list is not empty");
    let mut kinds: Vec<Kind> = Kind::DRAWN.into_iter().filter(|_| rng.random_bool(likely)).collect();
    kinds.extend(Kind::DISRUPTIONS.into_iter().filter(|_| rng.random_bool(0.5)));
    kinds
}
