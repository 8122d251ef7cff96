# Keeps a primary down whose start would empty its replicas. A server that is down can't tell, and the agent skips its `drain`.
# shellcheck shell=sh
# shellcheck disable=SC2154 # lib.sh and persistence.sh set the variables.

# Needs `judge_persistence`.
record_start_safety() {
    if has_line role:master && has_had_replicas && [ "$persistence" != kept ] && ! is_waived cache; then
        remember unsafe-start || true
    else
        forget unsafe-start
    fi
}

# Prints the host and port that the server would follow after its next start.
configured_primary() { print_line "$conf_primary" | tr -d "\"'" | grep -vixE 'no\s+one'; }

# The remedy is a change of the file, because a turn that has stopped the unit blocks a start by hand.
require_safe_start() {
    [ ! -e "$data/unsafe-start" ] || is_accepted cache || [ -n "$(configured_primary)" ] ||
        fail "this primary's start would empty its replicas: promote one, and name it with replicaof in this server's file; or set accept = \"cache\""
}
