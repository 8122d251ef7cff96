//! What agents are told about their steps in tasks.

use std::sync::Arc;

use rollcall_ident::{Accepted, Fence, Millis, Revision, RolloutId};

use crate::model::disruption::{Scope, Stage};
use crate::model::state::{Node, Phase, State};
use crate::model::task::{Job, MachineRepair, PatchJob};
use crate::rules::gates::task_step::TaskStep;
use crate::rules::work::suspects::{BarredVersions, asked_versions, barred_versions};
use crate::rules::work::turn_rules::TurnRule;
use crate::rules::work::units::open_unit_request;

/// A node's step in one task, until the step has succeeded or was skipped, and again while its units are checked.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TaskOrder {
    /// The task.
    pub rollout: RolloutId,
    /// What to do. A patch has the versions of all platforms.
    pub job: Arc<Job>,
    /// The node's platform, once it has named one.
    pub platform: Option<String>,
    /// How often an operator has repeated the step.
    pub retries: u32,
    /// The cluster lacks a patch's plan for this try.
    pub wants_plan: bool,
    /// Present from the grant to the end of the verification.
    pub turn: Option<TaskTurn>,
    /// A version of a patch is left out while its phase has not reached the machine.
    pub leaves_out_phased: bool,
    /// The turn ends with a request to check the units.
    pub checks_units: bool,
    /// Such a request, while it is open.
    pub unit_request: Option<Revision>,
    /// Present in a patch that keeps going.
    pub keep_going: Option<KeepGoingOrder>,
    /// Present if an earlier patch has broken the machine.
    pub repair: Option<MachineRepair>,
    /// The answer to the request says which of these are not installed.
    pub asked_versions: BarredVersions,
    /// Present if the task has begun at feature level 11 or later.
    pub guards: Option<GuardsOrder>,
    /// The longest `healthy_deadline` of the machine's groups.
    pub healthy_deadline: Option<Millis>,
}

/// What the guards of a turn add to an agent's order, or to the question for its plan.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct GuardsOrder {
    /// What a person has accepted.
    pub accepted: Accepted,
    /// The suspect versions, unless a [`KeepGoingOrder`] has them.
    pub barred: BarredVersions,
}

/// What `--keep-going` adds to an agent's order, or to the question for its plan.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct KeepGoingOrder {
    /// The suspect versions.
    pub barred: BarredVersions,
    /// A package that the patch does not list takes its newest version.
    pub takes_unlisted: bool,
    /// The agent puts off what would not come back.
    pub puts_off_risks: bool,
    /// The versions also bind new packages, and one that the sources have dropped is left out.
    pub lists_all: bool,
}

/// A machine's turn in a task, or the grant of a `run --now`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TaskTurn {
    /// The grant.
    pub fence: Fence,
    /// How far it may go. Never `Ended`.
    pub stage: Stage,
    /// What it may take down.
    pub scope: Scope,
    /// The cluster has the agent's acceptance of this grant.
    pub is_accepted: bool,
    /// The cluster knows that the job has ordered a reboot.
    pub is_rebooting: bool,
}

pub(super) fn task_orders(state: &State, node: &Node) -> Box<[TaskOrder]> {
    let steps = state.open_tasks().filter_map(|task| TaskStep::new(state, task, node.id));
    let is_open = |it: &TaskStep<'_>| {
        it.step.phase.holds_token()
            || (it.task.is_active() && !it.step.phase.is_settled())
            || open_unit_request(it.step).is_some()
    };
    let order = |it: TaskStep<'_>| TaskOrder {
        rollout: it.task.id,
        job: job_of(&it),
        platform: node.task_support.as_ref().map(|support| support.platform.clone()),
        retries: it.step.machine().retries,
        wants_plan: it.wants_plan() && node.out.is_none(),
        leaves_out_phased: it.task.machines.like.is_none(),
        checks_units: state.follows(it.task.kind.into(), TurnRule::ChecksUnits),
        keep_going: it.task.machines.terms.keeps_going.then(|| KeepGoingOrder {
            barred: barred_versions(state, it.task, node),
            puts_off_risks: it.task.machines.terms.puts_off_risks,
            lists_all: it.task.target.staged().is_some(),
            // An approver has seen only the listed versions, and staging has run only those.
            takes_unlisted: it.step.machine().was_unplanned
                && it.task.target.staged().is_none()
                && !state.groups_of(node).any(|(group, _)| group.policy.approval_required),
        }),
        guards: it.task.guards.clone().map(|accepted| GuardsOrder {
            accepted,
            barred: if it.task.machines.terms.keeps_going {
                BarredVersions::new()
            } else {
                barred_versions(state, it.task, node)
            },
        }),
        healthy_deadline: state.groups_of(node).map(|(group, _)| group.policy.healthy_deadline).max(),
        unit_request: open_unit_request(it.step),
        repair: it.step.machine().repair,
        asked_versions: open_unit_request(it.step).map(|_| asked_versions(state, it.task, node)).unwrap_or_default(),
        turn: it.stage().map(|stage| TaskTurn {
            fence: it.step.fence.unwrap_or_default(),
            stage,
            scope: if it.task.kind.takes_turns() { state.disruptions[&node.id].scope.clone() } else { it.scope() },
            is_accepted: it.step.machine().is_accepted,
            is_rebooting: it.step.phase == Phase::Rebooting,
        }),
    };
    steps.filter(is_open).map(order).collect()
}

/// The task's job. The repair of a follower's broken machine has its fixes too.
fn job_of(TaskStep { task, step, .. }: &TaskStep<'_>) -> Arc<Job> {
    match &*task.target {
        Job::Patch(patch) if patch.staged.is_some() && step.machine().repair.is_some() => {
            Arc::new(Job::Patch(PatchJob { sets: patch.sets_with_fixes(), ..patch.clone() }))
        }
        _ => task.target.clone(),
    }
}
