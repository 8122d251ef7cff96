# Asks a server that is not in cluster mode about itself.
# shellcheck shell=sh
# shellcheck disable=SC2034 # The hooks read $problem.

own=${host?}:${port?}

# is_ok HOST:PORT COMMAND
is_ok() { redis "$1" "$2" | tail -n 1 | grep -qx OK; }

# read_info HOST:PORT [COMMAND]: sets $info, or fails and sets $problem. redis-cli exits with 0 on an error reply.
read_info() {
    info=$(redis "$1" "${2:-INFO}" | tr -d '\r')
    case $info in *"${newline?}role:"*) return 0 ;; esac
    problem="can't query Redis at $1: $(print_line "${info:-no answer}" | sed '/^OK$/d; /^$/d; s/, with args.*//; q')"
    return 1
}

# field NAME: its value in $info, if that is a plain word.
field() { print_line "$info" | sed -n "s/^$1:\([A-Za-z0-9.:_-]*\)\$/\1/p"; }
number() { print_line "$info" | sed -n "s/^$1:\([0-9]*\)\$/\1/p"; }
# After a power cut, the old connection of a replica stays online until repl-timeout.
online_replicas() { print_line "$info" | sed -n 's/^slave[0-9]*:ip=\([^,]*\),port=\([0-9]*\),state=online.*/\1:\2/p' | sort -u; }
is_watched() { case $info in *" name=sentinel-"*) ;; *) false ;; esac; }

# measure_lag OWN_OFFSET: sets $lag from the primary's $info. That was read later, so some of the difference may be new writes.
measure_lag() {
    primary_offset=$(number master_repl_offset)
    lag=$((primary_offset - $1))
    if [ "$lag" -gt "${max_lag_bytes?}" ] && read_info "$own" "INFO replication"; then
        own_offset=$(number slave_repl_offset)
        lag=$((primary_offset - ${own_offset:-$1}))
    fi
}

# read_own_info [MORE_COMMANDS]
# shellcheck disable=SC2120 # Not every pack asks for more.
read_own_info() {
    read_info "$own" "INFO${newline}CLIENT LIST TYPE normal${1:+$newline$1}" || return
    is_service_process "$(number process_id)" && return
    problem="the server at $own is not part of ${unit?}: set config_file, or host and port"
    return 1
}
