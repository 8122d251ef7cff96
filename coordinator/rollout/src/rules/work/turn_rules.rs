//! Where turns differ: by their kind of work on purpose, or because an earlier feature level decides otherwise.
//!
//! `apply/turn` and the gates ask this table for the rules of the turn itself. Each kind of work also has gates of its own.

use rollcall_ident::Feature;

use crate::model::state::State;
use crate::model::task::JobKind;
use crate::model::testing::planted::{Planted, is_planted};

/// The columns of the table.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum WorkKind {
    /// The step of an update, a rollback, a catch-up, a restart or a reboot.
    Step,
    Lock,
    Patch,
    Run,
    Drain,
}

/// The rows of the table.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::VariantNames)]
#[strum(serialize_all = "snake_case")]
pub enum TurnRule {
    /// The record has stages, and stays until its services are verified and undrained. Otherwise `legacy` verifies them.
    TracksServices,
    /// A service that becomes the primary after its `drain` gives the turn back.
    NotesPromotion,
    /// `--skip-drain` lifts that rule at once. A step lifts it only for the hook that it has skipped.
    SkipWaivesHandover,
    /// The agent is ordered to skip a hook, and still asks for the commit point. Otherwise the cluster passes it alone.
    AgentSkipsHook,
    /// After that order the agent has at least a minute, however short the hook's timeout is.
    LeavesTimeAfterSkip,
    /// A service that is not ready gives the turn to the next waiter. Rollouts and tasks have an order, so they wait.
    YieldsWhenNotReady,
    /// Commit point A asks the alert gate again. Turning a lock back would fail its caller.
    RechecksAlerts,
    /// A reboot needs the consent of every group on the machine. The other kinds declare their scope before the grant.
    AsksBeforeReboot,
    /// The late report of a reboot leaves no step in the phase `rebooting`.
    EndsLateReboot,
    /// The agent, and not the cluster, fails work that exceeds `max_reboots` while it installs.
    AgentEndsRebootLoop,
    /// A killed service is recorded, and its group's `kill_action` applies. The agent stops nothing for a lock or a drain.
    AppliesKillAction,
    /// The machine's services outside the scope must pass a check. A lock and a drain have all of them in their scope.
    ChecksNeighbours,
    /// `healthy_deadline` fails the turn. A lock has no rollout that could pause, so it only becomes overdue.
    FailsAtDeadline,
    /// That failure carries the last lines of the service's logs.
    FailureHasLogTail,
    /// A turn that may stop anything counts in the budget of every group on the machine, drained or not. A step knows
    /// what it stops, and a lock and a drain have every service in their scope.
    UsesEveryBudget,
    /// A service that breaks after its turn pauses the rest of the work. A lock and a drain have only one turn.
    WatchesFinishedMembers,
    /// The work does not succeed while other work has one of those services down, and takes no blame for it.
    AwaitsOtherWork,
    /// Both commit points follow a fresh check of the other members that the budgets rely on.
    RechecksOthers,
    /// A running service without a release of its own goes down only with the hooks of its group.
    NeedsHooks,
    /// The orders name the drain of a passive service, so that an agent which has lost its journal still undrains it.
    RecordsDrains,
    /// The units that no group covers must still run afterwards. Only a patch disturbs them all without being told to.
    ChecksUnits,
    /// The release is not blamed for another service in the scope that was unhealthy before. Only a step has a release.
    ExcusesEarlierFault,
    /// A finished member that systemd stops on request is not broken at once. The work waits until it has soaked again.
    AwaitsPlannedStops,
    /// Neither is one whose machine has booted. While such a machine is away, `reboot_timeout` bounds the wait.
    AwaitsBoots,
    /// In work that goes on past trouble, a step's own slow turns double the patience with it. Otherwise those of all steps do.
    DoublesOwnPatience,
    /// Such work ends a turn before commit point B at once, when its node is lost or its time is over. A step must wait until
    /// its agent has turned back, because only that step undrains its service.
    EndsWithoutAgent,
}

/// A cell of the table.
#[derive(Clone, Copy)]
enum Holds {
    Never,
    Always,
    Since(Feature),
}

impl TurnRule {
    /// The cells for a step, a lock, a patch, a run and a drain.
    const fn row(self) -> [Holds; 5] {
        use Feature as F;
        use Holds::{Always, Never, Since};
        match self {
            Self::TracksServices => [Since(F::Disruptions); 5],
            Self::NotesPromotion => [Since(F::PromotedAfterDrain); 5],
            Self::SkipWaivesHandover => [Never, Since(F::UndrainableMembers), Always, Always, Always],
            Self::AgentSkipsHook => [Since(F::ChecksPastHooks), Always, Always, Always, Always],
            Self::LeavesTimeAfterSkip => [Since(F::FreshCheck); 5],
            Self::YieldsWhenNotReady => [Never, Always, Never, Never, Never],
            Self::RechecksAlerts => [Always, Never, Always, Always, Always],
            Self::AsksBeforeReboot => [Since(F::SharedReboots), Never, Never, Never, Never],
            Self::EndsLateReboot => [Since(F::Tasks), Never, Never, Never, Never],
            Self::AgentEndsRebootLoop => [Since(F::AgentEndsRebootLoop), Never, Never, Never, Never],
            Self::AppliesKillAction => [Since(F::KillAction), Never, Since(F::OneTurn), Since(F::OneTurn), Never],
            Self::ChecksNeighbours => [Since(F::NeighbourChecks), Never, Always, Since(F::OneTurn), Never],
            Self::FailsAtDeadline => [Always, Never, Always, Always, Always],
            Self::FailureHasLogTail => [Since(F::LogTails), Never, Always, Always, Always],
            Self::UsesEveryBudget => [Never, Never, Since(F::OneTurn), Since(F::OneTurn), Never],
            Self::WatchesFinishedMembers => [Always, Never, Since(F::OneTurn), Since(F::OneTurn), Never],
            Self::AwaitsOtherWork => [Since(F::OneTurn), Never, Since(F::OneTurn), Since(F::OneTurn), Never],
            Self::RechecksOthers => [Since(F::Rechecks); 5],
            Self::NeedsHooks | Self::RecordsDrains => [Since(F::DrainFacts); 5],
            Self::ChecksUnits => [Never, Never, Since(F::UnitChecks), Never, Never],
            Self::AwaitsPlannedStops => {
                [Since(F::PlannedStops), Never, Since(F::PlannedStops), Since(F::PlannedStops), Never]
            }
            Self::AwaitsBoots => {
                [Since(F::BootsAfterTurn), Never, Since(F::BootsAfterTurn), Since(F::BootsAfterTurn), Never]
            }
            Self::DoublesOwnPatience => [Since(F::OnePatience), Never, Always, Never, Never],
            Self::EndsWithoutAgent => [Never, Never, Always, Never, Never],
            Self::ExcusesEarlierFault => [Since(F::OneTurn), Never, Never, Never, Never],
        }
    }

    /// Whether a planted fault gives this kind of work the cell of level 7.
    fn is_planted_out(self, kind: WorkKind) -> bool {
        let is_step = kind == WorkKind::Step;
        match self {
            Self::AppliesKillAction => !is_step && is_planted(Planted::TaskKillsIgnored),
            Self::WatchesFinishedMembers => !is_step && is_planted(Planted::FinishedMachinesUnwatched),
            Self::AwaitsOtherWork => is_planted(Planted::OtherWorkIgnored),
            Self::ChecksNeighbours => kind == WorkKind::Run && is_planted(Planted::RunNeighboursUnchecked),
            Self::UsesEveryBudget => is_planted(Planted::UndrainedBudgetsIgnored),
            Self::RechecksOthers => is_planted(Planted::NoRechecks),
            _ => false,
        }
    }
}

impl State {
    /// Whether turns of this kind follow the rule at the cluster's feature level.
    pub(crate) fn follows(&self, kind: WorkKind, rule: TurnRule) -> bool {
        self.is_in_force(rule.row()[kind as usize]) && !rule.is_planted_out(kind)
    }

    /// Whether turns of every kind do.
    pub(crate) fn all_turns_follow(&self, rule: TurnRule) -> bool {
        rule.row().into_iter().all(|cell| self.is_in_force(cell))
    }

    fn is_in_force(&self, cell: Holds) -> bool {
        match cell {
            Holds::Never => false,
            Holds::Always => true,
            Holds::Since(feature) => self.has(feature),
        }
    }
}

impl From<JobKind> for WorkKind {
    fn from(kind: JobKind) -> Self {
        match kind {
            JobKind::Patch => Self::Patch,
            // `run --now` has no turn, and never asks.
            JobKind::Run | JobKind::RunNow => Self::Run,
            JobKind::Drain => Self::Drain,
        }
    }
}
