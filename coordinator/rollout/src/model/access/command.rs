//! The commands that change keys, people, invitations and the CA.

use bincode::{Decode, Encode};
use rollcall_ident::{GroupName, KeyId, Millis, NodeId, NodeName, PeerId, SecretHash, SessionEpoch, UserName};

use super::{CaCertificates, Grant, Invitee};
use crate::model::log::Command;

/// A change of access. It needs an admin unless the variant says otherwise.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum AccessCommand {
    /// Gives an open cluster its CA. Local socket only.
    Secure {
        /// The first CA.
        ca: CaCertificates,
        /// The peer that holds the CA key.
        peer: PeerId,
        /// That peer's own key.
        peer_key: KeyId,
        /// Skips the `securing` mode, for a new cluster.
        at_once: bool,
    },
    /// Refuses all unauthenticated callers from this entry on.
    FinishSecuring {
        /// Even if that locks out known callers.
        force: bool,
    },
    /// Replaces the CA.
    RotateCa {
        /// The pin of the CA that signed the new one. Of two concurrent rotations only one succeeds.
        previous: KeyId,
        /// The new CA.
        ca: CaCertificates,
    },
    /// Records that the CA key was exported.
    NoteCaExported {
        /// The pin of the exported key.
        pin: KeyId,
    },
    /// Records that the holders of these keys have taken a CA. Coordinator only.
    NoteCaFollowed {
        /// The pin of that CA.
        pin: KeyId,
        /// The keys. Unknown ones are ignored.
        keys: Vec<KeyId>,
    },
    /// Registers a peer's own key and revokes its former one. Coordinator only.
    SetPeerKey {
        /// The peer.
        peer: PeerId,
        /// Its key.
        key: KeyId,
    },
    /// Registers an invitation.
    Invite {
        /// The hash of its secret.
        secret: SecretHash,
        /// Who may use it.
        invitee: Invitee,
        /// How many keys it admits.
        uses: u32,
        /// How long it is valid.
        ttl: Millis,
    },
    /// Voids an invitation. The keys that it admitted stay.
    RevokeInvitation(SecretHash),
    /// Registers an applicant's key. Coordinator only: the peer has seen the secret and the proof of the key.
    Enrol(Enrolment),
    /// Registers a bearer key.
    CreateKey {
        /// The hash of its secret.
        key: KeyId,
        /// Its unique name.
        name: UserName,
        /// `viewer` or `operator`.
        grant: Grant,
        /// How long it is valid. `None` means until it is revoked.
        ttl: Option<Millis>,
    },
    /// Revokes a bearer key, or the key of a node or a person.
    RevokeKey(KeyId),
    /// Replaces a person's roles and group limits.
    SetRoles {
        /// The person.
        user: UserName,
        /// The new roles and limits.
        grant: Grant,
    },
    /// Removes a person with their keys and invitations.
    RemoveUser(UserName),
    /// Like [`Self::ConfirmUserKeeping`] without a key. Below level 6, all keys stay.
    ConfirmUser(UserName),
    /// Lets a node connect without its key while the cluster is `securing`.
    AllowClear(NodeId),
    /// Sets whether operators may start rollouts in a group whose machines host peers.
    AllowOperators {
        /// The group.
        group: GroupName,
        /// Whether they may.
        allow: bool,
    },
    /// Ends the suspension that follows a recovery, and revokes the person's other keys. Local socket only.
    ConfirmUserKeeping {
        /// The person.
        user: UserName,
        /// The keys that work again.
        keys: Vec<KeyId>,
    },
    /// Registers an invitation that ends when `peer` is removed. Local socket only.
    InviteAtPeer {
        /// The peer whose socket the caller used.
        peer: PeerId,
        /// The hash of its secret.
        secret: SecretHash,
        /// Who may use it.
        invitee: Invitee,
        /// How many keys it admits.
        uses: u32,
        /// How long it is valid.
        ttl: Millis,
    },
}

impl From<AccessCommand> for Command {
    fn from(command: AccessCommand) -> Self {
        Self::Access(Box::new(command))
    }
}

/// A request to register a key.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Enrolment {
    /// The key that the applicant proved.
    pub key: KeyId,
    /// The hash of the secret that it sent. `None` for a node that was registered before `cluster secure`.
    pub secret: Option<SecretHash>,
    /// Who it claims to be.
    pub applicant: Applicant,
}

/// Who asks to enrol.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum Applicant {
    /// An agent.
    Node {
        /// The identity on its disk.
        id: NodeId,
        /// Its name.
        name: NodeName,
        /// Its last session. Checked only without a secret.
        last_epoch: SessionEpoch,
    },
    /// A person. The invitation has the name.
    User,
    /// A peer.
    Peer {
        /// Its id. `None` adds a blank peer to the registry.
        id: Option<PeerId>,
        /// `host:port` of its gRPC.
        address: String,
    },
}
