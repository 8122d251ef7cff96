//! What the operator does in runs with patches, runs and drains.

use rollcall_proto::v1;
use rollcall_proto::v1::rollout_service_client::RolloutServiceClient;

use super::Operator;
use crate::call::Outcome;
use crate::schedule::{Fault, Verb};
use crate::tasks::{Job, Steering, TaskRequest};

/// BOUND: more rollouts than a run starts.
const PAGE_SIZE: u32 = 500;

impl Operator {
    /// The tasks that have not ended, oldest first.
    pub(super) async fn active_tasks(&mut self) -> Vec<v1::Rollout> {
        if self.setup.tasks.is_none() {
            return Vec::new();
        }
        let list = |channel| async {
            let request = v1::ListRolloutsRequest { page_size: PAGE_SIZE, ..Default::default() };
            let answer = RolloutServiceClient::new(channel).list(request).await?.into_inner();
            Ok((answer.revision, answer.rollouts))
        };
        let rollouts = self.caller.read(list).await.unwrap_or_default();
        rollouts.into_iter().rev().filter(|rollout| rollout.task.is_some() && rollout.ended_at.is_none()).collect()
    }

    /// Issues a command for one of the active tasks. Those that go on are for a paused one.
    pub(super) async fn steer_task(&mut self, task: usize, steering: Steering) {
        let mut tasks = self.active_tasks().await;
        if matches!(steering, Steering::Resume | Steering::Retry) {
            tasks.retain(|task| !task.pause_causes.is_empty());
        }
        if let Some(place) = task.checked_rem(tasks.len()) {
            self.steer(steering.into(), &tasks[place]).await;
        }
    }

    /// Ends the repairs of the machines that the schedule has drained.
    pub(super) async fn bring_in_drained(&mut self) {
        for event in &self.setup.clone().schedule {
            if let Fault::Command(_, Verb::StartTask(request)) = event.fault
                && let TaskRequest { job: Job::Drain { .. }, node: Some(node), .. } = request
            {
                self.caller.issue_until_known(Verb::BringIn(node)).await;
            }
        }
    }

    /// Starts the patch with which a run ends, if it has one.
    pub(super) async fn start_last_patch(&mut self) {
        let verb = Verb::StartTask(TaskRequest::last_patch());
        while self.setup.tasks.is_some_and(|tasks| tasks.has_last_patch)
            && !matches!(self.caller.issue(verb, &v1::Rollout::default()).await, Outcome::Done(_))
        {
            self.wait("the last patch to start".to_owned()).await;
        }
    }
}
