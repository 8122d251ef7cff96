//! What the operator does after the faults: it follows the advice of `explain` until every rollout has ended. Then one
//! more rollout of each group must reach every member, and in runs with patches one more patch every machine.

use rollcall_proto::v1;
use rollcall_proto::v1::rollout_service_client::RolloutServiceClient;

use super::Operator;
use super::advice::{Answer, Chooser, Deed, describe};
use crate::call::Outcome;
use crate::groups::{GROUPS, LAST_RELEASE};
use crate::schedule::Verb;

/// The number of recent writes resent after the faults, to check that their outcomes survived.
const REPEATED: usize = 6;

/// When a group's work is done. With each goal, every task must end too.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Goal {
    /// It has no active rollout, and no member that keeps another release.
    Idle,
    /// Besides, each member whose machine has power runs the last release.
    Updated,
}

impl Operator {
    pub(super) async fn recover(&mut self) {
        self.finish_growth().await;
        self.complete_peers().await;
        for back in (0..REPEATED).filter(|_| self.setup.placement.is_none()).collect::<Vec<_>>() {
            self.issue(Verb::Repeat(back)).await;
        }
        self.follow_advice(Goal::Idle).await;
        self.bring_in_drained().await;
        if let Some(plan) = &self.setup.clone().unattended {
            self.go_away(plan).await;
            self.follow_advice(Goal::Idle).await;
            for node in &plan.drained {
                self.caller.issue_until_known(Verb::BringIn(*node)).await;
            }
        }
        if self.removed_in_doubt {
            // A new leader completes its predecessor's membership change, which may have happened only now.
            self.complete_peers().await;
        }
        self.prepare_last_rollout().await;
        for group in &GROUPS[..self.setup.groups] {
            self.caller.selected = *group;
            let last = group.release(LAST_RELEASE).to_string();
            // The advice may have asked for a good release already.
            while self.caller.group().await.unwrap_or_default().target != last {
                if !matches!(self.caller.start(LAST_RELEASE).await, Outcome::Done(_)) {
                    self.wait(format!("the last rollout of {} to start", group.name)).await;
                }
            }
        }
        self.start_last_patch().await;
        self.follow_advice(Goal::Updated).await;
        if self.control.absent.take().is_some() {
            self.await_catch_up().await;
            self.follow_advice(Goal::Updated).await;
        }
    }

    /// Does what `explain` advises, and nothing else, until each group has reached `goal`.
    async fn follow_advice(&mut self, goal: Goal) {
        let mut chooser = Chooser::new(&self.setup, self.has_restored, self.control.absent.get());
        loop {
            let (revision, answers) = self.explain_work(goal).await;
            if answers.is_empty() {
                return;
            }
            let mut reasons = answers.iter().flat_map(|answer| &answer.chain).map(|link| link.reason.as_str());
            if reasons.any(|reason| matches!(reason, "machine_needed" | "token_elsewhere")) {
                self.judge.count("waits for the other group");
            }
            match chooser.choose(&answers, revision, self.judge.now_ms()) {
                Ok(Some(deed)) => self.perform(deed).await,
                Ok(None) => {}
                Err(violation) => self.judge.report(violation),
            }
            self.wait(describe(&answers)).await;
        }
    }

    /// Asks about each group that has not reached `goal`, and each active task. Also returns the latest revision of the answers.
    async fn explain_work(&mut self, goal: Goal) -> (u64, Vec<Answer>) {
        let mut revision = 0;
        let mut answers = Vec::new();
        for (index, group) in GROUPS[..self.setup.groups].iter().enumerate() {
            self.caller.selected = *group;
            let found = self.caller.group().await.unwrap_or_default();
            let last = group.release(LAST_RELEASE).to_string();
            let absent = self.control.absent.get().map(|node| format!("n{}", node + 1));
            let is_done = |member: &&v1::Member| member.release == last || Some(&member.node_name) == absent.as_ref();
            let is_updated = found.members.iter().filter(is_done).count() == self.setup.nodes;
            let is_idle = found.active_rollout_id.is_empty();
            if is_idle && is_updated {
                continue;
            }
            let answer = self.explain(group.name).await;
            if is_idle && goal == Goal::Idle && answer.chain.iter().all(|link| link.reason != "member_kept") {
                continue;
            }
            revision = revision.max(answer.revision);
            let is_last = found.target == last && !(is_idle && goal == Goal::Idle);
            answers.push(Answer { group: index, is_last, chain: answer.chain });
        }
        for task in self.active_tasks().await {
            let answer = self.explain(&task.rollout_id).await;
            revision = revision.max(answer.revision);
            answers.push(Answer { group: 0, is_last: goal == Goal::Updated, chain: answer.chain });
        }
        (revision, answers)
    }

    async fn explain(&mut self, subject: &str) -> v1::ExplainResponse {
        let explain = |channel| async move {
            let request = v1::ExplainRequest { subject: subject.to_owned(), options: None };
            let answer = RolloutServiceClient::new(channel).explain(request).await?.into_inner();
            Ok((answer.revision, answer))
        };
        self.caller.read(explain).await.unwrap_or_default()
    }

    async fn perform(&mut self, deed: Deed) {
        self.judge.note("op", format_args!("follows the advice: {deed:?}"));
        self.judge.count("advice followed");
        match deed {
            Deed::Repair { group, node } => self.control.repaired.set(Some((node, group))),
            Deed::Command { group, rollout_id, verb } => {
                self.caller.selected = GROUPS[group];
                self.steer(verb, &v1::Rollout { rollout_id, ..Default::default() }).await;
            }
        }
    }
}
