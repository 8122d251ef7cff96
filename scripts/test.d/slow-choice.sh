# shellcheck shell=bash
# shellcheck disable=SC2154 # scripts/test sets the variables of its options.
# Chooses the slow tests of a run. Those of `scripts/test --system` follow from the commit, and never from the machine's speed.
#
# A test that the table lacks runs on every commit, and `each_test_on_machines_has_one_row` fails until it has a row.

SLOW_TESTS=scripts/test.d/slow-tests.txt
CI_TESTS=scripts/test.d/ci-tests.txt
TRAILER=Slow-Test
# One push can bring many commits after a fix.
RECENT_COMMIT_COUNT=25

slow_tests=()
# A test's seconds, or why CI does not run it: `qemu`, `series`, `long` or `old-programs`.
declare -A cost_of_test=()
declare -A listed_files_of_test=()
# Why a test is in this run.
declare -A reason_of_chosen=()
trailer_problems=()

load_slow_tests() {
    local cost name files
    while read -r cost name files; do
        slow_tests+=("$name")
        cost_of_test[$name]=$cost
        listed_files_of_test[$name]=$files
    done < <(grep '^[^#]' "$SLOW_TESTS")
}

# has_seconds TEST: whether CI can run it.
has_seconds() {
    [[ ${cost_of_test[$1]} =~ ^[0-9]+$ ]]
}

# with_sourced_scripts FILE: prints it, and the test scripts that it sources, directly or not.
with_sourced_scripts() {
    local name
    echo "$1"
    [[ $1 = jepsen/tests/*.sh && -f $1 ]] || return 0
    while read -r name; do
        with_sourced_scripts "${1%/*}/$name"
    done < <(sed -nE 's|^\. ([[:alnum:]/-]+\.sh)$|\1|p' "$1")
}

# files_of_test TEST: prints the source file that its name implies, the files and folders of its row, and the scripts that they source.
files_of_test() {
    local module=${1%::*} file
    if [[ $1 = machines::* ]]; then module=${module/machines/machines::suite}; else module=cluster::$module; fi
    for file in jepsen/tests/"${module//:://}"{.rs,.sh,/mod.rs}; do
        [ ! -e "$file" ] || echo "$file"
    done
    for file in ${listed_files_of_test[$1]}; do
        [[ $file = */* ]] || file=jepsen/tests/machines/$file
        with_sourced_scripts "$file"
    done
}

# git itself knows a trailer only in a last paragraph of its own. This takes it from any line, without a remark in parentheses.
words_of_trailers() {
    git log -n $RECENT_COMMIT_COUNT --format=%B 2>/dev/null | sed -nE "s/^\s*${TRAILER}s?:([^(#]*).*/\1/Ip" | grep -oE '[[:alnum:]_:-]+'
}

# A trailer has names or parts of names, as a filter has.
choose_by_trailers() {
    local word name
    [ "$(git rev-parse --is-shallow-repository 2>/dev/null)" = false ] ||
        trailer_problems+=("This copy lacks some of git's history, so it may miss tests that trailers name.")
    while read -r word; do
        [[ ${slow_tests[*]} = *"$word"* ]] || trailer_problems+=("The trailer '$TRAILER: $word' names no slow test.")
        for name in "${slow_tests[@]}"; do
            [[ $name = *"$word"* ]] || continue
            if has_seconds "$name"; then
                reason_of_chosen[$name]=${reason_of_chosen[$name]:-trailer}
            else
                trailer_problems+=("A trailer names $name, which only --slow and --full run.")
            fi
        done
    done < <(words_of_trailers | sort -u)
}

# It fails if the list names no test that CI can run, so that a renamed test can't drop out unnoticed.
choose_tests_of_ci() {
    local name
    while read -r name; do
        if [ -z "${cost_of_test[$name]:-}" ] || ! has_seconds "$name"; then
            echo "$CI_TESTS names $name, which has no row with seconds in $SLOW_TESTS." >&2
            return 1
        fi
        reason_of_chosen[$name]=listed
    done < <(grep '^[^#]' "$CI_TESTS")
    choose_by_trailers
}

# Whether the filter names tests. One with only --skip does not.
filter_names_tests() {
    local word previous=''
    for word in "${test_filter[@]}"; do
        [[ $word = -* || $previous = --skip ]] || return 0
        previous=$word
    done
    return 1
}

# passes_filter TEST: as the test programs decide it, except for --exact.
passes_filter() {
    local word previous='' is_named=''
    for word in "${test_filter[@]}"; do
        if [[ $previous = --skip || $word = --skip=* ]]; then
            [[ $1 != *"${word#--skip=}"* ]] || return 1
        elif [[ $word != -* && $1 = *"$word"* ]]; then
            is_named=yes
        fi
        previous=$word
    done
    [ -n "$is_named" ] || ! filter_names_tests
}

runs_tests_of_ci() {
    [ -n "$with_system" ] && [ -z "${ROLLCALL_FULL:-}$only_slow" ] && ! filter_names_tests
}

choose_slow_tests() {
    local name
    if runs_tests_of_ci; then
        choose_tests_of_ci
        return
    fi
    for name in "${slow_tests[@]}"; do
        if [ -z "$with_system" ] || ! passes_filter "$name"; then
            continue
        elif [ -n "$only_slow" ]; then
            ! is_due "$name" || reason_of_chosen[$name]=asked
        elif [ -n "${ROLLCALL_FULL:-}" ] || has_seconds "$name"; then
            reason_of_chosen[$name]=asked
        fi
    done
}

# is_in_this_run TEST: as far as the table decides it.
is_in_this_run() {
    [ -n "${reason_of_chosen[$1]:-}" ] || [ -z "${cost_of_test[$1]:-}$only_slow" ]
}

# chosen_test_needs qemu|old-programs
chosen_test_needs() {
    local name
    for name in "${!reason_of_chosen[@]}"; do
        [ "${cost_of_test[$name]}" != "$1" ] || return 0
    done
    return 1
}

# Sorts the test names on stdin by their time in the table, the longest first. The others follow in their order.
longest_first() {
    awk 'NR == FNR { seconds[$2] = $1; next } { print seconds[$1] + 0, $1 }' "$SLOW_TESTS" - | sort -s -k 1,1nr | cut -d ' ' -f 2
}

print_chosen_tests() {
    local name
    echo "These slow tests run, each with its reason and its usual seconds:"
    for name in "${slow_tests[@]}"; do
        [ -z "${reason_of_chosen[$name]:-}" ] || printf '  %-7s %4s  %s\n' "${reason_of_chosen[$name]}" "${cost_of_test[$name]}" "$name"
    done
}

print_unchosen_tests() {
    echo "Left out: $((${#slow_tests[@]} - ${#reason_of_chosen[@]})) other slow tests. scripts/test --slow without --changed or a filter runs them all."
    [ ${#trailer_problems[@]} = 0 ] || printf '%s\n' "${trailer_problems[@]}"
}

# Says how to have CI judge a fix.
print_slow_test_advice() {
    local result name
    while IFS=$'\t' read -r result _ _ _ name; do
        if [[ $result = ok || -z ${cost_of_test[$name]:-} ]] || ! has_seconds "$name"; then continue; fi
        grep -qxF "$name" "$CI_TESTS" || echo "To run this test in CI, end the fix's commit message with the line: $TRAILER: $name"
    done <"$LOGS/results"
}
