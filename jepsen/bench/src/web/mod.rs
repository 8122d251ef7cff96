//! Measures the web page and the notifications during rollouts over many simulated nodes.

mod changes;
mod dashboard;
mod events;
mod pages;
mod progress;
mod receiver;
mod views;

use std::time::Duration;

use anyhow::{Context, Result};
use rollcall_harness::binaries::Binaries;
use rollcall_proto::v1;
use tokio::time::sleep;

use crate::builds::{Builds, SIZE_PAIRS};
use crate::fleet::{FIRST, Instruction, PACKAGE, SECOND};
use crate::limit::Limit::Between;
use crate::report::Findings;
use crate::rollout::{GROUP, NODES, SimulatedGroup, limits};
use crate::row::{Figure, Row};
use changes::Operator;
use dashboard::Dashboard;
use pages::Pages;
use progress::Progress;
use receiver::Receiver;

/// The wait before the second rollout, in which earlier work ends and new pages get all their sections.
const SETTLE_TIME: Duration = Duration::from_secs(2);

/// Messages count for a rollout until this long after its end.
const LATE_MESSAGE_TIME: Duration = Duration::from_secs(10);

/// Runs the benchmark.
pub async fn measure(builds: &Builds, quick: bool) -> Result<Findings> {
    let rounds = builds.alternate(SIZE_PAIRS, |binaries| measure_once(binaries, quick)).await?;
    Ok(Findings { rows: rounds.rows_comparing(&["P12.size"])? })
}

async fn measure_once(binaries: Binaries, quick: bool) -> Result<Vec<Row>> {
    // The low limit makes the small rollout last for all samples.
    let (nodes, limit) = if quick { (1_000, 5) } else { (NODES, 100) };
    let mut group = start_in_sets(binaries, nodes, limit).await?;
    group.fleet.expect_pauses();
    let mut rows = sample_first_rollout(&mut group).await.context("the views and the changes")?;
    rows.push(count_messages(&mut group).await.context("the rollout with a receiver")?);
    Ok(rows)
}

/// Starts a group in sets of three, with `limit` for the group and one member for each set.
///
/// Neighbours in the order share a set, so most steps that come next are blocked.
async fn start_in_sets(binaries: Binaries, nodes: usize, limit: usize) -> Result<SimulatedGroup> {
    let group = SimulatedGroup::start(binaries, nodes, "1").await?;
    for number in 0..nodes {
        group.fleet.order(number, Instruction::JoinSets(vec![format!("orders-{}", number / 3)]));
    }
    group.fleet.report_all("").await?;
    let policy = v1::Policy { max_unavailable_per_set: Some("1".to_owned()), ..limits(limit) };
    group.rollcall.apply_policy(GROUP, PACKAGE, policy).await?;
    Ok(group)
}

/// Measures the views, and then the changes, during the fleet's first rollout.
async fn sample_first_rollout(group: &mut SimulatedGroup) -> Result<Vec<Row>> {
    let nodes = group.fleet.count();
    let dashboards = Dashboard::start_all(&group.rollcall).await?;
    let (mut operator, mut progress) = (Operator::new(&group.rollcall)?, Progress::of(&group.fleet));
    let sample = async {
        progress.advance().await?;
        let mut rows = views::measure(&dashboards[0], nodes).await?;
        progress.ensure_unfinished()?;
        let mut pages = Pages::open(&dashboards, nodes).await?;
        rows.push(operator.measure_changes(&mut pages, &mut progress).await?);
        Ok(rows)
    };
    let (_, rows) = tokio::try_join!(group.roll(SECOND, [0, nodes / 2, nodes], || ()), sample)?;
    Ok(rows)
}

/// Counts the messages of one more rollout. Fails unless all pages stay open and get updates meanwhile.
async fn count_messages(group: &mut SimulatedGroup) -> Result<Row> {
    let nodes = group.fleet.count();
    let receiver = Receiver::add_to(&group.rollcall).await?;
    let dashboards = Dashboard::start_all(&group.rollcall).await?;
    let mut pages = Pages::open(&dashboards, nodes).await?;
    sleep(SETTLE_TIME).await;
    let earlier_messages = receiver.message_count();
    let [at_start, at_half, at_end] = group.roll(FIRST, [0, nodes / 2, nodes], || pages.part_counts()).await?;
    pages.ensure_open()?;
    pages.ensure_updated(&at_start, &at_half, &at_end)?;
    sleep(LATE_MESSAGE_TIME).await;
    let messages = receiver.message_count() - earlier_messages;
    let what = format!("notifications of a rollout over {nodes} nodes");
    Ok(Figure::new("P12.messages", what, messages as f64, "messages").require(Between(1.0, 5.0)))
}
