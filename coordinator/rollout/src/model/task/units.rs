//! What a patch knows of the units that no group covers. Since feature level 8.
//!
//! The agent journals the units that run before its patch, and checks them on request. A request is a revision.

use bincode::{Decode, Encode, record};
use rollcall_ident::{ClusterTime, NodeId, Revision, RolloutId};

use super::Machines;
use crate::model::answer::Reason;
use crate::model::map::Map;

/// The checks of a patch's finished machines. It asks them in *rounds*.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct UnitChecks {
    /// The finished machines, by the last request that they have passed since their turn.
    pub by_age: Map<(Revision, NodeId), ()>,
    /// Those that have not answered the present round, with their age.
    pub awaited: Map<NodeId, Revision>,
    /// The request of that round. Zero between rounds.
    pub round: Revision,
    /// The request of the last round that has ended.
    pub ended_round: Revision,
    /// The patch succeeds once each machine has passed a request from this revision on.
    pub due_from: Revision,
    /// The machine for which the patch has paused, and what is wrong there.
    pub broken: Option<(NodeId, Reason)>,
}

/// A request to a machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub(crate) struct UnitCheck {
    pub request: Revision,
    /// When silence counts as a failure.
    pub due: ClusterTime,
    pub has_passed: bool,
}

/// An agent's answer to a request.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct UnitReport {
    /// The patch.
    pub rollout: RolloutId,
    /// The request.
    pub request: Revision,
    /// What is wrong with which units. Empty if all of them pass.
    pub problem: String,
    /// The end of the first one's log.
    pub output: String,
}

impl Machines {
    /// What is wrong with the units of the machine, if the patch has paused for them after its turn.
    #[must_use]
    pub fn unit_problem_of(&self, node: NodeId) -> Option<&Reason> {
        self.unit_checks.broken.as_ref().filter(|(broken, _)| *broken == node).map(|(_, problem)| problem)
    }
}

record! { UnitChecks {
    required: [],
    optional: [1 by_age, 2 awaited, 3 round, 4 ended_round, 5 due_from, 6 broken],
}}
