//! Checks the generated tables in `docs/internals/state-machines.md`. `UPDATE_GOLDEN=1` rewrites them.

use std::fmt::Write as _;

use rollcall_rollout::{AlertWait, PatchWait, PauseCause, Phase, WaitingOn};
use strum::{IntoEnumIterator as _, VariantNames as _};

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

/// An operator must be able to look up every reason.
#[test]
fn troubleshooting_page_names_every_reason_and_cause() {
    let page = support::docs::read("troubleshooting.md");
    for name in WaitingOn::VARIANTS
        .iter()
        .filter(|name| !["alerts", "patch"].contains(name))
        .chain(PatchWait::VARIANTS)
        .chain(AlertWait::VARIANTS)
        .chain(PauseCause::VARIANTS)
    {
        assert!(page.contains(&format!("\n| `{name}` |")), "docs/troubleshooting.md has no row for {name}");
    }
}
