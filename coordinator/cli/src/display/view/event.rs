//! Events.

use std::collections::BTreeMap;

use rollcall_proto::v1;
use serde::Serialize;

use super::common::{cluster_ms, empty_as_none, wall};
use super::updates::InstallationView;

/// One change.
#[derive(Debug, Clone, Serialize)]
pub struct EventView {
    pub revision: u64,
    pub at: Option<String>,
    pub at_cluster_ms: Option<u64>,
    /// What happened, as a past participle.
    pub kind: String,
    pub group: Option<String>,
    pub rollout_id: Option<String>,
    pub node_id: Option<String>,
    pub node_name: Option<String>,
    pub actor: Option<String>,
    pub reason: Option<String>,
    /// A one-line description, with control characters escaped.
    pub message: String,
    /// The last output of the hook that failed the step.
    pub output: Option<String>,
    /// Why it happened, the most general cause first.
    pub causes: Vec<CauseView>,
    /// Of `packages_installed`.
    pub installation: Option<InstallationView>,
}

/// A reason code with its values.
#[derive(Debug, Clone, Serialize)]
pub struct CauseView {
    pub code: String,
    pub values: BTreeMap<String, String>,
}

impl From<v1::Cause> for CauseView {
    fn from(cause: v1::Cause) -> Self {
        Self { code: cause.code, values: cause.values.into_iter().collect() }
    }
}

impl From<v1::Event> for EventView {
    fn from(event: v1::Event) -> Self {
        let installation =
            event.installation.map(|it| InstallationView::of(event.node_id.clone(), event.node_name.clone(), it));
        Self {
            installation,
            revision: event.revision,
            at: wall(event.at.as_ref()),
            at_cluster_ms: cluster_ms(event.at.as_ref()),
            kind: event.kind,
            group: empty_as_none(event.group),
            rollout_id: empty_as_none(event.rollout_id),
            node_id: empty_as_none(event.node_id),
            node_name: empty_as_none(event.node_name),
            actor: empty_as_none(event.actor),
            reason: empty_as_none(event.reason),
            message: event.message,
            output: empty_as_none(event.output),
            causes: event.causes.into_iter().map(CauseView::from).collect(),
        }
    }
}
