//! Rollbacks of patches, and the machines that a patch has broken. Since feature level 10.
//!
//! A rollback is a patch whose job names the patch that it takes back. The broken patch stays paused meanwhile.
//!
//! ```text
//! damage ─a schedule's→ by evidence ─not well→ the rest ─not well→ a person
//!    │                      └─────────well────────┴→ taken back, and the patch goes on
//!    └─a person's rollback, or a newer version in a later patch─well→ the pause ends
//! ```

use std::fmt;

use bincode::{Decode, Encode, record};
use rollcall_ident::{NodeName, RolloutId};

use super::{Job, PatchJob, PatchRules, RebootRule, quoted};
use crate::model::answer::Reason;

/// What a rollback takes back.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct PatchRollback {
    /// The patch.
    pub patch: RolloutId,
    /// Patterns of its packages. None stands for all.
    pub packages: Vec<String>,
    /// A schedule has started it.
    pub is_automatic: bool,
    /// Only what a failed script or a broken service names, if they name anything.
    pub follows_evidence: bool,
}

/// A step works on a machine that an earlier patch has broken.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub struct MachineRepair {
    /// What the machine served before this patch must be back.
    pub patch: RolloutId,
    /// It has broken after a reboot, so the repair reboots it again.
    pub reboots: bool,
}

/// What has broken a machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Harm {
    /// A package's script has failed, or a service has broken.
    OfPackages,
    /// Nothing says that a downgrade would help, as with a lost machine, a wrong kernel, a kill or an alert.
    Other,
}

/// A machine that its patch has broken, until it is known to be well.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct Damage {
    pub why: Reason,
    pub remedy: Remedy,
    /// The last automatic rollback.
    pub rollback: Option<RolloutId>,
}

/// What a broken machine waits for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Encode, Decode)]
pub(crate) enum Remedy {
    #[default]
    Person,
    /// The start of an automatic rollback.
    DueRollback { follows_evidence: bool },
    /// The end of that.
    RunningRollback,
}

/// A machine that is well after a rollback. It prints as a sentence.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TakenBack {
    /// The machine.
    pub node: NodeName,
    /// What had broken there. Empty if nothing had.
    pub why: Reason,
    /// The last rollback.
    pub rollback: RolloutId,
    /// The first versions that have gone back, in words.
    pub versions: String,
    /// How its files still differ from those before the update. Since feature level 11.
    pub differences: Vec<String>,
}

record! { PatchRollback {
    required: [patch],
    optional: [1 packages, 2 is_automatic, 3 follows_evidence],
}}

record! { Damage {
    required: [],
    optional: [1 why, 2 remedy, 3 rollback],
}}

record! { TakenBack {
    required: [node, rollback],
    optional: [1 why, 2 versions, 3 differences],
}}

impl PatchRollback {
    /// FORMAT: events store this text.
    pub(super) fn description(&self) -> String {
        let packages = Vec::from_iter(self.packages.iter().map(|pattern| quoted(pattern))).join(" ");
        match self {
            Self { patch, is_automatic: true, follows_evidence: true, .. } => format!("automatic rollback of {patch}"),
            Self { patch, is_automatic: true, .. } => format!("automatic rollback of the rest of {patch}"),
            Self { patch, .. } if packages.is_empty() => format!("rollback of {patch}"),
            Self { patch, .. } => format!("rollback of {patch}: {packages}"),
        }
    }
}

impl PatchJob {
    /// The job that takes this one back. It spares the same units, and reboots only if it must.
    #[must_use]
    pub fn taken_back_by(&self, rollback: PatchRollback) -> Self {
        let reboot = if self.rules.reboot == RebootRule::Never { RebootRule::Never } else { RebootRule::IfNeeded };
        let rules = PatchRules {
            reboot,
            not_restarted: self.rules.not_restarted.clone(),
            ungrouped_parallel: self.rules.ungrouped_parallel,
            ..PatchRules::default()
        };
        Self { rules, timeout: self.timeout, rollback: Some(rollback), ..Self::default() }
    }
}

impl Job {
    /// What it takes back, if it is the rollback of a patch.
    #[must_use]
    pub fn rollback(&self) -> Option<&PatchRollback> {
        if let Self::Patch(patch) = self { patch.rollback.as_ref() } else { None }
    }

    /// Whether it is a rollback that a schedule has started.
    #[must_use]
    pub fn is_automatic_rollback(&self) -> bool {
        self.rollback().is_some_and(|rollback| rollback.is_automatic)
    }
}

impl fmt::Display for TakenBack {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { node, why, rollback, versions, differences } = self;
        let versions = if versions.is_empty() { "the patch" } else { versions };
        if why.is_empty() {
            write!(f, "{rollback} has taken back {versions} on {node}")?;
        } else {
            // The agent's advice for the repair no longer applies.
            let why = why.to_string();
            let why = why.split(": see `systemctl status").next().unwrap_or_default();
            write!(f, "{node} broke ({why}), and is well again after {rollback} has taken back {versions}")?;
        }
        if differences.is_empty() { Ok(()) } else { write!(f, " (not as before: {})", differences.join(", and ")) }
    }
}
