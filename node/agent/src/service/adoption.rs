//! Adopts a unit that existed before the agent, so that budgets, health and draining apply to its first rollout.
//!
//! The unit gets a current release without a restart: the one that `adopt` names, or else a placeholder. The placeholder
//! has no files. It borrows the hooks of the release that is being rolled out.

use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

use rollcall_ident::ReleaseIdent;
use rollcall_steps::{ServiceState, Target};

use super::{ServiceContext, ServiceError, fetch};
use crate::disk::Journal;
use crate::driver::{Installation, StartBlock, UnitRecord, find_running};
use crate::package::{FetchError, Release};
use crate::systemd::UnitName;

const PLACEHOLDER: &str = "adopted/unit/unknown/19700101000000";

/// The release of a unit that was adopted without one.
#[must_use]
pub fn placeholder() -> ReleaseIdent {
    PLACEHOLDER.parse().expect("the constant is an ident")
}

/// Whether this is the [`placeholder`], with any configuration.
#[must_use]
pub fn is_placeholder(release: &ReleaseIdent) -> bool {
    release.bare() == placeholder()
}

/// The value of `adopt`: a release, or a version that stands for its newest release.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReleaseToAdopt {
    text: String,
    ident: ReleaseIdent,
    /// It comes from a group's assignment, so it replaces the release of an earlier one.
    is_assigned: bool,
}

impl FromStr for ReleaseToAdopt {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let text = text.trim().to_owned();
        let ident = text.parse::<ReleaseIdent>();
        let ident = ident.or_else(|error| format!("{text}/19700101000000").parse().map_err(|_| error.to_string()))?;
        Ok(Self { text, ident, is_assigned: false })
    }
}

impl fmt::Display for ReleaseToAdopt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl ReleaseToAdopt {
    /// The release that a group's assignment names.
    #[must_use]
    pub fn assigned(ident: ReleaseIdent) -> Self {
        Self { text: ident.to_string(), ident, is_assigned: true }
    }

    /// Whether the unit is still to be adopted as this release. It is not once a step has changed the unit.
    pub(super) fn is_due(&self, context: &ServiceContext, state: &ServiceState) -> bool {
        let record = UnitRecord::load(&context.layout);
        let is_untouched = state.current.as_ref().is_none_or(is_placeholder) && record.installation.is_none();
        let replaces_earlier = self.is_assigned
            && record.assigned_release.as_ref().is_some_and(|earlier| *earlier != self.text)
            && state.current.as_ref().map(ToString::to_string) == record.assigned_release;
        state.open_step().is_none() && (is_untouched || replaces_earlier)
    }

    pub(super) async fn fetch(&self, context: &Arc<ServiceContext>) -> Result<ReleaseIdent, ServiceError> {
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
pub(super) fn check_same_driver(context: &ServiceContext, has_release: bool) -> Result<(), ServiceError> {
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
pub(super) async fn register_unit(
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
    let Some(wanted) = release.filter(|release| release.is_due(context, state)) else { return Ok(()) };
    let release = wanted.fetch(context).await?;
    journal.adopt(&release)?;
    UnitRecord::update(&context.layout, |record| {
        record.installation = Some(Installation::complete(&release));
        record.assigned_release = wanted.is_assigned.then(|| release.to_string());
    })?;
    if let Ok(loaded) = context.load(&release) {
        context.hand_over(&loaded);
        context.share_private_files(&loaded).await;
    }
    tracing::info!(unit = %name, %release, "adopted the unit");
    Ok(())
}

/// Loads the placeholder with its borrowed hooks, if it has any yet.
pub(super) fn load_placeholder(context: &ServiceContext, ident: &ReleaseIdent) -> Result<Release, FetchError> {
    let lender = UnitRecord::load(&context.layout).hooks_from.and_then(|lender| lender.parse().ok());
    if let Some(lender) = lender.filter(|lender| !is_placeholder(lender)) {
        return Ok(Release { ident: ident.clone(), ..context.load(&lender)? });
    }
    Ok(Release {
        ident: ident.clone(),
        config: context.configs.load(&ident.bare())?,
        manifest: toml::from_str(&format!("ident = {PLACEHOLDER:?}")).expect("a manifest needs only an ident"),
        path: context.layout.node().packages().join(PLACEHOLDER),
    })
}

/// Checks that a step may have the placeholder as its target. A restart may, but nothing can install it again.
pub(super) fn check_placeholder_target(context: &ServiceContext) -> Result<(), FetchError> {
    match UnitRecord::load(&context.layout).installation {
        None => Ok(()),
        Some(_) => Err(FetchError::Unit(format!(
            "the unit was adopted without a release, so nothing installs its former version. Make a release for that \
             version, and run `rollcall rollout start {} --to IDENT`",
            context.group
        ))),
    }
}
