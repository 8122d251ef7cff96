//! Nodes, which are machines that run the agent, and the status of their services.

use std::collections::BTreeMap;
use std::sync::Arc;

use bincode::{Decode, Encode};
use rollcall_ident::{
    BootId, Feature, Fence, GroupName, NodeId, NodeName, PeerId, ReleaseIdent, Revision, SessionEpoch, SetNames,
    WallTime,
};

use super::{DrainRecord, FetchFacts, PackagePlan, ServiceFacts};
use crate::model::answer::Reason;
use crate::model::log::{Actor, Stamp};
use crate::model::map::Map;
use crate::model::policy::WarningPolicy;
use crate::model::task::{Installations, LastPatch, LeftByPatch, PatchedVersion, PendingUpdates, TaskSupport};

/// A registered machine. It leaves the registry only by `node remove`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Node {
    /// The identity on its disk.
    pub id: NodeId,
    /// Its unique display name.
    pub name: NodeName,
    /// Identifies the data folder. A copy of the folder has another locus.
    pub identity_locus: String,
    /// The machine id.
    pub machine_id: String,
    /// The id or address of the peer on this machine, if the config names one. It overrides matching by machine id.
    pub hosts_peer: Option<String>,
    /// It made that claim in a secure cluster without a matching machine id, and no admin has confirmed it.
    pub(crate) is_claim_unconfirmed: bool,
    /// Its current or last boot.
    pub boot_id: BootId,
    /// Its earlier boots, newest first. Only a cloned machine can connect with one of them.
    pub former_boots: Vec<BootId>,
    /// Version of its agent.
    pub agent_version: String,
    /// Its last soak ended without a health check, because its agent is too old for that.
    pub is_soak_unconfirmed: bool,
    /// The latest session in which its agent has shown that it knows restarts and locks.
    pub capable_session: Option<SessionEpoch>,
    /// Its agent takes all services of a disruption through the stages, and reports on each.
    pub runs_sequences: bool,
    /// The number of this session's latest [`crate::SequenceReport`].
    pub(crate) last_sequence_report: u64,
    /// Where it connected from.
    pub address: String,
    /// Free labels.
    pub labels: BTreeMap<String, String>,
    /// Whether it is connected.
    pub presence: Presence,
    /// The highest fence that it has reported as stored.
    pub highest_fence: Fence,
    /// The revision of its last new session, hold or health override.
    pub modified_revision: Revision,
    /// An operator's hold.
    pub hold: Option<Hold>,
    /// Set while an operator has taken it out.
    pub out: Option<Out>,
    /// An operator has let its unhealthy services go down in their next turn, although other members are worse off.
    pub is_let_go: bool,
    /// An operator's override of its health checks.
    pub health_override: Option<HealthOverride>,
    /// Its services by group.
    pub services: Map<GroupName, Service>,
    /// Services that were taken out of its agent's config, but not retired.
    pub left_behind: Vec<GroupName>,
    /// What its agent has last said about tasks.
    pub task_support: Option<TaskSupport>,
    /// The grant under which `node drain` has drained its services, until it is brought in.
    pub(crate) drained_under: Option<Fence>,
    /// What its agent has last said about its system packages.
    pub pending: Option<Arc<PendingUpdates>>,
    /// The highest feature level that its agent knows, or 0 if it has not said so. Since level 8, as are the fields below.
    pub(crate) agent_level: u32,
    /// Present from `node drain` until it is in again.
    pub(crate) drain: Option<Box<DrainRecord>>,
    /// Its agent keeps services drained for a `node drain` that a restore has lost.
    pub(crate) has_unrecorded_drain: bool,
    /// Present after its first installation or patch.
    pub(crate) installations: Option<Box<Installations>>,
    /// Set from when a patch leaves it for later until one succeeds there. Since feature level 9.
    pub left_by_patch: Option<Box<LeftByPatch>>,
    /// What such patches have installed without the restart or the reboot that puts it to use. Since feature level 9.
    pub(crate) dormant_versions: Option<Arc<Vec<PatchedVersion>>>,
    /// Since when its reports have had a security update. Since feature level 9.
    pub(crate) security_pending_since: Option<WallTime>,
    /// What it has lost through work that has ended. Since feature level 11.
    pub(crate) losses: Option<Arc<Vec<crate::model::task::Loss>>>,
    /// The peer that ran on its machine until a removal or a recovery. Since level 9, as is the field below.
    pub lost_peer: Option<PeerId>,
    /// A revision that its agent knew before the log had reached it. Only a recovery clears it.
    pub(crate) forgotten_revision: Option<Revision>,
}

/// An operator's order not to update a node.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Hold {
    /// The operator.
    pub by: Actor,
    /// When it happened.
    pub at: Stamp,
    /// The reason.
    pub reason: Option<String>,
    /// When the hold expires. `None` holds the node until it is released.
    pub until: Option<WallTime>,
}

/// An operator's order not to count a node against the budgets while it is unavailable.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Out {
    /// The operator.
    pub by: Actor,
    /// When it happened.
    pub at: Stamp,
    /// The reason.
    pub reason: Option<String>,
    /// When it counts again. `None` means until it is brought in.
    pub until: Option<WallTime>,
    /// Members may go down although no majority of their group or set stays up.
    pub waives_majority: bool,
}

/// An operator's override of the health of a node's services.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct HealthOverride {
    /// The health to use in place of the checks' result.
    pub is_healthy: bool,
    /// The operator.
    pub by: Actor,
    /// When it happened.
    pub at: Stamp,
    /// The reason.
    pub reason: Option<String>,
}

/// Whether a node is connected. A departed node stays registered.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum Presence {
    /// It has a session.
    Present(Session),
    /// Its session ended less than `lost_after` ago.
    Away {
        /// The last contact with the node.
        since: Stamp,
    },
    /// It has been away for longer than `lost_after`.
    Departed {
        /// The last contact with the node.
        since: Stamp,
    },
}

/// An open session.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub struct Session {
    /// The peer that hosts it.
    pub host: PeerId,
    /// Which session of the node it is.
    pub epoch: SessionEpoch,
    /// When it was opened.
    pub opened_at: Stamp,
}

/// Whether this is version 0.1 or 0.2.
pub(crate) fn is_old_agent(version: &str) -> bool {
    ["0.1.", "0.2."].iter().any(|old| version.starts_with(old))
}

impl Node {
    /// The last patch whose step on it has succeeded.
    #[must_use]
    pub fn last_patch(&self) -> Option<LastPatch> {
        self.installations.as_ref()?.last_patch
    }

    /// Its open session.
    #[must_use]
    pub fn session(&self) -> Option<&Session> {
        match &self.presence {
            Presence::Present(session) => Some(session),
            Presence::Away { .. } | Presence::Departed { .. } => None,
        }
    }

    /// Whether its last session had an agent that today's peers refuse. The answer changes with each release, so no rule
    /// may ask.
    #[must_use]
    pub fn has_refused_agent(&self) -> bool {
        rollcall_ident::is_before_previous_release(&self.agent_version)
    }

    /// Whether its agent ends a hook on an order to skip it, and checks its services before commit point B.
    pub(crate) fn checks_past_hooks(&self) -> bool {
        !is_old_agent(&self.agent_version) && !self.agent_version.starts_with("0.3.")
    }

    /// Whether its agent knows `run --now`.
    pub(crate) fn runs_commands_now(&self) -> bool {
        self.checks_past_hooks() && !self.agent_version.starts_with("0.4.")
    }

    /// Whether its agent has said that it knows a feature of level 8 or later.
    #[must_use]
    pub fn knows(&self, feature: Feature) -> bool {
        feature.is_in(self.agent_level)
    }

    /// Whether `node drain` has taken it out, so that its services stay drained.
    #[must_use]
    pub fn is_drained(&self) -> bool {
        self.drained_under.is_some()
    }

    /// Whether it is connected through an agent that knows restarts and locks.
    pub(crate) fn has_capable_agent(&self) -> bool {
        self.session().is_some_and(|session| self.capable_session == Some(session.epoch))
    }

    /// The effective health: the override if there is one, or else the reported health.
    #[must_use]
    pub fn health_of(&self, service: &Service) -> Health {
        match (&self.health_override, service.health) {
            (None, reported) | (Some(_), reported @ Health::Unprovisioned) => reported,
            (Some(word), _) if word.is_healthy => Health::Healthy,
            (Some(_), _) => Health::Critical,
        }
    }

    /// The health for people. An override says nothing about a machine that is no longer heard.
    #[must_use]
    pub fn shown_health_of(&self, service: &Service) -> Health {
        let is_unheard = self.session().is_none() && service.health == Health::Unknown;
        Some(self.health_of(service)).filter(|it| !is_unheard || *it != Health::Healthy).unwrap_or(Health::Unknown)
    }

    /// Whether the node is connected and its provisioned service of `group` is unhealthy.
    #[must_use]
    pub fn is_broken(&self, group: &GroupName, on_warning: WarningPolicy) -> bool {
        self.session().is_some()
            && self
                .services
                .get(group)
                .is_some_and(|service| service.release.is_some() && !self.health_of(service).is_good(on_warning))
    }

    /// Whether its service of `group` is known not to run: it was stopped, or has crashed.
    #[must_use]
    pub fn is_down(&self, group: &GroupName) -> bool {
        self.session().is_some()
            && self.services.get(group).is_some_and(|service| {
                service.release.is_some()
                    && service.instance.is_none()
                    && !self.health_of(service).is_good(WarningPolicy::Pass)
            })
    }

    /// Whether its provisioned service of `group` is held, drained or not known to be healthy. A node without a session
    /// counts as unavailable at once, whatever it last reported.
    #[must_use]
    pub fn is_unavailable(&self, group: &GroupName, on_warning: WarningPolicy) -> bool {
        self.services.get(group).filter(|service| service.release.is_some()).is_some_and(|service| {
            self.session().is_none()
                || self.hold.is_some()
                || self.is_drained()
                || service.missed_recheck.is_some()
                || self.is_broken(group, on_warning)
        })
    }

    /// Whether it has been away for longer than `lost_after`.
    #[must_use]
    pub fn is_departed(&self) -> bool {
        matches!(self.presence, Presence::Departed { .. })
    }
}

/// The status of one service on a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Service {
    /// The current release. `None` means that the service never ran and does not count against the budget.
    pub release: Option<ReleaseIdent>,
    /// The process that runs.
    pub instance: Option<Instance>,
    /// Its health.
    pub health: Health,
    /// The health check's message.
    pub health_detail: Reason,
    /// When the health last changed.
    pub health_since: Stamp,
    /// Whether it calls itself primary.
    pub primary: bool,
    /// What its suitability hook says.
    pub priority: Option<u64>,
    /// The result of the last order to fetch a release.
    pub prefetch: Option<Prefetch>,
    /// The details of that result.
    pub fetched: FetchFacts,
    /// What its hooks and its driver say about it.
    pub facts: ServiceFacts,
    /// The replica sets that it has reported. While it is down or disrupted, it also keeps the earlier ones.
    pub sets: Option<SetNames>,
    /// It was not running well when it last named its sets, so that list may be incomplete.
    pub(crate) has_doubtful_sets: bool,
    /// The sets of its earlier labels. It stays in them until a check passes outside a turn.
    pub(crate) formerly_labelled_sets: Option<SetNames>,
    /// The failure domain of its earlier label. Until such a check, it shares a domain with no other member.
    pub(crate) former_domain: Option<String>,
    /// The health and the message of its check, while a second primary makes it critical.
    pub(crate) overruled: Option<Box<(Health, Reason)>>,
    /// The latest release with `rollback = false` that it has run, until it runs a lower version.
    pub(crate) one_way_release: Option<ReleaseIdent>,
    /// Set from a restore of the cluster until a step changes its release.
    pub(crate) restored: Option<Box<super::Restored>>,
    /// The nodes whose turn waits for a fresh check of it, each with its request. Since feature level 8.
    pub(crate) recheck_askers: BTreeMap<NodeId, Revision>,
    /// The request that it has failed or not answered. It is unavailable until a good check answers that.
    pub(crate) missed_recheck: Option<Revision>,
    /// What has broken it, until it recovers. Since feature level 11.
    pub(crate) culprit: Option<Box<super::Culprit>>,
    /// Its last crash, which outlasts its recovery. Since feature level 11.
    pub(crate) last_crash: Option<Box<super::Crash>>,
}

/// The result of fetching a release.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Prefetch {
    /// The release.
    pub release: ReleaseIdent,
    /// What was wrong, if anything.
    pub outcome: Result<(), String>,
    /// Whether the release allows a rollback.
    pub rollback: bool,
}

impl Service {
    /// The last known plan for installing `release`, whichever rollout has ordered it.
    pub(crate) fn plan_for(&self, release: &ReleaseIdent) -> Option<&Arc<PackagePlan>> {
        self.fetched.plan.as_ref().filter(|_| self.prefetch.as_ref().is_some_and(|it| it.release == *release))
    }

    /// The latest open request of other nodes' turns for a health check.
    pub(crate) fn recheck_request(&self) -> Option<Revision> {
        self.recheck_askers.values().copied().chain(self.missed_recheck).max()
    }

    /// A service that has never run.
    pub(crate) fn unprovisioned(at: Stamp) -> Self {
        Self {
            release: None,
            instance: None,
            health: Health::Unprovisioned,
            health_detail: Reason::default(),
            health_since: at,
            primary: false,
            priority: None,
            prefetch: None,
            fetched: FetchFacts::default(),
            facts: ServiceFacts::default(),
            sets: None,
            has_doubtful_sets: false,
            formerly_labelled_sets: None,
            former_domain: None,
            overruled: None,
            one_way_release: None,
            restored: None,
            recheck_askers: BTreeMap::new(),
            missed_recheck: None,
            culprit: None,
            last_crash: None,
        }
    }
}

/// The unique identity of a process.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Instance {
    /// Process id.
    pub pid: u32,
    /// Clock ticks after boot.
    pub start_time: u64,
    /// The boot in which it started.
    pub boot_id: BootId,
    /// The release that it runs.
    pub release: ReleaseIdent,
}

/// A service's health.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Encode, Decode, strum::Display, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum Health {
    /// The health check passes.
    Healthy,
    /// The health check reports a warning.
    Warning,
    /// The service does not work.
    Critical,
    /// There is no current result.
    Unknown,
    /// The node never ran it.
    Unprovisioned,
}

impl Health {
    /// Whether it counts as healthy.
    #[must_use]
    pub fn is_good(self, on_warning: WarningPolicy) -> bool {
        match self {
            Self::Healthy => true,
            Self::Warning => on_warning == WarningPolicy::Pass,
            Self::Critical | Self::Unknown | Self::Unprovisioned => false,
        }
    }
}
