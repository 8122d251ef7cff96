//! The order of package versions with their epochs.
//!
//! DETERMINISM: `apply` decides with this order from feature level 7 on. Changing it needs a new level.

use std::cmp::Ordering;

use rollcall_ident::{compare_dpkg_versions, compare_rpm_versions};

use crate::model::state::{PackageManager, PackageVersion};

/// Compares two versions by the rules of the first one's package manager. Epochs count if both are known.
pub(crate) fn compare_versions(left: &PackageVersion, right: &PackageVersion) -> Ordering {
    let by_epoch = left.epoch.zip(right.epoch).map_or(Ordering::Equal, |(left, right)| left.cmp(&right));
    by_epoch.then_with(|| match left.manager {
        PackageManager::Dpkg => compare_dpkg_versions(&left.version, &right.version),
        PackageManager::Rpm => compare_rpm_versions(&left.version, &right.version),
    })
}

/// Whether both package managers take `version` to be above `other`. A patch's versions don't name their manager.
pub(crate) fn is_surely_newer(version: &str, other: &str) -> bool {
    [PackageManager::Dpkg, PackageManager::Rpm].into_iter().all(|manager| {
        let [version, other] = [version, other].map(|text| {
            let (epoch, rest) = text.split_once(':').unwrap_or(("0", text));
            PackageVersion { manager, epoch: epoch.parse().ok(), version: rest.to_owned() }
        });
        compare_versions(&version, &other).is_gt()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn version(manager: PackageManager, text: &str) -> PackageVersion {
        let (epoch, version) = text.split_once(':').unwrap_or(("0", text));
        PackageVersion { manager, epoch: epoch.parse().ok(), version: version.to_owned() }
    }

    /// Spaces separate ascending versions, and `=` joins equal ones.
    fn assert_ascending(manager: PackageManager, versions: &str) {
        let ranks = versions.split(' ').enumerate();
        let ranked: Vec<_> = ranks.flat_map(|(rank, equal)| equal.split('=').map(move |text| (rank, text))).collect();
        for (left_rank, left) in &ranked {
            for (right_rank, right) in &ranked {
                let order = compare_versions(&version(manager, left), &version(manager, right));
                assert_eq!(order, left_rank.cmp(right_rank), "{left} and {right}");
            }
        }
    }

    #[test]
    fn debian_versions_have_the_order_of_dpkg() {
        for versions in [
            "1~~ 1~~a 1~ 1=1-0=01=0:1 1a 1+b1 1.0 1.0.0 1.2 1.10",
            "7.0.15-1~deb12u7 7.0.15-1~deb12u11 7.0.15-1 7.0.15-1ubuntu1 7.0.15-1+b1 7.0.15-2 7.0.15-1-1",
            "9.9-9 99999999999999999999 100000000000000000000 1:0.1-1 2:0.0 10:0~",
        ] {
            assert_ascending(PackageManager::Dpkg, versions);
        }
    }

    #[test]
    fn rpm_versions_have_the_order_of_rpm() {
        for versions in [
            "1.0~rc1-1 1.0~rc2-1 1.0-1=1_0-1=1+00-1 1.0^git1-1 1.0^git2-1 1.0a-1=1.0.a-1 1.0.0-1 1.0.1-1 1.10-1",
            "2-3.el9 2-3.el9_4 2-3.1.el9 2-10.el9 1:0.1-1",
        ] {
            assert_ascending(PackageManager::Rpm, versions);
        }
    }

    #[test]
    fn unknown_epoch_is_not_compared() {
        let known = version(PackageManager::Dpkg, "5:7.0-1");
        let unknown = version(PackageManager::Dpkg, "?:7.2-1");
        assert!(compare_versions(&known, &unknown).is_lt());
    }
}
