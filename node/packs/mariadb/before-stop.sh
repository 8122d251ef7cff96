# The checks before every way down. They need lib.sh.
# shellcheck shell=sh
# shellcheck disable=SC2154 # lib.sh sets the variables.

# BOUND: the search for MEMORY tables reads the definition of every table. A hook has one minute.
# shellcheck disable=SC2034 # server.sh uses it.
query_seconds=45

# is_set_at_next_start NAME: whether the option files or the unit's MYSQLD_OPTS turn this option on.
is_set_at_next_start() {
    { my_print_defaults --mysqld; systemctl show --value -p Environment "$unit" | sed 's/MYSQLD_OPTS=//' | tr ' "' '\n'; } |
        awk -F = -v name="$1" '
            { $0 = tolower($0); gsub(/_/, "-"); sub(/^--(loose-)?(enable-)?/, "") }
            $1 == name { is_set = NF == 1 || $2 !~ /^(0|off|false|none)?$/ }
            $1 == "skip-" name || $1 == "disable-" name { is_set = 0 }
            END { exit !is_set }'
}

require_no_galera() {
    if has_loaded_galera; then
        refuse galera "it runs Galera, whose quorum this pack does not guard: run rollcall upgrade $ROLLCALL_GROUP --pack galera"
    elif is_set_at_next_start wsrep-on && is_set_at_next_start wsrep-provider; then
        refuse galera "its next start would load Galera: turn wsrep_on off, or start the cluster yourself and change to the pack galera"
    fi
}

# A source that has failed passes, because the turn may be its repair.
require_replication() {
    case $state in
        stopped) refuse stopped-replica "its replication from $host is stopped, and a restart may start it: $stopped_advice" ;;
        connecting)
            [ -e "$data/never-healthy" ] ||
                refuse no-source "it can't reach $host, so it could not replicate after a restart, and may hold the last writes"
            ;;
    esac
}

require_no_rows_in_memory() {
    ! is_accepted cache || return 0
    if $has_binary_log && [ -e "$data/had-replicas" ]; then
        effect="here and on its replicas"
    elif [ "$source_count" != 0 ]; then
        effect="on this replica alone"
    else
        return 0
    fi
    # The first read after a start logs a TRUNCATE. On a replica, that would be a transaction which its primary lacks.
    sql "$(is_primary || echo 'SET sql_log_bin = 0;') $(cat "$ROLLCALL_PKG_PATH/memory-tables.sql")" || state_unknown "$reply"
    table=$(print_line "$reply" | sed -n 's/^memory\t//p;T;q')
    [ -z "$table" ] || refuse cache "a restart would empty the MEMORY table $table $effect: change its engine"
}

# Needs `read_state`.
require_safe_restart() {
    for_each_source require_replication
    if is_primary && $is_writable && is_set_at_next_start read-only; then
        refuse read-only "this primary would start with read_only: remove that from its option files"
    fi
    require_no_rows_in_memory
}

require_safe_stop() {
    service_runs || finish 0 "the server is down"
    require_no_galera
    read_state || state_unknown "$reply"
    require_safe_restart
}
