//! What is known about the system packages of a service.

use std::sync::Mutex;

use rollcall_packages::{Requester, Staleness};
use rollcall_steps::{CheckedSwap, Instance, PackagePlan, ServiceFacts};
use tokio::sync::watch;

/// What the tasks of a service share about its system packages.
#[derive(Debug, Default)]
pub struct PackageState {
    /// The plan that the cluster has heard last.
    pub reported: Mutex<Option<(Requester, PackagePlan)>>,
    /// The processes that use replaced files.
    pub stale: watch::Sender<StaleView>,
    /// A release with the present packages and other hooks, which have passed their checks.
    pub checked_swap: watch::Sender<Option<CheckedSwap>>,
}

/// The result of the last look for processes that use replaced files.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct StaleView {
    /// The service's process at that time.
    pub(crate) instance: Option<Instance>,
    pub(crate) found: Staleness,
    /// What the service's last rollback has left different.
    pub(crate) differences: Vec<String>,
    pub(crate) staying_versions: Vec<String>,
}

impl StaleView {
    /// Why this process of the service does not run the installed version.
    #[must_use]
    pub fn outdated(&self, instance: Option<&Instance>) -> Option<&String> {
        self.found.outdated_process.as_ref().filter(|_| self.instance.as_ref() == instance)
    }

    /// The units' names.
    #[must_use]
    pub fn units(&self) -> Vec<String> {
        self.found.units.iter().map(|stale| stale.unit.clone()).collect()
    }

    /// Adds it to the facts of the service's process. What the health check says about drift comes first.
    #[must_use]
    pub fn added_to(&self, facts: ServiceFacts, instance: Option<&Instance>) -> ServiceFacts {
        let outdated = self.outdated(instance).filter(|_| facts.drift.is_empty());
        let (drift, differences) = (outdated.cloned().unwrap_or(facts.drift), self.differences.clone());
        let staying_versions = self.staying_versions.clone();
        ServiceFacts { drift, stale_units: self.units(), differences, staying_versions, ..facts }
    }
}
