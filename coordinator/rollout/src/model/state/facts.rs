//! What agents find out about a service and about a fetched release, beside health and success.

use std::sync::Arc;

use bincode::{Decode, Encode};
use rollcall_ident::{Digest, GroupName, NodeId, RolloutId};

use super::PackagePlan;
use crate::model::answer::Reason;
use crate::model::map::Map;
use crate::model::placement::SetReport;

/// What a service's hooks and its driver say about it. Agents before 0.3 report none of it.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ServiceFacts {
    /// The version that its process runs, or empty.
    pub version: String,
    /// How the machine differs from the release, or empty.
    pub drift: String,
    /// A cluster in which this member says that it is the only primary, or empty.
    pub sole_primary_of: String,
    /// The number of voters if it is one, of which a majority must stay up. 0 for a member without a vote.
    pub voters: Option<u32>,
    /// The revision of the pack from which its release was made.
    pub pack_revision: Option<u32>,
    /// The systemd units that stop and start with it.
    pub dependents: Vec<String>,
    /// The node's groups to which some of these units belong.
    pub dependent_groups: Vec<GroupName>,
    /// What it last said about its replica sets.
    pub sets: SetReport,
    /// The manifest of its release says `rollback = false`.
    pub is_one_way: bool,
    /// Why its `drain` hook could only wait, or empty. Since feature level 7.
    pub cannot_drain: String,
    /// The machine's units that still use files which a package has replaced. Since feature level 7.
    pub stale_units: Vec<String>,
    /// The last lines of its logs, from a failed check while it is verified. Since feature level 7.
    pub log_tail: String,
    /// It is healthy, but has failed the check for another node's turn, and has passed none since. Since feature level 8.
    pub has_failed_recheck: bool,
    /// It has no release of its own, and runs the hooks of one of its group. Since feature level 8.
    pub has_borrowed_hooks: bool,
    /// The pack from which its release was made, or empty. Since feature level 8, as are the fields below.
    pub pack: String,
    /// How far its recovery is, while its check fails.
    pub progress: String,
    /// What the group's clients lose while it is down, or empty.
    pub outage: String,
    /// Its release has the hook `finalize`.
    pub can_finalize: bool,
    /// An update or a patch replaces its processes without a stop.
    pub switches_in_place: bool,
    /// The last process that systemd has stopped on request or for its `RuntimeMaxSec=`, unless the service has crashed since.
    /// Since feature level 9.
    pub planned_stop_pid: Option<u32>,
    /// Why it takes no requests for now, although it is healthy.
    pub cannot_serve: String,
    /// What it forgets in a restart, a reload or a switch-over.
    pub forgets: String,
    /// Which redundancy the service has lost outside its members, such as a sentinel.
    pub degraded: String,
    /// Its drain and its check, if they are known.
    pub safeguards: Option<rollcall_ident::Safeguards>,
    /// Its unit is disabled on a machine with Pacemaker, so the agent neither starts nor upgrades it. Since feature level 10.
    pub is_left_to_pacemaker: bool,
    /// If its last installation was a rollback: how the files still differ from those before the upgrade. Since feature level 11.
    pub differences: Vec<String>,
    /// The versions of that upgrade which have not gone back, as `NAME=VERSION`. Since feature level 11.
    pub staying_versions: Vec<String>,
    /// What starts it. Since feature level 11.
    pub starter: rollcall_ident::Starter,
}

impl ServiceFacts {
    pub(crate) fn is_voter(&self) -> bool {
        self.voters.is_some_and(|voters| voters > 0)
    }

    /// Drops what was true only of a process that has ended.
    pub(crate) fn without_process(&self) -> Self {
        Self {
            version: String::new(),
            drift: String::new(),
            sole_primary_of: String::new(),
            cannot_drain: String::new(),
            has_failed_recheck: false,
            progress: String::new(),
            outage: String::new(),
            cannot_serve: String::new(),
            degraded: String::new(),
            ..self.clone()
        }
    }

    /// Fills in what the check of an unhealthy service could not find out.
    pub(crate) fn or_last_known(&self, last: &Self) -> Self {
        Self {
            voters: self.voters.or(last.voters),
            pack_revision: self.pack_revision.or(last.pack_revision),
            pack: if self.pack.is_empty() { &last.pack } else { &self.pack }.clone(),
            safeguards: self.safeguards.or(last.safeguards),
            can_finalize: self.can_finalize || last.can_finalize,
            ..self.clone()
        }
    }
}

/// What goes with a service's latest [`Prefetch`](super::Prefetch).
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct FetchFacts {
    /// The rollout that ordered it. Another rollout waits for a new result. `None` from agents before 0.3.
    pub rollout: Option<RolloutId>,
    /// A digest of the release's files, which is the same for a folder and an archive.
    pub contents: Option<Digest>,
    /// Why the node could not return to what it runs now, or empty.
    pub no_way_back: String,
    /// How far the download is, while it lasts.
    pub download: Reason,
    /// The rollout was not approved yet, so the agent ran only its own checks.
    pub is_before_approval: bool,
    /// What installing its system packages would do, if it would change any. Since feature level 7.
    pub plan: Option<Arc<PackagePlan>>,
    /// The release changes only the hooks, so the agent takes it without a turn. Since feature level 8.
    pub is_swap: bool,
}

/// What the nodes of a rollout's queued steps have fetched.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub(crate) struct Copies {
    by_node: Map<NodeId, Digest>,
    by_contents: Map<(Digest, NodeId), ()>,
    pub without_way_back: Map<NodeId, ()>,
}

impl Copies {
    /// The contents of the node's copy, and whether it lacks a way back.
    pub fn of(&self, node: NodeId) -> (Option<Digest>, bool) {
        (self.by_node.get(&node).copied(), self.without_way_back.contains_key(&node))
    }

    pub fn put(&mut self, node: NodeId, (contents, lacks_way_back): (Option<Digest>, bool)) {
        if let Some(earlier) = self.by_node.remove(&node) {
            self.by_contents.remove(&(earlier, node));
        }
        if let Some(contents) = contents {
            self.by_node.insert(node, contents);
            self.by_contents.insert((contents, node), ());
        }
        self.without_way_back.put(node, lacks_way_back.then_some(()));
    }

    /// The lowest and the highest digest. They are equal if all copies are.
    pub fn extremes(&self) -> Option<[Digest; 2]> {
        Some([self.by_contents.first()?.0.0, self.by_contents.keys().next_back()?.0])
    }

    /// The nodes whose copies have these contents.
    pub fn holders(&self, contents: Digest) -> impl Iterator<Item = &NodeId> {
        let all = (contents, NodeId([0; 16]))..=(contents, NodeId([u8::MAX; 16]));
        self.by_contents.range(all).map(|((_, node), ())| node)
    }
}
