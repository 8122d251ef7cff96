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

# own_setting NAME: fails if the server does not tell.
own_setting() { redis "${own?}" "CONFIG GET $1" | awk -v name="$1" 'is_told { print; exit } $0 == name { is_told = 1 } END { exit !is_told }'; }

# require_password_for SUCCESSOR: logs in there as this server would.
require_password_for() {
    replica_password=$(own_setting masterauth) || return 0
    replica_user=$(own_setting masteruser) login=PING
    [ -z "$replica_password" ] || login="AUTH ${replica_user:+$(print_quoted "$replica_user")} $(print_quoted "$replica_password")"
    ! print_line "$login" | redis_from_input "$1" | grep -qE 'NOAUTH|WRONGPASS|without any password' ||
        refuse no-masterauth "after a handover it could not log in to $1: correct its masterauth, and any masteruser"
}
