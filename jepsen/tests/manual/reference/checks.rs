//! The reference of the checks of `rollcall doctor`.

use super::comments::{Entry, Item};
use super::section;
use crate::tree;

const OF_STATE: &str = "coordinator/rollout/src/derived/doctor";
const OF_PEERS: &str = "coordinator/server/src/duties/doctor";

#[test]
fn checks_are_current() {
    let body = section("Groups, nodes and schedules", "", &of_state()) + &section("Peers", "", &of_peers());
    super::keep("checks", "Checks of doctor", &body);
}

/// A row of the table is `("name", module::function),`.
fn of_state() -> Vec<Entry> {
    let table = Item::find(&format!("{OF_STATE}/mod.rs"), "const CHECKS:");
    let entry = |(_, row): (usize, &str)| {
        let (name, path) = row.trim().trim_matches(['(', ')', ',', '"']).split_once("\", ").unwrap();
        let (module, function) = path.split_once("::").unwrap_or(("mod", path));
        let text = Item::find(&format!("{OF_STATE}/{module}.rs"), &format!("fn {function}(")).summary();
        Entry { name: name.to_owned(), text }
    };
    by_name(table.body().map(entry).collect())
}

/// A table lists functions that have the names of their checks. Any other function defines its checks in its comment.
fn of_peers() -> Vec<Entry> {
    let mut entries = Vec::new();
    for path in tree::files(OF_PEERS).iter().filter(|path| !path.ends_with("tests.rs")) {
        let source = tree::read(path);
        if source.contains("const CHECKS:") {
            entries.extend(Item::find(path, "const CHECKS:").member_names().into_iter().map(|name| {
                let text = Item::find(path, &format!("fn {name}(")).summary();
                Entry { name, text }
            }));
            continue;
        }
        let functions = source.lines().filter(|line| line.contains("fn "));
        entries.extend(functions.flat_map(|line| Item::find(path, line).definitions()));
        let findings = source.split("check: \"").skip(1).filter_map(|rest| rest.split('"').next());
        let calls = source.split("finding(Severity::").skip(1).filter_map(|rest| rest.split('"').nth(1));
        for name in findings.chain(calls) {
            assert!(entries.iter().any(|entry| entry.name == name), "{path}: no comment defines `{name}`");
        }
    }
    by_name(entries)
}

fn by_name(mut entries: Vec<Entry>) -> Vec<Entry> {
    entries.sort_by(|left, right| left.name.cmp(&right.name));
    entries
}
