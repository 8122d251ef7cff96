//! Tests that the model check detects planted faults.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{PoisonError, RwLockWriteGuard};

use rollcall_rollout::{Planted, PolicyPatch, disable_linter, plant};
use strum::IntoEnumIterator as _;

use crate::PLANTING;
use crate::model_check::Cluster;
use crate::model_check::search::{
    Bounds, DEGRADED, DEGRADED_LOCKS, DEGRADED_VOTERS, DEPENDENTS, DOMAINS, LOCKS, ONE_COMMAND, ONE_FAULT, OUT, REBOOT,
    REPAIR, SETS, UNCOVERED, VOTERS, exhaust,
};
use crate::support::group;
use crate::support::shared_machines::{self, REBOOTS, etcd};

/// Faults outside the model. `docs/internals/testing.md` names the tests that detect them.
const NOT_OF_THE_MODEL: [Planted; 45] = [
    Planted::PeersOnlyInWelcome,
    Planted::RequestsForgotten,
    Planted::EpochReused,
    Planted::AckBeforeSync,
    Planted::TailNotSynced,
    Planted::StaleRead,
    Planted::RoleUnchecked,
    Planted::RetryBeforeReplicas,
    Planted::DowngradesUnasked,
    Planted::PlanIgnored,
    Planted::NeighboursUnchecked,
    Planted::TaskUnprepared,
    Planted::GrownPlanGoesOn,
    Planted::NoAnswerIsNoAlert,
    Planted::DrainBeforeSilence,
    Planted::HeartbeatIgnored,
    Planted::OtherGroupsSilencesIgnored,
    Planted::WantedSilencesIgnored,
    Planted::AlertSourcesForgotten,
    Planted::TaskKillsIgnored,
    Planted::FinishedMachinesUnwatched,
    Planted::OtherWorkIgnored,
    Planted::RunNeighboursUnchecked,
    Planted::UndrainedBudgetsIgnored,
    Planted::NoRechecks,
    Planted::DrainsUnrecorded,
    Planted::UnitsUnchecked,
    Planted::OutagesUnreported,
    Planted::StandstillsUnreported,
    Planted::UnpreparedPauses,
    Planted::SlowTurnKept,
    Planted::DownloadsAwaited,
    Planted::OldFaultIsDamage,
    Planted::ApprovalHoldsAll,
    Planted::OtherPatchRefuses,
    Planted::PlannedStopIsCrash,
    Planted::UntilIgnored,
    Planted::SuspectsForgotten,
    Planted::SwapsUngated,
    Planted::FinalizeUngated,
    Planted::OccurrenceRepeated,
    Planted::RollbackLoop,
    Planted::RollbackFreesAll,
    Planted::RetryFreesAll,
    Planted::FallbackSuspectsAll,
];

/// Each fault of the model, the bounds that `main.rs` exhausts without it, and the rule that it breaks.
const OF_THE_MODEL: [(Planted, Bounds, &str); 28] = [
    (Planted::NoBudget, ONE_FAULT, "is unhealthy"),
    (Planted::NoCommitPoint, ONE_FAULT, "is unhealthy"),
    (Planted::NoFence, ONE_FAULT, "with a stale fence was accepted"),
    (Planted::DepartedLosesToken, ONE_FAULT, "lost its token to a timeout"),
    (Planted::SoakGoesOn, ONE_FAULT, "continues after a bad sample"),
    (Planted::PauseForgotten, ONE_COMMAND, "resumed without a command"),
    (Planted::HoldIgnored, ONE_COMMAND, "got a token while it is held"),
    (Planted::UnknownIsHealthy, ONE_FAULT, "is unhealthy"),
    (Planted::GrantUnchecked, ONE_FAULT, "max_parallel is 1"),
    (Planted::SilenceCounts, ONE_FAULT, "succeeded, and is critical"),
    (Planted::RebootUnasked, REBOOT, "reboots outside the budget of etcd.main"),
    (Planted::UnhealthyIsFree, REPAIR, "are down at once"),
    (Planted::UncoveredIsFree, UNCOVERED, "have no budget and don't take turns"),
    (Planted::VetoIgnored, REBOOT, "goes down without the consent of etcd.main"),
    (Planted::PassiveSoakSkipped, REBOOT, "before the end of its own soak"),
    (Planted::DrainedIsFree, REBOOT, "is drained and uses no budget"),
    (Planted::CommandNotAwaited, LOCKS, "ends while its command runs"),
    (Planted::PendingRebootIgnored, REBOOT, "ends while its reboot is pending"),
    (Planted::TurnNotYielded, LOCKS, "keeps its turn while"),
    (Planted::NoTakeOver, REPAIR, "waits behind its own stuck turn"),
    (Planted::MajorityIgnored, VOTERS, "are down at once"),
    (Planted::DependentsUnasked, DEPENDENTS, "goes down without the consent of etcd.main"),
    (Planted::SetsIgnored, SETS, "is down in its set"),
    (Planted::DomainsIgnored, DOMAINS, "is down in another domain"),
    (Planted::OutMajorityIgnored, OUT, "no majority stays up"),
    (Planted::UnhealthyCountsOnlyTurns, DEGRADED, "is down and not out"),
    (Planted::UnhealthyCountsOnlyTurns, DEGRADED_LOCKS, "is unhealthy"),
    (Planted::UnhealthyCountsOnlyTurns, DEGRADED_VOTERS, "is unhealthy"),
];

/// The right to plant faults. Dropping it removes the fault, also when a test fails.
struct Turn {
    _alone: RwLockWriteGuard<'static, ()>,
}

impl Drop for Turn {
    fn drop(&mut self) {
        plant(None);
    }
}

fn take_turn() -> Turn {
    let turn = Turn { _alone: PLANTING.write().unwrap_or_else(PoisonError::into_inner) };
    // An assertion in `apply` would hide whether the model's own rules notice the fault.
    disable_linter();
    turn
}

#[test]
fn each_planted_fault_is_found_by_the_rule_that_it_breaks() {
    let _turn = take_turn();
    for fault in Planted::iter().filter(|fault| !NOT_OF_THE_MODEL.contains(fault)) {
        assert!(OF_THE_MODEL.iter().any(|row| row.0 == fault), "{fault} is in no list");
    }
    for (fault, bounds, rule) in OF_THE_MODEL {
        plant(None);
        let model = Cluster { has_only_own_rules: true, ..Cluster::new(bounds) };
        plant(Some(fault));
        let found = exhaust(model).expect_err(&format!("{fault} breaks no rule"));
        println!("{fault}: {} after {:?}", found.rule, found.path);
        assert!(found.rule.contains(rule), "{fault} must break {rule:?}");
    }
}

#[test]
fn unapproved_reboot_is_detected() {
    let _turn = take_turn();
    let update_both = || {
        let mut world = shared_machines::world([PolicyPatch::default(), PolicyPatch::default()]);
        for group in [group(), etcd()] {
            world.within(&group, |world| world.start(REBOOTS)).outcome.unwrap();
        }
        shared_machines::finish(&mut world);
    };
    update_both();
    plant(Some(Planted::RebootUnasked));
    let found = catch_unwind(AssertUnwindSafe(update_both));
    plant(None);
    let violation = found.expect_err("the check missed two services of a group that were down at once");
    let violation = violation.downcast_ref::<String>().unwrap();
    assert!(violation.contains("are down at once"), "{violation}");
}
