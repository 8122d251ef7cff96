//! How far each recipient of a mail receiver has got. Since feature level 11.
//!
//! A mail stays in the queue until no recipient waits for it. The others go on to later mails, and get none twice.

use std::collections::BTreeMap;
use std::fmt;

use bincode::{Decode, Encode};

use super::MessageId;

/// The leader's record of a receiver's recipients, by address. It is empty while the server accepts all of them.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub struct Recipients {
    /// The last queued mail that each has got, or was refused for good.
    pub cursors: BTreeMap<String, MessageId>,
    /// Those that the server has refused at their last attempt.
    pub refused: BTreeMap<String, SmtpRefusal>,
    /// The queued mails that nobody gets any more, with the reason.
    pub abandoned: BTreeMap<MessageId, String>,
}

/// A mail server's negative reply.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct SmtpRefusal {
    /// From 400 to 599.
    pub code: u16,
    /// Its text, in one line and without secrets.
    pub words: String,
}

impl SmtpRefusal {
    /// Whether the same request must not be repeated (RFC 5321, section 4.2.1).
    #[must_use]
    pub fn is_permanent(&self) -> bool {
        self.code >= 500
    }
}

impl fmt::Display for SmtpRefusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(format!("{} {}", self.code, self.words).trim_end())
    }
}
