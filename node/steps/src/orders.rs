//! The coordinator's orders for one service, and what they mean for the open step.

use rollcall_ident::{Accepted, Digest, Fence, Millis, ReleaseIdent, Revision, RolloutId};

use crate::{
    Ending, Go, HealthRules, Hook, Instance, LostDrain, Phase, ServiceOrder, Stage, StepOpened, StepState, Wanted,
};

/// The orders for one service.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct GroupOrders {
    /// A release to fetch and verify while the service keeps running.
    pub prefetch: Option<Target>,
    /// Who waits for it.
    pub prefetch_for: Option<PrefetchFor>,
    /// The step to execute, or `None` if it is not this node's turn.
    pub step: Option<OrderedStep>,
    /// The group's rules for deriving health from samples.
    pub health: HealthRules,
    /// Whether the sender knew every grant that this node has seen. Only then does a missing step mean that the step
    /// was withdrawn; a lagging peer may not know it yet.
    pub are_current: bool,
    /// The order for a service that a lock or another service's step disrupts. [`crate::Sequence`] sets it.
    pub passive: Option<ServiceOrder>,
    /// Every service in the scope was checked after the last drain, so the step may ask for commit point B.
    /// [`crate::Sequence`] sets it.
    pub is_checked: bool,
    /// The request for a good sample after another service's step has changed system packages, or 0 if there is none.
    pub check_request: u64,
    /// The request for a sample before another node's turn goes on, or 0 if there is none.
    pub recheck_request: u64,
    /// For a unit that was adopted without a release: the release whose hooks it borrows.
    pub hooks_from: Option<Target>,
    /// `node drain` has taken the node out. Only a step that finishes undrains the service.
    pub stays_drained: bool,
    /// The agent may take `prefetch` now, if that changes only the hooks.
    pub may_swap: bool,
    /// Whether the group is new enough that its releases are closed to other accounts. `None` if it does not exist yet.
    pub closes_releases: Option<bool>,
    /// A drain that the cluster has recorded, and the journal lacks. [`crate::Sequence`] sets it.
    pub lost_drain: Option<LostDrain>,
    /// Something on the node keeps the service drained, whatever the cluster allows. [`crate::Sequence`] sets it.
    pub keeps_drain: bool,
}

/// The rollout that waits for a prefetch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PrefetchFor {
    /// Its id.
    pub rollout: RolloutId,
    /// How often it must hear of a download's progress.
    pub progress_interval: Millis,
    /// It is not approved yet, so no hook of the release may run.
    pub awaits_approval: bool,
}

impl GroupOrders {
    /// Sets `are_current` for orders derived at `revision`. A fence is the revision of its grant.
    #[must_use]
    pub fn at_revision(self, revision: Revision, highest: Fence) -> Self {
        Self { are_current: revision.0 >= highest.0, ..self }
    }

    /// Whether a service without an open step must reverse its drain now.
    #[must_use]
    pub fn allow_undrain(&self) -> bool {
        let is_ordered = self.step.is_none() && self.passive.is_none_or(|order| order.stage == Stage::Undrain);
        self.are_current && is_ordered && !self.stays_drained && !self.keeps_drain
    }

    /// Whether a step with this ending leaves its service drained, instead of running `undrain`.
    #[must_use]
    pub fn leave_drained(&self, ending: Ending) -> bool {
        self.stays_drained && ending != Ending::Finished
    }

    /// Whether the cluster verifies the service outside its own step.
    #[must_use]
    pub fn verify_passive(&self) -> bool {
        self.check_request != 0 || self.passive.is_some_and(|order| order.stage >= Stage::Verify)
    }

    /// The coordinator's request for a good sample, or 0 if there is none.
    #[must_use]
    pub fn soak_request(&self) -> u64 {
        let of_step = self.step.as_ref().map(|step| step.soak_request);
        // Requests are revisions, so an answer to the later one answers both.
        let of_turn = self.passive.map(|order| order.soak_request).or(of_step).unwrap_or(0);
        of_turn.max(self.check_request).max(self.recheck_request)
    }
}

/// A release to fetch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Target {
    /// The release.
    pub release: ReleaseIdent,
    /// The required digest, or `None` to accept any.
    pub digest: Option<Digest>,
    /// The group's configuration for this release as TOML. `None` if there is none or it was sent earlier.
    pub config: Option<String>,
}

/// The order for one step.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OrderedStep {
    /// The journal record that opens the step.
    pub opened: StepOpened,
    /// The group's configuration for the target, as in [`Target`].
    pub config: Option<String>,
    /// Whether to proceed or turn back.
    pub direction: Direction,
    /// The step's phase in the log, or `None` before the node's first report.
    pub logged: Option<Phase>,
    /// The coordinator's request for a good sample to end the soak, or 0 if there is none.
    pub soak_request: u64,
    /// Whether to kill the process that is being stopped.
    pub kill: bool,
    /// End a running `ready-to-update` or `drain`, and start none. Every other check still applies.
    pub skip_hooks: bool,
    /// Whether the machine may be rebooted.
    pub reboot: RebootPermission,
    /// What a person has accepted. `None` if the rollout has begun below feature level 11.
    pub guards: Option<Accepted>,
}

/// Whether a step proceeds or turns back.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Direction {
    /// Proceed this far.
    Proceed(Go),
    /// Undo what was begun.
    TurnBack {
        /// Kill a running `drain`, because it has timed out.
        kill_drain: bool,
    },
}

/// Whether a step may reboot the machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum RebootPermission {
    /// The log has the reboot without an answer, because it began below feature level 2.
    #[default]
    NotNeeded,
    /// The cluster has not decided yet.
    Awaited,
    /// The machine may reboot.
    Granted,
    /// Another group cannot spare the machine.
    Refused,
}

impl OrderedStep {
    /// Identifies the attempt: see [`StepOpened::key`].
    #[must_use]
    pub fn key(&self) -> (Fence, u32) {
        self.opened.key()
    }

    /// Whether the step is ordered to turn back.
    #[must_use]
    pub fn turns_back(&self) -> bool {
        matches!(self.direction, Direction::TurnBack { .. })
    }
}

/// The order for exactly this attempt of `step`, if there is one.
#[must_use]
pub fn order_for<'a>(step: &StepState, orders: Option<&'a GroupOrders>) -> Option<&'a OrderedStep> {
    orders?.step.as_ref().filter(|ordered| ordered.key() == step.opened.key())
}

/// What `orders` want for `step`. `highest` is the highest fence across the node's services.
#[must_use]
pub fn wanted(step: &StepState, orders: Option<&GroupOrders>, highest: Fence) -> Wanted {
    // A node holds at most one grant, so a later one ends this step even if it is for another service.
    if step.opened.fence < highest { Wanted::Superseded } else { wanted_by_orders(step, orders) }
}

fn wanted_by_orders(step: &StepState, orders: Option<&GroupOrders>) -> Wanted {
    let Some(orders) = orders else { return Wanted::NoOrders };
    match &orders.step {
        None if orders.are_current => Wanted::Withdrawn,
        Some(ordered) if ordered.key() == step.opened.key() => match ordered.direction {
            Direction::Proceed(go) => Wanted::Proceed(go),
            Direction::TurnBack { .. } => Wanted::TurnBack,
        },
        Some(ordered) if ordered.key() > step.opened.key() => Wanted::Superseded,
        // The orders are older than the step.
        Some(_) | None => Wanted::NoOrders,
    }
}

/// Whether the orders let `step` proceed without `ready-to-update` and `drain`.
#[must_use]
pub fn skips_hooks(step: &StepState, orders: Option<&GroupOrders>) -> bool {
    order_for(step, orders).is_some_and(|ordered| ordered.skip_hooks && !ordered.turns_back())
}

/// Whether the orders no longer wait for `hook`, which guards the commit point before `next`.
///
/// That is so if they skip it, or let the step pass the commit point. If they end the step, they abandon `ready-to-update` at once,
/// but `drain` only after its timeout.
#[must_use]
pub fn abandons_hook(step: &StepState, orders: Option<&GroupOrders>, hook: Hook, next: Go) -> bool {
    let wanted = wanted_by_orders(step, orders);
    let direction = order_for(step, orders).map(|ordered| ordered.direction);
    let is_skipped = orders.and_then(|orders| orders.passive).is_some_and(|order| order.skips_hook);
    let may_kill =
        hook == Hook::ReadyToUpdate || is_skipped || direction == Some(Direction::TurnBack { kill_drain: true });
    wanted.allows(next) || skips_hooks(step, orders) || (wanted.ends_step() && may_kill)
}

/// Whether the log shows more progress of `step` than the journal does. `running` is the service's process.
#[must_use]
pub fn journal_is_behind(step: &StepState, orders: Option<&GroupOrders>, running: Option<&Instance>) -> bool {
    let Some(logged) = order_for(step, orders).and_then(|ordered| ordered.logged) else { return false };
    // If the new process is running, only its own record is missing, and the step can continue.
    let runs_target = running.is_some_and(|instance| instance.release == step.opened.to);
    step.is_behind(logged) && !(step.switched && runs_target)
}

#[cfg(test)]
mod tests {
    use rollcall_ident::RolloutId;

    use super::*;
    use crate::Reason;

    fn opened(fence: u64, attempt: u32) -> StepOpened {
        StepOpened {
            fence: Fence(fence),
            attempt,
            rollout: RolloutId(3),
            from: None,
            to: "acme/app/2.0/20260102000000".parse().expect("a literal"),
            digest: None,
            reason: Reason::Update,
            max_reboots: 3,
            reboots: 0,
        }
    }

    fn orders(opened: StepOpened, direction: Direction) -> GroupOrders {
        let reboot = RebootPermission::Awaited;
        let step = OrderedStep {
            opened,
            config: None,
            direction,
            logged: None,
            soak_request: 0,
            kill: false,
            skip_hooks: false,
            reboot,
            guards: None,
        };
        GroupOrders { step: Some(step), ..GroupOrders::default() }
    }

    #[test]
    fn only_orders_that_know_the_step_affect_it() {
        let step = StepState::open(opened(7, 1));
        let (drain, turn_back) = (Direction::Proceed(Go::Drain), Direction::TurnBack { kill_drain: false });
        let empty_at = |revision| GroupOrders::default().at_revision(Revision(revision), Fence(7));
        for (orders, expected) in [
            (orders(opened(7, 1), drain), Wanted::Proceed(Go::Drain)),
            (orders(opened(7, 1), turn_back), Wanted::TurnBack),
            (orders(opened(7, 2), drain), Wanted::Superseded),
            (orders(opened(6, 1), turn_back), Wanted::NoOrders),
            (empty_at(6), Wanted::NoOrders),
            (empty_at(7), Wanted::Withdrawn),
        ] {
            assert_eq!(wanted(&step, Some(&orders), Fence(7)), expected, "{orders:?}");
            assert_eq!(wanted(&step, Some(&orders), Fence(8)), Wanted::Superseded);
        }
    }

    #[test]
    fn turning_back_kills_a_drain_only_after_its_timeout() {
        let step = StepState::open(opened(7, 1));
        let abandons = |kill_drain, hook, next| {
            abandons_hook(&step, Some(&orders(opened(7, 1), Direction::TurnBack { kill_drain })), hook, next)
        };
        assert!(abandons(false, Hook::ReadyToUpdate, Go::Drain));
        assert!(!abandons(false, Hook::Drain, Go::Replace));
        assert!(abandons(true, Hook::Drain, Go::Replace));
    }
}
