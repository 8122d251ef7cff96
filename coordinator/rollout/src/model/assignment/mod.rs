//! Assignments: a group names the nodes that are to run its service.
//!
//! An assignment only orders an agent to take the service up. The node becomes a member with its next hello, like any
//! other, and only a rollout takes it down.

mod rejection;

use std::collections::BTreeMap;

use bincode::{Decode, Encode};
use rollcall_ident::{GroupName, NodeId, NodePattern, ReleaseIdent};

use crate::model::log::Actor;
use crate::model::state::{Group, Node, PackageVersion};

pub use rejection::AssignmentRejection;

/// Selects nodes by name and label.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub struct Selector {
    /// A node must match one of these, if there are any.
    pub names: Vec<NodePattern>,
    /// A node must have all of these.
    pub labels: BTreeMap<String, String>,
}

impl Selector {
    /// Whether it has neither patterns nor labels. It then selects no node.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.names.is_empty() && self.labels.is_empty()
    }

    /// Whether it selects the node.
    #[must_use]
    pub fn matches(&self, node: &Node) -> bool {
        !self.is_empty()
            && self.labels.iter().all(|(key, value)| node.labels.get(key) == Some(value))
            && (self.names.is_empty() || self.names.iter().any(|pattern| pattern.matches(node.name.as_str())))
    }
}

/// The nodes that a group assigns, and how they run its service.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Assignment {
    /// The nodes.
    pub selector: Selector,
    /// The systemd unit on nodes that were not adopted with their own. Without one, agents supervise the service.
    pub unit: Option<String>,
    /// What each node ran when the group adopted it.
    pub adopted: BTreeMap<NodeId, Adoption>,
    /// Who changed it last.
    pub assigned_by: Actor,
}

/// What a node ran when its group adopted it.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Adoption {
    /// Its systemd unit.
    pub unit: String,
    /// The release that describes the installed version.
    pub release: ReleaseIdent,
}

/// A change of a group's assignment. What it omits keeps its value.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct AssignmentPatch {
    /// The patterns of names.
    pub names: Option<Vec<NodePattern>>,
    /// The labels.
    pub labels: Option<BTreeMap<String, String>>,
    /// Whether the driver is `systemd`. A unit implies it.
    pub is_systemd: Option<bool>,
    /// The unit.
    pub unit: Option<String>,
    /// These are added, or replace those of the same nodes.
    pub adopted: BTreeMap<NodeId, Adoption>,
    /// The package versions of the adopted releases and of the group's target. Since feature level 7.
    pub versions: BTreeMap<ReleaseIdent, PackageVersion>,
}

/// A service that an agent is to take up.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AssignedService {
    /// Its group.
    pub group: GroupName,
    /// Its systemd unit, if it has one.
    pub unit: Option<String>,
    /// The release that describes what the unit ran when it was adopted.
    pub adopt: Option<ReleaseIdent>,
}

impl Group {
    /// The releases with which members were adopted, or are to be once that is approved.
    pub fn adopted_releases(&self) -> impl Iterator<Item = &ReleaseIdent> {
        let assignments = self.assignment.iter().chain(&self.proposed_assignment);
        assignments.flat_map(|assignment| assignment.adopted.values()).map(|adoption| &adoption.release)
    }
}
