//! What feature level 3 adds to the state. A snapshot stores it in a section of its own, after that of level 2.

use std::cmp::Ordering;

use bincode::{Decode, Encode};
use rollcall_ident::{NodeId, ReleaseIdent, RolloutId};

use super::{Deletions, Outcomes, Phase, Rollout, State, StoredApart};
use crate::{Actor, Map, RolloutVerb, Stamp};

/// What level 3 adds. Empty below that level.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub struct Level3 {
    pub(crate) outcomes: Outcomes,
    pub(crate) deletions: Deletions,
    pub(crate) end_requests: Map<RolloutId, EndRequest>,
    /// One index for each active rollout that started at this level.
    pub(crate) step_indexes: Map<RolloutId, StepIndex>,
}

/// An operator's command to end a rollout.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct EndRequest {
    /// `deny`, `stop` or `abort`.
    pub verb: RolloutVerb,
    /// The operator.
    pub by: Actor,
    /// The time of the command.
    pub at: Stamp,
    /// The operator's reason.
    pub reason: Option<String>,
}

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

    /// Whether the step of `id` belongs in this set. Does not use the index.
    pub fn includes(self, state: &State, rollout: &Rollout, id: NodeId) -> bool {
        let (step, node) = (|| rollout.steps.get(&id), || state.nodes.get(&id));
        match self {
            Self::Fetching => {
                rollout.unfetched.contains_key(&id) && node().is_some_and(|node| node.session().is_some())
            }
            Self::WentBad => state.groups.get(&rollout.group).is_some_and(|group| {
                group.unavailable.contains_key(&id)
                    && step().is_some_and(|step| step.phase == Phase::Succeeded)
                    && node().is_some_and(|node| node.is_broken(&group.name, group.policy.on_warning))
            }),
            Self::WithoutOrigin => step().is_some_and(|step| step.is_disturbed && step.origin.is_none()),
        }
    }

    /// The members of this set, if the rollout has an index.
    pub fn indexed(self, state: &State, rollout: RolloutId) -> Option<&Map<NodeId, ()>> {
        state.level_3().step_indexes.get(&rollout).map(|index| &index[self as usize])
    }
}

impl State {
    /// What feature level 3 adds. A snapshot stores it apart from the rest.
    #[must_use]
    pub fn level_3(&self) -> &Level3 {
        &self.level_3.0
    }

    /// Restores the section of level 3.
    #[must_use]
    pub fn with_level_3(self, section: Level3) -> Self {
        Self { level_3: StoredApart(section), ..self }
    }

    /// Compares releases as this cluster does to choose the newer one.
    #[must_use]
    pub fn compare_releases(&self, a: &ReleaseIdent, b: &ReleaseIdent) -> Ordering {
        if self.feature_level >= 3 { a.cmp_by_version(b) } else { a.cmp(b) }
    }

    /// Who denied, stopped or aborted a rollout, and why.
    #[must_use]
    pub fn ended_by(&self, rollout: RolloutId) -> Option<&EndRequest> {
        self.level_3().end_requests.get(&rollout)
    }

    /// Whether an active rollout sorts names and labels naturally. One that started below level 3 keeps its byte order.
    pub(crate) fn has_natural_order(&self, rollout: RolloutId) -> bool {
        self.level_3().step_indexes.contains_key(&rollout)
    }
}
