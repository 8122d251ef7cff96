# shellcheck shell=bash
# shellcheck disable=SC2154 # scripts/test sets the variables of its options.
# Builds cargo's test programs, and makes a job of each test in them. Each program in a `tests` folder is a suite, and the
# unit tests of all crates are the suite `units`.

# These only compute. The others mostly wait for timers, disks and other processes.
COMPUTING_PROGRAMS=(simulation canaries model rollout steps upgrades)
# These have the longest tests, so they start first.
SLOWEST_PROGRAMS=(machines manual cluster agent server)

# The tests run without cargo, which would take the seed from its config and tell insta where the workspace is.
export_test_environment() {
    PROPTEST_RNG_SEED=${PROPTEST_RNG_SEED:-$(sed -n 's/^PROPTEST_RNG_SEED = "\(.*\)"/\1/p' .cargo/config.toml)}
    export PROPTEST_RNG_SEED INSTA_WORKSPACE_ROOT=$PWD
}

# targets KIND: prints the name and the source file of each cargo target of that kind that has tests.
targets() {
    grep -o "\"kind\":\[\"$1\"\][^}]*\"test\":true" <<<"$workspace_metadata" |
        sed 's/.*"name":"\([^"]*\)".*"src_path":"\([^"]*\)".*/\1 \2/' | sort
}

list_waiting_programs() {
    local name
    printf '%s\n' "${SLOWEST_PROGRAMS[@]}"
    while read -r name _; do
        is_one_of "$name" "${SLOWEST_PROGRAMS[@]}" "${COMPUTING_PROGRAMS[@]}" || echo "$name"
    done < <(targets test)
}

# print_test_programs NAME…
print_test_programs() {
    local name source
    local -A source_of=([units]="the unit tests of all crates")
    while read -r name source; do
        source=${source#"$(pwd -P)"/}
        source_of[$name]=${source%/main.rs}
    done < <(targets test)
    for name; do
        printf '%-14s %s\n' "$name" "${source_of[$name]}"
    done
}

# build_tests CARGO_ARGUMENT…: adds a line for each test program to $LOGS/programs: suite, crate, folder and file.
build_tests() {
    local artifact='.*"manifest_path":"\([^"]*\)/Cargo.toml","target":{"kind":\["\([a-z]*\)"\][^}]*"name":"\([^"]*\)"'
    artifact+='.*"profile":{[^}]*"test":true}.*"executable":"\([^"]*\)".*'
    [ "$PROFILE" != light ] || local -x RUSTC_WRAPPER=${RUSTC_WRAPPER:-$PWD/scripts/test.d/rustc-for-tests}
    cargo_with_progress "$@" --profile "$PROFILE" "${WORKSPACE[@]}" --message-format=json-render-diagnostics |
        sed -n "s|$artifact|\2\t\3\t\1\t\4|p" | sed -E 's/^test\t([^\t]*)/\1\t\1/; t; s/^[a-z]*/units/' >>"$LOGS/programs"
}

# build_waiting_tests SUITE… -- PROGRAM…: also builds these programs, and those that the tests start.
build_waiting_tests() {
    local options=()
    while [ "$1" != -- ]; do
        options+=(--test "$1")
        ! is_one_of "$1" machines manual cluster cli || options+=("${PRODUCT_PROGRAMS[@]/#/--bin=}")
        shift
    done
    shift
    options+=("${@/#/--bin=}")
    [ ${#options[@]} -gt 0 ] || return 0
    print_estimate "the programs and their tests" "$(build_minutes "$PROFILE")"
    build_tests build "${options[@]}" "${WITH_TEST_FEATURES[@]}"
}

# build_computing_tests SUITE…
build_computing_tests() {
    local suite name options=()
    for suite; do
        if [ "$suite" = units ]; then
            # `--bins` would also compile the programs that have no tests.
            options+=(--lib)
            while read -r name _; do options+=(--bin "$name"); done < <(targets bin)
        else
            options+=(--test "$suite")
        fi
    done
    [ ${#options[@]} = 0 ] || (
        renice -n 19 -p "$BASHPID" &>/dev/null || true
        PROGRESS_SECONDS=60 build_tests test --no-run "${options[@]}"
    )
}

# queue_tests SUITE…: prints a job for each test. A process of its own gives each test its own time limit.
queue_tests() {
    local wanted suite crate folder program
    for wanted; do
        grep -q "^$wanted"$'\t' "$LOGS/programs" || { echo "cargo has built no test program for the suite $wanted." >&2 && return 1; }
        while IFS=$'\t' read -r suite crate folder program; do
            [ ${#named_crates[@]} = 0 ] || [ "$suite" != units ] || is_one_of "$folder" "${named_crates[@]}" || continue
            [ "$suite" != "$wanted" ] || queue_tests_of_program "$suite" "$crate" "$folder" "$program"
        done < <(sort -u "$LOGS/programs")
    done
}

# queue_tests_of_program SUITE CRATE FOLDER FILE
queue_tests_of_program() {
    local name suffix='' names ignored_names skipped_names=() runner=()
    [ "$1" != units ] || suffix=" ($2)"
    names=$("$4" --list --format terse "${test_filter[@]}" | sed -n 's/: test$//p')
    ignored_names=$("$4" --list --format terse --ignored "${test_filter[@]}" | sed -n 's/: test$//p' | longest_first)
    [ "$(id -u)" = 0 ] || is_one_of "$1" "${COMPUTING_PROGRAMS[@]}" || runner=(sudo -nE env "PATH=$PATH")
    # The ignored tests take longest, so they start first.
    for name in $ignored_names; do
        if runs_ignored_test "$name"; then
            job "$1" "$name$suffix" "$3" "${runner[@]}" "$4" --exact "$name" --nocapture --ignored
        else
            skipped_names+=("$name")
        fi
    done
    [ -z "$only_slow" ] || return 0
    names=$(grep -vxFf <(echo "$ignored_names") <<<"$names" || true)
    [ -z "$is_quick" ] || names=$(only_quick_tests "$1" <<<"$names")
    for name in $names; do
        job "$1" "$name$suffix" "$3" "$4" --exact "$name" --nocapture
    done
    # Without --ignored, the program only prints what each of them needs.
    [ ${#skipped_names[@]} = 0 ] ||
        "$4" --exact "${skipped_names[@]}" | sed -n 's/^test .* \.\.\. ignored, needs //p' >>"$LOGS/skipped"
}
