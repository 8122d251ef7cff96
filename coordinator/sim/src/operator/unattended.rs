//! The time in which the operator is away, and follows no advice.

use std::time::Duration;

use rollcall_proto::v1;
use tokio::time::sleep;

use super::{HOOK_TIMEOUT_MS, Operator};
use crate::call::Outcome;
use crate::groups::GROUPS;
use crate::schedule::Verb;
use crate::tasks::{Job, TaskRequest};
use crate::unattended::{AWAY_MS, Unattended};

impl Operator {
    /// Starts the drains, the faults and the work of `plan`, and returns when the faults have ended.
    pub(super) async fn go_away(&mut self, plan: &Unattended) {
        self.judge.note("op", format_args!("goes away: {plan:?}"));
        self.judge.count("times without an operator");
        self.set_ready_timeout(2 * AWAY_MS).await;
        self.caller.selected = GROUPS[0];
        for node in plan.drained.iter().copied().map(Some) {
            let job = Job::Drain { for_ms: None, waives_majority: plan.waives_majority };
            self.issue(Verb::StartTask(TaskRequest { job, node, parallel: 1 })).await;
            self.wait("a drain".to_owned()).await;
        }
        self.control.faults.borrow_mut().clone_from(&plan.faults);
        if let Some(verb) = plan.work {
            self.issue(verb).await;
        }
        sleep(Duration::from_millis(AWAY_MS)).await;
        self.set_ready_timeout(HOOK_TIMEOUT_MS).await;
    }

    /// By default that limit is longer than `progress_deadline`, so that a hook which keeps refusing pauses nothing.
    async fn set_ready_timeout(&mut self, timeout_ms: u64) {
        self.change_policy(v1::Policy { ready_timeout_ms: Some(timeout_ms), ..Default::default() }).await;
    }

    /// Sets these keys in every group.
    pub(super) async fn change_policy(&mut self, policy: v1::Policy) {
        for group in &GROUPS[..self.setup.groups] {
            while !matches!(self.caller.apply_group(group.name, group.package, policy.clone()).await, Outcome::Done(_))
            {
                self.wait("a new policy".to_owned()).await;
            }
        }
    }
}
