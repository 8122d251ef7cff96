//! A formed Redis Cluster, as the faults of a Jepsen run reach it.

use std::net::SocketAddr;
use std::ops::RangeInclusive;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex, PoisonError};

use anyhow::Result;
use redis::{FromRedisValue, RedisResult};

use crate::clock::Clock;
use crate::redis::deployment::Deployment;
use crate::redis::evidence::{Condition, Evidence};
use crate::redis::ledger::Ledger;
use crate::redis::link::Link;
use crate::redis::sampler::Member;
use crate::redis::shards::Shards;
use crate::redis::slots::SLOT_COUNT;
use crate::redis::topology::Topology;

/// The cluster, and what the faults share.
#[derive(Debug)]
pub struct LiveCluster {
    /// The members of each shard. No fault changes them.
    pub shards: Vec<Vec<Member>>,
    /// The clients' slot map.
    pub topology: Topology,
    /// The clients' writes.
    pub ledger: Ledger,
    /// The run's clock.
    pub clock: Clock,
    /// Held during a resharding or a failover. Redis loses keys if its own operator does both at once.
    pub administration: Arc<tokio::sync::Mutex<()>>,
    /// Whether a killed machine is still without power.
    pub has_dead_machine: AtomicBool,
    evidence: Mutex<Evidence>,
}

impl LiveCluster {
    /// Reads the shards of a healthy cluster.
    pub async fn of(deployment: &Deployment, clock: Clock) -> Result<Self> {
        let members = &deployment.members;
        let Shards(names) = Shards::read(members).await?;
        let shards = names.iter().map(|shard| members.iter().filter(|it| shard.contains(&it.name)).cloned().collect());
        Ok(Self {
            shards: shards.collect(),
            topology: deployment.topology.clone(),
            ledger: deployment.ledger.clone(),
            clock,
            administration: Arc::default(),
            has_dead_machine: AtomicBool::new(false),
            evidence: Mutex::default(),
        })
    }

    /// All members.
    pub fn members(&self) -> Vec<Member> {
        self.shards.concat()
    }

    /// Adds to the faults' records, or takes them.
    pub fn with_evidence<T>(&self, action: impl FnOnce(&mut Evidence) -> T) -> T {
        action(&mut self.evidence.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// The slots of a shard, in the clients' map.
    pub fn slots_of(&self, shard: &[Member]) -> Vec<RangeInclusive<u16>> {
        let is_served = |slot: &u16| shard.iter().any(|member| self.topology.primary_of(*slot) == Some(member.address));
        let slots: Vec<u16> = (0..SLOT_COUNT).filter(is_served).collect();
        slots.chunk_by(|slot, next| slot + 1 == *next).map(|run| run[0]..=run[run.len() - 1]).collect()
    }
}

/// Sends one command on a new connection.
pub async fn ask<T: FromRedisValue>(server: SocketAddr, words: &[&str]) -> RedisResult<T> {
    Link::connect(server).await?.ask(words).await
}

/// Asks a server for its condition.
pub async fn condition_of(server: SocketAddr) -> Condition {
    let Ok(info) = ask::<String>(server, &["INFO", "persistence", "replication"]).await else {
        return Condition::Stopped;
    };
    let has = |field: &str| info.lines().any(|line| line == field);
    // A former primary that has just started calls itself one, but does not serve.
    let serves = async { ask::<String>(server, &["CLUSTER", "INFO"]).await.is_ok_and(|it| it.contains("state:ok")) };
    if has("loading:0") && has("master_link_status:up") {
        Condition::InSync
    } else if has("loading:0") && has("role:master") && serves.await {
        Condition::Primary
    } else {
        Condition::Resynchronising
    }
}

/// Waits until a server is a primary.
pub async fn await_promotion(server: SocketAddr) {
    while condition_of(server).await != Condition::Primary {
        tokio::time::sleep(std::time::Duration::from_millis(100)).await;
    }
}
