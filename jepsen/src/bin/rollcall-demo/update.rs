//! The default scenario: an update to release 2 under load, with a killed leader and a power cut.

use std::time::Duration;

use anyhow::{Context, Result};
use rollcall_jepsen::check::{Outcome, Verdict, overall};
use rollcall_jepsen::redis::deployment::NODE_COUNT;
use rollcall_jepsen::redis::form;
use rollcall_jepsen::redis::read_back::read_back;
use rollcall_jepsen::report;
use rollcall_jepsen::screen::Tone;
use rollcall_proto::v1::Rollout;

use crate::args::Args;
use crate::demo_cluster::DemoCluster;
use crate::disturb::Disturber;
use crate::idle;
use crate::judge::{self, Evidence};
use crate::progress::{self, Printer};

/// BOUND: the rollout with both faults in it.
const ENDS_WITHIN: Duration = Duration::from_secs(150);

/// Runs the scenario and checks it.
pub async fn play(args: &Args, cluster: &mut DemoCluster) -> Result<Vec<Verdict>> {
    cluster.bring_up_release_one(Duration::from_secs(60)).await?;
    cluster.screen.heading("Release 2, under load");
    let load = cluster.start_load().await?;
    let begun_at = cluster.clock.now();
    let target = cluster.redis.releases.second.clone();
    let rollout_id = cluster.promote(&target).await?;
    let mut disturber = Disturber::default();
    let rollout = follow(args, cluster, &rollout_id, &mut disturber).await?;
    form::wait_until_healthy(&cluster.redis.seen, NODE_COUNT).await?;
    let ended_at = cluster.clock.now();
    load.stop().await;

    cluster.screen.say("the writers stop; every write of the run is read back");
    let writes = cluster.redis.ledger.writes();
    let read_back = read_back(&cluster.redis.topology, &writes).await?;
    cluster.rollcall.show(&["rollout", "status", &rollout_id]).await?;

    let evidence = Evidence { begun_at, ended_at, target, rollout, writes, read_back, disturber };
    let verdicts = judge::update(cluster, &evidence, !args.no_faults);
    show(cluster, &evidence, &verdicts);
    if args.idle {
        idle::watch(cluster).await?;
    }
    Ok(verdicts)
}

/// Follows the rollout, injects the faults, and restarts the killed processes.
async fn follow(
    args: &Args,
    cluster: &mut DemoCluster,
    rollout_id: &str,
    disturber: &mut Disturber,
) -> Result<Rollout> {
    let mut printer = Printer::default();
    let mut watch = cluster.api.watch(rollout_id);
    let deadline = tokio::time::Instant::now() + ENDS_WITHIN;
    loop {
        let next_return = disturber.next_return().unwrap_or(deadline);
        tokio::select! {
            state = tokio::time::timeout_at(deadline, watch.next()) => {
                let state = state.with_context(|| format!("{rollout_id} has not ended after {ENDS_WITHIN:?}"))?;
                let rollout = state.and_then(|state| state.rollout).context("the watch ended too early")?;
                printer.print(cluster, &rollout);
                if progress::is_at_rest(&rollout) && disturber.next_return().is_none() {
                    cluster.screen.live("");
                    progress::ensure_succeeded(&rollout)?;
                    return Ok(rollout);
                }
                if !args.no_faults {
                    disturber.look(cluster, &rollout).await?;
                }
            }
            () = tokio::time::sleep_until(next_return) => disturber.bring_back(cluster)?,
        }
        cluster.processes.ensure_alive()?;
    }
}

fn show(cluster: &DemoCluster, evidence: &Evidence, verdicts: &[Verdict]) {
    let terminal = cluster.screen.is_terminal();
    let rows = report::step_rows(&evidence.rollout);
    cluster.screen.heading("Steps");
    cluster.screen.raw(&report::steps_table(&rows, |node| judge::note(cluster, evidence, node), terminal));
    cluster.screen.heading("Measured");
    let facts = judge::facts(cluster, evidence);
    cluster.screen.raw(&report::facts_table(&facts, terminal));
    conclude(cluster, verdicts);
}

/// Prints the verdicts and the overall result.
pub fn conclude(cluster: &DemoCluster, verdicts: &[Verdict]) {
    cluster.screen.heading("Promises");
    cluster.screen.raw(&report::verdicts_table(verdicts, cluster.screen.is_terminal()));
    let last = match overall(verdicts) {
        Outcome::Held => cluster.screen.tint(Tone::Green, "Every promise held."),
        Outcome::Unknown => cluster.screen.tint(Tone::Yellow, "There is not enough evidence."),
        Outcome::Violated => cluster.screen.tint(Tone::Red, "A promise was broken."),
    };
    cluster.screen.raw(&format!("\n{last}"));
}
