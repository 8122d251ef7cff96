//! The sites of the node's services. Any service's turn must know them all.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Mutex, PoisonError};

use rollcall_ident::GroupName;

use crate::tools::site::Site;

/// What the last passing health check of each service has named.
#[derive(Debug, Default)]
pub struct KnownSites {
    by_group: Mutex<BTreeMap<GroupName, ServiceSites>>,
    /// Held while the first answers are taken, because each service of a turn asks for them.
    pub(crate) asking: tokio::sync::Mutex<()>,
}

#[derive(Debug, Clone)]
pub(crate) struct ServiceSites {
    pub sites: Vec<Site>,
    /// The file of their first answers.
    pub file: PathBuf,
}

impl KnownSites {
    pub(crate) fn set(&self, group: &GroupName, sites: ServiceSites) {
        self.by_group.lock().unwrap_or_else(PoisonError::into_inner).insert(group.clone(), sites);
    }

    /// `None` if the service has no sites.
    pub(crate) fn of(&self, group: &GroupName) -> Option<ServiceSites> {
        let by_group = self.by_group.lock().unwrap_or_else(PoisonError::into_inner);
        by_group.get(group).filter(|service| !service.sites.is_empty()).cloned()
    }
}
