//! The clients of a run, one workload per module.

pub mod access;
pub mod budgets;
pub mod crew;
pub mod lock;
pub mod maintenance;
pub mod redis;
pub mod register;
pub mod releases;
pub mod rollout;
pub mod watch;

use serde::{Deserialize, Serialize};

/// A workload.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, clap::ValueEnum)]
#[serde(rename_all = "lowercase")]
pub enum Workload {
    /// Writes, deletes, reads, lists and repeated requests; part of every run
    Register,
    /// Event watches that resume at another peer
    Watch,
    /// Rollouts over nodes with agents, and an operator who pauses, stops, aborts and retries
    Rollout,
    /// Locks, restarts and reboots of nodes with two services, whose hooks sometimes fail or wait
    Maintenance,
    /// Uploads, downloads and removals of stored releases
    Releases,
    /// Updates, restarts and locks of six nodes in two zones, with replicas that move and machines under repair
    Budgets,
    /// Updates, locks and reboots of a real Redis Cluster under load, shard beside shard
    Redis,
}

impl Workload {
    /// All of them.
    pub const ALL: [Self; 7] =
        [Self::Register, Self::Watch, Self::Rollout, Self::Maintenance, Self::Releases, Self::Budgets, Self::Redis];

    /// The name on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Self::Register => "register",
            Self::Watch => "watch",
            Self::Rollout => "rollout",
            Self::Maintenance => "maintenance",
            Self::Releases => "releases",
            Self::Budgets => "budgets",
            Self::Redis => "redis",
        }
    }

    /// The operations that must each succeed at least once in a run.
    pub fn operations(self) -> &'static [&'static str] {
        match self {
            Self::Register => &register::OPERATIONS,
            Self::Watch => &watch::OPERATIONS,
            Self::Rollout => &rollout::OPERATIONS,
            Self::Maintenance => &maintenance::OPERATIONS,
            Self::Releases => &releases::OPERATIONS,
            Self::Budgets => &budgets::OPERATIONS,
            Self::Redis => &redis::OPERATIONS,
        }
    }

    /// Whether it needs nodes with agents.
    pub fn needs_nodes(self) -> bool {
        match self {
            Self::Register | Self::Watch | Self::Releases => false,
            Self::Rollout | Self::Maintenance | Self::Budgets | Self::Redis => true,
        }
    }

    /// The number of its nodes, if it can't share them with another workload.
    pub fn own_node_count(self) -> Option<usize> {
        match self {
            Self::Register | Self::Watch | Self::Releases | Self::Rollout | Self::Maintenance => None,
            Self::Budgets => Some(budgets::MEMBERS.len()),
            Self::Redis => Some(redis::SCALE.member_count()),
        }
    }
}

/// A bug of the peers that the clients imitate. The checks must find it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, clap::ValueEnum)]
#[serde(rename_all = "kebab-case")]
pub enum Plant {
    /// Reads that claim to be linearizable are answered by whichever peer is asked
    StaleReads,
    /// A request that is sent again takes effect again
    NoRequestIds,
    /// Some writes are acknowledged and never sent
    LostWrites,
}
