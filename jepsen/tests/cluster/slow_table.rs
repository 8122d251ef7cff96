//! Compares the table from which `scripts/test` chooses its slow tests with this suite. The suite `machines` checks the rows of its own tests.

use std::process::Command;

const TABLE: &str = include_str!("../../../scripts/test.d/slow-tests.txt");

#[test]
fn each_row_of_this_suite_names_an_ignored_test() {
    let list = Command::new(std::env::current_exe().unwrap()).args(["--list", "--ignored"]).output().unwrap();
    let list = String::from_utf8(list.stdout).unwrap();
    let names = TABLE.lines().filter(|line| !line.starts_with('#')).filter_map(|row| row.split_whitespace().nth(1));
    for name in names.filter(|name| !name.starts_with("machines::")) {
        assert!(list.lines().any(|line| line.strip_suffix(": test") == Some(name)), "{name} is no ignored test");
    }
}
