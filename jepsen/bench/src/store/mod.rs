//! Measures the release store: how fast an upload reaches the agents, what memory it takes, and whether the cluster
//! still answers while many agents download.

mod crowd;
mod curl;
mod delivery;
mod payload;

use anyhow::{Context, Result};

use crate::limit::Limit::{AtMost, AtMostTimes};
use crate::report::Findings;
use crate::row::{Figure, Row};
use crate::times::median;
use delivery::Delivery;
use payload::Payload;

const MIB: u64 = 1 << 20;

const AGENTS: usize = 6;

/// The goal for the growth of each process, in MiB.
const MAX_GROWTH_MIB: f64 = 32.0;

/// Runs the benchmark.
pub async fn measure(quick: bool) -> Result<Findings> {
    // The largest release leaves room for the archive's headers below the default limit of 1 GiB.
    let (usual_mib, largest_mib, round_count) = if quick { (32, 64, 1) } else { (256, 1023, 3) };
    let payload = Payload::create(usual_mib * MIB)?;
    let (mut deliveries, mut baselines) = (Vec::new(), Vec::new());
    for _ in 0..round_count {
        baselines.push(
            curl::download(&payload.data(), crate::system::MEMBERS + AGENTS).await.context("curl")?.as_secs_f64(),
        );
        deliveries.push(delivery::measure(&payload, AGENTS).await.context("an upload and its downloads")?);
    }
    let took = median(deliveries.iter().map(|delivery| delivery.took.as_secs_f64()).collect());
    let upload = median(deliveries.iter().map(|delivery| delivery.upload_took.as_secs_f64()).collect());
    let figure = Figure::new("P9.deliver", format!("{usual_mib} MiB to 3 peers and {AGENTS} agents"), took, "s");
    let figure = figure
        .beside(median(baselines))
        .note(format!("beside nine synced curl downloads; the upload took {upload:.2} s"));
    // The fixed costs of a rollout dominate a small release.
    let figure = if quick { figure } else { figure.goal(AtMostTimes(2.0)) };
    let mut rows = vec![figure.guard(AtMostTimes(1.85)), growth_row("P9.growth", usual_mib, &deliveries)];
    rows.extend(crowd::measure(&payload, if quick { 50 } else { 200 }).await.context("many downloads")?);
    drop(payload);
    // Two agents show the same growth as six, and need less of the disk.
    let largest = delivery::measure(&Payload::create(largest_mib * MIB)?, 2).await.context("the largest release")?;
    rows.push(growth_row("P9.growth.largest", largest_mib, &[largest]));
    Ok(Findings { rows })
}

fn growth_row(id: &str, size_mib: u64, deliveries: &[Delivery]) -> Row {
    let most = |of: fn(&Delivery) -> u64| deliveries.iter().map(of).max().unwrap_or_default() as f64 / MIB as f64;
    let (cli, peer, agent) = (most(|it| it.cli_growth), most(|it| it.peer_growth), most(|it| it.agent_growth));
    Figure::new(id, format!("largest growth of a process, {size_mib} MiB"), cli.max(peer).max(agent), "MiB")
        .goal(AtMost(MAX_GROWTH_MIB))
        .note(format!("CLI {cli:.0}, peer {peer:.0}, agent {agent:.0}"))
        .guard(AtMost(12.0))
}
