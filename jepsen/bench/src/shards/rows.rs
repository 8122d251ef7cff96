//! The results of the two rollouts.

use std::collections::BTreeMap;

use anyhow::{Context, Result, ensure};
use rollcall_jepsen::availability::Outage;
use rollcall_jepsen::check::{Outcome, lost_writes, width};
use rollcall_jepsen::redis::ledger::longest_gap;
use rollcall_jepsen::redis::read_back::read_back;
use rollcall_jepsen::redis::scale::Scale;
use rollcall_jepsen::redis::shards::Shards;

use super::sharded_cluster::{Rolled, ShardedCluster};
use crate::limit::Limit::{AtLeast, AtLeastTimes, AtMost, AtMostTimes, BetweenTimes};
use crate::row::{Figure, Row};
use crate::times::{median, ms};
use crate::turns::{turns, waves};

/// The duration of the rollouts and of their steps.
pub fn times(scale: Scale, serial: &Rolled, parallel: &Rolled, quick: bool) -> Result<Vec<Row>> {
    let step = |rolled: &Rolled| -> Result<f64> {
        Ok(median(turns(&rolled.rollout)?.iter().map(|turn| (turn.to - turn.from).as_secs_f64()).collect()))
    };
    let Scale { shard_count, members_per_shard, .. } = scale;
    let what = format!("Redis, {shard_count} shards of {members_per_shard}: rollout by shard, beside a serial one");
    let time = Figure::new("P10.time", what, seconds(parallel), "s").beside(seconds(serial));
    // The first member goes alone, and then each shard's members go in turn.
    let least = (members_per_shard + 1) as f64 * step(serial)?;
    let limit = Figure::new("P10.limit", "the same, beside one serial step for each wave", seconds(parallel), "s")
        .beside(least);
    // A cluster of few shards can't gain that much.
    let time = if quick { time } else { time.goal(AtMostTimes(0.2)) };
    let limit = if quick { limit } else { limit.goal(AtMostTimes(1.15)) };
    Ok(vec![
        time.advise(AtMostTimes(0.19)),
        limit.advise(AtMostTimes(1.35)),
        Figure::new("P10.step", "the median step of each", step(parallel)?, "s")
            .beside(step(serial)?)
            .advise(AtMostTimes(1.35)),
    ])
}

fn seconds(rolled: &Rolled) -> f64 {
    (rolled.to - rolled.from).as_secs_f64()
}

/// Compares the plan with what ran.
pub fn plan(shards: &Shards, rolled: &Rolled) -> Result<Vec<Row>> {
    let estimate = rolled.plan.takes_ms.context("the plan has no estimate")? as f64 / 1_000.0;
    let rounds = rolled.plan.rounds.iter().enumerate();
    let planned: Vec<(&String, usize)> =
        rounds.flat_map(|(wave, round)| round.steps.iter().map(move |step| (&step.node_name, wave))).collect();
    let turns = turns(&rolled.rollout)?;
    let ran: Vec<(&String, usize)> = turns.iter().map(|turn| &turn.node).zip(waves(&turns)).collect();
    let sizes = |steps: &[(&String, usize)]| {
        let mut sizes = BTreeMap::<usize, usize>::new();
        steps.iter().for_each(|(_, wave)| *sizes.entry(*wave).or_default() += 1);
        sizes.values().map(usize::to_string).collect::<Vec<_>>().join(" + ")
    };
    let as_planned = ran.iter().filter(|step| planned.contains(step)).count();
    let reordered = shards.0.iter().filter(|shard| {
        let [planned, ran] =
            [&planned, &ran].map(|steps| steps.iter().map(|(node, _)| *node).filter(|node| shard.contains(*node)));
        !planned.eq(ran)
    });
    Ok(vec![
        Figure::new("P10.plan.time", "the plan's estimate, beside the rollout", estimate, "s")
            .beside(seconds(rolled))
            .advise(BetweenTimes(0.85, 1.45)),
        Figure::new("P10.plan.waves", "steps that ran in their planned wave, beside all", as_planned as f64, "")
            .beside(ran.len() as f64)
            .note(format!("planned {}, ran {}", sizes(&planned), sizes(&ran)))
            .advise(AtLeastTimes(0.7)),
        Figure::new("P10.plan.order", "shards that ran in another order than planned", reordered.count() as f64, "")
            .require(AtMost(0.0)),
    ])
}

/// What the samplers saw, from the start of the first rollout until now.
pub fn observed(cluster: &ShardedCluster, shards: &Shards, serial: &Rolled, parallel: &Rolled) -> Vec<Row> {
    let down = cluster.redis.down.snapshot();
    let of_one_shard = shards.widest(&down.outages_since(serial.from));
    let at_once = |rolled: &Rolled| {
        let outages: Vec<Outage> =
            down.outages_since(rolled.from).into_iter().filter(|it| it.from < rolled.to).collect();
        width::widest(&outages).0 as f64
    };
    let primaries = cluster.fewest_primaries(&down, shards, serial.from, parallel.to);
    vec![
        Figure::new("P10.shard", "most members of one shard down at once", of_one_shard.len() as f64, "")
            .note(if of_one_shard.len() > 1 { of_one_shard.join(", ") } else { String::new() })
            .require(AtMost(1.0)),
        Figure::new("P10.primaries", "fewest primaries up", primaries as f64, "")
            .require(AtLeast((shards.0.len() / 2 + 1) as f64)),
        Figure::new("P10.down", "most members down at once, beside the serial rollout", at_once(parallel), "")
            .beside(at_once(serial))
            .require(AtMost(shards.0.len() as f64)),
    ]
}

/// Reads all writes back. Fails if an acknowledged one is lost.
pub async fn writes(cluster: &ShardedCluster, serial: &Rolled, parallel: &Rolled) -> Result<Vec<Row>> {
    let (ledger, writes) = (&cluster.redis.ledger, cluster.redis.ledger.writes());
    let verdict = lost_writes::check(&writes, &read_back(&cluster.redis.topology, &writes).await?, &ledger.missed());
    ensure!(verdict.outcome == Outcome::Held, "reading the writes back: {}", verdict.evidence);
    let pause = |rolled: &Rolled| {
        let gaps =
            (0..cluster.scale.shard_count).map(|shard| longest_gap(&writes, rolled.from, rolled.to, Some(shard)));
        ms(gaps.max().unwrap_or_default())
    };
    let acknowledged = ledger.acknowledged_count();
    Ok(vec![
        Figure::new("P10.pause", "longest write pause of a shard, beside the serial rollout", pause(parallel), "ms")
            .beside(pause(serial))
            .advise(AtMostTimes(1.6)),
        Figure::new("P10.writes", "acknowledged writes, all read back", acknowledged as f64, "")
            .note(format!("{} others have an unknown outcome", writes.len() - acknowledged))
            .guard_always(AtLeast(1.0)),
    ])
}
