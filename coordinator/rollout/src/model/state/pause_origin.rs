//! What has caused a pause. The pause lasts until a person acts, and its cause may be gone by then.

use bincode::record;
use rollcall_ident::NodeName;

use crate::model::answer::{Reason, WaitingOn};
use crate::model::log::Stamp;

/// The facts behind one [`PauseCause`](super::PauseCause), as they were when it began.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct PauseOrigin {
    pub at: Stamp,
    /// The member that was unhealthy or away.
    pub node: Option<NodeName>,
    /// What was wrong with it.
    pub detail: Reason,
    /// What the work waited on until its `progress_deadline`.
    pub waiting: Option<WaitingOn>,
}

record! { PauseOrigin {
    required: [at],
    optional: [1 node, 2 detail, 3 waiting],
}}
