# Says what a restart of this PostgreSQL puts at risk.
# shellcheck shell=sh
# shellcheck disable=SC1091,SC2154 # The pack has these files, and sets these variables.
. "$ROLLCALL_PKG_PATH/lib.sh"

find_server unknown || unknown "its lock file names no running server"
sql -c "SELECT pg_is_in_recovery() OR EXISTS (SELECT FROM pg_stat_replication WHERE state IN ('streaming', 'catchup')
    AND application_name NOT IN ('pg_basebackup', 'pg_receivewal', 'barman_receive_wal'))" || unknown "$result"
[ "$result" = f ] || fail replicates
