//! Deliberate faults that show that the checkers can fail. A debug build can enable one at a time; a release build has
//! none.

/// A fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::EnumIter, strum::EnumString, strum::Display)]
#[strum(serialize_all = "snake_case")]
#[repr(u8)]
pub enum Planted {
    /// The budget is not checked.
    NoBudget = 1,
    /// Commit points don't repeat the checks of the grant.
    NoCommitPoint,
    /// Reports are accepted with any fence.
    NoFence,
    /// A node that departs gives its token back.
    DepartedLosesToken,
    /// A bad sample doesn't begin the soak again.
    SoakGoesOn,
    /// A pause is forgotten with the next report of a node.
    PauseForgotten,
    /// A held node is updated anyway.
    HoldIgnored,
    /// Unknown health counts as healthy.
    UnknownIsHealthy,
    /// What the planner chooses isn't checked.
    GrantUnchecked,
    /// A snapshot forgets which requests were answered.
    RequestsForgotten,
    /// A new session gets the number of the one before it.
    EpochReused,
    /// A peer's log answers before it has synced.
    AckBeforeSync,
    /// A starting peer uses the tail of its log without syncing it.
    TailNotSynced,
    /// A peer serves reads without confirming that it is up to date.
    StaleRead,
    /// No bad sample for `min_healthy_time` proves health, though no sample came at all.
    SilenceCounts,
    /// A reboot ignores the other groups on the machine.
    RebootUnasked,
    /// `apply` identifies the caller but does not check the role.
    RoleUnchecked,
    /// An unhealthy member goes down whatever else is open.
    UnhealthyIsFree,
    /// Nodes that no budget covers don't take turns.
    UncoveredIsFree,
    /// A reboot skips the `ready-to-update` and `drain` of the other services.
    VetoIgnored,
    /// Passive services don't soak.
    PassiveSoakSkipped,
    /// A service frees its budget before it is undrained.
    DrainedIsFree,
    /// A lock ends while its command still runs.
    CommandNotAwaited,
    /// A disruption ends although a reboot is pending.
    PendingRebootIgnored,
    /// A lock whose service is not ready keeps its turn.
    TurnNotYielded,
    /// A repair waits behind its node's stuck disruption.
    NoTakeOver,
    /// Voters go down as far as `max_unavailable` allows.
    MajorityIgnored,
    /// A step ignores the groups whose units stop with its own.
    DependentsUnasked,
    /// The budgets of replica sets are not checked.
    SetsIgnored,
    /// Members of several failure domains go down together.
    DomainsIgnored,
    /// A node that is out does not count for the majority of its group and its sets.
    OutMajorityIgnored,
    /// An unhealthy member that runs counts only the open disruptions.
    UnhealthyCountsOnlyTurns,
    /// The retry of a failed step stays first in the queue although its member has become the primary.
    RetryBeforeReplicas,
    /// Every member gets its group's target, also a newer one and one that differs from a restored state.
    DowngradesUnasked,
    /// A step ignores the groups that its package plan affects.
    PlanIgnored,
    /// A step that has changed packages checks no other service.
    NeighboursUnchecked,
    /// A patch takes its first machine down before the others have their packages.
    TaskUnprepared,
    /// A patch whose plan has grown keeps its turn, although the gates have not seen the further services.
    GrownPlanGoesOn,
    /// The alert gate takes a missing answer for "no alerts".
    NoAnswerIsNoAlert,
    /// Commit point A does not wait for the turn's silence.
    DrainBeforeSilence,
    /// A patch or a run goes on after it has killed a service.
    TaskKillsIgnored,
    /// A patch or a run goes on after a finished machine has broken.
    FinishedMachinesUnwatched,
    /// A rollout succeeds while a lock has left an updated member down.
    OtherWorkIgnored,
    /// A run checks no service outside its scope.
    RunNeighboursUnchecked,
    /// A patch or a run uses only the budgets of the groups that it drains.
    UndrainedBudgetsIgnored,
    /// The commit points rely on the last reports of the other members.
    NoRechecks,
    /// The orders don't say that a service is drained, so only the agent's journal does.
    DrainsUnrecorded,
    /// A patch does not check the units that no group covers.
    UnitsUnchecked,
    /// A lost set or majority is no concern while the policy allows it.
    OutagesUnreported,
    /// Work that stands still is no concern.
    StandstillsUnreported,
    /// An answer counts, and a watch ends, whatever the heartbeat does.
    HeartbeatIgnored,
    /// A watch waits only for the silences of turns that take a member of its own group down.
    OtherGroupsSilencesIgnored,
    /// Our silences hide an alert only in the Alertmanagers that have them.
    WantedSilencesIgnored,
    /// An alert ends when its Alertmanager stops answering, and is new when it returns.
    AlertSourcesForgotten,
    /// An agent hears the peers' addresses only when its session opens.
    PeersOnlyInWelcome,
    /// A machine that can't prepare pauses a patch that keeps going.
    UnpreparedPauses,
    /// A turn of such a patch keeps its place although it makes no progress.
    SlowTurnKept,
    /// Such a patch waits for the download of every machine.
    DownloadsAwaited,
    /// Such a patch verifies a service that was unhealthy before.
    OldFaultIsDamage,
    /// An approval that one group awaits holds up every machine of such a patch.
    ApprovalHoldsAll,
    /// Such a patch is refused while another has one of its machines.
    OtherPatchRefuses,
    /// A planned stop of a finished member counts as a crash.
    PlannedStopIsCrash,
    /// A patch begins turns after its `--until`.
    UntilIgnored,
    /// The versions that have broken a machine are not recorded.
    SuspectsForgotten,
    /// A member may swap its hooks at any time.
    SwapsUngated,
    /// `finalize` runs although members lack the release.
    FinalizeUngated,
    /// A schedule begins again while its window is still open.
    OccurrenceRepeated,
    /// An automatic rollback that has not helped is followed by another, without end.
    RollbackLoop,
    /// A rollback that has succeeded frees the versions that it has taken back.
    RollbackFreesAll,
    /// A machine that is well again frees the versions that it no longer has.
    RetryFreesAll,
    /// A fallback makes all versions of its turn suspect.
    FallbackSuspectsAll,
}

#[cfg(debug_assertions)]
static PLANTED: std::sync::atomic::AtomicU8 = std::sync::atomic::AtomicU8::new(0);

/// Plants one fault in this process, or none.
#[cfg(debug_assertions)]
pub fn plant(fault: Option<Planted>) {
    PLANTED.store(fault.map_or(0, |fault| fault as u8), std::sync::atomic::Ordering::SeqCst);
}

/// Whether it is planted.
#[cfg(debug_assertions)]
#[must_use]
pub fn is_planted(fault: Planted) -> bool {
    PLANTED.load(std::sync::atomic::Ordering::Relaxed) == fault as u8
}

/// Always false in a release build.
#[cfg(not(debug_assertions))]
#[must_use]
pub const fn is_planted(_: Planted) -> bool {
    false
}

#[cfg(debug_assertions)]
static IS_LINTER_OFF: std::sync::atomic::AtomicBool = std::sync::atomic::AtomicBool::new(false);

/// Stops `apply` from linting the state in this process, so that a planted fault reaches the checkers outside.
#[cfg(debug_assertions)]
pub fn disable_linter() {
    IS_LINTER_OFF.store(true, std::sync::atomic::Ordering::SeqCst);
}

/// Whether `apply` lints the state after each entry. Only debug builds do.
pub(crate) fn is_linter_on() -> bool {
    #[cfg(debug_assertions)]
    if IS_LINTER_OFF.load(std::sync::atomic::Ordering::Relaxed) {
        return false;
    }
    cfg!(debug_assertions)
}
