//! A node's turn, from its grant to its end. Every kind of work goes through this module.
//!
//! ```text
//! ─grant→ ready ─A→ drain ─B→ act → verify → undrain → done
//!           └── given back ──┘  └─────── failed ───────┘
//! ```
//!
//! A rollout, a task or a lock is the turn's [`Owner`]. It chooses who is next, calls `begin_turn`, mirrors the stage in
//! its own phases, and hears the [`Outcome`]. `rules/work/turn_rules.rs` has the rules that differ by the kind of work.
//!
//! | File | Its part |
//! | --- | --- |
//! | `record` | The [`Disruption`](crate::Disruption), which uses the budgets |
//! | `commit`, `rechecks` | Both commit points, and the fresh checks of other members before them |
//! | `hooks`, `skipped_hooks` | `ready-to-update` and `drain`, and the ways past them |
//! | `timeouts` | The deadlines of the stages |
//! | `absence` | A node that leaves in its turn |
//! | `kills`, `reboot` | A service that does not stop, and a step that reboots |
//! | `verification`, `neighbours` | The soak, and the checks of the machine's other services |
//! | `units` | The checks of the units that no group covers |
//! | `conclusion` | The `undrain`, and whether the turn is done or has failed |
//! | `aftermath` | A member that breaks after its turn |
//! | `setback`, `patience`, `leaving` | Work that goes on past trouble: a try that fails or is slow, and the end of its time |

mod absence;
mod aftermath;
mod commit;
mod conclusion;
mod hooks;
mod kills;
mod leaving;
mod neighbours;
mod patience;
mod reboot;
mod rechecks;
mod record;
mod resoak;
mod setback;
mod skipped_hooks;
mod timeouts;
mod units;
mod verification;

pub(super) use commit::CommitPoint;
use rollcall_ident::{Fence, NodeId, RolloutId};

use crate::apply::Transition;
use crate::model::answer::{Reason, Rejection};
use crate::model::disruption::{Stage, Work};
use crate::model::state::{AfterTurnBack, LockPhase, OfGroup, Phase, RolloutOf, StepFailure};
use crate::model::task::OfMachines;
use crate::model::testing::planted::{Planted, is_planted};
use crate::rules::gates::gate::Point;
use crate::rules::gates::waiter::Waiter;
use crate::rules::work::turn_rules::{TurnRule, WorkKind};

/// Whose turn it is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Owner {
    Rollout(RolloutId),
    Task(RolloutId),
    Lock,
}

/// How a turn ends.
enum Outcome {
    /// Its services are verified and undrained, and its neighbours have passed their checks.
    Done,
    /// It may not go on, and has stopped no service that it would not stop again. The work returns to its queue.
    GivenBack,
    Failed(Failure),
}

/// Why a turn has failed.
struct Failure {
    /// The reason's name.
    reason: String,
    detail: Reason,
    /// The end of a service's logs.
    output: String,
}

impl Owner {
    /// The rollout or task that has a step for the turn.
    fn rollout(self) -> Option<RolloutId> {
        match self {
            Self::Rollout(id) | Self::Task(id) => Some(id),
            Self::Lock => None,
        }
    }
}

impl Outcome {
    /// A failure without output.
    fn failed(reason: &str, detail: impl Into<Reason>) -> Self {
        Self::Failed(Failure { reason: reason.to_owned(), detail: detail.into(), output: String::new() })
    }
}

impl Transition<'_> {
    /// Asks the gates, and grants the node's turn to `work`.
    ///
    /// # Panics
    /// If the work has no part for the node.
    pub(in crate::apply) fn begin_turn(&mut self, node: NodeId, work: Work) -> Result<Fence, Rejection> {
        let waiter = Waiter::of(self.state, node, &work).expect("the caller looked its step up");
        if !is_planted(Planted::GrantUnchecked) {
            waiter.admit(Point::Grant).map_err(Rejection::NotGrantable)?;
        }
        let scope = waiter.granted_scope();
        let uses_every_budget = waiter.uses_every_budget();
        if matches!(work, Work::Step(..)) {
            // It is the work that the node has missed. Its record keeps the other services drained.
            self.end_drained(node);
        }
        match work {
            Work::Step(_, id) => self.queue_again::<OfGroup>(id),
            Work::Task(id) => self.queue_again::<OfMachines>(id),
            Work::Command => {}
        }
        if let Work::Step(_, id) | Work::Task(id) = work {
            self.renew_patience(id, node);
        }
        let fence = self.open_disruption(node, work, scope);
        if uses_every_budget {
            self.disruption_mut(node).uses_every_budget = true;
        }
        Ok(fence)
    }

    /// Puts the work of a schedule behind all that waits now.
    fn queue_again<Of: RolloutOf>(&mut self, id: RolloutId) {
        if Of::table(self.state)[&id].queued_since.is_some()
            && let Some(work) = Of::table_mut(self.state).get_mut(&id)
        {
            work.queued_since = Some(self.revision);
        }
    }

    /// Tells the owner how the node's turn has ended.
    fn end_turn(&mut self, owner: Owner, node: NodeId, outcome: Outcome) {
        match (owner, outcome) {
            (Owner::Rollout(id), Outcome::Done) => self.enter(id, node, Phase::Succeeded),
            // Its own service is down already, and the agent must start it again.
            (Owner::Rollout(id), _) if self.is_widening(node) => self.refuse_reboot(id, node),
            (Owner::Rollout(id), Outcome::GivenBack) => self.turn_back_if_uncommitted(id, node),
            (Owner::Rollout(id), Outcome::Failed(Failure { reason, detail, output })) => {
                match self.step(id, node).phase {
                    // The step fails once its agent has undrained the service.
                    Phase::Draining => self.turn(id, node, AfterTurnBack::Fail { reason, detail }),
                    phase => self.fail_step(id, node, StepFailure { phase, reason, detail, output }),
                }
            }
            (Owner::Task(id), Outcome::Done) => self.finish_task_step(id, node),
            (Owner::Task(id), Outcome::GivenBack) => self.end_task_turn(id, node, Phase::Queued),
            (Owner::Task(id), Outcome::Failed(Failure { reason, detail, output })) => {
                self.fail_task_step(id, node, &reason, detail, output);
            }
            (Owner::Lock, Outcome::Done) => self.release_lock(node),
            (Owner::Lock, Outcome::GivenBack | Outcome::Failed(_)) => {
                self.enter_lock_phase(node, LockPhase::TurningBack);
            }
        }
    }

    /// The owner of the node's turn, unless its work has ended.
    fn owner_of(&self, node: NodeId) -> Option<Owner> {
        match self.state.disruptions.get(&node).filter(|open| open.stage != Stage::Ended)?.work {
            Work::Step(_, id) => Some(Owner::Rollout(id)),
            Work::Task(id) => Some(Owner::Task(id)),
            Work::Command => self.state.held_lock(node).map(|_| Owner::Lock),
        }
    }

    /// The task or the rollout with this id.
    fn owner_with(&self, id: RolloutId) -> Owner {
        if self.state.tasks.contains_key(&id) { Owner::Task(id) } else { Owner::Rollout(id) }
    }

    /// Whether the owner's turns follow the rule.
    fn owner_follows(&self, owner: Owner, rule: TurnRule) -> bool {
        let kind = match owner {
            Owner::Rollout(_) => WorkKind::Step,
            Owner::Task(id) => self.state.tasks[&id].kind.into(),
            Owner::Lock => WorkKind::Lock,
        };
        self.state.follows(kind, rule)
    }
}
