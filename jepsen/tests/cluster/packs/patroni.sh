# shellcheck shell=bash
# Two members with asynchronous replication, and a REST API with TLS and a password. One etcd is their DCS.
# shellcheck disable=SC2034 # lib.sh reads them.
PACK=patroni SERVICE_USER=postgres
POSTGRESQL=$(printf '%s\n' /usr/lib/postgresql/*/bin | tail -n 1)

node_config() {
    echo "config_file=$SITE/patroni-$1.yml"
}

set_up() {
    make_certificate
    etcd --data-dir dcs --{listen,advertise}-client-urls=http://127.0.0.1:2379 >dcs.log 2>&1 &
    install -d -o postgres databases
    # shellcheck disable=SC2153 # lib.sh sets $PASSWORD.
    local password="'${PASSWORD//\'/\'\'}'"
    for node in 1 2; do
        cat >patroni-$node.yml <<CONFIG
scope: test
name: node-$node
etcd3: {host: "127.0.0.1:2379"}
watchdog: {mode: "off"}
restapi:
  listen: 127.0.0.1:800$node
  connect_address: 127.0.0.1:800$node
  authentication: {username: admin, password: $password}
  cafile: $SITE/cert.pem
  certfile: $SITE/cert.pem
  keyfile: $SITE/key.pem
bootstrap:
  dcs: {loop_wait: 2, ttl: 60, retry_timeout: 20}
  initdb: [{auth: md5}, no-sync]
postgresql:
  listen: 127.0.0.1:543$node
  connect_address: 127.0.0.1:543$node
  bin_dir: $POSTGRESQL
  data_dir: $SITE/databases/$node
  pgpass: $SITE/databases/$node.pgpass
  basebackup: {checkpoint: fast}
  parameters: {unix_socket_directories: $SITE/databases, shared_buffers: 10MB}
  authentication:
    superuser: {username: postgres, password: $password}
    replication: {username: replicator, password: $SECRET}
CONFIG
    done
    eventually etcdctl endpoint health
}

sql() {
    PGPASSWORD=$PASSWORD "$POSTGRESQL/psql" -XqAt -v ON_ERROR_STOP=1 -h 127.0.0.1 -p "543$1" -U postgres <<<"$2"
}

# api METHOD PATH [BODY]
api() {
    curl -sS --fail-with-body --noproxy '*' --cacert cert.pem -u "admin:$PASSWORD" -X "$1" "https://127.0.0.1:8001$2" ${3:+-d "$3"}
}

assert_runs() {
    prints "^${1}0MB" sql 1 "SHOW shared_buffers"
    prints "^${1}0MB" sql 2 "SHOW shared_buffers"
    # The next rollout plans its order from the reported roles.
    eventually prints '^1$' count_members .primary
}

rolls_without_losing_a_write() {
    set_up
    # The checks start Python, which can take longer than their usual 10 s while other databases share the test machine.
    pack 1 check_timeout=1m
    pack 2 check_timeout=1m "options=postgresql: {parameters: {shared_buffers: 20MB}}"
    start_agents 2 "max_unavailable_per_set = 1"
    roll 1
    assert_set test 2
    update_and_roll_back_under_load postgresql 127.0.0.1:543{1,2}
    prints "received switchover request" cat node-1/svc/db.default/logs/run.log
    prints "received switchover request" cat node-2/svc/db.default/logs/run.log
}

NO_SUCCESSOR="leader without a replica that is in sync and may be promoted"

checks_refuse() {
    set_up
    pack 1 long_transaction_seconds=2 max_lag_bytes=100000
    says 0 "the server is down" 1 drain
    start 1
    eventually prints '"leader", "state": "running"' api GET /cluster
    says 0 leader 1 health-check
    says 75 "leader without a replica" 1 drain
    reports_cannot_drain "$NO_SUCCESSOR" 1 ROLLCALL_CONFIG_RECONNECT_SECONDS=1000
    start 2
    eventually prints streaming sql 1 "SELECT state FROM pg_stat_replication WHERE application_name = 'node-2'"
    eventually says 0 "in sync" 2 health-check
    eventually reports_cannot_drain "" 1
    assert_arguments_hold_no_password python 2 health-check
    check_release
    check_cluster
    check_replica
    check_stopped_leader
    check_lost_members
}

check_release() {
    says 0 "" 1 preflight
    says 1 "options is not valid YAML in line 1" 1 preflight "ROLLCALL_CONFIG_OPTIONS=password: $SECRET: ["
    pack 2 postgresql_version=99.1-1
    release=2 says 1 "needs pg_upgrade" 1 preflight
    says 75 "switchover to node-2: 401" 1 drain "ROLLCALL_CONFIG_OPTIONS=restapi: {authentication: {password: wrong}}"
    says 0 "" 1 undrain
}

check_cluster() {
    sql 1 'BEGIN; \! sleep 1000' >/dev/null 2>&1 &
    api POST /switchover '{"leader": "node-1", "scheduled_at": "2999-01-01T00:00+00"}'
    eventually says 75 "a switchover is scheduled" 1 ready-to-update
    api DELETE /switchover
    api PATCH /config '{"pause": true}'
    eventually says 75 "Patroni is paused" 1 ready-to-update
    api PATCH /config '{"synchronous_mode": true, "synchronous_mode_strict": true}'
    api PATCH /config '{"pause": null}'
    eventually says 75 "would block all writes" 1 ready-to-update
    api PATCH /config '{"synchronous_mode": null, "synchronous_mode_strict": null}'
    eventually says 75 "a transaction of postgres" 1 ready-to-update
    sql 1 "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE state = 'idle in transaction'"
    eventually says 0 ready 1 ready-to-update
}

check_replica() {
    # Patroni would undo pg_wal_replay_pause.
    local replayer
    replayer=$(sql 2 "SELECT pid FROM pg_stat_activity WHERE backend_type = 'startup'")
    kill -STOP "$replayer"
    sql 1 "CREATE TABLE filler AS SELECT generate_series(1, 10000)"
    says 75 "leader without a replica" 1 drain
    eventually says 2 "bytes behind" 2 health-check
    kill -CONT "$replayer"

    # The refused request leaves a switchover pending for check_stopped_leader.
    eventually says 75 "switchover to node-2: 401" 1 drain "ROLLCALL_CONFIG_OPTIONS=restapi: {authentication: {password: wrong}}"

    echo "tags: {nofailover: true, noloadbalance: true}" >>patroni-2.yml
    # shellcheck disable=SC2154 # lib.sh sets $servers.
    kill -HUP "${servers[2]}"
    eventually prints nofailover api GET /cluster
    eventually says 0 "in sync" 2 health-check
    says 75 "leader without a replica" 1 drain
    reports_cannot_drain "" 1 ROLLCALL_CONFIG_RECONNECT_SECONDS=1000
    reports_cannot_drain "$NO_SUCCESSOR" 1
}

# A switchover stops the leader's PostgreSQL for a moment. A paused Patroni keeps it in that state.
check_stopped_leader() {
    api PATCH /config '{"pause": true}'
    eventually prints '"pause": true' api GET /patroni
    kill -INT "$(head -n 1 databases/1/postmaster.pid)"
    eventually says 2 "PostgreSQL is stopped" 1 health-check
    says 2 "PostgreSQL is stopped" 1 health-check ROLLCALL_CONFIG_RECONNECT_SECONDS=1000
    says 0 "" 1 undrain
    says 2 "PostgreSQL is stopped" 1 health-check ROLLCALL_CONFIG_RECONNECT_SECONDS=1000
    api PATCH /config '{"pause": null}'
    eventually says 0 leader 1 health-check
}

check_lost_members() {
    stop 1
    assert_gets_time_to_reconnect "does not stream" 2
    # Patroni reports a running replica, but the query fails, as it does when a restart begins between the two.
    local unreachable="ROLLCALL_CONFIG_OPTIONS=postgresql: {database: missing}"
    says 0 "can't query PostgreSQL.*to reconnect" 2 health-check "$unreachable" ROLLCALL_CONFIG_RECONNECT_SECONDS=1000
    says 3 "can't query PostgreSQL" 2 health-check "$unreachable"
    eventually says 75 "no running leader" 2 ready-to-update
    stop 2 KILL
    says 75 "PostgreSQL runs, but Patroni does not listen" 2 drain
}
