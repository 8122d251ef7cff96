//! The health detail that other programs than the agent recognise.

/// What an agent reports with the health `unknown`, from a service's start until its first check has ended.
pub const NOT_CHECKED_YET: &str = "not sampled yet";
