//! The health of a service, and the rules that decide whether it is good.

/// The health of a service.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[allow(missing_docs)]
pub enum Health {
    Healthy,
    Warning,
    Critical,
    Unknown,
}

impl Health {
    /// Whether this health counts as good under `rules`.
    #[must_use]
    pub fn is_good(self, rules: HealthRules) -> bool {
        match self {
            Self::Healthy => true,
            Self::Warning => rules.warning_is_good,
            Self::Critical | Self::Unknown => false,
        }
    }
}

/// A group's rules for deriving health from samples.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct HealthRules {
    /// `on_warning = "pass"`
    pub warning_is_good: bool,
    /// Good samples in a row to become healthy.
    pub success_threshold: u32,
    /// Bad samples in a row to become unhealthy.
    pub failure_threshold: u32,
}

impl Default for HealthRules {
    fn default() -> Self {
        Self { warning_is_good: false, success_threshold: 1, failure_threshold: 1 }
    }
}
