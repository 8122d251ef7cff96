//! Lets the cluster start a night's patch. A run is too short for a day, so each night moves the schedule's window.

use std::time::Duration;

use rollcall_ident::RolloutId;
use rollcall_proto::v1;
use rollcall_proto::v1::schedule_service_client::ScheduleServiceClient;
use tokio::time::sleep;

use super::nights::REPORT_MS;
use super::{Operator, POLL_INTERVAL};
use crate::judge::Violation;
use crate::machines::EPOCH_MS;
use crate::nights::Night;

const NAME: &str = "nightly";
const MINUTE_MS: u64 = 60_000;

/// BOUND: the time that setting the schedule may take.
const SET_MS: u64 = 5_000;
/// BOUND: from the opening to the patch. The leader waits 5 s for an agent that has just lost its session.
const START_MS: u64 = 8_000;

/// BOUND: from the end of the window and the faults to the result. It covers a turn that fails by a deadline, and a rollback.
const RESULT_MS: u64 = 90_000;

impl Operator {
    /// Returns the night's result, or reports that it has none.
    pub(super) async fn spend_night_with_faults(&mut self, night: &Night) -> Option<v1::Occurrence> {
        let length_ms = night.until_ms.expect("each of these nights has an end");
        let mut incidents = self.prepare_night(night).await;
        self.judge.offer_release(night.release);
        let opens_ms = self.schedule_night(night, length_ms, REPORT_MS).await;
        let closes_ms = opens_ms + length_ms;
        self.judge.window_is_set(opens_ms..=closes_ms, night.has_clock_jump());
        self.begin_noise(night, &mut incidents).await;
        self.outlast_noise(night, incidents, opens_ms).await;
        let due_ms = closes_ms.max(self.judge.now_ms()) + RESULT_MS;
        while self.judge.now_ms() < due_ms {
            let tonight = self.occurrences_of(opens_ms).await.pop();
            if let Some(result) = tonight.filter(|occurrence| occurrence.ended_at.is_some()) {
                return Some(result);
            }
            sleep(POLL_INTERVAL * 10).await;
        }
        self.judge.report(Violation::new("R31", "an occurrence has no result long after its window"));
        None
    }

    /// Sets the schedule to the next full minute, and returns that time `lead_ms` before it.
    pub(super) async fn schedule_night(&mut self, night: &Night, length_ms: u64, lead_ms: u64) -> u64 {
        self.judge.offer_versions(night.versions);
        let opens_ms = (self.judge.now_ms() + lead_ms + SET_MS).next_multiple_of(MINUTE_MS);
        let minute = (EPOCH_MS + opens_ms) / MINUTE_MS;
        let start_time = format!("{:02}:{:02}", minute / 60 % 24, minute % 60);
        let window = Some(v1::Window { start_time, length_ms, ..Default::default() });
        let patch = self.setup.nights.as_ref().is_some_and(|plan| plan.rolls_back).then(|| {
            let rules = Some(v1::PatchRules { on_failure: "rollback".to_owned(), ..Default::default() });
            v1::PatchJob { rules, ..Default::default() }
        });
        let spec = &v1::ScheduleSpec { window, patch, parallel: night.parallel, ..Default::default() };
        let set = |channel, options| async move {
            let request = v1::SetScheduleRequest {
                name: NAME.to_owned(),
                spec: Some(spec.clone()),
                options: Some(options),
                ..Default::default()
            };
            Ok(ScheduleServiceClient::new(channel).set(request).await?.into_inner().revision)
        };
        let options = self.caller.options();
        self.caller.write("set the schedule", options, set).await;
        self.sleep_until(opens_ms - lead_ms).await;
        opens_ms
    }

    pub(super) async fn await_scheduled_patch(&mut self, opens_ms: u64) -> Option<RolloutId> {
        while self.judge.now_ms() < opens_ms + START_MS {
            if let Some(id) = self.occurrences_of(opens_ms).await.iter().find_map(|it| it.rollout_id.parse().ok()) {
                self.judge.count("scheduled patches");
                return Some(id);
            }
            sleep(POLL_INTERVAL).await;
        }
        None
    }

    pub(super) async fn sleep_until(&self, at_ms: u64) {
        sleep(Duration::from_millis(at_ms.saturating_sub(self.judge.now_ms()))).await;
    }

    pub(super) async fn occurrences_of(&mut self, opens_ms: u64) -> Vec<v1::Occurrence> {
        let list = |channel| async {
            let request = v1::ListSchedulesRequest { name: NAME.to_owned(), options: None };
            let answer = ScheduleServiceClient::new(channel).list(request).await?.into_inner();
            Ok((answer.revision, answer.schedules))
        };
        let schedules = self.caller.read(list).await.unwrap_or_default();
        let is_tonight = |it: &v1::Occurrence| {
            it.opens_at.is_some_and(|at| at.seconds.unsigned_abs() * 1_000 >= EPOCH_MS + opens_ms)
        };
        schedules.into_iter().flat_map(|schedule| schedule.occurrences).filter(is_tonight).collect()
    }
}
