//! What the clients and the faults of the Redis workload have recorded. None of it comes from Rollcall or its pack.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::redis::ledger::{Miss, Write};
use crate::redis::sampler::Member;

/// The file in a run's folder.
pub const FILE: &str = "redis.json";

/// The records of one run. All times are since the run began.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Evidence {
    /// The members of each shard.
    pub shards: Vec<Vec<Member>>,
    /// When the clients had begun to write.
    pub from: Duration,
    /// When they stopped.
    pub until: Duration,
    /// All writes.
    pub writes: Vec<Write>,
    /// The wrong answers to reads, with those of the last one.
    pub misses: Vec<Miss>,
    /// The last read of each key.
    pub read_back: BTreeMap<String, Option<String>>,
    /// The machines that were killed.
    pub kills: Vec<Kill>,
    /// The calls of `redis-cli --cluster reshard`.
    pub moves: Vec<Move>,
}

/// What a server says about itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Condition {
    /// It serves its slots.
    Primary,
    /// It follows its primary.
    InSync,
    /// It runs, but loads its data or has yet to connect to its primary.
    Resynchronising,
    /// It does not answer.
    Stopped,
}

/// A machine that lost its power without warning.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Kill {
    /// The member on that machine.
    pub member: String,
    /// The shard's other member at that moment.
    pub other_copy: Condition,
    /// The shard's slots at that moment.
    pub slots: Vec<RangeInclusive<u16>>,
    /// When the power was cut.
    pub at: Duration,
    /// When it returned.
    pub until: Duration,
}

/// One attempt to move slots from one shard to another.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Move {
    /// The members of both shards.
    pub members: Vec<String>,
    /// The slots.
    pub slots: Vec<u16>,
    /// Before the first slot opened.
    pub from: Duration,
    /// When no slot was open any more.
    pub until: Duration,
}
