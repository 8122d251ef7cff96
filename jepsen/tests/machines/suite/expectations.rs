//! The shell helpers that expect a failure accept only the failure that the test names. These tests need no machine.

use std::process::Command;

use crate::tree;

/// Stand-ins that fail, and the helpers for the tests on machines and for those of the packs.
const SET_UP: &str = r#". "$0/machines/common.sh"; . "$0/machines/adoption.sh"; . "$0/cluster/packs/lib.sh"
    rollcall() { echo "no leader" >&2; return 1; }
    hook() { rollcall; }"#;

/// Runs a line of shell, and returns its messages if it fails.
fn check(line: &str) -> Result<(), String> {
    let folder = tempfile::tempdir().unwrap();
    let output = Command::new("bash")
        .args(["-c", &format!("{SET_UP}\n{line}")])
        .arg(tree::root().join("jepsen/tests"))
        .current_dir(&folder)
        .output()
        .unwrap();
    if output.status.success() { Ok(()) } else { Err(String::from_utf8_lossy(&output.stderr).into_owned()) }
}

#[test]
fn named_failure_is_accepted() {
    for line in ["fails leader rollcall", "answers 1 leader", "says 1 leader", "is_false false", "expect_not a true"] {
        assert_eq!(check(line), Ok(()), "{line}");
    }
}

#[test]
fn empty_expectation_is_refused() {
    for line in ["fails '' rollcall", "fails '*' rollcall", "answers 1 ''", "says 1 ''", "exits 1 . rollcall"] {
        assert!(check(line).expect_err(line).contains("expects nothing"), "{line}");
    }
}

#[test]
fn other_result_is_refused() {
    for line in [
        "fails paused rollcall",
        "fails leader echo no leader",
        "is_false rollcall",
        "expect_not present rollcall",
        "expect_not '*leader' echo no leader",
    ] {
        assert!(check(line).expect_err(line).contains("no leader"), "{line}");
    }
}
