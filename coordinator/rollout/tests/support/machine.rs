//! The simulated machines and their services.

use std::collections::BTreeMap;

use rollcall_ident::{Fence, GroupName, NodeId, ReleaseIdent, Revision, SessionEpoch};
use rollcall_rollout::{Health, Instance};

/// A machine's actual state. The replicated state has only what was reported.
#[derive(Debug, Clone)]
pub struct Machine {
    pub id: NodeId,
    pub epoch: SessionEpoch,
    pub boot: u8,
    pub zone: Option<String>,
    pub hosts_peer: Option<String>,
    pub connected: bool,
    pub services: BTreeMap<GroupName, Service>,
    pub(super) next_pid: u32,
    /// The step whose last hook has ended.
    pub finished: Option<Fence>,
}

/// One service of a machine.
#[derive(Debug, Clone)]
pub struct Service {
    pub release: Option<ReleaseIdent>,
    pub instance: Option<Instance>,
    pub health: Health,
    pub primary: bool,
    pub priority: Option<u64>,
    pub can_prefetch: bool,
    /// The latest health check request that a passing check has answered.
    pub confirmed: Revision,
}

impl Service {
    pub(super) fn fresh() -> Self {
        Self {
            release: None,
            instance: None,
            health: Health::Unprovisioned,
            primary: false,
            priority: None,
            can_prefetch: true,
            confirmed: Revision(0),
        }
    }
}
