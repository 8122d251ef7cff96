//! The timeouts and sizes of consensus, each with its reason.

use std::time::Duration;

use openraft::{Config, ConfigError, SnapshotPolicy, StepDownPolicy};

use crate::consensus::storage::RETAINED_REVISIONS;

/// Adjustable settings. The defaults are for production.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Tuning {
    /// The interval between heartbeats. A heartbeat counts as lost after three quarters of it.
    pub heartbeat_ms: u64,
    /// A follower starts an election after this long without a message from the leader. Slow disks extend it.
    pub leader_timeout_ms: u64,
    /// An election is retried after a random time between this and `election_max_ms`. It must cover two consecutive syncs.
    pub election_min_ms: u64,
    /// Also the time after which a leader without a majority refuses writes, and a follower's disk counts as stalled.
    pub election_max_ms: u64,
    /// Entries between two snapshots that purge the log. A snapshot copies the state and the event history, so it should be rare. The
    /// default keeps the log near 40 MiB.
    pub snapshot_every: u64,
    /// BOUND: the time that a start spends on the entries after the newest snapshot. A further snapshot keeps it so.
    pub longest_replay_ms: u64,
    /// Entries kept in the log after a snapshot, so that a briefly absent follower needs no snapshot.
    pub keep_entries: u64,
    /// Entries purged at once: each purge is a record in the log, and unlinks whole files only.
    pub purge_batch: u64,
    /// BOUND: revisions of which a peer keeps the events, for watches and the audit trail.
    pub history_revisions: u64,
    /// How long a peer may take to check and install a snapshot it has received.
    pub install_snapshot_ms: u64,
}

impl Default for Tuning {
    fn default() -> Self {
        Self {
            heartbeat_ms: 150,
            leader_timeout_ms: 450,
            // Covers one sync of 250 ms and one of 1 s.
            election_min_ms: 1_500,
            election_max_ms: 2_250,
            snapshot_every: 100_000,
            longest_replay_ms: 1_000,
            keep_entries: 1_000,
            purge_batch: 256,
            history_revisions: RETAINED_REVISIONS,
            install_snapshot_ms: 60_000,
        }
    }
}

/// BOUND: the back-off of reads and writes. A leader change ends it early.
pub(super) const RETRY_FIRST: Duration = Duration::from_millis(20);
pub(super) const RETRY_LAST: Duration = Duration::from_millis(250);

/// BOUND: entries in one message. The log cuts batches at 1 MiB too.
const MAX_ENTRIES_PER_APPEND: u64 = 1_024;

/// A learner within this many entries of the leader may become a voter.
const CAUGHT_UP_WITHIN: u64 = 256;

/// BOUND: requests queued for openraft's core. Their payloads are bounded before they get here.
const CORE_QUEUE: u64 = 4_096;

/// A removed leader keeps serving this long, so that the other peers learn of the removal.
const STEP_DOWN_AFTER_MS: u64 = 150;

impl Tuning {
    /// openraft's configuration.
    pub(super) fn to_config(self, cluster: &str) -> Result<Config, ConfigError> {
        Config {
            cluster_name: cluster.to_owned(),
            election_timeout_min: self.election_min_ms,
            election_timeout_max: self.election_max_ms,
            heartbeat_interval: self.heartbeat_ms,
            install_snapshot_timeout: self.install_snapshot_ms,
            max_payload_entries: MAX_ENTRIES_PER_APPEND,
            replication_lag_threshold: CAUGHT_UP_WITHIN,
            snapshot_policy: SnapshotPolicy::LogsSinceLast(self.snapshot_every),
            max_in_snapshot_log_to_keep: self.keep_entries,
            purge_batch_size: self.purge_batch,
            api_channel_size: Some(CORE_QUEUE),
            notification_channel_size: Some(CORE_QUEUE),
            removed_leader_step_down: StepDownPolicy::After(STEP_DOWN_AFTER_MS),
            // A peer that was cut off must not depose a healthy leader when it comes back.
            enable_pre_vote: Some(true),
            // A restarted leader would otherwise start an election at once, without a pre-vote.
            enable_leader_restore: Some(false),
            ..Config::default()
        }
        .validate()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_defaults_are_valid() {
        Tuning::default().to_config("test").unwrap();
    }
}
