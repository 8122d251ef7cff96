//! Enters what the steps have installed into the audit trail, and notes the last patch and the pending updates of each machine.

use std::sync::Arc;

use rollcall_ident::{Feature, NodeId, RolloutId};

use crate::apply::Transition;
use crate::model::answer::Rejection;
use crate::model::history::Event;
use crate::model::task::{Installation, InstalledOffer, LastPatch, PendingUpdates};

impl Transition<'_> {
    pub(in crate::apply) fn note_pending(
        &mut self,
        node: NodeId,
        pending: &Arc<PendingUpdates>,
    ) -> Result<(), Rejection> {
        let now = self.state.has(Feature::Schedules).then_some(self.now.wall_time);
        let node = self.node_mut(node)?;
        if pending.has_security_update() {
            node.security_pending_since = node.security_pending_since.or(now);
        } else if pending.problem.is_empty() && !pending.has_dead_source {
            node.security_pending_since = None;
        }
        node.pending = Some(pending.clone());
        Ok(())
    }

    /// An agent sends one part after the other, and begins a run again if it has missed a reply.
    pub(in crate::apply) fn note_installation(
        &mut self,
        id: NodeId,
        installation: &Installation,
        offers: &[InstalledOffer],
    ) -> Result<(), Rejection> {
        let node = self.node_mut(id)?;
        let last = &mut node.installations.get_or_insert_default().last_reported;
        if last.is_some_and(|(run, part)| run == installation.id && part >= installation.part) {
            return Ok(());
        }
        *last = Some((installation.id, installation.part));
        let name = node.name.clone();
        self.note_installed_versions(id, installation);
        let installation = Box::new(installation.clone());
        self.emit(match offers {
            [] => Event::PackagesInstalled { node: id, name, installation },
            _ => Event::OffersInstalled { node: id, name, installation, offers: offers.to_vec() },
        });
        Ok(())
    }

    /// The cluster keeps only the latest tasks, so the node remembers its own.
    pub(in crate::apply) fn note_patched(&mut self, rollout: RolloutId, id: NodeId) {
        let patch = LastPatch { rollout, at: self.now.wall_time };
        if self.state.has(Feature::UpdateEvidence)
            && let Ok(node) = self.node_mut(id)
        {
            node.installations.get_or_insert_default().last_patch = Some(patch);
            node.left_by_patch = None;
            node.dormant_versions = None;
        }
    }
}
