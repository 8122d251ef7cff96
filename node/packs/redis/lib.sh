# Shared code of the hooks for Redis without failover.
# shellcheck shell=sh

. "$ROLLCALL_PKG_PATH/common/pack.sh"
[ -n "$unit" ] || unknown "the pack redis needs driver = \"systemd\""
. "$ROLLCALL_PKG_PATH/programs.sh"
. "$ROLLCALL_PKG_PATH/config.sh"
. "$ROLLCALL_PKG_PATH/connection.sh"
. "$ROLLCALL_PKG_PATH/info.sh"

# Redis 6 takes one pattern in each command.
read_own_state() { read_own_info "INFO commandstats$newline$(printf 'CONFIG GET %s\n' save shutdown-on-sigterm dir dbfilename 'append*name')"; }

# has_line TEXT: in $info.
has_line() { case $info$newline in *"$newline$1$newline"*) ;; *) false ;; esac; }

# A backup with `redis-cli --rdb` looks like a replica without a port.
replica_count() { online_replicas | grep -cv ':0$'; }

# Replaces the replica's $info with its primary's answer, which may be an error. Fails if there is none.
# It logs in as the replica does.
ask_primary() {
    set -- "${quoted_username?}" "${quoted_password?}" "${tls?}"
    quoted_username=$quoted_primary_user
    quoted_password=$quoted_primary_password
    tls=$conf_tls
    read_info "$(field master_host):$(number master_port)" "INFO${newline}CONFIG GET min-replicas-to-write" ||
        case $info in *NOAUTH* | *NOPERM* | *DENIED* | *"ERR "*) ;; *) false ;; esac
    set -- "$@" $?
    quoted_username=$1 quoted_password=$2 tls=$3
    return "$4"
}

addresses_of() { timeout "$query_seconds" getent ahosts -- "$1" | cut -d ' ' -f 1 | sort -u; }
