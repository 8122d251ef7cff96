//! Takes back what only a tool may change: diversions, overridden modes, alternatives and caches.
//!
//! A tool that fails stops no rollback. The comparison afterwards names what it has left different.

use std::collections::BTreeSet;
use std::path::Path;

use super::claims::Claims;
use super::scan::Disk;
use super::state::{
    ALTERNATIVE_LINKS, ALTERNATIVE_RECORDS, CACHES, DIVERSIONS, Kind, STAT_OVERRIDES, Tree, differing_paths, is_within,
};
use crate::patch::without_architecture;
use crate::store::text_of;
use crate::tool::{find_program, run, tool};

/// ucf's checksums of the files that it has installed.
const UCF_CHECKSUMS: &str = "/var/lib/ucf/hashfile";

fn call(program: &str, arguments: &[&str]) {
    if let Some(found) = find_program(program) {
        let _ = run(&mut tool(&found.to_string_lossy(), arguments));
    }
}

impl Disk {
    /// Empty for a missing file. `None` if the record lacks its content.
    fn recorded_text(&self, tree: &Tree, path: &str) -> Option<String> {
        let bytes = tree.get(path).map_or(Some(Vec::new()), |state| self.content_of(state))?;
        Some(String::from_utf8_lossy(&bytes).into_owned())
    }

    fn present_text(&self, path: &str) -> String {
        text_of(self.on_machine(path)).unwrap_or_default()
    }

    /// Gives these packages the diversions that they have in `wanted`. A package's own file must be gone before its
    /// diversion goes.
    pub(super) fn restore_diversions(&self, wanted: &Tree, packages: &[String], may_remove: bool) {
        let Some(wanted) = self.recorded_text(wanted, DIVERSIONS) else { return };
        let present = self.present_text(DIVERSIONS);
        let is_theirs = |[_, _, owner]: &[&str; 3]| packages.iter().any(|name| without_architecture(name) == *owner);
        let [wanted, present] = [&wanted, &present].map(|text| {
            let lines: Vec<&str> = text.lines().collect();
            BTreeSet::from_iter(lines.as_chunks().0.iter().copied().filter(is_theirs))
        });
        let removed = present.difference(&wanted).filter(|_| may_remove).map(|diversion| ("--remove", diversion));
        for (verb, [from, to, owner]) in removed.chain(wanted.difference(&present).map(|it| ("--add", it))) {
            call("dpkg-divert", &["--quiet", "--package", owner, "--rename", "--divert", to, verb, from]);
        }
    }

    /// An override would give the file its mode again in the next update. Each line has an owner, a group, a mode and a path.
    pub(super) fn restore_stat_overrides(&self, earlier: &Tree, claims: &Claims<'_>) {
        let Some(wanted) = self.recorded_text(earlier, STAT_OVERRIDES) else { return };
        let present = self.present_text(STAT_OVERRIDES);
        let [wanted, present] = [&wanted, &present].map(|text| {
            let overrides =
                text.lines().filter_map(|line| <[&str; 4]>::try_from(Vec::from_iter(line.splitn(4, ' '))).ok());
            BTreeSet::from_iter(overrides.filter(|[.., path]| claims.is_going(path, &[])))
        });
        present.difference(&wanted).for_each(|[.., path]| call("dpkg-statoverride", &["--remove", path]));
        for [owner, group, mode, path] in wanted.difference(&present) {
            call("dpkg-statoverride", &["--add", owner, group, mode, path]);
        }
    }

    /// Makes each alternative lead where it did, if it led or leads to a file of the packages that go back.
    pub(super) fn restore_alternatives(&self, earlier: &Tree, now: &Tree, claims: &Claims<'_>) {
        for link in differing_paths(earlier, now).into_iter().filter(|path| is_within(path, ALTERNATIVE_LINKS)) {
            let name = link.rsplit('/').next().unwrap_or_default();
            // The links that follow another one have no record.
            let record =
                ALTERNATIVE_RECORDS.map(|it| format!("{it}/{name}")).into_iter().find(|it| now.contains_key(it));
            let Some(before) = record.and_then(|record| self.recorded_text(earlier, &record)) else { continue };
            let [old, new] = [earlier, now].map(|tree| match tree.get(link).map(|state| &state.kind) {
                Some(Kind::Link(target)) => Some(target.as_str()),
                _ => None,
            });
            if !old.into_iter().chain(new).any(|target| claims.going.owns(target)) {
                continue;
            }
            if let Some(added) = new.filter(|target| !before.lines().any(|line| line == *target)) {
                call("update-alternatives", &["--remove", name, added]);
            }
            match (before.lines().next(), old) {
                (Some("manual"), Some(chosen)) => call("update-alternatives", &["--set", name, chosen]),
                (Some(_), _) => call("update-alternatives", &["--auto", name]),
                (None, _) => {}
            }
        }
    }

    /// Makes the caches anew whose inputs are among the `restored` paths.
    pub(super) fn regenerate_caches(&self, restored: &BTreeSet<&String>) {
        let outdated = CACHES.iter().filter(|cache| restored.iter().any(|path| path.starts_with(cache.inputs)));
        // These tools know no other root.
        for cache in outdated.filter(|cache| self.is_whole_machine() && Path::new(cache.path).exists()) {
            call(cache.command[0], &cache.command[1..]);
        }
    }

    /// ucf would take a missing file for one that a person has deleted, and no later version would install it.
    pub(super) fn forget_in_ucf<'a>(&self, removed: impl Iterator<Item = &'a String>) {
        let known = if self.is_whole_machine() { self.present_text(UCF_CHECKSUMS) } else { String::new() };
        for path in
            removed.filter(|path| known.lines().any(|line| line.split_once("  ").is_some_and(|it| it.1 == *path)))
        {
            call("ucf", &["--purge", path]);
        }
    }
}
