//! Compares this build with other builds, on a machine whose speed may vary more than the builds differ.
//!
//! The builds take turns: a second of writes or reads, or rollouts. CPU time covers only the peers.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Result, bail};
use rollcall_harness::binaries::Binaries;
use rollcall_harness::procfs;

use crate::args::Part;
use crate::drive::{read_for, write_for};
use crate::fleet::{FIRST, SECOND};
use crate::rollcall::{Mode, Rollcall};
use crate::system::System;
use crate::times::{Times, median};
use crate::{handover, reads, rollout};

const ROUNDS: usize = 20;
const TURN: Duration = Duration::from_secs(1);
const FLEET_ROUNDS: usize = 5;

/// A build's name and its programs.
type Build = (String, Binaries);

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

/// Measures this build and the builds in `folders`, and prints the comparison. Without `parts`: writes and reads.
pub async fn compare(folders: &[PathBuf], parts: &[Part]) -> Result<()> {
    let mut builds = vec![("this build".to_owned(), Binaries::find()?)];
    for folder in folders {
        builds.push((folder.display().to_string(), Binaries::in_folder(folder)?));
    }
    let parts = if parts.is_empty() { &[Part::Writes, Part::Reads] } else { parts };
    if !parts.iter().all(|part| matches!(part, Part::Writes | Part::Reads | Part::HandOver | Part::Rollout)) {
        bail!("--against compares only P1, P2, P3 and P6");
    }
    println!("in parentheses: the median of this build divided by that build, turn by turn");
    for part in parts {
        match part {
            Part::Writes => compare_load(&builds, Load::Writes, &[1, 16, 64, 256]).await?,
            Part::Reads => compare_load(&builds, Load::Reads, &[64, 256]).await?,
            Part::HandOver => compare_hand_over(&builds).await?,
            _ => compare_rollout(&builds).await?,
        }
    }
    Ok(())
}

/// Their median, and the median ratio.
fn figure(ours: impl Iterator<Item = f64>, theirs: impl Iterator<Item = f64> + Clone) -> String {
    let ratios = ours.zip(theirs.clone()).map(|(ours, theirs)| ours / theirs).collect();
    format!("{:8.1} ({:.2} ×)", median(theirs.collect()), median(ratios))
}

fn print_figures(what: &str, builds: &[Build], turns: &[Vec<f64>]) {
    println!("{what}, median of {} turns", turns[0].len());
    for ((name, _), theirs) in builds.iter().zip(turns) {
        println!("{}   {name}", figure(turns[0].iter().copied(), theirs.iter().copied()));
    }
}

async fn compare_hand_over(builds: &[Build]) -> Result<()> {
    let (mut groups, mut turns) = (Vec::new(), vec![Vec::new(); builds.len()]);
    for (_, binaries) in builds {
        groups.push(handover::AgentGroup::start(binaries.clone(), Mode::Secure, handover::ROLLOUTS).await?);
    }
    for number in 1..=handover::ROLLOUTS {
        for (group, turns) in groups.iter().zip(&mut turns) {
            turns.push(Times::new(group.hand_overs(number).await?).percentile_ms(50.0));
        }
    }
    print_figures("hand-over in ms", builds, &turns);
    Ok(())
}

async fn compare_rollout(builds: &[Build]) -> Result<()> {
    let mut turns = vec![Vec::new(); builds.len()];
    for _ in 0..FLEET_ROUNDS {
        for ((name, binaries), turns) in builds.iter().zip(&mut turns) {
            // One rollout varies by a quarter, and takes less time than the start of its fleet.
            let rate = rollout::roll(binaries.clone(), rollout::NODES, &[SECOND, FIRST, SECOND]).await?;
            eprintln!("{rate:8.1} steps a second: {name}");
            turns.push(rate);
        }
    }
    print_figures(&format!("steps a second over {} nodes", rollout::NODES), builds, &turns);
    Ok(())
}

async fn compare_load(programs: &[Build], load: Load, client_counts: &[usize]) -> Result<()> {
    let mut builds = Vec::new();
    for (name, binaries) in programs {
        // Every release can run an open cluster.
        builds.push((name, Rollcall::start_with(binaries.clone(), Mode::Open).await?));
    }
    for (_, rollcall) in &builds {
        reads::declare_group(rollcall).await?;
    }
    println!("{load}, median of {ROUNDS} turns");
    println!("clients                a second           p99, ms        CPU, µs each   build");
    for clients in client_counts.iter().copied() {
        let mut turns: Vec<Vec<Turn>> = builds.iter().map(|_| Vec::new()).collect();
        for round in 0..ROUNDS {
            for ((_, rollcall), turns) in builds.iter().zip(&mut turns) {
                turns.push(turn(rollcall, load, clients, round).await?);
            }
        }
        for ((name, _), theirs) in builds.iter().zip(&turns) {
            let column = |of: fn(&Turn) -> f64| figure(turns[0].iter().map(of), theirs.iter().map(of));
            let [rate, p99, cpu] = [column(|turn| turn.rate), column(|turn| turn.p99), column(|turn| turn.cpu)];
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
