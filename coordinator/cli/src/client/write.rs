//! What goes with every request that changes something.

use std::ffi::OsStr;

use nix::unistd::{User, geteuid, gethostname};
use rollcall_ident::{RequestId, WallTime};
use rollcall_proto::v1::WriteOptions;
use uuid::Uuid;

use crate::args::WriteArgs;
use crate::config::is_of_hook;

/// Why somebody asks; in a hook, why it runs.
const WHY: &str = "ROLLCALL_REASON";

impl WriteArgs {
    /// As requests carry it. Made once per command, so that all its tries have one request id.
    pub fn into_wire(self) -> WriteOptions {
        let now = WallTime(u64::try_from(jiff::Timestamp::now().as_millisecond()).unwrap_or_default());
        WriteOptions {
            reason: self.reason.filter(|reason| !is_of_hook(WHY, OsStr::new(reason))).unwrap_or_default(),
            request_id: self
                .request_id
                .map_or_else(|| new_request_id(now), |request_id| request_id.as_str().to_owned()),
            expected_revision: self.expected_revision.unwrap_or(0),
            actor: self.actor.filter(|actor| !actor.is_empty()).unwrap_or_else(operator),
        }
    }
}

/// Makes an id that carries its time, so the cluster can refuse a repeat whose outcome it no longer keeps.
pub fn new_request_id(now: WallTime) -> String {
    RequestId::timed(now, Uuid::new_v4().as_u128()).to_string()
}

/// Who asks, unless they say so: `user@host`, as the operating system knows them.
pub fn operator() -> String {
    let uid = geteuid();
    let user = match User::from_uid(uid) {
        Ok(Some(user)) => user.name,
        _ => format!("uid-{uid}"),
    };
    let host = gethostname().map_or_else(|_| "unknown-host".to_owned(), |host| host.to_string_lossy().into_owned());
    format!("{user}@{host}")
}
