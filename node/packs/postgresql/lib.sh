# Shared code of the PostgreSQL hooks: finds the service's data and its server, and talks to it.
# shellcheck shell=sh

. "$ROLLCALL_PKG_PATH/common/pack.sh"
. "$ROLLCALL_PKG_PATH/programs.sh"

require_numbers port consumer_seconds
require_paths data_dir

# Sets $data_dir to the folder of the postmaster that is the unit's main process, or a child of it.
data_dir_from_process() {
    [ -n "${ROLLCALL_PID:-}" ] || return 1
    for process in "$ROLLCALL_PID" $(cat "/proc/$ROLLCALL_PID/task/$ROLLCALL_PID/children" 2>/dev/null); do
        if [ "$(head -n 1 "/proc/$process/cwd/postmaster.pid" 2>/dev/null)" = "$process" ]; then
            data_dir=$(readlink "/proc/$process/cwd")
            return
        fi
    done
    return 1
}

# Sets $data_dir to what the unit's command or Debian's configuration names, or else to what a health check saw last.
data_dir_from_files() {
    data_dir=$(printf '%s\n' "${ROLLCALL_UNIT_COMMAND:-}" | sed -nE '/^(-D|--pgdata)$/{n;p;q}; s/^(-D|--pgdata=)//p;T;q')
    instance=$(real_unit_name)
    case $instance in
        postgresql@*-*)
            instance=${instance#*@} && instance=${instance%.service}
            data_dir=$(sed -n "s/^\s*data_directory[ =]*'\([^']*\)'.*/\1/p" \
                "/etc/postgresql/${instance%%-*}/${instance#*-}/postgresql.conf" 2>/dev/null | tail -n 1)
            ;;
    esac
    case $data_dir in /*) [ ! -e "$data_dir/PG_VERSION" ] || return 0 ;; esac
    data_dir=$(head -n 1 "$data/last-data-dir" 2>/dev/null)
}

if [ -z "$unit" ]; then
    : "${data_dir:=$data/db}"
elif [ -z "$data_dir" ]; then
    data_dir_from_process || data_dir_from_files
fi

if [ -z "$bin_dir" ]; then
    major=$(stored_major "$data_dir")
    case $major in damaged) unknown "$data_dir/PG_VERSION is damaged: restore it" ;; "") major='[1-9][0-9]' ;; esac
    for folder in /usr/lib/postgresql/$major/bin /usr/pgsql-$major/bin; do
        [ ! -x "$folder/postgres" ] || PATH=$folder:$PATH
    done
fi

# Debian's units send the server's output to a file.
report_postgresql_log() {
    instance=$(real_unit_name) && instance=${instance%.service}
    case $instance in postgresql@*-*) report_log_file "/var/log/postgresql/postgresql-${instance#*@}.log" ;; esac
}

require_data() {
    [ -z "$unit" ] || [ -r "$data_dir/PG_VERSION" ] ||
        unknown "can't find the data of $unit: use a unit such as postgresql@15-main.service, or set data_dir"
}

# With `supervise`: the configuration file of this release.
release_config() {
    printf "include '%s'\n%s\n" "$(print_line "$data_dir" | sed "s/['\\]/&&/g")/postgresql.conf" "$options"
}

# find_server ON_OTHER_SERVER: takes the address from the server's own lock file. Fails if the server does not run. If it
# is not the service's process, calls the given function with a message.
find_server() {
    require_data
    [ -r "$data_dir/postmaster.pid" ] || return 1
    {
        read -r pid; read -r _; read -r _; read -r server_port; read -r socket_dir; read -r address
    } <"$data_dir/postmaster.pid"
    # After a crash, another process may have the pid. A unit's sandbox may hide the folder of its main process.
    # shellcheck disable=SC3013 # dash, bash and BusyBox all have -ef.
    [ "/proc/$pid/cwd" -ef "$data_dir" ] || { [ "$pid" = "${ROLLCALL_PID:-none}" ] && [ ! -e "/proc/$pid/cwd" ]; } ||
        return 1
    is_service_process "$pid" ||
        "$1" "the server in $data_dir (pid $pid) is not a process of ${unit:-this service}: correct data_dir, or stop it"
    [ "$address" != "*" ] || address=localhost
    case $socket_dir in "" | /* | @*) ;; *) socket_dir=$data_dir/$socket_dir ;; esac
    server_host=${socket_dir:-$address}
}

# sql PSQL_ARGUMENT…: sets $result to the rows or to the error. The address is not in the environment, where it would
# fill the gaps of primary_conninfo.
sql() {
    set -- psql -X -w -q -A -t -F " " -v ON_ERROR_STOP=1 -h "$server_host" -p "$server_port" -U "$username" -d postgres "$@"
    result=$(PGCONNECT_TIMEOUT=5 PGAPPNAME=rollcall \
        PGOPTIONS='-c statement_timeout=0 -c client_min_messages=error' "$@" 2>&1)
}

# ask PSQL_ARGUMENT…: like `sql`, but an error ends a hook before the stop.
ask() {
    sql "$@" || state_unknown "$result"
}

# Needs `find_server` and common/postgresql-start.sh.
describe_last_start() {
    # The link of a program that a package has replaced ends in " (deleted)".
    program=$(readlink "/proc/$pid/exe") && program=${program% (deleted)}
    [ -x "$program" ] || program=$(command -v postgres)
    ask -c "SHOW config_file"
    describe_start "$program" "$data_dir" "$result" "$pid"
}
