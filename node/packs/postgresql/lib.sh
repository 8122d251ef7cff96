# Shared code of the PostgreSQL hooks.
# shellcheck shell=sh

. "$ROLLCALL_PKG_PATH/common/pack.sh"
. "$ROLLCALL_PKG_PATH/common/postgresql.sh"

config_dir=
case $unit in
    "") : "${data_dir:=$data/db}" ;;
    postgresql@*-*)
        instance=${unit#*@} && instance=${instance%.service}
        config_dir=/etc/postgresql/${instance%%-*}/${instance#*-}
        : "${data_dir:=$(sed -n "s/^\s*data_directory[ =]*'\([^']*\)'.*/\1/p" "$config_dir/postgresql.conf" | tail -n 1)}"
        ;;
esac
: "${config_dir:=$data_dir}"
[ -z "$unit" ] || [ -r "$data_dir/PG_VERSION" ] ||
    unknown "can't find the data of $unit: use a unit such as postgresql@15-main.service, or set data_dir"

if [ -z "$bin_dir" ]; then
    major='[1-9][0-9]'
    [ ! -r "$data_dir/PG_VERSION" ] || read -r major <"$data_dir/PG_VERSION"
    # Root runs these programs too, so the server's user must not be able to choose the folder.
    case $major in */* | *" "*) unknown "$data_dir/PG_VERSION is damaged" ;; esac
    for folder in /usr/lib/postgresql/$major/bin /usr/pgsql-$major/bin; do
        [ ! -x "$folder/postgres" ] || PATH=$folder:$PATH
    done
fi

pins() {
    echo "$(postgresql_pin "$version") $extra_packages"
}

# Takes the address from the server's own lock file. Fails if the server does not run.
find_server() {
    [ -r "$data_dir/postmaster.pid" ] || return 1
    { read -r pid; read -r _; read -r _; read -r PGPORT; read -r socket_dir; read -r address; } <"$data_dir/postmaster.pid"
    # After a crash, another process may have the pid.
    # shellcheck disable=SC3013 # dash, bash and BusyBox all have -ef.
    [ "/proc/$pid/cwd" -ef "$data_dir" ] || return 1
    [ "$address" != "*" ] || address=localhost
    export PGPORT PGHOST="${socket_dir:-$address}" PGUSER="$username" PGCONNECT_TIMEOUT=5 PGAPPNAME=rollcall
}

# sql PSQL_ARGUMENT…: sets $result to the rows or to the error.
sql() {
    set -- psql -X -w -q -A -t -v ON_ERROR_STOP=1 -d postgres "$@"
    result=$(PGOPTIONS='-c statement_timeout=0 -c client_min_messages=error' "$@" 2>&1)
}

# check_config FOLDER: lets the server parse the postgresql.conf there. Sets $result to the errors, without the
# offending text of a syntax error, which may be part of a password.
check_config() {
    result=$(LC_ALL=C postgres -C port -D "$1" 2>&1) && return
    result=$(printf '%s\n' "$result" | sed -E 's/.*(LOG|FATAL): +//; s/, near token.*//')
    return 1
}
