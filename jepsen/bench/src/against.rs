//! Compares this build with other builds, on a machine whose speed may vary more than the builds differ.
//!
//! One cluster per build runs throughout, and the load alternates between them every second. CPU time covers only the
//! peers.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::Result;
use rollcall_harness::binaries::Binaries;
use rollcall_harness::procfs;

use crate::drive::{read_for, write_for};
use crate::reads;
use crate::rollcall::{Mode, Rollcall};
use crate::system::System;
use crate::times::median;

/// Each workload and its number of clients.
const LOADS: [(Load, usize); 6] = [
    (Load::Writes, 1),
    (Load::Writes, 16),
    (Load::Writes, 64),
    (Load::Writes, 256),
    (Load::Reads, 64),
    (Load::Reads, 256),
];
const ROUNDS: usize = 20;
const TURN: Duration = Duration::from_secs(1);

#[derive(Debug, Clone, Copy, strum::Display)]
#[strum(serialize_all = "lowercase")]
enum Load {
    Writes,
    Reads,
}

/// The result of one turn.
struct Turn {
    /// Responses per second.
    rate: f64,
    /// Latency in milliseconds.
    p99: f64,
    /// CPU time per response, in microseconds.
    cpu: f64,
}

/// Measures this build and the builds in `folders`, and prints the comparison.
pub async fn compare(folders: &[PathBuf]) -> Result<()> {
    // Every release can run an open cluster.
    let mut builds = vec![("this build".to_owned(), Rollcall::start_with(Binaries::find()?, Mode::Open).await?)];
    for folder in folders {
        builds.push((
            folder.display().to_string(),
            Rollcall::start_with(Binaries::in_folder(folder)?, Mode::Open).await?,
        ));
    }
    for (_, rollcall) in &builds {
        reads::declare_group(rollcall).await?;
    }
    println!("medians of {ROUNDS} turns; in parentheses: this build divided by that build");
    println!("clients                a second           p99, ms        CPU, µs each   build");
    for (load, clients) in LOADS {
        let mut turns: Vec<Vec<Turn>> = builds.iter().map(|_| Vec::new()).collect();
        for round in 0..ROUNDS {
            for ((_, rollcall), turns) in builds.iter().zip(&mut turns) {
                turns.push(turn(rollcall, load, clients, round).await?);
            }
        }
        for ((name, _), theirs) in builds.iter().zip(&turns) {
            let figure = |of: fn(&Turn) -> f64| {
                let ratios = turns[0].iter().zip(theirs).map(|(ours, theirs)| of(ours) / of(theirs)).collect();
                format!("{:8.1} ({:.2} ×)", median(theirs.iter().map(of).collect()), median(ratios))
            };
            let [rate, p99, cpu] = [figure(|turn| turn.rate), figure(|turn| turn.p99), figure(|turn| turn.cpu)];
            println!("{clients:7} {load:6} {rate} {p99} {cpu}   {name}");
        }
    }
    Ok(())
}

async fn turn(rollcall: &Rollcall, load: Load, clients: usize, round: usize) -> Result<Turn> {
    let cpu = || rollcall.cluster.peers.iter().filter_map(|peer| procfs::cpu_time(peer.id()?)).sum::<Duration>();
    let (clients, run) = (rollcall.clients(clients).await?, format!("t{clients}-{round}"));
    let before = cpu();
    let measurement = match load {
        Load::Writes => write_for(clients, &run, TURN).await?,
        Load::Reads => read_for(clients, TURN).await?,
    };
    let cpu = (cpu() - before).as_secs_f64() * 1e6 / measurement.times.count() as f64;
    rollcall.read_back(&run, &measurement.acknowledged).await?;
    Ok(Turn { rate: measurement.rate(), p99: measurement.times.percentile_ms(99.0), cpu })
}
