//! Disruptions. One record for each node says why it may be down, and what must be verified before it counts as up.
//!
//! ```text
//! ─grant→ ready ─A→ drain ─B→ act → verify → undrain → ended → removed
//!                     └──────── turn back ──────┘        └─ a new grant takes the record over
//! ```
//!
//! The *work* is a step, a task's step or a lock's command, and can end in any stage. The record stays until each affected service is
//! verified and undrained. `rules/gates/gate.rs` guards the grant and both commit points.

mod cost;
mod soak;
mod undrain_proof;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bincode::{Decode, Encode};
use rollcall_ident::{ClusterTime, Fence, GroupName, NodeId, Revision, RolloutId};

use crate::model::log::Stamp;
use crate::model::state::{Instance, Node, PackagePlan, Token};
use crate::model::testing::planted::{Planted, is_planted};

pub(crate) use cost::Cost;
pub(crate) use soak::Soak;
pub(crate) use undrain_proof::UndrainProof;

/// A node's right to be down, and its duty to come back.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Disruption {
    /// Why the node is down.
    pub work: Work,
    /// The services that the work takes down.
    pub scope: Scope,
    /// The grant of the work.
    pub fence: Fence,
    /// The time of that grant.
    pub granted_at: Stamp,
    /// The grant that opened the record. It is older than `fence` after a take-over.
    pub first_fence: Fence,
    /// How far the work is.
    pub stage: Stage,
    /// The services to verify and undrain. Those outside the scope are left from earlier work.
    pub(crate) services: BTreeMap<GroupName, Affected>,
    /// The agent's report on the service whose hook the stage waits for.
    pub(crate) awaited: Option<ServiceProgress>,
    /// The agent has brought every passive service through this stage.
    pub(crate) is_stage_done: bool,
    /// The services whose `ready-to-update` or `drain` has timed out. The step's own is also here if it skips that hook.
    pub(crate) timed_out: BTreeSet<GroupName>,
    /// The agent has ordered a reboot that has not happened yet.
    pub awaits_reboot: bool,
    /// The services that have become primaries during the stage `Drain`. Since feature level 7.
    pub(crate) promoted: BTreeSet<GroupName>,
    /// The plan with which its step has passed commit point B. Since feature level 7.
    pub(crate) plan: Option<Arc<PackagePlan>>,
    /// Until the work ends, the services outside the scope use their budgets too. Since feature level 8.
    pub(crate) uses_every_budget: bool,
    /// At a commit point: the other members whose fresh check is still missing. Since feature level 8.
    pub(crate) awaited_rechecks: Option<BTreeSet<(NodeId, GroupName)>>,
}

/// What a disruption is for.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum Work {
    /// A step of a rollout of this group. The other services in its scope are *passive*.
    Step(GroupName, RolloutId),
    /// The command of a lock. All services are passive.
    Command,
    /// A machine's step in this task. All services in its scope are passive. Since feature level 7.
    Task(RolloutId),
}

/// What goes down.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum Scope {
    /// These services of the machine.
    Services(Vec<GroupName>),
    /// Everything on the machine.
    Machine,
}

/// The stages of a disruption, in order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Encode, Decode)]
pub enum Stage {
    /// `ready-to-update` runs. Ends at commit point A.
    #[default]
    Ready,
    /// `drain` runs. Ends at commit point B.
    Drain,
    /// The work may stop the services.
    Act,
    /// The services soak.
    Verify,
    /// `undrain` runs.
    Undrain,
    /// The work has ended. Each remaining service soaks and undrains on its own.
    Ended,
}

/// A service that a disruption has drained or may have stopped.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct Affected {
    pub soak: Soak,
    /// The process that soaks.
    pub instance: Option<Instance>,
    /// The latest request for a health check that had a good result.
    pub confirmed: Revision,
    /// The end of `healthy_deadline`, while the work waits for this service.
    pub due: Option<ClusterTime>,
    /// Another service's step does not wait for it, because it was down before, or stays drained for missed work.
    pub was_down: bool,
    /// True until the agent reports the opposite.
    pub is_drained: bool,
    /// Why its `undrain` has not succeeded.
    pub undrain_says: String,
    pub undrain_fails: bool,
    /// The grant under which it was drained for other work, or zero. Since feature level 8.
    pub drained_under: Fence,
    /// It was unhealthy before another service's step took it down. Since feature level 8.
    pub was_unhealthy: bool,
    pub undrain_proof: UndrainProof,
}

/// How far an agent is with a [`ServiceOrder`](crate::ServiceOrder).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ServiceProgress {
    /// The service.
    pub group: GroupName,
    /// The stage that it was ordered to.
    pub stage: Stage,
    /// The stage's hook has succeeded. From `Verify` on: the service is not drained.
    pub is_done: bool,
    /// How the hook's last call ended, if it must be called again or has failed.
    pub says: String,
    /// The name of the hook's failure.
    pub failure: Option<String>,
}

impl Scope {
    pub(crate) fn only(group: &GroupName) -> Self {
        Self::Services(vec![group.clone()])
    }

    /// Whether the service of `group` goes down.
    #[must_use]
    pub fn contains(&self, group: &GroupName) -> bool {
        match self {
            Self::Services(groups) => groups.contains(group),
            Self::Machine => true,
        }
    }
}

impl Stage {
    pub(crate) fn hook(self) -> &'static str {
        match self {
            Self::Ready => "ready-to-update",
            Self::Drain => "drain",
            Self::Act | Self::Verify | Self::Undrain | Self::Ended => "undrain",
        }
    }
}

impl Affected {
    /// Whether it counts as drained, although its agent will run no `undrain`.
    pub fn lacks_undrain_proof(&self) -> bool {
        self.is_drained && self.undrain_proof == UndrainProof::Missing
    }

    /// Whether it is verified and undrained. Older agents don't report the second.
    pub fn is_back(&self, node: &Node) -> bool {
        self.soak.has_passed() && (!self.is_drained || !node.runs_sequences || is_planted(Planted::DrainedIsFree))
    }
}

impl Disruption {
    /// Whether it has reached a commit point, and waits for the fresh checks of other members.
    #[must_use]
    pub fn awaits_rechecks(&self) -> bool {
        self.awaited_rechecks.is_some()
    }

    pub(crate) fn new(work: Work, scope: Scope, fence: Fence, granted_at: Stamp) -> Self {
        Self {
            work,
            scope,
            fence,
            granted_at,
            first_fence: fence,
            stage: Stage::Ready,
            services: BTreeMap::new(),
            awaited: None,
            is_stage_done: false,
            timed_out: BTreeSet::new(),
            awaits_reboot: false,
            promoted: BTreeSet::new(),
            plan: None,
            uses_every_budget: false,
            awaited_rechecks: None,
        }
    }

    /// The group and the rollout of the step in flight.
    pub(crate) fn step(&self) -> Option<(&GroupName, RolloutId)> {
        match &self.work {
            Work::Step(group, rollout) if self.stage != Stage::Ended => Some((group, *rollout)),
            _ => None,
        }
    }

    /// The token of its step. An ended step keeps it only for a pending reboot.
    pub(crate) fn token(&self) -> Option<Token> {
        let Work::Step(group, rollout) = self.work.clone() else { return None };
        self.may_stop_services().then_some(Token { group, rollout, fence: self.fence, granted_at: self.granted_at })
    }

    pub(crate) fn may_stop_services(&self) -> bool {
        self.stage != Stage::Ended || self.awaits_reboot
    }

    /// Whether the step in flight belongs to `group`.
    pub(crate) fn updates(&self, group: &GroupName) -> bool {
        self.step().is_some_and(|(own, _)| own == group)
    }

    /// Whether the service is in the scope of work that has not ended.
    pub(crate) fn works_on(&self, group: &GroupName) -> bool {
        self.stage != Stage::Ended && self.scope.contains(group)
    }

    /// Whether the service uses its group's budget.
    #[must_use]
    pub fn covers(&self, group: &GroupName) -> bool {
        self.works_on(group)
            || (self.uses_every_budget && self.stage != Stage::Ended)
            || self.awaits_reboot
            || self.services.contains_key(group)
    }

    /// Whether only verification and `undrain` are left, so that a repair can take the record over.
    pub(crate) fn is_work_over(&self) -> bool {
        self.stage == Stage::Ended || (self.work == Work::Command && self.stage >= Stage::Verify)
    }

    /// Whether work may have stopped the service, or has left it drained.
    pub(crate) fn has_disturbed(&self, group: &GroupName) -> bool {
        self.services.get(group).is_some_and(|service| service.soak != Soak::NotNeeded || service.undrain_fails)
    }

    /// Whether the work ends only when this service is back. A step can't bring back another service that was down before
    /// it, or that stays drained for an earlier step's reboot.
    pub(crate) fn awaits(&self, group: &GroupName, service: &Affected) -> bool {
        let stays_drained = self.awaits_reboot && matches!(self.work, Work::Step(..)) && !self.updates(group);
        self.works_on(group) && !service.was_down && !stays_drained
    }

    /// The affected services that the work waits for.
    pub(crate) fn in_scope(&self) -> impl Iterator<Item = (&GroupName, &Affected)> {
        self.services.iter().filter(|(group, service)| self.awaits(group, service))
    }

    pub(crate) fn check_request(&self, group: &GroupName) -> Option<Revision> {
        self.services.get(group)?.soak.request()
    }
}
