//! Cuts the power of each node and each peer during a rollout, and checks the result.
//!
//! The programs run on nine machines made of Linux namespaces. Each has its own boot id and a disk that loses unsynced
//! data. A Redis Cluster is updated under load. The node being updated loses power at phase boundaries chosen by a
//! seed, and three nodes reboot in their install hook. The exit code is 0 only if every promise held.

mod args;
mod cutter;
mod judge;
mod plan;
mod site;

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
use site::Site;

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

/// Dropping the site stops all machines, also after an error or an interrupt.
async fn run(args: &Args) -> Result<Outcome> {
    let seed = args.seed.unwrap_or_else(|| u64::from(rand::random::<u16>()));
    let plan = Plan::draw(seed, &node_names(), PEER_COUNT, (!args.full).then_some(args.sample));
    let mut site = Site::lay_out(args, &plan.rebooting).await?;
    site.screen.say(&format!("seed {seed}: {} cuts of nodes, {} of peers", plan.nodes.len(), plan.peers.len()));
    let outcome = tokio::select! {
        verdicts = play(&mut site, &plan) => verdicts.map(|verdicts| conclude(&site, &verdicts, seed)),
        () = interrupted() => Err(anyhow!("interrupted")),
    };
    if args.keep || !matches!(outcome, Ok(Outcome::Held)) {
        site.keep();
    }
    outcome
}

async fn play(site: &mut Site, plan: &Plan) -> Result<Vec<Verdict>> {
    site.start().await?;
    let first = site.redis.releases.first.clone();
    let nothing = Plan { nodes: Default::default(), peers: Default::default(), rebooting: Default::default() };
    let rollout_id = site.api.start_rollout(GROUP, &first, "powercut-first").await?.rollout_id;
    let installed = Cutter::new(&nothing, &rollout_id).follow(site).await?;
    cutter::ensure_succeeded(&installed)?;
    site.redis.form(&site.api).await?;
    site.screen.say("the Redis Cluster is healthy: 3 primaries, 3 replicas, each sampled every 50 ms");

    site.screen.heading("Release 2, under load");
    let load = site.redis.start_load().await?;
    site.screen.say("six clients write; a write counts once it is synced and a replica has it (WAIT 1)");
    let begun_at = site.clock.now();
    let second = site.redis.releases.second.clone();
    let rollout_id = site.api.start_rollout(GROUP, &second, "powercut-second").await?.rollout_id;
    let mut cutter = Cutter::new(plan, &rollout_id);
    let rollout = cutter.follow(site).await?;
    cutter::ensure_succeeded(&rollout)?;
    form::wait_until_healthy(&site.redis.seen, NODE_COUNT).await?;
    load.stop().await;

    let writes = site.redis.ledger.writes();
    let read_back = read_back(&site.redis.topology, &writes).await?;
    let evidence = Evidence { begun_at, rollout, writes, read_back, plan, done: cutter.done };
    judge::judge(site, &evidence)
}

fn conclude(site: &Site, verdicts: &[Verdict], seed: u64) -> Outcome {
    site.screen.heading("Promises");
    site.screen.raw(&report::verdicts_table(verdicts, site.screen.is_terminal()));
    let outcome = overall(verdicts);
    let last = match outcome {
        Outcome::Held => site.screen.tint(Tone::Green, "Every promise held."),
        Outcome::Unknown => site.screen.tint(Tone::Yellow, &format!("There is not enough evidence (seed {seed}).")),
        Outcome::Violated => site.screen.tint(Tone::Red, &format!("A promise was broken (seed {seed}).")),
    };
    site.screen.raw(&format!("\n{last}"));
    outcome
}
