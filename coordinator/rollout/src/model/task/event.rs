//! The events of tasks. They have the names of the same events in a group's rollout.

use std::fmt;

use bincode::{Decode, Encode};
use rollcall_ident::{Fence, GroupName, NodeId, NodeName, RolloutId};

use super::JobKind;
use crate::model::answer::{Reason, WaitingOn};
use crate::model::log::Actor;
use crate::model::state::{PauseCause, Phase, RolloutStatus, SkipCause, StepFailure};

/// Something that has happened to a task.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct TaskEvent {
    /// The task.
    pub rollout: RolloutId,
    /// Its kind.
    pub kind: JobKind,
    /// What has happened.
    pub change: TaskChange,
}

/// What has happened to a task.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[expect(missing_docs, reason = "the text of each event says what it is")]
pub enum TaskChange {
    Started { job: String, machine_count: u64 },
    AwaitsApproval(Vec<GroupName>),
    Approved(Vec<GroupName>),
    Paused(PauseCause),
    Resumed,
    Ended(RolloutStatus),
    Step { node: NodeId, name: NodeName, change: StepChange },
    TakenOver { from: Actor },
    Joined,
    Suspected { versions: String },
    Freed { versions: String, why: Reason },
    Accepted { by: Actor, names: Vec<String> },
}

/// What has happened to a task's step.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[expect(missing_docs, reason = "the text of each event says what it is")]
pub enum StepChange {
    Granted(Fence),
    Entered(Phase),
    Forced(Reason),
    Failed(StepFailure),
    Skipped(SkipCause),
    Revoked(Fence),
    Killed(Vec<GroupName>),
    WentBad(Reason),
    SetBack(Reason),
    Left(WaitingOn),
}

impl JobKind {
    /// The word for a phase of this job's steps.
    #[must_use]
    pub fn word_for(self, phase: Phase) -> String {
        if self.is_run() && phase == Phase::Installing { "running".to_owned() } else { phase.to_string() }
    }
}

impl TaskEvent {
    pub(crate) fn name(&self) -> &'static str {
        match &self.change {
            TaskChange::Started { .. } => "rollout_started",
            TaskChange::AwaitsApproval(_) => "rollout_awaits_approval",
            TaskChange::Approved(_) => "rollout_approved",
            TaskChange::Paused(_) => "rollout_paused",
            TaskChange::Resumed => "rollout_resumed",
            TaskChange::Ended(_) => "rollout_ended",
            TaskChange::TakenOver { .. } => "rollout_taken_over",
            TaskChange::Joined => "rollout_joined",
            TaskChange::Suspected { .. } => "versions_suspected",
            TaskChange::Freed { .. } => "versions_freed",
            TaskChange::Accepted { .. } => "rollout_accepts",
            TaskChange::Step { change, .. } => match change {
                StepChange::Granted(_) => "token_granted",
                StepChange::Entered(_) => "step_entered",
                StepChange::Forced(_) => "step_forced",
                StepChange::Failed(_) => "step_failed",
                StepChange::Skipped(_) => "step_skipped",
                StepChange::Revoked(_) => "token_revoked",
                StepChange::Killed(_) => "service_killed",
                StepChange::WentBad(_) => "member_went_bad",
                StepChange::SetBack(_) => "step_set_back",
                StepChange::Left(_) => "step_left_for_later",
            },
        }
    }

    /// The node that it is about, and what has happened to its step.
    #[must_use]
    pub fn step(&self) -> Option<(NodeId, &NodeName, &StepChange)> {
        if let TaskChange::Step { node, name, change } = &self.change { Some((*node, name, change)) } else { None }
    }

    /// The failure that it tells of.
    #[must_use]
    pub fn failure(&self) -> Option<&StepFailure> {
        if let StepChange::Failed(failure) = self.step()?.2 { Some(failure) } else { None }
    }

    /// The code of its cause.
    pub(crate) fn code(&self) -> Option<String> {
        match &self.change {
            TaskChange::Paused(cause) => Some(cause.to_string()),
            TaskChange::Ended(status) => Some(status.to_string()),
            TaskChange::Step { change: StepChange::Skipped(cause), .. } => Some(cause.to_string()),
            TaskChange::Step { change: StepChange::Left(on), .. } => Some(on.name().to_owned()),
            _ => self.failure().map(|failure| failure.reason.clone()),
        }
    }

    pub(crate) fn reason_mut(&mut self) -> Option<&mut Reason> {
        match &mut self.change {
            TaskChange::Step { change: StepChange::Failed(StepFailure { detail: reason, .. }), .. }
            | TaskChange::Step { change: StepChange::Forced(reason) | StepChange::WentBad(reason), .. } => Some(reason),
            _ => None,
        }
    }
}

impl fmt::Display for TaskEvent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { rollout, kind, change } = self;
        let listed = |groups: &[GroupName]| groups.iter().map(GroupName::as_str).collect::<Vec<_>>().join(", ");
        match change {
            TaskChange::Started { job, machine_count } => {
                let plural = if *machine_count == 1 { "" } else { "s" };
                write!(f, "{rollout} started: {kind} on {machine_count} machine{plural}: {job}")
            }
            TaskChange::AwaitsApproval(groups) => write!(f, "{rollout} needs an approval for {}", listed(groups)),
            TaskChange::Approved(groups) => write!(f, "{rollout} approved for {}", listed(groups)),
            TaskChange::Paused(cause) => write!(f, "{rollout} paused: {cause}"),
            TaskChange::Joined => write!(f, "{rollout} was asked for again"),
            TaskChange::Suspected { versions } => write!(f, "{rollout} has suspect versions: {versions}"),
            TaskChange::Freed { versions, why } => write!(f, "no longer suspect in {rollout}: {versions}: {why}"),
            TaskChange::Accepted { by, names } => write!(f, "{} accepts for {rollout}: {}", by.0, names.join(", ")),
            TaskChange::Resumed => write!(f, "{rollout} resumed"),
            TaskChange::Ended(status) => write!(f, "{rollout} ended: {status}"),
            TaskChange::TakenOver { from } => write!(f, "{rollout} was taken over from {}", from.0),
            TaskChange::Step { name, change, .. } => match change {
                StepChange::Granted(fence) if !kind.takes_turns() => {
                    write!(f, "{name} got the order of {rollout} with fence {fence}")
                }
                StepChange::Killed(groups) => {
                    write!(f, "{} on {name} was killed or ended uncleanly during its stop", listed(groups))
                }
                StepChange::WentBad(detail) => write!(f, "{name} has become unhealthy after its turn: {detail}"),
                StepChange::Granted(fence) => write!(f, "{name} got the token of {rollout} with fence {fence}"),
                StepChange::Entered(phase) => write!(f, "{name} {}", kind.word_for(*phase)),
                StepChange::Forced(why) => write!(f, "{name} continues without waiting for the hook: {why}"),
                StepChange::Failed(StepFailure { phase, reason, detail, .. }) => {
                    write!(f, "{name} failed while {}: {reason}: {detail}", kind.word_for(*phase))
                }
                StepChange::Skipped(cause) => write!(f, "{name} skipped in {rollout}: {cause}"),
                StepChange::SetBack(why) => write!(f, "{name} is queued last: {why}"),
                StepChange::Left(on) => write!(f, "{name} is not updated, because it waited on {on}"),
                StepChange::Revoked(fence) => write!(f, "the token of {name} with fence {fence} was revoked"),
            },
        }
    }
}
