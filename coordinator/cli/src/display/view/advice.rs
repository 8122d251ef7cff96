//! Advice of `explain` and `doctor`, for programs.

use rollcall_proto::v1;
use serde::Serialize;

use super::common::{empty_as_none, time};

/// One way to end a wait or to solve a problem. Arguments that its action lacks are null.
#[derive(Debug, Serialize)]
pub struct AdviceView {
    pub action: String,
    pub rollout_id: Option<String>,
    pub group: Option<String>,
    pub node: Option<String>,
    pub release: Option<String>,
    pub freeze_id: Option<String>,
    pub force: bool,
    pub until_at: Option<String>,
    pub duration_ms: Option<u64>,
    /// The words of the command line. Empty if the action has none.
    pub command: Vec<String>,
    pub text: String,
    /// The guarantee that it gives up.
    pub gives_up: Option<String>,
}

impl From<v1::Advice> for AdviceView {
    fn from(advice: v1::Advice) -> Self {
        Self {
            action: advice.action,
            rollout_id: empty_as_none(advice.rollout_id),
            group: empty_as_none(advice.group),
            node: empty_as_none(advice.node),
            release: empty_as_none(advice.release),
            freeze_id: empty_as_none(advice.freeze_id),
            force: advice.force,
            until_at: time(advice.until.as_ref()),
            duration_ms: advice.duration_ms,
            command: advice.command,
            text: advice.text,
            gives_up: empty_as_none(advice.gives_up),
        }
    }
}
