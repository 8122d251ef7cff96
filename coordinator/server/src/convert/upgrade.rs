//! The versions of system packages. A cluster below the level of the rule on downgrades ignores them.

use std::collections::{BTreeMap, HashMap};

use rollcall_ident::{Digest, Feature, GroupName, ReleaseIdent};
use rollcall_proto::v1;
use rollcall_rollout::{PackageManager, PackageVersion, Upgrade};

use super::agent::{at_most, short};
use super::{FieldError, required};

/// BOUND: the versions in one request. The group remembers each.
const MAX_VERSIONS: usize = 100;

/// Parses the request for a rollout to a package version. `None` means an ordinary rollout.
///
/// # Errors
/// Names the first invalid field.
pub fn upgrade(
    upgrade: Option<v1::PackageUpgrade>,
    group: &GroupName,
    target: &ReleaseIdent,
    digest: Option<Digest>,
    feature_level: u32,
) -> Result<Option<Upgrade>, FieldError> {
    let Some(upgrade) = upgrade.filter(|_| Feature::DowngradeGuard.is_in(feature_level)) else { return Ok(None) };
    let version = upgrade.version.map(|version| package_version("upgrade.version", &version)).transpose()?;
    Ok(Some(Upgrade { group: group.clone(), target: target.clone(), digest, version, is_named: upgrade.named }))
}

/// Parses the versions in an assignment.
pub(super) fn package_versions(
    versions: &HashMap<String, v1::PackageVersion>,
    feature_level: u32,
) -> Result<BTreeMap<ReleaseIdent, PackageVersion>, FieldError> {
    at_most("versions", versions.len(), MAX_VERSIONS)?;
    let versions = versions.iter().filter(|_| Feature::DowngradeGuard.is_in(feature_level));
    let parsed = versions.map(|(release, version)| {
        Ok((required::<ReleaseIdent>("versions", release)?.bare(), package_version("versions", version)?))
    });
    parsed.collect()
}

fn package_version(field: &str, given: &v1::PackageVersion) -> Result<PackageVersion, FieldError> {
    let (manager, default_epoch) = match given.manager.as_str() {
        "apt" => (PackageManager::Dpkg, Some(0)),
        "dnf" => (PackageManager::Rpm, None),
        "" => (PackageManager::Dpkg, None),
        _ => return Err(FieldError::new(field, "the manager is neither apt nor dnf")),
    };
    let (epoch, version) = match given.version.split_once(':') {
        Some((epoch, version)) => {
            (Some(epoch.parse().map_err(|_| FieldError::new(field, "the epoch is not a number"))?), version)
        }
        None => (default_epoch, given.version.as_str()),
    };
    Ok(PackageVersion { manager, epoch, version: short(field, version)? })
}
