//! Times each everyday command at two sizes of a cluster.
//!
//! The commands go to a follower without sessions, whose CPU time therefore has no heartbeats in it.

use std::process::Stdio;

use anyhow::{Context, Result, bail, ensure};
use rollcall_harness::binaries::Binaries;
use rollcall_proto::v1;
use tokio::process::Command;

use super::Growth;
use super::cpu_clock::CpuClock;
use crate::fleet::{FIRST, IdleFleet, PACKAGE, SECOND, node_name};
use crate::rollcall::{Mode, Rollcall};
use crate::row::Row;
use crate::system::System;

const GROUP_SIZE: usize = 10;

/// A member of the group whose rollout stays active.
const ROLLING_NODE: usize = GROUP_SIZE;

/// The answer is the same at both sizes.
const CONSTANT: Growth = Growth { goal: 1.5, guard: Some(3.0) };

/// The answer lists or counts all nodes or all groups.
const LINEAR: Growth = Growth { goal: 12.0, guard: Some(20.0) };

/// The id, the arguments and the growth of each command. `GROUP` has an active rollout, and `NODE` joined halfway.
const COMMANDS: [(&str, &str, Growth); 20] = [
    ("status", "status", LINEAR),
    ("status.group", "status GROUP", LINEAR),
    ("doctor", "doctor", LINEAR),
    ("explain.group", "explain GROUP", CONSTANT),
    ("explain.node", "explain NODE", CONSTANT),
    ("events", "events --last 5", CONSTANT),
    ("events.node", "events --last 5 --node NODE", CONSTANT),
    ("events.group", "events --last 5 --group bench.g0002", CONSTANT),
    ("events.node.all", "events --node NODE", CONSTANT),
    ("rollout.status", "rollout status", LINEAR),
    ("rollout.status.group", "rollout status GROUP", CONSTANT),
    ("rollout.list", "rollout list", LINEAR),
    ("rollout.history", "rollout history GROUP", CONSTANT),
    ("rollback", "rollback GROUP --dry-run", CONSTANT),
    ("group.list", "group list", LINEAR),
    // It names the other groups of its package.
    ("group.get", "group get GROUP", LINEAR),
    ("node.list", "node list", LINEAR),
    ("node.get", "node get NODE", CONSTANT),
    // These compare the pattern with each node's name.
    ("updates", "updates --nodes NODE", LINEAR),
    ("patch", "patch --dry-run --nodes NODE", LINEAR),
];

pub async fn measure(binaries: &Binaries, quick: bool) -> Result<Vec<Row>> {
    let (small, round_count) = if quick { (100, 3) } else { (1_000, 7) };
    let large = 10 * small;
    let at_small = costs_at(binaries, small, round_count).await.with_context(|| format!("at {small} nodes"))?;
    let at_large = costs_at(binaries, large, round_count).await.with_context(|| format!("at {large} nodes"))?;
    let rows = COMMANDS.iter().zip(at_large.iter().zip(&at_small)).map(|((id, line, growth), (heavy, light))| {
        growth.row(format!("commands.{id}"), format!("`{line}` at {large} nodes, beside {small}"), heavy, light)
    });
    Ok(rows.collect())
}

/// For each command, the milliseconds of each round.
async fn costs_at(binaries: &Binaries, node_count: usize, round_count: usize) -> Result<Vec<Vec<f64>>> {
    let mut cluster = SizedCluster::start(binaries.clone(), node_count).await?;
    let mut costs = vec![Vec::new(); COMMANDS.len()];
    for ((_, line, _), costs) in COMMANDS.iter().zip(&mut costs) {
        for _ in 0..round_count {
            costs.push(cluster.cost_of(line).await?);
        }
    }
    cluster.fleet.ensure_connected()?;
    Ok(costs)
}

/// An open cluster in which each group has had two rollouts.
struct SizedCluster {
    fleet: IdleFleet,
    rollcall: Rollcall,
    node_count: usize,
    /// The address of the peer that gets the commands.
    asked: String,
}

impl SizedCluster {
    async fn start(binaries: Binaries, node_count: usize) -> Result<Self> {
        let rollcall = Rollcall::start_with(binaries, Mode::Open).await?;
        let [leader, .., asked] = rollcall.addresses() else { bail!("there is no follower") };
        let groups: Vec<String> = (0..node_count).step_by(GROUP_SIZE).map(group_of).collect();
        for group in &groups {
            rollcall.apply_policy(group, PACKAGE, v1::Policy::default()).await?;
        }
        let fleet = IdleFleet::start(leader, node_count, group_of, node_count / 2).await?;
        // The second replaces the first, and succeeds at once.
        for group in &groups {
            rollcall.api.start_rollout(group, SECOND, &format!("{group}-1")).await?;
            rollcall.api.start_rollout(group, FIRST, &format!("{group}-2")).await?;
        }
        rollcall.api.start_rollout(&group_of(ROLLING_NODE), SECOND, "active").await?;
        Ok(Self { fleet, asked: asked.clone(), rollcall, node_count })
    }

    /// Runs a command after a write, so that the peer can't answer from what it has computed for the revision before.
    async fn cost_of(&self, line: &str) -> Result<f64> {
        let policy = v1::Policy { min_healthy_time_ms: Some(rand::random_range(2..1_000)), ..Default::default() };
        self.rollcall.apply_policy(&group_of(0), PACKAGE, policy).await?;
        let line = line.replace("GROUP", &group_of(ROLLING_NODE)).replace("NODE", &node_name(self.node_count / 2));
        let mut command = Command::new(self.rollcall.cluster.binaries.cli()?);
        command.env_clear().env("XDG_CONFIG_HOME", self.rollcall.run.path());
        command.args(line.split(' ')).args(["--endpoints", &self.asked, "--timeout", "5m"]);
        let clock = CpuClock::start(&self.rollcall, &self.asked)?;
        let output = command.stdin(Stdio::null()).kill_on_drop(true).output().await?;
        // A preview exits with 10 if it would change something.
        let is_answered = matches!(output.status.code(), Some(0 | 10)) && !output.stdout.is_empty();
        let printed = [output.stdout, output.stderr].concat();
        ensure!(
            is_answered,
            "`rollcall {line}` has ended with {}: {:.2000}",
            output.status,
            String::from_utf8_lossy(&printed)
        );
        clock.elapsed_ms()
    }
}

fn group_of(node: usize) -> String {
    format!("bench.g{:04}", node / GROUP_SIZE)
}
