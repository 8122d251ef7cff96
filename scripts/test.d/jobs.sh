# shellcheck shell=bash
# Runs jobs side by side, keeps their output, and counts their results. A job is one test, or one command of a system suite.
#
# $LOGS/SUITE has a log for each job. $LOGS/results has a line for each: result, seconds, CPU seconds, suite and name.

LOGS=$(realpath -m "${ROLLCALL_TEST_OUT:-$TARGET}/test-logs")
background_jobs=()
# A function that gets the result, the seconds and the name of each job that ends.
job_listener=true

# is_one_of WORD WORD…
is_one_of() {
    local word
    for word in "${@:2}"; do
        [ "$word" != "$1" ] || return 0
    done
    return 1
}

# begin_run SECONDS: sets the time limit of a job.
begin_run() {
    job_seconds=$1
    [[ $job_seconds =~ ^[1-9][0-9]*$ ]] || { echo "ROLLCALL_TEST_SECONDS must be a number of seconds, not '$1'." >&2 && exit 2; }
    # The result of a run is read from its logs, which a second run would delete.
    mkdir -p "${LOGS%/*}"
    exec 9>"$LOGS.lock"
    flock --nonblock 9 || { echo "Another run uses $LOGS. Wait for it, or set ROLLCALL_TEST_OUT to another folder." >&2 && exit 2; }
    rm -rf "$LOGS"
    export ROLLCALL_PACKAGE_CACHE=$LOGS/package-cache
    mkdir -p "$ROLLCALL_PACKAGE_CACHE"
    touch "$LOGS"/{results,skipped,left-out}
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

# in_background FUNCTION ARGUMENT…: runs it with its own process group, which ends with this script.
in_background() {
    set -m
    "$@" </dev/null &
    background_jobs+=($!)
    set +m
}

# Waits only for the oldest function, and fails if that has.
wait_for_oldest() {
    wait "${background_jobs[0]}" || return
    background_jobs=("${background_jobs[@]:1}")
}

# A function that has failed counts as a failed job, because its remaining jobs have not run.
wait_for_background() {
    local job
    for job in "${background_jobs[@]}"; do
        wait "$job" || printf 'FAILED\t0\t0\tscripts/test\tsome suites did not run; see the error above\n' >>"$LOGS/results"
    done
    background_jobs=()
}

# job SUITE NAME FOLDER COMMAND…: prints a job as one line for run_jobs.
job() {
    printf '%q ' "$@"
    echo
}

# run_jobs COUNT normal|idle: runs the jobs on stdin in their order, COUNT at a time. A failed job stops no other.
run_jobs() {
    local queue seconds=$job_seconds niceness=0
    queue=$(cat)
    [ -n "$queue" ] || return 0
    # An idle-priority job gets little processor time while others run.
    [ "$2" = normal ] || niceness=19 seconds=$((2 * seconds))
    nice -n "$niceness" xargs -d '\n' -n 1 -P "$1" \
        timeout --foreground --preserve-status --signal=ALRM "$seconds" scripts/test.d/run-job "$LOGS" "$seconds" <<<"$queue" 9>&- |
        report_jobs "$queue"
}

# report_jobs QUEUE: prints each failed job's output at once, and a line for each suite when its last job has ended.
report_jobs() {
    local result seconds cpu_seconds suite name log
    local -A job_count=() ended_count=() began_at=() verdict=()
    while read -r suite _; do
        job_count[$suite]=$((${job_count[$suite]:-0} + 1))
    done <<<"$1"
    while IFS=$'\t' read -r result seconds cpu_seconds suite name log; do
        printf '%s\t%s\t%s\t%s\t%s\n' "$result" "$seconds" "$cpu_seconds" "$suite" "$name" >>"$LOGS/results"
        "$job_listener" "$result" "$seconds" "$name"
        if [ "$result" != ok ]; then
            printf '%s\nFAILED  %s: %s (%d s)\n' "$(<"$log")" "$suite" "$name" "$seconds"
            verdict[$suite]=FAILED
        fi
        [ "${began_at[$suite]:-$SECONDS}" -lt $((SECONDS - seconds)) ] || began_at[$suite]=$((SECONDS - seconds))
        ended_count[$suite]=$((${ended_count[$suite]:-0} + 1))
        if [ "${ended_count[$suite]}" = "${job_count[$suite]}" ]; then
            printf '%-7s %s (%d in %d s)\n' "${verdict[$suite]:-ok}" "$suite" "${job_count[$suite]}" $((SECONDS - ${began_at[$suite]}))
        fi
    done
}

# A test that passes can still ask for attention, with a line that begins with "NOTE: ".
print_notes() {
    grep -rhI --include='*.log' '^NOTE: ' "$LOGS" | sort -u || true
}

# Fails if a job has failed, or if none has run.
print_result() {
    local passed_count failed_count
    passed_count=$(grep -c '^ok' "$LOGS/results" || true)
    failed_count=$(grep -c '^FAILED' "$LOGS/results" || true)
    awk -F '\t' '$1 == "FAILED" { print "FAILED  " $4 ": " $5 }' "$LOGS/results"
    [ -s "$LOGS/results" ] || echo "No test matches."
    echo "$passed_count passed, $failed_count failed, $(cat "$LOGS"/{skipped,left-out} | wc -l) skipped"
    [ "$failed_count" = 0 ] && [ "$passed_count" -gt 0 ]
}
