//! Compares the table from which `scripts/test` deals its shares with the tests on machines.

use std::collections::BTreeSet;
use std::process::Command;

use crate::tree;

const TABLE: &str = "scripts/test.d/slow-tests.txt";

#[test]
fn each_test_on_machines_has_one_row() {
    let list = Command::new(std::env::current_exe().unwrap()).args(["--list", "--ignored"]).output().unwrap();
    let list = String::from_utf8(list.stdout).unwrap();
    let tests: Vec<&str> = list
        .lines()
        .filter_map(|line| line.strip_suffix(": test"))
        .filter(|name| name.starts_with("machines::"))
        .collect();

    let table = tree::read(TABLE);
    let rows = table.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
    let listed: Vec<&str> = rows.map(test_of_row).filter(|name| name.starts_with("machines::")).collect();

    for test in &tests {
        let count = listed.iter().filter(|name| *name == test).count();
        assert_eq!(count, 1, "{TABLE} needs one row with the time of {test}");
    }
    for name in &listed {
        assert!(tests.contains(name), "{TABLE} names {name}, which is no test");
    }
}

#[test]
fn shares_rotate_through_the_systems() {
    let deal = Command::new(tree::root().join("scripts/test")).arg("--shares").output().unwrap().stdout;
    let deal = String::from_utf8(deal).unwrap();
    let system_of = |test: &str| match test {
        _ if test.contains("dnf5") => "dnf5",
        _ if test.contains("dnf") => "dnf 4",
        _ if test.contains("::debian_12") => "Debian 12",
        _ => "Debian 13",
    };
    for system in ["Debian 12", "Debian 13", "dnf 4", "dnf5"] {
        let rows = deal.lines().filter(|row| row.contains(" machines::") && system_of(row) == system);
        let shares: BTreeSet<u32> = rows.filter_map(|row| row.split(' ').next()?.parse().ok()).collect();
        assert!(shares.len() >= 3, "only the shares {shares:?} have a test with {system}");
    }
}

fn test_of_row(row: &str) -> &str {
    let [cost, test] = row.split_whitespace().collect::<Vec<_>>()[..] else { panic!("{TABLE} has a bad row: {row}") };
    assert!(cost.parse::<u32>().is_ok() || ["qemu", "old-programs"].contains(&cost), "{TABLE} has a bad row: {row}");
    test
}
