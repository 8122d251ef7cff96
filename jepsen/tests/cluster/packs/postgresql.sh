# shellcheck shell=bash
# A primary and a streaming standby.
# shellcheck disable=SC2034 # lib.sh reads them.
PACK=postgresql SERVICE_USER=postgres
PATH=$(printf '%s\n' /usr/lib/postgresql/*/bin | tail -n 1):$PATH

node_config() {
    echo "port=5432"
    [ "$1" = 1 ] || echo "data_dir=$SITE/data-2/db"
}

as_postgres() {
    setpriv --reuid postgres --regid postgres --clear-groups "$@"
}

# sql SOCKET_FOLDER STATEMENT
sql() {
    as_postgres psql -XqAt -v ON_ERROR_STOP=1 -h "$SITE/$1" <<<"$2"
}

# create_standby PRIMARY_SOCKET_FOLDER
create_standby() {
    install -d -o postgres data-2
    as_postgres pg_basebackup -h "$SITE/$1" -c fast -R -D data-2/db
    printf "port = 5432\nlisten_addresses = ''\nunix_socket_directories = '%s'\n" "$SITE"/data-2 >>data-2/db/postgresql.conf
}

assert_runs() {
    prints "^${1}0MB" sql data-2 "SHOW shared_buffers"
    prints "^${1}0MB" sql node-1/svc/db.default/data "SHOW shared_buffers"
}

rolls_without_losing_a_write() {
    pack 1 "options=shared_buffers = 10MB"
    pack 2 "options=shared_buffers = 20MB"
    start_agents 1 "max_unavailable_per_set = 1"
    roll 1
    sql node-1/svc/db.default/data "ALTER USER postgres PASSWORD \$\$$PASSWORD\$\$"
    create_standby node-1/svc/db.default/data
    start_agent 2
    eventually prints '^2$' count_members '.health == "healthy"'
    await_rollout
    assert_set "cluster-$(sql data-2 "SELECT system_identifier FROM pg_control_system()")" 2
    update_and_roll_back_under_load postgresql 127.0.0.1:5432
    # One for the base backup, and one for each drain.
    prints '^3$' grep -c "checkpoint starting: immediate force wait" node-1/svc/db.default/logs/run.log
    prints '^2$' grep -c "database system is shut down" node-1/svc/db.default/logs/run.log
}

checks_refuse() {
    pack 1 long_transaction_seconds=0 max_lag_bytes=1000 "options=shared_buffers = 10MB"
    says 0 "the server is down" 1 drain
    start 1
    eventually says 0 primary 1 health-check
    check_release
    check_files
    check_sessions
    check_standby
    says 2 "does not run" 1 health-check
    mv data-1/db data-1/unmounted
    says 1 "held a database and is now empty" 1 init
}

check_release() {
    says 0 "" 1 preflight
    says 1 'rejects the options.*shared_bufers' 1 preflight "ROLLCALL_CONFIG_OPTIONS=shared_bufers = 1GB"
    says 3 "use a unit such as" 1 preflight ROLLCALL_UNIT=postgresql.service ROLLCALL_PID=
    pack 2 version=99.1-1
    release=2 says 1 "needs pg_upgrade" 1 preflight
    says 75 "no checkpoint.*nobody" 1 drain ROLLCALL_CONFIG_USERNAME=nobody
}

check_files() {
    for file in postgresql.conf pg_hba.conf; do
        echo "primary_conninfo = password $SECRET" >>data-1/db/$file
        says 75 "would not start again" 1 ready-to-update
        sed -i '$d' data-1/db/$file
        says 0 "" 1 ready-to-update
    done
}

# blocks_update PATTERN COMMAND…
blocks_update() {
    "${@:2}" >/dev/null 2>&1 &
    eventually says 75 "$1" 1 ready-to-update
    sql data-1 "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE client_port = -1 AND pid <> pg_backend_pid()"
    eventually says 0 "" 1 ready-to-update
}

check_sessions() {
    blocks_update "a transaction of postgres" sql data-1 'BEGIN; \! sleep 1000'
    blocks_update "a backup is running" sql data-1 "SELECT pg_backup_start('test', true); \\! sleep 1000"
    blocks_update "a base backup" as_postgres pg_basebackup -h "$SITE"/data-1 -c fast -r 32k -X none -F tar -D -
}

check_standby() {
    create_standby data-1
    start 2
    eventually says 0 "standby, in sync" 2 health-check
    sql data-2 "SELECT pg_wal_replay_pause()"
    sql data-1 "CREATE TABLE filler AS SELECT generate_series(1, 1000)"
    eventually says 2 "bytes behind" 2 health-check
    stop 1 INT
    assert_gets_time_to_reconnect "does not stream" 2
}
