# shellcheck shell=bash
# shellcheck disable=SC2154 # definition.sh and site.sh set the variables.
# Judges by what the client has seen, and by the errors that the hooks' shell has printed. It asks Rollcall nothing.

WRITES=$SITE/shared/trial/writes
# The numbers that are known to be lost, and were counted in an earlier verdict or for a fault.
KNOWN_LOSSES=$SITE/known-losses

# A release may come without one.
has_client() { declare -F write >/dev/null; }

start_load() {
    touch "$WRITES" "$KNOWN_LOSSES"
    has_client || return 0
    # shellcheck disable=SC2086 # A list.
    client load $ADDRESSES </dev/null 2>/dev/null &
    expect_writes || { tail -n 3 "$SITE"/shared/trial/reply.* >&2; return 1; }
}

# has_writes_since TIME: five, because one may have begun before that time.
has_writes_since() {
    awk -v since="$1" '$1 > since && $3 == "ok" { count++ } END { exit count < 5 }' "$WRITES"
}

# has_long_write_since TIME: only the clients with a long connection have numbers of this length.
has_long_write_since() {
    awk -v since="$1" '$1 > since && length($2) > 15 { count++ } END { exit !count }' "$WRITES"
}

# Fails unless the service acknowledges writes within recovery_seconds.
expect_writes() {
    local since=$EPOCHREALTIME deadline=$((SECONDS + recovery_seconds))
    has_client || return 0
    until has_writes_since "$since"; do
        [ $SECONDS -lt $deadline ] || { echo "the service has taken no writes for $recovery_seconds s" >&2; return 1; }
        sleep 0.2
    done
}

# Prints how many more acknowledged writes some member lacks. A replica gets 15 s to receive them.
count_new_losses() {
    local address deadline number received_by=$((SECONDS + 15))
    declare -F read_all >/dev/null || { echo 0; return; }
    awk '$3 == "ok" { print $2 }' "$WRITES" | sort | comm -23 - <(sort -u "$KNOWN_LOSSES") >"$SITE/expected"
    : >"$SITE/lost"
    for address in $ADDRESSES; do
        deadline=$((SECONDS + 15 + recovery_seconds))
        until client read_all "$address" >"$SITE/read" 2>"$SITE/read-error" &&
            tr -d '\r' <"$SITE/read" | sort -u | comm -23 "$SITE/expected" - >"$SITE/missing" &&
            { [ ! -s "$SITE/missing" ] || [ $SECONDS -ge $received_by ]; }; do
            [ $SECONDS -lt $deadline ] || { echo "can't read from $address: $(<"$SITE/read-error")" >&2; return 1; }
            sleep 1
        done
        cat "$SITE/missing" >>"$SITE/lost"
    done
    sort -u "$SITE/lost" | sed -n 1,5p | while read -r number; do
        printf 'write %s is lost; it was acknowledged at %(%T)T\n' "$number" "$(sed -n "s/\..* $number ok$//p" "$WRITES")"
    done >>"$SITE/case.log"
    sort -u "$SITE/lost" | tee -a "$KNOWN_LOSSES" | wc -l
}

# Counts all losses until now for the injected fault. Call it before Rollcall's next step.
account_for_fault() {
    count_new_losses >>"$SITE/fault-losses"
}

# The case injects a fault, so max_gap does not apply.
note_fault() {
    touch "$SITE/fault-losses"
}

# fail_case MESSAGE: ends the case with this verdict. Only lost writes replace it.
fail_case() {
    tee "$SITE/verdict" <<<"${1:?fail_case needs a message}" >&2
    return 1
}

# In a pipeline or a substitution, an unset variable ends only that part. A guard then passes unseen.
first_unset_variable() {
    grep -shaE -m 1 ': (parameter not set|unbound variable)$' "$SITE"/m*/var/lib/rollcall-node/svc/*/logs/*.log | sed -n 1p || true
}

# summarize START END: prints the acknowledged writes, the failed ones, and the longest time without an acknowledgement.
summarize() {
    sort -n "$WRITES" | awk -v last="$1" -v start="$1" -v end="$2" '
        function gap_until(time) { if (time - last > longest) longest = time - last; last = time }
        $1 >= start && $1 <= end { count[$3]++; if ($3 == "ok") gap_until($1) }
        END { gap_until(end); printf "%d %d %.1f\n", count["ok"], count["failed"], longest }'
}

print_row() {
    printf '%-30s %7s %7s %7s %7s %14s %6s  %s\n' "$@"
}

# judge CASE START EXIT_CODE: prints the case's row, and fails unless it has passed.
judge() {
    local verdict=passed acknowledged failed gap shell_error lost=unknown fault_losses=-
    if [ "$3" != 0 ] || ! expect_writes 2>>"$SITE/case.log"; then
        verdict="FAILED: $(grep -m 1 '^the service has taken no' "$SITE/case.log" || tail -n 1 "$SITE/case.log")"
    fi
    read -r acknowledged failed gap < <(summarize "$2" "$EPOCHREALTIME")
    if [ -e "$SITE/fault-losses" ]; then
        fault_losses=$(awk '{ sum += $1 } END { print sum + 0 }' "$SITE/fault-losses")
    elif [ -n "$max_gap" ] && awk -v gap="$gap" -v limit="$max_gap" 'BEGIN { exit gap <= limit }'; then
        verdict="FAILED: writes paused for more than $max_gap s"
    fi
    [[ $failed = 0 || " $cases_without_failures " != *" $1 "* ]] || verdict="FAILED: writes have failed"
    shell_error=$(first_unset_variable)
    [ -z "$shell_error" ] || verdict="FAILED: a hook has used an unset variable: ${shell_error##*/}"
    [ ! -s "$SITE/verdict" ] || verdict="FAILED: $(<"$SITE/verdict")"
    lost=$(count_new_losses) || { lost=unknown && [ "$verdict" != passed ]; } || verdict="FAILED: the writes can't be read"
    [[ $lost = 0 || $lost = unknown ]] || verdict="FAILED: acknowledged writes are lost"
    gap+=' s'
    if [ -n "$RELEASE_FOLDER" ]; then
        fault_losses=$(witness_columns)
        declare -F read_all >/dev/null || lost=-
        has_client || acknowledged=- failed=- gap=-
    fi
    print_row "$1" "$acknowledged" "$failed" "$gap" "$lost" "$fault_losses" "$((EPOCHSECONDS - ${2%.*})) s" "$verdict"
    rm -f "$SITE/fault-losses"
    [ "$verdict" = passed ]
}
