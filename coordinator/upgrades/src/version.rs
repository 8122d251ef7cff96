//! The versions of system packages.

use std::cmp::Ordering;

use rollcall_ident::{compare_dpkg_with_epochs, compare_rpm_with_epochs};

/// A package manager, whose rules order versions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Manager {
    /// The default if an inventory names no manager.
    #[default]
    Apt,
    /// Its versions lack their epochs.
    Dnf,
}

impl Manager {
    /// The manager of a platform such as `rocky-9/amd64`. An unknown distribution counts as one with apt.
    #[must_use]
    pub fn of_platform(platform: &str) -> Self {
        const WITH_DNF: [&str; 7] = ["almalinux", "amzn", "centos", "fedora", "ol", "rhel", "rocky"];
        if WITH_DNF.contains(&platform.split('-').next().unwrap_or_default()) { Self::Dnf } else { Self::Apt }
    }

    /// Compares two versions. A missing epoch is 0.
    #[must_use]
    pub fn compare(self, left: &str, right: &str) -> Ordering {
        match self {
            Self::Apt => compare_dpkg_with_epochs(left, right),
            Self::Dnf => compare_rpm_with_epochs(left, right),
        }
    }
}
