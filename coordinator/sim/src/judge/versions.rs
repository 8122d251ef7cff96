//! Checks that no member starts a lower version unless somebody asked for it (R18).
//!
//! Somebody has asked if an operator named the target of the member's step, or if the group itself left the member's
//! release: by a rollback, or for a named target. After a restore, neither holds for a member that differs from the
//! snapshot and from the target of its step in flight there, until an operator names a target again.

use std::collections::{BTreeMap, BTreeSet};

use rollcall_ident::{Fence, ReleaseIdent, Revision, RolloutId};
use rollcall_rollout::{Event, Node, RolloutKind, RolloutStatus, State};

use super::Violation;
use crate::groups::Group;

/// The versions of one group's members. A version is the index of its release.
pub struct Versions {
    group: Group,
    /// What each member has last started.
    started: BTreeMap<String, usize>,
    targets: BTreeMap<RolloutId, usize>,
    /// The rollouts whose target an operator has named.
    named: BTreeSet<RolloutId>,
    rolling_back: BTreeSet<RolloutId>,
    /// The versions that the group has left.
    left: BTreeSet<usize>,
    /// The versions whose rollouts have ended early since the last named one succeeded. A rollback may leave these too.
    unfinished: BTreeSet<usize>,
    /// The first revision of a restored cluster.
    restored_at: Revision,
    /// The members' versions in its snapshot, until an operator names a target.
    saved: BTreeMap<String, usize>,
    /// The versions that the snapshot's steps in flight install. The restored cluster expects these too.
    expected: BTreeMap<String, usize>,
}

impl Versions {
    pub(super) fn new(group: Group) -> Self {
        Self {
            group,
            started: BTreeMap::new(),
            targets: BTreeMap::new(),
            named: BTreeSet::new(),
            rolling_back: BTreeSet::new(),
            left: BTreeSet::new(),
            unfinished: BTreeSet::new(),
            restored_at: Revision(0),
            saved: BTreeMap::new(),
            expected: BTreeMap::new(),
        }
    }

    /// Records what a member runs when it joins.
    pub fn joins_with(&mut self, node: &str, release: &ReleaseIdent) {
        self.started.entry(node.to_owned()).or_insert(self.group.index_of(release));
    }

    /// A member that has last started a lower version.
    pub(super) fn member_below(&self, version: usize) -> Option<&String> {
        self.started.iter().find(|(_, started)| **started < version).map(|(node, _)| node)
    }

    /// Records a swap of hooks, after which the member has the packages of the first release.
    pub(super) fn swaps(&mut self, node: &str) {
        self.started.insert(node.to_owned(), 0);
    }

    /// Follows the rollouts of the group.
    pub(super) fn follow(&mut self, event: &Event, is_from_operator: bool) {
        if event.group().is_none_or(|group| group.as_str() != self.group.name) {
            return;
        }
        match event {
            Event::RolloutStarted { rollout, target, kind, .. } => {
                self.targets.insert(*rollout, self.group.index_of(target));
                if is_from_operator
                    && !matches!(
                        kind,
                        RolloutKind::Restart | RolloutKind::Reboot | RolloutKind::Reload | RolloutKind::Finalize
                    )
                {
                    self.named.insert(*rollout);
                    self.saved.clear();
                    self.left.remove(&self.targets[rollout]);
                    self.leave_all_above(*rollout);
                }
            }
            Event::RolloutEnded { rollout, status, .. } if self.named.contains(rollout) => {
                // A member may have joined in the meantime.
                self.leave_all_above(*rollout);
                match status {
                    RolloutStatus::Superseded | RolloutStatus::Stopped => {
                        self.unfinished.extend([self.targets[rollout]])
                    }
                    RolloutStatus::Succeeded => self.unfinished.clear(),
                    _ => {}
                }
            }
            Event::RollbackBegun { rollout, .. } => {
                self.rolling_back.insert(*rollout);
                self.left.extend(self.targets.get(rollout).into_iter().chain(&self.unfinished));
            }
            _ => {}
        }
    }

    fn leave_all_above(&mut self, rollout: RolloutId) {
        let target = self.targets[&rollout];
        self.left.extend(self.started.values().chain(self.targets.values()).filter(|version| **version > target));
    }

    /// Reads the first state of a restored cluster.
    pub(super) fn restored(&mut self, state: &State) {
        let name = self.group.name.parse().expect("the name is well-formed");
        let saved = |node: &Node| {
            let release = node.services.get(&name)?.release.as_ref()?;
            Some((node.name.to_string(), self.group.index_of(release)))
        };
        self.saved = state.nodes().values().filter_map(saved).collect();
        for rollout in state.rollouts().values().filter(|rollout| rollout.group == name) {
            for step in rollout.in_flight.values().map(|node| &rollout.steps[node]) {
                let node = state.nodes()[&step.node].name.to_string();
                self.expected.insert(node, self.group.index_of(rollout.target_of(step)));
            }
        }
        self.restored_at = state.revision();
    }

    /// Checks the start of a process. `step` is the member's last one.
    pub(super) fn starts(
        &mut self,
        node: &str,
        release: &ReleaseIdent,
        step: Option<(RolloutId, Fence)>,
    ) -> Option<Violation> {
        let rollout = step.map(|(rollout, _)| rollout);
        let is_after_restore = step.is_some_and(|(_, fence)| fence.0 > self.restored_at.0);
        let to = self.group.index_of(release);
        let before = self.started.insert(node.to_owned(), to);
        // The restored cluster knows of a change that its own step has made.
        if is_after_restore && before.is_some_and(|before| before < to) {
            self.saved.remove(node);
        }
        let from = before.filter(|from| *from > to)?;
        let is_rollback =
            rollout.is_some_and(|id| self.rolling_back.contains(&id) && self.targets.get(&id) == Some(&from));
        let is_named = rollout.is_some_and(|id| self.named.contains(&id) && self.targets[&id] == to);
        let differs =
            self.saved.get(node).is_some_and(|saved| *saved != from) && self.expected.get(node) != Some(&from);
        let why = if is_rollback {
            return None;
        } else if is_after_restore && differs {
            "although it differs from the restored snapshot"
        } else if is_named || self.left.contains(&from) {
            return None;
        } else {
            "which nobody asked for"
        };
        let from = self.group.release(from);
        Some(Violation::new("R18", format_args!("{node} goes back from {from} to {release}, {why}")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::groups::GROUPS;

    const GROUP: Group = GROUPS[0];

    fn start(versions: &mut Versions, rollout: u64, target: usize, kind: RolloutKind) {
        let group = GROUP.name.parse().unwrap();
        let event = Event::RolloutStarted { rollout: RolloutId(rollout), group, target: GROUP.release(target), kind };
        versions.follow(&event, kind != RolloutKind::CatchUp);
    }

    fn is_allowed(versions: &mut Versions, rollout: u64, target: usize) -> bool {
        versions.starts("n1", &GROUP.release(target), Some((RolloutId(rollout), Fence(rollout)))).is_none()
    }

    #[test]
    fn catch_up_takes_a_member_back_only_from_a_release_that_the_group_has_left() {
        for joins_first in [true, false] {
            let mut versions = Versions::new(GROUP);
            if joins_first {
                versions.joins_with("n1", &GROUP.release(3));
            }
            start(&mut versions, 1, 1, RolloutKind::Update);
            versions.joins_with("n1", &GROUP.release(3));
            start(&mut versions, 2, 1, RolloutKind::CatchUp);
            assert_eq!(is_allowed(&mut versions, 2, 1), joins_first);
        }
    }

    #[test]
    fn release_that_is_named_again_is_no_longer_left() {
        let mut versions = Versions::new(GROUP);
        for (rollout, target) in [(1, 3), (2, 1), (3, 3)] {
            start(&mut versions, rollout, target, RolloutKind::Update);
            assert!(is_allowed(&mut versions, rollout, target));
        }
        start(&mut versions, 4, 1, RolloutKind::CatchUp);
        assert!(!is_allowed(&mut versions, 4, 1));
    }

    #[test]
    fn after_a_restore_only_a_newly_named_target_takes_a_member_back() {
        for rollout in [1, 2] {
            let mut versions = Versions::new(GROUP);
            start(&mut versions, 1, 1, RolloutKind::Update);
            versions.joins_with("n1", &GROUP.release(3));
            versions.saved.insert("n1".to_owned(), 1);
            if rollout == 2 {
                start(&mut versions, 2, 1, RolloutKind::Update);
            }
            assert_eq!(is_allowed(&mut versions, rollout, 1), rollout == 2);
        }
    }
}
