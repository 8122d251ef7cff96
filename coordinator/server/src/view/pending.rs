//! The nodes by what waits for a patch on them.

use std::collections::BTreeMap;
use std::sync::Mutex;

use rollcall_ident::{GroupName, WallTime};
use rollcall_proto::v1;
use rollcall_rollout::{Node, PendingUpdates};

use super::Context;
use crate::security::lock;

/// Lists of this age hide updates. The alert `RollcallMachineUnpatched` has the same limit.
const OLD_LISTS_MS: u64 = 7 * 24 * 3_600_000;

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
            Self::Updates => pending.update_count > 0,
            Self::Security => pending.security_count > 0,
            Self::Unclassified => pending.unclassified_count > 0,
            Self::Restart => !pending.stale_units.is_empty(),
            Self::Reboot => !pending.reboot.is_empty(),
            Self::NewLists => {
                let is_old = |at: WallTime| now.0.saturating_sub(at.0) > OLD_LISTS_MS;
                pending.problem.is_empty() && pending.lists_refreshed_at.is_none_or(is_old)
            }
        }
    }
}

/// The totals of one sample, for all nodes and for groups. Lists grow old without a new revision.
#[derive(Default)]
pub struct SampledTotals(Mutex<BTreeMap<Option<GroupName>, Option<v1::PendingTotals>>>);

impl Context<'_> {
    /// Counts the members of `only`, or all nodes. `None` if none of their agents reports on system packages.
    pub(super) fn pending_totals(&self, only: Option<&GroupName>) -> Option<v1::PendingTotals> {
        let nodes =
            self.state.nodes().values().filter(|node| only.is_none_or(|group| node.services.contains_key(group)));
        *lock(&self.pending.0).entry(only.cloned()).or_insert_with(|| totals(nodes, self.wall_time))
    }
}

fn totals<'a>(nodes: impl Iterator<Item = &'a Node>, now: WallTime) -> Option<v1::PendingTotals> {
    let mut totals = v1::PendingTotals::default();
    for pending in nodes.filter_map(|node| node.pending.as_deref()) {
        let has = |need: Need| u32::from(need.holds_for(pending, now));
        totals.reporting += 1;
        totals.unknown += u32::from(!pending.problem.is_empty());
        totals.with_updates += has(Need::Updates);
        totals.with_security += has(Need::Security);
        totals.with_unclassified += has(Need::Unclassified);
        totals.with_stale_units += has(Need::Restart);
        totals.with_reboot += has(Need::Reboot);
        totals.with_old_lists += has(Need::NewLists);
    }
    (totals.reporting > 0).then_some(totals)
}
