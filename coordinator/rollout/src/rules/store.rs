//! Which releases the store must keep, and who may use them.
//!
//! INVARIANT I-38: no entry removes a release that is needed at that revision.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use rollcall_ident::{Digest, Feature, NodeId, PackageName, ReleaseIdent, StableSort as _};

use crate::model::access::Patterns;
use crate::model::state::{Channel, Group, State};
use crate::model::store::Need;
use crate::rules::budget::members::has_say;
use crate::rules::releases::way_back::WayBack;

/// The highest usable releases of a package that a channel needs: its head, and the heads after two demotions.
const CHANNEL_DEPTH: usize = 3;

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
            add(Need::Channel(channel.name.clone()), &mut self.needs_of_channel(channel, package).into_iter());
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
            let rollouts = self.rollouts.of_group(&group.name).filter(|it| !it.kind.is_restart());
            for rollout in rollouts.filter(|it| it.is_active() || !it.in_flight.is_empty()) {
                add(Need::Target(name()), &mut [&rollout.target].into_iter());
                let origins = rollout.steps.values().filter_map(|step| step.origin.as_ref());
                add(Need::WayBack(name()), &mut rollout.previous.iter().chain(origins));
            }
        }
        needs
    }

    /// The channel's highest usable releases of the package, and those that are quarantined or not stored.
    ///
    /// A release counts only for the groups within the limits of its upload and its promotion. So each pair of limits has its
    /// own highest releases, and no team displaces another's.
    fn needs_of_channel<'a>(&self, channel: &'a Channel, package: &PackageName) -> Vec<&'a ReleaseIdent> {
        let mut promotions =
            Vec::from_iter(channel.releases.iter().filter(|(release, _)| release.package() == package));
        if !self.has(Feature::ChannelExpiry) {
            return promotions.into_iter().map(|(release, _)| release).collect();
        }
        promotions.stable_sort_by(|(left, _), (right, _)| self.compare_releases(right, left));
        let quarantined = self.quarantined_releases();
        let mut limits_of_kept: Vec<(&Patterns, &Patterns)> = Vec::new();
        let mut needed = Vec::new();
        for (release, promotion) in promotions {
            if let Some(stored) = self.store.get(release).filter(|_| !quarantined.contains(release)) {
                let limits = (&stored.groups, &promotion.groups);
                if limits_of_kept.iter().filter(|kept| **kept == limits).count() == CHANNEL_DEPTH {
                    continue;
                }
                limits_of_kept.push(limits);
            }
            needed.push(release);
        }
        needed
    }

    /// The releases that are in quarantine for any group, with any configuration.
    fn quarantined_releases(&self) -> BTreeSet<ReleaseIdent> {
        self.quarantine.keys().map(ReleaseIdent::bare).collect()
    }

    /// The package's stored releases that expire by `keep_count`, the latest upload first.
    ///
    /// A quarantined one stays. A repeated upload of its files then gets its ident, and no new one outside the quarantine.
    pub(crate) fn expiring_releases(&self, package: &PackageName) -> Vec<ReleaseIdent> {
        let needs = self.needs_for(package);
        let quarantined = if self.has(Feature::ChannelExpiry) { self.quarantined_releases() } else { BTreeSet::new() };
        let stored = self.store.of_package(package);
        let mut expiring = Vec::from_iter(
            stored.filter(|(release, _)| !needs.contains_key(release) && !quarantined.contains(release)),
        );
        expiring.stable_sort_by_key(|(release, stored)| (Reverse(stored.revision), (*release).clone()));
        expiring.into_iter().map(|(release, _)| release.clone()).collect()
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

    /// An expired release with this version and these contents, if a later build of that version is stored. Under a new
    /// timestamp, its old files would replace that build.
    #[must_use]
    pub fn expired_alike<'a>(&'a self, release: &'a ReleaseIdent, contents: Digest) -> Option<&'a ReleaseIdent> {
        let is_same_version =
            |other: &ReleaseIdent| other.package() == release.package() && other.version() == release.version();
        let alike = self.store.expired.iter().filter(|(other, known)| **known == contents && is_same_version(other));
        alike.map(|(other, _)| other).find(|other| self.store.has_later_build(other))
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
