//! Rolls a real Redis Cluster under load twice: one member at a time, and then one member of each shard at a time.

mod rows;
mod sharded_cluster;

use std::time::Duration;

use anyhow::{Context, Result};
use rollcall_jepsen::redis::scale::Scale;
use rollcall_proto::v1;

use crate::conditions::Conditions;
use crate::report::Findings;
use crate::rollout::limits;
use crate::summary::Summary;
use sharded_cluster::ShardedCluster;

/// The clients share the processors with all servers, so they ask less of each than the demo's do.
const FULL: Scale = Scale {
    shard_count: 10,
    members_per_shard: 3,
    sample_every: Duration::from_millis(100),
    write_every: Duration::from_millis(50),
};

const QUICK: Scale = Scale { shard_count: 3, ..FULL };

/// Runs the benchmark.
pub async fn measure(conditions: Conditions) -> Result<Findings> {
    let quick = conditions.quick;
    // A full run has the default soak and the default time between health checks.
    let (scale, soak_ms, check_interval) = if quick { (QUICK, Some(1_000), "2s") } else { (FULL, None, "30s") };
    let mut cluster = ShardedCluster::create(scale, check_interval).await?;
    let found = roll_twice(&mut cluster, soak_ms, quick).await;
    let has_passed = found.as_ref().is_ok_and(|found| !Summary::of(&found.rows, conditions).has_broken_guard());
    if !has_passed {
        cluster.rollcall.run.keep();
        eprintln!("the logs are in {}", cluster.rollcall.run.path().display());
    }
    found
}

async fn roll_twice(cluster: &mut ShardedCluster, soak_ms: Option<u64>, quick: bool) -> Result<Findings> {
    let shards = cluster.form(soak_ms).await.context("setting up the Redis Cluster")?;
    let load = cluster.redis.start_load().await?;
    let serial = cluster.roll(1, limits(1), &shards).await.context("the serial rollout")?;
    let by_shard = v1::Policy { max_unavailable_per_set: Some("1".to_owned()), ..limits(shards.0.len()) };
    let parallel = cluster.roll(2, by_shard, &shards).await.context("the rollout with a budget for each shard")?;
    load.stop().await;
    let mut rows = rows::times(cluster.scale, &serial, &parallel, quick)?;
    rows.extend(rows::plan(&shards, &parallel)?);
    rows.extend(rows::observed(cluster, &shards, &serial, &parallel));
    rows.extend(rows::writes(cluster, &serial, &parallel).await?);
    cluster.ensure_observer_sees_faults(&shards).await?;
    Ok(Findings { rows })
}
