//! What waits for a patch on a machine, and what a step has installed.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::PatchChange;

/// A summary by the machine's present package lists.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PendingUpdates {
    /// The packages with a newer version that can be installed.
    pub update_count: u32,
    /// Those with a security update.
    pub security_count: u32,
    /// Those whose source does not say whether they are one.
    pub unclassified_count: u32,
    /// The first units that still use replaced files.
    pub stale_units: Vec<String>,
    /// The further ones.
    pub more_stale_count: u32,
    /// Why a reboot is due. Empty if none is.
    pub reboot: String,
    /// In seconds since 1970. `None` if the lists were never refreshed.
    pub lists_refreshed_at: Option<i64>,
    /// The programs that install or restart outside the budgets.
    pub other_updaters: Vec<String>,
    /// Why the agent could not look.
    pub problem: String,
    /// The updates that a hold, a version lock or a priority forbids.
    pub held_count: u32,
    /// Those whose phase has not reached the machine.
    pub phased_count: u32,
    /// Those whose dependencies can't be met.
    pub blocked_count: u32,
    /// The security updates among these three kinds.
    pub left_out_security_count: u32,
    /// The unclassified ones among them.
    pub left_out_unclassified_count: u32,
    /// The groups that own packages on the machine.
    pub package_groups: Vec<String>,
    /// Those whose packages have updates.
    pub groups_with_updates: Vec<String>,
    /// The last patch could not refresh a source.
    pub has_dead_source: bool,
    /// No source marks its security updates.
    pub lacks_security_source: bool,
    /// The package that owns `os-release`, if no source offers it.
    pub unoffered_system_package: String,
    /// The last day of the release's support, as `YYYY-MM-DD`. Empty if the machine records none.
    pub support_ends_on: String,
}

/// A part of what one run of the package manager has changed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InstallationReport {
    /// Names the run.
    pub id: u64,
    /// From 0.
    pub part: u32,
    /// The rollout that has asked for it.
    pub rollout: String,
    /// Empty for a patch.
    pub group: String,
    /// The end of the run, since 1970.
    pub at: Duration,
    /// The run has failed after these changes.
    pub has_failed: bool,
    /// Only those in `offered_since` have a class.
    pub changes: Vec<PatchChange>,
    /// When each package's new version was first offered, in seconds since 1970.
    pub offered_since: BTreeMap<String, i64>,
}
