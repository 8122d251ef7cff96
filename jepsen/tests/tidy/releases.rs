//! Each released version has its recorded folders and logs, and the latest its API.
//!
//! "How to release" in CONTRIBUTING.md has the steps.

use std::path::Path;

use crate::{root, text_of};

const TABLE: &str = "scripts/releases.txt";

struct Release {
    version: String,
    level: u32,
}

fn releases() -> Vec<Release> {
    let parse = |row: &str| {
        let [version, _commit, level] = row.split(' ').collect::<Vec<_>>()[..] else {
            panic!("{TABLE} has a bad row: {row}")
        };
        Release { version: version.to_owned(), level: level.parse().expect("a level") }
    };
    text_of(Path::new(TABLE)).lines().filter(|row| !row.starts_with('#')).map(parse).collect()
}

/// Only the version of `Cargo.toml` can be unreleased, so a forgotten mark in the changelog hides no release.
#[test]
fn table_has_each_version_that_the_changelog_has_released() {
    let changelog = text_of(Path::new("CHANGELOG.md"));
    let unreleased = concat!(env!("CARGO_PKG_VERSION"), " (unreleased)");
    let headings = changelog.lines().rev().filter_map(|line| line.strip_prefix("## "));
    let released: Vec<&str> =
        headings.filter(|heading| *heading != unreleased).filter_map(|heading| heading.split(' ').next()).collect();
    let listed: Vec<String> = releases().into_iter().map(|release| release.version).collect();
    assert_eq!(listed, released, "{TABLE} differs from the changelog");
}

#[test]
fn each_released_version_has_its_folders_and_logs() {
    for Release { version, level } in releases() {
        let folders = format!("jepsen/tests/stored/{version}.tar.gz");
        let logs = (2..=level).map(|level| format!("coordinator/rollout/tests/levels/{level}.bin"));
        for file in [folders].into_iter().chain(logs) {
            assert!(root().join(&file).is_file(), "version {version} is released, and lacks {file}");
        }
    }
}

#[test]
fn recorded_api_is_that_of_the_latest_release() {
    const LISTING: &str = "proto/tests/released_api/previous_release.txt";
    let latest = releases().pop().expect("a release").version;
    let heading = format!("# rollcall.v1 of version {latest}\n");
    assert!(
        text_of(Path::new(LISTING)).starts_with(&heading),
        "version {latest} is released, and {LISTING} is of another"
    );
}

/// The programs and the packages' guard each say which release works beside this one.
#[test]
fn programs_and_packages_accept_the_previous_release() {
    let mut earlier = releases().into_iter().filter(|release| release.version != env!("CARGO_PKG_VERSION"));
    let Release { version, level, .. } = earlier.next_back().expect("an earlier release");
    let (series, _) = version.rsplit_once('.').expect("three numbers");
    for (file, line) in [
        ("proto/ident/src/version.rs", format!("pub const PREVIOUS_RELEASE: &str = \"{series}\";")),
        ("proto/ident/src/feature.rs", format!("pub const SERVING_LEVEL: u32 = {level};")),
        ("scripts/package.d/patch-guard.sh", format!("previous_release={series}")),
        ("scripts/package.d/patch-guard.sh", format!("previous_level={level}")),
    ] {
        assert!(text_of(Path::new(file)).lines().any(|found| found == line), "{file} lacks `{line}`");
    }
}
