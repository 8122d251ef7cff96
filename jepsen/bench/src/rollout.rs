//! Measures the step throughput of a rollout over many simulated nodes.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use rollcall_harness::binaries::Binaries;
use rollcall_proto::v1;

use crate::builds::Builds;
use crate::comparison::Ratio;
use crate::fleet::{FIRST, Fleet, PACKAGE, SECOND};
use crate::limit::Limit::{AtLeast, AtLeastTimes};
use crate::report::Findings;
use crate::rollcall::{Mode, Rollcall};
use crate::row::{Figure, Row};
use crate::times::median;

pub const GROUP: &str = "bench.rollout";
pub const NODES: usize = 10_000;

/// BOUND: timeout of the rollout.
const ENDS_WITHIN: Duration = Duration::from_secs(120);

/// How often each build runs when two are compared. One rollout can differ from the next by a quarter.
const PAIRS: usize = 5;

/// Runs the benchmark.
pub async fn measure(builds: &Builds, quick: bool) -> Result<Findings> {
    let nodes = if quick { 1_000 } else { NODES };
    let what = format!("rollout over {nodes} simulated nodes");
    let rates = builds.alternate(PAIRS, |binaries| steps_per_second(binaries, nodes)).await?;
    let compared = rates.compare("P6", "the same", "steps/s", Ratio::AtLeast(0.5));
    let figure = Figure::new("P6.steps", what, median(rates.ours), "steps/s");
    let mut rows = vec![figure.goal(AtLeast(1_000.0)).advise(AtLeast(550.0))];
    rows.extend(compared.map(|row| Row { figure: row.figure.goal(AtLeastTimes(0.95)), ..row }));
    Ok(Findings { rows })
}

/// Starts a fleet, and rolls it once.
async fn steps_per_second(binaries: Binaries, nodes: usize) -> Result<f64> {
    let rolled = async {
        let mut group = SimulatedGroup::start(binaries, nodes, "10%").await?;
        group.roll(SECOND, [0, nodes], Instant::now).await
    };
    let [began, ended] = rolled.await.with_context(|| format!("a rollout over {nodes} nodes"))?;
    Ok(nodes as f64 / (ended - began).as_secs_f64())
}

/// A cluster with one group of simulated nodes.
pub struct SimulatedGroup {
    pub fleet: Fleet,
    pub rollcall: Rollcall,
    rollout_count: usize,
}

impl SimulatedGroup {
    /// Starts the peers and the nodes. `limit` is the group's `max_parallel` and `max_unavailable`.
    pub async fn start(binaries: Binaries, nodes: usize, limit: &str) -> Result<Self> {
        let rollcall = Rollcall::start_with(binaries, Mode::Secure).await?;
        rollcall.apply_policy(GROUP, PACKAGE, v1::Policy { min_healthy_time_ms: Some(1), ..limits(limit) }).await?;
        Ok(Self { fleet: rollcall.start_fleet(nodes, GROUP).await?, rollcall, rollout_count: 0 })
    }

    /// Rolls to a release, and calls `read` when each of `step_counts` steps have finished. The first count is 0, and
    /// the last is the number of nodes.
    pub async fn roll<T, const N: usize>(
        &mut self,
        release: &str,
        step_counts: [usize; N],
        read: impl Fn() -> T,
    ) -> Result<[T; N]> {
        let earlier_steps = self.fleet.count() * self.rollout_count;
        self.rollout_count += 1;
        let mut readings = vec![read()];
        let mut revision = 0;
        self.rollcall.api.start_rollout(GROUP, release, &format!("bench-{}", self.rollout_count)).await?;
        for count in &step_counts[1..] {
            revision = match self.fleet.await_finished(earlier_steps + count, ENDS_WITHIN).await {
                Ok(revision) => revision,
                Err(error) => bail!("{error}\n{}", describe_stall(&mut self.rollcall).await?),
            };
            readings.push(read());
        }
        self.fleet.ensure_nothing_refused()?;
        await_success(&self.rollcall, revision).await?;
        readings.try_into().ok().context("there is one reading for each count")
    }
}

/// A policy that sets `max_parallel` and `max_unavailable` to `limit`.
pub fn limits(limit: impl ToString) -> v1::Policy {
    v1::Policy { max_parallel: Some(limit.to_string()), max_unavailable: Some(limit.to_string()), ..Default::default() }
}

/// Says why the rollout has not ended, and keeps the peers' logs.
async fn describe_stall(rollcall: &mut Rollcall) -> Result<String> {
    rollcall.run.keep();
    let causes = rollcall.api.explain(GROUP).await?;
    let mut counts = BTreeMap::<String, usize>::new();
    for event in rollcall.events_since(0).await?.0 {
        *counts.entry(event.kind).or_default() += 1;
    }
    Ok(format!("{causes}events: {counts:?}\nthe logs are in {}", rollcall.run.path().display()))
}

/// Waits for the `rollout_ended` event, at or after the last step's revision, and checks that it reports success.
async fn await_success(rollcall: &Rollcall, last_step: u64) -> Result<()> {
    let deadline = Instant::now() + ENDS_WITHIN;
    let mut since = last_step - 1;
    while Instant::now() < deadline {
        let (events, until) = rollcall.events_since(since).await?;
        if let Some(end) = events.iter().find(|event| event.kind == "rollout_ended") {
            return if end.message.ends_with("succeeded") { Ok(()) } else { bail!("{}", end.message) };
        }
        since = until;
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    bail!("all steps from {FIRST} are finished, and the rollout hasn't succeeded")
}
