//! Decides whether a hello comes from the node whose identity it has.
//!
//! A copy of a disk has the node's id and often its locus, so a copy under another name looks like a renamed machine. Only
//! time tells them apart: after a rename the old name falls silent, and the original of a copy answers again.

use rollcall_ident::{Feature, NodeId};

use crate::apply::Transition;
use crate::model::access::AccessRejection;
use crate::model::answer::Rejection;
use crate::model::log::{Command, Hello};
use crate::model::state::{Claimant, DeadlineKey, Node};

/// BOUND: the names that are remembered for each node. With that many copies, every other name counts as one more.
const MAX_CLAIMANTS: usize = 32;

fn has_same_boot_and_disk(node: &Node, hello: &Hello) -> bool {
    node.boot_id == hello.boot_id && node.identity_locus == hello.identity_locus
}

impl Transition<'_> {
    /// Rejects a removed node, a name that another node has, and a copy of a node's identity.
    ///
    /// INVARIANT I-71: a live node keeps its name, and a known copy never gets the node's session under its own name.
    pub(in crate::apply) fn check_identity(&self, hello: &Hello) -> Result<(), Rejection> {
        if self.state.removed_nodes.contains_key(&hello.node) {
            return Err(Rejection::NodeRemoved(hello.node));
        }
        if let Some(owner) = self.state.node_names.get(&hello.name).filter(|owner| **owner != hello.node) {
            return Err(Rejection::NameTaken { name: hello.name.clone(), node: *owner, claimant: hello.node });
        }
        let Some(node) = self.state.nodes.get(&hello.node) else { return Ok(()) };
        // A node counts as live until `stale_after`, so a copy can't take over while the original's agent restarts.
        let is_live = node.session().is_some() || self.state.deadlines.get(&DeadlineKey::StaleAfter(node.id)).is_some();
        // Cloned disks have the same locus, but each machine has its own boot id.
        let has_former_boot = node.boot_id != hello.boot_id && node.former_boots.contains(&hello.boot_id);
        // A hello from the same disk is accepted: the disk's lock admits one agent, so the older session is dead.
        let is_from_elsewhere = node.identity_locus != hello.identity_locus || has_former_boot;
        let is_refused = if self.claims_another_name(node, hello) {
            is_live || self.is_known_copy(node, hello) || self.has_boot_of_copy(node, hello)
        } else {
            is_live && (is_from_elsewhere || self.has_boot_of_copy(node, hello))
        };
        if !is_refused {
            return Ok(());
        }
        Err(Rejection::IdentityInUse {
            node: node.id,
            name: node.name.clone(),
            address: node.address.clone(),
            other_name: hello.name.clone(),
            other_address: hello.address.clone(),
        })
    }

    fn claims_another_name(&self, node: &Node, hello: &Hello) -> bool {
        node.name != hello.name && self.state.has(Feature::NodeCopies)
    }

    /// The node's own boot may take a copy's name, unless that copy has the boot too.
    fn is_known_copy(&self, node: &Node, hello: &Hello) -> bool {
        let Some(claimants) = self.state.claimants.get(&node.id) else { return false };
        let is_meant = |claimant: &&Claimant| claimant.name == hello.name || claimants.len() == MAX_CLAIMANTS;
        let mut copies = claimants.iter().filter(is_meant).filter(|claimant| claimant.is_copy);
        copies.any(|copy| !has_same_boot_and_disk(node, hello) || copy.shared_boot == Some(hello.boot_id))
    }

    /// A copy that only changes its name keeps its boot.
    fn has_boot_of_copy(&self, node: &Node, hello: &Hello) -> bool {
        let mut claimants = self.state.claimants.get(&node.id).into_iter().flatten();
        node.boot_id != hello.boot_id
            && claimants.any(|claimant| claimant.is_copy && claimant.last_boot == Some(hello.boot_id))
    }

    /// Records a hello that was refused for its name.
    pub(in crate::apply) fn note_claimant(&mut self, command: &Command, rejection: &Rejection) {
        let Some(hello) = command.without_proof().hello() else { return };
        let is_for_name = matches!(
            rejection,
            Rejection::IdentityInUse { .. } | Rejection::Access(AccessRejection::NameNotInvited { .. })
        );
        let claimed =
            self.state.nodes.get(&hello.node).filter(|node| is_for_name && self.claims_another_name(node, hello));
        let Some(node) = claimed else { return };
        let mut claimants = self.state.claimants.get(&node.id).cloned().unwrap_or_default();
        if let Some(known) = claimants.iter_mut().find(|claimant| claimant.name == hello.name) {
            known.address.clone_from(&hello.address);
            known.last_boot = Some(hello.boot_id);
            known.refused_as_copy_at = known.is_copy.then_some(self.clock());
        } else if claimants.len() < MAX_CLAIMANTS {
            claimants.push(Claimant {
                name: hello.name.clone(),
                address: hello.address.clone(),
                first_refusal: self.revision,
                shared_boot: has_same_boot_and_disk(node, hello).then_some(hello.boot_id),
                last_boot: Some(hello.boot_id),
                is_copy: self.has_boot_of_copy(node, hello),
                refused_as_copy_at: None,
            });
        }
        self.state.claimants.insert(hello.node, claimants);
    }

    /// Marks the claimants that the node has outlived under its own name.
    pub(in crate::apply) fn note_copies(&mut self, id: NodeId, is_outlived: impl Fn(&Claimant) -> bool) {
        for claimant in self.state.claimants.get_mut(&id).into_iter().flatten() {
            claimant.is_copy |= is_outlived(claimant);
        }
    }

    /// Follows an accepted hello. A claim that it does not prove to be a copy's may be a rename that was taken back, and
    /// is dropped. A copy that still runs makes it again.
    pub(in crate::apply) fn settle_claims(&mut self, hello: &Hello, before: Option<&Node>) {
        if before.is_some_and(|node| has_same_boot_and_disk(node, hello)) {
            self.note_copies(hello.node, |claimant| claimant.shared_boot.is_none());
        }
        self.retain_claimants(hello.node, |claimant| claimant.is_copy);
        if before.is_none_or(|node| node.name != hello.name) {
            // The name has an owner now, such as a copy that has joined as a node of its own.
            for id in self.state.claimants.clone().keys() {
                self.retain_claimants(*id, |claimant| claimant.name != hello.name);
            }
        }
    }

    fn retain_claimants(&mut self, id: NodeId, stays: impl Fn(&Claimant) -> bool) {
        let Some(mut claimants) = self.state.claimants.get(&id).cloned() else { return };
        claimants.retain(stays);
        self.state.claimants.put(id, Some(claimants).filter(|claimants| !claimants.is_empty()));
    }
}
