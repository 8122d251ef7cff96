//! Records the digests with which a group has installed its releases.

use std::collections::BTreeSet;

use rollcall_ident::{Feature, ReleaseIdent, RolloutId};

use crate::model::state::{Group, State};

/// BOUND: the digests that a group keeps, beside those of the releases that it still uses.
const MAX_PINNED: usize = 64;

impl State {
    /// Makes the rollout's digest, if it has one, that of its group.
    pub(crate) fn pin_digest(&mut self, id: RolloutId) {
        let rollout = &self.rollouts[&id];
        let Some(digest) = rollout.digest.filter(|_| self.has(Feature::PinnedDigests)) else { return };
        let name = rollout.group.clone();
        let release = rollout.target.bare();
        let unneeded = self.oldest_unused_digest(&self.groups[&name]);
        let Some(group) = self.groups.get_mut(&name) else { return };
        unneeded.into_iter().for_each(|release| group.digests.put(release, None));
        group.digests.insert(release, (digest, self.revision));
    }

    /// The release to forget if the group's table is full.
    fn oldest_unused_digest(&self, group: &Group) -> Option<ReleaseIdent> {
        if group.digests.len() < MAX_PINNED {
            return None;
        }
        let rollouts = self.rollouts.of_group(&group.name);
        let targets = rollouts.flat_map(|rollout| rollout.previous.iter().chain([&rollout.target]));
        let running = self.members(group).filter_map(|(_, service)| service.release.as_ref());
        let used: BTreeSet<_> = targets.chain(running).map(ReleaseIdent::bare).collect();
        let unused = group.digests.iter().filter(|(release, _)| !used.contains(release));
        unused.min_by_key(|(_, (_, revision))| *revision).map(|(release, _)| release.clone())
    }
}
