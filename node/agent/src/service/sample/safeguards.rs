//! Finds out whether a release drains its service, and what its check proves.
//!
//! It reads the release's files, because the hooks of earlier releases report neither.

use rollcall_ident::{Safeguards, Verification};
use rollcall_release::recipes::{GENERIC, Recipe};
use rollcall_steps::Hook;

use crate::tools::releases::Release;

/// The packs whose check wants only a process, unless a setting asks for more.
const CHECKED_BY_SETTINGS: [&str; 3] = [GENERIC, "haproxy", "nginx"];

/// The packs whose `drain` only checks or prepares the server. It moves neither clients nor a role.
const WITHOUT_HANDOVER: [&str; 4] = ["galera", "mariadb", "postgresql", "redis"];

/// Whether the release has a drain, or a check that was written for its service. An author's own code counts as one.
pub(crate) fn has_own_guard(release: &Release) -> bool {
    let is_guard = |found: Safeguards| found.drains || found.verification == Verification::Service;
    read_safeguards(release, false).map_or(!release.ident.is_placeholder(), is_guard)
}

/// `None` if the files don't tell. `has_sites` says that the turn has sites to ask.
pub(super) fn read_safeguards(release: &Release, has_sites: bool) -> Option<Safeguards> {
    // Its turn may borrow hooks.
    if release.ident.is_placeholder() && !release.has_borrowed_hooks() {
        return None;
    }
    let has_drain_hook = release.hook(Hook::Drain).is_some();
    let read_recipe = || Recipe::read(&release.path, "").ok();
    // A release from before version 0.4 names its pack only in its README.
    let pack = release.pack().map(|origin| origin.pack).or_else(|| Some(read_recipe()?.pack().label()));
    let pack = pack.unwrap_or_default();
    let drains = has_drain_hook && !WITHOUT_HANDOVER.contains(&pack.as_str());
    let has_check = release.hook(Hook::HealthCheck).is_some();
    if !CHECKED_BY_SETTINGS.contains(&pack.as_str()) {
        let verification = if has_check { Verification::Service } else { Verification::Process };
        return Some(Safeguards { drains, verification });
    }
    let settings = read_recipe()?.settings;
    // The author's own code may change any setting.
    if !has_check || !settings.shell.is_empty() || release.path.join("local.sh").exists() {
        return None;
    }
    let is_set = |key| !settings.get(key).trim().is_empty();
    let verification = if is_set("check_command") || is_set("check_url") {
        Verification::Service
    } else if has_sites {
        Verification::Sites
    } else if is_set("check_port") {
        Verification::Connection
    } else if is_set("listen_port") {
        Verification::Listening
    } else {
        Verification::Process
    };
    Some(Safeguards { drains: drains && (pack != GENERIC || is_set("drain_command")), verification })
}
