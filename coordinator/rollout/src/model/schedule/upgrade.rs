//! The upgrades of an occurrence: what the leader has found for each adopted group, and the terms of its rollout.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

use bincode::{Decode, Encode, record};
use rollcall_ident::{GroupName, KeyId, NodeId, Revision, RolloutId, WallTime};

use super::ScheduleSpec;
use crate::model::answer::Reason;
use crate::model::log::Actor;
use crate::model::state::{Rollout, RolloutStatus, Upgrade};
use crate::model::task::{PatchedVersion, StagedVersions};

/// What a night has done with an adopted group, from worst to best. The names are part of the API.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Encode, Decode, strum::Display)]
#[strum(serialize_all = "snake_case")]
pub enum GroupOutcome {
    /// Its upgrade goes back, or has a step that has failed.
    Failed,
    /// Its upgrade is paused.
    Paused,
    /// A person has ended its upgrade.
    Stopped,
    /// It is not updated, because the version has failed before, is suspect, needs a one-way hop or more than a patch's rights,
    /// or because `upgrade` would refuse.
    Left,
    /// Some members lack its versions.
    Incomplete,
    /// The leader has not decided yet.
    #[default]
    Planning,
    /// Its upgrade has not ended.
    Running,
    /// Its members have got new versions.
    Upgraded,
    /// It is not updated, because a package is held or excluded. Or the schedule has `--security`, and the group has no
    /// security update.
    Withheld,
    /// The group or the schedule that it follows proves no version yet, its members are out, or a window or a freeze keeps it closed.
    Waiting,
    /// It has the versions that it should have.
    UpToDate,
}

/// What the leader has found for a group.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub struct GroupVerdict {
    /// With [`GroupOutcome::Planning`], the leader tries again.
    pub outcome: GroupOutcome,
    /// Why the group does not get the newest versions.
    pub why: String,
    /// The leader's pack has newer hooks than the group.
    pub has_older_hooks: bool,
}

/// One adopted group in one occurrence. It prints as the end of a sentence about the group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupPart {
    /// The group.
    pub group: GroupName,
    /// When it last became due for a plan.
    pub due_since: Revision,
    /// How it stands.
    pub outcome: GroupOutcome,
    /// What the leader has found.
    pub verdict: GroupVerdict,
    /// Its upgrade, once that has started.
    pub rollout: Option<RolloutId>,
    /// The versions of that upgrade, in words.
    pub versions: String,
    /// The other rollout for which it was left.
    pub(crate) other_rollout: Option<RolloutId>,
    /// Who has stopped, aborted or paused its upgrade. Since feature level 10.
    pub(crate) halted_by: Option<Actor>,
}

/// An upgrade that the leader has planned for an occurrence.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct PlannedUpgrade {
    /// The revision of the occurrence.
    pub occurrence: Revision,
    /// It must be a routine one.
    pub upgrade: Upgrade,
    /// Its versions, in words.
    pub versions: String,
    /// The members whose installed versions the planner has not checked.
    pub unplanned_nodes: BTreeSet<NodeId>,
    /// It names an obstacle if the upgrade only catches members up, because the group can't have newer versions.
    pub verdict: GroupVerdict,
}

/// What a rollout has if an occurrence has started it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct UpgradeTerms {
    pub spec: Arc<ScheduleSpec>,
    /// No member begins its upgrade from this time on.
    pub until: WallTime,
    /// Who has run `schedule start`. Like its starter, they can't approve it.
    pub requested_by: Option<Actor>,
    /// It has left the members that were still waiting.
    pub is_over: bool,
    pub left_count: u32,
    /// The turns that were given back for lack of progress, at feature level 9.
    pub slow_turn_count: u32,
    /// As in a patch. Since feature level 10.
    pub slow_nodes: BTreeSet<NodeId>,
    /// No result of an occurrence will tell of its end.
    pub outlasts_occurrence: bool,
    pub has_changed_nothing: bool,
    /// Below feature level 11: what its members have got beside the service's own packages.
    pub dependencies: BTreeSet<PatchedVersion>,
    pub shared_version: Option<SharedVersion>,
    /// The key with which the schedule was set. Since feature level 10.
    pub setter_key: Option<KeyId>,
    /// The failure after which the upgrade has gone back without a person. Since feature level 11.
    pub went_back_for: Option<Reason>,
    /// The group follows the schedule's staging. Since feature level 11.
    pub staged: Option<Arc<StagedVersions>>,
}

/// How an upgrade stands with those that bring the same version to other groups.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) enum SharedVersion {
    /// It has the first turn of all, and others wait for that.
    GoesFirst,
    /// This member of another group has that turn.
    Awaits(NodeId),
    /// The upgrade of this group has failed.
    FailedIn(GroupName),
}

record! { GroupPart {
    required: [group, due_since],
    optional: [1 outcome, 2 verdict, 3 rollout, 4 versions, 5 other_rollout, 6 halted_by],
}}

record! { UpgradeTerms {
    required: [spec, until],
    optional: [
        1 requested_by, 2 is_over, 3 left_count, 4 slow_turn_count, 5 outlasts_occurrence, 6 has_changed_nothing, 7 dependencies,
        8 shared_version, 9 setter_key, 10 slow_nodes, 11 went_back_for, 12 staged,
    ],
}}

impl GroupOutcome {
    /// Whether the group lacks something that nobody has chosen to keep from it.
    #[must_use]
    pub fn is_trouble(self) -> bool {
        self <= Self::Incomplete
    }

    pub(crate) fn is_open(self) -> bool {
        matches!(self, Self::Planning | Self::Running)
    }
}

impl GroupPart {
    pub(crate) fn new(group: GroupName, due_since: Revision) -> Self {
        let verdict = GroupVerdict::default();
        Self {
            group,
            due_since,
            outcome: verdict.outcome,
            verdict,
            rollout: None,
            versions: String::new(),
            other_rollout: None,
            halted_by: None,
        }
    }

    /// Whether a result names it.
    #[must_use]
    pub fn is_notable(&self) -> bool {
        self.outcome != GroupOutcome::UpToDate || self.verdict.has_older_hooks
    }
}

impl fmt::Display for GroupPart {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { group, versions, verdict, .. } = self;
        match (self.rollout, self.outcome) {
            (Some(id), GroupOutcome::Failed) => write!(f, "has a failed or aborted upgrade to {versions}, {id}"),
            (Some(id), GroupOutcome::Paused) => write!(f, "has a paused upgrade to {versions}, {id}"),
            (Some(id), GroupOutcome::Stopped) => write!(f, "has a stopped upgrade to {versions}, {id}"),
            (Some(id), GroupOutcome::Incomplete) => write!(f, "has members that {id} has not taken to {versions}"),
            (Some(id), GroupOutcome::Running) => write!(f, "is being upgraded to {versions} by {id}"),
            (Some(id), _) => write!(f, "was upgraded to {versions} by {id}"),
            (None, GroupOutcome::Planning) => f.write_str("has no plan yet"),
            (None, GroupOutcome::UpToDate) => f.write_str("is up to date"),
            (None, GroupOutcome::Incomplete) => f.write_str("has members that keep another release"),
            (None, GroupOutcome::Withheld | GroupOutcome::Waiting) => f.write_str("stays as it is"),
            // Without a plan, nobody knows whether it has an update.
            (None, _) => match (self.other_rollout, verdict.outcome == GroupOutcome::Planning) {
                (Some(other), true) => {
                    write!(f, "was not checked for updates, because its rollout {other} has not ended")
                }
                (Some(other), false) => write!(f, "was not updated, because its rollout {other} has not ended"),
                (None, true) if verdict.why.is_empty() => {
                    f.write_str("was not checked for updates, because the time was over")
                }
                (None, true) => f.write_str("could not be checked for updates"),
                (None, false) => f.write_str("was not updated"),
            },
        }?;
        if let Some(by) = &self.halted_by {
            write!(f, ", which {} has halted", by.0)?;
        }
        if !verdict.why.is_empty() {
            write!(f, "{}: {}", if self.rollout.is_some() { ", and gets nothing newer" } else { "" }, verdict.why)?;
        }
        // A peer may refuse that command for a group in trouble.
        if verdict.has_older_hooks && !self.outcome.is_trouble() {
            write!(f, "; it has older hooks, which `rollcall upgrade {group}` swaps")?;
        }
        Ok(())
    }
}

impl Rollout {
    pub(crate) fn requested_by(&self) -> Option<&Actor> {
        self.upgrade_terms.as_ref()?.requested_by.as_ref()
    }

    /// The failure after which a night has taken this upgrade back, once all members are well again.
    #[must_use]
    pub fn taken_back_for(&self) -> Option<&Reason> {
        self.upgrade_terms.as_ref()?.went_back_for.as_ref().filter(|_| self.status == RolloutStatus::RolledBack)
    }

    /// The members that a schedule's upgrade has left for later.
    #[must_use]
    pub fn left_count(&self) -> u32 {
        self.upgrade_terms.as_ref().map_or(0, |terms| terms.left_count)
    }

    /// Whether it is a schedule's upgrade that has ended before any member took it. It then counts as never started.
    #[must_use]
    pub fn has_changed_nothing(&self) -> bool {
        self.upgrade_terms.as_ref().is_some_and(|terms| terms.has_changed_nothing)
    }
}
