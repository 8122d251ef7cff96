# Finds a MEMORY table with rows. Needs `read_state`.
# shellcheck shell=sh
# shellcheck disable=SC2154 # lib.sh sets the variables.

# BOUND: a search reads the definition of every table, so the health check leaves this many seconds between two.
search_interval=600

# record_memory_table ROW: sets $table from a row of memory-tables.sql, which may be empty.
record_memory_table() {
    table=${1#* * }
    read_uptime
    printf '%s\n' "$(process_name)" "$now $1" >"$data/memory-table" || true
}

# find_memory_table [CONDITION]: sets $table, which may be empty, or fails with the cause in $reply.
find_memory_table() {
    # The first read after a start logs a TRUNCATE. On a replica, that would be a transaction which its primary lacks.
    sql "SET max_statement_time = $query_seconds; $(is_primary || echo 'SET sql_log_bin = 0;')
        $(sed "s/AND TRUE/AND ${1:-TRUE}/" "$ROLLCALL_PKG_PATH/memory-tables.sql")" || return
    record_memory_table "$(print_line "$reply" | sed -n 's/^memory\t//p;T;q')"
}

# Sets $table for a health check. It checks the last search's table each time, so that the refusal ends with its cause.
recall_memory_table() {
    table=''
    # BOUND: two more questions fit into the check.
    query_seconds=$((query_seconds / 2))
    if [ -s "$data/memory-table" ]; then
        { read -r searched_process; read -r searched_at schema_hex name_hex table; } <"$data/memory-table"
        read_uptime
        if [ "$searched_process" != "$(process_name)" ]; then
            # The restart has emptied the tables, and the server's role may be unclear until its replicas are back.
            record_memory_table ''
            return
        elif [ -n "$table" ]; then
            find_memory_table "table_schema = _utf8 x'$schema_hex' AND table_name = _utf8 x'$name_hex'"
            [ -z "$table" ] || return 0
        elif [ $((now - ${searched_at:-0})) -lt $search_interval ]; then
            return
        fi
    fi
    find_memory_table || record_memory_table ''
}
