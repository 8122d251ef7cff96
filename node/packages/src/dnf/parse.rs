//! Reads the output of dnf and rpm. Lines that a parser does not know have no effect.

use std::collections::BTreeMap;

use crate::manager::{Installed, Package};
use crate::plan::Pin;

/// One build of a package.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Build {
    pub pin: Pin,
    pub epoch: u32,
    /// The repository that has it.
    pub repository: String,
}

/// The table that dnf prints before it asks.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Transaction {
    pub installs: Vec<Pin>,
    pub removals: Vec<String>,
    /// The installed packages that new ones replace.
    pub replaced: Vec<String>,
}

/// What `dnf check-update` lists.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Updates {
    pub candidates: Vec<Build>,
    /// The successor of each obsolete package.
    pub successors: BTreeMap<String, Pin>,
}

/// A package's name, with its architecture only if that is foreign.
pub(super) fn short_name(name: &str, architecture: &str, native: &str) -> String {
    if [native, "noarch", "(none)"].contains(&super::architecture::without_level(architecture)) {
        name.to_owned()
    } else {
        format!("{name}.{architecture}")
    }
}

fn build(name: &str, architecture: &str, version: &str, repository: &str, native: &str) -> Option<Build> {
    let (epoch, version) = version.split_once(':').unwrap_or(("0", version));
    let pin = Pin::new(&short_name(name, architecture, native), version);
    let is_version = version.starts_with(|first: char| first.is_ascii_alphanumeric()) && version.contains('-');
    is_version.then_some(Build { pin, epoch: epoch.parse().ok()?, repository: repository.to_owned() })
}

/// Reads lines of `NAME ARCHITECTURE VERSION-RELEASE SOURCE`. Two versions of a package are those of an interrupted
/// upgrade, or are kernels.
pub(super) fn installed(table: &str, native: &str) -> Installed {
    let mut lines: Vec<&str> = table.lines().collect();
    lines.sort_unstable();
    let mut packages = BTreeMap::new();
    for line in lines {
        let [name, architecture, version, source] = line.split(' ').collect::<Vec<_>>()[..] else { continue };
        // rpm lists each trusted key as a package, and a download may add one.
        if name == "gpg-pubkey" {
            continue;
        }
        let name = short_name(name, architecture, native);
        let package = Package {
            version: version.to_owned(),
            architecture: architecture.to_owned(),
            source: source.to_owned(),
            is_complete: !packages.contains_key(&name),
            is_held: false,
        };
        packages.insert(name, package);
    }
    Installed(packages)
}

/// Reads lines of `found NAME ARCHITECTURE EPOCH:VERSION-RELEASE REPOSITORY`.
pub(super) fn builds(output: &str, native: &str) -> Vec<Build> {
    let found = |line: &str| match line.split(' ').collect::<Vec<_>>()[..] {
        ["found", name, architecture, version, repository] if architecture != "src" => {
            build(name, architecture, version, repository, native)
        }
        _ => None,
    };
    output.lines().filter_map(found).collect()
}

/// Reads `NAME-[EPOCH:]VERSION-RELEASE.ARCHITECTURE`.
pub(super) fn build_named(word: &str, native: &str) -> Option<Build> {
    let (rest, architecture) = word.rsplit_once('.')?;
    let (name, version) = rest.split_at(rest.rmatch_indices('-').nth(1)?.0);
    build(name, architecture, &version[1..], "", native)
}

/// The builds that the security advisories in `dnf updateinfo list` name.
pub(super) fn security_fixes(output: &str, native: &str) -> Vec<Build> {
    let fix = |line: &str| {
        let mut words = line.split_whitespace().skip(1);
        words.next().filter(|kind| *kind == "security" || kind.ends_with("/Sec."))?;
        words.find_map(|word| build_named(word, native))
    };
    output.lines().filter_map(fix).collect()
}

/// The rows of a table, each with the indentation of its first line. dnf breaks a row after a long value.
fn rows(text: &str, columns: usize) -> Vec<(usize, Vec<&str>)> {
    let mut rows: Vec<(usize, Vec<&str>)> = Vec::new();
    for line in text.lines() {
        let indentation = line.len() - line.trim_start().len();
        let is_open = |(_, words): &&mut (usize, Vec<&str>)| {
            let is_title = words.last().is_none_or(|word| word.ends_with(':')) || words.first() == Some(&"Obsoleting");
            words.len() < columns && !is_title && words.first() != Some(&"replacing") && indentation > 1
        };
        match rows.last_mut().filter(is_open) {
            Some((_, words)) => words.extend(line.split_whitespace()),
            None => rows.push((indentation, line.split_whitespace().collect())),
        }
    }
    rows
}

pub(super) fn transaction(output: &str, native: &str) -> Transaction {
    let mut transaction = Transaction::default();
    let mut section = "";
    for (indentation, words) in rows(output.split("Transaction Summary").next().unwrap_or_default(), 5) {
        match (section, &words[..]) {
            (_, [first, ..]) if indentation == 0 => section = first.trim_end_matches(':'),
            // dnf 4 writes NAME.ARCHITECTURE, and dnf 5 has a column for each.
            (_, ["replacing", package, _]) => {
                let (name, architecture) = package.rsplit_once('.').unwrap_or((package, native));
                transaction.replaced.push(short_name(name, architecture, native));
            }
            (_, ["replacing", name, architecture, ..]) => {
                transaction.replaced.push(short_name(name, architecture, native))
            }
            ("Installing" | "Upgrading" | "Downgrading" | "Reinstalling", [name, architecture, version, ..]) => {
                transaction.installs.extend(build(name, architecture, version, "", native).map(|build| build.pin));
            }
            ("Removing", [name, architecture, _, _, ..]) => {
                transaction.removals.push(short_name(name, architecture, native))
            }
            _ => {}
        }
    }
    transaction
}

/// Reads rows of `NAME.ARCHITECTURE VERSION REPOSITORY`. Below `Obsoleting`, the replaced packages are indented.
pub(super) fn updates(output: &str, native: &str) -> Updates {
    let mut updates = Updates::default();
    let mut is_obsoleting = false;
    let mut successor = None;
    for (indentation, words) in rows(output, 3) {
        is_obsoleting |= words.first() == Some(&"Obsoleting");
        let [package, version, repository] = words[..] else { continue };
        let parts = package.rsplit_once('.');
        let Some(build) = parts.and_then(|(name, architecture)| build(name, architecture, version, repository, native))
        else {
            continue;
        };
        match (is_obsoleting, indentation) {
            (false, _) => updates.candidates.push(build),
            (true, 0) => successor = Some(build.pin),
            (true, _) => updates.successors.extend(successor.clone().map(|successor| (build.pin.name, successor))),
        }
    }
    updates
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const NAME: &str = "[a-z][a-z0-9+._-]{1,40}";
    const VERSION: &str = "[0-9][a-z0-9.~^]{0,8}-[0-9][a-z0-9._]{0,8}";

    fn pins() -> impl Strategy<Value = Vec<Pin>> {
        prop::collection::vec((NAME, VERSION).prop_map(|(name, version)| Pin { name, version }), 0..4)
    }

    /// Breaks the line after a long name, as dnf does.
    fn cell(name: &str) -> String {
        if name.len() > 20 { format!("{name}\n{:21}", "") } else { format!("{name:20}") }
    }

    proptest! {
        #[test]
        fn a_table_gives_its_transaction(new in pins(), gone in pins(), skipped in pins(), old in NAME, epoch in "([1-9]:)?") {
            let section = |title: &str, pins: &[Pin]| {
                let row = |pin: &Pin| format!(" {} x86_64  {epoch}{}  appstream  5.9 k\n", cell(&pin.name), pin.version);
                format!("{title}:\n{}", String::from_iter(pins.iter().map(row)))
            };
            let output = format!(
                "Dependencies resolved.\n=====\n Package  Architecture  Version  Repository  Size\n=====\n{}     replacing  \
                 {old}.i686 1-1\n{}{}\nTransaction Summary\n=====\nInstall  1 Package\nOperation aborted.\n",
                section("Installing dependencies", &new),
                section("Removing dependent packages", &gone),
                section("Skipping packages with conflicts", &skipped),
            );
            let removals = gone.into_iter().map(|pin| pin.name).collect();
            let expected = Transaction { installs: new, removals, replaced: vec![format!("{old}.i686")] };
            prop_assert_eq!(transaction(&output, "x86_64"), expected);
        }

        #[test]
        fn updates_and_obsoletes_are_told_apart(newer in pins(), successor in (NAME, VERSION), old in NAME) {
            let row = |name: &str, version: &str| format!("{} {version}  updates\n", cell(&format!("{name}.noarch")));
            let listed: String = newer.iter().map(|pin| row(&pin.name, &pin.version)).collect();
            let output = format!("\n{listed}Obsoleting Packages\n{}    {}", row(&successor.0, &successor.1), row(&old, "1-1"));
            let found = updates(&output, "x86_64");
            prop_assert_eq!(found.candidates.into_iter().map(|build| build.pin).collect::<Vec<_>>(), newer);
            prop_assert_eq!(found.successors, BTreeMap::from([(old, Pin::new(&successor.0, &successor.1))]));
        }

        #[test]
        fn only_security_advisories_name_fixes(fixed in pins(), others in pins(), kind in "Important/Sec\\.|security  Low", epoch in "([1-9]:)?") {
            let row = |kind: &str, pin: &Pin| format!("RHSA-2026:1.2 {kind}  {}-{epoch}{}.x86_64\n", pin.name, pin.version);
            let output: String = fixed.iter().map(|pin| row(&kind, pin)).chain(others.iter().map(|pin| row("bugfix", pin))).collect();
            prop_assert_eq!(security_fixes(&output, "x86_64").into_iter().map(|build| build.pin).collect::<Vec<_>>(), fixed);
        }

        #[test]
        fn a_package_in_two_versions_is_unfinished(name in NAME, versions in prop::collection::btree_set(VERSION, 1..3)) {
            let table: String = versions.iter().map(|version| format!("{name} noarch {version} source.rpm\n")).collect();
            prop_assert_eq!(installed(&table, "x86_64").0[&name].is_complete, versions.len() == 1);
        }

        #[test]
        fn no_output_makes_a_parser_panic(output in "((Installing:\n| replacing |found |id security |Obsoleting| )?\\PC{0,30}\n){0,8}") {
            transaction(&output, "x86_64");
            updates(&output, "x86_64");
            builds(&output, "x86_64");
            security_fixes(&output, "x86_64");
            installed(&output, "x86_64");
        }
    }
}
