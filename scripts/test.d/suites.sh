# shellcheck shell=bash
# Runs suites, keeps their output, and counts their results.

LOGS=$TARGET/test-logs
background_jobs=()

begin_run() {
    rm -rf "$LOGS"
    mkdir -p "$LOGS"
    touch "$LOGS"/{passed,failed}
    trap kill_background_jobs EXIT
}

kill_background_jobs() {
    local job
    for job in "${background_jobs[@]}"; do
        kill -- "-$job" 2>/dev/null || true
    done
}

heading() {
    printf '\n== %s (%d s)\n' "$1" "$SECONDS"
}

# suite NAME COMMAND…: prints the suite's result and duration, and its output if it fails. Later suites still run.
suite() {
    local began=$SECONDS log=$LOGS/${1//[ \/]/-}.log
    if "${@:2}" >"$log" 2>&1 </dev/null; then
        echo "ok      $1 ($((SECONDS - began)) s)"
        # Each of cargo's tests counts. Any other suite counts once.
        [ "$2" = cargo_test ] || echo 1 >>"$LOGS/passed"
    else
        grep -v '^test .* \.\.\. ok$' "$log" || true
        echo "FAILED  $1 ($((SECONDS - began)) s)"
        # One line for each failed test, or else one for the suite.
        sed -n 's/^test \(.*\) \.\.\. FAILED$/\1/p' "$log" | grep . >>"$LOGS/failed" || echo "$1" >>"$LOGS/failed"
    fi
    [ "$2" != cargo_test ] || sed -n 's/^test result: .* \([0-9]*\) passed;.*/\1/p' "$log" >>"$LOGS/passed"
}

# Runs a function at the lowest priority, as a job with its own process group.
in_background() {
    set -m
    {
        renice -n 19 -p "$BASHPID" &>/dev/null || true
        "$1"
    } </dev/null &
    background_jobs+=($!)
    set +m
}

wait_for_background() {
    local job
    for job in "${background_jobs[@]}"; do
        wait "$job"
    done
    background_jobs=()
}

# cargo_test ARGUMENT…: most tests wait, so more of them run at once than there are cores.
cargo_test() {
    RUST_TEST_THREADS=${RUST_TEST_THREADS:-$(($(nproc) + 2))} cargo test --profile "$PROFILE" "${WORKSPACE[@]}" --no-fail-fast "$@"
}

# The names that `cargo test --test` accepts.
test_programs() {
    cargo metadata --format-version 1 --no-deps | grep -o '"kind":\["test"\][^}]*' | sed 's/.*"name":"\([^"]*\)".*/\1/' | sort -u
}

# One line per ignored test, with what it needs.
ignored_tests() {
    sed -n 's/^test .* \.\.\. ignored, needs //p' "$LOGS"/*.log
}

# print_result [SKIPPED]: fails if a suite has failed.
print_result() {
    sed 's/^/FAILED  /' "$LOGS/failed"
    echo "$(($(paste -sd+ "$LOGS/passed"))) passed, $(wc -l <"$LOGS/failed") failed${1:+, $1 skipped}"
    [ ! -s "$LOGS/failed" ]
}
