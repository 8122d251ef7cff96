//! Measures the release store: how fast an upload reaches the agents, what memory it takes, and whether the cluster
//! still answers while many agents download.

mod crowd;
mod curl;
mod delivery;
mod payload;

use anyhow::{Context, Result};
use rollcall_harness::binaries::Binaries;

use crate::builds::{Builds, SIZE_PAIRS};
use crate::limit::Limit::{AtMost, AtMostTimes};
use crate::report::Findings;
use crate::rounds::{ALLOWED_GROWTH, Rounds};
use crate::row::{Figure, Row};
use crate::times::median;
use delivery::Delivery;
use payload::Payload;

const MIB: u64 = 1 << 20;

const AGENTS: usize = 6;

const DELIVERY_ROUNDS: usize = 5;

/// The goal for the growth of each process, in MiB.
const MAX_GROWTH_MIB: f64 = 32.0;

/// Runs the benchmark.
pub async fn measure(builds: &Builds, quick: bool) -> Result<Findings> {
    // The largest release leaves room for the archive's headers below the default limit of 1 GiB.
    let (usual_mib, largest_mib) = if quick { (32, 64) } else { (256, 1023) };
    let payload = Payload::create(usual_mib * MIB)?;
    let rounds = builds.repeat(DELIVERY_ROUNDS, |binaries| deliver_after_curl(binaries, &payload)).await?;
    let baselines = rounds.map(|(curl_seconds, _)| *curl_seconds).ours;
    let deliveries = rounds.map(|(_, delivery)| *delivery);
    let took = median(deliveries.ours.iter().map(|delivery| delivery.took.as_secs_f64()).collect());
    let upload = median(deliveries.ours.iter().map(|delivery| delivery.upload_took.as_secs_f64()).collect());
    let figure = Figure::new("P9.deliver", format!("{usual_mib} MiB to 3 peers and {AGENTS} agents"), took, "s");
    let figure = figure
        .beside(median(baselines))
        .note(format!("beside nine synced curl downloads; the upload took {upload:.2} s"));
    // The fixed costs of a rollout dominate a small release.
    let figure = if quick { figure } else { figure.goal(AtMostTimes(2.0)) };
    let mut rows = vec![figure.advise(AtMostTimes(1.85)), growth_row("P9.growth", usual_mib, &deliveries.ours)];
    rows.extend(compare(&deliveries));
    let node_count = if quick { 50 } else { 200 };
    let crowds = builds.alternate(SIZE_PAIRS, |binaries| crowd::measure(binaries, &payload, node_count)).await;
    let crowds = crowds.context("many downloads")?;
    rows.extend(crowds.map(|(rows, _)| rows.clone()).median_rows());
    rows.extend(crowds.map(|(_, peak)| *peak).compare_bytes("P9.crowd.peak", "peak memory of a peer meanwhile"));
    drop(payload);
    // Two agents show the same growth as six, and need less of the disk.
    let largest = delivery::measure(builds.ours.clone(), &Payload::create(largest_mib * MIB)?, 2)
        .await
        .context("the largest release")?;
    rows.push(growth_row("P9.growth.largest", largest_mib, &[largest]));
    Ok(Findings { rows })
}

/// Returns curl's time in seconds, and the delivery. Both builds follow curl, so both find the disk in the same state.
async fn deliver_after_curl(binaries: Binaries, payload: &Payload) -> Result<(f64, Delivery)> {
    let curl_took = curl::download(&payload.data(), crate::system::MEMBERS + AGENTS).await.context("curl")?;
    let delivery = delivery::measure(binaries, payload, AGENTS).await.context("an upload and its downloads")?;
    Ok((curl_took.as_secs_f64(), delivery))
}

/// Compares both builds. It uses the peaks of memory, because a growth of a few MiB is too small for a ratio.
fn compare(deliveries: &Rounds<Delivery>) -> Vec<Row> {
    let seconds = deliveries.map(|delivery| delivery.took.as_secs_f64());
    let rows = [
        seconds.compare("P9.deliver", "time of that delivery", "s", ALLOWED_GROWTH),
        deliveries.map(|delivery| delivery.cli_peak).compare_bytes("P9.peak.cli", "peak memory of the CLI"),
        deliveries.map(|delivery| delivery.peer_peak).compare_bytes("P9.peak.peer", "peak memory of a peer"),
        deliveries.map(|delivery| delivery.agent_peak).compare_bytes("P9.peak.agent", "peak memory of an agent"),
    ];
    rows.into_iter().flatten().collect()
}

fn growth_row(id: &str, size_mib: u64, deliveries: &[Delivery]) -> Row {
    let most = |of: fn(&Delivery) -> u64| deliveries.iter().map(of).max().unwrap_or_default() as f64 / MIB as f64;
    let (cli, peer, agent) = (most(|it| it.cli_growth), most(|it| it.peer_growth), most(|it| it.agent_growth));
    Figure::new(id, format!("largest growth of a process, {size_mib} MiB"), cli.max(peer).max(agent), "MiB")
        .goal(AtMost(MAX_GROWTH_MIB))
        .note(format!("CLI {cli:.0}, peer {peer:.0}, agent {agent:.0}"))
        .advise(AtMost(12.0))
}
