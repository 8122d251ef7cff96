//! Decides whether a release changes only the hooks of a pack, and checks those hooks against the running service.

use std::sync::Arc;
use std::time::Duration;

use rollcall_packages::Plan;
use rollcall_steps::{Health, Hook, ServiceStatus};

use crate::context::service::ServiceContext;
use crate::context::unit_record::UnitRecord;
use crate::service::sample::take_sample;
use crate::tools::package_worker::pins_of;
use crate::tools::releases::{FetchError, Release, Source};

/// Whether the unit can keep running: `target` has the packages and the configuration of its release, and another state
/// of the same pack, or another built-in pack. For a unit without a package, any other
/// release of a pack will do. A machine that differs from its release needs a step.
pub(super) fn is_swap(context: &ServiceContext, status: &ServiceStatus, target: &Release) -> bool {
    let current = status.release.as_ref().filter(|it| context.unit.is_some() && !it.is_placeholder());
    let Some(current) = current.and_then(|current| context.load(current).ok()) else { return false };
    let has_other_hooks = current.pack().zip(target.pack()).is_some_and(|(old, new)| {
        if old.pack == new.pack { old.revision != new.revision } else { !new.pack.starts_with("./") }
    });
    let only_guards = |release: &Release| release.ident.is_unpackaged() && release.pack().is_some();
    let is_other_guard = only_guards(&current) && only_guards(target) && current.ident != target.ident;
    (is_other_guard || (has_other_hooks && !pins_of(target).is_empty()))
        && current.ident.config() == target.ident.config()
        && pins_of(&current) == pins_of(target)
        && status.facts.drift.is_empty()
}

/// Whether a unit without a release already runs `target`, and lacks only its hooks. In doubt it gets a step.
pub(super) async fn runs_already(context: &Arc<ServiceContext>, target: &Release, plan: Option<&Plan>) -> bool {
    let is_installed = plan.is_some_and(|plan| plan.changes.is_empty());
    let is_untouched = UnitRecord::load(&context.layout).installation.is_none();
    // With another source, the agent's config has `adopt` for this purpose.
    let is_from_peers = matches!(context.source, Source::Peers);
    if !is_installed || !is_untouched || !is_from_peers || !installs_only_packages(target) {
        return false;
    }
    let Ok(Some(stale)) = context.find_stale_units_of(target).await else { return false };
    let Some((instance, unit)) = stale.instance.as_ref().zip(context.unit.as_ref()) else { return false };
    let has_replaced_files =
        stale.found.units.iter().any(|user| user.unit == unit.as_str() || user.pid == instance.pid);
    if has_replaced_files || stale.found.outdated_process.is_some() {
        return false;
    }
    let sample = take_sample(context, &target.ident, Duration::MAX, None).await;
    // A new replica warns while it copies its data.
    matches!(sample.health, Health::Healthy | Health::Warning) && sample.facts.drift.is_empty()
}

/// No built-in pack configures a unit's server. A user's own code may.
fn installs_only_packages(release: &Release) -> bool {
    let is_built_in =
        release.pack().is_some_and(|origin| !origin.pack.starts_with("./")) && !release.path.join("local.sh").exists();
    let sets_up = [Hook::Install, Hook::Init, Hook::PostRun].into_iter().any(|hook| release.hook(hook).is_some());
    !release.manifest.reboots && (is_built_in || !sets_up)
}

/// Runs the health check of `target`. It may fail only as the present one does, which shows a fault of the service.
pub(super) async fn check_new_hooks(
    context: &Arc<ServiceContext>,
    status: &ServiceStatus,
    target: &Release,
) -> Result<(), FetchError> {
    if status.instance.is_none() {
        return Ok(());
    }
    let sample = take_sample(context, &target.ident, Duration::MAX, None).await;
    let problem = match sample.health {
        _ if !sample.facts.drift.is_empty() => sample.facts.drift,
        health if health == Health::Healthy || Some(health) == status.health => return Ok(()),
        _ => sample.detail,
    };
    Err(FetchError::Preflight(format!("the old hooks stay, because the new health-check does not pass: {problem}")))
}
