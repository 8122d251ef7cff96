//! The work that asks the gates: for its grant, or in its turn for a commit point.

use rollcall_ident::{GroupName, NodeId, RolloutId};

use crate::legacy;
use crate::model::alerts::RolloutAlerts;
use crate::model::disruption::{Scope, Stage, Work};
use crate::model::state::{Node, State};
use crate::rules::gates::task_step::TaskStep;
use crate::rules::work::candidate::Candidate;
use crate::rules::work::turn_rules::WorkKind;

/// One node's work, with the records that the gates read.
#[derive(Clone, Copy)]
pub(crate) enum Waiter<'a> {
    /// A step of a group's rollout.
    Step(Candidate<'a>),
    /// A step of a task.
    Task(TaskStep<'a>),
    /// The node's lock.
    Lock(&'a State, &'a Node),
}

impl<'a> Waiter<'a> {
    /// The waiter for `work` on the node, if that work has a part for it.
    pub fn of(state: &'a State, node: NodeId, work: &Work) -> Option<Self> {
        match work {
            Work::Step(_, id) => Candidate::new(state, state.rollouts.get(id)?, node).map(Self::Step),
            Work::Task(id) => TaskStep::new(state, state.tasks.get(id)?, node).map(Self::Task),
            Work::Command => Some(Self::Lock(state, state.nodes.get(&node)?)),
        }
    }

    /// The work that has the node's turn.
    pub fn in_turn(state: &'a State, node: NodeId) -> Option<Self> {
        let open = state.disruptions.get(&node).filter(|open| open.stage != Stage::Ended)?;
        Self::of(state, node, &open.work)
    }

    pub fn state(&self) -> &'a State {
        match self {
            Self::Step(step) => step.state,
            Self::Task(step) => step.state,
            Self::Lock(state, _) => state,
        }
    }

    pub fn node(&self) -> &'a Node {
        match self {
            Self::Step(step) => step.node,
            Self::Task(step) => step.node,
            Self::Lock(_, node) => node,
        }
    }

    pub fn kind(&self) -> WorkKind {
        match self {
            Self::Step(_) => WorkKind::Step,
            Self::Task(step) => step.task.kind.into(),
            Self::Lock(..) => WorkKind::Lock,
        }
    }

    /// Its rollout or task.
    pub fn rollout(&self) -> Option<RolloutId> {
        match self {
            Self::Step(step) => Some(step.rollout.id),
            Self::Task(step) => Some(step.task.id),
            Self::Lock(..) => None,
        }
    }

    /// The alerts that its rollout or task may pass.
    pub fn alerts(&self) -> Option<&'a RolloutAlerts> {
        match self {
            Self::Step(step) => Some(&step.rollout.alerts),
            Self::Task(step) => Some(&step.task.alerts),
            Self::Lock(..) => None,
        }
    }

    /// Whether it is a step of this group's rollout.
    pub fn is_step_of(&self, group: &GroupName) -> bool {
        matches!(self, Self::Step(step) if step.group.name == *group)
    }

    /// The scope that its grant stores.
    pub fn granted_scope(&self) -> Scope {
        match self {
            Self::Step(step) => legacy::stored_scope(step),
            Self::Task(step) => step.scope(),
            Self::Lock(..) => Scope::Machine,
        }
    }

    /// Whether the node's service of `group` goes down.
    pub fn takes_down(&self, group: &GroupName) -> bool {
        match self {
            Self::Step(step) => step.group.name == *group || step.takes_down(group),
            Self::Task(step) => step.scope().contains(group),
            Self::Lock(..) => true,
        }
    }

    /// Whether its turn counts in the budgets of the services that it does not take down.
    pub fn uses_every_budget(&self) -> bool {
        matches!(self, Self::Task(step) if step.uses_every_budget())
    }

    /// Whether its turn counts in the budget of `group`.
    pub fn uses_budget_of(&self, group: &GroupName) -> bool {
        self.uses_every_budget() || self.takes_down(group)
    }

    /// Whether an operator or the lock's caller has passed `--skip-drain`.
    pub fn skips_drain(&self) -> bool {
        match self {
            Self::Step(step) => step.step.skips_hooks,
            Self::Task(step) => step.step.skips_hooks,
            Self::Lock(state, node) => state.locks().get(&node.id).is_some_and(|lock| lock.skips_drain),
        }
    }
}
