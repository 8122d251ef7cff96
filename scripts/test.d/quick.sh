# shellcheck shell=bash
# shellcheck disable=SC2154 # scripts/test sets the variables of its options.
# The selection of plain `scripts/test`.

QUICK_TESTS=scripts/test.d/quick-tests.txt

is_quick_suite() {
    grep -q "^$1 " "$QUICK_TESTS"
}

# only_quick_tests SUITE: passes on the test names on stdin that the selection has, and counts the others as left out.
# It fails if a row matches no test, so that a renamed test can't drop out unnoticed.
only_quick_tests() {
    awk -v suite="$1" -v left_out="$LOGS/left-out" -v table="$QUICK_TESTS" '
        NR == FNR { if ($1 == suite) for (field = 2; field <= NF; field++) match_count[$field] = 0; next }
        NF {
            is_named = is_excepted = 0
            for (word in match_count) {
                if (word == "*" || index($0, word) == 1) is_named = ++match_count[word]
                else if (index("-" $0, word) == 1) is_excepted = ++match_count[word]
            }
            if (is_named && !is_excepted) print; else print suite >>left_out
        }
        END {
            for (word in match_count) if (!match_count[word]) {
                print table " names " word ", but the suite " suite " has no such test that needs only Rust." >"/dev/stderr"
                exit 1
            }
        }
    ' "$QUICK_TESTS" -
}

print_left_out_of_quick_run() {
    local suite suites=()
    for suite in $(list_waiting_programs) units "${COMPUTING_PROGRAMS[@]}"; do
        is_quick_suite "$suite" || suites+=("$suite")
    done
    echo "Left out; scripts/test --all runs these, and needs only Rust too:"
    echo "- the suites ${suites[*]}"
    sort "$LOGS/left-out" | uniq -c | sed -E 's/^ *([0-9]+) (.*)/- more tests of the suite \2 (\1)/'
    echo "Also left out; scripts/test --system runs these, and --full the longest of them:"
    echo "- the tests that need root, databases, a browser or systemd"
    echo "- the demo, power cuts, Jepsen, the lints and the other suites that --list marks"
}
