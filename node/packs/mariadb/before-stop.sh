# Why the server must not stop. The health check reports what lasts, and the hooks before a stop check it again. Needs lib.sh.
# shellcheck shell=sh
# shellcheck disable=SC2154 # lib.sh sets the variables.

. "$ROLLCALL_PKG_PATH/refusals.sh"
. "$ROLLCALL_PKG_PATH/memory-tables.sh"

# BOUND: a hook before a stop has one minute.
# shellcheck disable=SC2034 # server.sh uses it.
[ "$hook_name" = health-check ] || query_seconds=45

# is_set_at_next_start NAME: whether the option files or the unit's MYSQLD_OPTS turn this option on.
is_set_at_next_start() {
    { my_print_defaults --mysqld; systemctl show --value -p Environment "$unit" | sed 's/MYSQLD_OPTS=//' | tr ' "' '\n'; } |
        awk -F = -v name="$1" -v major="${server_version%%.*}" '
            { $0 = tolower($0); gsub(/_/, "-"); sub(/^--(loose-)?(enable-)?/, "") }
            $1 == name { is_set = NF == 1 || $2 !~ /^(0|off|false|none)?$/ }
            # The server takes any other word for OFF, also "yes". The levels exist from version 12 on.
            $1 == name && name == "read-only" && NF > 1 { is_set = $2 ~ /^(1|on|true)$/ || (major >= 12 && $2 ~ /^([23]|no-lock.*)$/) }
            $1 == "skip-" name || $1 == "disable-" name { is_set = 0 }
            END { exit !is_set }'
}

check_galera() {
    if has_loaded_galera; then
        add_obstacle galera "it runs Galera, whose quorum this pack does not guard: run rollcall upgrade $ROLLCALL_GROUP --pack galera"
    elif is_set_at_next_start wsrep-on && is_set_at_next_start wsrep-provider; then
        add_obstacle galera "its next start would load Galera: turn wsrep_on off, or start the cluster yourself and change to the pack galera"
    fi
}

# A source that has failed passes, because the turn may be its repair.
check_source() {
    case $state in
        stopped | paused) add_obstacle stopped-replica "its replication from $host is stopped, and a restart may start it: $stopped_advice" ;;
    esac
}

check_rows_in_memory() {
    [ -z "$obstacle" ] && ! is_waived cache || return 0
    if $has_binary_log && [ -e "$data/had-replicas" ]; then
        effect="here and on its replicas"
    elif [ "$source_count" != 0 ]; then
        effect="on this replica alone"
    else
        return 0
    fi
    if [ "$hook_name" = health-check ]; then recall_memory_table; else find_memory_table || state_unknown "$reply"; fi
    [ -z "$table" ] || add_obstacle cache "a restart would empty the MEMORY table $table $effect: change its engine"
}

# A former primary may have no source yet.
is_replicated() { [ "$source_count" != 0 ] || [ -e "$data/had-replicas" ]; }

# Needs `read_state`.
check_restart() {
    for_each_source check_source
    if is_primary && $is_writable && is_set_at_next_start read-only; then
        add_obstacle read-only "this primary would start with read_only: remove that from its option files"
    elif ! $is_writable && is_replicated && ! is_set_at_next_start read-only; then
        add_obstacle writable "it is read-only, but would start writable and take writes that its primary lacks: put read_only into its option files"
    fi
    check_rows_in_memory
}

require_no_galera() {
    check_galera
    require_no_obstacle
}

# The health check does not report this, because each restart of the source causes it.
require_connection() {
    [ "$state" != connecting ] || [ -e "$data/never-healthy" ] ||
        refuse no-source "it can't reach $host, so it could not replicate after a restart, and may hold the last writes"
}

# The default binlog_format replicates a session's temporary tables, and its later statements read them.
# Replication that has failed passes, because the turn may be its repair.
require_no_temporary_table() {
    [ "$state" = running ] || return 0
    sql "SHOW GLOBAL STATUS LIKE 'Slave_open_temp_tables'" || state_unknown "$reply"
    case $reply in *_tables?[1-9]*) ;; *) return 0 ;; esac
    message="a restart would drop a replicated temporary table, and may break the replication: let its session end, or use binlog_format = ROW"
    # Such a table often lasts only a moment, so `preflight` waits too.
    is_accepted temporary-table || state_unknown "$message; or set accept = \"temporary-table\""
}

require_safe_restart() {
    check_restart
    require_no_obstacle
    for_each_source require_connection
    for_each_source require_no_temporary_table
}

# A dump marks its queries. A local program also counts between them.
require_no_dump() {
    sql "SELECT id FROM information_schema.processlist WHERE info LIKE 'SELECT /*!40001 SQL_NO_CACHE */%'" || state_unknown "$reply"
    [ -n "$reply" ] || pgrep --ns "${ROLLCALL_PID:-$$}" --nslist pid -x 'mariadb-dump|mysqldump|mariadb-backup|mariabackup|mydumper' >/dev/null || return 0
    refuse running-dump "a dump or a backup is running, and a stop would cut it: let it end"
}

require_safe_stop() {
    service_runs || finish 0 "the server is down"
    require_no_galera
    read_state || state_unknown "$reply"
    require_safe_restart
    require_no_dump
}
