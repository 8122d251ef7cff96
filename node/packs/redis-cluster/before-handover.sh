# What the packs for Redis Cluster and Sentinel check before a handover pauses writes.
# shellcheck shell=sh

failure_count_file=${data?}/failed-handovers

failed_handover_count() { sed -n '/^[0-9][0-9]*$/p' "$failure_count_file" 2>/dev/null | grep -m 1 . || echo 0; }
# count_failed_handover WEIGHT
count_failed_handover() { set -- $(($(failed_handover_count) + $1)) && echo "$1" >"$failure_count_file"; }

# require_few_failures LIMIT WHOSE_LOGS
require_few_failures() {
    [ "$(failed_handover_count)" -lt "$1" ] ||
        refuse failed-handover "a handover has paused writes in vain: find the cause in the $2' logs, and remove $failure_count_file"
}

# require_password_for SUCCESSOR
require_password_for() {
    [ "$(redis "${own?}" "CONFIG GET masterauth" | tr -d '\r' | sed '/^$/d' | tail -n 1)" = masterauth ] || return 0
    ! echo PING | redis_from_input "$1" | grep -q NOAUTH ||
        refuse no-masterauth "after a handover it could not follow $1, which asks for AUTH: set masterauth here too"
}
