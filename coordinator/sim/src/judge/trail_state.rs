//! The trail's model of members, rollouts and steps.

use std::collections::{BTreeMap, BTreeSet};

use rollcall_ident::{Fence, ReleaseIdent, RolloutId};
use rollcall_rollout::{PauseCause, Phase};

/// A member according to the log.
#[derive(Debug, Clone, Default)]
pub(super) struct Member {
    /// The epoch of its latest session.
    pub epoch: u64,
    pub is_present: bool,
    pub is_healthy: bool,
    pub is_held: bool,
    /// An operator has taken its node out.
    pub is_out: bool,
    /// `node drain` has done that.
    pub is_drained: bool,
    /// An operator has brought it in since, and it is still out.
    pub is_returning: bool,
    /// Its current release, or `None` if it was never provisioned.
    pub release: Option<ReleaseIdent>,
    pub token: Option<Fence>,
    pub is_locked: bool,
    /// The task in which it has its turn.
    pub task: Option<RolloutId>,
    /// Its last step or lock may have left it unverified. The next step then takes that turn over, out of order.
    pub is_unfinished: bool,
    /// A step has given up on its reboot, which may still be pending. Its turn is then open too.
    pub has_failed_reboot: bool,
    /// Its `undrain` has failed at some time.
    pub has_failed_undrain: bool,
    /// A rollout has moved while it was neither held nor drained. Its agent may act on that for some time.
    pub was_free_to_swap: bool,
    pub highest_fence: Fence,
    /// The cluster time since which it has been present and healthy.
    pub well_since_ms: Option<u64>,
}

impl Member {
    pub fn has_open_turn(&self) -> bool {
        self.is_unfinished || self.has_failed_reboot
    }

    /// Whether its step may go out of order.
    fn may_overtake(&self) -> bool {
        self.is_broken() || self.has_open_turn() || self.is_returning
    }

    /// Updates `well_since_ms` after a change.
    pub fn refresh(&mut self, now_ms: u64) {
        if !self.is_present || !self.is_healthy {
            self.well_since_ms = None;
        } else if self.well_since_ms.is_none() {
            self.well_since_ms = Some(now_ms);
        }
    }

    /// Whether it is present and may need a repair.
    pub fn is_broken(&self) -> bool {
        self.is_present
            && self.release.is_some()
            && (!self.is_healthy || (self.is_unfinished && self.has_failed_undrain))
    }

    /// Whether it is away, unhealthy, held or drained.
    pub fn is_unavailable(&self) -> bool {
        self.release.is_some() && (!self.is_present || !self.is_healthy || self.is_held || self.is_drained)
    }

    /// Whether it counts against the budget: it has a token or a lock, or is unavailable and not out.
    pub fn is_disrupted(&self) -> bool {
        (self.is_unavailable() && !self.is_out) || (self.release.is_some() && (self.token.is_some() || self.is_locked))
    }
}

/// A rollout according to the log.
#[derive(Debug, Clone, Default)]
pub(super) struct LoggedRollout {
    pub causes: BTreeSet<PauseCause>,
    pub is_ended: bool,
    pub goes_back: bool,
    pub finalizes: bool,
    pub target: Option<ReleaseIdent>,
    pub steps: BTreeMap<String, LoggedStep>,
}

impl LoggedRollout {
    /// Describes its pause, which holds at the grant and at both commit points.
    pub fn pause(&self) -> Option<String> {
        (!self.causes.is_empty()).then(|| format!("which is paused by {:?}", self.causes))
    }

    /// A queued member that precedes `node` by name and is not held. Repairs and retries may go out of order.
    pub fn turn_ahead<'a>(&self, node: &str, members: &'a BTreeMap<String, Member>) -> Option<&'a str> {
        let is_tried_again = self.steps.get(node).is_some_and(|step| step.left == Some(Phase::Failed));
        let overtakes = members.get(node).is_none_or(|member| member.may_overtake() || member.release.is_none());
        if self.goes_back || self.finalizes || is_tried_again || overtakes {
            return None;
        }
        let is_ahead = |name: &str, member: &Member| {
            let is_queued = self.steps.get(name).is_none_or(|step| step.phase == Phase::Queued);
            let has_way_to_go = member.release.is_some() && member.release != self.target;
            name < node && is_queued && has_way_to_go && !member.is_held && !member.is_drained
        };
        members.iter().find(|(name, member)| is_ahead(name, member)).map(|(name, _)| name.as_str())
    }

    /// A member that must roll back before `node`. Rollback reverses the update order, except for held or broken
    /// members.
    pub fn turn_before(&self, node: &str, members: &BTreeMap<String, Member>) -> Option<&str> {
        let own = self.steps.get(node).filter(|step| step.is_rollback)?;
        if members.get(node).is_some_and(|member| member.may_overtake() || member.is_held) {
            return None;
        }
        let is_before = |name: &str, step: &LoggedStep| {
            let is_free =
                members.get(name).is_some_and(|member| !member.is_held && !member.is_drained && !member.is_broken());
            // A retried rollback step has a new fence.
            let is_first_try = step.fence == step.forward && own.fence == own.forward;
            name != node
                && is_free
                && is_first_try
                && step.is_rollback
                && step.phase == Phase::Queued
                && step.forward > own.forward
        };
        self.steps.iter().find(|(name, step)| is_before(name, step)).map(|(name, _)| name.as_str())
    }
}

/// A step according to the log.
#[derive(Debug, Clone)]
pub(super) struct LoggedStep {
    pub phase: Phase,
    /// The previous phase.
    pub left: Option<Phase>,
    /// The cluster time at which the phase began.
    pub since_ms: u64,
    pub fence: Fence,
    /// The fence of its last forward attempt.
    pub forward: Fence,
    pub is_rollback: bool,
    /// Whether a forward attempt stopped the service.
    pub is_disturbed: bool,
    /// Whether the member had the target before that, so that it has no release to return to.
    pub had_target: bool,
    /// The member was not provisioned before, so a rollback has nothing to return it to.
    pub had_no_release: bool,
}

impl Default for LoggedStep {
    fn default() -> Self {
        let fence = Fence::default();
        let (left, is_rollback, is_disturbed, had_target) = (None, false, false, false);
        Self {
            phase: Phase::Queued,
            left,
            since_ms: 0,
            fence,
            forward: fence,
            is_rollback,
            is_disturbed,
            had_target,
            had_no_release: false,
        }
    }
}

impl LoggedStep {
    pub fn enter(&mut self, phase: Phase, now_ms: u64) {
        self.left = Some(std::mem::replace(&mut self.phase, phase));
        self.since_ms = now_ms;
        self.is_disturbed |= phase == Phase::Stopping && !self.is_rollback;
    }

    /// Whether the rollout stopped the service and then neither rolled it back nor skipped it.
    pub fn is_left_behind(&self) -> bool {
        let is_back = (self.is_rollback || self.had_target || self.had_no_release) && self.phase == Phase::Succeeded;
        self.is_disturbed && !is_back && self.phase != Phase::Skipped
    }

    /// The transitions in `docs/internals/state-machines.md`.
    pub fn may_become(&self, next: Phase) -> bool {
        use Phase::{
            Draining, Failed, Granted, Installing, Preparing, Queued, Rebooting, Skipped, Starting, Stopping,
            Succeeded, Verifying,
        };
        let forward: &[Phase] = match self.phase {
            Queued => &[Granted, Skipped],
            Granted => &[Preparing, Queued],
            Preparing => &[Draining, Queued],
            Draining => &[Stopping, Queued],
            Stopping => &[Installing, Rebooting],
            // A refused reboot returns the step to the queue.
            Installing => &[Starting, Rebooting, Queued],
            Rebooting => &[Installing],
            Starting => &[Verifying, Rebooting],
            Verifying => &[Succeeded],
            Failed => &[Queued, Skipped],
            Succeeded | Skipped => &[],
        };
        let ends_badly = self.phase.holds_token() && matches!(next, Failed | Skipped);
        forward.contains(&next) || ends_badly
    }
}
