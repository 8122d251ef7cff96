# Shared code of the MariaDB hooks. A source is a server from which this one replicates.
# shellcheck shell=sh

. "$ROLLCALL_PKG_PATH/server.sh"

require_numbers max_lag_seconds reconnect_seconds backup_seconds

# The check for Galera reads the option files before it asks the server.
server_version=''

# Sets the variables below, or fails with the cause in $reply.
# shellcheck disable=SC2034 # The hooks use them.
read_state() {
    sql "SELECT @@version, @@read_only, @@log_bin, @@pid_file; SHOW GLOBAL STATUS LIKE 'Rpl_semi_sync_slave_status';
        SHOW SLAVE HOSTS; SHOW ALL SLAVES STATUS" --column-names || return
    rows=$(print_line "$reply" | awk -f "$ROLLCALL_PKG_PATH/state.awk")
    server_version='' is_writable=false has_binary_log=false pid_file=''
    replica_hosts='' replica_count=0 source_count=0 stopped_count=0 is_mutual=false is_semi_synchronous=false
    while read -r kind rest; do
        case $kind in
            version) server_version=${rest%% *} ;;
            writable) is_writable=true ;;
            binary-log) has_binary_log=true ;;
            pid-file) pid_file=$rest ;;
            replica) replica_hosts="$replica_hosts $rest" replica_count=$((replica_count + 1)) ;;
            source)
                source_count=$((source_count + 1))
                case ${rest%% *} in stopped | paused) stopped_count=$((stopped_count + 1)) ;; esac
                ;;
            mutual) is_mutual=true ;;
            semi-synchronous) is_semi_synchronous=true ;;
        esac
    done <<ROWS
$rows
ROWS
    [ -n "$server_version" ] || { reply="the client prints an unknown format: check its option files" && return 1; }
    check_process=true
    [ ! -f "$pid_file" ] || is_service_process "$(head -n 1 "$pid_file")" ||
        { reply="another server than $unit answers: set defaults_file to an option file with its socket" && return 1; }
    [ "$replica_count" = 0 ] || remember had-replicas || true
}

# for_each_source COMMAND…: runs it with the variables below. $state is running, connecting, stopped, failed,
# or paused if only the SQL thread is stopped.
# shellcheck disable=SC2034 # The commands use them.
for_each_source() {
    while read -r kind state host lag error position connection; do
        [ "$kind" != source ] || "$@" </dev/null
    done <<ROWS
$rows
ROWS
}

# A promoted replica often keeps its stopped source.
is_primary() {
    [ "$source_count" != 0 ] || return 0
    $is_writable && [ "$replica_count" != 0 ] && { $is_mutual || [ "$stopped_count" = "$source_count" ]; }
}

# It differs after each restart.
process_name() { echo "$(cat /proc/sys/kernel/random/boot_id) ${ROLLCALL_PID:-}"; }

# shellcheck disable=SC2034 # The hooks use it.
stopped_advice="run START SLAVE, or RESET SLAVE ALL if it is no replica"
