# Shared code of the packs galera and mariadb: talks to the server, and reads its option files.
# shellcheck shell=sh

. "$ROLLCALL_PKG_PATH/common/pack.sh"

pins() { echo "${version:+$(package_name mariadb-server MariaDB-server)=$version} $extra_packages"; }

# sql_as root|mysql STATEMENTS [OPTION…]: the socket needs no TLS, and never counts towards max_connect_errors.
sql_as() {
    account=$1 && shift
    set -- --host=localhost --protocol=socket --batch --skip-table --skip-vertical --skip-column-names --execute "$@"
    case $account in
        root) set -- mariadb ${defaults_file:+"--defaults-extra-file=$defaults_file"} "$@" ;;
        mysql) set -- setpriv --reuid=mysql --regid=mysql --init-groups --reset-env mariadb --user=mysql "$@" ;;
    esac
    # shellcheck disable=SC2154 # common/pack.sh sets the limit.
    reply=$(HOME=~root timeout "$query_seconds" "$@" 2>&1) && return
    : "${reply:=no answer within $query_seconds s}"
    return 1
}

is_login_denied() { case $reply in *"ERROR 1045 "* | *"ERROR 1698 "*) ;; *) false ;; esac; }

# sql STATEMENTS [OPTION…]: sets $reply to the rows or to the error. The server logs each denied login, so this remembers one.
sql() {
    if [ -z "$defaults_file" ] && [ -e "$data/root-is-denied" ]; then
        sql_as mysql "$@" && return
        forget root-is-denied
        is_login_denied || return 1
    fi
    sql_as root "$@" && return
    [ -z "$defaults_file" ] && is_login_denied || return 1
    denial="$reply: put the password into root's .my.cnf, or set defaults_file"
    sql_as mysql "$@" || { reply=$denial && return 1; }
    remember root-is-denied || true
}

# option NAME: the value in the server's option files.
option() { my_print_defaults --mysqld | sed -n "s/^--$(echo "$1" | sed 's/_/[-_]/g')=//p" | tail -n 1; }

# Debian installs Galera with every MariaDB, so only the process can tell.
has_loaded_galera() { grep -qsF galera "/proc/${ROLLCALL_PID:-none}/maps"; }

require_upgraded_tables() {
    ! is_in_turn || ! pgrep -x 'mariadb-upgrade|mysql_upgrade' >/dev/null || critical "mariadb-upgrade still runs"
}
