//! Reads a service's facts from the `status` lines of its health check and from its release.

use std::fs;

use rollcall_ident::mask_secrets;
use rollcall_steps::{Hook, ServiceFacts};

use crate::host::process::Exit;
use crate::tools::hooks::HookEnd;
use crate::tools::releases::Release;

/// BOUND: the length of a fact, which appears in reports and table cells.
const FACT_CHARS: usize = 200;

/// The facts that the hooks know. The driver adds the dependents.
pub(super) fn read_facts(check: Option<&HookEnd>, release: &Release) -> ServiceFacts {
    let status = |key| check.and_then(|end| end.output.status(key));
    let text = |key| status(key).unwrap_or_default().chars().take(FACT_CHARS).collect();
    let message = |key| mask_secrets(status(key).unwrap_or_default()).chars().take(FACT_CHARS).collect();
    // Borrowed hooks describe a release that is not installed yet.
    let is_own = !release.ident.is_placeholder();
    ServiceFacts {
        version: text("version"),
        drift: if is_own { message("drift") } else { String::new() },
        sole_primary_of: text("sole_primary_of"),
        voters: read_voters(check, release),
        pack_revision: pack_revision(release).filter(|_| is_own),
        is_one_way: is_own && !release.manifest.rollback,
        cannot_drain: message("cannot_drain"),
        has_borrowed_hooks: release.has_borrowed_hooks(),
        pack: release.pack().filter(|_| is_own).map(|origin| origin.pack).unwrap_or_default(),
        // A check that passes has nothing left to wait for.
        progress: if check.is_some_and(|end| end.exit == Exit::Code(0)) { String::new() } else { message("progress") },
        outage: message("outage"),
        cannot_serve: message("cannot_serve"),
        forgets: message("forgets"),
        degraded: message("degraded"),
        can_finalize: is_own && release.hook(Hook::Finalize).is_some(),
        switches_in_place: release.switches_in_place(),
        ..ServiceFacts::default()
    }
}

/// The voters that a hook of the release has reported, or else what its manifest says.
pub(in crate::service) fn read_voters(hook: Option<&HookEnd>, release: &Release) -> Option<u32> {
    // An unreadable number must not switch the rule off.
    let reported = hook.and_then(|end| end.output.status("voters")).map(|voters| voters.parse().unwrap_or(1));
    reported.or(release.manifest.needs_majority.map(u32::from))
}

/// The packs of version 0.2 have no file with their revision.
fn pack_revision(release: &Release) -> Option<u32> {
    let common = release.path.join("common");
    let is_pack = common.join("pack.sh").is_file() && release.path.join("settings.sh").is_file();
    is_pack.then(|| fs::read_to_string(common.join("revision")).ok().and_then(|it| it.trim().parse().ok()).unwrap_or(1))
}
