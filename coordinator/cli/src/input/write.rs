//! The actor, reason and request id of a write.

use std::ffi::OsStr;

use nix::unistd::{User, geteuid, gethostname};
use rollcall_ident::{RequestId, WallTime};
use rollcall_proto::v1::WriteOptions;
use uuid::Uuid;

use crate::input::args::{AcceptArgs, WriteArgs};
use crate::input::config::is_hook_variable;

/// The variable for `--reason`. The agent sets it for hooks with another meaning.
const REASON_VARIABLE: &str = "ROLLCALL_REASON";

impl WriteArgs {
    /// The options for a further write of the same command.
    pub fn for_follow_up(&self) -> Self {
        Self { request_id: None, expected_revision: None, ..self.clone() }
    }

    /// The options with what the caller accepts.
    pub fn accepting(self, AcceptArgs { accept }: AcceptArgs) -> Self {
        Self { accepted: accept, ..self }
    }

    /// Converts the options. Call it once per command, so all attempts share one request id.
    pub fn into_wire(self) -> WriteOptions {
        let now = WallTime(u64::try_from(jiff::Timestamp::now().as_millisecond()).unwrap_or_default());
        WriteOptions {
            reason: self
                .reason
                .filter(|reason| !is_hook_variable(REASON_VARIABLE, OsStr::new(reason)))
                .unwrap_or_default(),
            request_id: self
                .request_id
                .map_or_else(|| new_request_id(now), |request_id| request_id.as_str().to_owned()),
            expected_revision: self.expected_revision.unwrap_or(0),
            accept: self.accepted.iter().map(ToString::to_string).collect(),
            actor: self.actor.filter(|actor| !actor.is_empty()).unwrap_or_else(operator),
        }
    }
}

/// Makes an id that carries its time, so the cluster can refuse a repeat whose outcome it no longer keeps.
pub fn new_request_id(now: WallTime) -> String {
    RequestId::timed(now, Uuid::new_v4().as_u128()).to_string()
}

/// Returns the default actor, `user@host`.
pub fn operator() -> String {
    let uid = geteuid();
    let user = match User::from_uid(uid) {
        Ok(Some(user)) => user.name,
        _ => format!("uid-{uid}"),
    };
    let host = gethostname().map_or_else(|_| "unknown-host".to_owned(), |host| host.to_string_lossy().into_owned());
    format!("{user}@{host}")
}
