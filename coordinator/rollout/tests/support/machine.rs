//! The simulated machines and their services.

use std::collections::BTreeMap;

use rollcall_ident::{Digest, Fence, GroupName, NodeId, ReleaseIdent, Revision, SessionEpoch};
use rollcall_rollout::{FetchFacts, Health, Instance, ServiceFacts, Stage};

use super::agent::{Agent, HookFault};

/// A machine's actual state. The replicated state has only what was reported.
#[derive(Debug, Clone)]
pub struct Machine {
    pub id: NodeId,
    pub epoch: SessionEpoch,
    pub boot: u8,
    pub zone: Option<String>,
    pub hosts_peer: Option<String>,
    /// Its address, if it has the machine id `template`.
    pub clone_at: Option<String>,
    pub connected: bool,
    pub services: BTreeMap<GroupName, Service>,
    pub(super) next_pid: u32,
    /// The step whose last hook has ended.
    pub finished: Option<Fence>,
    /// Set if the agent runs sequences. Older agents keep no state here.
    pub agent: Option<Agent>,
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
    /// The name and the detail of any other failure of a prefetch.
    pub prefetch_failure: Option<(String, String)>,
    /// Its download does not end until the test says so.
    pub is_downloading: bool,
    /// What an agent of version 0.3 finds out when it fetches a release.
    pub fetches: FetchFacts,
    pub facts: ServiceFacts,
    /// The last "not yet" of a hook in its own step.
    pub hook_says: String,
    /// The latest health check request that a passing check has answered.
    pub confirmed: Revision,
    /// `drain` has begun, and `undrain` has not succeeded since.
    pub is_drained: bool,
    /// Its journal no longer says so.
    pub has_lost_drain: bool,
    /// Its health check fails until the test says otherwise, or a step replaces the process.
    pub is_sick: bool,
    /// The same for a warning.
    pub is_degraded: bool,
    /// Its checks fail too rarely to change its health, and answer no request.
    pub is_flaky: bool,
    /// A command has broken it, and only a command repairs it.
    pub is_damaged: bool,
    /// It outlasts its `stop_timeout`, and is killed.
    pub stops_slowly: bool,
    /// The hook that does not succeed when it is called.
    pub bad_hook: Option<(Stage, HookFault)>,
    /// The last `ready-to-update` or `drain` that succeeded.
    pub passed: Option<(Fence, Stage)>,
    /// How the last call of a hook ended, unless it succeeded.
    pub setback: Option<(Fence, Stage, HookFault)>,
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
            prefetch_failure: None,
            is_downloading: false,
            hook_says: String::new(),
            fetches: FetchFacts { contents: Some(Digest([1; 32])), ..FetchFacts::default() },
            facts: ServiceFacts::default(),
            confirmed: Revision(0),
            is_drained: false,
            has_lost_drain: false,
            is_sick: false,
            is_degraded: false,
            is_flaky: false,
            is_damaged: false,
            stops_slowly: false,
            bad_hook: None,
            passed: None,
            setback: None,
        }
    }
}
