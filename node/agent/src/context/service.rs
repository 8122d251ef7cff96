//! The context that all tasks of one service share.

use std::fs::File;
use std::os::unix::fs::chown;
use std::sync::Arc;

use rollcall_ident::{GroupName, Millis, ReleaseIdent};
use rollcall_steps::{Hook, RunToken};
use tokio::sync::watch;

use crate::context::fresh_checks::FreshChecks;
use crate::context::hook_configs::Configs;
use crate::context::node::NodeContext;
use crate::context::package_state::PackageState;
use crate::context::process_view::ProcessView;
use crate::context::unit_record::UnitRecord;
use crate::host::disk::ServiceLayout;
use crate::host::process::Account;
use crate::host::systemd::UnitName;
use crate::tools::contain::Containers;
use crate::tools::hooks::{HookEnvironment, HookReason, HookRun, StepFacts};
use crate::tools::logs::NamedFile;
use crate::tools::releases::{FetchError, PackageStore, Release, Source};

/// What the tasks of one service share.
#[derive(Debug)]
pub struct ServiceContext {
    /// The node.
    pub node: Arc<NodeContext>,
    /// The service's group.
    pub group: GroupName,
    /// The service's folder.
    pub layout: ServiceLayout,
    /// Releases on the disk.
    pub store: PackageStore,
    /// Where releases are fetched from.
    pub source: Source,
    /// The configurations passed to hooks.
    pub configs: Configs,
    /// The time between health checks outside a step.
    pub health_check_interval: Millis,
    /// The unit, if the driver is `systemd`.
    pub unit: Option<UnitName>,
    /// The state of the service's process. Its driver publishes it.
    pub process: watch::Sender<ProcessView>,
    /// Held while `preflight` runs, because both the prefetch and the step call it.
    pub preflight_turn: Arc<tokio::sync::Mutex<()>>,
    /// The requests for a health check ahead of the schedule.
    pub fresh_checks: FreshChecks,
    /// What is known about its system packages.
    pub packages: PackageState,
    /// The log file that its hooks have named.
    pub log_file: NamedFile,
}

impl ServiceContext {
    /// Loads a stored release with its configuration.
    ///
    /// # Errors
    /// [`FetchError`] if either is missing or damaged.
    pub fn load(&self, ident: &ReleaseIdent) -> Result<Release, FetchError> {
        if self.unit.is_some() && ident.is_placeholder() {
            return load_placeholder(self, ident);
        }
        let release = self.store.load(ident)?;
        Ok(Release { config: self.configs.load(ident)?, ..release })
    }

    /// Whether the release of this service, or of another on the node, declares a kill of its unit harmless.
    #[must_use]
    pub fn is_kill_harmless_for(&self, group: &GroupName) -> bool {
        let current = self
            .node
            .sequencer
            .read(|sequence| sequence.members.iter().find(|member| member.group == *group)?.state.current.clone());
        current.is_some_and(|ident| self.store.load(&ident).is_ok_and(|release| release.is_kill_harmless()))
    }

    /// The containers of the service's processes under the `supervise` driver.
    #[must_use]
    pub fn containers(&self) -> Containers {
        Containers::of(self.node.node_id, &self.group)
    }

    /// The environment for a hook of `release`.
    #[must_use]
    pub fn environment(&self, release: &Release, reason: HookReason, step: Option<StepFacts>) -> HookEnvironment {
        let process = self.process.borrow();
        HookEnvironment {
            group: self.group.clone(),
            node: self.node.name.clone(),
            data_dir: self.layout.data(),
            config: release.config.clone(),
            config_types: release.manifest.config_types.clone(),
            status_file: self.layout.status(),
            package_path: release.path.clone(),
            release: release.package_ident().to_string(),
            unit: self.unit.clone(),
            unit_command: process.unit_command.clone(),
            pid: process.instance.as_ref().map(|instance| instance.pid),
            reason,
            step,
            is_in_turn: self.node.sequencer.is_in_turn(&self.group),
        }
    }

    /// Prepares a run of `hook`. Returns `None` if the release has no such hook.
    #[must_use]
    pub fn hook_run(
        &self,
        release: &Release,
        hook: Hook,
        reason: HookReason,
        step: Option<StepFacts>,
        token: RunToken,
    ) -> Option<HookRun> {
        release.hook(hook).map(|_| self.bare_hook_run(release, hook, reason, step, token))
    }

    /// Like [`Self::hook_run`], whether the release has the hook or not.
    #[must_use]
    pub fn bare_hook_run(
        &self,
        release: &Release,
        hook: Hook,
        reason: HookReason,
        step: Option<StepFacts>,
        token: RunToken,
    ) -> HookRun {
        HookRun {
            hook,
            path: release.hook_path(hook),
            folder: self.layout.root().to_owned(),
            environment: self.environment(release, reason, step),
            timeout: release.manifest.timeout(hook),
            user: self.user_for(release, hook),
            log: self.layout.log(hook.name()),
            token,
            worker: None,
        }
    }

    /// The user that runs `hook`. Hooks that prepare the machine run as the agent's user (`None`), the rest as the
    /// service's user.
    ///
    /// # Errors
    /// The user does not exist.
    pub fn user_for(&self, release: &Release, hook: Hook) -> Result<Option<Account>, String> {
        let Some(name) = &release.manifest.service.user else { return Ok(None) };
        match hook {
            Hook::Preflight | Hook::Install | Hook::Uninstall | Hook::Probe | Hook::SwitchOver => Ok(None),
            Hook::ReadyToUpdate
            | Hook::Drain
            | Hook::Undrain
            | Hook::PreStop
            | Hook::PostStop
            | Hook::Init
            | Hook::Run
            | Hook::PostRun
            | Hook::HealthCheck
            | Hook::Finalize
            | Hook::Detect
            | Hook::Suitability => Account::find(name)
                .map(Some)
                .map_err(|why| format!("[service] user = {name:?} in its rollcall.toml: {why}")),
        }
    }
}

impl ServiceContext {
    /// Makes the service's user the owner of the data folder and the status file. A failure is only logged; the hooks
    /// then report what they cannot access.
    pub fn hand_over(&self, release: &Release) {
        let Ok(Some(Account { uid, gid, .. })) = self.user_for(release, Hook::Run) else { return };
        let hand_over = || -> std::io::Result<()> {
            File::options().create(true).append(true).open(self.layout.status())?;
            chown(self.layout.status(), Some(uid), Some(gid))?;
            chown(self.layout.data(), Some(uid), Some(gid))
        };
        if let Err(error) = hand_over() {
            tracing::warn!(group = %self.group, %error, "the service's user doesn't own its folder");
        }
    }
}

/// Loads the placeholder with its borrowed hooks, if it has any yet.
fn load_placeholder(context: &ServiceContext, ident: &ReleaseIdent) -> Result<Release, FetchError> {
    let lender = UnitRecord::load(&context.layout).hooks_from.and_then(|lender| lender.parse::<ReleaseIdent>().ok());
    if let Some(lender) = lender.filter(|lender| !lender.is_placeholder()) {
        return Ok(Release { ident: ident.clone(), ..context.load(&lender)? });
    }
    Ok(Release {
        ident: ident.clone(),
        config: context.configs.load(&ident.bare())?,
        manifest: toml::from_str(&format!("ident = {:?}", ReleaseIdent::PLACEHOLDER))
            .expect("a manifest needs only an ident"),
        path: context.layout.node().packages().join(ReleaseIdent::PLACEHOLDER),
    })
}

/// A new token that identifies one run of a hook or service.
#[must_use]
pub fn new_token() -> RunToken {
    RunToken(*uuid::Uuid::new_v4().as_bytes())
}
