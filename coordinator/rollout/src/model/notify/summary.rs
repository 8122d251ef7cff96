//! A notice in one line. Its event prints this line, and its message begins with it.

use super::{
    EndedConcern, Ending, GroupFacts, LostPart, Notice, NoticeKind, OutageFacts, RolloutFacts, TaskFacts, Topic,
};
use crate::model::answer::Cause;
use crate::model::concern::ConcernKind;
use crate::model::state::RolloutStatus;

impl Notice {
    pub(crate) fn summary(&self) -> String {
        self.summary_to(self.rollout().map(|facts| facts.target.to_string()).as_deref())
    }

    /// With `target` in the place of its rollout's release.
    pub(crate) fn summary_to(&self, target: Option<&str>) -> String {
        let of_task = || self.task().map(|facts| format!("{} {} ({})", facts.kind, facts.id, facts.target));
        self.summary_about(self.rollout().map(|facts| self.title_of(facts, target)).or_else(of_task))
    }

    /// Without a rollout's target and a task's job.
    pub(crate) fn brief_summary(&self) -> String {
        let of_task = || self.task().map(|facts| format!("{} {}", facts.kind, facts.id));
        self.summary_about(self.rollout().map(|facts| self.title_of(facts, None)).or_else(of_task))
    }

    /// `title` names its rollout or its task.
    fn summary_about(&self, title: Option<String>) -> String {
        let title = title.unwrap_or_else(|| format!("the rollout of {}", self.group_names()));
        let (status, done_count, step_count) = match &self.topic {
            Topic::Rollout(facts) => (facts.status, facts.done_count, facts.step_count),
            Topic::Task(facts) => (facts.status, facts.done_count, facts.step_count),
            Topic::Adoption { .. } => return format!("an adoption by {} needs an approval", self.group_names()),
            Topic::Lock { node, .. } => return format!("the lock of {node} is stuck"),
            Topic::Group(facts) => return format!("{} has {} down", self.group_names(), facts.share()),
            Topic::Outage(facts) => return format!("{} {}", self.group_names(), facts.loss()),
            Topic::Problem(problem) => return problem.key.headline(),
            Topic::ProblemOfState(key) => return key.headline(),
            Topic::ProblemEnded { problem, .. } => return format!("a concern has ended: {}", problem.headline()),
            Topic::Suspects { rollout, versions, .. } => {
                return format!("{rollout} has suspect versions: {versions}");
            }
            Topic::Occurrence { schedule, result } => return format!("schedule {schedule} {}", result.summary()),
            Topic::Agent { node } => return format!("the agent of {node} is dead"),
            Topic::Drain { node, problem } => return problem.summary(node),
            Topic::Quorum { .. } => return "the cluster had lost its quorum, and has it again".to_owned(),
            Topic::Ended(ended) => return self.summary_of_end(ended, &title),
        };
        let what = match (self.kind, status) {
            (NoticeKind::NeedsApproval, RolloutStatus::AwaitingPromotion) => "needs a promotion",
            (NoticeKind::NeedsApproval, status) if status.is_moving() => "waits for you to allow its next step",
            (NoticeKind::NeedsApproval, _) => "needs an approval",
            (NoticeKind::Paused, _) => "is paused",
            (NoticeKind::Stalled, _) => "has stalled",
            (NoticeKind::Failed, RolloutStatus::RollingBack) => "has failed and is rolling back",
            (NoticeKind::Failed, _) if self.task().is_some() => "has failed on a machine",
            (NoticeKind::Failed, _) => "has a failed member",
            (NoticeKind::Finished, _) if self.task().is_some_and(TaskFacts::has_left_machines) => {
                &format!("is incomplete, with {done_count} of {step_count} machines done")
            }
            (NoticeKind::Finished, RolloutStatus::Succeeded) if done_count < step_count => {
                &format!("has succeeded on {done_count} of {step_count} machines")
            }
            (NoticeKind::Finished, RolloutStatus::Succeeded) => "has succeeded",
            (NoticeKind::Finished, status) => &format!("was {}", status.to_string().replace('_', " ")),
            _ => "is blocked",
        };
        format!("{title} {what}")
    }

    fn summary_of_end(&self, ended: &EndedConcern, rollout: &str) -> String {
        let group = self.group_names();
        let node = ended.node.as_ref().map(ToString::to_string).unwrap_or_default();
        match (ended.kind, ended.why) {
            (ConcernKind::GroupDown | ConcernKind::GroupDrained, Ending::Removed) => format!("{group} was deleted"),
            (ConcernKind::GroupDown, _) => format!("{group} no longer has too many members down"),
            (
                ConcernKind::AgentDead
                | ConcernKind::StuckLock
                | ConcernKind::DrainMismatch
                | ConcernKind::MissedWork
                | ConcernKind::StillDrained,
                Ending::Removed,
            ) => format!("{node} was removed"),
            (ConcernKind::GroupDrained, _) => format!("the drains in {group} are no longer a concern"),
            (ConcernKind::SuspectVersions, _) => format!("{rollout} no longer has suspect versions"),
            (ConcernKind::Stalled, _) => format!("{rollout} is no longer stalled"),
            (ConcernKind::Problem, _) => "a concern has ended".to_owned(),
            (ConcernKind::DrainMismatch | ConcernKind::StillDrained, _) => {
                format!("the drain of {node} is no longer a concern")
            }
            (ConcernKind::MissedWork, _) => format!("the return of {node} is no longer blocked"),
            (ConcernKind::AgentDead | ConcernKind::StuckLock, Ending::TakenOut) => format!("{node} was taken out"),
            (ConcernKind::AgentDead, Ending::Recovered) => format!("the agent of {node} is back"),
            (ConcernKind::StuckLock, Ending::Recovered) => format!("the lock of {node} is no longer stuck"),
            (ConcernKind::Adoption, _) => format!("the adoption by {group} no longer needs an approval"),
            (ConcernKind::Paused, _) => format!("{rollout} is no longer paused"),
            (ConcernKind::Blocked, _) => format!("{rollout} is no longer blocked"),
            (ConcernKind::Approval, _) => format!("{rollout} no longer needs an approval"),
            (ConcernKind::Promotion, _) => format!("{rollout} no longer needs a promotion"),
            (ConcernKind::Next, _) => format!("{rollout} no longer waits for you"),
        }
    }

    /// `update r42 of redis.default to acme/redis/2/20260101000000`
    fn title_of(&self, facts: &RolloutFacts, target: Option<&str>) -> String {
        let to = target.filter(|_| !facts.kind.is_restart()).map(|target| format!(" to {target}")).unwrap_or_default();
        let kind = facts.kind.to_string().replace('_', "-");
        // The further groups are those whose approval it needs.
        let group = self.groups.first().map(ToString::to_string).unwrap_or_default();
        format!("{kind} {} of {group}{to}", facts.id)
    }

    pub(crate) fn group_names(&self) -> String {
        self.groups.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
    }
}

impl TaskFacts {
    fn has_left_machines(&self) -> bool {
        matches!(self.detail.causes(), [Cause::MachinesLeft { .. }])
    }
}

impl GroupFacts {
    /// `2 of 6 members`
    pub(crate) fn share(&self) -> String {
        let down_count = self.down.named().len() as u64 + u64::from(self.down.more());
        format!("{down_count} of {} members", self.member_count)
    }

    /// Which members are down, and why one of them is.
    pub(crate) fn cause(&self) -> String {
        let why = self.health.as_ref().map_or_else(|| "the agent is dead".to_owned(), ToString::to_string);
        format!("at most {} may be down; down: {}; on {}: {why}", self.budget, self.down, self.node)
    }
}

impl OutageFacts {
    /// It completes a sentence about the group.
    pub(crate) fn loss(&self) -> String {
        match &self.part {
            LostPart::Group => "has no member that serves".to_owned(),
            LostPart::Majority { serving, votes } => {
                format!("has lost its majority: {serving} of {votes} voters serve")
            }
            LostPart::Set(name) => format!("has no member that serves in the set {name}"),
        }
    }

    /// Which members don't serve, and why.
    pub(crate) fn cause(&self) -> String {
        let failed =
            self.failed.named().first().map(|first| format!("down: {}; on {first}: {}", self.failed, self.failure));
        let drained = self.drained.named().first().map(|_| format!("drained: {}", self.drained));
        drained.into_iter().chain(failed).collect::<Vec<_>>().join("; ")
    }
}
