//! Chooses the release that an upgrade builds on. That is the group's target, unless its hooks never came to run.

/// A target that its rollout has not reached, compared with the release that the other members still run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct UnfinishedTarget {
    /// Its rollout has not ended.
    pub is_active: bool,
    /// At least one member runs it.
    pub is_running: bool,
    /// Each member that runs it fails its health check.
    pub is_failing: bool,
    /// It has other code of its pack.
    pub has_other_hooks: bool,
    /// It has other settings, beside the pins.
    pub has_other_settings: bool,
    /// It has other pins.
    pub has_other_versions: bool,
}

impl UnfinishedTarget {
    /// Whether the upgrade builds on the earlier release. Only a named version replaces an active rollout.
    #[must_use]
    pub fn is_abandoned(self, is_version_named: bool) -> bool {
        let is_swap = self.has_other_hooks && !self.has_other_versions;
        let is_refused = self.differs() && (is_swap || self.is_failing || !self.is_running);
        is_refused && (!self.is_active || (is_version_named && self.has_other_hooks))
    }

    /// Whether the upgrade gives some member other hooks or settings than it runs.
    #[must_use]
    pub fn changes_a_member(self, is_version_named: bool) -> bool {
        self.differs() && (self.is_running || !self.is_abandoned(is_version_named))
    }

    fn differs(self) -> bool {
        self.has_other_hooks || self.has_other_settings
    }
}
