//! Which releases the store must keep, and who may use them.
//!
//! INVARIANT I-38: no entry removes a release that is needed at that revision.

use std::collections::{BTreeMap, BTreeSet};

use rollcall_ident::{Digest, Feature, NodeId, PackageName, ReleaseIdent};

use crate::model::state::{Group, State};
use crate::model::store::Need;
use crate::rules::budget::members::has_say;
use crate::rules::releases::way_back::WayBack;

impl State {
    /// The releases of `package` that something needs, stored or not. It reads all members of the package's groups.
    #[must_use]
    pub fn needs_for(&self, package: &PackageName) -> BTreeMap<ReleaseIdent, BTreeSet<Need>> {
        let mut needs = BTreeMap::<_, BTreeSet<_>>::new();
        let mut add = |need: Need, releases: &mut dyn Iterator<Item = &ReleaseIdent>| {
            for release in releases.filter(|release| release.package() == package) {
                needs.entry(release.bare()).or_default().insert(need.clone());
            }
        };
        for channel in self.channels.values() {
            add(Need::Channel(channel.name.clone()), &mut channel.releases.keys());
        }
        for group in self.groups.values().filter(|group| group.package == *package) {
            let name = || group.name.clone();
            add(Need::Target(name()), &mut group.target.iter());
            add(Need::Members(name()), &mut self.members(group).filter_map(|(_, service)| service.release.as_ref()));
            add(Need::WayBack(name()), &mut self.earlier_target(group).into_iter());
            let way = WayBack::of(self, &group.name).ok().filter(|_| self.has(Feature::WayBack));
            add(Need::WayBack(name()), &mut way.and_then(|way| way.earlier_target()).into_iter());
            add(Need::WayBack(name()), &mut group.adopted_releases());
            // The steps of a rollout that has ended may still be in flight.
            let rollouts = self.rollouts.values().filter(|it| it.group == group.name && !it.kind.is_restart());
            for rollout in rollouts.filter(|it| it.is_active() || !it.in_flight.is_empty()) {
                add(Need::Target(name()), &mut [&rollout.target].into_iter());
                let origins = rollout.steps.values().filter_map(|step| step.origin.as_ref());
                add(Need::WayBack(name()), &mut rollout.previous.iter().chain(origins));
            }
        }
        needs
    }

    /// The newest stored release with this version and these contents that the package's groups may run.
    #[must_use]
    pub fn stored_alike<'a>(&'a self, release: &'a ReleaseIdent, contents: Digest) -> Option<&'a ReleaseIdent> {
        let same = self.store.of_package(release.package()).rev();
        let same =
            same.filter(|(other, stored)| other.version() == release.version() && stored.archive.contents == contents);
        let suits = |other: &&ReleaseIdent| {
            self.groups_running(release).filter(has_say).all(|group| self.store.is_meant_for(other, group))
        };
        same.map(|(other, _)| other).find(suits)
    }

    /// Whether a node's key may list and download the release: one of its groups must run the package. That includes
    /// a group that assigns the node, because an agent fetches the adopted release before it joins.
    #[must_use]
    pub fn may_fetch(&self, node: NodeId, release: &ReleaseIdent) -> bool {
        let is_own = |group: &Group| {
            self.nodes
                .get(&node)
                .is_some_and(|node| node.services.contains_key(&group.name) || self.assigns(group, node))
        };
        self.groups_running(release).any(|group| is_own(group) && self.store.is_meant_for(release, group))
    }
}
