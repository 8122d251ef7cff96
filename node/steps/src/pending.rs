//! What waits for a patch on a machine.

/// A summary by the machine's present package lists.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PendingUpdates {
    /// The packages with a newer version on offer.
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
}
