//! The selection of plain `scripts/test`.

use crate::bash;

/// Selects from the tests `gate::one`, `gate::slow` and `other::gate::two`. Prints them, and how many are left out.
fn select(table: &str) -> (i32, String) {
    bash(&format!(
        r#". scripts/needs.sh; . scripts/test.d/jobs.sh; . scripts/test.d/quick.sh
        QUICK_TESTS=$SCRATCH/table
        echo '{table}' >"$QUICK_TESTS"
        begin_run 60
        printf '%s\n' gate::one gate::slow other::gate::two | only_quick_tests sample 2>&1
        wc -l <"$LOGS/left-out""#
    ))
}

#[test]
fn rows_select_by_prefix_and_the_rest_is_counted() {
    assert_eq!(select("sample gate::\nanother *"), (0, "gate::one\ngate::slow\n1\n".to_owned()));
    assert_eq!(select("sample *\nsample -gate::slow"), (0, "gate::one\nother::gate::two\n1\n".to_owned()));
}

#[test]
fn row_that_matches_no_test_fails_the_run() {
    let (code, output) = select("sample gate:: renamed");
    assert_eq!(code, 1, "{output}");
    assert!(output.contains("names renamed, but the suite sample has no such test"), "{output}");
}

#[test]
fn each_row_names_a_suite() {
    let suites = crate::output_of("scripts/test --list | cut -d ' ' -f 1");
    for named in crate::output_of("grep -o '^[^# ]*' scripts/test.d/quick-tests.txt").lines() {
        assert!(suites.lines().any(|suite| suite == named), "{named} is no suite");
    }
}
