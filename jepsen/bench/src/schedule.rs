//! Measures how much a few machines in trouble delay an occurrence of a schedule.

use std::collections::BTreeSet;
use std::time::{Duration, Instant, SystemTime};

use anyhow::{Context, Result, bail, ensure};
use rollcall_proto::v1;
use tokio::time::{sleep, timeout};

use crate::fleet::{Fleet, Instruction, PACKAGE, Trouble, node_name};
use crate::limit::Limit::{AtMost, AtMostTimes};
use crate::report::Findings;
use crate::rollcall::Rollcall;
use crate::rollout::limits;
use crate::row::Figure;

const GROUP: &str = "bench.schedule";
const NAME: &str = "nightly";
const PARALLEL: u32 = 50;

const TROUBLED_COUNT: usize = 20;
const TROUBLES: [Trouble; 5] =
    [Trouble::Away, Trouble::FullDisk, Trouble::SlowRefresh, Trouble::SlowDownload, Trouble::NeverReady];

/// BOUND: the window, and each wait within it.
const WINDOW: Duration = Duration::from_mins(20);

const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// The size and the times of a run.
#[derive(Clone, Copy)]
struct Scale {
    machine_count: usize,
    soak_ms: u64,
    /// How long one machine may hold up the others. It is a quarter of `progress_deadline`, and at most a minute.
    short_limit_ms: u64,
}

/// The default soak and limit.
const FULL: Scale = Scale { machine_count: 1_000, soak_ms: 10_000, short_limit_ms: 60_000 };
const QUICK: Scale = Scale { machine_count: 200, soak_ms: 1_000, short_limit_ms: 6_000 };

/// Runs the benchmark.
pub async fn measure(quick: bool) -> Result<Findings> {
    let scale = if quick { QUICK } else { FULL };
    let short_limit = Duration::from_millis(scale.short_limit_ms);

    let calm = Site::start(scale, |_| None).await?;
    let calm_s = calm.patch().await?.as_secs_f64();
    let entry_count = calm.count_entries_after_the_result(short_limit).await?;
    drop(calm);

    let spacing = scale.machine_count / TROUBLED_COUNT;
    let trouble_of =
        |number: usize| number.is_multiple_of(spacing).then(|| TROUBLES[number / spacing % TROUBLES.len()]);
    let troubled_s = Site::start(scale, trouble_of).await?.patch().await?.as_secs_f64();

    let what = format!(
        "occurrence over {} machines with {TROUBLED_COUNT} in trouble, less {short_limit:?}, beside none",
        scale.machine_count
    );
    let time = Figure::new("schedule.time", what, troubled_s - short_limit.as_secs_f64(), "s")
        .beside(calm_s)
        .note(format!("{troubled_s:.1} s in all"));
    // The fixed waits are most of a quick run.
    let time = if quick { time } else { time.goal(AtMostTimes(1.1)) };
    let what = format!("entries in {short_limit:?} after an occurrence");
    let idle = Figure::new("schedule.idle", what, entry_count as f64, "entries");
    Ok(Findings { rows: vec![time.advise(AtMostTimes(1.15)), idle.require(AtMost(0.0))] })
}

/// A cluster with a schedule, and one group whose budget has room for the trouble and for all turns.
struct Site {
    fleet: Fleet,
    rollcall: Rollcall,
    untroubled: BTreeSet<String>,
}

impl Site {
    async fn start(scale: Scale, trouble_of: impl Fn(usize) -> Option<Trouble>) -> Result<Self> {
        let rollcall = Rollcall::start().await?;
        let policy = v1::Policy {
            min_healthy_time_ms: Some(scale.soak_ms),
            healthy_deadline_ms: Some(3 * scale.short_limit_ms),
            progress_deadline_ms: Some(4 * scale.short_limit_ms),
            ..limits(2 * PARALLEL)
        };
        rollcall.apply_policy(GROUP, PACKAGE, policy).await?;
        set_schedule(&rollcall).await?;
        let fleet = rollcall.start_fleet(scale.machine_count, GROUP).await?;
        let numbers = || 0..scale.machine_count;
        numbers().for_each(|number| fleet.order(number, Instruction::TakePatches(trouble_of(number))));
        fleet.report_all("").await?;
        fleet.ensure_nothing_refused()?;
        numbers().filter(|number| trouble_of(*number) == Some(Trouble::Away)).for_each(|number| fleet.stop(number));
        let untroubled = numbers().filter(|number| trouble_of(*number).is_none()).map(node_name).collect();
        Ok(Self { fleet, rollcall, untroubled })
    }

    /// The time from `schedule start` until exactly the machines without trouble have succeeded.
    async fn patch(&self) -> Result<Duration> {
        let began = Instant::now();
        self.rollcall.schedules()?.start(v1::ScheduleRequest { name: NAME.to_owned(), options: None }).await?;
        let id = self.await_occurrence(|occurrence| !occurrence.rollout_id.is_empty()).await?.rollout_id;
        // Reading all steps would slow the peers down, so it begins after the last installation.
        let installed = self.fleet.await_finished(self.untroubled.len(), WINDOW).await;
        while installed.is_ok() && began.elapsed() < WINDOW {
            let steps = self.rollcall.api.rollout("", &id).await?.rollout.unwrap_or_default().steps;
            let succeeded = steps.into_iter().filter(|step| step.phase() == v1::Phase::Succeeded);
            if succeeded.map(|step| step.node_name).collect::<BTreeSet<_>>() == self.untroubled {
                return Ok(began.elapsed());
            }
            sleep(POLL_INTERVAL).await;
        }
        bail!("{id} has not patched the machines without trouble\n{}", self.rollcall.api.explain(&id).await?)
    }

    async fn count_entries_after_the_result(&self, within: Duration) -> Result<u64> {
        let result = self.await_occurrence(|occurrence| occurrence.ended_at.is_some()).await?;
        ensure!(result.status == "complete", "the schedule {}", result.summary);
        // The reports that are on their way still enter the log.
        self.fleet.report_all("").await?;
        let before = self.list().await?.revision;
        sleep(within).await;
        Ok(self.list().await?.revision - before)
    }

    async fn await_occurrence(&self, is_awaited: fn(&v1::Occurrence) -> bool) -> Result<v1::Occurrence> {
        let found = async {
            loop {
                let schedules = self.list().await?.schedules.into_iter();
                if let Some(occurrence) = schedules.flat_map(|schedule| schedule.occurrences).find(is_awaited) {
                    return anyhow::Ok(occurrence);
                }
                sleep(POLL_INTERVAL).await;
            }
        };
        timeout(WINDOW, found).await.context("the occurrence does not go on")?
    }

    async fn list(&self) -> Result<v1::ListSchedulesResponse> {
        Ok(self.rollcall.schedules()?.list(v1::ListSchedulesRequest::default()).await?.into_inner())
    }
}

/// Its window opens half a day from now, so that only `schedule start` begins an occurrence.
async fn set_schedule(rollcall: &Rollcall) -> Result<()> {
    let hour = (SystemTime::UNIX_EPOCH.elapsed()?.as_secs() / 3_600 + 12) % 24;
    let length_ms = WINDOW.as_secs() * 1_000;
    let window = Some(v1::Window { start_time: format!("{hour:02}:00"), length_ms, ..Default::default() });
    let spec = Some(v1::ScheduleSpec { window, parallel: PARALLEL, ..Default::default() });
    rollcall.schedules()?.set(v1::SetScheduleRequest { name: NAME.to_owned(), spec, ..Default::default() }).await?;
    Ok(())
}
