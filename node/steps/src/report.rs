//! The reports that an agent sends, and the coordinator's reply.

use rollcall_ident::{Digest, Fence, GroupName, ReleaseIdent, RolloutId, SetNames};

use crate::{
    FailureReason, Health, Hook, InstallationReport, Instance, LockClaim, Milestone, PendingUpdates, Stage, StepOpened,
    TaskReport, TaskSupport,
};

/// A message from the agent to the coordinator.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Report {
    /// A service's release, process and health.
    Status(Box<ServiceStatus>),
    /// A step's progress.
    Step(Box<StepMilestone>),
    /// The result of fetching a release.
    Prefetch(Box<PrefetchOutcome>),
    /// The progress of a download.
    Download(Box<DownloadReport>),
    /// The node's side of its lock and its disruption. Also shows which feature levels the agent knows.
    Machine(Box<MachineReport>),
    /// Whether the node takes part in tasks.
    TaskSupport(TaskSupport),
    /// An answer to the order of a task.
    Task(Box<TaskReport>),
    /// What waits for a patch.
    Pending(Box<PendingUpdates>),
    /// What a step has installed.
    Installed(Box<InstallationReport>),
    /// All that the machine has lost through work that has ended.
    Losses(Vec<Loss>),
}

/// What a machine has served before a lock or a patch, and does not serve now.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Loss {
    /// The units and the containers.
    pub names: Vec<String>,
    /// What is the matter with them.
    pub detail: String,
    /// The patch that has restarted the unit. `None` after a lock.
    pub patch: Option<RolloutId>,
    /// It has lasted long enough to need a person.
    pub is_lasting: bool,
    /// The packages of that patch which the unit has used. Empty if that is unknown.
    pub packages: Vec<String>,
}

/// The node's side of its lock and its disruption.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MachineReport {
    /// The claim to a lock.
    pub claim: Option<LockClaim>,
    /// The fence of the orders that `services` answers.
    pub fence: Fence,
    /// The passive services, in the order in which they drain.
    pub services: Vec<ServiceProgress>,
    /// The fence of the step that has ordered a reboot in this boot, or zero.
    pub pending_reboot: Fence,
    /// The grant of a `node drain` that a restore has lost, or zero.
    pub unrecorded_drain: Fence,
}

/// How far a passive service is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ServiceProgress {
    /// The service's group.
    pub group: GroupName,
    /// The stage that it was ordered to.
    pub stage: Stage,
    /// The stage's hook has succeeded. From `Act` on: the service is not drained.
    pub is_done: bool,
    /// Why the stage's hook has not succeeded.
    pub setback: Option<UnfinishedHook>,
}

/// The end of a hook that must be called again, or has failed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnfinishedHook {
    /// The hook.
    pub hook: Hook,
    /// How it ended, with its last line of output.
    pub text: String,
    /// `None` if it has asked to be called again.
    pub failure: Option<FailureReason>,
}

/// The status of one service, as reported to the coordinator.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ServiceStatus {
    /// The service's group.
    pub group: GroupName,
    /// The release that runs or would be started. `None` if the service was never provisioned.
    pub release: Option<ReleaseIdent>,
    /// The running process, if any.
    pub instance: Option<Instance>,
    /// The health, or `None` if the service was never provisioned.
    pub health: Option<Health>,
    /// Why the service is not healthy.
    pub detail: String,
    /// Whether the service reports itself as the primary.
    pub primary: bool,
    /// The output of the `suitability` hook.
    pub priority: Option<u64>,
    /// A verified release on disk, other than the current one.
    pub prefetched: Option<ReleaseIdent>,
    /// True before the first sample. The other fields mean nothing until then.
    pub is_pending: bool,
    /// The latest soak confirmation request that a good sample has satisfied.
    pub confirmed: u64,
    /// The last output line of a hook that asked to be retried.
    pub hook_says: String,
    /// What its hooks and its driver say about it.
    pub facts: ServiceFacts,
}

/// What a service's hooks and its driver say about it, beside its health and role.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ServiceFacts {
    /// The version that its process runs, or empty.
    pub version: String,
    /// How the machine differs from the release, or empty.
    pub drift: String,
    /// A cluster in which it is the only primary, or empty.
    pub sole_primary_of: String,
    /// 0 without a vote, 1 if it votes, or the number of all voters if it is one and knows that number.
    pub voters: Option<u32>,
    /// The revision of the pack from which its release was made.
    pub pack_revision: Option<u32>,
    /// The systemd units that stop and start with it.
    pub dependents: Vec<String>,
    /// The node's groups to which some of these units belong.
    pub dependent_groups: Vec<GroupName>,
    /// Its replica sets, or why they are unreadable. `None` if it names none.
    pub sets: Option<Result<SetNames, String>>,
    /// The manifest of its release says `rollback = false`.
    pub is_one_way: bool,
    /// Why its `drain` hook could only wait, or empty.
    pub cannot_drain: String,
    /// The machine's units that still use files which a package has replaced.
    pub stale_units: Vec<String>,
    /// The last lines of its logs, from a failed check while it is verified.
    pub log_tail: String,
    /// It counts as healthy, but has failed the check for another node's turn.
    pub has_failed_recheck: bool,
    /// It has no release of its own, and runs the hooks of one of its group.
    pub has_borrowed_hooks: bool,
    /// The pack from which its release was made, or empty.
    pub pack: String,
    /// How far its recovery is, while its check fails.
    pub progress: String,
    /// What the group's clients lose while it is down, or empty.
    pub outage: String,
    /// Its release has the hook `finalize`.
    pub can_finalize: bool,
    /// An update or a patch replaces its processes without a stop.
    pub switches_in_place: bool,
    /// The last process that systemd has stopped on request or for its `RuntimeMaxSec=`, unless the service has crashed since.
    pub planned_stop_pid: Option<u32>,
    /// Why it takes no requests for now, although it is healthy.
    pub cannot_serve: String,
    /// What it forgets in a restart, a reload or a switch-over.
    pub forgets: String,
    /// Which redundancy the service has lost outside its members, such as a sentinel.
    pub degraded: String,
    /// Its drain and its check, if they are known.
    pub safeguards: Option<rollcall_ident::Safeguards>,
    /// Its unit is disabled on a machine with Pacemaker, so the agent neither starts nor upgrades it.
    pub is_left_to_pacemaker: bool,
    /// If its last installation was a rollback: how the files still differ from those before the upgrade.
    pub differences: Vec<String>,
    /// The versions of that upgrade which have not gone back, as `NAME=VERSION`.
    pub staying_versions: Vec<String>,
    /// What starts it.
    pub starter: rollcall_ident::Starter,
}

impl ServiceFacts {
    /// The facts of a failed check whose service still counts as healthy, because of `failure_threshold`. The cluster
    /// trusts a healthy status to be complete, so this one keeps what the reports `before` it have protected.
    #[must_use]
    pub fn of_tolerated_failure(self, before: &Self) -> Self {
        let sets = match (self.sets, &before.sets) {
            (Some(Ok(now)), Some(Ok(before))) => Some(now.union(before).map_err(|problem| problem.to_string())),
            (Some(Err(problem)), _) => Some(Err(problem)),
            (_, before) => before.clone(),
        };
        let cannot_drain = if self.cannot_drain.is_empty() { before.cannot_drain.clone() } else { self.cannot_drain };
        let degraded = if self.degraded.is_empty() { before.degraded.clone() } else { self.degraded };
        Self { sets, cannot_drain, degraded, voters: self.voters.or(before.voters), ..self }
    }
}

impl ServiceStatus {
    /// The status before the first sample.
    #[must_use]
    pub fn unknown(group: GroupName) -> Self {
        Self {
            group,
            release: None,
            instance: None,
            health: None,
            detail: String::new(),
            primary: false,
            priority: None,
            prefetched: None,
            is_pending: true,
            confirmed: 0,
            hook_says: String::new(),
            facts: ServiceFacts::default(),
        }
    }
}

/// A milestone, and the step that reached it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StepMilestone {
    /// The service's group.
    pub group: GroupName,
    /// The step's rollout.
    pub rollout: RolloutId,
    /// The fence of the step's grant.
    pub fence: Fence,
    /// The attempt number.
    pub attempt: u32,
    /// What the step reached.
    pub milestone: Milestone,
}

impl StepMilestone {
    /// The report of `milestone` for the step `opened` in `group`.
    #[must_use]
    pub fn new(group: &GroupName, opened: &StepOpened, milestone: Milestone) -> Self {
        Self { group: group.clone(), rollout: opened.rollout, fence: opened.fence, attempt: opened.attempt, milestone }
    }
}

/// What the installation of a release's system packages does to the machine. Empty if it changes none.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct PackagePlan {
    /// The changes, those of the release's own packages first.
    pub changes: Vec<PackageChange>,
    /// The running units, beside the service's own, that the changed packages ship or that stop with one of those.
    pub restarted_units: Vec<String>,
    /// The node's other groups that the step must drain.
    pub affected_groups: Vec<GroupName>,
    /// Those of them whose own packages change their version.
    pub moved_groups: Vec<GroupName>,
    /// The other running units that use files of the changed packages.
    pub stale_units: Vec<String>,
    /// The changed packages that a person holds.
    pub held: Vec<String>,
}

/// One package of a [`PackagePlan`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PackageChange {
    /// Its name.
    pub name: String,
    /// The installed version, unless the package is new.
    pub from: Option<String>,
    /// The new version, unless the package is removed.
    pub to: Option<String>,
}

/// The result of fetching a release.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PrefetchOutcome {
    /// The service's group.
    pub group: GroupName,
    /// The requested release.
    pub release: ReleaseIdent,
    /// The name of the failure. Empty if the release is on disk and verified.
    pub failure: String,
    /// The failure in words.
    pub detail: String,
    /// The digest of the fetched release.
    pub digest: Option<Digest>,
    /// Whether a node that runs this release may roll back to an earlier one.
    pub rollback: bool,
    /// Whether installing the release reboots the machine.
    pub reboots: bool,
    /// The rollout that ordered it, if the orders say so.
    pub rollout: Option<RolloutId>,
    /// A digest of the release's files, which is the same for a folder and an archive.
    pub contents: Option<Digest>,
    /// Why the node could not return to what it runs now, or empty.
    pub no_way_back: String,
    /// The rollout was not approved yet, so no hook has checked the release.
    pub is_before_approval: bool,
    /// What installing its system packages would do.
    pub plan: PackagePlan,
    /// It changes only the hooks, so the agent takes it without a step.
    pub is_swap: bool,
}

/// The progress of a download.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DownloadReport {
    /// The service's group.
    pub group: GroupName,
    /// The rollout that ordered it.
    pub rollout: RolloutId,
    /// The bytes that have arrived.
    pub received: u64,
    /// The size of the archive, if the server names it.
    pub total: Option<u64>,
    /// The release that the node downloads first.
    pub behind: Option<ReleaseIdent>,
}

/// The coordinator's reply to a report.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReportReply {
    /// Why the report was refused. Empty if it was accepted or changed nothing.
    pub refusal: String,
    /// The refusal in words.
    pub message: String,
}
