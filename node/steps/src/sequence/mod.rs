//! Takes all services of a disruption through its stages: ready, drain, act, verify, undrain.
//!
//! Each service runs `ready-to-update` and `drain` in a journalled step. A *passive* service, which a lock, a task or
//! another service's reboot disrupts, gets a step that ends after the drain. Its journal then says that it is drained until
//! `undrain` has succeeded. [`Sequence`] derives these steps and the reports from the orders and the journals, so it has
//! nothing to recover.
//!
//! # Invariants
//! - Passive services take each stage in the order of the config, before the service that has its own step. They
//!   undrain in reverse.
//! - A service that is not running is not asked. If it starts in time for its `drain`, the work waits for that hook.

mod check;
mod drains;
mod lock_call;
mod orders;
mod reboot;

pub use check::Drains;
pub use drains::LostDrain;
pub use lock_call::{LockAnswer, LockCall, LockCallState, LockClaim, LockProgress};
pub use orders::{LockOrder, LockPhase, MachineOrders, ServiceOrder, Stage};
use rollcall_ident::{BootId, Fence, GroupName, RolloutId};

use crate::{
    Direction, Fences, Go, GroupOrders, Health, Hook, MachineReport, Milestone, OrderedStep, Phase, Reason,
    RebootPermission, ServiceProgress, ServiceState, StepOpened, StepState, TaskAction, Tasks, UnfinishedHook,
};

/// Everything that decides what the node's services do next.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Sequence {
    /// The id of the current boot.
    pub boot_id: BootId,
    /// `None` until the first orders arrive.
    pub machine: Option<MachineOrders>,
    /// The services, in the order of the config.
    pub members: Vec<Member>,
    /// The caller of `rollcall-node lock` that the agent serves.
    pub lock_call: Option<LockCall>,
    /// The node's patches, runs and drains.
    pub tasks: Tasks,
}

/// One service of the node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Member {
    /// Its group.
    pub group: GroupName,
    /// Its group's orders, or `None` until the first ones arrive.
    pub orders: Option<GroupOrders>,
    /// Its journal.
    pub state: ServiceState,
    /// Its process runs or is starting.
    pub is_up: bool,
    /// Its health.
    pub health: Health,
    /// Its step is about to reboot the machine.
    pub needs_machine: bool,
    /// Why the hook that it is retrying has not succeeded.
    pub setback: Option<UnfinishedHook>,
    /// The drains that its last check for commit point B has followed. See [`Sequence::check_due`].
    pub checked_after: Option<Drains>,
    /// The grant of the last [`LostDrain`] that this agent process has put into the journal.
    pub recovered_drain: Fence,
}

impl Member {
    /// A service that has just been recovered. It counts as running until the agent knows better.
    #[must_use]
    pub fn new(group: GroupName, state: ServiceState) -> Self {
        Self {
            group,
            orders: None,
            state,
            is_up: true,
            health: Health::Unknown,
            needs_machine: false,
            setback: None,
            checked_after: None,
            recovered_drain: Fence(0),
        }
    }

    /// Whether its health is good by its group's rules.
    #[must_use]
    pub fn is_healthy(&self) -> bool {
        self.health.is_good(self.orders.as_ref().map(|orders| orders.health).unwrap_or_default())
    }

    /// Whether earlier work has drained it and left it broken. Its hooks must not keep a repair from taking over.
    fn awaits_repair(&self, order: Option<ServiceOrder>) -> bool {
        let serves_again = order.is_some_and(|order| order.serves_again);
        self.state.drained.is_some_and(|drain| drain.is_complete) && !self.is_healthy() && !serves_again
    }

    fn passive_step(&self, fence: Fence) -> Option<&StepState> {
        self.state.step.as_ref().filter(|step| step.opened.fence == fence && step.opened.reason.is_passive())
    }

    /// How its `ready-to-update` or `drain` has failed under this grant.
    fn failure(&self, fence: Fence) -> Option<UnfinishedHook> {
        let Milestone::Failed { phase, failure } = self.passive_step(fence)?.milestones.last()? else { return None };
        let hook = if *phase == Phase::Preparing { Hook::ReadyToUpdate } else { Hook::Drain };
        Some(UnfinishedHook { hook, text: failure.summary(), failure: Some(failure.reason) })
    }

    fn runs_hook(&self, order: ServiceOrder) -> bool {
        order.stage <= Stage::Drain
            && !order.skips_hook
            && self.is_up
            && self.state.current.is_some()
            && !self.awaits_repair(Some(order))
    }

    fn is_done(&self, order: ServiceOrder) -> bool {
        let reached =
            |milestone| self.passive_step(order.fence).is_some_and(|step| step.milestones.contains(&milestone));
        match order.stage {
            Stage::Act | Stage::Verify | Stage::Undrain => self.state.drained.is_none() && !self.has_lost_drain(order),
            _ if self.failure(order.fence).is_some() => false,
            _ if !self.runs_hook(order) => self.state.open_step().is_none(),
            Stage::Ready => reached(Milestone::Prepared),
            Stage::Drain => reached(Milestone::Drained) && self.state.drained.is_some_and(|drain| drain.is_complete),
        }
    }

    fn progress(&self, order: ServiceOrder) -> ServiceProgress {
        let hook = match order.stage {
            Stage::Ready => Hook::ReadyToUpdate,
            Stage::Drain => Hook::Drain,
            Stage::Act | Stage::Verify | Stage::Undrain => Hook::Undrain,
        };
        let is_done = self.is_done(order);
        let setback = [self.failure(order.fence), self.setback.clone()]
            .into_iter()
            .flatten()
            .find(|it| it.hook == hook && !is_done);
        ServiceProgress { group: self.group.clone(), stage: order.stage, is_done, setback }
    }

    /// The step that runs its hooks for `order`. A step that was withdrawn before its end gets another attempt.
    fn step_for(&self, order: ServiceOrder, reason: Reason) -> Option<OrderedStep> {
        let is_over = self.failure(order.fence).is_some() || (order.stage == Stage::Drain && self.is_done(order));
        let to = self.state.current.clone().filter(|_| self.runs_hook(order) && !is_over)?;
        let attempt = match self.passive_step(order.fence) {
            Some(step) => step.opened.attempt + u32::from(step.is_closed()),
            None => 1 + u32::from(self.state.fence == order.fence),
        };
        let (fence, rollout, from) = (order.fence, RolloutId(0), Some(to.clone()));
        Some(OrderedStep {
            opened: StepOpened { fence, attempt, rollout, from, to, digest: None, reason, max_reboots: 0, reboots: 0 },
            config: None,
            direction: Direction::Proceed(if order.stage == Stage::Ready { Go::Prepare } else { Go::Drain }),
            logged: None,
            soak_request: 0,
            kill: false,
            skip_hooks: false,
            reboot: RebootPermission::Refused,
            guards: None,
        })
    }
}

impl Sequence {
    /// A node without orders.
    #[must_use]
    pub fn new(boot_id: BootId) -> Self {
        Self { boot_id, machine: None, members: Vec::new(), lock_call: None, tasks: Tasks::default() }
    }

    /// The orders that the step machine of service `index` follows now.
    #[must_use]
    pub fn orders_for(&self, index: usize) -> Option<GroupOrders> {
        let member = &self.members[index];
        let mut orders = member.orders.clone()?;
        orders.passive = self.order_of(member);
        orders.is_checked = self.is_checked();
        orders.lost_drain = self.lost_drain(member);
        orders.keeps_drain = self.has_unrecorded_drain(member) || self.obstacle_to_undrain(member).is_some();
        let mut before = &self.members[..];
        if let Some(order) = orders.passive.as_mut() {
            let reason = self.passive_reason(order.fence);
            (orders.step, before) = (member.step_for(*order, reason), &self.members[..index]);
            let undrains = |(it, order): (&Member, ServiceOrder)| {
                order.stage == Stage::Undrain && !it.is_done(order) && it.is_up && it.setback.is_none()
            };
            if order.stage == Stage::Undrain && self.ordered(&self.members[index + 1..]).any(undrains) {
                order.stage = Stage::Verify;
            }
        }
        let Some(step) = &mut orders.step else { return Some(orders) };
        step.skip_hooks |= member.awaits_repair(orders.passive);
        let is_before_b = matches!(step.direction, Direction::Proceed(Go::Prepare | Go::Drain));
        let is_behind = |(it, order): (&Member, ServiceOrder)| order.stage <= Stage::Drain && !it.is_done(order);
        // The step that does missed work ends with an `undrain`.
        let awaits_command = orders.passive.is_none() && self.is_under_repair(member);
        if (is_before_b && (awaits_command || self.ordered(before).any(is_behind)))
            || (step.direction == Direction::Proceed(Go::Replace) && self.has_late_drain())
        {
            // Without current orders, a step waits.
            (orders.step, orders.are_current) = (None, false);
        }
        Some(orders)
    }

    fn passive_reason(&self, fence: Fence) -> Reason {
        match self.tasks.turn().filter(|(_, turn)| turn.fence == fence) {
            Some((order, _)) => order.job.kind().reason(),
            None if self.held_lock().is_some() => Reason::Lock,
            None => Reason::OtherReboot,
        }
    }

    /// What the node does next for its tasks, or `None` while it has nothing to do.
    #[must_use]
    pub fn task_action(&self, fences: Fences) -> Option<TaskAction> {
        let action = self.tasks.action(self.boot_id, fences)?;
        let disturbs = matches!(action, TaskAction::Start(_) | TaskAction::Finish(_));
        (!disturbs || !self.has_late_drain()).then_some(action)
    }

    /// What the cluster must know, once its first orders have arrived.
    #[must_use]
    pub fn report(&self) -> Option<MachineReport> {
        self.machine.as_ref()?;
        let ordered = || self.members.iter().filter_map(|member| Some((member, self.cluster_order_of(member)?)));
        let pending = self.members.iter().filter_map(|member| member.state.pending_reboot);
        let mut services: Vec<_> = ordered().map(|(member, order)| self.progress_of(member, order)).collect();
        // The end of the last drain is the request for commit point B.
        if let Some(last) = services.iter_mut().rfind(|progress| progress.stage == Stage::Drain) {
            last.is_done &= !self.passive_services_await_check();
        }
        Some(MachineReport {
            claim: self.claim(),
            fence: ordered().map(|(_, order)| order.fence).max().unwrap_or_default(),
            services,
            pending_reboot: pending
                .filter(|(_, boot_id)| *boot_id == self.boot_id)
                .map(|(fence, _)| fence)
                .chain(self.tasks.pending_reboot(self.boot_id))
                .max()
                .unwrap_or_default(),
            unrecorded_drain: self.unrecorded_drain(),
        })
    }

    /// Whether no service is in a step or drained, none is ordered to be, and no task has a turn.
    #[must_use]
    pub fn is_at_rest(&self) -> bool {
        self.held_lock().is_none()
            && self.tasks.turn().is_none()
            && !self.tasks.is_working(self.boot_id)
            && !self.members.iter().any(|member| self.is_busy(member))
    }

    /// Whether a step, a lock, a task or a reboot covers the service of `group`, from the grant until it is verified and undrained.
    #[must_use]
    pub fn is_in_turn(&self, group: &GroupName) -> bool {
        // A restarted agent knows of the command before it has orders.
        let has_run = |call: &LockCall| !matches!(call.state, LockCallState::Asking | LockCallState::Withdrawn);
        self.held_lock().is_some()
            || self.lock_call.as_ref().is_some_and(has_run)
            || self.members.iter().any(|member| member.group == *group && self.is_busy(member))
    }

    fn is_busy(&self, member: &Member) -> bool {
        member.state.open_step().is_some()
            || member.state.drained.is_some()
            || member.orders.as_ref().is_some_and(|orders| orders.step.is_some())
            || self.order_of(member).is_some()
    }

    /// Describes a service that is unhealthy or drained.
    #[must_use]
    pub fn trouble(&self) -> Option<String> {
        let provisioned = || self.members.iter().filter(|member| member.state.current.is_some());
        let unhealthy = provisioned().find(|it| !it.is_healthy()).map(|it| format!("{} is not healthy", it.group));
        unhealthy.or_else(|| Some(format!("{} is drained", provisioned().find(|it| it.state.drained.is_some())?.group)))
    }

    /// Whether a service began its `drain` while the answer of commit point B was on its way, and has not ended it.
    fn has_late_drain(&self) -> bool {
        let is_draining = |step: &StepState| step.opened.reason.is_passive();
        self.ordered(&self.members)
            .any(|(it, order)| order.stage == Stage::Act && it.state.open_step().is_some_and(is_draining))
    }

    fn ordered<'a>(&'a self, members: &'a [Member]) -> impl Iterator<Item = (&'a Member, ServiceOrder)> {
        members.iter().filter_map(|member| Some((member, self.order_of(member)?)))
    }

    /// The order that a passive service follows.
    fn order_of(&self, member: &Member) -> Option<ServiceOrder> {
        self.order_for_reboot(member).or_else(|| self.cluster_order_of(member))
    }

    fn cluster_order_of(&self, member: &Member) -> Option<ServiceOrder> {
        let order = *self.machine.as_ref()?.services.get(&member.group)?;
        // Until the cluster hears that the caller has left, it still orders the hooks.
        let is_unwanted = self.held_lock().is_some() && self.live_call().is_none_or(|turn| turn.skips_drain);
        let is_pending = order.stage <= Stage::Drain && !order.skips_hook && is_unwanted;
        Some(ServiceOrder { skips_hook: order.skips_hook || is_pending, ..order })
    }
}
