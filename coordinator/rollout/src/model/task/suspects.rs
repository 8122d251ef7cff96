//! The versions that a patch has put on a machine, and those that are suspect because a machine broke. Since feature level 9.

use std::collections::{BTreeMap, BTreeSet};

use bincode::{Decode, Encode, record};
use rollcall_ident::{NodeId, NodeName, Revision, RolloutId};

use super::{Job, Task};
use crate::model::access::Patterns;
use crate::model::answer::Reason;
use crate::model::log::Stamp;
use crate::model::map::Map;
use crate::model::state::{State, Step};

/// BOUND: the versions of one step that its patch does not list.
const MAX_UNLISTED: usize = 1_000;
/// BOUND: the versions that a text names.
const MAX_NAMED: usize = 5;

/// What the broken machines of one patch have got.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Suspects {
    /// Never empty.
    pub versions: BTreeSet<PatchedVersion>,
    /// The groups for whose machines it counts.
    pub groups: Patterns,
    /// The first machine that broke.
    pub node: NodeName,
    /// What happened to it.
    pub why: Reason,
    /// When that was.
    pub at: Stamp,
    /// For `expected_revision`.
    pub modified_revision: Revision,
    pub(crate) broken_nodes: BTreeSet<NodeId>,
    /// A `retry` or a `resume` of the patch can still free them.
    pub(crate) is_undecided: bool,
    /// Rollbacks or newer versions have left no machine broken. Since feature level 10.
    pub needs_nobody: bool,
    /// What has become of the one retry of each version. One without an entry has had none. Since feature level 11.
    pub(crate) retries: BTreeMap<PatchedVersion, Retry>,
}

/// The one further try of a suspect version.
///
/// ```text
/// it has gone back without helping ─┐                                    ┌─well→ passed ─its patch ends→ freed
///                                   ├→ earned ─the machine is well→ open ┤
/// a fellow suspect is replaced ─────┘                                    └─broken again→ spent
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub(crate) enum Retry {
    Earned,
    /// Only the machines that broke may install the version.
    Open,
    /// One of those runs it well, so all others may install it too.
    Passed,
    /// It has had its retry, or a person has taken it back.
    Spent,
    /// It comes from an older record, so what the machines of this one do says nothing about it.
    Merged,
    /// It belongs to a kernel from which a machine has fallen back. That machine has it, but does not run it.
    Unbooted,
}

impl Retry {
    /// Whether the record's own machines can show that the version works.
    pub fn is_open_to_proof(retry: Option<Self>) -> bool {
        !matches!(retry, Some(Self::Merged | Self::Unbooted))
    }
}

/// One version of a package.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub struct PatchedVersion {
    /// The package.
    pub name: String,
    /// Its version.
    pub version: String,
    /// That of the machine which got it.
    pub platform: String,
}

/// What a step has installed, or has tried to. A plan names only its first changes.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub(crate) struct ReceivedVersions {
    /// One bit for each entry of the platform's version set.
    listed: Vec<u8>,
    unlisted: BTreeMap<String, String>,
    /// The most changes that one of its plans had.
    pub expected_count: u32,
    /// The packages that an earlier patch has installed, and that this step only puts to use.
    pub inherited: BTreeSet<String>,
}

record! { Suspects {
    required: [versions, node, at, modified_revision],
    optional: [1 groups, 2 why, 3 broken_nodes, 4 is_undecided, 5 needs_nobody, 6 retries],
}}

impl Suspects {
    /// Whether it has this version. The same version of another platform has the same source package, so it counts too.
    #[must_use]
    pub fn contains(&self, name: &str, version: &str) -> bool {
        self.entries_of(name, version).next().is_some()
    }

    fn entries_of(&self, name: &str, version: &str) -> impl Iterator<Item = &PatchedVersion> {
        let first = PatchedVersion { name: name.to_owned(), version: version.to_owned(), platform: String::new() };
        self.versions.range(first..).take_while(move |found| found.name == name && found.version == version)
    }

    /// The one verdict on whether a version may go to a machine for which the record counts.
    #[must_use]
    pub fn bars(&self, name: &str, version: &str, node: NodeId) -> bool {
        self.entries_of(name, version).any(|entry| match self.retries.get(entry) {
            Some(Retry::Passed) => false,
            Some(Retry::Open) => !self.broken_nodes.contains(&node),
            None | Some(Retry::Earned | Retry::Spent | Retry::Merged | Retry::Unbooted) => true,
        })
    }

    /// Whether the version belongs to a kernel from which a machine has fallen back.
    pub(crate) fn is_unbooted(&self, version: &PatchedVersion) -> bool {
        self.retries.get(version) == Some(&Retry::Unbooted)
    }

    pub(crate) fn is_only_of_kernels(&self) -> bool {
        self.versions.iter().all(|version| self.is_unbooted(version))
    }

    /// How many of its versions come from older records, which the cluster had no room for.
    #[must_use]
    pub fn merged_count(&self) -> usize {
        self.retries.values().filter(|retry| **retry == Retry::Merged).count()
    }

    /// Its first versions, like `libssl3 3.0.17, openssl 3.0.17 and 2 more`.
    #[must_use]
    pub fn summary(&self) -> String {
        summary_of(&self.versions)
    }
}

/// FORMAT: events store this text.
pub(crate) fn summary_of(versions: &BTreeSet<PatchedVersion>) -> String {
    let mut words: Vec<String> = versions.iter().map(|entry| format!("{} {}", entry.name, entry.version)).collect();
    words.dedup();
    let more_count = words.len().saturating_sub(MAX_NAMED);
    words.truncate(MAX_NAMED);
    if more_count == 0 { words.join(", ") } else { format!("{} and {more_count} more", words.join(", ")) }
}

impl ReceivedVersions {
    pub const NONE: Self =
        Self { listed: Vec::new(), unlisted: BTreeMap::new(), expected_count: 0, inherited: BTreeSet::new() };

    /// Adds versions by their packages' names.
    pub fn add(&mut self, set: &BTreeMap<String, String>, mut versions: BTreeMap<&String, &String>) {
        self.inherited.retain(|name| !versions.contains_key(name));
        for (index, (name, version)) in set.iter().enumerate() {
            if versions.get(name) == Some(&version) {
                versions.remove(name);
                self.listed.resize(self.listed.len().max(index / 8 + 1), 0);
                self.listed[index / 8] |= 1 << (index % 8);
            }
        }
        let room = MAX_UNLISTED.saturating_sub(self.unlisted.len());
        self.unlisted.extend(versions.into_iter().take(room).map(|(name, version)| (name.clone(), version.clone())));
    }

    fn has(&self, index: usize) -> bool {
        self.listed.get(index / 8).is_some_and(|byte| byte & (1 << (index % 8)) != 0)
    }

    fn is_complete(&self) -> bool {
        let listed_count: u32 = self.listed.iter().map(|byte| byte.count_ones()).sum();
        listed_count as usize + self.unlisted.len() >= self.expected_count as usize
    }
}

impl Task {
    /// The versions that the patch lists for the platform of the step's plan.
    pub(crate) fn version_set_of(&self, step: &Step) -> &BTreeMap<String, String> {
        const NONE: &BTreeMap<String, String> = &BTreeMap::new();
        let (Job::Patch(patch), Some(plan)) = (&*self.target, &step.machine().plan) else { return NONE };
        patch.sets.get(&plan.platform).unwrap_or(NONE)
    }

    /// The versions that the step's machine is known to have got.
    #[must_use]
    pub fn versions_received_by(&self, step: &Step) -> Vec<PatchedVersion> {
        self.versions_of(step, false)
    }

    /// The same, or the whole set while the agent has not named all of them.
    pub(crate) fn versions_possibly_received_by(&self, step: &Step) -> Vec<PatchedVersion> {
        self.versions_of(step, !step.machine().received.is_complete())
    }

    /// The packages that the step itself has installed.
    pub(crate) fn packages_installed_by(&self, step: &Step) -> BTreeSet<String> {
        let names = self.versions_received_by(step).into_iter().map(|version| version.name);
        names.filter(|name| !step.machine().received.inherited.contains(name)).collect()
    }

    fn versions_of(&self, step: &Step, takes_whole_set: bool) -> Vec<PatchedVersion> {
        let received = &step.machine().received;
        let Some(plan) = step.machine().plan.as_ref().filter(|_| *received != ReceivedVersions::NONE) else {
            return Vec::new();
        };
        let listed = self.version_set_of(step).iter().enumerate();
        let listed = listed.filter(|(index, _)| takes_whole_set || received.has(*index)).map(|(_, entry)| entry);
        let patched = |(name, version): (&String, &String)| PatchedVersion {
            name: name.clone(),
            version: version.clone(),
            platform: plan.platform.clone(),
        };
        listed.chain(&received.unlisted).map(patched).collect()
    }
}

impl State {
    /// The suspect versions, by the patch in which a machine broke.
    #[must_use]
    pub fn suspects(&self) -> &Map<RolloutId, Suspects> {
        &self.suspects
    }
}
