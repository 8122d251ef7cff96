//! Why something remains on a machine after an occurrence. Each reason prints as a sentence about the machine or its updates.

use std::fmt;

use bincode::{Decode, Encode};
use rollcall_ident::{GroupName, RolloutId};

use super::GroupOutcome;
use crate::model::state::SkipCause;
use crate::model::task::LeftStep;

/// Why an occurrence has not finished a machine, or has left something on it. The names are part of the API.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
#[expect(missing_docs, reason = "the text of each reason says what it is")]
pub enum LeftReason {
    BeyondRights,
    LeftForLater(Box<LeftStep>),
    Skipped(SkipCause),
    Failed,
    Unfinished,
    SelectedLater,
    InOtherPatch(RolloutId),
    NotUpgraded {
        group: GroupName,
        step: Option<Box<LeftStep>>,
    },
    PatchNotStarted,
    /// Since feature level 10, as are the reasons below.
    Held,
    Blocked(Option<String>),
    Suspect,
    Adopted {
        group: GroupName,
        outcome: Option<GroupOutcome>,
    },
    Unmarked,
    Unplanned,
    NoScan(Option<String>),
    DeadSources(Vec<String>),
    NoSecuritySource,
    NoSystemSource(String),
    RebootDue(String),
    OldCode(Vec<String>),
    NewConfigFiles(Vec<String>),
    FailedScripts(Vec<String>),
    Excluded,
    Phased,
    PutOff(Box<super::PutOff>),
    InterruptedJobs(Vec<String>),
}

impl LeftReason {
    /// What to say of a machine that is unfinished for this reason. A step may have failed after its installation.
    pub(super) fn as_verdict(&self) -> String {
        if *self == Self::Failed { self.to_string() } else { format!("not updated, because {self}") }
    }
}

impl fmt::Display for LeftReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::LeftForLater(step) => return step.fmt(f),
            Self::InOtherPatch(id) => return write!(f, "the patch {id} has not finished with it"),
            Self::NotUpgraded { group, step: None } => return write!(f, "it lacks the upgrade of {group}"),
            Self::NotUpgraded { group, step: Some(step) } => {
                return write!(f, "it lacks the upgrade of {group}: {step}");
            }
            Self::Blocked(Some(cause)) => return write!(f, "they can't be installed: {cause}"),
            Self::Adopted { group, outcome: None } => {
                return write!(f, "they wait for `rollcall upgrade {group}`");
            }
            Self::Adopted { group, outcome: Some(GroupOutcome::Upgraded | GroupOutcome::UpToDate) } => {
                return write!(f, "{group} has adopted them, and takes other versions");
            }
            Self::Adopted { group, outcome: Some(outcome) } => {
                return write!(f, "{group} has adopted them, and the result of its upgrade is `{outcome}`");
            }
            Self::NoScan(Some(problem)) => return write!(f, "its scan has failed: {problem}"),
            Self::DeadSources(sources) if !sources.is_empty() => {
                return write!(f, "a source could not be read: {}", sources.join("; "));
            }
            Self::NoSystemSource(package) => {
                return write!(f, "no source offers {package}, so the distribution's own sources are missing");
            }
            Self::RebootDue(why) => return write!(f, "a reboot is due: {why}"),
            Self::OldCode(units) => return write!(f, "old code still runs in {}", units.join(", ")),
            Self::NewConfigFiles(files) => return write!(f, "it has new configuration files: {}", files.join(", ")),
            Self::FailedScripts(scripts) => {
                return write!(f, "scripts of packages have failed: {}", scripts.join("; "));
            }
            Self::PutOff(put_off) => return write!(f, "{}: {}", put_off.cause, put_off.remedy),
            Self::InterruptedJobs(jobs) => {
                return write!(f, "it was rebooted after two nights of waiting, which has ended {}", jobs.join(", "));
            }
            Self::Held => "a hold, a version lock or a priority on the machine forbids them",
            Self::Blocked(None) => "their dependencies can't be met",
            Self::Excluded => "the schedule excludes them",
            Self::Phased => "their phased rollout has not reached the machine",
            Self::Suspect => "their versions are suspect",
            Self::Unmarked => "their sources mark no security updates, and the schedule installs only those",
            Self::Unplanned => "they have appeared after the patch was planned",
            Self::NoScan(None) => "its agent has not answered with a scan",
            Self::DeadSources(_) => "a source could not be read",
            Self::NoSecuritySource => "none of its sources marks security updates",
            Self::BeyondRights => "whoever has set the schedule may not patch it",
            Self::Skipped(SkipCause::AgentTooOld) => "its agent is too old to patch",
            Self::Skipped(SkipCause::Unmanaged) => "its agent accepts no patches",
            Self::Skipped(SkipCause::Offline) => "it was not connected",
            Self::Skipped(SkipCause::Out) => "it was out",
            Self::Skipped(_) => "it was skipped",
            Self::Failed => "its step has failed",
            Self::Unfinished => "the patch has not finished with it",
            Self::PatchNotStarted => "the patch has not started in time",
            Self::SelectedLater => "the schedule did not cover it when the patch began",
        })
    }
}
