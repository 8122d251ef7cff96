//! Access after a restore or a recovery. The lost entries may have revoked any credential, so none is trusted unseen.

use rollcall_ident::{Millis, NodeName, PeerId, SecretHash, StableSort as _, UserName};

use crate::apply::Transition;
use crate::model::access::{AccessEvent, CaCertificates, Invitee, KeyHolder, User};

/// How long the nodes have to join again after a restore without the CA key.
const REJOIN_TTL: Millis = Millis::from_secs(7 * 86_400);

/// The CA of a cluster that is restored without the CA key that its data names.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NewCa {
    /// The lost entries rotated to this CA, and its key was exported. All other keys stay.
    Successor(CaCertificates),
    /// No CA key is left.
    Unrelated {
        /// It replaces all earlier CAs.
        ca: CaCertificates,
        /// The invitation with which each node joins again, once, under its old name and id.
        invitation: SecretHash,
    },
}

/// What a recovery did to credentials. Empty for an open cluster.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct RecoveredAccess {
    /// The people who must be confirmed.
    pub suspended: Vec<UserName>,
    /// The nodes that had a key. They keep it, or with a new CA they must join again.
    pub nodes: Vec<NodeName>,
    /// How many usable invitations were voided.
    pub voided_invitations: usize,
    /// How many bearer keys were revoked.
    pub voided_keys: usize,
}

impl Transition<'_> {
    pub(in crate::apply) fn recover_access(&mut self, given_up: &[PeerId], new_ca: Option<&NewCa>) -> RecoveredAccess {
        if !self.has_ca() {
            return RecoveredAccess::default();
        }
        let before = self.access().clone();
        let voided_invitations = self.void_invitations(|_| true);
        given_up.iter().for_each(|peer| self.revoke_peer(*peer));
        // A rotation now would make the exported key useless while the cluster has a single disk.
        self.access_mut().needs_rotation = before.needs_rotation;
        before.bearer_keys.values().for_each(|key| self.withdraw_key(*key));
        for (name, user) in before.users.iter() {
            self.access_mut().users.insert(name.clone(), User { is_suspended: true, ..user.clone() });
            self.emit_access(AccessEvent::UserSuspended { user: name.clone() });
        }
        let had_key = before.nodes.values().filter(|node| node.key.is_some() || node.must_rejoin);
        let mut nodes: Vec<NodeName> = had_key.map(|node| node.name.clone()).collect();
        nodes.stable_sort();
        match new_ca {
            None => {}
            Some(NewCa::Successor(ca)) => {
                self.set_ca(ca);
                self.access_mut().is_ca_exported = true;
                self.emit_access(AccessEvent::CaRotated { pin: ca.pin });
            }
            Some(NewCa::Unrelated { ca, invitation }) => {
                self.replace_ca(ca, *invitation, u32::try_from(nodes.len()).unwrap_or(u32::MAX));
            }
        }
        let suspended = before.users.keys().cloned().collect();
        RecoveredAccess { suspended, nodes, voided_invitations, voided_keys: before.bearer_keys.len() }
    }

    /// Drops every key, because no holder trusts the new CA.
    fn replace_ca(&mut self, ca: &CaCertificates, invitation: SecretHash, node_count: u32) {
        self.set_ca(ca);
        self.emit_access(AccessEvent::CaCreated { pin: ca.pin });
        for key in self.access().keys.clone().keys() {
            if let Some(KeyHolder::Node(node)) = self.drop_key(*key)
                && let Some(enrolled) = self.access_mut().nodes.get_mut(&node)
            {
                enrolled.must_rejoin = true;
            }
        }
        if node_count > 0 {
            self.invite(invitation, &Invitee::RestoredNodes, node_count, REJOIN_TTL)
                .expect("the table was just emptied");
        }
    }
}
