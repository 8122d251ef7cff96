//! Where the agent finds an invitation.

use std::path::PathBuf;

use rollcall_tls::secret_input::{InputError, read_invitation};
use rollcall_tls::{Invitation, InvitationError, InvitationKind};

/// The variable that holds an invitation.
pub const JOIN_VARIABLE: &str = "ROLLCALL_JOIN";

/// The invitation with which the agent joins by itself.
#[derive(Debug, Clone)]
pub enum JoinSource {
    /// `join_file`. It is read at each attempt.
    File(PathBuf),
    /// `ROLLCALL_JOIN`.
    Variable(Result<Invitation, InvitationError>),
}

impl JoinSource {
    /// Reads the invitation.
    ///
    /// # Errors
    /// [`InputError`]
    pub fn read(&self) -> Result<Invitation, InputError> {
        match self {
            Self::File(path) => read_invitation(InvitationKind::Node, None, Some(path)),
            Self::Variable(parsed) => Ok(parsed.clone()?),
        }
    }
}
