//! What the history records about one register operation.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::ops::{Kind, Pair};

/// The arguments and the result of an operation.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Access {
    /// The register. Empty for a list.
    pub key: String,
    /// The value written or read. Each write has a unique value, which identifies it. A delete has one for that purpose.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub value: Option<u64>,
    /// The revision that a conditional write expects.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expected: Option<u64>,
    /// The register's value at the expected revision.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<u64>,
    /// The revision of a write, or of the state that a read saw.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub revision: Option<u64>,
    /// For a read, the revision that last changed the register.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub modified: Option<u64>,
    /// The request id of a write. The audit trail shows it as the reason.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub request_id: Option<String>,
    /// For a list, each register's version, or `None` if the list did not have the register.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub listed: BTreeMap<String, Option<Version>>,
}

/// The content of a register.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Version {
    /// The value.
    pub value: u64,
    /// The revision that wrote it.
    pub modified: u64,
}

impl Access {
    /// The registers that a successful read or list returned.
    pub fn returned(&self) -> impl Iterator<Item = (&str, Option<Version>)> {
        let read = self.value.zip(self.modified).map(|(value, modified)| Version { value, modified });
        let listed = self.listed.iter().map(|(key, version)| (key.as_str(), *version));
        listed.chain(read.map(|version| (self.key.as_str(), Some(version))))
    }
}

/// A refusal that depends on the replicated state. It says something about that state, so the checks treat it as a read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Refusal {
    /// The register does not exist.
    Absent,
    /// The register was last written or deleted at this revision.
    Moved(u64),
    /// A refusal that no request of this workload should get.
    Unexpected,
}

impl Refusal {
    /// Parses the error of a failed operation. Returns `None` for other errors, such as a timeout or a missing leader.
    pub fn of(pair: &Pair, access: &Access) -> Option<Self> {
        let error = pair.completed.filter(|op| op.kind == Kind::Fail)?.error.as_deref()?;
        let (reason, message) = error.split_once(':').unwrap_or((error, ""));
        match reason {
            "unknown_group" => Some(Self::Absent),
            "revision_moved" => {
                // The message names the actual and the expected revision.
                let mut numbers = message.split(|c: char| !c.is_alphanumeric()).filter_map(|word| word.parse().ok());
                Some(numbers.find(|number| Some(*number) != access.expected).map_or(Self::Unexpected, Self::Moved))
            }
            "request_id_reused" | "request_too_old" | "invalid_group" | "group_busy" | "group_has_members" => {
                Some(Self::Unexpected)
            }
            _ => None,
        }
    }
}
