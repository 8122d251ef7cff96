//! The nodes by what waits for a patch on them.

use std::collections::BTreeMap;
use std::sync::{Mutex, OnceLock};

use rollcall_ident::{Feature, GroupName, WallTime};
use rollcall_page::OLD_LISTS_SECONDS;
use rollcall_proto::v1;
use rollcall_rollout::{Node, PendingUpdates, State};

use super::Context;
use crate::host::mutex::lock;

/// Something that a machine needs.
#[derive(Debug, Clone, Copy)]
pub enum Need {
    Updates,
    Security,
    Unclassified,
    Restart,
    Reboot,
    NewLists,
}

impl Need {
    pub fn holds_for(self, pending: &PendingUpdates, now: WallTime) -> bool {
        match self {
            Self::Updates => pending.update_count > 0 || pending.left_out_count() > 0,
            Self::Security => pending.security_count > 0 || pending.left_out_security_count > 0,
            Self::Unclassified => pending.unclassified_count > 0 || pending.left_out_unclassified_count > 0,
            Self::Restart => !pending.stale_units.is_empty(),
            Self::Reboot => !pending.reboot.is_empty(),
            Self::NewLists => {
                let is_old = |at: WallTime| now.0.saturating_sub(at.0) / 1_000 > OLD_LISTS_SECONDS;
                pending.problem.is_empty() && (pending.has_dead_source || pending.lists_refreshed_at.is_none_or(is_old))
            }
        }
    }
}

/// The totals of one sample, for all nodes and for groups. Lists grow old without a new revision.
#[derive(Default)]
pub struct SampledTotals {
    of_nodes: Mutex<BTreeMap<Option<GroupName>, Option<v1::PendingTotals>>>,
    of_own_packages: OnceLock<BTreeMap<GroupName, OwnUpdates>>,
}

/// A group's members by the updates of its own packages.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct OwnUpdates {
    pub outdated_count: u32,
    pub unknown_count: u32,
}

impl Context<'_> {
    /// Counts the members of `only`, or all nodes. `None` if none of their agents reports on system packages.
    pub(super) fn pending_totals(&self, only: Option<&GroupName>) -> Option<v1::PendingTotals> {
        let nodes =
            self.state.nodes().values().filter(|node| only.is_none_or(|group| node.services.contains_key(group)));
        *lock(&self.pending.of_nodes).entry(only.cloned()).or_insert_with(|| totals(self.state, nodes, self.wall_time))
    }

    pub(super) fn own_updates(&self, group: &GroupName) -> OwnUpdates {
        let count = || own_updates(self.state, self.wall_time);
        self.pending.of_own_packages.get_or_init(count).get(group).copied().unwrap_or_default()
    }
}

fn own_updates(state: &State, now: WallTime) -> BTreeMap<GroupName, OwnUpdates> {
    let mut groups: BTreeMap<GroupName, OwnUpdates> = BTreeMap::new();
    for (node, pending) in state.nodes().values().filter_map(|node| Some((node, node.pending.as_deref()?))) {
        let is_unknown = state.has_unknown_updates(node) || Need::NewLists.holds_for(pending, now);
        // It can't tell whose packages its updates are.
        if !node.knows(Feature::UpdateEvidence) && pending.package_groups.is_empty() {
            node.services.keys().for_each(|group| groups.entry(group.clone()).or_default().unknown_count += 1);
        }
        for group in pending.package_groups.iter().filter(|group| node.services.contains_key(*group)) {
            let (counts, is_outdated) =
                (groups.entry(group.clone()).or_default(), pending.groups_with_updates.contains(group));
            counts.outdated_count += u32::from(is_outdated);
            counts.unknown_count += u32::from(is_unknown && !is_outdated);
        }
    }
    for name in state.nodes().values().filter(|node| node.pending.is_none()).flat_map(|node| node.services.keys()) {
        groups.get_mut(name).into_iter().for_each(|counts| counts.unknown_count += 1);
    }
    groups
}

fn totals<'a>(state: &State, nodes: impl Iterator<Item = &'a Node>, now: WallTime) -> Option<v1::PendingTotals> {
    let mut totals = v1::PendingTotals::default();
    for node in nodes {
        let Some(pending) = node.pending.as_deref() else {
            totals.not_reporting += 1;
            continue;
        };
        let (has, is_present) = (|need: Need| u32::from(need.holds_for(pending, now)), node.session().is_some());
        totals.reporting += u32::from(is_present);
        totals.away += u32::from(!is_present);
        totals.unknown += u32::from(is_present && state.has_unknown_updates(node) && has(Need::NewLists) == 0);
        totals.with_left_out += u32::from(pending.left_out_count() > 0);
        totals.with_old_agent += u32::from(!node.knows(Feature::UpdateEvidence));
        totals.with_updates += has(Need::Updates);
        totals.with_security += has(Need::Security);
        totals.with_unclassified += has(Need::Unclassified);
        totals.with_stale_units += has(Need::Restart);
        totals.with_reboot += has(Need::Reboot);
        totals.with_old_lists += has(Need::NewLists);
    }
    (totals.reporting + totals.away > 0).then_some(totals)
}
