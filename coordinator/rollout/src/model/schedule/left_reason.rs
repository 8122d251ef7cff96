//! Why something remains on a machine after an occurrence. Each reason prints as a sentence about the machine or its updates.

use std::fmt;

use bincode::{Decode, Encode};
use rollcall_ident::{GroupName, RolloutId, ScheduleName};

use super::GroupOutcome;
use crate::model::state::SkipCause;
use crate::model::task::LeftStep;

/// Why a night has not updated a machine, or what else it has to say of it. The names are part of the API.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
#[expect(missing_docs, reason = "the text of each reason says what it is")]
pub enum LeftReason {
    /// Whoever has set the schedule may not patch the machine. Remedy: Let somebody with those rights set it.
    BeyondRights,
    /// The machine got no turn in time. The message says what it has waited for.
    LeftForLater(Box<LeftStep>),
    /// The machine was off or out, or its agent accepts no patches. Remedy: For a machine that is off every night, set a second
    /// schedule by day.
    Skipped(SkipCause),
    /// Its step has failed. Remedy: Repair the machine, and retry.
    Failed,
    /// The patch has not finished with it.
    Unfinished,
    /// The schedule did not cover it when the patch began.
    SelectedLater,
    /// An earlier patch has not finished with it. Remedy: Resume or stop that patch.
    InOtherPatch(RolloutId),
    /// It lacks the upgrade of an adopted group.
    NotUpgraded { group: GroupName, step: Option<Box<LeftStep>> },
    /// The patch has not started in time.
    PatchNotStarted,
    /// A hold, a version lock or a priority on the machine forbids the update. Remedy: Release it, or add the package to
    /// `--exclude`.
    Held,
    /// The update's dependencies can't be met.
    Blocked(Option<String>),
    /// A machine has broken with this version.
    Suspect,
    /// A group has adopted the package, and the schedule has not upgraded it. Remedy: Run `rollcall upgrade GROUP`.
    Adopted { group: GroupName, outcome: Option<GroupOutcome> },
    /// The schedule has `--security`, and the update's source does not mark security updates.
    Unmarked,
    /// The update has become available after the patch was planned.
    Unplanned,
    /// The machine's scan has failed, or has not ended within five minutes.
    NoScan(Option<String>),
    /// A package source has failed, or has sent under 1 kB/s for a minute.
    DeadSources(Vec<String>),
    /// The schedule has `--security`, and none of the machine's sources marks security updates.
    NoSecuritySource,
    /// No source offers the distribution's own packages, as after a lapsed subscription.
    NoSystemSource(String),
    /// A reboot is due.
    RebootDue(String),
    /// These units still run replaced files.
    OldCode(Vec<String>),
    /// Packages have brought new configuration files, such as `.dpkg-dist`.
    NewConfigFiles(Vec<String>),
    /// Scripts of packages have failed.
    FailedScripts(Vec<String>),
    /// The schedule excludes the package.
    Excluded,
    /// The distribution's phased update has not reached the machine.
    Phased,
    /// A restart or the reboot has a risk. Remedy: Remove the cause, or pass `--accept` to the schedule.
    PutOff(Box<super::PutOff>),
    /// The machine was rebooted after two nights of waiting, which has ended these jobs.
    InterruptedJobs(Vec<String>),
    /// Units have failed since a patch has restarted them. Remedy: Start them, or take that patch back.
    FailedUnits(Vec<String>),
    /// A newer kernel is installed and does not run, as after a fallback. Remedy: Wait for the next kernel, or allow another
    /// trial with `rollcall quarantine remove`.
    MissingKernel(super::MissingKernel),
    /// The schedule follows another, which has not run the update for long enough. Remedy: A wait with an end date needs none.
    /// Otherwise repair, patch or reboot staging.
    Staging(Box<super::StagingWait>),
    /// The package belongs to a group with members in a following schedule, which upgrades it whole.
    LeftToFollower { group: GroupName, follower: ScheduleName },
    /// The turn could not list the machine's sites or containers, so it has not checked them. Remedy: Check them by hand, and
    /// remove the cause.
    Unchecked(Vec<String>),
}

impl LeftReason {
    pub(crate) fn staging_wait(&self) -> Option<&super::StagingWait> {
        if let Self::Staging(wait) = self { Some(wait) } else { None }
    }

    /// Whether a group's upgrade can leave a machine for this reason.
    pub(super) fn may_be_of_upgrade(&self) -> bool {
        matches!(self, Self::NotUpgraded { .. } | Self::Failed | Self::Skipped(SkipCause::TakenBack))
    }

    /// Whether updates wait by design, until a known time.
    pub(crate) fn is_planned(&self) -> bool {
        match self {
            Self::Staging(wait) => wait.until.is_some(),
            other => matches!(other, Self::LeftToFollower { .. }),
        }
    }

    /// What to say of a machine that is unfinished for this reason. A step may have failed after its installation.
    pub(super) fn as_verdict(&self) -> String {
        if *self == Self::Failed { self.to_string() } else { format!("not updated, because {self}") }
    }
}

/// What the night has done with a group whose updates are pending. It follows the group's name.
fn fate_of_group(outcome: Option<GroupOutcome>) -> &'static str {
    match outcome {
        None => "which the schedule does not upgrade",
        Some(GroupOutcome::Failed) => "whose upgrade has failed",
        Some(GroupOutcome::Paused) => "whose upgrade is paused",
        Some(GroupOutcome::Stopped) => "whose upgrade was stopped",
        Some(GroupOutcome::Left | GroupOutcome::Planning) => "which the night could not upgrade",
        Some(GroupOutcome::Incomplete | GroupOutcome::Running) => "whose upgrade has not reached all members",
        Some(GroupOutcome::Withheld) => "which the schedule leaves as it is",
        Some(GroupOutcome::Waiting) => "which waits for a later upgrade",
        Some(GroupOutcome::Upgraded | GroupOutcome::UpToDate) => "which takes other versions",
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
            Self::Adopted { group, outcome } => {
                return write!(f, "they belong to {group}, {}", fate_of_group(*outcome));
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
            Self::FailedUnits(units) => return write!(f, "units have failed after a patch: {}", units.join(", ")),
            Self::Unchecked(gaps) => return write!(f, "it was not fully checked: {}", gaps.join("; ")),
            Self::MissingKernel(kernel) => return kernel.fmt(f),
            Self::Staging(wait) => return wait.fmt(f),
            Self::LeftToFollower { group, follower } => {
                return write!(f, "they belong to {group}, which the schedule {follower} upgrades");
            }
            Self::Held => "a hold, a version lock or a priority on the machine forbids them",
            Self::Blocked(None) => "their dependencies can't be met",
            Self::Excluded => "the schedule excludes them",
            Self::Phased => "their phased rollout has not reached the machine",
            Self::Suspect => "their versions are suspect",
            Self::Unmarked => "their sources mark no security updates, and the schedule installs only those",
            Self::Unplanned => "they have become available after the patch was planned",
            Self::NoScan(None) => "its agent has not answered with a scan",
            Self::DeadSources(_) => "a source could not be read",
            Self::NoSecuritySource => "none of its sources marks security updates",
            Self::BeyondRights => "whoever has set the schedule may not patch it",
            Self::Skipped(SkipCause::AgentTooOld) => "its agent is too old to patch",
            Self::Skipped(SkipCause::Unmanaged) => "its agent accepts no patches",
            Self::Skipped(SkipCause::Offline) => "it was not connected",
            Self::Skipped(SkipCause::Out) => "it was out",
            Self::Skipped(SkipCause::TakenBack) => "the patch was taken back there",
            Self::Skipped(_) => "it was skipped",
            Self::Failed => "its step has failed",
            Self::Unfinished => "the patch has not finished with it",
            Self::PatchNotStarted => "the patch has not started in time",
            Self::SelectedLater => "the schedule did not cover it when the patch began",
        })
    }
}
