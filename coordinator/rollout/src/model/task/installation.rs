//! What the package manager has really changed on a machine. Since feature level 8.

use std::fmt;

use bincode::{Decode, Encode};
use rollcall_ident::{GroupName, RolloutId, WallTime};

use crate::model::state::PackageChange;

/// BOUND: the packages in the text of an event. The event has all.
const MAX_NAMED: usize = 5;

/// A part of the changes of one run.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Installation {
    /// Names the run on its machine.
    pub id: u64,
    /// From 0.
    pub part: u32,
    /// The rollout that has asked for it.
    pub rollout: Option<RolloutId>,
    /// `None` for a patch.
    pub group: Option<GroupName>,
    /// By the machine's clock.
    pub at: WallTime,
    /// The run has failed after these changes.
    pub has_failed: bool,
    /// By name.
    pub changes: Vec<PackageChange>,
}

/// What a machine knew about an update of an [`Installation`]. Since feature level 11.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct InstalledOffer {
    /// The package.
    pub name: String,
    /// `security`, `other` or `unclassified`.
    pub class: String,
    /// When the version was first offered, by the machine's clock.
    pub since: WallTime,
}

/// What a node's record keeps of its installations.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub(crate) struct Installations {
    /// The id and the part that it has last reported.
    pub last_reported: Option<(u64, u32)>,
    pub last_patch: Option<LastPatch>,
}

/// The last patch whose step on a machine has succeeded.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub struct LastPatch {
    /// The patch.
    pub rollout: RolloutId,
    /// The end of the step.
    pub at: WallTime,
}

impl fmt::Display for Installation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let words = |PackageChange { name, from, to }: &PackageChange| match (from, to) {
            (Some(from), Some(to)) => format!("{name} {from} → {to}"),
            (None, Some(to)) => format!("{name} {to} (new)"),
            (from, None) => format!("{name} {} (removed)", from.as_deref().unwrap_or_default()),
        };
        f.write_str(&self.changes.iter().take(MAX_NAMED).map(words).collect::<Vec<_>>().join(", "))?;
        if self.changes.len() > MAX_NAMED {
            write!(f, " and {} more", self.changes.len() - MAX_NAMED)?;
        }
        if self.has_failed { f.write_str(", and then failed") } else { Ok(()) }
    }
}
