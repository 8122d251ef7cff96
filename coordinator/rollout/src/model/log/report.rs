//! Messages from agents: hellos, service status, fetch results and step progress.

use std::collections::BTreeMap;
use std::sync::Arc;

use bincode::{Decode, Encode};
use rollcall_ident::{
    BootId, Digest, Fence, GroupName, NodeId, NodeName, ReleaseIdent, Revision, RolloutId, SessionEpoch,
};

use crate::model::answer::Reason;
use crate::model::disruption::ServiceProgress;
use crate::model::state::{FetchFacts, Health, Instance, LockClaim, Phase, ServiceFacts, StepTimings};
use crate::model::task::{Installation, InstalledOffer, Loss, PendingUpdates, TaskReport, TaskSupport, UnitReport};

/// A node's identity and status at the start of a session.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Hello {
    /// The identity on its disk.
    pub node: NodeId,
    /// Its display name.
    pub name: NodeName,
    /// Identifies the data folder. A copy of the folder has another locus.
    pub identity_locus: String,
    /// The machine.
    pub machine_id: String,
    /// The peer on this machine, by id or address, where its config names one.
    pub hosts_peer: Option<String>,
    /// Its current boot.
    pub boot_id: BootId,
    /// Version of the agent.
    pub agent_version: String,
    /// Where it connected from.
    pub address: String,
    /// Free labels.
    pub labels: BTreeMap<String, String>,
    /// Its services; the groups it is a member of.
    pub services: Vec<ServiceStatus>,
    /// The highest fence on its disk.
    pub highest_fence: Fence,
}

/// The status of one service on a node.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct ServiceStatus {
    /// The group it belongs to.
    pub group: GroupName,
    /// The current release, or `None` if the service never ran.
    pub release: Option<ReleaseIdent>,
    /// The process that runs.
    pub instance: Option<Instance>,
    /// Its health, thresholds applied.
    pub health: Health,
    /// The health check's message.
    pub health_detail: String,
    /// Whether the service calls itself primary.
    pub primary: bool,
    /// What the suitability hook says.
    pub priority: Option<u64>,
}

/// A report with its node and session.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct NodeReport {
    /// The reporting node.
    pub node: NodeId,
    /// The session that delivered the report.
    pub epoch: SessionEpoch,
    /// The report.
    pub report: Report,
}

/// What a node reports.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum Report {
    /// A service changed.
    Status(ServiceStatus),
    /// Something happened to a step.
    Step(StepReport),
    /// A release was fetched and verified, or couldn't be.
    Prefetch(PrefetchReport),
    /// A service changed, or a requested health check has ended. Since feature level 2.
    Checked(CheckedStatus),
    /// A release was fetched that reboots the machine while it is installed. Since feature level 2.
    FetchedToReboot(PrefetchReport),
    /// Services were taken out of the agent's config, but not retired. Since feature level 2.
    LeftBehind(Vec<GroupName>),
    /// The node's claim to a lock, if any. An agent that knows feature level 5 sends it in each session.
    Machine(Option<LockClaim>),
    /// Replaces `Machine` for agents that take all services of a disruption through its stages.
    Sequence(Box<SequenceReport>),
    /// Replaces `Checked` for a service that has facts.
    Described(CheckedStatus, Box<ServiceFacts>),
    /// Replaces `Prefetch` and `FetchedToReboot` for agents that know the rollout for which they fetch.
    Fetched(Box<FetchedReport>),
    /// Bytes have arrived, for this release or for the one that it waits behind.
    Downloading(Box<DownloadReport>),
    /// What the agent can do for tasks. Since feature level 7.
    TaskSupport(TaskSupport),
    /// Something has happened to a task's step. Since feature level 7.
    Task(Box<TaskReport>),
    /// What waits for a patch. Since feature level 7.
    Pending(Arc<PendingUpdates>),
    /// Replaces `Task` if the job has killed the services of these groups. Since feature level 8.
    TaskAfterKill(Box<TaskReport>, Vec<GroupName>),
    /// The result of a check of the units that ran before a patch. Since feature level 8.
    Units(Box<UnitReport>),
    /// What a step has installed. Since feature level 8.
    Installed(Box<Installation>),
    /// From the host peer: the agent has sent a heartbeat after this revision. Since feature level 9.
    HeardAfter(Revision),
    /// From the host peer: the agent knew this revision before the log had reached it. Since feature level 9.
    AheadOfLog(Revision),
    /// Replaces `Units` if the machine lacks the suspect versions of these packages. Since feature level 10.
    UnitsWithout(Box<UnitReport>, Vec<String>),
    /// All that the machine has lost through work that has ended. Since feature level 11.
    Losses(Vec<Loss>),
    /// Replaces `Installed` if the machine knows the offers of its updates. Since feature level 11.
    InstalledOffers(Box<Installation>, Vec<InstalledOffer>),
}

/// The outcome of fetching a release for a rollout.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct FetchedReport {
    /// The outcome.
    pub prefetch: PrefetchReport,
    /// Installing the release reboots the machine.
    pub reboots: bool,
    /// The details.
    pub facts: FetchFacts,
}

/// The progress of a download.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct DownloadReport {
    /// The group.
    pub group: GroupName,
    /// The rollout that ordered it.
    pub rollout: RolloutId,
    /// How far it is.
    pub progress: Reason,
}

/// The agent's side of its lock and its disruption. Each report replaces the previous one.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct SequenceReport {
    /// Increases within a session, so that a delayed copy has no effect.
    pub number: u64,
    /// The node's claim to a lock.
    pub claim: Option<LockClaim>,
    /// The claim's caller has passed `--skip-drain`.
    pub skips_drain: bool,
    /// The fence of the orders that `services` answers.
    pub fence: Fence,
    /// The ordered services, in the order in which the agent drains them.
    pub services: Vec<ServiceProgress>,
    /// The fence of the step that has ordered a reboot in this boot, or zero.
    pub pending_reboot: Fence,
    /// The highest feature level that the agent knows. Since level 8, and 0 before.
    pub agent_level: u32,
    /// The grant of a `node drain` from before a restore that the orders don't know, or zero. Since feature level 8.
    pub unrecorded_drain: Fence,
}

/// A service's status with details of its step.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct CheckedStatus {
    /// The status.
    pub status: ServiceStatus,
    /// The latest health check request that had a good result, or 0. `None` if the agent does not support such
    /// requests.
    pub confirmed: Option<Revision>,
    /// The last line of a waiting hook. Empty if no hook waits.
    pub hook_says: String,
}

/// The outcome of fetching a release.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct PrefetchReport {
    /// For this group.
    pub group: GroupName,
    /// What was to be fetched.
    pub release: ReleaseIdent,
    /// Its digest, or the reason and detail of the failure.
    pub outcome: Result<Digest, (String, String)>,
    /// Whether the release allows a rollback.
    pub rollback: bool,
}

/// What happened to the step that a node holds the token for.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct StepReport {
    /// The group.
    pub group: GroupName,
    /// The rollout.
    pub rollout: RolloutId,
    /// The fence that it acts under.
    pub fence: Fence,
    /// The attempt.
    pub attempt: u32,
    /// What happened.
    pub event: StepEvent,
}

/// What can happen to a step, on the node.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum StepEvent {
    /// The fence is stored, the journal is open.
    Accepted,
    /// The service is ready; asks for commit point A.
    Prepared,
    /// Drained; asks for commit point B.
    Drained,
    /// The old instance is gone.
    Stopped {
        /// It outlived its time-out and was killed.
        killed: bool,
    },
    /// The target is installed.
    Installed {
        /// Whether the hook ran for it now.
        hook_ran: bool,
    },
    /// The machine goes down.
    RebootBegun {
        /// The boot that ends.
        boot_id: BootId,
    },
    /// The new process runs.
    Started {
        /// The process.
        instance: Instance,
    },
    /// The soak was complete and `undrain` has run.
    Finished {
        /// What the node measured.
        timings: StepTimings,
    },
    /// The agent has undone its work, as ordered.
    TurnedBack,
    /// A phase failed.
    Failed {
        /// The step's phase.
        phase: Phase,
        /// The reason's name.
        reason: String,
        /// A description for operators.
        detail: String,
        /// The end of the hook's output.
        output: String,
    },
    /// The `install` hook wants the machine rebooted; the agent waits for the answer. Since feature level 2.
    RebootWanted {
        /// The boot that is to end.
        boot_id: BootId,
    },
}
