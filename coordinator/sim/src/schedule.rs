//! The schedule of a run as data, so that it can be printed and shrunk.

use std::fmt;

use rollcall_ident::FreezeId;
use rollcall_steps::Hook;

use crate::alerts::{AlertName, Outage};
use crate::nights::Noise;
use crate::placement::Statement;
use crate::tasks::{Steering, TaskRequest};

/// A kind of fault. Each run enables some kinds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
#[allow(missing_docs, reason = "they are told apart in `Setup::draw_fault`")]
pub enum Kind {
    PeerCrash,
    PeerPower,
    AgentCrash,
    NodePower,
    Service,
    Partition,
    OneWay,
    Stall,
    Slow,
    Loss,
    Disk,
    Clock,
    Hooks,
    Repeats,
    Planner,
    Amnesia,
    Reboots,
    Access,
    Locks,
    Restarts,
    Neighbours,
    LateReboots,
    Dependents,
    Majority,
    Sets,
    Domains,
    Out,
    Moves,
    Checks,
    Failovers,
    Joins,
    Labels,
    Restores,
    Packages,
    Patches,
    Runs,
    Drains,
    Alerts,
    Silence,
    Journals,
    Unattended,
    BadReleases,
    Growth,
    /// The first group's releases swap their hooks, switch over and are finalized.
    InPlace,
    /// The patches of the schedule have `--keep-going` or `--until`.
    KeepGoing,
    /// Most of those patches have a new kernel, and most trials of one fail.
    Kernels,
    /// Nightly patches amid ordinary noise, in place of all other kinds.
    Nights,
    /// The same, with patches that the cluster starts by itself.
    ScheduledNights,
    /// Such nights with upgrades of the first group, and with drawn faults.
    ScheduledUpgrades,
    /// Such nights with a bad update, `--on-failure rollback` and drawn faults.
    Rollbacks,
    /// The kinds that the seed chooses.
    Drawn,
}

impl Kind {
    /// The ways to take a member down other than a plain update. Each is on in half of the seeds.
    pub const DISRUPTIONS: [Self; 3] = [Self::Locks, Self::Restarts, Self::Reboots];

    /// The kinds that give the members sets, roles and domains. Only wide runs draw them.
    pub const PLACEMENT: [Self; 6] = [Self::Sets, Self::Domains, Self::Out, Self::Moves, Self::Failovers, Self::Labels];

    /// The kinds whose events [`crate::changes`] draws.
    pub const CHANGES: [Self; 7] =
        [Self::Checks, Self::Failovers, Self::Joins, Self::Labels, Self::Restores, Self::Silence, Self::Journals];

    /// The kinds whose events [`crate::tasks`] draws.
    pub const TASKS: [Self; 3] = [Self::Patches, Self::Runs, Self::Drains];

    /// The other kinds that a seed draws from. Every third seed also has `Access`.
    pub const DRAWN: [Self; 17] = [
        Self::PeerCrash,
        Self::PeerPower,
        Self::AgentCrash,
        Self::NodePower,
        Self::Service,
        Self::Partition,
        Self::OneWay,
        Self::Stall,
        Self::Slow,
        Self::Loss,
        Self::Disk,
        Self::Clock,
        Self::Hooks,
        Self::Repeats,
        Self::Planner,
        Self::Amnesia,
        Self::Neighbours,
    ];
}

/// A scheduled fault or command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Event {
    /// Its index in the full schedule, which shrinking preserves.
    pub number: usize,
    /// Its time, counted from when the cluster is ready.
    pub at_ms: u64,
    /// What happens.
    pub fault: Fault,
}

impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (seconds, rest) = (self.at_ms / 1000, self.at_ms % 1000);
        write!(f, "#{} at {seconds}.{rest:03}: {:?}", self.number, self.fault)
    }
}

/// A fault or an operator command. Host numbers count the peers first, then the nodes.
#[derive(Debug, Clone, PartialEq, Eq)]
#[allow(missing_docs, reason = "the fields are which one, and for how long")]
pub enum Fault {
    /// A peer's process dies, and is started again after a while.
    KillPeer { peer: usize, for_ms: u64 },
    /// A peer loses power. A silent cut leaves its connections half-open.
    CutPeerPower { peer: usize, for_ms: u64, is_silent: bool },
    /// The peers that a grown cluster has started with are switched off for good.
    LoseFirstPeers,
    /// A node's agent restarts with the current peers in its config.
    ConfigurePeers { node: usize },
    /// An agent crashes. Its hooks and services keep running.
    KillAgent { node: usize, for_ms: u64 },
    /// A node's machine loses its power.
    CutNodePower { node: usize, for_ms: u64, is_silent: bool },
    /// The next node to start `hook` loses power, or its agent crashes, `after_ms` later. A job counts as `install`.
    DieInHook { hook: Hook, after_ms: u64, for_ms: u64, is_power: bool },
    /// The same for the next machine that begins a downgrade.
    DieInRollback { after_ms: u64, for_ms: u64, is_power: bool },
    /// When a node next starts `hook`, the machine of another node goes silent.
    SilenceOther { hook: Hook, for_ms: u64 },
    /// The agent of a node that `node drain` has taken out restarts without its services' journals.
    LoseJournals { node: usize },
    /// A service crashes.
    CrashService { node: usize },
    /// Somebody asks systemd to restart a machine's first service.
    RestartService { node: usize },
    /// Somebody repairs every service that an update has broken.
    RepairServices,
    /// Somebody downgrades and holds the bad package on every machine that it has broken.
    DowngradeByHand,
    /// A machine can't prepare a patch or reboot for a while.
    HinderPatches { node: usize, noise: Noise, for_ms: u64 },
    /// A service stops serving for a while, and its check fails.
    MakeUnhealthy { node: usize, for_ms: u64 },
    /// A service stops serving for a while, and its check passes.
    HangService { node: usize, for_ms: u64 },
    /// A service's check warns or fails for a while, and it serves.
    FailCheck { node: usize, for_ms: u64, only_warns: bool },
    /// When a node next starts `hook`, a service on another node becomes unhealthy.
    MakeOtherUnhealthy { hook: Hook, after_ms: u64, for_ms: u64 },
    /// A service's `ready-to-update` says "not yet" for a while, or its `drain` or `undrain` fails.
    BlockHook { node: usize, hook: Hook, for_ms: u64 },
    /// A node's services say something else about their sets.
    MoveReplica { node: usize, to: Statement },
    /// The next node to start `hook` while another member is down or drained moves into that member's sets.
    CrowdInHook { hook: Hook },
    /// A replica becomes a primary, or the reverse.
    ChangeRole { node: usize },
    /// A replica takes over from the primaries of its sets.
    Failover { node: usize },
    /// A node's agent restarts with other labels.
    Relabel { node: usize, set: Option<u8>, domain: Option<u8> },
    /// The last node's agent starts for the first time.
    Join,
    /// A node's `reboot_command` takes effect only after this time.
    DelayReboots { node: usize, by_ms: u64 },
    /// Somebody runs `rollcall-node lock` on a node.
    Lock { node: usize, request: LockRequest },
    /// The leader's planner chooses a node whose turn it isn't.
    WrongGrant { node: usize },
    /// Tries to make a majority lose a write. With a bare majority up, a follower's disk hangs, and the follower
    /// restarts with unsynced writes. Then it loses power, the leader crashes, and the other peers return.
    AmnesiaQuorum { follower: usize, before_ms: u64, after_ms: u64 },
    /// The hosts in `side` are cut off from the rest. Messages in flight and connections are lost.
    Partition { side: Vec<usize>, for_ms: u64 },
    /// Messages in one direction are dropped.
    CutOneWay { from: usize, to: usize, for_ms: u64 },
    /// Messages between `side` and the rest are held back.
    Stall { side: Vec<usize>, for_ms: u64 },
    /// The longest latency rises to `latency_ms`.
    SlowNetwork { latency_ms: u64, for_ms: u64 },
    /// Messages are lost at this rate. A loss blocks the rest of its connection.
    LoseMessages { permille: u32, for_ms: u64 },
    /// A peer's disk is full.
    FillDisk { peer: usize, for_ms: u64 },
    /// The next sync on a peer's disk fails.
    FailSync { peer: usize },
    /// A peer's disk is slow.
    SlowDisk { peer: usize, for_ms: u64 },
    /// A peer's wall clock jumps.
    JumpClock { peer: usize, by_ms: i64 },
    /// An alert fires for a while. It reaches one Alertmanager, or all.
    FireAlert { name: AlertName, only_on: Option<usize>, for_ms: u64 },
    /// An Alertmanager fails for a while.
    FailAlertmanager { which: usize, outage: Outage, for_ms: u64 },
    /// Prometheus is dead for a while.
    FailPrometheus { for_ms: u64 },
    /// The operator issues a command for the group with this index.
    Command(usize, Verb),
}

/// One call of `rollcall-node lock`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LockRequest {
    /// What the command does.
    pub effect: Effect,
    /// How long the command and its children run.
    pub takes_ms: u64,
    /// The caller's `--timeout`.
    pub timeout_ms: u64,
    /// The caller's `--skip-drain`.
    pub skips_drain: bool,
}

/// What the command of a lock does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Effect {
    /// It leaves the services alone.
    Nothing,
    /// It restarts a service.
    Restart,
    /// It breaks a service until a repair or another release.
    Break,
    /// It repairs the machine's services.
    Repair,
    /// It orders a reboot, under `--reboot`.
    Reboot,
}

/// An operator command.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[allow(missing_docs, reason = "the API's verbs; releases, nodes and peers by number")]
pub enum Verb {
    Start(usize),
    Restart {
        reboots: bool,
    },
    Pause,
    Resume,
    Stop,
    Abort,
    Retry,
    Undo,
    /// Takes back the latest update, with those that it has replaced.
    RollBack,
    Skip(usize),
    Hold(usize),
    Release(usize),
    Revoke(usize),
    TakeOut {
        node: usize,
        for_ms: Option<u64>,
        waives_majority: bool,
    },
    BringIn(usize),
    ForceIn(usize),
    LetGo(usize),
    Promote,
    StartTask(TaskRequest),
    /// Steers one of the active tasks, counted round from the oldest.
    SteerTask {
        task: usize,
        steering: Steering,
    },
    TransferLeader(usize),
    ReplacePeer(usize),
    /// Adds the peers that the cluster has started without.
    AddPeers,
    /// Switches the first peers off for good, if all others were added.
    LoseFirstPeers,
    SaveSnapshot,
    /// Restores the saved snapshot, and lifts the freeze.
    Restore,
    LiftFreeze(FreezeId),
    Finalize,
    /// Resends an earlier write, counted back from the latest.
    Repeat(usize),
}
