//! The newer versions that a machine's sources have of its packages.

use std::collections::BTreeMap;

use crate::patch::Urgency;

/// For each installed package that has any, its newer versions, newest first.
pub type Updates = BTreeMap<String, Vec<Newer>>;

/// A version above the installed one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Newer {
    pub version: String,
    /// Security also if a version that it skips is a security update.
    pub urgency: Urgency,
    pub standing: Standing,
}

/// What the package manager's own rules say about a version.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Standing {
    Offered,
    /// Its phase has not reached this machine.
    Phased,
    /// A version lock or a priority forbids it.
    Held,
    /// Its source is used only on request, as backports are.
    Optional,
}

/// The release beyond the one to which a machine's sources are locked.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NewerRelease {
    Known(String),
    /// No refresh has found out whether there is one.
    Unknown,
}

/// Who asks for the updates.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Asker {
    /// It waits for the agent's other work, so that it sees whole lists.
    Plan,
    /// It takes no lock, so that it delays nobody. It is repeated after each change.
    Scan,
}

/// Passes the urgency of each security update on to the versions above it.
pub(crate) fn inherit_security(newest_first: &mut [Newer]) {
    let lowest = newest_first.iter().rposition(|newer| newer.urgency == Urgency::Security);
    for newer in &mut newest_first[..lowest.unwrap_or(0)] {
        newer.urgency = Urgency::Security;
    }
}
