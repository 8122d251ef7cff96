//! What the operator does in runs with replica sets, failure domains and machines under repair.

use rollcall_proto::v1;
use tokio::time::sleep;

use super::{Operator, POLL_INTERVAL};
use crate::groups::{GROUPS, LAST_RELEASE};
use crate::placement::{DOMAIN_LABEL, PerSet, SET_LABEL};
use crate::schedule::Verb;

/// BOUND: polls in which the cluster may come to rest before the final rollout. A broken service never does.
const RESTING_POLLS: u32 = 30;

/// BOUND: the same before the faults begin. A service can be broken from its start.
const SETUP_POLLS: u32 = 200;

impl Operator {
    /// The policy's keys for sets and domains.
    pub(super) fn placement_policy(&self) -> v1::Policy {
        let Some(budgets) = self.setup.placement.as_ref().map(|it| it.budgets) else { return v1::Policy::default() };
        v1::Policy {
            max_unavailable_per_set: budgets.per_set.map(PerSet::text),
            set_label: budgets.has_set_label.then(|| SET_LABEL.to_owned()),
            failure_domain: budgets.has_domains.then(|| DOMAIN_LABEL.to_owned()),
            batch_per_domain: Some(budgets.batch_per_domain),
            delay_ms: budgets.batch_per_domain.then_some(500),
            primary_last: Some(true),
            ..v1::Policy::default()
        }
    }

    /// Waits until the log has what each member says about its sets.
    pub(super) async fn wait_for_sets(&self) {
        for _ in (0..SETUP_POLLS).take_while(|_| self.setup.placement.is_some() && !self.is_calm()) {
            sleep(POLL_INTERVAL).await;
        }
    }

    fn is_calm(&self) -> bool {
        (0..self.setup.groups).all(|group| self.judge.for_group(group).is_calm())
    }

    /// If the cluster comes to rest, takes the last absentee away and shows the judge the plan for the final rollout.
    pub(super) async fn prepare_last_rollout(&mut self) {
        let Some(absentee) = self.setup.placement.as_ref().map(|placement| placement.last_absentee) else { return };
        for _ in (0..RESTING_POLLS).take_while(|_| !self.is_calm()) {
            sleep(POLL_INTERVAL).await;
        }
        if !self.is_calm() {
            return;
        }
        if let Some(node) = absentee {
            self.control.absent.set(Some(node));
            // Without the waiver, a set of two or three could not spare another member.
            self.caller.issue_until_known(Verb::TakeOut { node, for_ms: None, waives_majority: true }).await;
            // A lock or a catch-up may have begun just before the power cut. Its disruption would count.
            if !self.is_calm() {
                self.control.absent.set(None);
                return self.caller.issue_until_known(Verb::BringIn(node)).await;
            }
        }
        // A node's step in one group delays its step in the other, which no plan knows.
        if self.setup.groups == 1
            && let Some(plan) = self.caller.plan(LAST_RELEASE).await
        {
            self.judge.planned(&plan);
        }
    }

    /// Waits until the last absentee has caught up without any command.
    pub(super) async fn await_catch_up(&mut self) {
        for group in &GROUPS[..self.setup.groups] {
            self.caller.selected = *group;
            let last = group.release(LAST_RELEASE).to_string();
            while self.caller.group().await.unwrap_or_default().members.iter().any(|member| member.release != last) {
                self.wait(format!("the last absentee to catch up in {}", group.name)).await;
            }
        }
    }
}
