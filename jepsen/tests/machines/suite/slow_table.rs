//! Compares the table from which `scripts/test` chooses its slow tests with the tests on machines.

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

fn test_of_row(row: &str) -> &str {
    let [cost, test, ..] = row.split_whitespace().collect::<Vec<_>>()[..] else {
        panic!("{TABLE} has a bad row: {row}")
    };
    assert!(
        cost.parse::<u32>().is_ok() || ["qemu", "series", "long", "old-programs"].contains(&cost),
        "{TABLE} has a bad row: {row}"
    );
    test
}
