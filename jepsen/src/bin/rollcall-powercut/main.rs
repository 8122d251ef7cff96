//! Cuts the power of each node and each peer during a rollout, and checks the result.
//!
//! The programs run on nine machines made of Linux namespaces. Each has its own boot id and a disk that loses unsynced
//! data. A Redis Cluster is updated under load. The node being updated loses power at phase boundaries chosen by a
//! seed, and three nodes reboot in their install hook. The exit code is 0 only if every promise held.

mod args;
mod cutter;
mod judge;
mod plan;
mod power_cut_cluster;

use std::process::ExitCode;

use anyhow::{Result, anyhow};
use clap::Parser;
use rollcall_jepsen::check::{Outcome, Verdict, overall};
use rollcall_jepsen::interrupt::interrupted;
use rollcall_jepsen::power::{apart, first, network};
use rollcall_jepsen::redis::deployment::{GROUP, NODE_COUNT, PEER_COUNT, node_names};
use rollcall_jepsen::redis::form;
use rollcall_jepsen::redis::read_back::read_back;
use rollcall_jepsen::report;
use rollcall_jepsen::screen::Tone;

use args::{Args, Part};
use cutter::Cutter;
use judge::Evidence;
use plan::Plan;
use power_cut_cluster::PowerCutCluster;

fn main() -> ExitCode {
    let args = Args::parse();
    let outcome = match &args.part {
        Some(Part::FirstProcess(machine)) => first::first_process(machine).map(|()| Outcome::Held),
        Some(Part::Reboot) => first::reboot().map(|()| Outcome::Held),
        None => run_apart(&args),
    };
    match outcome {
        Ok(Outcome::Held) => ExitCode::SUCCESS,
        Ok(Outcome::Violated) => ExitCode::from(1),
        Ok(Outcome::Unknown) => ExitCode::from(2),
        Err(error) => {
            eprintln!("\nThe run failed: {error:#}");
            ExitCode::from(3)
        }
    }
}

fn run_apart(args: &Args) -> Result<Outcome> {
    apart::live_apart()?;
    network::set_up()?;
    tokio::runtime::Runtime::new()?.block_on(run(args))
}

/// Dropping the cluster stops all machines, also after an error or an interrupt.
async fn run(args: &Args) -> Result<Outcome> {
    let seed = args.seed.unwrap_or_else(|| u64::from(rand::random::<u16>()));
    let plan = Plan::draw(seed, &node_names(), PEER_COUNT, (!args.full).then_some(args.sample));
    let mut cluster = PowerCutCluster::lay_out(args, &plan.rebooting).await?;
    cluster.screen.say(&format!("seed {seed}: {} cuts of nodes, {} of peers", plan.nodes.len(), plan.peers.len()));
    let outcome = tokio::select! {
        verdicts = play(&mut cluster, &plan) => verdicts.map(|verdicts| conclude(&cluster, &verdicts, seed)),
        () = interrupted() => Err(anyhow!("interrupted")),
    };
    if args.keep || !matches!(outcome, Ok(Outcome::Held)) {
        cluster.keep();
    }
    outcome
}

async fn play(cluster: &mut PowerCutCluster, plan: &Plan) -> Result<Vec<Verdict>> {
    cluster.start().await?;
    let first = cluster.redis.releases.first.clone();
    let nothing = Plan { nodes: Default::default(), peers: Default::default(), rebooting: Default::default() };
    let rollout_id = cluster.api.start_rollout(GROUP, &first, "powercut-first").await?.rollout_id;
    let installed = Cutter::new(&nothing, &rollout_id).follow(cluster).await?;
    cutter::ensure_succeeded(&installed)?;
    cluster.redis.form(&cluster.api).await?;
    cluster.screen.say("the Redis Cluster is healthy: 3 primaries, 3 replicas, each sampled every 50 ms");

    cluster.screen.heading("Release 2, under load");
    let load = cluster.redis.start_load().await?;
    cluster.screen.say("six clients write; a write counts once it is synced and a replica has it (WAIT 1)");
    let begun_at = cluster.clock.now();
    let second = cluster.redis.releases.second.clone();
    let rollout_id = cluster.api.start_rollout(GROUP, &second, "powercut-second").await?.rollout_id;
    let mut cutter = Cutter::new(plan, &rollout_id);
    let rollout = cutter.follow(cluster).await?;
    cutter::ensure_succeeded(&rollout)?;
    form::wait_until_healthy(&cluster.redis.seen, NODE_COUNT).await?;
    load.stop().await;

    let writes = cluster.redis.ledger.writes();
    let read_back = read_back(&cluster.redis.topology, &writes).await?;
    let evidence = Evidence { begun_at, rollout, writes, read_back, plan, done: cutter.done };
    judge::judge(cluster, &evidence)
}

fn conclude(cluster: &PowerCutCluster, verdicts: &[Verdict], seed: u64) -> Outcome {
    cluster.screen.heading("Promises");
    cluster.screen.raw(&report::verdicts_table(verdicts, cluster.screen.is_terminal()));
    let outcome = overall(verdicts);
    let last = match outcome {
        Outcome::Held => cluster.screen.tint(Tone::Green, "Every promise held."),
        Outcome::Unknown => cluster.screen.tint(Tone::Yellow, &format!("There is not enough evidence (seed {seed}).")),
        Outcome::Violated => cluster.screen.tint(Tone::Red, &format!("A promise was broken (seed {seed}).")),
    };
    cluster.screen.raw(&format!("\n{last}"));
    outcome
}
