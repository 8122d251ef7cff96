//! Faults, one kind per file. Each has a start and an end, and faults may overlap. A fault that cannot be injected is
//! *skipped*. One whose effect is not observed is *indeterminate*.

pub mod clock;
pub mod conductor;
pub mod crash;
pub mod disk;
pub mod failover;
pub mod hook;
pub mod kill;
pub mod late;
pub mod link;
pub mod member;
pub mod partition;
pub mod pause;
pub mod power;
pub mod reboot;
pub mod replace;
pub mod reshard;
pub mod rewrite;
pub mod rot;
pub mod schedule;
pub mod transfer;
pub mod upgrade;
mod wire;

use anyhow::Result;
use rand::rngs::StdRng;
use serde::{Deserialize, Serialize};

use crate::hosts::Hosts;

/// A kind of fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, clap::ValueEnum)]
#[serde(rename_all = "lowercase")]
pub enum Fault {
    /// SIGKILL of a peer or an agent
    Kill,
    /// SIGSTOP, for shorter and longer than an election takes
    Pause,
    /// Network partitions, including one-way ones
    Partition,
    /// Slow, lossy or delayed links, and half-open connections
    Link,
    /// Power cuts of one machine, all peers, or a member of a bare quorum
    Power,
    /// A full or failing disk, sometimes followed by a power cut
    Disk,
    /// One bit flips in a stopped peer's files
    Rot,
    /// The wall clock jumps; the monotonic one doesn't
    Clock,
    /// A peer is removed or loses its disk, and comes back as a new one
    Member,
    /// Leadership is transferred
    Transfer,
    /// A machine reboots itself
    Reboot,
    /// Hooks hang, leave processes behind, fill the disk, or fail the health check
    Hook,
    /// A program is replaced by the next release
    Upgrade,
    /// A Redis member's machine loses its power
    Crash,
    /// A Redis replica is promoted by hand
    Failover,
    /// Slots move between the Redis shards
    Reshard,
    /// The Redis servers save their running configuration
    Rewrite,
    /// The cluster grows from one peer, and all peers are replaced at new addresses; not part of `all`
    Replace,
}

impl Fault {
    /// All kinds of fault.
    pub const ALL: [Self; 18] = [
        Self::Kill,
        Self::Pause,
        Self::Partition,
        Self::Link,
        Self::Power,
        Self::Disk,
        Self::Rot,
        Self::Clock,
        Self::Member,
        Self::Transfer,
        Self::Reboot,
        Self::Hook,
        Self::Upgrade,
        Self::Crash,
        Self::Failover,
        Self::Reshard,
        Self::Rewrite,
        Self::Replace,
    ];

    /// The minimum duration in milliseconds. A shorter fault could pass while its target is idle.
    pub fn least_ms(self) -> u64 {
        match self {
            Self::Hook | Self::Reshard => 3_000,
            Self::Link | Self::Clock => 1_500,
            Self::Partition | Self::Disk => 700,
            Self::Kill
            | Self::Pause
            | Self::Power
            | Self::Rot
            | Self::Member
            | Self::Transfer
            | Self::Reboot
            | Self::Upgrade
            | Self::Crash
            | Self::Failover
            | Self::Rewrite
            | Self::Replace => 0,
        }
    }

    /// Whether this fault applies only to nodes.
    pub fn needs_nodes(self) -> bool {
        self == Self::Hook
    }

    /// Whether this fault applies only to a Redis Cluster.
    pub fn needs_redis(self) -> bool {
        matches!(self, Self::Crash | Self::Failover | Self::Reshard | Self::Rewrite)
    }

    /// Whether a Redis Cluster must survive it. The other faults cost Redis keys or primaries even without Rollcall.
    pub fn suits_redis(self) -> bool {
        self.needs_redis() || matches!(self, Self::Kill | Self::Pause | Self::Transfer)
    }

    /// The name on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Self::Kill => "kill",
            Self::Pause => "pause",
            Self::Partition => "partition",
            Self::Link => "link",
            Self::Power => "power",
            Self::Disk => "disk",
            Self::Rot => "rot",
            Self::Clock => "clock",
            Self::Member => "member",
            Self::Transfer => "transfer",
            Self::Reboot => "reboot",
            Self::Hook => "hook",
            Self::Upgrade => "upgrade",
            Self::Crash => "crash",
            Self::Failover => "failover",
            Self::Reshard => "reshard",
            Self::Rewrite => "rewrite",
            Self::Replace => "replace",
        }
    }
}

/// The result of injecting a fault.
#[derive(Debug)]
pub enum Begun {
    /// The fault is active.
    Installed(Injected),
    /// The fault could not be injected, for this reason.
    Skipped(String),
    /// It is unknown whether the fault was injected, for this reason.
    Indeterminate(String),
}

/// An injected fault.
#[derive(Debug)]
pub struct Injected {
    /// A readable description.
    pub what: String,
    /// The affected hosts.
    pub targets: Vec<String>,
    /// The state needed to end the fault.
    pub active: Active,
}

/// The state needed to end a fault.
#[derive(Debug)]
pub enum Active {
    /// See [`kill`].
    Kill(kill::Killed),
    /// See [`pause`].
    Pause(pause::Paused),
    /// See [`partition`].
    Partition(partition::Partitioned),
    /// See [`link`].
    Link(link::LinkFault),
    /// See [`power`].
    Power(power::Cut),
    /// See [`disk`].
    Disk(disk::DiskFault),
    /// See [`rot`].
    Rot(rot::Flipped),
    /// See [`clock`].
    Clock(clock::Jumped),
    /// See [`member`].
    Member(member::Gone),
    /// See [`transfer`].
    Transfer(transfer::Moved),
    /// See [`reboot`].
    Reboot(reboot::Rebooting),
    /// See [`hook`].
    Hook(hook::Misbehaving),
    /// See [`upgrade`].
    Upgrade(upgrade::Upgraded),
    /// See [`crash`].
    Crash(crash::Crashed),
    /// See [`reshard`].
    Reshard(reshard::Resharding),
    /// A fault that has had its effect, and leaves nothing to end.
    Done(Effect),
}

/// The observed effect of a fault.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Effect {
    /// Whether an effect was observed.
    pub is_observed: bool,
    /// The counters, ids or states that show it.
    pub evidence: String,
}

impl Effect {
    /// An effect was observed.
    pub fn seen(evidence: impl Into<String>) -> Self {
        Self { is_observed: true, evidence: evidence.into() }
    }

    /// No effect was observed.
    pub fn unseen(evidence: impl Into<String>) -> Self {
        Self { is_observed: false, evidence: evidence.into() }
    }
}

/// Injects a fault. `number` is unique within the run. An error is a failure of the harness.
pub async fn begin(fault: Fault, number: usize, hosts: &mut Hosts, random: &mut StdRng) -> Result<Begun> {
    match fault {
        Fault::Kill => kill::begin(hosts, random).await,
        Fault::Pause => pause::begin(hosts, random).await,
        Fault::Partition => partition::begin(number, hosts, random),
        Fault::Link => link::begin(number, hosts, random).await,
        Fault::Power => power::begin(hosts, random).await,
        Fault::Disk => disk::begin(hosts, random),
        Fault::Rot => rot::begin(hosts, random).await,
        Fault::Clock => clock::begin(hosts, random),
        Fault::Member => member::begin(hosts, random).await,
        Fault::Transfer => transfer::begin(hosts, random).await,
        Fault::Reboot => reboot::begin(hosts, random).await,
        Fault::Hook => hook::begin(hosts, random),
        Fault::Upgrade => upgrade::begin(hosts, random).await,
        Fault::Crash => crash::begin(hosts, random).await,
        Fault::Failover => failover::begin(hosts, random).await,
        Fault::Reshard => reshard::begin(hosts, random),
        Fault::Rewrite => rewrite::begin(hosts).await,
        Fault::Replace => replace::begin(hosts).await,
    }
}

/// Ends a fault and returns its observed effect. An error is a failure of the harness.
pub async fn end(active: Active, hosts: &mut Hosts) -> Result<Effect> {
    match active {
        Active::Kill(it) => it.end(hosts),
        Active::Pause(it) => it.end(hosts),
        Active::Partition(it) => Ok(it.end(hosts)),
        Active::Link(it) => it.end(hosts),
        Active::Power(it) => it.end(hosts).await,
        Active::Disk(it) => it.end(hosts).await,
        Active::Rot(it) => it.end(hosts).await,
        Active::Clock(it) => it.end(hosts).await,
        Active::Member(it) => it.end(hosts).await,
        Active::Transfer(it) => Ok(it.end(hosts)),
        Active::Reboot(it) => it.end(hosts).await,
        Active::Hook(it) => it.end(hosts),
        Active::Upgrade(it) => it.end(hosts).await,
        Active::Crash(it) => it.end(hosts).await,
        Active::Reshard(it) => Ok(it.end()),
        Active::Done(effect) => Ok(effect),
    }
}
