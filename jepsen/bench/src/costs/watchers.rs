//! Times a step of a serial rollout at the leader, without watchers and with each kind of them.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use rollcall_harness::api::channel;
use rollcall_harness::binaries::Binaries;
use rollcall_proto::v1;
use rollcall_proto::v1::rollout_service_client::RolloutServiceClient;
use rollcall_proto::v1::view_service_client::ViewServiceClient;
use tokio::task::JoinSet;
use tokio::time::timeout;
use tonic::Streaming;

use super::Growth;
use super::cpu_clock::CpuClock;
use crate::fleet::PACKAGE;
use crate::rollout::{GROUP, SimulatedGroup};
use crate::row::Row;

const MEMBER_COUNT: usize = 1_000;

/// A measurement ends after this many steps, or after this time.
const WINDOW: (usize, Duration) = (600, Duration::from_secs(8));

/// BOUND: the wait for one step.
const STEP_WITHIN: Duration = Duration::from_secs(120);

#[derive(Debug, Clone, Copy)]
enum Kind {
    /// `RolloutService.Watch` with `changes_only`, as the CLI calls it.
    Changes,
    Whole,
    /// The rollout's view, as the web page watches it.
    View,
}

/// The id, the kind, the number of watchers and the growth of each case.
const CASES: [(&str, Kind, usize, Growth); 5] = [
    ("changes", Kind::Changes, 1, Growth { goal: 2.0, guard: Some(2.0) }),
    ("changes", Kind::Changes, 20, Growth { goal: 5.0, guard: Some(5.0) }),
    ("whole", Kind::Whole, 1, Growth { goal: 2.0, guard: None }),
    ("whole", Kind::Whole, 20, Growth { goal: 5.0, guard: None }),
    ("view", Kind::View, 20, Growth { goal: 5.0, guard: None }),
];

pub async fn measure(binaries: Binaries, quick: bool) -> Result<Vec<Row>> {
    let mut group = WatchedGroup { group: SimulatedGroup::start(binaries, MEMBER_COUNT, "1").await?, version: 1 };
    let mut unwatched = Vec::new();
    let mut watched = vec![Vec::new(); CASES.len()];
    for _ in 0..if quick { 1 } else { 3 } {
        unwatched.push(group.cost_of_step(Kind::Changes, 0).await?);
        for ((_, kind, count, _), costs) in CASES.iter().zip(&mut watched) {
            costs.push(group.cost_of_step(*kind, *count).await?);
        }
    }
    let rows = CASES.iter().zip(&watched).map(|((id, _, count, growth), costs)| {
        let what = format!("a step of {MEMBER_COUNT} members, watchers ({id}): {count}, beside none");
        growth.row(format!("watchers.{id}.{count}"), what, costs, &unwatched)
    });
    Ok(rows.collect())
}

struct WatchedGroup {
    group: SimulatedGroup,
    /// That of the latest rollout's release.
    version: usize,
}

impl WatchedGroup {
    /// Starts a rollout, which replaces the one before. The measurement leaves out the prefetch and the first messages.
    async fn cost_of_step(&mut self, kind: Kind, watcher_count: usize) -> Result<f64> {
        self.version += 1;
        let leader = self.group.rollcall.api.leader_address().await?;
        let SimulatedGroup { fleet, rollcall, .. } = &self.group;
        let release = format!("{PACKAGE}/{}.0.0/20260201000000", self.version);
        let rollout_id =
            rollcall.api.start_rollout(GROUP, &release, &format!("bench-{}", self.version)).await?.rollout_id;
        let mut finished = fleet.watch_finished();
        let earlier_count = *finished.borrow();
        fleet.await_finished(earlier_count + 3, STEP_WITHIN).await?;
        let mut watchers = JoinSet::new();
        for _ in 0..watcher_count {
            self.watch(kind, &leader, &rollout_id, &mut watchers).await?;
        }
        let clock = CpuClock::start(rollcall, &leader)?;
        let first = *finished.borrow();
        let _ = timeout(WINDOW.1, finished.wait_for(|count| *count >= first + WINDOW.0)).await.is_ok();
        let last = *finished.borrow() + 1;
        fleet.await_finished(last, STEP_WITHIN).await?;
        let cost = clock.elapsed_ms()? / (last - first) as f64;
        ensure!(watchers.try_join_next().is_none(), "a watch has ended before its rollout");
        Ok(cost)
    }

    async fn watch(&self, kind: Kind, peer: &str, rollout_id: &str, watchers: &mut JoinSet<()>) -> Result<()> {
        let channel = channel(peer, Some(&self.group.rollcall.admin()?.connector()?))?;
        let rollout_id = rollout_id.to_owned();
        if let Kind::View = kind {
            let query = v1::view_request::Query::Rollout(v1::RolloutQuery { rollout_id, ..Default::default() });
            let request = v1::ViewRequest { query: Some(query), ..Default::default() };
            return read_on(ViewServiceClient::new(channel).watch(request).await?.into_inner(), watchers).await;
        }
        let changes_only = matches!(kind, Kind::Changes);
        let request = v1::WatchRolloutRequest { rollout_id, changes_only, ..Default::default() };
        read_on(RolloutServiceClient::new(channel).watch(request).await?.into_inner(), watchers).await
    }
}

/// Waits for the first message, and reads the others in a task.
async fn read_on<T: Send + 'static>(mut stream: Streaming<T>, watchers: &mut JoinSet<()>) -> Result<()> {
    stream.message().await?.context("a watch has sent nothing")?;
    watchers.spawn(async move { while let Ok(Some(_)) = stream.message().await {} });
    Ok(())
}
