//! `node in` for an agent before 0.5, which undrains only what its own journal knows as drained.

use super::Fleet;

const DRAIN: &str = "upgrade a b c d; version-0.4 a; run; task drain a; settle; ? drained => a - - -";
const ALL_BACK: &str = "? drained => - - - -; ? open => - - - -; ? concerns => []";

/// The agent of `a` has lost its journal, and an operator has brought the node in.
pub fn with_unknown_undrain() -> Fleet {
    let mut fleet = Fleet::new();
    fleet.expect(DRAIN);
    fleet.expect("loses-journal a; connect a; run; node-in a; settle; ? drained => a - - -; ? open => a - - -");
    fleet
}

#[test]
fn agent_that_knows_its_drain_needs_no_person() {
    Fleet::new().expect(&format!("{DRAIN}; connect a; node-in a; settle; {ALL_BACK}"));
}

#[test]
fn member_uses_the_budget_until_a_person_confirms_it() {
    with_unknown_undrain().expect(
        "? concerns => error drain_mismatch; ? concern => may still be drained; ? explain a => undrain_unknown
         ? explain a => rollcall token revoke a --force
         task drain b; run; ? drained => a - - -
         revoke a --force; run; ? concerns => not drain_mismatch; ? drained => a b - -",
    );
}

#[test]
fn second_drain_and_a_restart_run_the_hook() {
    with_unknown_undrain().expect(&format!("task drain a; settle; node-in a; settle; {ALL_BACK}"));
    with_unknown_undrain().expect(&format!("rollout restart; settle; ? rollout => restart succeeded; {ALL_BACK}"));
}

#[test]
fn journal_that_is_lost_during_the_soak_proves_nothing() {
    Fleet::new().expect(&format!(
        "{DRAIN}; node-in a; run; ? drained => a - - -; connect a; loses-journal a; settle; ? concerns => drain_mismatch"
    ));
}

#[test]
fn level_8_takes_the_agents_word() {
    Fleet::at_level(8).expect(&format!(
        "{DRAIN}; loses-journal a; connect a; node-in a; settle; ? drained => a - - -; ? open => - - - -"
    ));
}
