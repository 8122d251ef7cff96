//! Upgrades, and the versions of system packages. A cluster below the level of the rule on downgrades ignores those.

use std::collections::{BTreeMap, HashMap};

use rollcall_ident::{Digest, GroupName, Millis, ReleaseIdent};
use rollcall_proto::v1;
use rollcall_rollout::{PackageManager, PackageVersion, Upgrade};
use rollcall_upgrades::Refusal;
use rollcall_upgrades::upgrade::VersionOptions;
use tonic::{Code, Status};

use super::agent::{at_most, short};
use super::{FieldError, optional, problem, required};

/// BOUND: the versions in one request. The group remembers each.
const MAX_VERSIONS: usize = 100;

/// BOUND: the text of a refusal. A status holds it twice, and many clients take only 8 KiB of trailers.
const MAX_REFUSAL_BYTES: usize = 1_600;

/// Parses the request for a plan.
///
/// # Errors
/// Names the first invalid field.
pub fn upgrade_intent(request: &v1::UpgradeRequest) -> Result<(GroupName, VersionOptions), FieldError> {
    let to = request.to.as_deref().map(|version| match version.trim() {
        "" => Err(FieldError::new("to", "is empty; leave it out for the newest version")),
        version => short("to", version),
    });
    let intent = VersionOptions {
        to: to.transpose()?,
        from: optional("from_group", &request.from_group)?,
        min_age: request.min_age_ms.map(Millis),
        allows_one_way: request.allow_one_way,
        ..VersionOptions::default()
    };
    match &intent {
        VersionOptions { to: Some(_), from: Some(_), .. } => {
            Err(FieldError::new("to", "can't go with `from_group`; give only one"))
        }
        VersionOptions { min_age: Some(_), from: None, .. } => Err(FieldError::new("min_age_ms", "needs `from_group`")),
        _ => Ok((required("group", &request.group)?, intent)),
    }
}

/// The status for a refusal by the planner of upgrades and patches.
pub fn refused_by_planner(refusal: &Refusal) -> Status {
    let code = match refusal {
        Refusal::UnknownGroup(_) => Code::NotFound,
        Refusal::NothingToPatch => Code::AlreadyExists,
        _ => Code::FailedPrecondition,
    };
    let mut text = refusal.to_string();
    if text.len() > MAX_REFUSAL_BYTES {
        text.replace_range(text.floor_char_boundary(MAX_REFUSAL_BYTES).., " …");
    }
    problem(code, refusal.name(), text)
}

/// Parses the request for a rollout to a package version. `None` means an ordinary rollout.
///
/// # Errors
/// Names the first invalid field.
pub fn upgrade(
    upgrade: Option<v1::PackageUpgrade>,
    group: &GroupName,
    target: &ReleaseIdent,
    digest: Option<Digest>,
) -> Result<Option<Upgrade>, FieldError> {
    let Some(upgrade) = upgrade else { return Ok(None) };
    let version = upgrade.version.map(|version| package_version("upgrade.version", &version)).transpose()?;
    Ok(Some(Upgrade { digest, version, is_named: upgrade.named, ..Upgrade::new(group.clone(), target.clone()) }))
}

/// Parses the versions in an assignment.
pub(super) fn package_versions(
    versions: &HashMap<String, v1::PackageVersion>,
) -> Result<BTreeMap<ReleaseIdent, PackageVersion>, FieldError> {
    at_most("versions", versions.len(), MAX_VERSIONS)?;
    let parsed = versions.iter().map(|(release, version)| {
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
