//! The keys of a restored or recovered secure cluster.
//!
//! The peer always gets a new key, which it registers when it starts. The CA is kept if its key is at hand.

use std::path::{Path, PathBuf};

use rollcall_ident::{PeerId, SecretHash};
use rollcall_rollout::{NewCa, State};
use rollcall_tls::{Authority, Invitation, InvitationKind, KeyId, PrivateKey, Secret, files, unix_time};

use super::refound::{RefoundError, Refounding};
use crate::authority::certificates_of;
use crate::security::{KeyError, KeyFolder, Roster, TLS_DIR, is_clock_set};

/// The file with the invitation for all nodes, after a restore without the CA key.
pub fn rejoin_invitation_file(data_dir: &Path) -> PathBuf {
    data_dir.join(TLS_DIR).join("nodes.invitation")
}

/// Stores the CA key in `target`. It is the exported one, the one in `data_dir`, or that of a new CA, which is returned.
pub(super) fn store_ca(
    state: &State,
    data_dir: &Path,
    target: &Path,
    address: &str,
    refounding: &Refounding,
) -> Result<Option<NewCa>, RefoundError> {
    let pin = state.access().ca.as_ref().map(|ca| KeyId(ca.pin.0));
    let key = match (&refounding.ca_key, pin) {
        (Some(file), _) => Some(read_exported(file, pin)?),
        (None, Some(pin)) => KeyFolder::open(data_dir)?.load_ca_key(pin)?,
        (None, None) => return Ok(None),
    };
    match key {
        Some(key) => Ok(KeyFolder::open(target)?.store_ca_key(&key).map(|()| None)?),
        None if address.is_empty() => Err(RefoundError::NoAddress),
        None if !is_clock_set() => Err(RefoundError::ClockNotSet),
        None => Ok(Some(store_new_ca(target, address, refounding)?)),
    }
}

fn read_exported(file: &Path, pin: Option<KeyId>) -> Result<PrivateKey, RefoundError> {
    let wrong = |what: &str| RefoundError::CaKey { path: file.to_owned(), what: what.to_owned() };
    let pem = files::read_private(file).map_err(KeyError::from)?.ok_or_else(|| wrong("it doesn't exist"))?;
    let key = PrivateKey::from_pem(&pem).map_err(|error| wrong(&error.to_string()))?;
    match pin {
        Some(pin) if pin == key.id() => Ok(key),
        Some(_) => Err(wrong("it belongs to another cluster, or the CA was rotated between the export and this data")),
        None => Err(wrong("this data is from an open cluster, which has no CA")),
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
    Ok(NewCa { ca: certificates_of(&authority), invitation: SecretHash(invitation.secret.hash()) })
}

/// Stores a key and a roster for the only peer of the recovered `state`.
pub(super) fn store_peer(state: &State, peer: PeerId, target: &Path) -> Result<(), KeyError> {
    let (folder, key) = (KeyFolder::open(target)?, PrivateKey::generate()?);
    folder.store_peer_key(&key)?;
    let peers = [(peer, Some(key.id().0))].into();
    folder.store_roster(&Roster { is_provisional: true, peers, ..Roster::of(state) })
}
