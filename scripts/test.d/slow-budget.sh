# shellcheck shell=bash
# shellcheck disable=SC2154 # scripts/test sets the variables of its options.
# Chooses the slow tests of `scripts/test --system`. Their times in the table add up to at most the budget.
#
# A test that the table lacks runs on every commit, and `each_test_on_machines_has_one_row` fails until it has a row.

SLOW_TESTS=scripts/test.d/slow-tests.txt
# BOUND: six tests run at a time. With the build and all other suites, CI then stays under 45 minutes on two cores.
SLOW_BUDGET_SECONDS=2400
# BOUND: the run waits for its longest test, whatever the sum is.
LONGEST_TEST_SECONDS=1000
# The first build on a machine for which the table's times hold.
USUAL_BUILD_SECONDS=250
# A quicker test runs on every commit, and uses the budget too.
SLOW_SECONDS=40
TRAILER=Slow-Test
# One push can bring many commits after a fix.
RECENT_COMMIT_COUNT=50

slow_tests=()
# A test's seconds, or why CI does not run it: `qemu`, `series`, `long` or `old-programs`.
declare -A cost_of_test=()
declare -A listed_files_of_test=()
# Why a test is in this run, and why one that is not had a claim to the budget.
declare -A reason_of_chosen=() claim_of_test=()
budget_seconds=$SLOW_BUDGET_SECONDS
used_seconds=0
# How long this machine takes for what the table has 100 s for.
slowness_percent=100
unknown_trailers=()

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

# files_of_test TEST: prints the source file that its name implies, and the files and folders of its row.
files_of_test() {
    local module=${1%::*} file
    if [[ $1 = machines::* ]]; then module=${module/machines/machines::suite}; else module=cluster::$module; fi
    for file in jepsen/tests/"${module//:://}"{.rs,.sh,/mod.rs}; do
        [ ! -e "$file" ] || echo "$file"
    done
    for file in ${listed_files_of_test[$1]}; do
        if [[ $file = */* ]]; then echo "$file"; else echo "jepsen/tests/machines/$file"; fi
    done
}

# Prints all tests in an order that follows from the commit. Each is the first equally often.
shuffled_tests() {
    local name draw first
    draw=$(commit_number slow-tests)
    first=${slow_tests[draw % ${#slow_tests[@]}]}
    echo "$first"
    for name in "${slow_tests[@]}"; do
        [ "$name" != "$first" ] || continue
        # The generator of Park and Miller. bash's own differs between its versions.
        draw=$(((draw % 2147483646 + 1) * 48271 % 2147483647))
        echo "$draw $name"
    done | LC_ALL=C sort -n | cut -d ' ' -f 2
}

# Prints the changed files, the latest change first. An empty line begins each commit, and uncommitted changes come first.
changed_files() {
    git diff --name-only --relative HEAD && git log --name-only --relative --no-renames --format=%n
} 2>/dev/null

# latest_change_first TEST…: tests that changed in the same commit keep their order. Without git's history, it prints none.
latest_change_first() {
    local name
    for name; do
        echo "test $name"
        files_of_test "$name"
    done | awk '
        FILENAME != "-" {
            if ($0 == "") age++
            else do if (!($0 in age_of)) age_of[$0] = age + 0; while (sub(/\/[^\/]*$/, ""))
            next
        }
        $1 == "test" { name = $2; next }
        $0 in age_of { print age_of[$0], name }
    ' <(changed_files) - | sort -s -k 1,1n | awk '!seen[$2]++ { print $2 }'
}

# choose_test TEST REASON LIMIT: chooses it if all chosen tests then take at most LIMIT seconds.
choose_test() {
    [ -z "${reason_of_chosen[$1]:-}" ] && has_seconds "$1" || return 0
    local seconds=$((${cost_of_test[$1]} * slowness_percent / 100))
    [ $((used_seconds + seconds)) -le "$3" ] && [[ $seconds -le $LONGEST_TEST_SECONDS || $2 = trailer ]] || return 0
    reason_of_chosen[$1]=$2
    used_seconds=$((used_seconds + seconds))
}

# git itself knows a trailer only in a last paragraph of its own. This takes it from any line, without a remark in parentheses.
words_of_trailers() {
    git log -n $RECENT_COMMIT_COUNT --format=%B 2>/dev/null | sed -nE "s/^\s*${TRAILER}s?:([^(#]*).*/\1/Ip" | grep -oE '[[:alnum:]_:-]+'
}

# choose_by_trailers LIMIT: a trailer has names or parts of names, as a filter has. The newest commit goes first.
choose_by_trailers() {
    local word name
    while read -r word; do
        [[ ${slow_tests[*]} = *"$word"* ]] || unknown_trailers+=("$word")
        for name in "${slow_tests[@]}"; do
            [[ $name = *"$word"* ]] || continue
            claim_of_test[$name]=trailer
            choose_test "$name" trailer "$1"
        done
    done < <(words_of_trailers)
}

# fill_budget [TEST…]: chooses from these tests, or from all.
fill_budget() {
    local two_thirds=$((SLOW_BUDGET_SECONDS * 2 / 3)) name shuffled=() end_of_third
    for name in $(shuffled_tests); do
        { [ $# -gt 0 ] && ! is_one_of "$name" "$@"; } || shuffled+=("$name")
    done
    reason_of_chosen=() unknown_trailers=() used_seconds=0
    for name in "${shuffled[@]}"; do
        ! has_seconds "$name" || [ "${cost_of_test[$name]}" -ge $SLOW_SECONDS ] || choose_test "$name" quick $two_thirds
    done
    choose_by_trailers $two_thirds
    # The hash's first test may exceed its third, or the hash could never choose the longest tests.
    end_of_third=$((used_seconds + budget_seconds / 3))
    [ $end_of_third -le "$budget_seconds" ] || end_of_third=$budget_seconds
    for name in "${shuffled[@]}"; do
        [ -z "${reason_of_chosen[$name]:-}" ] || continue
        choose_test "$name" hash "$budget_seconds"
        break
    done
    for name in "${shuffled[@]}"; do choose_test "$name" hash "$end_of_third"; done
    for name in $(latest_change_first "${shuffled[@]}"); do choose_test "$name" changed "$budget_seconds"; done
    for name in "${shuffled[@]}"; do choose_test "$name" hash "$budget_seconds"; done
}

# refit_budget BUILD_SECONDS: a long build shows a slower machine. Each slow test takes longer there, and so do all other suites,
# which leave nothing of the 45 minutes at half the speed. The quick tests and those of trailers keep their two thirds.
# Once no budget is left, the searches shrink too, unless the user has named the suites.
refit_budget() {
    local percent=$(($1 * 100 / USUAL_BUILD_SECONDS))
    # The noise of one machine changes nothing.
    [ $percent -gt 125 ] || return 0
    slowness_percent=$percent
    budget_seconds=$((percent < 200 ? SLOW_BUDGET_SECONDS * (200 - percent) / 100 : 0))
    echo "The build took $1 s instead of $USUAL_BUILD_SECONDS s, so the budget shrinks, and each test counts with $percent % of its time."
    fill_budget "${!reason_of_chosen[@]}"
    [ "$budget_seconds" = 0 ] && [ ${#named_suites[@]} = 0 ] || return 0
    is_short_of_time=yes
    export ROLLCALL_SAMPLE=1
}

print_sampled_searches() {
    [ -z "$is_short_of_time" ] ||
        echo "The build was slow, so some searches tried only a sample. To run them whole: scripts/test --system units rollout simulation seeds"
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

has_budget() {
    [ -n "$with_system" ] && [ -z "${ROLLCALL_FULL:-}$only_slow" ] && ! filter_names_tests
}

choose_slow_tests() {
    local name
    if has_budget; then
        fill_budget
        return
    fi
    for name in "${slow_tests[@]}"; do
        if [ -z "$with_system" ] || ! passes_filter "$name"; then
            continue
        elif [ -n "$only_slow" ]; then
            has_passed_on_this_commit "$name" || reason_of_chosen[$name]=asked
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
    local reason name
    echo "These slow tests fill $used_seconds s of the budget of $budget_seconds s:"
    for reason in trailer quick changed hash; do
        for name in "${slow_tests[@]}"; do
            [ "${reason_of_chosen[$name]:-}" != $reason ] || printf '  %-7s %4d  %s\n' $reason "${cost_of_test[$name]}" "$name"
        done
    done
}

print_unchosen_tests() {
    local name word
    echo "These slow tests did not fit, or never run in CI. scripts/test --slow runs them all:"
    for name in "${slow_tests[@]}"; do
        [ -n "${reason_of_chosen[$name]:-}" ] || printf '  %12s  %s\n' "${cost_of_test[$name]}" "$name"
    done
    for name in "${!claim_of_test[@]}"; do
        [ -n "${reason_of_chosen[$name]:-}" ] || echo "A trailer names $name, which is NOT in this run."
    done
    for word in "${unknown_trailers[@]}"; do
        echo "The trailer '$TRAILER: $word' names no slow test."
    done
}

# Says how to have CI judge a fix, and names the rows whose time is too short for the budget to hold.
print_slow_test_advice() {
    local result seconds name
    while IFS=$'\t' read -r result seconds _ _ name; do
        if [ -z "${cost_of_test[$name]:-}" ] || ! has_seconds "$name"; then
            continue
        elif [ "$result" != ok ]; then
            echo "To run this test in CI again, end the fix's commit message with the line: $TRAILER: $name"
        elif [ "$seconds" -gt $((${cost_of_test[$name]} * slowness_percent * 3 / 200 + SLOW_SECONDS)) ]; then
            echo "$name took $seconds s. Correct its ${cost_of_test[$name]} s in $SLOW_TESTS."
        fi
    done <"$LOGS/results"
}
