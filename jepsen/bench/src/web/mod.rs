//! Measures the web page and the notifications during rollouts over many simulated nodes.

mod changes;
mod dashboard;
mod events;
mod pages;
mod progress;
mod receiver;
mod views;

use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use tokio::time::sleep;

use crate::fleet::{FIRST, SECOND};
use crate::report::Findings;
use crate::rollout::{NODES, SimulatedGroup};
use crate::row::{Row, number};
use crate::sets::{Placement, apply_budget, start_group};
use changes::Operator;
use dashboard::Dashboard;
use pages::{PAGE_COUNT, Pages};
use progress::Progress;
use receiver::Receiver;

/// The wait before a timed rollout, in which earlier work ends and new pages get all their sections.
const SETTLE_TIME: Duration = Duration::from_secs(2);

/// Messages count for a rollout until this long after its end.
const LATE_MESSAGE_TIME: Duration = Duration::from_secs(10);

/// Runs the benchmark.
pub async fn measure(quick: bool) -> Result<Findings> {
    // The low limit makes the small rollout last for all samples.
    let (nodes, limit) = if quick { (1_000, 5) } else { (NODES, 100) };
    let mut group = start_group(&Placement::shards(nodes)).await?;
    apply_budget(&group, limit, "1").await?;
    group.fleet.expect_pauses();
    let mut rows = sample_first_rollout(&mut group).await.context("the views and the changes")?;
    rows.extend(compare_rollouts(&mut group).await.context("the rollouts with and without pages")?);
    Ok(Findings { rows })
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
    let (_, rows) = tokio::try_join!(group.roll(SECOND, [0, nodes / 2, nodes], |_| Ok(())), sample)?;
    Ok(rows)
}

/// Times two rollouts with open pages between two without, and counts the messages of the first.
///
/// In that order both sides roll once in each direction, and share any slowdown from the growing history.
async fn compare_rollouts(group: &mut SimulatedGroup) -> Result<[Row; 2]> {
    let nodes = group.fleet.count();
    let receiver = Receiver::add_to(&group.rollcall).await?;
    sleep(SETTLE_TIME).await;
    let earlier_messages = receiver.message_count();
    let first = seconds_without_pages(group, FIRST).await?;
    sleep(LATE_MESSAGE_TIME).await;
    let messages = receiver.message_count() - earlier_messages;
    let with = [seconds_with_pages(group, SECOND).await?, seconds_with_pages(group, FIRST).await?];
    let without = [first, seconds_without_pages(group, SECOND).await?];
    let mean = |seconds: &[f64]| seconds.iter().sum::<f64>() / seconds.len() as f64;
    let list = |seconds: &[f64]| seconds.iter().copied().map(number).collect::<Vec<_>>().join(" and ");
    let what = format!("rollout over {nodes} nodes with {PAGE_COUNT} open pages, beside none");
    Ok([
        Row::new("P12.rollout", what, mean(&with), "s").beside(mean(&without)).at_most_times(1.1).note(format!(
            "{} s with, {} s without",
            list(&with),
            list(&without)
        )),
        Row::new("P12.messages", format!("notifications of a rollout over {nodes} nodes"), messages as f64, "messages")
            .between(1.0, 5.0)
            .note(format!(
                "{} in {} rollouts",
                receiver.message_count() - earlier_messages,
                with.len() + without.len()
            )),
    ])
}

async fn seconds_without_pages(group: &mut SimulatedGroup, release: &str) -> Result<f64> {
    let nodes = group.fleet.count();
    sleep(SETTLE_TIME).await;
    let [began, _, ended] = group.roll(release, [0, nodes / 2, nodes], |_| Ok(Instant::now())).await?;
    Ok((ended - began).as_secs_f64())
}

/// Fails unless all pages stay open and get updates.
async fn seconds_with_pages(group: &mut SimulatedGroup, release: &str) -> Result<f64> {
    let nodes = group.fleet.count();
    let dashboards = Dashboard::start_all(&group.rollcall).await?;
    let mut pages = Pages::open(&dashboards, nodes).await?;
    sleep(SETTLE_TIME).await;
    let [(began, at_start), (_, at_half), (ended, at_end)] =
        group.roll(release, [0, nodes / 2, nodes], |_| Ok((Instant::now(), pages.part_counts()))).await?;
    pages.ensure_open()?;
    pages.ensure_updated(&at_start, &at_half, &at_end)?;
    Ok((ended - began).as_secs_f64())
}
