//! The move from an open cluster to a secure one.

use rollcall_ident::{Feature, KeyId, Millis, NodeId, PeerId};

use super::limits::MAX_CLEAR_WRITERS;
use crate::apply::Transition;
use crate::model::access::{
    AccessCommand, AccessEvent, AccessRejection, Applicant, CaCertificates, Enrolment, Expiry, Proof, SecurityMode,
};
use crate::model::answer::{Cause, Rejection};
use crate::model::log::{Command, Hello, Proposal};
use crate::model::map::Map;
use crate::rules::access::refuse_unless;

/// How long an unauthenticated write keeps `cluster secure --finish` from succeeding.
const CLEAR_WRITER_ACTIVE: Millis = Millis::from_secs(3600);

impl Transition<'_> {
    pub(super) fn secure(
        &mut self,
        ca: &CaCertificates,
        peer: PeerId,
        key: KeyId,
        at_once: bool,
    ) -> Result<(), Rejection> {
        refuse_unless(self.state.has(Feature::Access), || AccessRejection::LevelTooLow)?;
        if self.has_ca() {
            return Err(Rejection::AlreadySo(Cause::ClusterIs { mode: self.access().mode }.into()));
        }
        self.access_mut().mode = SecurityMode::Securing;
        self.access_mut().migrating_nodes = self.state.nodes.keys().map(|node| (*node, ())).collect();
        self.set_ca(ca);
        self.emit_access(AccessEvent::CaCreated { pin: ca.pin });
        self.set_peer_key(peer, key)?;
        if at_once { self.finish_securing(false) } else { Ok(()) }
    }

    /// INVARIANT I-27: in a secure cluster, every session was opened with its node's current key.
    pub(super) fn finish_securing(&mut self, force: bool) -> Result<(), Rejection> {
        if self.access().mode == SecurityMode::Secure {
            return Err(Rejection::AlreadySo(Cause::ClusterIs { mode: SecurityMode::Secure }.into()));
        }
        // `force` does not cover peers. Cutting them off could lose the quorum, and then no entry could mend it.
        if let Some(peer) = self.state.peers.keys().find(|peer| !self.access().peer_keys.contains_key(peer)) {
            return Err(AccessRejection::PeerWithoutKey(*peer).into());
        }
        let pending = self.state.callers_without_key(self.now);
        let count = pending.len() as u64;
        if let Some(first) = pending.first().filter(|_| !force) {
            return Err(
                AccessRejection::CallersWithoutKey { first: format!("{} {}", first.kind, first.name), count }.into()
            );
        }
        let access = self.access_mut();
        (access.mode, access.migrating_nodes, access.clear_writers) =
            (SecurityMode::Secure, Map::default(), Map::default());
        self.emit_access(AccessEvent::ClusterSecured { locked_out: count });
        for node in self.state.sessions.clone().values() {
            if self.access().nodes.get(node).is_none_or(|enrolled| enrolled.is_clear) {
                self.end_session(*node);
            }
        }
        Ok(())
    }

    pub(super) fn allow_clear(&mut self, node: NodeId) -> Result<(), Rejection> {
        refuse_unless(self.access().mode == SecurityMode::Securing, || AccessRejection::ClusterSecure)?;
        let name = self.name_of_known_node(node).ok_or_else(|| Rejection::UnknownNode(node.to_string()))?;
        let enrolled = self.access_mut().nodes.get_mut(&node).filter(|enrolled| !enrolled.allows_clear);
        enrolled.ok_or_else(|| Rejection::AlreadySo(Cause::ClearAllowed { node: name.clone() }.into()))?.allows_clear =
            true;
        self.emit_access(AccessEvent::ClearAllowed { node, name });
        Ok(())
    }

    /// Records an enrolled node's name, and whether its new session came with a key.
    pub(in crate::apply) fn note_session_proof(&mut self, hello: &Hello) {
        let is_clear = !self.is_proved();
        let access = self.access_mut();
        if access.nodes.get(&hello.node).is_some_and(|node| node.is_clear != is_clear || node.name != hello.name)
            && let Some(enrolled) = access.nodes.get_mut(&hello.node)
        {
            enrolled.is_clear = is_clear;
            access.node_names.remove(&std::mem::replace(&mut enrolled.name, hello.name.clone()));
            access.node_names.insert(hello.name.clone(), hello.node);
        }
    }

    /// Forgets an unauthenticated writer who now sends the same name with a proof.
    pub(in crate::apply) fn forget_clear_writer(&mut self, proposal: &Proposal) {
        if self.is_proved() {
            self.access_mut().clear_writers.remove(&proposal.actor.0);
        }
    }

    /// Records the author of an accepted command who has no key yet.
    pub(in crate::apply) fn note_clear_writer(&mut self) {
        if self.proof != Some(Proof::Claimed) || !self.has_ca() || self.actor.is_coordinator() {
            return;
        }
        let writers = &mut self.state.access.clear_writers;
        writers.insert(self.actor.0.clone(), Expiry::after(self.now, CLEAR_WRITER_ACTIVE));
        if writers.len() > MAX_CLEAR_WRITERS
            && let Some(oldest) = writers.iter().min_by_key(|(_, active)| active.0).map(|(name, _)| name.clone())
        {
            writers.remove(&oldest);
        }
    }

    /// Records the first refused claim of a second key for a node. No other rejection leaves such a trace.
    pub(in crate::apply) fn note_second_key(&mut self, command: &Command, rejection: &Rejection) {
        if let (Command::Access(command), Rejection::Access(AccessRejection::SecondKey(name))) = (command, rejection)
            && let AccessCommand::Enrol(Enrolment { key, applicant: Applicant::Node { id, .. }, .. }) = &**command
            && let Some(enrolled) = self.access_mut().nodes.get_mut(id).filter(|node| node.second_key.is_none())
        {
            enrolled.second_key = Some(*key);
            self.emit_access(AccessEvent::SecondKeyClaimed { node: *id, name: name.clone(), key: *key });
        }
    }
}
