//! Recognises a *routine* upgrade: one that only gives a group newer versions of the packages that it has.
//!
//! INVARIANT I-76: a patch's rights start no upgrade that brings other hooks, settings or configuration, a lower version or a
//! one-way hop.
//!
//! The peer vouches for the archive and the inventories, which the state lacks. The state checks the rest itself.

use rollcall_ident::ConfigId;

use crate::model::state::{Group, KnownRelease, RolloutKind, State, Upgrade};
use crate::rules::releases::downgrade::{is_downgrade, is_kept, is_target};
use crate::rules::releases::hops::{hops_of, package_version_of};

/// What a routine upgrade keeps.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RoutineUpgrade {
    /// The configuration that the members run. The group may have a later one, which stays pending.
    pub config: Option<ConfigId>,
}

impl State {
    /// Recognises a routine upgrade. It scans the members.
    #[must_use]
    pub fn as_routine(&self, upgrade: &Upgrade) -> Option<RoutineUpgrade> {
        let base = &upgrade.copy.as_ref().filter(|copy| copy.is_routine)?.base;
        let version = &upgrade.version.as_ref()?.version;
        let group = self.groups.get(&upgrade.group)?;
        let mut running = self.members(group).filter_map(|(_, service)| service.release.as_ref());
        let is_own = is_target(group, base) || running.any(|release| release.is_same_release(base));
        let hop = hops_of(self, base).zip(package_version_of(self, group, base));
        let is_one_way = hop.is_some_and(|(rules, from)| rules.is_one_way(from, version));
        // Replacing a rollout needs the rights to steer it.
        let may_replace = self.active_rollout(&group.name).is_none_or(|active| {
            (active.going_back.is_none() || self.upgrade_awaiting_fix(&group.name).is_some())
                && (active.is_routine_upgrade || active.kind == RolloutKind::CatchUp)
        });
        let is_routine = is_own && may_replace && !is_one_way && only_raises(self, group, upgrade);
        running_config(self, group).filter(|_| is_routine)
    }
}

/// Whether no member goes to a lower version, and no named version moves a member that the group keeps.
fn only_raises(state: &State, group: &Group, upgrade: &Upgrade) -> bool {
    let mut with_target = group.clone();
    let known = KnownRelease { version: upgrade.version.clone(), ..KnownRelease::default() };
    with_target.releases.known.insert(upgrade.target.bare(), known);
    state.members(group).all(|(node, service)| {
        if is_kept(state, group, node.id, service) {
            return !upgrade.is_named;
        }
        service.release.as_ref().is_none_or(|from| !is_downgrade(&with_target, from, &upgrade.target))
    })
}

/// `None` while a change of the configuration has reached only some members.
fn running_config(state: &State, group: &Group) -> Option<RoutineUpgrade> {
    let latest = state.latest_rollout(&group.name);
    let keeps_config = latest.is_some_and(|rollout| rollout.is_routine_upgrade || rollout.kind == RolloutKind::CatchUp);
    if let Some(target) = group.target.as_ref().filter(|_| group.settled || keeps_config) {
        return Some(RoutineUpgrade { config: target.config() });
    }
    let mut configs = state.members(group).filter_map(|(_, service)| Some(service.release.as_ref()?.config()));
    let config = configs.next()?;
    configs.all(|other| other == config).then_some(RoutineUpgrade { config })
}
