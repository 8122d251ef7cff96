//! The leader's task that calls a schedule's ping after each occurrence that needs nobody. Its server raises the alarm if the
//! call does not come, so a late call must not hide a later night's trouble.
//!
//! CRASH: the call is made before it is logged. The next leader may make it again.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use reqwest::StatusCode;
use rollcall_ident::{ScheduleName, WallTime};
use rollcall_rollout::{ScheduleVerb, State};
use tokio::time::{Instant, sleep};
use tokio_util::task::AbortOnDropHandle;

use super::Secrets;
use super::sender::{FIRST_PAUSE, LONGEST_PAUSE, READ_TIMEOUT};
use crate::consensus::proposals::{RETRY_DELAY, propose};
use crate::consensus::raft::Consensus;
use crate::duties::outbound::{self, Failed, REQUEST_TIMEOUT};
use crate::host::environment::wall_clock;
use crate::host::task::spawn;

/// BOUND: how long after its occurrence a call is tried.
const RETRY_FOR: Duration = Duration::from_hours(1);

/// The only failure with the status 200. No retry helps.
const UNKNOWN_CHECK: &str = "it answers `OK (not found)`, so it has no check with that id";

/// A schedule, and the end of the occurrence whose call is due.
type DuePing = (ScheduleName, WallTime);

/// Runs one task for each call that is due.
pub async fn send_pings(consensus: Consensus) {
    let mut applied = consensus.applied();
    let mut senders = BTreeMap::new();
    loop {
        let due = due_pings(&applied.current().state);
        senders.retain(|ping, _| due.contains(ping));
        for ping in &due {
            senders
                .entry(ping.clone())
                .or_insert_with(|| AbortOnDropHandle::new(spawn(send(consensus.clone(), ping.clone()))));
        }
        if !applied.wait_until(|state| due_pings(state) != due).await {
            return;
        }
    }
}

fn due_pings(state: &State) -> BTreeSet<DuePing> {
    state.schedules().iter().filter_map(|(name, it)| Some((name.clone(), it.ping.as_ref()?.due_since?))).collect()
}

async fn send(consensus: Consensus, (name, due_since): DuePing) {
    let mut problem = Some("no leader could make the call within an hour".to_owned());
    let mut pause = FIRST_PAUSE;
    while is_in_time(due_since, wall_clock()) {
        let failed = call(&consensus, &name, due_since).await.err();
        problem = failed.as_ref().map(ToString::to_string);
        let is_final = failed.is_some_and(|failed| failed.status == Some(StatusCode::OK));
        let Some(problem) = problem.as_ref().filter(|_| !is_final) else { break };
        tracing::warn!(schedule = %name, problem, "the ping has not arrived; retrying");
        sleep(pause).await;
        pause = (pause * 2).min(LONGEST_PAUSE);
    }
    let note = ScheduleVerb::NotePing { due_since, problem }.on(&name);
    while propose(&consensus, note.clone()).await.is_none() {
        sleep(RETRY_DELAY).await;
    }
}

fn is_in_time(due_since: WallTime, now: WallTime) -> bool {
    Duration::from_millis(now.0.abs_diff(due_since.0)) < RETRY_FOR
}

async fn call(consensus: &Consensus, name: &ScheduleName, due_since: WallTime) -> Result<(), Failed> {
    // A deposed leader must not repeat a call of its successor.
    let view = consensus.read(Instant::now() + READ_TIMEOUT).await;
    let state = view.map_err(|_| "the leader has no quorum".to_owned())?.state;
    let ping = state.schedules().get(name).and_then(|schedule| schedule.ping.as_ref());
    let Some(ping) = ping.filter(|ping| ping.due_since == Some(due_since)) else { return Ok(()) };
    let Secrets::Web { destination, .. } =
        Secrets::load(consensus, name.as_str(), ping.url.key, &ping.url.sealed).await?
    else {
        return Err("its URL is not for HTTP".to_owned().into());
    };
    let answer = outbound::send(&destination, REQUEST_TIMEOUT, |client, url| client.get(url)).await?;
    // Healthchecks gives these answers the status 200.
    match outbound::start_of_body(answer).await.trim() {
        "OK (not found)" => Err(Failed { status: Some(StatusCode::OK), ..Failed::from(UNKNOWN_CHECK.to_owned()) }),
        "OK (rate limited)" => Err("it answers `OK (rate limited)`, and has ignored the call".to_owned().into()),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retries_end_after_an_hour() {
        assert!(is_in_time(WallTime(1_000), WallTime(3_600_999)));
        assert!(!is_in_time(WallTime(1_000), WallTime(3_601_000)));
    }
}
