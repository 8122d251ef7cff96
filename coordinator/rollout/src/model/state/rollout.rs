//! Rollouts. Each moves one group to one target, or does a job on a list of machines.

use std::collections::{BTreeMap, BTreeSet};

use bincode::{Decode, Encode};
use rollcall_ident::{
    Accepted, ChannelName, ClusterTime, Digest, Fence, GroupName, NodeId, NodeName, ReleaseIdent, Revision, RolloutId,
    StableSort as _, natural_key,
};

use super::{
    Copies, Instance, OfGroup, PauseOrigin, Phase, PlanIndex, Rank, RolloutOf, Service, State, Step, StepIndex, Tally,
    Way,
};
use crate::model::access::Patterns;
use crate::model::alerts::RolloutAlerts;
use crate::model::answer::{Reason, Waiting};
use crate::model::log::{Actor, RolloutVerb, Stamp};
use crate::model::map::Map;
use crate::model::placement::Lanes;
use crate::model::schedule::UpgradeTerms;

/// Moves a group to one release, or is a [`Task`](crate::Task). Its target and id never change, and an ended rollout never
/// restarts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rollout<Of: RolloutOf = OfGroup> {
    /// The revision that started it.
    pub id: RolloutId,
    /// The group that it moves.
    pub group: Of::Group,
    /// The machines of a task.
    pub machines: Of::Machines,
    /// The target release, or a task's job.
    pub target: Of::Target,
    /// The expected digest.
    pub digest: Option<Digest>,
    /// What it is for.
    pub kind: Of::Kind,
    /// What started it.
    pub source: Source,
    /// Who started it.
    pub started_by: Actor,
    /// That caller's limit. Its steps take down no group outside it.
    pub(crate) limit: Patterns,
    /// The reason.
    pub reason: Option<String>,
    /// The group's target before this rollout. A rollback restores it.
    pub previous: Option<ReleaseIdent>,
    /// Whether the group had reached that target.
    pub was_settled: bool,
    /// The members that an operator had skipped for that target. A rollback restores them.
    pub left_out_before: Vec<NodeId>,
    /// Who approved it.
    pub approved_by: Option<Actor>,
    /// The other groups whose packages its queued steps would change, and whose approval it lacks.
    pub awaited_groups: BTreeSet<GroupName>,
    /// The other groups for which it was approved.
    pub(crate) approved_groups: BTreeSet<GroupName>,
    /// Its own group has approved it or needs no approval. Set only once it has had `awaited_groups`.
    pub(crate) has_own_consent: bool,
    /// The status.
    pub status: RolloutStatus,
    /// Set once a rollback has begun.
    pub going_back: Option<GoingBack>,
    /// Why it is paused. Empty unless the status is `Paused`.
    pub pause_causes: BTreeSet<PauseCause>,
    /// The operator behind [`PauseCause::Operator`].
    pub paused_by: Option<PausedBy>,
    /// One step for each member that needs an update.
    pub steps: Map<NodeId, Step>,
    /// The queued steps, in the order in which they will be granted.
    pub queue: Map<Rank, NodeId>,
    /// The queued steps by what blocks them, while it is active in a group that limits its sets.
    pub(crate) lanes: Lanes,
    /// The other groups that limit their sets, and that its steps take down. It then has lanes too.
    pub(crate) watched_groups: BTreeSet<GroupName>,
    /// The steps that hold a token, by fence.
    pub in_flight: Map<Fence, NodeId>,
    /// The steps that have failed.
    pub failed: Map<NodeId, ()>,
    /// The number of steps in each phase.
    pub tally: Tally,
    /// Nodes of queued steps that have not fetched their release yet.
    pub unfetched: Map<NodeId, ()>,
    /// What the nodes of its queued steps have fetched, while it is active.
    pub(crate) copies: Copies,
    /// The package plans of its queued steps, while it is active.
    pub(crate) plans: PlanIndex,
    /// An operator has resumed it although a member could not be rolled back.
    pub(crate) accepts_no_way_back: bool,
    /// Further sets of its steps, while it is active.
    pub(crate) step_index: Option<StepIndex>,
    /// The alerts that it may pass, and how far it is with watching them.
    pub(crate) alerts: RolloutAlerts,
    /// The current batch.
    pub batch: Batch,
    /// With `batch_per_domain`: the failure domain of the current batch, from its first grant on.
    pub(crate) batch_domain: Option<String>,
    /// With `mode = "manual"`: how many steps `rollout next` has permitted.
    pub permits: u32,
    /// The target release forbids a rollback.
    pub is_one_way: bool,
    /// Members that ran the target when it started.
    pub unchanged: Map<NodeId, ()>,
    /// Whether any step was ever granted, or any member has swapped its hooks.
    pub begun: bool,
    /// Members have swapped their hooks, and no step was granted. Since feature level 8.
    pub(crate) has_only_swaps: bool,
    /// It is an upgrade that needs only a patch's rights. Since feature level 9.
    pub(crate) is_routine_upgrade: bool,
    /// Present in the upgrade of a schedule. Since feature level 9.
    pub(crate) upgrade_terms: Option<Box<UpgradeTerms>>,
    /// In the work of a schedule: its latest grant, or its start. It queues behind all earlier work. Since feature level 9.
    pub(crate) queued_since: Option<Revision>,
    /// What is behind those of its pause causes that can pass by themselves. Since feature level 9.
    pub(crate) pause_origins: BTreeMap<PauseCause, PauseOrigin>,
    /// What a person has accepted. Without it, its turns have the guards of level 10, below which it has begun.
    pub guards: Option<Accepted>,
    /// The system packages that its members have got, while it is active. Since feature level 11.
    pub(crate) installed_versions: BTreeSet<crate::model::task::PatchedVersion>,
    /// When it started.
    pub started_at: Stamp,
    /// When it ended.
    pub ended: Option<EndedBy>,
    /// Who denied, stopped or aborted it, and why.
    pub end_request: Option<EndRequest>,
    /// The latest commands of its operators, oldest first.
    pub decisions: Vec<EndRequest>,
    /// When it made progress last.
    pub progress_at: Stamp,
    /// What it is waiting for.
    pub waiting: Option<Waiting>,
    /// The revision that changed it last.
    pub modified_revision: Revision,
}

/// When and why a rollout ended.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct EndedBy {
    /// When it happened.
    pub at: Stamp,
    /// The reason.
    pub why: Reason,
}

/// An operator's command for a rollout.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct EndRequest {
    /// The command.
    pub verb: RolloutVerb,
    /// The operator.
    pub by: Actor,
    /// The time of the command.
    pub at: Stamp,
    /// The operator's reason.
    pub reason: Option<String>,
}

impl<Of: RolloutOf> Rollout<Of> {
    /// Sorts rollouts by their start. The id alone does not, because the further rollouts of one entry have high ones.
    #[must_use]
    pub fn start_order(&self) -> (ClusterTime, RolloutId) {
        (self.started_at.cluster_time, self.id)
    }
}

impl Rollout {
    /// The groups whose approval it waits for, its own first.
    pub(crate) fn awaited_approvals(&self) -> impl Iterator<Item = &GroupName> {
        self.awaits_own_approval().then_some(&self.group).into_iter().chain(&self.awaited_groups)
    }

    /// Whether its release allows a rollback, or no member has taken it yet.
    pub(crate) fn can_go_back(&self) -> bool {
        !self.is_one_way || !self.steps.values().any(|step| step.is_disturbed)
    }

    /// The queued step whose turn it is: the first that no replica set blocks, or else the first of all.
    pub(crate) fn next_in_turn(&self) -> Option<(&Rank, &NodeId)> {
        self.lanes.head().or_else(|| self.queue.first())
    }

    /// The release that `step` installs.
    #[must_use]
    pub fn target_of<'a>(&'a self, step: &'a Step) -> &'a ReleaseIdent {
        match (step.way, &step.origin) {
            _ if self.kind.is_restart() => step.from.as_ref().unwrap_or(&self.target),
            (Way::Back, Some(origin)) => origin,
            _ => &self.target,
        }
    }

    /// The release that its members ran before it, if all that ran one agree.
    pub(crate) fn common_origin(&self) -> Option<&ReleaseIdent> {
        let mut origins = self.steps.values().filter_map(|step| step.origin.as_ref());
        origins.next().filter(|first| origins.all(|other| other == *first))
    }

    /// INVARIANT I-29: a restart needs a new process, and a reboot needs a new boot.
    pub(crate) fn proves_restart(&self, step: &Step, instance: &Instance) -> bool {
        let replaced = step.replaced.as_ref();
        match self.kind {
            RolloutKind::Restart => replaced.is_some_and(|old| old.instance.as_ref() != Some(instance)),
            RolloutKind::Reboot => replaced.is_some_and(|old| old.boot_id != instance.boot_id),
            RolloutKind::Update | RolloutKind::Rollback | RolloutKind::CatchUp => true,
            RolloutKind::Reload | RolloutKind::Finalize => true,
        }
    }

    /// In a round of reboots: the machines that have not rebooted and are not about to.
    #[must_use]
    pub fn not_rebooted(&self, state: &State) -> Vec<NodeName> {
        let steps = self.steps.values().take_while(|_| self.kind == RolloutKind::Reboot);
        let left = steps.filter(|step| step.reboots == 0 && step.phase != Phase::Succeeded && !step.phase.is_past_b());
        let mut names: Vec<NodeName> = left.map(|step| state.name_of(step.node)).collect();
        names.stable_sort_by_key(|name| natural_key(name.as_str()));
        names
    }
}

/// Who paused a rollout.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct PausedBy {
    /// The operator.
    pub by: Actor,
    /// When it happened.
    pub at: Stamp,
    /// The reason.
    pub reason: Option<String>,
}

/// When and why a rollback began.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct GoingBack {
    /// When it happened.
    pub at: Stamp,
    /// The reason.
    pub why: Reason,
}

/// The current batch of a rollout. The canary comes before the policy's batches.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub struct Batch {
    /// The number, from 0. The canary, if any, is batch 0.
    pub number: u32,
    /// How many more of its steps may begin.
    pub room: u32,
    /// Whether it waits for `rollout promote`.
    pub awaits_promotion: bool,
    /// Whether all later batches are promoted too.
    pub is_promoted_in_full: bool,
}

/// What a rollout is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode, strum::Display)]
#[strum(serialize_all = "snake_case")]
pub enum RolloutKind {
    /// To a new release.
    Update,
    /// To an earlier one.
    Rollback,
    /// Moves new and drifted members to the group's target.
    CatchUp,
    /// Restarts each member with the release that it runs. Since feature level 5.
    Restart,
    /// Like a restart, and reboots each machine. Since feature level 5.
    Reboot,
    /// Like a restart, but each member only reloads its unit. Since feature level 8.
    Reload,
    /// One member runs the hook `finalize`. Since feature level 8.
    Finalize,
}

impl RolloutKind {
    pub(crate) fn of_restart(reboots: bool) -> Self {
        if reboots { Self::Reboot } else { Self::Restart }
    }

    /// Whether it changes no release, like a restart.
    #[must_use]
    pub fn is_restart(self) -> bool {
        matches!(self, Self::Restart | Self::Reboot | Self::Reload | Self::Finalize)
    }

    /// Whether it installs its target again on a member that has drifted from it. A catch-up must not undo what a person
    /// has installed, because nobody asked for it.
    pub(crate) fn repairs_drift_of(self, service: &Service) -> bool {
        matches!(self, Self::Update | Self::Rollback) && !service.facts.drift.is_empty()
    }
}

/// What started a rollout.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum Source {
    /// A person or a program.
    Operator,
    /// A channel that the group follows.
    Channel(ChannelName),
    /// The coordinator, for members that are off target.
    CatchUp,
    /// The coordinator, after `finalize_after`. Since feature level 8.
    Delay,
}

/// The status of a rollout.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode, strum::Display, strum::EnumIter)]
#[strum(serialize_all = "snake_case")]
pub enum RolloutStatus {
    /// It waits for a second person's approval.
    AwaitingApproval,
    /// Steps may begin.
    Running,
    /// A batch is done, and the next one waits for `rollout promote`.
    AwaitingPromotion,
    /// It has at least one pause cause.
    Paused,
    /// The updated members are returning to their earlier release.
    RollingBack,
    /// Every member runs the target or was skipped.
    Succeeded,
    /// Ended by an operator or a demotion; nodes stay as they are.
    Stopped,
    /// The updated members run their earlier release again.
    RolledBack,
    /// A rollout to another target took its place.
    Superseded,
    /// The approval was denied.
    Denied,
}

impl RolloutStatus {
    /// Whether the rollout has not ended.
    #[must_use]
    pub fn is_active(self) -> bool {
        match self {
            Self::AwaitingApproval | Self::Running | Self::AwaitingPromotion | Self::Paused | Self::RollingBack => true,
            Self::Succeeded | Self::Stopped | Self::RolledBack | Self::Superseded | Self::Denied => false,
        }
    }

    /// Whether steps may begin.
    #[must_use]
    pub fn is_moving(self) -> bool {
        matches!(self, Self::Running | Self::RollingBack)
    }
}

/// Why a rollout is paused. It can have several causes, and goes on when all of them are gone.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Encode, Decode, strum::Display, strum::VariantNames)]
#[strum(serialize_all = "snake_case")]
pub enum PauseCause {
    /// A person has paused it, or has revoked a token. Remedy: `rollout resume`.
    Operator,
    /// A step has failed. Remedy: `rollout retry`, `rollout skip` or `rollout stop`. Or go back, or start a good release.
    StepFailed,
    /// A service has become unhealthy on a machine that is done. Remedy: Read its log. Repair it and `rollout resume`, or go
    /// back.
    MemberUnhealthy,
    /// A node has been away for `reboot_timeout` during its step, or for `lost_after` before it. Remedy: Start the machine and
    /// `rollout resume`. Or skip the node, or remove it.
    NodeAway,
    /// Nothing has moved for `progress_deadline`. Remedy: Fix what `rollcall explain` names, and `rollout resume`.
    ProgressDeadline,
    /// More members have failed than `max_failure_ratio` allows. Remedy: As for `step_failed`. If no step has failed, repair
    /// the unhealthy members and `rollout resume`.
    FailureRatio,
    /// A step of the rollback has failed, or a member has become unhealthy after it. Remedy: `rollout retry`, or `rollout
    /// resume` if no step has failed. Or start a good release.
    RollbackFailed,
    /// A service was killed, or has ended uncleanly during its stop. Remedy: Check its data, and `rollout resume`. Since
    /// feature level 2.
    ServiceKilled,
    /// A member could not be rolled back after its update. Remedy: `rollout resume` to accept that, or `rollout stop`.
    NoWayBack,
    /// An alert of `fail_on_alerts` has begun since the first member went down. Remedy: Go back, or `rollout resume` once the
    /// alert has ended, or `rollout pass-alert`. Since feature level 7.
    AlertFiring,
    /// Whoever started the patch, run or drain was removed, or their key was revoked. Remedy: `rollout resume` to take it over,
    /// or `rollout stop`. Since feature level 8.
    StarterRemoved,
}
