//! A group's index of the members that don't serve. A change to one member costs one update for each of its sets.

use std::sync::Arc;

use bincode::{Decode, Encode};
use rollcall_ident::{NodeId, SetNames};

use crate::model::map::Map;

/// A provisioned member that doesn't serve, and has no turn that should end by itself.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct Absent {
    /// An operator has drained it. Otherwise it has failed.
    pub is_drained: bool,
    pub is_voter: bool,
    pub sets: Option<SetNames>,
}

/// The absent members of a group, of its voters or of a set.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Encode, Decode)]
pub(crate) struct AbsentCount {
    pub drained: u32,
    pub failed: u32,
}

/// The index. Since feature level 8.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub(crate) struct Absences {
    pub members: Map<NodeId, Absent>,
    pub all: AbsentCount,
    pub voters: AbsentCount,
    sets: Map<Arc<str>, AbsentCount>,
    /// The sets without a member that serves. Those that only drains have emptied come last.
    pub lost_sets: Map<(bool, Arc<str>), ()>,
}

impl AbsentCount {
    pub fn total(self) -> u32 {
        self.drained + self.failed
    }

    fn change(&mut self, member: &Absent, by: i32) {
        let count = if member.is_drained { &mut self.drained } else { &mut self.failed };
        *count = count.saturating_add_signed(by);
    }
}

impl Absent {
    pub fn set_names(&self) -> &[String] {
        self.sets.as_ref().map_or(&[], SetNames::as_slice)
    }
}

impl Absences {
    /// Sets or removes a member's entry. The caller reviews its sets.
    pub fn put(&mut self, id: NodeId, now: Option<Absent>) {
        let before = self.members.remove(&id);
        for (member, by) in before.iter().map(|it| (it, -1)).chain(now.iter().map(|it| (it, 1))) {
            self.all.change(member, by);
            if member.is_voter {
                self.voters.change(member, by);
            }
            for name in member.set_names() {
                let mut count = self.sets.named(name).copied().unwrap_or_default();
                count.change(member, by);
                self.sets.put(name.as_str().into(), Some(count).filter(|count| count.total() > 0));
            }
        }
        self.members.put(id, now);
    }

    /// Decides again whether the set, which has this many members, is lost.
    pub fn review_set(&mut self, name: &str, member_count: u32) {
        let lost = self.sets.named(name).filter(|count| count.total() >= member_count);
        let is_only_drained = lost.map(|count| count.failed == 0);
        if is_only_drained.is_some() || !self.lost_sets.is_empty() {
            for kind in [false, true] {
                self.lost_sets.put((kind, name.into()), (is_only_drained == Some(kind)).then_some(()));
            }
        }
    }
}
