//! The check before a turn that can't leave a part of its work out: a step of a rollout, or a run with a restart.

use std::time::Duration;

use rollcall_ident::{Accepted, Risk, RolloutId};
use rollcall_packages::RunningJob;
use tokio::time::{Instant, sleep};

use super::{Findings, FoundRisk, LIMIT, Search, Topic, state_of};
use crate::host::systemd::is_running;
use crate::tools::package_worker::{Question, ask};

/// BOUND: how long a reboot waits for the jobs that are at work, before they count as a risk. Most end in seconds.
const JOB_PATIENCE: Duration = Duration::from_secs(60);
const JOB_INTERVAL: Duration = Duration::from_millis(500);

/// What a turn does that a risk may forbid.
#[derive(Debug, Default)]
pub(crate) struct Disturbance {
    pub reboots: bool,
    /// The units that it restarts.
    pub units: Vec<String>,
    /// The packages that it updates.
    pub packages: Vec<String>,
}

impl Disturbance {
    fn meets(&self, risk: &FoundRisk) -> bool {
        self.reboots
            || risk.units.iter().any(|unit| self.units.contains(unit))
            || risk.packages.iter().any(|package| self.packages.contains(package))
    }

    /// Whether the answer could have a risk that it meets.
    fn depends_on(&self, topic: &Topic) -> bool {
        match topic {
            _ if self.reboots => true,
            Topic::Config(unit) | Topic::Database(unit) => !self.packages.is_empty() || self.units.contains(&unit.name),
            Topic::Cluster(_) | Topic::Guests => true,
            Topic::Autostart(_) | Topic::Containers | Topic::NextBoot => false,
        }
    }
}

impl Search {
    /// Why the turn of `rollout` must not go on, with the remedy.
    pub async fn refusal(self, turn: Disturbance, accepted: &Accepted, rollout: RolloutId) -> Option<String> {
        if !turn.reboots && turn.units.is_empty() {
            return None;
        }
        let turn = Disturbance { units: real_names(&turn.units).await, ..turn };
        let is_wanted = |topic: &Topic| turn.depends_on(topic) && !accepted.has_risk(topic.risk().name());
        let Findings { mut risks, unknown } = self.find_among(is_wanted, None).await;
        risks.retain(|risk| turn.meets(risk));
        if risks.is_empty() && unknown.is_empty() && turn.reboots && !accepted.has_risk(Risk::RunningJob.name()) {
            match await_short_jobs().await {
                Ok(jobs) => risks = jobs,
                Err(why) => return Some(why),
            }
        }
        let Some((first, others)) = risks.split_first() else {
            return unknown.first().map(|unknown| format!("can't tell the risks of {unknown}"));
        };
        let consequence = if turn.reboots { "the machine does not reboot" } else { "nothing restarts" };
        let text = first.in_words(consequence, Some(&format!("rollcall rollout retry {rollout}")));
        let others = Vec::from_iter(others.iter().map(|risk| format!("{} ({})", risk.kind, risk.subject)));
        Some(if others.is_empty() { text } else { format!("{text}. Further risks: {}", others.join(", ")) })
    }
}

/// A risk for each job of a timer or of cron that is at work.
///
/// # Errors
/// They are unknown.
pub(crate) async fn running_jobs() -> Result<Vec<FoundRisk>, String> {
    jobs_after(Duration::ZERO).await
}

/// Like [`running_jobs`], for those that don't end soon. Jobs that begin meanwhile don't count.
///
/// # Errors
/// They are unknown.
pub(crate) async fn await_short_jobs() -> Result<Vec<FoundRisk>, String> {
    jobs_after(JOB_PATIENCE).await
}

async fn jobs_after(patience: Duration) -> Result<Vec<FoundRisk>, String> {
    if !is_running() {
        return Ok(Vec::new());
    }
    let deadline = Instant::now() + patience;
    let jobs = ask::<Vec<RunningJob>>(Question::Jobs, LIMIT).await;
    let mut jobs = jobs.map_err(|why| format!("can't tell the risks of its running jobs ({why})"))?;
    while !jobs.is_empty() && Instant::now() < deadline {
        sleep(JOB_INTERVAL).await;
        jobs.retain(RunningJob::is_at_work);
    }
    let risk_of = |RunningJob { name, .. }: &RunningJob| {
        FoundRisk::new(Risk::RunningJob, name, format!("the job {name} is at work"), "let it end".to_owned())
    };
    Ok(jobs.iter().map(risk_of).collect())
}

/// The units' names with aliases resolved, as far as systemd answers.
pub(crate) async fn real_names(units: &[String]) -> Vec<String> {
    let mut names = Vec::new();
    for unit in units {
        names.push(state_of(unit).await.map_or_else(|_| unit.clone(), |state| state.id));
    }
    names
}
