//! Measures the CPU, memory and log growth of an idle cluster, and compares the sizes of the programs.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use rollcall_harness::binaries::Binaries;
use rollcall_harness::depot::Depot;
use rollcall_harness::procfs;
use rollcall_proto::v1;

use crate::builds::{Builds, SIZE_PAIRS};
use crate::handover::{GROUP, add_release, agent, roll};
use crate::limit::Limit::AtMost;
use crate::report::Findings;
use crate::rollcall::{Mode, Rollcall};
use crate::row::{Figure, Row};
use crate::system::System;

const NODES: usize = 3;

/// The cluster counts as idle after this long without a log entry.
const QUIET: Duration = Duration::from_secs(3);

/// BOUND: the wait for the cluster to become idle.
const QUIET_WITHIN: Duration = Duration::from_secs(60);

/// Runs the benchmark.
pub async fn measure(builds: &Builds, quick: bool) -> Result<Findings> {
    let rounds = builds.alternate(SIZE_PAIRS, |binaries| measure_once(binaries, quick)).await?;
    let mut rows = rounds.rows_comparing(&["P8.memory.peer", "P8.memory.agent"])?;
    for (role, program) in [("peer", "rollcall-coordinator"), ("agent", "rollcall-node"), ("cli", "rollcall")] {
        let file_size = |binaries: Binaries| async move { anyhow::Ok(binaries.other(program)?.metadata()?.len()) };
        let sizes = builds.alternate(1, file_size).await?;
        rows.extend(sizes.compare_bytes(&format!("P8.file.{role}"), &format!("file size of `{program}`")));
    }
    Ok(Findings { rows })
}

async fn measure_once(binaries: Binaries, quick: bool) -> Result<Vec<Row>> {
    let duration = Duration::from_secs(if quick { 5 } else { 30 });
    let mut rollcall = Rollcall::start_with(binaries, Mode::Secure).await?;
    let depot = Depot::create(rollcall.run.folder("depot")?)?;
    let marks = rollcall.run.path().join("marks");
    let release = add_release(&depot, rollcall.run.path(), &marks, 0)?;
    rollcall.add_agents((1..=NODES).map(|number| agent(&depot, number))).await?;
    let policy = v1::Policy { min_healthy_time_ms: Some(1), ..Default::default() };
    let spec = v1::GroupSpec {
        name: GROUP.to_owned(),
        package: Some("acme/bench".to_owned()),
        policy: Some(policy),
        ..Default::default()
    };
    rollcall.api.apply_group(spec).await?;
    roll(&rollcall, &release).await?;
    rollcall.await_ready().await?;
    await_quiet(&rollcall).await?;
    let peers: Vec<u32> =
        rollcall.cluster.peers.iter().map(|peer| peer.id().context("a peer is gone")).collect::<Result<_>>()?;
    let agents: Vec<u32> =
        rollcall.cluster.agents.iter().map(|agent| agent.id().context("an agent is gone")).collect::<Result<_>>()?;
    let before = revision(&rollcall).await?;
    let (peer_cpu, agent_cpu, began) = (cpu(&peers)?, cpu(&agents)?, Instant::now());
    tokio::time::sleep(duration).await;
    let took = began.elapsed().as_secs_f64();
    let share = |before: &[Duration], after: &[Duration]| {
        before
            .iter()
            .zip(after)
            .map(|(before, after)| (*after - *before).as_secs_f64() / took * 100.0)
            .fold(0.0, f64::max)
    };
    let (peer_share, agent_share) = (share(&peer_cpu, &cpu(&peers)?), share(&agent_cpu, &cpu(&agents)?));
    let grown = revision(&rollcall).await? - before;
    let rows = vec![
        Figure::new("P8.entries", format!("idle for {} s: entries of the log", duration.as_secs()), grown as f64, "")
            .require(AtMost(0.0)),
        Figure::new("P8.cpu.peer", "idle: CPU of a peer", peer_share, "% of a core")
            .goal(AtMost(1.0))
            .note("the busiest, with its share of the sessions")
            .advise(AtMost(1.3)),
        Figure::new("P8.cpu.agent", "idle: CPU of an agent", agent_share, "% of a core")
            .goal(AtMost(1.0))
            .advise(AtMost(0.2)),
        Figure::new("P8.memory.peer", "idle: memory of a peer", most_memory_mib(&peers)?, "MiB")
            .goal(AtMost(64.0))
            .advise(AtMost(62.0)),
        Figure::new("P8.memory.agent", "idle: memory of an agent", most_memory_mib(&agents)?, "MiB")
            .goal(AtMost(16.0))
            .advise(AtMost(14.5)),
    ];
    Ok(rows)
}

async fn revision(rollcall: &Rollcall) -> Result<u64> {
    Ok(rollcall.api.cluster(false).await?.revision)
}

/// Waits until the log stops growing.
async fn await_quiet(rollcall: &Rollcall) -> Result<()> {
    let deadline = Instant::now() + QUIET_WITHIN;
    let (mut latest, mut since) = (revision(rollcall).await?, Instant::now());
    while since.elapsed() < QUIET {
        if Instant::now() > deadline {
            bail!("the log still grows after {QUIET_WITHIN:?}");
        }
        tokio::time::sleep(Duration::from_millis(200)).await;
        let now = revision(rollcall).await?;
        if now != latest {
            (latest, since) = (now, Instant::now());
        }
    }
    Ok(())
}

fn most_memory_mib(pids: &[u32]) -> Result<f64> {
    let sizes: Option<Vec<u64>> = pids.iter().map(|pid| procfs::resident_memory(*pid)).collect();
    let most = sizes.and_then(|sizes| sizes.into_iter().max()).context("a process is gone")?;
    Ok(most as f64 / f64::from(1 << 20))
}

fn cpu(pids: &[u32]) -> Result<Vec<Duration>> {
    pids.iter().map(|pid| procfs::cpu_time(*pid).with_context(|| format!("process {pid} is gone"))).collect()
}
