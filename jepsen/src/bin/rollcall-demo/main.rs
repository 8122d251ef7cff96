//! The demo: updates a six-node Redis Cluster under load, while killing a peer and a node.
//!
//! Ends with exit code 0 only if every promise held: see [`update`] and [`failing`].

mod args;
mod demo_cluster;
mod disturb;
mod failing;
mod idle;
mod judge;
mod progress;
mod update;

use std::process::ExitCode;

use anyhow::{Result, bail};
use clap::Parser;
use rollcall_jepsen::check::{Outcome, Verdict, overall};
use rollcall_jepsen::interrupt::interrupted;

use args::Args;
use demo_cluster::DemoCluster;

#[tokio::main]
async fn main() -> ExitCode {
    let args = Args::parse();
    match run(&args).await {
        Ok(Outcome::Held) => ExitCode::SUCCESS,
        Ok(Outcome::Violated) => ExitCode::from(1),
        Ok(Outcome::Unknown) => ExitCode::from(2),
        Err(error) => {
            eprintln!("\nThe demo failed: {error:#}");
            ExitCode::from(3)
        }
    }
}

/// Dropping the cluster stops all processes, also after an error or an interrupt.
async fn run(args: &Args) -> Result<Outcome> {
    let mut cluster = DemoCluster::set(args).await?;
    let outcome = tokio::select! {
        verdicts = play(args, &mut cluster) => verdicts.map(|verdicts| overall(&verdicts)),
        () = interrupted() => bail!("interrupted"),
    };
    if args.keep || !matches!(outcome, Ok(Outcome::Held)) {
        cluster.keep();
    }
    outcome
}

async fn play(args: &Args, cluster: &mut DemoCluster) -> Result<Vec<Verdict>> {
    if args.failing_release { failing::play(cluster).await } else { update::play(args, cluster).await }
}
