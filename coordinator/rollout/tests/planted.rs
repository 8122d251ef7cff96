//! Tests that the model check detects planted faults.

// Release builds have no planted faults.
#![cfg(debug_assertions)]
#![allow(clippy::unwrap_used, reason = "a test that can't go on panics")]

mod model_check;
mod support;

use std::panic::{AssertUnwindSafe, catch_unwind};

use model_check::{Bounds, Cluster};
use rollcall_rollout::{Planted, PolicyPatch, plant};
use stateright::{Checker as _, Model as _};
use strum::IntoEnumIterator as _;
use support::group;
use support::shared_machines::{self, REBOOTS, etcd};

/// Faults outside the model. `docs/internals/testing.md` names the tests that detect them.
const NOT_OF_THE_MODEL: [Planted; 7] = [
    Planted::RequestsForgotten,
    Planted::EpochReused,
    Planted::AckBeforeSync,
    Planted::TailNotSynced,
    Planted::StaleRead,
    Planted::RebootUnasked,
    Planted::RoleUnchecked,
];

#[test]
fn each_planted_fault_is_found() {
    for fault in Planted::iter().filter(|fault| !NOT_OF_THE_MODEL.contains(fault)) {
        let bounds = match fault {
            Planted::HoldIgnored | Planted::PauseForgotten => {
                Bounds { commands: 1, faults: 0, liveness_every: u64::MAX }
            }
            _ => Bounds { commands: 0, faults: 1, liveness_every: u64::MAX },
        };
        let model = Cluster::new(bounds, PolicyPatch::default());
        plant(Some(fault));
        let check = || model.checker().threads(2).target_state_count(400_000).spawn_bfs().join();
        let Ok(checker) = catch_unwind(AssertUnwindSafe(check)) else {
            plant(None);
            println!("{fault}: an assertion in `apply`");
            continue;
        };
        // `discoveries` replays the path, so the fault must still be planted.
        let found = checker.discoveries().remove("nothing is wrong");
        let path = found.unwrap_or_else(|| panic!("{fault} wasn't found in {} states", checker.unique_state_count()));
        let violation = path.last_state().violation.clone().unwrap();
        println!("{fault}: {violation} after {:?}", path.into_actions());
        plant(None);
    }
}

#[test]
fn unapproved_reboot_is_detected() {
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
