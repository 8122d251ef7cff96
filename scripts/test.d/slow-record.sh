# shellcheck shell=bash
# shellcheck disable=SC2154 # scripts/test and slow-choice.sh set the variables.
# Records which slow test has passed on which commit, so that `scripts/test --slow` can resume, and `--changed` can skip tests.
#
# The record has a line for each test that has ended: result, commit, seconds and name. An interrupted test leaves none.

SLOW_RECORD=${LOGS%/*}/slow-results

tested_commit=''
# With --changed, the commit on which a test without a result counts as passed.
base_commit=''
declare -A last_result_of_test=() last_pass_of_test=() result_on_this_commit=()

# A checkout with changes, and a copy without git, are no commit. Their results never let a later run skip a test.
describe_checkout() {
    local commit
    if ! commit=$(git rev-parse --short=10 HEAD 2>/dev/null); then
        echo unknown
    elif [ -n "$(git --no-optional-locks status --porcelain)" ]; then
        echo "$commit+changes"
    else
        echo "$commit"
    fi
}

load_slow_record() {
    local result commit name
    tested_commit=${tested_commit:-$(describe_checkout)}
    [ -f "$SLOW_RECORD" ] || return 0
    while IFS=$'\t' read -r result commit _ name; do
        [ -n "$name" ] || continue
        last_result_of_test[$name]="$result $commit"
        [[ $result != ok || ! $commit =~ ^[0-9a-f]+$ ]] || last_pass_of_test[$name]=$commit
        [ "$commit" != "$tested_commit" ] || result_on_this_commit[$name]=$result
    done <"$SLOW_RECORD"
}

# has_passed_on_this_commit TEST
has_passed_on_this_commit() {
    [[ $tested_commit =~ ^[0-9a-f]+$ && ${result_on_this_commit[$1]:-} = ok ]]
}

# choose_base_commit [COMMIT]: the default is the latest release, on which all slow tests have passed.
choose_base_commit() {
    local named=${1:-$(awk '/^[^#]/ { commit = $2 } END { print commit }' scripts/releases.txt)}
    base_commit=$(git rev-parse --verify --quiet --short=10 "$named^{commit}" 2>/dev/null) && return
    echo "--changed needs the commit $named, which this copy lacks. Use a clone with git's history, or leave --changed out." >&2
    exit 2
}

# reference_commit TEST: prints the commit with which --changed compares its files. It prints nothing if its last run has failed.
reference_commit() {
    [[ ${last_result_of_test[$1]:-} = FAILED* ]] || echo "${last_pass_of_test[$1]:-$base_commit}"
}

# has_same_files TEST COMMIT: whether the checkout has the test's files as that commit has. An unknown commit counts as a change.
has_same_files() {
    local files
    mapfile -t files < <(files_of_test "$1")
    [ ${#files[@]} -gt 0 ] || return 1
    # A pack links files of other packs.
    mapfile -t -O ${#files[@]} files < <(find "${files[@]}" -type l -exec realpath --relative-to=. {} +)
    git diff --quiet "$2" -- "${files[@]}" 2>/dev/null && [ -z "$(git ls-files --others --exclude-standard -- "${files[@]}")" ]
}

# is_due TEST: whether --slow runs it.
is_due() {
    local commit
    ! has_passed_on_this_commit "$1" || return 1
    [ -n "$base_commit" ] || return 0
    commit=$(reference_commit "$1")
    [ -z "$commit" ] || ! has_same_files "$1" "$commit"
}

# record_slow_test RESULT SECONDS TEST: ignores other tests.
record_slow_test() {
    local commit=$tested_commit
    [ -n "${cost_of_test[$3]:-}" ] || return 0
    # The tests read their scripts and pages from the checkout while they run.
    [ "$(describe_checkout)" = "$commit" ] || commit=${commit%+changes}+changes
    printf '%s\t%s\t%s\t%s\n' "$1" "$commit" "$2" "$3" >>"$SLOW_RECORD"
    [ -z "$only_slow" ] || [ "$1" != ok ] || printf 'ok      %s (%d s)\n' "$3" "$2"
}

# Sorts the jobs on stdin: first the tests that have failed, then those that have never run, then those that have passed.
least_proven_first() {
    local suite name command rank
    while read -r suite name command; do
        case ${last_result_of_test[$name]:-} in
            FAILED*) rank=1 ;;
            '') rank=2 ;;
            *) rank=3 ;;
        esac
        printf '%s\n' "$rank $suite $name $command"
    done | sort -s -k 1,1n | cut -d ' ' -f 2-
}

print_slow_report() {
    local name result passed_count=0
    load_slow_record
    for name in "${slow_tests[@]}"; do
        result=${last_result_of_test[$name]:-}
        if has_passed_on_this_commit "$name"; then
            result="ok $tested_commit"
            passed_count=$((passed_count + 1))
        fi
        case $result in
            '') printf '%-28s %s\n' "not run" "$name" ;;
            ok*) printf '%-28s %s\n' "passed on ${result#* }" "$name" ;;
            *) printf '%-28s %s\n' "FAILED on ${result#* }" "$name${last_pass_of_test[$name]:+ (last passed on ${last_pass_of_test[$name]})}" ;;
        esac
    done
    if [[ $tested_commit =~ ^[0-9a-f]+$ ]]; then
        echo "$passed_count of ${#slow_tests[@]} slow tests have passed on this commit, $tested_commit."
    else
        echo "This checkout has uncommitted changes or no history, so no result counts for a commit."
    fi
    [ -z "$base_commit" ] ||
        echo "--changed runs only the tests whose files have changed since they passed. A test that has not run is compared with $base_commit."
}

exit_if_no_slow_test_is_due() {
    local name
    [ ${#reason_of_chosen[@]} = 0 ] || return 0
    for name in "${slow_tests[@]}"; do
        ! passes_filter "$name" || { print_slow_report && exit; }
    done
    echo "No slow test matches." >&2
    exit 1
}
