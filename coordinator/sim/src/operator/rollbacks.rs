//! The nights with `--on-failure rollback`. The operator reads each night's result, and may act on it in the morning.

use std::time::Duration;

use rollcall_proto::v1;
use tokio::time::sleep;

use super::Operator;
use super::nights::REPORT_MS;
use super::upgrades::is_patch_paused_by_drain;
use crate::judge::Violation;
use crate::nights::{BadUpdate, Night, Nights, Reaction};
use crate::schedule::{Fault, Verb};
use crate::tasks::{Job, TaskRequest};

/// A person's rollback suffers the faults of the night's first seconds again.
const REPEATED_FAULTS_MS: u64 = 10_000;

impl Operator {
    pub(super) async fn spend_nights_with_rollbacks(&mut self, plan: &Nights, update: &BadUpdate) {
        let mut has_other_damage = false;
        for (index, night) in plan.nights.iter().enumerate() {
            let window = self.close_group(night.closure).await;
            let Some(result) = self.spend_night_with_faults(night).await else { return };
            self.judge.note("op", format_args!("reads {}: {:?}", result.status, result.details));
            self.judge.look_for_unreported_damage();
            if index == 0 && night.troubles.is_empty() && night.faults.is_empty() && update.can_be_taken_back() {
                self.expect_repair(update, &result);
            }
            // Nothing repairs a machine that breaks after its patch has ended.
            has_other_damage |= night.may_do_damage()
                || is_patch_paused_by_drain(night, &result)
                || self.judge.broken_machine(false).is_some();
            self.open_group(night.closure, &window).await;
            self.react(night, &result).await;
            has_other_damage |= self.judge.broken_machine(false).is_some();
        }
        if !has_other_damage {
            self.judge.count("last nights that must bring the fix");
            if plan.nights.last().is_some_and(|last| self.judge.has_work_in(last)) {
                self.judge.report(Violation::new("R33", "a quiet night with the fix leaves a machine without updates"));
            }
        }
    }

    /// Without noise, nobody is needed for an update that can go back, and evidence frees the others.
    fn expect_repair(&self, update: &BadUpdate, result: &v1::Occurrence) {
        if let Some(name) = self.judge.broken_machine(true) {
            self.judge.report(Violation::new("R33", format_args!("{name} could have gone back, and is broken")));
        }
        if update.evidence == Some(update.package) && !result.taken_back.is_empty() {
            self.judge.count("nights in which evidence must free the rest");
            let suspects = self.judge.suspect_packages();
            if suspects != [update.package.to_string()].into() {
                let what = format!("the evidence names {}, and the suspects are {suspects:?}", update.package);
                self.judge.report(Violation::new("R33", what));
            }
        }
    }

    async fn react(&mut self, night: &Night, result: &v1::Occurrence) {
        let Ok(patch) = result.rollout_id.parse() else { return };
        // A person's work needs no window.
        self.judge.window_is_set(self.judge.now_ms()..=u64::MAX, false);
        match night.reaction {
            Reaction::Ignore | Reaction::Skip => return,
            Reaction::Stop => return self.stop_and_repair().await,
            Reaction::TakeBack => {
                let request = TaskRequest { job: Job::Rollback { patch }, node: None, parallel: night.parallel };
                self.caller.issue_until_known(Verb::StartTask(request)).await;
                self.repeat_faults(night).await;
            }
            Reaction::Downgrade if result.status == "paused" && self.judge.broken_machine(true).is_some() => {
                self.control.faults.borrow_mut().push(Fault::DowngradeByHand);
                sleep(Duration::from_millis(2 * REPORT_MS)).await;
                let rollout = v1::Rollout { rollout_id: result.rollout_id.clone(), ..Default::default() };
                self.steer(Verb::Retry, &rollout).await;
            }
            Reaction::Downgrade => return,
        }
        while self.active_tasks().await.iter().any(|task| task.pause_causes.is_empty()) {
            self.wait("a person's rollback or retry to end or pause".to_owned()).await;
        }
        let is_rollback = |task: &v1::Rollout| {
            let job = task.task.as_ref().and_then(|task| task.job.as_ref());
            job.is_some_and(|job| matches!(job.kind, Some(v1::job::Kind::Rollback(_))))
        };
        for rollback in self.active_tasks().await.into_iter().filter(is_rollback) {
            self.steer(Verb::Stop, &rollback).await;
        }
    }

    async fn repeat_faults(&mut self, night: &Night) {
        let mut again = Night { faults: night.faults.clone(), ..night.quiet_successor() };
        again.faults.retain(|(at_ms, fault)| *at_ms < REPEATED_FAULTS_MS && !matches!(fault, Fault::JumpClock { .. }));
        let incidents = self.prepare_night(&again).await;
        self.outlast_noise(&again, incidents, self.judge.now_ms()).await;
    }
}
