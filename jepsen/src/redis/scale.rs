//! The size of a Redis Cluster, and how much its clients ask of it.

use std::time::Duration;

/// The size of a cluster and of its load.
#[derive(Debug, Clone, Copy)]
pub struct Scale {
    /// The number of primaries.
    pub shard_count: usize,
    /// A primary and its replicas.
    pub members_per_shard: usize,
    /// The time between two samples of one member.
    pub sample_every: Duration,
    /// The time between two writes of one writer.
    pub write_every: Duration,
}

impl Scale {
    /// Three primaries with one replica each, under a load that suits a small machine.
    pub const DEMO: Self = Self {
        shard_count: 3,
        members_per_shard: 2,
        sample_every: Duration::from_millis(50),
        write_every: Duration::from_millis(10),
    };

    /// The number of Redis servers.
    pub const fn member_count(&self) -> usize {
        self.shard_count * self.members_per_shard
    }

    /// The names of all nodes.
    pub fn node_names(&self) -> Vec<String> {
        (1..=self.member_count()).map(|number| format!("redis-{number}")).collect()
    }
}
