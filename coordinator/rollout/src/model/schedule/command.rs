//! The commands, events and rejections of schedules.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

use bincode::{Decode, Encode};
use rollcall_ident::{GroupName, NodeId, NodeName, Revision, ScheduleName, UserName, WallTime};

use super::{
    GroupPart, GroupVerdict, MAX_SCHEDULES, MachineScan, OccurrenceResult, Offer, OfferKey, PlannedUpgrade,
    ScheduleSpec, SealedUrl,
};
use crate::model::answer::Reason;
use crate::model::log::Command;
use crate::model::policy::in_words;
use crate::model::task::{PatchedVersion, VersionSets};

/// A command for one schedule.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct ScheduleCommand {
    /// The schedule.
    pub name: ScheduleName,
    /// What to do.
    pub verb: ScheduleVerb,
}

/// What a command does to a schedule. The leader's verbs name the revision of their occurrence.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[expect(missing_docs, reason = "the fields are what their names say")]
pub enum ScheduleVerb {
    /// Creates or replaces it. It gets the caller's rights.
    Set(Arc<ScheduleSpec>),
    /// Removes it. The work that it has started goes on.
    Remove,
    /// Begins an occurrence now.
    Start,
    /// Starts the patch. The leader proposes this in the name of whoever has set the schedule.
    StartPatch { occurrence: Revision, versions: VersionSets, planned_nodes: BTreeSet<NodeId> },
    /// Every machine that can take part has answered, and none has work.
    NoteNoWork { occurrence: Revision, planned_nodes: BTreeSet<NodeId> },
    /// The leader could not start the patch, and tries again.
    NoteProblem { occurrence: Revision, problem: String },
    /// Starts the upgrade of a group, in the name of whoever has set the schedule.
    StartUpgrade(Box<PlannedUpgrade>),
    /// The group gets no upgrade, or none yet.
    NoteGroup { occurrence: Revision, group: GroupName, verdict: GroupVerdict },
    /// Scans for the end of the occurrence. A machine has none if it lacks one after the last batch. Since feature level 10, as
    /// are the verbs below.
    NoteScans { occurrence: Revision, scans: Vec<(NodeId, Arc<MachineScan>)>, is_last: bool },
    /// Like `Set`, which keeps the ping. This replaces or removes it.
    SetWithPing(Arc<ScheduleSpec>, Option<SealedUrl>),
    /// The leader has made the request for the occurrence that has ended at this time, or has given up.
    NotePing { due_since: WallTime, problem: Option<String> },
    /// What has changed on the machines of a staging: each version with whether it is in use, and those that are gone. Since
    /// feature level 11, as are the verbs below.
    NoteVersions { present: Vec<(PatchedVersion, bool)>, gone: Vec<PatchedVersion> },
    /// What a follower's night may install, by the state at `chosen_at`.
    NoteOffers { occurrence: Revision, chosen_at: Revision, offers: Vec<(OfferKey, Offer)>, fixes: VersionSets },
    /// The group's upgrade needs a package that still waits for staging.
    NoteDependents { occurrence: Revision, group: GroupName },
}

impl ScheduleVerb {
    /// Whether it sets or serves a schedule that follows another.
    pub(crate) fn is_of_staging(&self) -> bool {
        match self {
            Self::Set(spec) | Self::SetWithPing(spec, _) => spec.follows.is_some(),
            other => matches!(other, Self::NoteVersions { .. } | Self::NoteOffers { .. } | Self::NoteDependents { .. }),
        }
    }

    /// The command that does this to the schedule.
    #[must_use]
    pub fn on(self, name: &ScheduleName) -> Command {
        Command::Schedule(Box::new(ScheduleCommand { name: name.clone(), verb: self }))
    }
}

/// A change of a schedule.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct ScheduleEvent {
    /// The schedule.
    pub name: ScheduleName,
    /// What has happened to it.
    pub change: ScheduleChange,
}

/// What has happened to a schedule. The names are part of the API.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
#[expect(missing_docs, reason = "the text of each event says what it is")]
pub enum ScheduleChange {
    ScheduleSet(Arc<ScheduleSpec>),
    ScheduleRemoved,
    OccurrenceBegan { until: WallTime },
    OccurrenceDelayed { problem: String },
    OccurrenceEnded(Arc<OccurrenceResult>),
    NoPatchNeeded,
    GroupChecked(GroupPart),
}

impl fmt::Display for ScheduleEvent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "schedule {} ", self.name)?;
        match &self.change {
            ScheduleChange::ScheduleSet(spec) => {
                write!(f, "set: {}; {}", spec.window, spec.patch.rules.description())?;
                spec.follows
                    .iter()
                    .try_for_each(|follow| write!(f, "; follows {} after {}", follow.staging, follow.min_age))
            }
            ScheduleChange::ScheduleRemoved => f.write_str("removed"),
            ScheduleChange::OccurrenceBegan { until } => write!(f, "has begun, and has until {}", in_words(*until)),
            ScheduleChange::OccurrenceDelayed { problem } => write!(f, "can't start its patch yet: {problem}"),
            ScheduleChange::OccurrenceEnded(result) => f.write_str(&result.summary()),
            ScheduleChange::NoPatchNeeded => f.write_str("has found nothing to patch"),
            ScheduleChange::GroupChecked(part) => write!(f, "has checked {}, which {part}", part.group),
        }
    }
}

/// Why a command for a schedule has no effect.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, thiserror::Error, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
#[expect(missing_docs, reason = "the messages say what they are")]
pub enum ScheduleRejection {
    #[error("there is no schedule {0}; `rollcall schedule list` shows them")]
    UnknownSchedule(ScheduleName),
    #[error("there are {MAX_SCHEDULES} schedules already; remove one")]
    TooManySchedules,
    #[error("{field}: {problem}")]
    InvalidSchedule { field: String, problem: Reason },
    #[error("the key {0} expires, and the schedule would stop with it; log in, or use a key without `--ttl`")]
    KeyExpires(UserName),
    #[error("the schedule {0} is running already; see `rollcall schedule list {0}`")]
    OccurrenceRunning(ScheduleName),
    #[error(
        "the schedule {0} has stopped; `rollcall schedule list {0}` says why, and `rollcall schedule set` takes it over"
    )]
    ScheduleHalted(ScheduleName),
    #[error("the night has changed since its machines were asked")]
    OccurrenceChanged,
    #[error("its upgrade brings more than newer versions, so you must run `rollcall upgrade {0}`")]
    UpgradeNeedsPerson(GroupName),
    #[error("the schedule {0} would follow itself, directly or through others")]
    FollowCycle(ScheduleName),
    #[error(
        "the schedule {follower} would have no machine, because {staging} may patch all of them; give {staging} fewer"
    )]
    FollowerEmptied { follower: ScheduleName, staging: ScheduleName },
    #[error("the schedule {follower} follows {staging}; first remove it, or set it with `--no-follow`")]
    ScheduleFollowed { follower: ScheduleName, staging: ScheduleName },
    #[error("the agent of {0} is older than version 0.8, and would ignore `--follow`; upgrade rollcall-node there")]
    FollowerTooOld(NodeName),
}
