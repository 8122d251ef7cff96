//! The keys of a restored or recovered secure cluster.
//!
//! The peer always gets a new key, which it registers when it starts. Nodes and people keep theirs if the key of the CA,
//! or of a later one, is at hand.

use std::path::{Path, PathBuf};

use rollcall_ident::{PeerId, SecretHash};
use rollcall_rollout::{NewCa, State};
use rollcall_tls::{Authority, Chain, Invitation, InvitationKind, KeyId, PrivateKey, Secret, files, unix_time};

use super::refound::{RefoundError, Refounding};
use crate::consensus::storage::{KeyError, KeyFolder, Roster, TLS_DIR, certificates_of};
use crate::host::environment::is_clock_set;

/// The content of a file from `cluster export-ca-key`.
#[derive(Debug, Clone)]
pub struct ExportedKey {
    path: PathBuf,
    key: PrivateKey,
    /// Version 0.2.0 exports none.
    certificates: Option<Chain>,
}

impl ExportedKey {
    /// Reads the file.
    ///
    /// # Errors
    /// It can't be read, or holds no key.
    pub fn read(path: &Path) -> Result<Self, RefoundError> {
        let wrong = |what: String| RefoundError::CaKey { path: path.to_owned(), what };
        let pem = files::read_private(path).map_err(KeyError::from)?;
        let pem = pem.ok_or_else(|| wrong(String::from("it doesn't exist")))?;
        let key = PrivateKey::from_pem(&pem).map_err(|error| wrong(error.to_string()))?;
        Ok(Self { path: path.to_owned(), key, certificates: Chain::from_pem(&pem).ok() })
    }

    /// Checks that the key is that of the CA in `state`, or of a later one, which is returned.
    fn successor(&self, state: &State) -> Result<Option<NewCa>, RefoundError> {
        let wrong = |what: &str| Err(RefoundError::CaKey { path: self.path.clone(), what: what.to_owned() });
        let Some(ca) = &state.access().ca else { return wrong("this data is from an open cluster, which has no CA") };
        let (pin, id) = (KeyId(ca.pin.0), self.key.id());
        if id == pin {
            return Ok(None);
        }
        if Chain::from_der(&ca.chain).is_ok_and(|known| known.leads_to(id)) {
            return wrong("the CA was rotated after this key was exported");
        }
        match self.certificates.as_ref().and_then(|chain| Authority::find_in(self.key.clone(), chain).ok()) {
            Some(later) if later.certificates().leads_to(pin) => Ok(Some(NewCa::Successor(certificates_of(&later)))),
            Some(_) => wrong("it belongs to another cluster"),
            None => wrong(
                "it belongs to another cluster, or it is newer than this data and lacks its certificates (then append a \
                 node's `tls/cert.pem` to it)",
            ),
        }
    }
}

/// The file with the invitation for all nodes, after a restore without the CA key.
pub fn rejoin_invitation_file(data_dir: &Path) -> PathBuf {
    data_dir.join(TLS_DIR).join("nodes.invitation")
}

/// Stores the CA key in `target`. It is the exported one, the one in `data_dir`, or that of a new CA. Returns the CA
/// unless `state` has it.
pub(super) fn store_ca(
    state: &State,
    data_dir: &Path,
    target: &Path,
    address: &str,
    refounding: &Refounding,
) -> Result<Option<NewCa>, RefoundError> {
    let (key, successor) = match (&refounding.ca_key, &state.access().ca) {
        (Some(exported), _) => (Some(exported.key.clone()), exported.successor(state)?),
        (None, Some(ca)) => (KeyFolder::open(data_dir)?.load_ca_key(KeyId(ca.pin.0))?, None),
        (None, None) => return Ok(None),
    };
    match key {
        Some(key) => Ok(KeyFolder::open(target)?.store_ca_key(&key).map(|()| successor)?),
        None if address.is_empty() => Err(RefoundError::NoAddress),
        None if !is_clock_set() => Err(RefoundError::ClockNotSet),
        None => Ok(Some(store_new_ca(target, address, refounding)?)),
    }
}

fn store_new_ca(target: &Path, address: &str, refounding: &Refounding) -> Result<NewCa, KeyError> {
    let authority = Authority::generate(unix_time(refounding.wall_time.0 / 1_000))?;
    KeyFolder::open(target)?.store_ca_key(authority.key())?;
    let invitation = Invitation {
        kind: InvitationKind::Node,
        is_single_use: false,
        endpoints: vec![address.to_owned()],
        pin: authority.pin(),
        secret: Secret::generate(),
    };
    files::write_private(&rejoin_invitation_file(target), &(invitation.reveal() + "\n"))?;
    Ok(NewCa::Unrelated { ca: certificates_of(&authority), invitation: SecretHash(invitation.secret.hash()) })
}

/// Stores a key and a roster for the only peer of the recovered `state`.
pub(super) fn store_peer(state: &State, peer: PeerId, target: &Path) -> Result<(), KeyError> {
    let (folder, key) = (KeyFolder::open(target)?, PrivateKey::generate()?);
    folder.store_peer_key(&key)?;
    let peers = [(peer, Some(key.id().0))].into();
    folder.store_roster(&Roster { is_provisional: true, peers, ..Roster::of(state) })
}
