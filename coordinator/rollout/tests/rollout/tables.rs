//! Checks the generated tables in `docs/internals/state-machines.md`. `UPDATE_GOLDEN=1` rewrites them.

use std::fmt::Write as _;

use rollcall_rollout::Phase;
use strum::IntoEnumIterator as _;

use crate::support;

#[test]
fn documented_phases_match_the_code() {
    support::docs::keep("internals/state-machines.md", "phases", &phase_table());
}

fn phase_table() -> String {
    let mut table = "| from | may become | holds the token |\n| --- | --- | --- |\n".to_owned();
    for phase in Phase::iter() {
        let next: Vec<String> =
            Phase::iter().filter(|next| phase.may_become(*next)).map(|next| next.to_string()).collect();
        let next = if next.is_empty() { "–".to_owned() } else { next.join(", ") };
        let token = if phase.holds_token() { "yes" } else { "no" };
        writeln!(table, "| {phase} | {next} | {token} |").expect("writing to a string cannot fail");
    }
    table
}
