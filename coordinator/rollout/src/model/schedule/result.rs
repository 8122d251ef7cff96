//! What an occurrence has done, and what remains.

use bincode::{Decode, Encode, record};
use rollcall_ident::{GroupName, Millis, NodeName, RolloutId, StableSort as _, WallTime};

use super::remainder::{counted, sentences_of};
use super::{GroupOutcome, GroupPart, LeftReason, Occurrence, Remainders, SharedRemainder};
use crate::model::answer::{NameList, Reason};
use crate::model::log::Actor;
use crate::model::policy::in_words;
use crate::model::state::SkipCause;
use crate::model::task::TakenBack;

/// BOUND: the machines, and the groups, whose reasons a message has.
const MAX_DESCRIBED: usize = 5;

/// A leader records the end of a window within this time.
const PROMPT_RECORD: Millis = Millis::from_secs(10);

/// How a night of a schedule has ended. The names are part of the API.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode, strum::Display)]
#[strum(serialize_all = "snake_case")]
pub enum OccurrenceOutcome {
    /// Every machine is finished, and is known to lack no security update, except phased and excluded ones.
    Complete,
    /// A machine or a group is not updated, a machine is unknown, or the schedule selects no machine.
    Incomplete,
    /// Its patch or one of its upgrades was paused at the window's end.
    Paused,
    /// Its patch was stopped or denied.
    Stopped,
    /// Its window has passed without a patch.
    Missed,
    /// All groups were frozen until the window's end.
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
    /// The selected machines. Those that are out count only if their agents can scan.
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
    /// The machines that could not read one of their sources. This and the next two have only machines without scans.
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
    /// Who has stopped or paused its patch. Since feature level 10, as are the fields below.
    pub halted_by: Option<Actor>,
    /// What its machines still lack.
    pub remainders: Remainders,
    /// It is the first with the guards of feature level 10, and the schedule is older than those.
    pub announces_guards: bool,
    /// The machines that it has rebooted.
    pub rebooted: NameList,
    /// A person must act, for a remainder or for the occurrence as a whole.
    pub needs_person: bool,
    /// The first machines on which its patch was taken back.
    pub taken_back: Vec<TakenBack>,
    /// The first versions that its patch has installed although staging can't try them, in words. Since feature level 11.
    pub untried_versions: String,
    /// The same for those whose age it has waived.
    pub waived_versions: String,
}

/// What an occurrence has done to a machine. The names are part of the API.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode, strum::Display)]
#[strum(serialize_all = "snake_case")]
pub enum MachineOutcome {
    /// Its step has failed, or it was not well afterwards.
    Failed,
    /// It lacks the patch, or the upgrade of one of its groups.
    Left,
    /// Nobody knows what it lacks.
    Unknown,
    /// It was out.
    Out,
    /// It has got a patch or an upgrade.
    Changed,
    /// There was nothing to install.
    Unchanged,
    /// The occurrence has finished it, and it still lacks security updates. Since feature level 10.
    Lacking,
    /// The patch was taken back there, and it is well. Since feature level 10.
    TakenBack,
}

impl MachineOutcome {
    /// The worst has the lowest.
    pub(crate) fn rank(self) -> u8 {
        match self {
            Self::Failed => 0,
            Self::TakenBack => 1,
            Self::Left => 2,
            Self::Lacking => 3,
            Self::Unknown => 4,
            Self::Out => 5,
            Self::Changed => 6,
            Self::Unchanged => 7,
        }
    }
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

record! { OccurrenceResult {
    required: [occurrence, outcome, ended_at],
    optional: [
        1 machine_count, 2 patched_count, 3 packages, 4 has_more_packages, 5 left, 6 left_count, 7 with_dead_source,
        8 with_security_updates, 9 groups_to_upgrade, 10 stopped_because, 11 groups, 12 upgraded_group_count,
        13 left_group_count, 14 suspect_versions, 15 without_scan, 16 halted_by, 17 remainders, 18 rebooted, 19 needs_person,
        20 announces_guards, 21 taken_back, 22 untried_versions, 23 waived_versions,
    ],
}}

impl OccurrenceOutcome {
    /// Whether the machines were asked.
    #[must_use]
    pub fn has_run(self) -> bool {
        !matches!(self, Self::Missed | Self::Frozen | Self::Halted)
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
            remainders: Remainders::default(),
            rebooted: NameList::default(),
            needs_person: false,
            announces_guards: false,
            taken_back: Vec::new(),
            untried_versions: String::new(),
            waived_versions: String::new(),
        }
    }

    /// It completes a sentence about the schedule. It asks for no help: a concern does that, with names and advice, and only
    /// for as long as the need lasts.
    #[must_use]
    pub fn summary(&self) -> String {
        let mut summary = self.report().join("; it ");
        summary.extend(self.halt_of_patch().map(|halt| format!("; its patch {halt}")));
        summary.extend(self.has_paused_upgrade().then_some("; an upgrade is paused"));
        summary
    }

    /// What it has taken back, has left and has done. Each clause completes a sentence about the schedule.
    pub(crate) fn report(&self) -> Vec<String> {
        let mut taken_back = Vec::from_iter(self.taken_back.iter().map(|machine| &machine.node));
        taken_back.stable_sort();
        taken_back.dedup();
        let mut clauses = Vec::new();
        if taken_back.is_empty() {
            clauses.extend(self.remainders.counts_in_words());
        } else {
            let nodes = NameList::of(taken_back.iter().copied(), taken_back.len());
            clauses.push(format!("has taken an update back on {nodes}"));
        }
        let upgrades = self.summary_of_upgrades();
        let had_nothing_to_patch = self.outcome.has_run()
            && self.occurrence.idle_machines.is_some()
            && self.left.iter().all(|left| left.reason.may_be_of_upgrade());
        match upgrades {
            Some(upgrades) if had_nothing_to_patch => clauses.extend([upgrades, "had nothing to patch".to_owned()]),
            Some(upgrades) if self.left_group_count > 0 => clauses.extend([upgrades, self.summary_of_machines()]),
            _ => clauses.extend([self.summary_of_machines()].into_iter().chain(upgrades)),
        }
        let waiting_count = Some(self.remainders.waiting_count).filter(|count| *count > 0);
        clauses.extend(
            waiting_count.map(|count| format!("lets updates wait as planned on {}", counted(count, "machine"))),
        );
        clauses
    }

    /// It completes a sentence about its patch, if that was paused or stopped.
    pub(crate) fn halt_of_patch(&self) -> Option<String> {
        let by = self.halted_by.as_ref().map(|by| &by.0);
        match (self.outcome, by) {
            (OccurrenceOutcome::Paused, Some(by)) => Some(format!("was paused by {by}")),
            (OccurrenceOutcome::Paused, None) if !self.has_paused_upgrade() => Some("is paused".to_owned()),
            (OccurrenceOutcome::Stopped, Some(by)) => Some(format!("was stopped by {by}")),
            (OccurrenceOutcome::Stopped, None) => Some("was stopped".to_owned()),
            _ => None,
        }
    }

    fn has_paused_upgrade(&self) -> bool {
        self.groups.iter().any(|part| part.outcome == GroupOutcome::Paused)
    }

    /// Whether the night has taken the group's upgrade back, and its members are well again.
    pub(crate) fn has_taken_back(&self, part: &GroupPart) -> bool {
        self.taken_back.iter().any(|machine| Some(machine.rollback) == part.rollout)
    }

    fn summary_of_upgrades(&self) -> Option<String> {
        let upgraded = Some(self.upgraded_group_count).filter(|count| *count > 0);
        let upgraded = upgraded.map(|count| format!("has upgraded {}", counted(count, "group")));
        let left = match (self.left_group_count, self.groups.first()) {
            (0, _) => None,
            (1, Some(worst)) if worst.outcome == GroupOutcome::Incomplete => {
                Some(format!("has not upgraded all members of {}", worst.group))
            }
            (1, Some(worst)) => Some(format!("has not upgraded {}", worst.group)),
            (count, _) => Some(format!("has not upgraded {}", counted(count, "group"))),
        };
        upgraded.into_iter().chain(left).reduce(|upgraded, left| format!("{upgraded}, and {left}"))
    }

    /// No machine counts twice. One that is patched may lack an upgrade, and one that was taken back has its own clause.
    fn summary_of_machines(&self) -> String {
        let Self { patched_count, machine_count, .. } = *self;
        let has_unfinished_upgrade = self.groups.iter().any(|part| part.rollout.is_some() && part.outcome.is_trouble());
        let taken_back = self.left.iter().filter(|left| left.reason == LeftReason::Skipped(SkipCause::TakenBack));
        let left_count = (self.left_count as usize).saturating_sub(taken_back.count());
        let due = in_words(self.occurrence.opens_at);
        let machines = counted(machine_count, "machine");
        let work = match (patched_count, if has_unfinished_upgrade { 0 } else { left_count }) {
            (0, 0) if self.outcome == OccurrenceOutcome::Incomplete && self.left_count == 0 => {
                format!("has found nothing that it can install on {machines}")
            }
            (0, 0) => "has patched no machine".to_owned(),
            (0, left_count) => format!("has not updated {left_count} of {machines}"),
            (_, 0) => format!("has patched {patched_count} of {machines}"),
            (_, left_count) => format!("has patched {patched_count} of {machines}, and has not updated {left_count}"),
        };
        match self.outcome {
            OccurrenceOutcome::Complete | OccurrenceOutcome::Incomplete if machine_count == 0 => {
                "had no machine to patch".to_owned()
            }
            OccurrenceOutcome::Complete if self.remainders.waiting_count > 0 && patched_count == 0 => {
                format!("had nothing due on {machines}")
            }
            OccurrenceOutcome::Complete if self.remainders.waiting_count > 0 => work,
            OccurrenceOutcome::Complete if patched_count == 0 => format!("had nothing to install on {machines}"),
            OccurrenceOutcome::Complete if patched_count < machine_count => {
                format!("{work}; the rest had nothing to install")
            }
            OccurrenceOutcome::Incomplete if left_count == 0 && !self.with_dead_source.named().is_empty() => {
                format!("{work}, and some updates are unknown")
            }
            OccurrenceOutcome::Complete
            | OccurrenceOutcome::Incomplete
            | OccurrenceOutcome::Paused
            | OccurrenceOutcome::Stopped => work,
            OccurrenceOutcome::Missed => format!("has missed the night of {due}"),
            OccurrenceOutcome::Frozen => format!("has skipped the night of {due} for a freeze"),
            OccurrenceOutcome::Halted => format!("has skipped the night of {due}, because it had stopped"),
        }
    }

    /// What remains and what it has installed, one clause each.
    #[must_use]
    pub fn details(&self) -> Vec<String> {
        self.clauses(&Vec::from_iter(&self.remainders.listed), &Vec::from_iter(&self.groups))
    }

    /// A cluster that works on an occurrence records the miss as soon as the window ends.
    fn was_noticed_late(&self) -> bool {
        self.outcome == OccurrenceOutcome::Missed
            && self.ended_at.0.saturating_sub(self.occurrence.until.0) > PROMPT_RECORD.0
    }

    /// Its details with only these remainders and groups.
    pub(crate) fn clauses(&self, remainders: &[&SharedRemainder], groups: &[&GroupPart]) -> Vec<String> {
        let (mut troubles, remarks): (Vec<&SharedRemainder>, Vec<&SharedRemainder>) =
            remainders.iter().partition(|shared| shared.remainder.kind.is_trouble());
        let untold = groups.iter().filter(|part| !self.has_taken_back(part)).take(MAX_DESCRIBED);
        let (troubled_groups, other_groups): (Vec<&GroupPart>, Vec<&GroupPart>) =
            untold.partition(|part| part.outcome.is_trouble());
        let of_group = |part: &GroupPart| format!("{} {part}", part.group);
        troubles.stable_sort_by_key(|shared| (!shared.remainder.needs_person, shared.remainder.kind));
        let mut clauses = Vec::from_iter(self.stopped_because.as_ref().map(ToString::to_string));
        if self.outcome == OccurrenceOutcome::Missed
            || (self.outcome.has_run() && !self.occurrence.has_asked_machines())
        {
            clauses.push(match self.occurrence.problem.as_str() {
                "" if self.occurrence.is_cut_short => "it has ended early, before its patch".to_owned(),
                "" if self.was_noticed_late() => format!(
                    "the cluster got to it only at {}, after its window: the peers had no leader, the night before \
                     still ran, or the clock has jumped",
                    in_words(self.ended_at)
                ),
                "" => "its window has ended before the machines had planned their patch".to_owned(),
                problem => format!("its patch could not start: {problem}"),
            });
        }
        clauses.extend(self.taken_back.iter().take(MAX_DESCRIBED).map(ToString::to_string));
        clauses.extend(troubled_groups.into_iter().map(of_group));
        clauses.extend(sentences_of(&troubles));
        if self.remainders.more_count > 0 {
            clauses.push(format!("{} more notes are not listed", self.remainders.more_count));
        }
        if !self.with_security_updates.named().is_empty() {
            clauses.push(format!("security updates are pending on {}", self.with_security_updates));
        }
        if !self.without_scan.named().is_empty() {
            clauses.push(format!("it is unknown whether security updates remain on {}", self.without_scan));
        }
        if !self.packages.is_empty() {
            let more = if self.has_more_packages { " and more" } else { "" };
            clauses.push(format!("installed: {}{more}", self.packages.join(", ")));
        }
        if !self.untried_versions.is_empty() {
            clauses
                .push(format!("untried, because staging lacks the package or the platform: {}", self.untried_versions));
        }
        if !self.waived_versions.is_empty() {
            clauses.push(format!("the age is waived, because newer versions kept coming: {}", self.waived_versions));
        }
        if !self.rebooted.named().is_empty() {
            clauses.push(format!("rebooted: {}", self.rebooted));
        }
        clauses.extend(other_groups.into_iter().map(of_group));
        // A result of feature level 9 has no remainders.
        if self.remainders.listed.is_empty() && self.taken_back.is_empty() {
            clauses.extend(
                self.left.iter().take(MAX_DESCRIBED).map(|left| format!("{}: {}", left.node, left.reason.as_verdict())),
            );
            if self.left_count as usize > MAX_DESCRIBED {
                clauses.push(format!("{} more were not updated", self.left_count as usize - MAX_DESCRIBED));
            }
        }
        if !self.suspect_versions.is_empty() {
            clauses.push(format!("not updated, because these versions are suspect: {}", self.suspect_versions));
        }
        if !self.with_dead_source.named().is_empty() {
            clauses.push(format!("a source could not be read on {}", self.with_dead_source));
        }
        if !self.groups_to_upgrade.is_empty() {
            let groups: Vec<&str> = self.groups_to_upgrade.iter().map(GroupName::as_str).collect();
            clauses.push(format!("the schedule does not install the pending updates of {}", groups.join(", ")));
        }
        clauses.extend(remarks.iter().map(ToString::to_string));
        if self.announces_guards {
            clauses.push(
                "from now on, agents from version 0.7 do not restart or reboot what would not come back, \
                 unless the schedule's `--accept` names that risk"
                    .to_owned(),
            );
        }
        clauses
    }
}
