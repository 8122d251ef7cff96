//! The agent's side of a lock, which is a node's turn to run a command of its own.

use rollcall_ident::Fence;

use super::{LockOrder, LockPhase, Sequence, Stage};

/// One request of `rollcall-node lock`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LockCall {
    /// A random number that identifies the request.
    pub id: u64,
    /// The caller's reason, or the name of the program.
    pub purpose: String,
    /// The caller has passed `--skip-drain`.
    pub skips_drain: bool,
    /// How far the command is.
    pub state: LockCallState,
    /// What keeps the command from ending.
    pub detail: String,
}

/// How far the command of a lock is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LockCallState {
    /// The caller waits for its turn.
    Asking,
    /// The command may run. This is on disk before the caller hears it.
    Running,
    /// The command has ended, but its reboot has not happened yet.
    AwaitsReboot,
    /// The command has ended.
    Ended,
    /// The command will not run.
    Withdrawn,
}

/// What the cluster is told about a turn.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LockClaim {
    /// The request.
    pub call: LockCall,
    /// How far the agent is.
    pub progress: LockProgress,
}

/// How far the agent is with a lock.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LockProgress {
    /// A caller wants the lock.
    Requested,
    /// Every service is ready. Asks for commit point A.
    Prepared,
    /// Every service is drained. Asks for commit point B.
    Drained,
}

/// The end of a caller's wait.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LockAnswer {
    /// The command may run under this grant.
    Run(Fence),
    /// A gate has closed since the grant. The caller needs a new turn.
    AskAgain,
    /// The command must not run, for this reason.
    Refused(String),
}

impl Sequence {
    /// The node's lock, whichever turn it belongs to.
    #[must_use]
    pub fn lock(&self) -> Option<&LockOrder> {
        self.machine.as_ref()?.lock.as_ref()
    }

    /// The lock of the current turn.
    #[must_use]
    pub fn own_lock(&self) -> Option<&LockOrder> {
        self.lock().filter(|lock| self.lock_call.as_ref().is_some_and(|call| call.id == lock.id))
    }

    pub(super) fn held_lock(&self) -> Option<&LockOrder> {
        self.lock().filter(|lock| lock.is_held())
    }

    /// The turn of the node's lock, unless its caller has withdrawn.
    pub(super) fn live_call(&self) -> Option<&LockCall> {
        self.own_lock().and(self.lock_call.as_ref()).filter(|call| call.state != LockCallState::Withdrawn)
    }

    /// Whether a new turn may begin. A repair need not wait for a lock whose command has left a service broken.
    #[must_use]
    pub fn may_begin_turn(&self) -> bool {
        let is_stuck = || self.ordered(&self.members).any(|(it, _)| !it.is_healthy() || it.setback.is_some());
        self.machine.is_some() && self.held_lock().is_none_or(|lock| lock.is_overdue || is_stuck())
    }

    /// The claim of the current turn. The turn is over when this is `None`.
    #[must_use]
    pub fn claim(&self) -> Option<LockClaim> {
        let call = self.lock_call.clone()?;
        let awaited = self.ordered(&self.members).find(|(member, order)| !member.is_done(*order));
        let progress = match (call.state, self.own_lock().map(|lock| lock.phase), awaited) {
            (LockCallState::Asking, Some(LockPhase::Held(Stage::Ready)), None)
            | (LockCallState::Asking, Some(LockPhase::Held(Stage::Drain)), Some(_)) => LockProgress::Prepared,
            (LockCallState::Asking, Some(LockPhase::Held(Stage::Drain)), None)
                if self.passive_services_await_check() =>
            {
                LockProgress::Prepared
            }
            (LockCallState::Asking, Some(LockPhase::Held(Stage::Drain | Stage::Act)), _)
            | (LockCallState::Running | LockCallState::AwaitsReboot, ..) => LockProgress::Drained,
            (LockCallState::Asking, ..) => LockProgress::Requested,
            (LockCallState::Ended | LockCallState::Withdrawn, ..) => return None,
        };
        Some(LockClaim { call, progress })
    }

    /// The answer for a caller that is asking, or `None` while it must wait.
    #[must_use]
    pub fn answer(&self) -> Option<LockAnswer> {
        let refused = |why: &str| Some(LockAnswer::Refused(why.to_owned()));
        let lock = self.own_lock()?;
        if let Some((group, failure)) = self.members.iter().find_map(|it| Some((&it.group, it.failure(lock.fence)?))) {
            return refused(&format!("{group} can't be drained (--skip-drain skips its hooks): {}", failure.text));
        }
        match lock.phase {
            LockPhase::Waiting | LockPhase::Held(Stage::Ready | Stage::Drain) => None,
            LockPhase::Held(Stage::Act) => (!self.has_late_drain()).then_some(LockAnswer::Run(lock.fence)),
            LockPhase::Revoked => refused("the lock was revoked"),
            LockPhase::TurningBack if lock.is_overdue => {
                refused("a hook has waited for longer than ready_timeout or drain_timeout (--skip-drain skips it)")
            }
            LockPhase::TurningBack | LockPhase::Held(Stage::Verify | Stage::Undrain) => Some(LockAnswer::AskAgain),
        }
    }
}
