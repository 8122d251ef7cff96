//! Measures single writes through the public API, compared with etcd's puts.

use std::time::Duration;

use anyhow::Result;

use crate::comparison::{Baseline, Comparison, Ratio};
use crate::drive::{Measurement, write_at_rate, write_for};
use crate::etcd::Etcd;
use crate::limit::Limit::{AtLeastTimes, AtMost};
use crate::report::Findings;
use crate::rollcall::Rollcall;
use crate::row::Figure;
use crate::system::System;
use crate::times::median;

/// Closed-loop runs: the number of clients, and the goal and the guard as multiples of etcd's throughput.
const CLOSED_LOOPS: [(usize, f64, f64); 4] = [(1, 1.0, 0.8), (16, 1.5, 0.9), (64, 1.5, 0.95), (256, 1.5, 1.15)];

/// Open-loop runs: writes per second, and the guard as a multiple of etcd's latency.
const ARRIVALS: [(f64, f64); 2] = [(100.0, 1.45), (1_000.0, 1.6)];

/// The number of connections in open-loop runs.
const CONNECTIONS: usize = 48;

/// Measures both systems alternately.
pub async fn measure(quick: bool) -> Result<Findings> {
    // Many short rounds expose both systems to the same changes in machine speed.
    let (rounds, duration) = if quick { (1, Duration::from_secs(2)) } else { (8, Duration::from_millis(1_500)) };
    let (rollcall, etcd) = (Rollcall::start().await?, Etcd::start().await?);
    let mut found = Findings::default();
    for (clients, goal, guard) in CLOSED_LOOPS {
        let (mut ours, mut theirs) = (Vec::new(), Vec::new());
        for round in 0..rounds {
            let run = format!("w{clients}-{round}");
            ours.push(write_in_closed_loops(&rollcall, &run, clients, duration).await?.rate());
            theirs.push(write_in_closed_loops(&etcd, &run, clients, duration).await?.rate());
        }
        let comparison = Comparison::new(Baseline::Etcd, Ratio::AtLeast(guard), &ours, &theirs);
        let what = format!("writes, {clients} client{}", if clients == 1 { "" } else { "s" });
        let figure = Figure::new(format!("P1.unary.{clients}"), what, median(ours), "/s");
        found.rows.push(figure.beside(median(theirs)).goal(AtLeastTimes(goal)).guard(comparison));
    }
    for (rate, guard) in ARRIVALS {
        let (mut ours, mut theirs) = (Vec::new(), Vec::new());
        for round in 0..rounds {
            let run = format!("a{rate}-{round}");
            ours.push(write_at_fixed_rate(&rollcall, &run, rate, duration).await?.times.percentile_ms(50.0));
            theirs.push(write_at_fixed_rate(&etcd, &run, rate, duration).await?.times.percentile_ms(50.0));
        }
        let comparison = Comparison::new(Baseline::Etcd, Ratio::AtMost(guard), &ours, &theirs);
        let figure = Figure::new(
            format!("P1.rate.{rate}"),
            format!("latency of {rate} writes a second, p50"),
            median(ours),
            "ms",
        );
        found.rows.push(figure.beside(median(theirs)).goal(AtMost(2.0)).guard(comparison));
    }
    Ok(found)
}

async fn write_in_closed_loops(
    system: &impl System,
    run: &str,
    clients: usize,
    duration: Duration,
) -> Result<Measurement> {
    let measurement = write_for(system.clients(clients).await?, run, duration).await?;
    system.read_back(run, &measurement.acknowledged).await?;
    Ok(measurement)
}

async fn write_at_fixed_rate(
    system: &impl System,
    run: &str,
    per_second: f64,
    duration: Duration,
) -> Result<Measurement> {
    let measurement = write_at_rate(system.clients(CONNECTIONS).await?, run, per_second, duration).await?;
    system.read_back(run, &measurement.acknowledged).await?;
    Ok(measurement)
}
