//! The context shared by all services of a node, and by all tasks of one service.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::os::unix::fs::chown;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use rollcall_ident::{BootId, Fence, GroupName, MachineId, Millis, NodeId, NodeName, ReleaseIdent};
use rollcall_steps::{Fences, Hook, RunToken};
use tokio::sync::watch;

use super::adoption::{is_placeholder, load_placeholder};
use super::{Configs, FreshChecks, Sequencer};
use crate::contain::Containers;
use crate::disk::ServiceLayout;
use crate::driver::ProcessView;
use crate::hooks::{HookEnvironment, HookReason, HookRun, StepFacts};
use crate::logs::NamedFile;
use crate::metrics::Metrics;
use crate::package::{Downloader, FetchError, PackageStore, Release, Source};
use crate::process::Account;
use crate::session::Outbox;
use crate::systemd::{UnitName, UnitState};
use crate::transaction::PackageState;

/// What all services of a node share.
#[derive(Debug)]
pub struct NodeContext {
    /// The node's name.
    pub name: NodeName,
    /// The node's identity.
    pub node_id: NodeId,
    /// A hash of where the identity is stored, used to detect a copied data folder.
    pub identity_locus: String,
    /// The machine's id.
    pub machine_id: MachineId,
    /// The peer that runs on this machine, if the config names one.
    pub hosts_peer: Option<String>,
    /// The id of the current boot.
    pub boot_id: BootId,
    /// The labels from the config.
    pub labels: BTreeMap<String, String>,
    /// The units of the services that have one.
    pub units: Mutex<Vec<(UnitName, GroupName)>>,
    /// The command that reboots the machine.
    pub reboot_command: Vec<String>,
    /// How long to wait for the reboot before running the command again.
    pub reboot_patience: Millis,
    /// Reports waiting for the coordinator's reply.
    pub outbox: Outbox,
    /// The highest fence that this node has seen.
    pub fence: FenceFloor,
    /// Whether the data folder is known to belong to this node. False for a copied, moved or restored folder until the
    /// cluster sends orders. The agent starts and stops nothing meanwhile.
    pub is_confirmed: watch::Sender<bool>,
    /// BOUND: one fetch at a time, so that fetching does not saturate the node.
    pub fetching: tokio::sync::Mutex<()>,
    /// Downloads releases from the peers and from `https://` sources.
    pub downloader: Downloader,
    /// Each service's current and previous release. Services may share a package.
    pub in_use: Mutex<BTreeMap<GroupName, Vec<ReleaseIdent>>>,
    /// Takes the services through the stages of a disruption.
    pub sequencer: Sequencer,
    /// The agent's metrics.
    pub metrics: Metrics,
}

impl NodeContext {
    /// Completes once the data folder is known to belong to this node.
    pub async fn confirmed(&self) {
        let mut is_confirmed = self.is_confirmed.subscribe();
        if is_confirmed.wait_for(|confirmed| *confirmed).await.is_err() {
            // The agent is shutting down.
            std::future::pending::<()>().await;
        }
    }

    /// The group whose service is this unit, under any of its names.
    #[must_use]
    pub fn group_of(&self, unit: &UnitState) -> Option<GroupName> {
        let units = self.units.lock().unwrap_or_else(PoisonError::into_inner);
        units.iter().find(|(name, _)| unit.is_called(name)).map(|(_, group)| group.clone())
    }

    /// Records a service's current and previous release.
    pub fn note_in_use(&self, group: &GroupName, releases: Vec<ReleaseIdent>) {
        self.in_use.lock().unwrap_or_else(PoisonError::into_inner).insert(group.clone(), releases);
    }

    /// The releases, without configuration ids, that services other than `group` need.
    #[must_use]
    pub fn in_use_elsewhere(&self, group: &GroupName) -> BTreeSet<ReleaseIdent> {
        let in_use = self.in_use.lock().unwrap_or_else(PoisonError::into_inner);
        in_use
            .iter()
            .filter(|(other, _)| *other != group)
            .flat_map(|(_, releases)| releases)
            .map(ReleaseIdent::bare)
            .collect()
    }
}

/// The highest fence that this node has seen, over all its services.
#[derive(Debug, Default)]
pub struct FenceFloor(Mutex<Fences>);

impl FenceFloor {
    /// Starts from the highest fence in the journals and the highest one received from the cluster.
    #[must_use]
    pub fn new(journalled: Fence, from_cluster: Fence) -> Self {
        let floor = Self::default();
        floor.raise(journalled);
        floor.merge_cluster_fence(from_cluster);
        floor
    }

    fn lock(&self) -> MutexGuard<'_, Fences> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The highest fence seen.
    #[must_use]
    pub fn get(&self) -> Fence {
        self.lock().highest()
    }

    /// The fences as they are now.
    #[must_use]
    pub fn fences(&self) -> Fences {
        *self.lock()
    }

    /// See [`Fences::lost`].
    #[must_use]
    pub fn lost(&self) -> Fence {
        self.lock().lost()
    }

    /// Records a fence that was just journalled.
    pub fn raise(&self, fence: Fence) {
        self.lock().raise(fence);
    }

    /// See [`Fences::merge_cluster_fence`].
    pub fn merge_cluster_fence(&self, fence: Fence) -> bool {
        self.lock().merge_cluster_fence(fence)
    }
}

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
        if self.unit.is_some() && is_placeholder(ident) {
            return load_placeholder(self, ident);
        }
        let release = self.store.load(ident)?;
        Ok(Release { config: self.configs.load(ident)?, ..release })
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
            Hook::Preflight | Hook::Install | Hook::Uninstall | Hook::Probe => Ok(None),
            Hook::ReadyToUpdate
            | Hook::Drain
            | Hook::Undrain
            | Hook::PreStop
            | Hook::PostStop
            | Hook::Init
            | Hook::Run
            | Hook::PostRun
            | Hook::HealthCheck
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

/// A new token that identifies one run of a hook or service.
#[must_use]
pub fn new_token() -> RunToken {
    RunToken(*uuid::Uuid::new_v4().as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fence_that_only_the_cluster_knows_is_lost() {
        let floor = FenceFloor::new(Fence(10), Fence(10));
        assert_eq!((floor.get(), floor.lost()), (Fence(10), Fence(0)));
        assert!(!floor.merge_cluster_fence(Fence(9)));
        floor.raise(Fence(20));
        assert!(!floor.merge_cluster_fence(Fence(20)));
        assert!(floor.merge_cluster_fence(Fence(30)) && !floor.merge_cluster_fence(Fence(30)));
        floor.raise(Fence(40));
        assert_eq!((floor.get(), floor.lost()), (Fence(40), Fence(30)));
        assert_eq!(FenceFloor::new(Fence(10), Fence(30)).lost(), Fence(30));
    }
}
