//! What an occurrence has done, and what remains.

use std::fmt;

use bincode::{Decode, Encode, record};
use rollcall_ident::{GroupName, NodeName, RolloutId, WallTime};

use super::{GroupOutcome, GroupPart, Occurrence};
use crate::model::answer::{NameList, Reason};
use crate::model::log::Actor;
use crate::model::policy::in_words;
use crate::model::state::SkipCause;
use crate::model::task::LeftStep;

/// BOUND: the machines, and the groups, whose reasons a message has.
const MAX_DESCRIBED: usize = 5;

/// How an occurrence has ended. The names are part of the API.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode, strum::Display)]
#[strum(serialize_all = "snake_case")]
pub enum OccurrenceOutcome {
    /// Every machine has what the occurrence could give it.
    Complete,
    /// It has left machines or groups, or some machines could not read a source.
    Incomplete,
    /// Its patch or one of its upgrades is paused.
    Paused,
    /// Its patch was stopped or denied.
    Stopped,
    /// Its window has passed without a patch.
    Missed,
    /// All groups were frozen.
    Frozen,
    /// The schedule waited for a person to take it over.
    Halted,
}

/// The one record of an occurrence that has ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OccurrenceResult {
    /// As it was at its end.
    pub occurrence: Occurrence,
    /// How it has ended.
    pub outcome: OccurrenceOutcome,
    /// When that was recorded.
    pub ended_at: WallTime,
    /// The selected machines, without those that are out.
    pub machine_count: u32,
    /// Those that it has changed, and whose steps have succeeded.
    pub patched_count: u32,
    /// The first packages that those have got.
    pub packages: Vec<String>,
    /// They have got further ones.
    pub has_more_packages: bool,
    /// The first machines that it has not finished.
    pub left: Vec<LeftMachine>,
    /// The number of all of those.
    pub left_count: u32,
    /// The machines that could not read one of their sources.
    pub with_dead_source: NameList,
    /// The machines whose last reports have security updates.
    pub with_security_updates: NameList,
    /// The machines that may have some, because their last scan has failed, is overdue, or is older than their upgrade.
    pub without_scan: NameList,
    /// The first adopted groups whose packages have updates, and which the schedule does not upgrade.
    pub groups_to_upgrade: Vec<GroupName>,
    /// Why its patch was stopped.
    pub stopped_because: Option<Reason>,
    /// The first groups of which there is something to say, the worst first.
    pub groups: Vec<GroupPart>,
    /// The groups whose upgrades have reached all members.
    pub upgraded_group_count: u32,
    /// Those that it has left, or whose upgrades have not.
    pub left_group_count: u32,
    /// The first versions that it keeps from its machines because they are suspect, in words.
    pub suspect_versions: String,
    /// Who has stopped or paused its patch. Since feature level 10.
    pub halted_by: Option<Actor>,
}

/// What an occurrence has done to a machine, from worst to best. The names are part of the API.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Encode, Decode, strum::Display)]
#[strum(serialize_all = "snake_case")]
pub enum MachineOutcome {
    /// Its step has failed, or it was not well afterwards.
    Failed,
    /// It lacks the patch, or the upgrade of one of its groups.
    Left,
    /// It could not read a source.
    Unknown,
    /// It was out.
    Out,
    /// It has got a patch or an upgrade.
    Changed,
    /// There was nothing to install.
    Unchanged,
}

/// One machine in one occurrence.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub struct MachineMark {
    /// The worst of what its patch and its upgrades have done.
    pub outcome: MachineOutcome,
    /// The work that this is about.
    pub rollout: Option<RolloutId>,
}

/// A machine that an occurrence has not finished.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct LeftMachine {
    /// The machine.
    pub node: NodeName,
    /// Why.
    pub reason: LeftReason,
}

/// Why an occurrence has not finished a machine. The names are part of the API.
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
    NotUpgraded { group: GroupName, step: Option<Box<LeftStep>> },
    PatchNotStarted,
}

record! { OccurrenceResult {
    required: [occurrence, outcome, ended_at],
    optional: [
        1 machine_count, 2 patched_count, 3 packages, 4 has_more_packages, 5 left, 6 left_count, 7 with_dead_source,
        8 with_security_updates, 9 groups_to_upgrade, 10 stopped_because, 11 groups, 12 upgraded_group_count,
        13 left_group_count, 14 suspect_versions, 15 without_scan, 16 halted_by,
    ],
}}

impl OccurrenceOutcome {
    /// Whether the machines were asked.
    #[must_use]
    pub fn has_run(self) -> bool {
        !matches!(self, Self::Missed | Self::Frozen | Self::Halted)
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

impl OccurrenceResult {
    /// A result that says nothing about any machine.
    pub(crate) fn new(occurrence: Occurrence, outcome: OccurrenceOutcome, ended_at: WallTime) -> Self {
        Self {
            occurrence,
            outcome,
            ended_at,
            machine_count: 0,
            patched_count: 0,
            packages: Vec::new(),
            has_more_packages: false,
            left: Vec::new(),
            left_count: 0,
            with_dead_source: NameList::default(),
            with_security_updates: NameList::default(),
            without_scan: NameList::default(),
            groups_to_upgrade: Vec::new(),
            stopped_because: None,
            groups: Vec::new(),
            upgraded_group_count: 0,
            left_group_count: 0,
            suspect_versions: String::new(),
            halted_by: None,
        }
    }

    /// It completes a sentence about the schedule.
    #[must_use]
    pub fn summary(&self) -> String {
        let groups = |count| if count == 1 { "1 group".to_owned() } else { format!("{count} groups") };
        let upgrades = match (self.upgraded_group_count, self.left_group_count) {
            (0, 0) => return self.summary_of_machines(),
            (upgraded, 0) => format!("has upgraded {}", groups(upgraded)),
            (0, left) => format!("has not finished {}", groups(left)),
            (upgraded, left) => format!("has upgraded {}, and has not finished {left}", groups(upgraded)),
        };
        let is_of_upgrade =
            |left: &LeftMachine| matches!(left.reason, LeftReason::NotUpgraded { .. } | LeftReason::Failed);
        if self.outcome.has_run() && self.occurrence.idle_machines.is_some() && self.left.iter().all(is_of_upgrade) {
            return format!("{upgrades}; there was nothing to patch");
        }
        format!("{}; it {upgrades}", self.summary_of_machines())
    }

    fn summary_of_machines(&self) -> String {
        let Self { patched_count, machine_count, left_count, .. } = *self;
        let due = in_words(self.occurrence.opens_at);
        let machines = if machine_count == 1 { "1 machine".to_owned() } else { format!("{machine_count} machines") };
        let left = if left_count == 0 { String::new() } else { format!(", and left {left_count}") };
        let work = format!("has patched {patched_count} of {machines}{left}");
        match self.outcome {
            OccurrenceOutcome::Complete if machine_count == 0 => "had no machine to patch".to_owned(),
            OccurrenceOutcome::Complete if patched_count == 0 => format!("had nothing to install on {machines}"),
            OccurrenceOutcome::Complete if patched_count < machine_count => {
                format!("{work}; the rest had nothing to install")
            }
            OccurrenceOutcome::Incomplete if left_count == 0 && !self.with_dead_source.named().is_empty() => {
                format!("{work}, and some updates are unknown")
            }
            OccurrenceOutcome::Complete | OccurrenceOutcome::Incomplete => work,
            OccurrenceOutcome::Paused if self.groups.iter().any(|part| part.outcome == GroupOutcome::Paused) => {
                format!("{work}; an upgrade is paused")
            }
            OccurrenceOutcome::Paused => match &self.halted_by {
                Some(by) => format!("{work}; its patch was paused by {}", by.0),
                None => format!("{work}; its patch is paused"),
            },
            OccurrenceOutcome::Stopped => match &self.halted_by {
                Some(by) => format!("{work}; its patch was stopped by {}", by.0),
                None => format!("{work}; its patch was stopped"),
            },
            OccurrenceOutcome::Missed => format!("has missed its occurrence of {due}"),
            OccurrenceOutcome::Frozen => format!("has skipped its occurrence of {due} for a freeze"),
            OccurrenceOutcome::Halted => format!("has skipped its occurrence of {due}, because it had stopped"),
        }
    }

    /// What it has installed and what remains, one clause each.
    #[must_use]
    pub fn details(&self) -> Vec<String> {
        let mut clauses = Vec::from_iter(self.stopped_because.as_ref().map(ToString::to_string));
        if self.outcome == OccurrenceOutcome::Missed
            || (self.outcome.has_run() && !self.occurrence.has_asked_machines())
        {
            clauses.push(match self.occurrence.problem.as_str() {
                "" if self.occurrence.is_cut_short => "it has ended early, before its patch".to_owned(),
                "" => "no leader has started its patch in time".to_owned(),
                problem => format!("its patch could not start: {problem}"),
            });
        }
        if !self.packages.is_empty() {
            let more = if self.has_more_packages { " and more" } else { "" };
            clauses.push(format!("installed: {}{more}", self.packages.join(", ")));
        }
        clauses.extend(self.groups.iter().take(MAX_DESCRIBED).map(|part| format!("{} {part}", part.group)));
        clauses.extend(self.left.iter().take(MAX_DESCRIBED).map(|left| format!("{}: {}", left.node, left.reason)));
        if self.left_count as usize > MAX_DESCRIBED {
            clauses.push(format!("{} more were left", self.left_count as usize - MAX_DESCRIBED));
        }
        if !self.suspect_versions.is_empty() {
            clauses.push(format!("suspect versions are left out: {}", self.suspect_versions));
        }
        if !self.with_dead_source.named().is_empty() {
            clauses.push(format!("a source could not be read on {}", self.with_dead_source));
        }
        if !self.with_security_updates.named().is_empty() {
            clauses.push(format!("security updates are pending on {}", self.with_security_updates));
        }
        if !self.without_scan.named().is_empty() {
            clauses.push(format!("it is unknown whether security updates remain on {}", self.without_scan));
        }
        if !self.groups_to_upgrade.is_empty() {
            let groups: Vec<&str> = self.groups_to_upgrade.iter().map(GroupName::as_str).collect();
            clauses.push(format!("adopted packages wait for `rollcall upgrade {}`", groups.join(" ")));
        }
        clauses
    }
}
