//! Keys, people, invitations and roles. Since feature level 4. [`crate::rules::access`] says who may do what.
//!
//! # Deliberately absent
//! Secrets, private keys and cryptography. The state holds hashes, and CA certificates as opaque bytes.

mod command;
mod event;
mod grant;
mod invitation;
mod proof;
mod rejection;
mod state;

pub use command::{AccessCommand, Applicant, Enrolment};
pub use event::AccessEvent;
pub use grant::{Grant, Patterns, Role};
pub use invitation::{Expiry, Invitation, Invitee};
pub(crate) use proof::LOCAL_PREFIX;
pub(crate) use proof::{PROVED_TAG, open_unless_among};
pub use proof::{Proof, Proved};
pub use rejection::AccessRejection;
pub(crate) use state::GroupAccess;
pub use state::{Access, CaCertificates, Key, KeyHolder, NodeAccess, SecurityMode, User};
