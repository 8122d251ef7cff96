//! The sets of steps that a rollout indexes.

use rollcall_ident::NodeId;

use crate::model::map::Map;

/// The members of each [`StepSet`] of one rollout, so that a report from one node never scans the others.
pub(crate) type StepIndex = [Map<NodeId, ()>; StepSet::ALL.len()];

/// A set of steps that `apply` asks for often.
#[derive(Debug, Clone, Copy)]
pub(crate) enum StepSet {
    /// Queued steps whose node is connected and does not have the release yet.
    Fetching,
    /// Succeeded steps whose service has become unhealthy.
    WentBad,
    /// Steps past commit point B on nodes that have no earlier release to roll back to.
    WithoutOrigin,
}

impl StepSet {
    pub const ALL: [Self; 3] = [Self::Fetching, Self::WentBad, Self::WithoutOrigin];
}
