//! Keeps the statuses that a low feature level stores only in part. An agent reports a status when it changes, so the
//! cluster would otherwise lack the other facts long after the level has risen.

use std::collections::BTreeMap;

use rollcall_ident::{FEATURE_LEVEL, GroupName, NodeId, SessionEpoch};
use rollcall_proto::v1;
use rollcall_rollout::{NodeReport, State};

use crate::convert;

/// A status, and the level at which it was last converted.
struct Reduced {
    status: v1::report::Kind,
    feature_level: u32,
}

/// The latest status of each service in one session. It is empty at the highest level.
/// BOUND: one entry for each of the node's groups.
#[derive(Default)]
pub(super) struct ReducedStatuses(BTreeMap<GroupName, Reduced>);

impl ReducedStatuses {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Notes a report that is converted at the level of `state`.
    pub fn note(&mut self, state: &State, node: NodeId, report: Option<&v1::report::Kind>) {
        let feature_level = state.feature_level();
        if feature_level == FEATURE_LEVEL && self.is_empty() {
            return;
        }
        let Some(status @ v1::report::Kind::Status(v1::ServiceStatus { group, .. })) = report else { return };
        let Ok(group) = group.parse::<GroupName>() else { return };
        let is_member = state.nodes().get(&node).is_some_and(|node| node.services.contains_key(&group));
        if is_member && feature_level < FEATURE_LEVEL {
            self.0.insert(group, Reduced { status: status.clone(), feature_level });
        } else {
            self.0.remove(&group);
        }
    }

    /// The reports that say more at `feature_level` than they did before.
    pub fn grown_at(&mut self, node: NodeId, epoch: SessionEpoch, feature_level: u32) -> Vec<NodeReport> {
        let mut grown = Vec::new();
        for reduced in self.0.values_mut() {
            let converted_at = |level| convert::node_report(node, epoch, Some(reduced.status.clone()), level).ok();
            let before = converted_at(reduced.feature_level);
            grown.extend(converted_at(feature_level).filter(|now| Some(now) != before.as_ref()));
            reduced.feature_level = feature_level;
        }
        if feature_level == FEATURE_LEVEL {
            self.0.clear();
        }
        grown
    }
}
