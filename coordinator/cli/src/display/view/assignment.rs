//! Assignments.

use std::collections::BTreeMap;

use rollcall_proto::v1;
use serde::Serialize;

use super::common::empty_as_none;

/// The nodes that a group assigns, and how they run its service.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct AssignmentView {
    /// Patterns of names.
    pub nodes: Vec<String>,
    pub labels: BTreeMap<String, String>,
    pub driver: String,
    /// The unit on nodes that were not adopted with their own.
    pub unit: Option<String>,
    /// By node id.
    pub adopted: BTreeMap<String, AdoptionView>,
    pub assigned_by: String,
}

/// What a node ran when its group adopted it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct AdoptionView {
    pub unit: String,
    pub release: String,
}

impl From<v1::Assignment> for AssignmentView {
    fn from(v1::Assignment { nodes, labels, driver, unit, adopted, assigned_by }: v1::Assignment) -> Self {
        let adopted = adopted.into_iter().map(|it| (it.node_id, AdoptionView { unit: it.unit, release: it.release }));
        let (labels, unit) = (labels.into_iter().collect(), empty_as_none(unit));
        Self { nodes, labels, driver, unit, adopted: adopted.collect(), assigned_by }
    }
}

impl AssignmentView {
    /// Whether the request would change `current`.
    pub fn is_changed_by(current: Option<&Self>, request: &v1::AssignRequest) -> bool {
        let nodes = request.nodes.as_ref().map(|nodes| &nodes.values);
        let labels = request.labels.as_ref().map(|labels| BTreeMap::from_iter(labels.values.clone()));
        let Some(current) = current else {
            return nodes.is_some_and(|it| !it.is_empty()) || labels.is_some_and(|it| !it.is_empty());
        };
        let is_adopted = |wanted: &v1::Adoption| {
            current
                .adopted
                .get(&wanted.node_id)
                .is_some_and(|it| it.unit == wanted.unit && it.release == wanted.release)
        };
        nodes.is_some_and(|nodes| *nodes != current.nodes)
            || labels.is_some_and(|labels| labels != current.labels)
            || request.driver.as_ref().is_some_and(|driver| *driver != current.driver)
            || (request.unit.is_some() && request.unit != current.unit)
            || !request.adopted.iter().all(is_adopted)
    }
}
