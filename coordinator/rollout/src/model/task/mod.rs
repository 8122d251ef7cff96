//! Tasks: rollouts whose subject is a fixed list of machines. Since feature level 7.
//!
//! ```text
//! queued ─grant→ preparing ─A→ draining ─B→ installing → rebooting → verifying → succeeded
//!    ↑               └─ given back ─┘            └── needs another turn ──┘
//! ```
//!
//! A machine's turn is a [`Disruption`](crate::Disruption) in which every service is passive. `run --now` takes none.

mod event;
mod installation;
mod job;
mod loss;
mod patch;
mod queue;
mod rejection;
mod report;
mod rollback;
mod suspects;
mod terms;
mod units;

use std::collections::BTreeSet;
use std::sync::Arc;

use bincode::record;
use rollcall_ident::{ClusterTime, GroupName, KeyId, Millis, NodeId, RolloutId};

pub use event::{StepChange, TaskChange, TaskEvent};
pub(crate) use installation::Installations;
pub use installation::{Installation, InstalledOffer, LastPatch};
pub(crate) use job::quoted;
pub use job::{DrainJob, Job, JobKind, PatchJob, RunJob, StagedVersions};
pub use loss::Loss;
pub use patch::{LeftOutPackage, PatchChange, PatchPlan, PatchRules, PendingUpdates, RebootRule, VersionSets};
pub(crate) use queue::{Duty, MachineKind, Precedence, Readiness, TaskPlace, TaskQueue};
pub use rejection::TaskRejection;
pub use report::{KernelFallback, TaskFailure, TaskProgress, TaskReport, TaskSupport};
pub(crate) use rollback::{Damage, Harm, Remedy};
pub use rollback::{MachineRepair, PatchRollback, TakenBack};
pub use suspects::{PatchedVersion, Suspects};
pub(crate) use suspects::{ReceivedVersions, Retry, summary_of};
pub use terms::{LeftByPatch, LeftStep, PatchTerms, PatchWait};
pub(crate) use terms::{PatchTime, Setback};
pub use units::UnitReport;
pub(crate) use units::{UnitCheck, UnitChecks};

use crate::model::answer::WaitingOn;
use crate::model::disruption::{Stage, Work};
use crate::model::log::Actor;
use crate::model::map::Map;
use crate::model::state::{Phase, Rollout, RolloutOf, RolloutStatus, State, Step};

/// A rollout that does a job on a fixed list of machines.
pub type Task = Rollout<OfMachines>;

/// The subject of a [`Task`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum OfMachines {}

impl RolloutOf for OfMachines {
    type Group = ();
    type Target = Arc<Job>;
    type Kind = JobKind;
    type Machines = Machines;

    fn table(state: &State) -> &Map<RolloutId, Task> {
        &state.tasks
    }

    fn table_mut(state: &mut State) -> &mut Map<RolloutId, Task> {
        &mut state.tasks
    }

    fn terms(machines: &Machines) -> PatchTerms {
        machines.terms
    }
}

/// The command that starts a task.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StartTask {
    /// What to do on each machine.
    pub job: Arc<Job>,
    /// The machines.
    pub nodes: BTreeSet<NodeId>,
    /// The most machines that have their turn together.
    pub parallel: u32,
    /// The patch that the job's versions are from.
    pub like: Option<RolloutId>,
    /// A hash of the client's request. It identifies a retry, for which a peer may find other machines or versions.
    pub request: Option<[u8; 32]>,
    /// Those of a patch. Since feature level 9, as is the field below.
    pub terms: PatchTerms,
    /// The machines that had no plan when the versions of a patch that keeps going were chosen.
    pub unplanned_nodes: BTreeSet<NodeId>,
}

impl StartTask {
    /// Starts the job on one machine at a time, without further options.
    #[must_use]
    pub fn new(job: Job, nodes: BTreeSet<NodeId>) -> Self {
        let terms = PatchTerms::default();
        Self {
            job: Arc::new(job),
            nodes,
            parallel: 1,
            like: None,
            request: None,
            terms,
            unplanned_nodes: BTreeSet::new(),
        }
    }

    /// The command that stands for every try of the request with this hash. It names no machine, so it starts nothing.
    #[must_use]
    pub fn retry_of(request: [u8; 32]) -> Self {
        Self { request: Some(request), ..Self::new(Job::Drain(DrainJob::default()), BTreeSet::new()) }
    }
}

/// A task's policy, and what it knows of its machines.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Machines {
    /// As in [`StartTask`].
    pub parallel: u32,
    /// As in [`StartTask`].
    pub like: Option<RolloutId>,
    /// The groups that its machines have had while their steps were queued.
    pub groups: BTreeSet<GroupName>,
    /// Whoever started it may disturb machines with a peer or without a group.
    pub(crate) may_take_any: bool,
    /// A machine has come through its turn.
    pub(crate) is_proven: bool,
    pub(crate) queue: TaskQueue,
    /// The finished machines with a service that is not well. Since feature level 8.
    pub(crate) unwell: Map<NodeId, ()>,
    /// The key with which it was started or taken over. Since feature level 8.
    pub(crate) starter_key: Option<KeyId>,
    pub(crate) unit_checks: UnitChecks,
    /// As in [`StartTask`]. Since feature level 9, as are the fields below.
    pub terms: PatchTerms,
    pub(crate) time: PatchTime,
    /// The steps that were left for later.
    pub left_count: u32,
    /// A step has had another [`Precedence`] than the usual one.
    pub(crate) has_precedence: bool,
    /// The machines that were too slow since a turn has last been quick. Many of them mean that the turns need more time.
    pub(crate) slow_nodes: BTreeSet<NodeId>,
    /// Who has run `schedule start`. Like its starter, they can't approve it.
    pub(crate) requested_by: Option<Actor>,
    /// The groups with a primary that has needed more than its plan said. Since feature level 10, as are the fields
    /// below.
    pub(crate) late_groups: BTreeSet<GroupName>,
    /// The machines that the patch has broken.
    pub(crate) broken: Map<NodeId, Damage>,
    /// The machines on which a rollback of the patch has succeeded.
    pub taken_back: Map<NodeId, TakenBack>,
}

/// The part of a step that only a task has.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct MachineStep {
    /// How often an operator, or a patch that keeps going, has repeated it.
    pub retries: u32,
    /// A patch's latest plan. After its turn: what that turn has done.
    pub plan: Option<Arc<PatchPlan>>,
    /// The plan is from this try.
    pub(crate) is_planned: bool,
    /// The agent has accepted the present grant.
    pub(crate) is_accepted: bool,
    /// The turns of this try that have ended with more to do.
    pub(crate) unfinished_turns: u32,
    /// It returns to the queue after its verification.
    pub(crate) needs_turn: bool,
    /// The machine had nothing to do, and took no turn.
    pub is_unchanged: bool,
    /// That of a run's command.
    pub exit_code: Option<i32>,
    pub(crate) place: Option<TaskPlace>,
    /// The services that its last turn has verified or checked. Since feature level 8, as are the fields below.
    pub(crate) verified: Vec<GroupName>,
    /// The services that this try has killed.
    pub(crate) killed: Vec<GroupName>,
    /// The present turn has killed one whose `kill_action` is `pause`.
    pub(crate) owes_pause: bool,
    /// The request to check its units, at the end of its turn or in a round.
    pub(crate) unit_check: Option<UnitCheck>,
    /// What it waited on when it was left for later. Since feature level 9, as are the fields below.
    pub left_for: Option<WaitingOn>,
    pub(crate) setback: Option<Setback>,
    /// Changes whenever its turn gets nearer to commit point B.
    pub(crate) progress_mark: u64,
    pub(crate) progress_at: ClusterTime,
    /// Its present turn has been without progress for the shortest limit.
    pub(crate) is_slow: bool,
    pub(crate) received: ReceivedVersions,
    pub(crate) is_changed: bool,
    /// The patch's versions were chosen without this machine's plan.
    pub(crate) was_unplanned: bool,
    /// Why the other members of a schedule's upgrade go before it.
    pub(crate) passed_over_for: Option<WaitingOn>,
    /// Since feature level 10, as are the fields below.
    pub(crate) repair: Option<MachineRepair>,
    /// The packages from the source packages whose scripts have failed its last installation.
    pub(crate) blamed: Vec<String>,
    /// The suspect packages that the machine lacked in that version at its last check.
    pub(crate) missing: Vec<String>,
    /// The versions that rollbacks of the patch have taken back there, or have begun to.
    pub(crate) withdrawn: BTreeSet<PatchedVersion>,
    /// The cluster has tried to take it back by itself.
    pub(crate) has_had_rollback: bool,
    /// That of the kernel's trial in its present turn. Since feature level 11, as is the field below.
    pub(crate) trial_deadline: Option<Millis>,
    /// The packages of the kernel from which the machine has fallen back.
    pub(crate) unbooted: Vec<String>,
}

record! { StartTask {
    required: [job, nodes, parallel],
    optional: [1 like, 2 request, 3 terms, 4 unplanned_nodes],
}}

record! { Machines {
    required: [],
    optional: [
        1 parallel, 2 like, 3 groups, 4 may_take_any, 5 is_proven, 6 queue, 7 unwell, 8 starter_key, 9 unit_checks,
        10 terms, 11 time, 12 left_count, 13 has_precedence, 14 slow_nodes, 15 requested_by, 16 late_groups, 17 broken,
        18 taken_back,
    ],
}}

record! { MachineStep {
    required: [],
    optional: [
        1 retries, 2 plan, 3 is_planned, 4 is_accepted, 5 unfinished_turns, 6 needs_turn, 7 is_unchanged, 8 exit_code,
        9 place, 10 verified, 11 killed, 12 owes_pause, 13 unit_check, 14 left_for, 15 setback, 16 progress_mark,
        17 received, 18 was_unplanned, 19 is_changed, 20 progress_at, 21 is_slow, 22 passed_over_for, 23 repair,
        24 blamed, 25 missing, 26 withdrawn, 27 has_had_rollback, 28 trial_deadline, 29 unbooted,
    ],
}}

impl Step {
    /// What a task adds to its step.
    #[must_use]
    pub fn machine(&self) -> &MachineStep {
        static OF_GROUP: MachineStep = MachineStep {
            retries: 0,
            plan: None,
            is_planned: false,
            is_accepted: false,
            unfinished_turns: 0,
            needs_turn: false,
            is_unchanged: false,
            exit_code: None,
            place: None,
            verified: Vec::new(),
            killed: Vec::new(),
            owes_pause: false,
            unit_check: None,
            left_for: None,
            setback: None,
            progress_mark: 0,
            progress_at: ClusterTime(0),
            is_slow: false,
            received: ReceivedVersions::NONE,
            was_unplanned: false,
            passed_over_for: None,
            is_changed: false,
            repair: None,
            blamed: Vec::new(),
            missing: Vec::new(),
            withdrawn: BTreeSet::new(),
            has_had_rollback: false,
            trial_deadline: None,
            unbooted: Vec::new(),
        };
        self.machine.as_deref().unwrap_or(&OF_GROUP)
    }

    /// Why a patch has left it for later, as a sentence about its machine.
    #[must_use]
    pub fn left_reason(&self) -> Option<String> {
        self.as_left().map(|left| left.to_string())
    }

    pub(crate) fn as_left(&self) -> Option<LeftStep> {
        let machine = self.machine();
        Some(LeftStep {
            waited_on: machine.left_for.clone()?,
            is_changed: machine.is_changed,
            needs_reboot: machine.plan.as_ref().is_some_and(|plan| !plan.reboot.is_empty()),
        })
    }

    /// Whether a turn has changed its machine and has ended well, and no further one has passed commit point B.
    pub(crate) fn is_between_turns(&self) -> bool {
        let is_waiting = matches!(self.phase, Phase::Queued | Phase::Preparing | Phase::Draining);
        self.is_changed_by_patch() && self.failures == 0 && (is_waiting || self.machine().left_for.is_some())
    }

    /// Whether a job that has ended may have changed its machine. One that could not be prepared has not.
    pub(crate) fn is_changed_by_patch(&self) -> bool {
        self.machine().is_changed
    }

    pub(crate) fn machine_mut(&mut self) -> &mut MachineStep {
        self.machine.get_or_insert_default()
    }
}

impl State {
    /// The active tasks and the retained ended ones. No id is also in [`Self::rollouts`].
    #[must_use]
    pub fn tasks(&self) -> &Map<RolloutId, Task> {
        &self.tasks
    }

    /// The tasks that are active or have a step in flight, oldest first.
    pub fn open_tasks(&self) -> impl Iterator<Item = &Task> {
        self.open_tasks.keys().map(|id| &self.tasks[id])
    }

    /// The task in which the node has its turn.
    #[must_use]
    pub fn task_of(&self, node: NodeId) -> Option<RolloutId> {
        match self.disruptions.get(&node).filter(|open| open.stage != Stage::Ended)?.work {
            Work::Task(id) => Some(id),
            Work::Step(..) | Work::Command => None,
        }
    }

    /// The rollout or task in which the node has its turn.
    pub(crate) fn work_of(&self, node: NodeId) -> Option<RolloutId> {
        self.step_of(node).map(|(_, id)| id).or_else(|| self.task_of(node))
    }

    /// The node's step in a rollout or a task.
    pub(crate) fn step_in(&self, id: RolloutId, node: NodeId) -> Option<&Step> {
        self.rollouts.get(&id).map(|it| &it.steps).or_else(|| Some(&self.tasks.get(&id)?.steps))?.get(&node)
    }

    /// The status of a rollout or a task.
    #[must_use]
    pub fn status_of(&self, id: RolloutId) -> Option<RolloutStatus> {
        self.rollouts.get(&id).map(|it| it.status).or_else(|| Some(self.tasks.get(&id)?.status))
    }
}
