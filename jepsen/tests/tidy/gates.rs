//! Counts the feature gates. One in the rules stays for as long as an old log may be replayed, so each new one is a decision.
//! `docs/internals/formats.md` says when a change needs one.

use std::collections::BTreeMap;
use std::path::Path;

use crate::{source_files, text_of};

/// The gates of the product's code by folder. A file counts for the first row that has it, and no other file has any.
const GATES: [(&str, usize); 9] = [
    ("coordinator/rollout/src/apply", 132),
    ("coordinator/rollout/src/legacy", 19),
    ("coordinator/rollout/src/model", 17),
    ("coordinator/rollout/src/rules", 145),
    // A snapshot has the encoding of its level.
    ("coordinator/server/src/consensus/storage", 2),
    // These say what is unknown, because the stored report of an old agent or the history of an old level lacks it. Two
    // say which guards new work gets. Three keep a run's masked arguments, and mail's new settings and records, from a peer
    // that can't read them. One does so for a missing kernel, and one for the offers of an installation. One keeps a refresh,
    // a CVE and named packages from peers and agents that would ignore them.
    ("coordinator/server/src", 12),
    // Beside a peer of the previous release, the CLI and `doctor` turn no rollback on, and the CLI names no CA for mail.
    // It also asks for no refresh, no CVE and no patch of named packages.
    ("coordinator/cli/src", 7),
    // A plan says that an older agent leaves a release readable.
    ("coordinator/rollout/src/derived", 2),
    // A peer of the previous release can't read the report of a machine's losses or differences, that it lacks systemd,
    // what starts a service, or the trial of a kernel.
    ("node/agent/src", 5),
];

fn is_test(file: &Path) -> bool {
    file.iter().any(|part| part.to_string_lossy().contains("test"))
}

/// The places that name a feature, outside comments and unit tests.
fn gates_in(source: &str) -> usize {
    let product = source.lines().take_while(|line| !line.starts_with("mod tests {"));
    product.filter(|line| !line.trim_start().starts_with("//")).map(|line| line.matches("Feature::").count()).sum()
}

#[test]
fn feature_gates_are_counted() {
    let mut found = BTreeMap::<String, usize>::new();
    for file in source_files(&["rs"]).into_iter().filter(|file| !is_test(file)) {
        let folder = GATES.iter().map(|(folder, _)| Path::new(folder)).find(|folder| file.starts_with(folder));
        *found.entry(folder.unwrap_or(&file).display().to_string()).or_default() += gates_in(&text_of(&file));
    }
    found.retain(|_, count| *count > 0);
    let expected = GATES.map(|(folder, count)| (folder.to_owned(), count)).into();
    assert_eq!(found, expected, "read \"Feature gates\" in docs/internals/formats.md before you change the table");
}
