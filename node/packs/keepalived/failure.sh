# Remembers a failed handover, because each further try would interrupt the clients again.
# shellcheck shell=sh

failure_file=/run/$(basename "${unit?}" .service).no-handover
# BOUND: longer than a night's window, and over before the next one.
FAILURE_HOURS=12

# record_failure RISK CAUSE [TARGET]: a good answer of the target shows that the standby is repaired.
record_failure() { print_line "$1|${3:-}|$2" >"$failure_file"; }
forget_failure() { rm -f "$failure_file"; }

# Sets $obstacle to the cause and the advice, or else forgets the failure.
has_recent_failure() {
    [ -s "$failure_file" ] && IFS='|' read -r risk witness cause <"$failure_file" || return
    if is_accepted "$risk" || [ -z "$(find "$failure_file" -mmin -$((FAILURE_HOURS * 60)))" ] ||
        { [ -n "$witness" ] && [ "$(ask "$witness" 2)" = good ]; }; then
        forget_failure
        return 1
    fi
    advice="repair it, then wait $FAILURE_HOURS h or delete $failure_file here; or run \`rollcall upgrade ${ROLLCALL_GROUP%.default} --set accept=$risk\`"
    [ "$risk" != no-successor ] || advice="$advice if there is none"
    # shellcheck disable=SC2034 # The hooks read it. BOUND: a fact has 200 characters.
    obstacle=$(printf '%.*s: %s' $((198 - ${#advice})) "$cause" "$advice")
}
