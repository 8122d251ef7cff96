//! The context that all services of a node share.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use rollcall_ident::{BootId, Fence, GroupName, MachineId, NodeId, NodeName, ReleaseIdent};
use rollcall_steps::Fences;
use tokio::sync::watch;

use crate::context::boot_watch::BootWatch;
use crate::context::known_sites::KnownSites;
use crate::context::outbox::Outbox;
use crate::context::scan_timing::ScanTiming;
use crate::context::sequencer::Sequencer;
use crate::host::systemd::{UnitName, UnitState};
use crate::tools::metrics::Metrics;
use crate::tools::reboot::Rebooter;
use crate::tools::releases::Downloader;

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
    /// The config's `no_restart`.
    pub spared_units: Vec<String>,
    /// The config's `serving_deadline`.
    pub serving_deadline: Duration,
    /// The config's `data_dir`.
    pub data_dir: PathBuf,
    /// The cluster's feature level by the latest orders, or 0.
    pub feature_level: watch::Sender<u32>,
    /// Wakes the watch of the machine's losses after a change to its record.
    pub losses_changed: tokio::sync::Notify,
    /// Where a built-in script can run. The services' users can enter it.
    pub script_folder: PathBuf,
    /// Reboots the machine.
    pub rebooter: Rebooter,
    /// What is known of this boot, for the trial of a new kernel.
    pub boot_watch: BootWatch,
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
    /// The sites that each turn asks.
    pub sites: KnownSites,
    /// When the agent scans for pending updates.
    pub scan_timing: ScanTiming,
    /// The agent's metrics.
    pub metrics: Metrics,
}

impl NodeContext {
    /// What a rollback has left different, or what a turn could not check. None below the feature level at which the cluster
    /// can store them. The turn's logs have them in any case.
    pub(crate) fn reportable_remarks(&self, remarks: Vec<String>) -> Vec<String> {
        if rollcall_ident::Feature::OneWayBack.is_in(*self.feature_level.borrow()) { remarks } else { Vec::new() }
    }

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

    /// The units of the services that have one.
    #[must_use]
    pub fn units_of_groups(&self) -> Vec<String> {
        self.units.lock().unwrap_or_else(PoisonError::into_inner).iter().map(|(unit, _)| unit.to_string()).collect()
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
