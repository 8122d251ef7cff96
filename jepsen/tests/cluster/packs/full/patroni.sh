# The pack patroni: which Patroni answers, what it reports, what keeps a member running, and set-ups that must pass.
# servers: postgresql=17
# shellcheck shell=bash
# shellcheck disable=SC2034,SC2154 # lib.sh and the pack's test file share variables with this one.
# shellcheck source=/dev/null
. "$TESTS/patroni.sh"

# prepare [DYNAMIC_SETTINGS]: writes release 1 and the files of three members.
prepare() {
    set_up
    pack 1
    sed -i "s|dcs: {loop_wait: 2|dcs: {${1:+$1, }loop_wait: 1|" patroni-{1,2}.yml
    sed -E 's/(node-|800|543|databases\/)2/\13/' patroni-2.yml >patroni-3.yml
}

start_leader() {
    start 1
    eventually says 0 leader 1 health-check
    eventually prints 'leader", "state": "[^"]*(running|streaming|recovery)' api GET /cluster
}

add_replica() {
    start "$1"
    eventually says 0 "in sync" "$1" health-check
    eventually prints "\"node-$1\", \"role\": \"[a-z_]*\", \"state\": \"(running|streaming)" api GET /cluster
}

test_another_patroni_is_not_taken_for_the_service() {
    prepare
    start_leader
    add_replica 2
    local other=ROLLCALL_CONFIG_CONFIG_FILE=$SITE/patroni-1.yml
    says 3 "does not listen on 127.0.0.1:8001: correct config_file" 2 health-check "$other"
    says 75 "does not listen on 127.0.0.1:8001" 2 drain "$other"
    says 0 leader 2 health-check "$other" ROLLCALL_CONFIG_CHECK_PROCESS=false
    says 0 "in sync" 2 health-check "ROLLCALL_CONFIG_OPTIONS=restapi: {connect_address: '127.0.0.1:8001'}"
    says 75 "is not the one in $SITE/databases/1" 2 ready-to-update \
        "ROLLCALL_CONFIG_OPTIONS=postgresql: {data_dir: $SITE/databases/1}"
}

test_health_check_reports_both_versions() {
    prepare
    start_leader
    local version
    version=$("$POSTGRESQL/postgres" --version | cut -d " " -f 3)
    prints "^status version=$version"$'\nstatus sets=test\nstatus cannot_drain=leader without[^\n]*\nstatus primary=true\nleader$' \
        hook 1 health-check
    pack 2 version=1.0-1
    release=2 prints "status drift=patroni .* is installed, but the release has 1.0-1" hook 1 health-check
    pack 3 postgresql_version=15.0-1
    release=3 prints "status drift=postgresql-15 .* is installed, but the release has 15.0-1" hook 1 health-check
    pack 4 expected_version=15.0
    release=4 prints "status drift=version $version runs, but the release has 15.0" hook 1 health-check
}

test_member_that_could_not_start_again_keeps_running() {
    prepare
    start_leader
    local other="ROLLCALL_CONFIG_OPTIONS=postgresql: {bin_dir: $SERVERS/postgresql=17/bin}"
    says 1 'has 17.*needs pg_upgrade; or set accept = "major-version"' 1 preflight "$other"
    says 1 "can't run /nowhere/postgres" 1 preflight "ROLLCALL_CONFIG_OPTIONS=postgresql: {bin_dir: /nowhere}"
    says 1 'without the library "own"' 1 preflight \
        "ROLLCALL_CONFIG_OPTIONS=postgresql: {parameters: {shared_preload_libraries: 'auto_explain, own'}}"
    echo "hostssl all all 192.0.2.0/24 scram-sha-256" >>databases/1/pg_hba.conf
    says 0 ready 1 ready-to-update
    sql 1 "ALTER SYSTEM SET shared_preload_libraries = 'pg_stat_statements,auto_explain'"
    says 75 'without the library "pg_stat_statements,auto_explain".*"missing-library"' 1 ready-to-update
    sql 1 "ALTER SYSTEM RESET shared_preload_libraries"
    api PATCH /config '{"postgresql": {"parameters": {"shared_preload_libraries": "own"}}}'
    eventually says 75 'without the library "own"' 1 ready-to-update
    says 0 "" 1 ready-to-update ROLLCALL_CONFIG_ACCEPT=missing-library
    sed -i "s|bin_dir: .*|bin_dir: $SERVERS/postgresql=17/bin|" patroni-1.yml
    says 75 "needs pg_upgrade" 1 ready-to-update
    stop 1
    says 1 "needs pg_upgrade" 1 preflight
}

test_switchover_keeps_logical_slots() {
    prepare "postgresql: {parameters: {wal_level: logical}}, ignore_slots: [{name: feed}]"
    start_leader
    add_replica 2
    PGPASSWORD=$PASSWORD "$POSTGRESQL/pg_recvlogical" -h 127.0.0.1 -p 5431 -U postgres -d postgres -S feed \
        --create-slot --start -s 1 -F 1 -f /dev/null 2>consumer.log &
    local consumer=$! lost='would lose the logical slot feed: add it to.*accept = "logical-slot"'
    eventually prints t sql 1 "SELECT active FROM pg_replication_slots WHERE slot_name = 'feed'"
    says 75 "$lost" 1 ready-to-update
    says 75 "$lost" 1 drain
    eventually says 0 ready 1 ready-to-update ROLLCALL_CONFIG_ACCEPT=logical-slot

    api PATCH /config \
        '{"ignore_slots": null, "slots": {"feed": {"type": "logical", "database": "postgres", "plugin": "test_decoding"}}}'
    eventually prints feed sql 2 "SELECT slot_name FROM pg_replication_slots"
    eventually says 0 ready 1 ready-to-update
    kill -STOP $consumer
    sql 1 "CREATE TABLE unconfirmed AS SELECT 1"
    says 75 'consumer of slot feed.*accept = "logical-consumer"' 1 ready-to-update \
        ROLLCALL_CONFIG_CONSUMER_SECONDS=1
    kill -KILL $consumer
    eventually says 0 "not the leader" 1 drain
    prints feed sql 2 "SELECT slot_name FROM pg_replication_slots"
}

test_needed_synchronous_replica_keeps_running() {
    prepare
    echo "tags: {nosync: true}" >>patroni-3.yml
    start_leader
    add_replica 2
    add_replica 3
    api PATCH /config '{"postgresql": {"parameters": {"synchronous_standby_names": "\"node-2\""}}}'
    eventually says 75 'commits would hang.*accept = "synchronous-standby"' 2 ready-to-update
    says 0 ready 3 ready-to-update
    api PATCH /config '{"postgresql": null, "synchronous_mode": true, "synchronous_mode_strict": true}'
    eventually says 75 'would block all writes.*accept = "synchronous-standby"' 2 ready-to-update
    says 0 ready 2 ready-to-update ROLLCALL_CONFIG_ACCEPT=synchronous-standby
    says 0 ready 3 ready-to-update
}

test_negative_failover_priority_is_passed_over() {
    prepare
    echo "tags: {failover_priority: -1}" >>patroni-3.yml
    start_leader
    add_replica 2
    add_replica 3
    says 75 "switchover to node-2: 200" 1 drain
}

test_config_folder_works() {
    prepare
    mkdir conf.d
    sed 's/^name: .*/name: overridden/' patroni-1.yml >conf.d/10-base.yml
    printf 'name: node-1\npostgresql: {parameters: {work_mem: 5MB}}\n' >conf.d/20-node.yaml
    echo "name: ignored" >conf.d/30-old.yml.bak
    # shellcheck disable=SC2317,SC2329 # lib.sh calls it.
    node_config() { echo "config_file=$SITE/conf.d"; }
    says 0 "" 1 preflight
    start_leader
    prints 5MB sql 1 "SHOW work_mem"
    says 0 ready 1 ready-to-update
    says 75 "leader without a replica" 1 drain
}

# Starts the primary that a standby cluster follows, on port 5430.
start_upstream() {
    local as_postgres=(setpriv --reuid postgres --regid postgres --clear-groups)
    install -d -o postgres upstream archive
    "${as_postgres[@]}" "$POSTGRESQL/initdb" --no-sync -A trust upstream >/dev/null
    "${as_postgres[@]}" "$POSTGRESQL/postgres" -D upstream -p 5430 -k "$SITE/databases" -c wal_log_hints=on \
        -c archive_mode=on -c "archive_command=cp %p $SITE/archive/%f" 2>upstream.log &
    eventually sql 0 "CREATE USER replicator REPLICATION"
}

# Takes node 1, the standby leader, through the hooks of a step.
assert_standby_leader_is_replaced() {
    eventually says 0 ready 2 ready-to-update
    says 0 "not the leader" 2 drain
    says 0 ready 1 ready-to-update
    eventually says 0 "" 1 drain
    stop 1
    eventually prints 'status primary=true' hook 2 health-check
    start 1
    eventually says 0 "in sync" 1 health-check
}

test_standby_cluster_with_synchronous_mode_passes() {
    prepare "standby_cluster: {host: 127.0.0.1, port: 5430}, synchronous_mode: true, synchronous_mode_strict: true"
    start_upstream
    start_leader
    add_replica 2
    assert_standby_leader_is_replaced
}

test_standby_cluster_that_restores_from_an_archive_passes() {
    prepare "standby_cluster: {host: 127.0.0.1, port: 5430, restore_command: cp $SITE/archive/%f %p}"
    start_upstream
    start_leader
    add_replica 2
    api PATCH /config '{"standby_cluster": {"host": null, "port": null}}'
    eventually prints '^0$' sql 1 "SELECT count(*) FROM pg_stat_wal_receiver"
    sql 0 "CREATE TABLE archived (); SELECT pg_switch_wal()"
    eventually sql 2 "TABLE archived"
    says 0 leader 1 health-check
    assert_standby_leader_is_replaced
}
