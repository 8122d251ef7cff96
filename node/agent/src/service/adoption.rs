//! Adopts a unit that existed before the agent, so that budgets, health and draining apply to its first rollout.
//!
//! The unit gets a current release without a restart: the one that `adopt` names, or else a placeholder. The placeholder
//! has no files. It borrows the hooks of the release that is being rolled out.

use std::sync::Arc;

use rollcall_ident::ReleaseIdent;
use rollcall_steps::{Event, ServiceState, Target};

use crate::context::release_to_adopt::ReleaseToAdopt;
use crate::context::service::ServiceContext;
use crate::context::unit_record::{Installation, UnitRecord};
use crate::host::disk::Journal;
use crate::host::systemd::UnitName;
use crate::service::driver::{StartBlock, find_running};
use crate::service::error::ServiceError;
use crate::service::prefetch::fetch;

impl ReleaseToAdopt {
    /// Whether the unit is still to be adopted as this release. It is not once a step has changed the unit, unless the
    /// node has left the group since.
    pub(crate) fn is_due(&self, context: &ServiceContext, state: &ServiceState) -> bool {
        let record = UnitRecord::load(&context.layout);
        let is_untouched =
            state.current.as_ref().is_none_or(ReleaseIdent::is_placeholder) && record.installation.is_none();
        let replaces_earlier = self.is_assigned
            && record.assigned_release.as_ref().is_some_and(|earlier| *earlier != self.text)
            && (record.is_unassigned || state.current.as_ref().map(ToString::to_string) == record.assigned_release);
        state.open_step().is_none() && (is_untouched || replaces_earlier)
    }

    pub(crate) async fn fetch(&self, context: &Arc<ServiceContext>) -> Result<ReleaseIdent, ServiceError> {
        let fetched = self.find_and_fetch(context).await;
        fetched.map_err(|problem| ServiceError::Adopt { release: self.to_string(), problem })
    }

    async fn find_and_fetch(&self, context: &Arc<ServiceContext>) -> Result<ReleaseIdent, String> {
        let release = if self.ident.to_string() == self.text {
            self.ident.bare()
        } else {
            let releases = context.source.list(self.ident.package()).map_err(|error| error.to_string())?;
            let newest = releases.into_iter().rfind(|found| found.to_string().starts_with(&format!("{self}/")));
            newest.ok_or("the source has no release of this version")?
        };
        let target = Target { release, digest: None, config: None };
        fetch(context, &target).await.map_err(|error| error.to_string())?;
        Ok(target.release)
    }
}

/// Refuses a change of the driver or the unit that would leave the former process running or the former unit blocked.
pub(crate) fn check_same_driver(context: &ServiceContext, has_release: bool) -> Result<(), ServiceError> {
    let ServiceContext { layout, node, group, .. } = context;
    let former = match (UnitRecord::load(layout).name.parse::<UnitName>().ok(), &context.unit) {
        // The unit was never adopted or started, for example because its name was wrong.
        (Some(former), None) if !has_release && !StartBlock::of(&former).is_set() => {
            UnitRecord::update(layout, |record| *record = UnitRecord::default())?;
            None
        }
        (Some(former), None) => Some(former.to_string()),
        (Some(former), Some(unit)) => (former != *unit && StartBlock::of(&former).is_set()).then(|| former.to_string()),
        (None, Some(_)) => find_running(layout, node.node_id, group, node.boot_id, None)
            .map(|found| format!("process {}", found.instance.pid)),
        (None, None) => None,
    };
    former.map_or(Ok(()), |former| Err(ServiceError::DriverChanged { former, group: group.clone() }))
}

/// Records the unit, and adopts it as `release` unless a step has already changed it.
pub(crate) async fn register_unit(
    context: &Arc<ServiceContext>,
    journal: &mut Journal,
    name: &UnitName,
    release: Option<&ReleaseToAdopt>,
) -> Result<(), ServiceError> {
    let state = journal.state();
    UnitRecord::update(&context.layout, |record| {
        if record.name.is_empty() && state.current.is_none() {
            // Adoption starts nothing.
            record.started_in_boot = Some(context.node.boot_id.to_string());
        }
        record.name = name.to_string();
    })?;
    let Some(wanted) = release.filter(|release| release.is_due(context, state)) else {
        return Ok(UnitRecord::update(&context.layout, |record| record.is_unassigned = false)?);
    };
    let release = wanted.fetch(context).await?;
    journal.adopt(&release)?;
    // The steps of an earlier membership end with another release.
    if journal.state().current.as_ref() != Some(&release) {
        journal.append(&[Event::HooksSwapped(release.clone())])?;
    }
    UnitRecord::update(&context.layout, |record| {
        record.installation = Some(Installation::complete(&release));
        record.is_unassigned = false;
        record.assigned_release = wanted.is_assigned.then(|| release.to_string());
    })?;
    if let Ok(loaded) = context.load(&release) {
        context.hand_over(&loaded);
    }
    tracing::info!(unit = %name, %release, "adopted the unit");
    Ok(())
}
