//! What a machine still lacks when an occurrence ends: what its scan has found, and the record that `apply` makes of that.
//! Since feature level 10.

use std::fmt;

use bincode::{Decode, Encode, record};
use rollcall_ident::{GroupName, NodeName, WallTime};

use super::{LeftReason, MissingKernel, PutOff};
use crate::model::answer::NameList;

/// BOUND: the packages in the sentence of one remainder.
const MAX_IN_SENTENCE: usize = 5;

/// One machine's scan, after the occurrence's last installation and refresh there.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct MachineScan {
    /// Why the agent could not scan. The other fields are then empty.
    pub problem: Option<String>,
    /// The first updates that are or may be security updates.
    pub updates: Vec<ScannedUpdate>,
    /// The number of further security updates that are neither excluded nor phased.
    pub more_security_count: u32,
    /// The last refresh could not read a source.
    pub has_dead_source: bool,
    /// No source marks its security updates.
    pub lacks_security_source: bool,
    /// The package that owns `os-release`, if no source offers it.
    pub unoffered_system_package: Option<String>,
    /// Why a reboot is due.
    pub reboot: Option<String>,
    /// The first units that still use replaced files.
    pub stale_units: Vec<String>,
    /// The first risks because of which something is still due.
    pub put_off: Vec<PutOff>,
    /// The first jobs in spite of which the machine was rebooted.
    pub interrupted_jobs: Vec<String>,
    /// The newer kernel that is installed and does not run. Since feature level 11.
    pub missing_kernel: Option<MissingKernel>,
}

/// An update that a machine lacks.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct ScannedUpdate {
    /// Its package and its version.
    pub update: LackedUpdate,
    /// Otherwise its source does not say whether it is one.
    pub is_security: bool,
    /// What the machine itself knows to be in its way.
    pub obstacle: Option<UpdateObstacle>,
}

/// What keeps every patch from an update.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum UpdateObstacle {
    /// A hold, a version lock or a priority.
    Held,
    /// Its dependencies can't be met. The solver may have said why.
    Blocked(Option<String>),
    /// This group has adopted its package.
    Adopted(GroupName),
    /// The schedule excludes its package, or another package of its group.
    Excluded,
    /// The distribution's phased update has not reached the machine.
    Phased,
    /// It is no security update, and counts only while it waits for staging. It has the group that has adopted its package.
    Staging(Option<GroupName>),
}

/// A version that a machine's sources offer.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub struct LackedUpdate {
    /// The package.
    pub name: String,
    /// The version.
    pub version: String,
}

/// What a machine still lacks after a night, from worst to best. The first four make the night `incomplete`. The names are part
/// of the API.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Encode, Decode, strum::Display)]
#[strum(serialize_all = "snake_case")]
pub enum RemainderKind {
    /// The machine lacks security updates.
    SecurityUpdates,
    /// Nobody knows what it lacks.
    Unknown,
    /// Its reboot, a restart or an update waits, because something would not come back. Or its new kernel does not run.
    PutOff,
    /// The night has not finished it, and no security update is known to wait for that.
    Unfinished,
    /// It lacks security updates that are excluded or phased.
    DeferredUpdates,
    /// It lacks updates whose sources do not say whether they are security updates.
    UnmarkedUpdates,
    /// It has its updates, and a person may want to know something, such as that a reboot is due.
    Remark,
    /// Its updates wait for staging as planned. They become overdue if that lasts.
    AwaitedUpdates,
}

/// What remains on one machine for one reason.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Remainder {
    /// What remains.
    pub kind: RemainderKind,
    /// Why.
    pub reason: LeftReason,
    /// The end of the first occurrence that has found it.
    pub since: WallTime,
    /// The first updates, by name.
    pub updates: Vec<LackedUpdate>,
    /// The number of further ones.
    pub more_update_count: u32,
    /// No later occurrence is expected to end it.
    pub needs_person: bool,
    /// The occurrence before has not found it.
    pub is_new: bool,
    /// It is from an earlier occurrence, and the last one could not see the machine.
    pub(crate) is_unconfirmed: bool,
}

/// The machines of a result that have the same remainder. It prints as a sentence.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct SharedRemainder {
    /// The first machines, by name.
    pub nodes: Vec<NodeName>,
    /// The number of further ones.
    pub more_node_count: u32,
    /// Its `since` is the earliest of theirs.
    pub remainder: Remainder,
}

/// What the scans at the end of an occurrence have shown.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Remainders {
    /// The first remainders: the new ones first, and among those the ones that need a person.
    pub listed: Vec<SharedRemainder>,
    /// The number of further ones.
    pub more_count: u32,
    /// The machines that lack security updates.
    pub lacking_count: u32,
    /// The machines of which that is unknown.
    pub unknown_count: u32,
    /// The machines on which a reboot, a restart or an update is put off, or whose new kernel does not run.
    pub put_off_count: u32,
    /// Those of them that have fallen back from that kernel. Since feature level 11, as are the next two fields.
    pub(crate) fallback_count: u32,
    /// Those on which no boot has tried it.
    pub(crate) unbooted_count: u32,
    /// Those on which nothing else is put off.
    pub(crate) kernel_only_count: u32,
    /// The machines for which a person must act.
    pub needing_person_count: u32,
    /// The machines on which updates wait as planned.
    pub waiting_count: u32,
}

record! { MachineScan {
    required: [],
    optional: [
        1 problem, 2 updates, 3 more_security_count, 4 has_dead_source, 5 lacks_security_source, 6 unoffered_system_package,
        7 reboot, 8 stale_units, 9 put_off, 10 interrupted_jobs, 11 missing_kernel,
    ],
}}

record! { Remainder {
    required: [kind, reason, since],
    optional: [1 updates, 2 more_update_count, 3 needs_person, 4 is_new, 5 is_unconfirmed],
}}

record! { Remainders {
    required: [],
    optional: [
        1 listed, 2 more_count, 3 lacking_count, 4 unknown_count, 5 needing_person_count, 6 put_off_count,
        7 fallback_count, 8 unbooted_count, 9 kernel_only_count, 10 waiting_count,
    ],
}}

impl ScannedUpdate {
    /// The kind of the remainder that it belongs to.
    #[must_use]
    pub fn kind(&self) -> RemainderKind {
        match self.obstacle {
            Some(UpdateObstacle::Excluded | UpdateObstacle::Phased) => RemainderKind::DeferredUpdates,
            _ if self.is_security => RemainderKind::SecurityUpdates,
            _ => RemainderKind::UnmarkedUpdates,
        }
    }
}

impl RemainderKind {
    /// Whether it keeps the machine from counting as patched.
    #[must_use]
    pub fn is_trouble(self) -> bool {
        self <= Self::Unfinished
    }

    /// Whether it becomes overdue if it lasts.
    pub(crate) fn can_be_overdue(self) -> bool {
        self <= Self::PutOff || self == Self::AwaitedUpdates
    }
}

impl Remainder {
    pub(crate) fn new(kind: RemainderKind, reason: LeftReason, since: WallTime) -> Self {
        Self {
            kind,
            reason,
            since,
            updates: Vec::new(),
            more_update_count: 0,
            needs_person: false,
            is_new: false,
            is_unconfirmed: false,
        }
    }

    pub(crate) fn updates_in_words(&self) -> String {
        let named =
            self.updates.iter().take(MAX_IN_SENTENCE).map(|update| format!("{} {}", update.name, update.version));
        let named = Vec::from_iter(named).join(", ");
        match self.updates.len().saturating_sub(MAX_IN_SENTENCE) + self.more_update_count as usize {
            0 => named,
            count if named.is_empty() => count.to_string(),
            more => format!("{named} and {more} more"),
        }
    }
}

/// A sentence about its machine.
impl fmt::Display for Remainder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { kind, reason, .. } = self;
        match kind {
            RemainderKind::SecurityUpdates | RemainderKind::DeferredUpdates => {
                write!(f, "security updates are pending ({}), because {reason}", self.updates_in_words())
            }
            RemainderKind::Unknown => write!(f, "it is unknown what it lacks, because {reason}"),
            RemainderKind::UnmarkedUpdates => write!(
                f,
                "updates that may be security updates are pending ({}), because {reason}",
                self.updates_in_words()
            ),
            RemainderKind::AwaitedUpdates | RemainderKind::PutOff if !self.updates.is_empty() => {
                write!(f, "updates are pending ({}), because {reason}", self.updates_in_words())
            }
            RemainderKind::AwaitedUpdates
            | RemainderKind::PutOff
            | RemainderKind::Unfinished
            | RemainderKind::Remark => match reason {
                LeftReason::PutOff(put_off) => write!(f, "{}, because {reason}", put_off.undone_work()),
                _ if *kind == RemainderKind::Unfinished => f.write_str(&reason.as_verdict()),
                _ => reason.fmt(f),
            },
        }
    }
}

impl SharedRemainder {
    /// Its machines, for a sentence.
    #[must_use]
    pub fn machines(&self) -> NameList {
        NameList::of(&self.nodes, self.nodes.len() + self.more_node_count as usize)
    }
}

impl fmt::Display for SharedRemainder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.machines(), self.remainder)
    }
}

impl Remainders {
    /// Those that the receivers have not heard of.
    pub fn news(&self) -> impl Iterator<Item = &SharedRemainder> {
        self.listed.iter().filter(|shared| shared.remainder.is_new)
    }

    /// What remains, by the numbers of machines. Each clause completes a sentence about the schedule.
    pub fn counts_in_words(&self) -> impl Iterator<Item = String> {
        let clauses = [
            ("has not installed security updates on", self.lacking_count, ""),
            ("can't tell what is pending on", self.unknown_count, ""),
            ("has kept the old kernel on", self.fallback_count, ", because the new one has failed"),
            ("has not started the new kernel on", self.unbooted_count, ""),
            ("has put off a reboot, a restart or an update on", self.put_off_count - self.kernel_only_count, ""),
        ];
        let clauses = clauses.into_iter().filter(|(_, count, _)| *count > 0);
        let counts = clauses.map(|(words, count, cause)| format!("{words} {}{cause}", counted(count, "machine")));
        self.listed
            .iter()
            .find_map(|shared| shared.remainder.reason.staging_wait()?.news_of_staging())
            .into_iter()
            .chain(counts)
    }
}

/// One for each. Those that differ only in their machines share theirs.
pub(super) fn sentences_of(remainders: &[&SharedRemainder]) -> Vec<String> {
    let mut merged: Vec<SharedRemainder> = Vec::new();
    for shared in remainders {
        let words = shared.remainder.to_string();
        match merged.iter_mut().find(|known| known.remainder.to_string() == words) {
            Some(known) => {
                known.nodes.extend(shared.nodes.iter().cloned());
                known.more_node_count += shared.more_node_count;
            }
            None => merged.push((*shared).clone()),
        }
    }
    merged.iter().map(ToString::to_string).collect()
}

/// `1 machine`, or `2 machines`.
pub(super) fn counted(count: u32, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}
