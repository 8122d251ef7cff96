# The pack postgresql with a primary and its standbys. Node N listens on 127.0.0.N.
# shellcheck shell=bash
# shellcheck disable=SC2034,SC2154 # lib.sh and the pack's test file share variables with this one.
# shellcheck source=/dev/null
. "$TESTS/postgresql.sh"

node_config() {
    echo "port=5432"
    [ "$1" = 1 ] || echo "data_dir=$SITE/data-$1/db"
}

start_primary() {
    pack 1
    start 1
    eventually says 0 primary 1 health-check
    sql data-1 "CREATE USER replicator REPLICATION PASSWORD '$SECRET'"
}

# copy_primary N [PG_BASEBACKUP_OPTION…]
copy_primary() {
    install -d -o postgres "data-$1"
    PGPASSWORD=$SECRET as_postgres pg_basebackup -d "host=127.0.0.1 user=replicator application_name=Standby$1" \
        -c fast --no-sync -D "data-$1/db" "${@:2}"
    printf "listen_addresses = '127.0.0.%s'\nunix_socket_directories = '%s'\n" "$1" "$SITE/data-$1" \
        >>"data-$1/db/postgresql.conf"
}

add_standby() {
    copy_primary "$1" -R
    start "$1"
    eventually says 0 "in sync" "$1" health-check
}

restart() {
    stop "$1" INT
    start "$1"
    eventually says 0 "" "$1" health-check
}

set_synchronous_names() {
    sql data-1 "ALTER SYSTEM SET synchronous_standby_names = '$1'; SELECT pg_reload_conf()" >/dev/null
    eventually sql data-1 "SELECT 1 / (current_setting('synchronous_standby_names') = '$1')::int"
}

# with_names NAMES CODE [PATTERN]: what `ready-to-update` says on node 2.
with_names() {
    set_synchronous_names "$1"
    says "$2" "${3:-}" 2 ready-to-update
}

test_needed_synchronous_standby_keeps_running() {
    local hang='commits on the primary would hang.*accept = "synchronous-standby"'
    start_primary
    add_standby 2
    with_names '*' 75 "$hang"
    says 0 "" 2 ready-to-update ROLLCALL_CONFIG_ACCEPT=synchronous-standby
    with_names 'FIRST 1 (standby2, standby3)' 75 "$hang"
    with_names 'standby3' 0
    add_standby 3
    with_names '*' 0
    with_names 'any 1 ("Standby2", standby3)' 0
    with_names 'ANY 2 (standby2, standby3, standby4)' 75 "$hang"
    with_names '2 (*)' 75 "$hang"
    with_names 'standby2' 75 "$hang"
    set_synchronous_names '*'
    assert_arguments_hold_no_password psql 2 ready-to-update

    # With only replication connections, the standby sees the list but not who is connected.
    sed -i '/^host *all/d' data-1/db/pg_hba.conf
    with_names 'ANY 1 (standby2, standby3)' 0
    with_names 'ANY 2 (standby2, standby3)' 75 "$hang"
    with_names '*' 75 "let the replication user connect"
}

test_standby_does_not_stop_with_limits_below_the_primary() {
    start_primary
    add_standby 2
    local limit
    for limit in max_connections=50 max_worker_processes=4 max_wal_senders=5 max_locks_per_transaction=32; do
        says 1 "${limit/=/ is }, and its primary has" 2 preflight "ROLLCALL_CONFIG_OPTIONS=$limit"
    done
    echo "max_connections = 50" >>data-2/db/postgresql.conf
    says 75 'max_connections is 50, and its primary has 100.*accept = "standby-limits"' 2 ready-to-update
    says 0 "" 2 ready-to-update ROLLCALL_CONFIG_ACCEPT=standby-limits
    # The step's release corrects the file.
    says 0 "" 2 preflight "ROLLCALL_CONFIG_OPTIONS=max_connections = 100"
    says 0 "" 2 ready-to-update
    says 75 "max_connections is 50" 2 ready-to-update ROLLCALL_ROLLOUT=another
    stop 2 INT
    says 1 "max_connections is 50" 2 preflight
}

test_primary_does_not_stop_with_limits_above_a_standby() {
    # The standby's connection comes from 127.0.0.1, where the primary itself answers.
    start_primary
    add_standby 2
    echo "max_prepared_transactions = 5" >>data-1/db/postgresql.conf
    says 75 'max_prepared_transactions = 5 may halt the standby.*accept = "standby-limits"' 1 ready-to-update
    restart 2
    says 0 "" 1 ready-to-update

    # From its own address, and with a login for the hooks, the standby can be asked.
    ip route replace local 127.0.0.1 dev lo table local src 127.0.0.2
    sed -i '1i host all all 127.0.0.0/8 trust\nhost replication all 127.0.0.0/8 trust' data-{1,2}/db/pg_hba.conf
    sql data-1 "SELECT pg_reload_conf()"
    restart 2
    says 75 "would halt the standby at 127.0.0.2, which has 0" 1 ready-to-update

    restart 1
    eventually says 2 "replay is paused: max_prepared_transactions is 0, and its primary has 5" 2 health-check
}

test_standby_that_restores_from_an_archive_is_healthy() {
    install -d -o postgres archive
    start_primary
    printf "archive_mode = on\narchive_command = 'cp %%p %s/%%f'\n" "$SITE/archive" >>data-1/db/postgresql.conf
    restart 1
    copy_primary 2
    echo "restore_command = 'cp $SITE/archive/%f %p'" >>data-2/db/postgresql.conf
    as_postgres touch data-2/db/standby.signal
    start 2
    eventually says 0 "standby, restores from the archive" 2 health-check
    says 0 "" 2 ready-to-update
    says 0 "" 2 drain
    sql data-2 "ALTER SYSTEM SET primary_conninfo = 'host=127.0.0.1 port=1'; SELECT pg_reload_conf()"
    eventually says 2 "does not stream" 2 health-check
}

# Starts release 1 on two agents, the second with a standby.
start_group() {
    start_agents 1 "$1"
    roll 1
    create_standby node-1/svc/db.default/data
    start_agent 2
    eventually prints '^2$' count_members '.health == "healthy"'
    await_rollout
}

test_release_raises_a_limit_on_all_members() {
    pack 1
    pack 2 "options=max_connections = 120"
    start_group ""
    roll 2
    prints 120 sql node-1/svc/db.default/data "SHOW max_connections"
    rollcall rollout start db.default --to "$(ident 1)"
    eventually prints "max_connections is 100, and its primary has 120" rollcall explain db.default
}

test_two_primaries_are_not_healthy() {
    pack 1
    pack 2 "options=shared_buffers = 20MB"
    start_group 'healthy_deadline = "10s"'
    sql data-2 "SELECT pg_promote()"
    eventually prints '^2$' count_members '.health == "critical"'
    rollcall rollout start db.default --to "$(ident 2)"
    exits 4 "after 30s" rollcall rollout status db.default --watch --timeout 30s
}
