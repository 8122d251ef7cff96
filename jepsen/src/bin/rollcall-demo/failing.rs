//! The `--failing-release` scenario. The rollout must pause at its first node and say why. A rollout of the old release
//! must then repair that node.

use std::time::Duration;

use anyhow::{Context, Result};
use rollcall_jepsen::check::{Verdict, accepted_release, lost_writes, runs, untouched, width};
use rollcall_jepsen::redis::deployment::{GROUP, NODE_COUNT};
use rollcall_jepsen::redis::form;
use rollcall_jepsen::redis::read_back::read_back;
use rollcall_jepsen::report;
use rollcall_proto::v1::{Rollout, RolloutStatus};

use crate::demo_cluster::DemoCluster;
use crate::progress;
use crate::update::conclude;

/// How long a node may take to become healthy.
const HEALTHY_DEADLINE: Duration = Duration::from_secs(10);

/// Runs the scenario and checks it.
pub async fn play(cluster: &mut DemoCluster) -> Result<Vec<Verdict>> {
    cluster.bring_up_release_one(HEALTHY_DEADLINE).await?;
    cluster.screen.heading("Release 3, which never becomes healthy");
    let load = cluster.start_load().await?;
    let begun_at = cluster.clock.now();
    let before = cluster.redis.seen.snapshot().latest;
    let (first, failing) = (cluster.redis.releases.first.clone(), cluster.redis.releases.failing.clone());

    let rollout_id = cluster.promote(&failing).await?;
    let paused = progress::follow(cluster, &rollout_id).await?;
    cluster.screen.say("the rollout has paused");
    let at_pause = cluster.redis.seen.snapshot().latest;
    let untouched = untouched::check(&cluster.redis.witness.history(), &failing, &before, &at_pause);
    let explained = cluster.rollcall.show(&["explain", GROUP]).await?;

    cluster.screen.heading("Back to release 1");
    cluster.rollcall.show(&["rollout", "start", GROUP, "--to", &first, "--reason", "release 3 is bad"]).await?;
    let back_id = progress::rollout_to(cluster, &first).await?;
    let back = progress::follow(cluster, &back_id).await?;
    progress::ensure_succeeded(&back)?;
    form::wait_until_healthy(&cluster.redis.seen, NODE_COUNT).await?;
    load.stop().await;
    let writes = cluster.redis.ledger.writes();
    let read_back = read_back(&cluster.redis.topology, &writes).await?;
    cluster.rollcall.show(&["rollout", "history", GROUP]).await?;

    let seen = cluster.redis.seen.snapshot();
    let release = first.rsplit('/').next().unwrap_or(&first);
    let least_looks = seen.looks.values().copied().min().unwrap_or(0);
    let failed_node = paused.steps.iter().find(|step| step.failure.is_some()).map(|step| step.node_name.clone());
    let verdicts = vec![
        paused_with_a_reason(&paused, &explained),
        untouched,
        accepted_release::check(&seen.latest, release, NODE_COUNT),
        width::check(&seen.outages_since(begun_at), least_looks, 1),
        lost_writes::check(&writes, &read_back, &cluster.redis.ledger.missed()),
        runs::check(&cluster.redis.witness.history(), &failing, &failed_node.into_iter().collect::<Vec<_>>()),
    ];
    cluster.screen.heading("Steps back to release 1");
    let rows = report::step_rows(&back);
    cluster.screen.raw(&report::steps_table(&rows, |_| "failed".to_owned(), cluster.screen.is_terminal()));
    conclude(cluster, &verdicts);
    Ok(verdicts)
}

/// Checks that a failed step paused the rollout, and that `explain` names the node and its health check's message.
fn paused_with_a_reason(paused: &Rollout, explained: &str) -> Verdict {
    let promise = "paused, and explain says why";
    if paused.status() != RolloutStatus::Paused || !paused.pause_causes.iter().any(|cause| cause == "step_failed") {
        return Verdict::violated(promise, format!("status {:?}, causes {:?}", paused.status(), paused.pause_causes));
    }
    let failed = paused.steps.iter().find_map(|step| Some((&step.node_name, step.failure.as_ref()?)));
    let Some((node, failure)) = failed.context("no step failed").ok() else {
        return Verdict::violated(promise, "no step has failed");
    };
    // The CLI breaks its lines to the width of the terminal.
    let explained = explained.split_whitespace().collect::<Vec<_>>().join(" ");
    if !explained.contains(node.as_str()) || !explained.contains("link is down") {
        return Verdict::violated(promise, format!("explain doesn't name {node} and its replication link"));
    }
    Verdict::held(promise, format!("{node}: {}", failure.reason))
}
