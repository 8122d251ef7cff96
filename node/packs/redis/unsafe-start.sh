# Keeps a primary down whose start would empty its replicas. A server that is down can't tell, and the agent skips its `drain`.
# shellcheck shell=sh
# shellcheck disable=SC2154 # common/pack.sh and persistence.sh set the variables.

# Needs `judge_persistence`.
record_start_safety() {
    if has_line role:master && has_had_replicas && [ "$persistence" != kept ] && ! is_waived cache; then
        remember unsafe-start || true
    else
        forget unsafe-start
    fi
}

require_safe_start() {
    [ ! -e "$data/unsafe-start" ] || is_accepted cache ||
        fail "this primary's start would empty its replicas: promote one, and start this server by hand as its replica; or set accept = \"cache\""
}
