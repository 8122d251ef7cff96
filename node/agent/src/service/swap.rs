//! Decides whether a release changes only the hooks of a pack, and checks those hooks against the running service.

use std::sync::Arc;
use std::time::Duration;

use rollcall_steps::{Health, ServiceStatus};

use crate::context::service::ServiceContext;
use crate::service::sample::take_sample;
use crate::tools::package_worker::pins_of;
use crate::tools::releases::{FetchError, Release};

/// Whether the unit can keep running: `target` has the packages and the configuration of its release, and another state
/// of the same pack. A machine that differs from its release needs a step.
pub(super) fn is_swap(context: &ServiceContext, status: &ServiceStatus, target: &Release) -> bool {
    let current = status.release.as_ref().filter(|it| context.unit.is_some() && !it.is_placeholder());
    let Some(current) = current.and_then(|current| context.load(current).ok()) else { return false };
    current.pack().zip(target.pack()).is_some_and(|(old, new)| old.pack == new.pack && old.revision != new.revision)
        && current.ident.config() == target.ident.config()
        && !pins_of(target).is_empty()
        && pins_of(&current) == pins_of(target)
        && status.facts.drift.is_empty()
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
    context.hand_over(target);
    let sample = take_sample(context, &target.ident, Duration::MAX, None).await;
    let problem = match sample.health {
        _ if !sample.facts.drift.is_empty() => sample.facts.drift,
        health if health == Health::Healthy || Some(health) == status.health => return Ok(()),
        _ => sample.detail,
    };
    Err(FetchError::Preflight(format!("the old hooks stay, because the new health-check does not pass: {problem}")))
}
