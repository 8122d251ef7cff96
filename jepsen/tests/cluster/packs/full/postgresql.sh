# The pack postgresql: which server answers, what it reports, and whether it can start again.
# servers: postgresql=17
# shellcheck shell=bash
# shellcheck disable=SC2034,SC2154 # lib.sh and the pack's test file share variables with this one.
# shellcheck source=/dev/null
. "$TESTS/postgresql.sh"

start_primary() {
    pack 1 "$@"
    start 1
    eventually says 0 primary 1 health-check
}

test_another_server_is_not_taken_for_the_service() {
    start_primary
    # shellcheck disable=SC2317,SC2329 # lib.sh calls it.
    node_config() { echo "port=600$1"; }
    start 2
    eventually says 0 primary 2 health-check
    local other=ROLLCALL_CONFIG_DATA_DIR=$SITE/data-2/db
    says 2 "is not a process of this service: correct data_dir" 1 health-check "$other"
    says 75 "is not a process of this service" 1 ready-to-update "$other"
    says 75 "is not a process of this service" 1 drain "$other"
    says 0 primary 1 health-check "$other" ROLLCALL_CONFIG_CHECK_PROCESS=false
}

test_health_check_reports_version_and_database() {
    start_primary
    local version identifier
    version=$(postgres --version | cut -d " " -f 3)
    identifier=$(pg_controldata data-1/db | sed -n 's/^Database system identifier: *//p')
    prints "^status version=$version"$'\nstatus sets=cluster-[0-9]+\nstatus primary=true\nstatus outage=[^\n]+\n'"status sole_primary_of=$identifier"$'\n' hook 1 health-check
    prints $'status primary=true\nstatus outage=[^\n]+\nprimary, accepts' hook 1 health-check ROLLCALL_CONFIG_ACCEPT=two-primaries
    pack 2 expected_version=15.0
    release=2 prints "status drift=version $version runs, but the release has 15.0" hook 1 health-check
    pack 3 version=15.0-1
    release=3 prints "status drift=postgresql-15 .* is installed, but the release has 15.0-1" hook 1 health-check
    pack 4 "bin_dir=$SERVERS/postgresql=17/bin"
    release=4 prints "status drift=version $version runs, but the release has 17" \
        hook 1 health-check ROLLCALL_UNIT=db.service
}

test_missing_library_is_found_before_the_stop() {
    start_primary
    # ALTER SYSTEM takes a string as one name, whatever it holds.
    sql data-1 "ALTER SYSTEM SET shared_preload_libraries = 'pg_stat_statements,auto_explain'"
    says 75 'without the library "pg_stat_statements,auto_explain".*accept = "missing-library"' 1 ready-to-update
    says 1 'without the library "pg_stat_statements,auto_explain"' 1 preflight
    says 0 "" 1 ready-to-update ROLLCALL_CONFIG_ACCEPT=missing-library
    sql data-1 "ALTER SYSTEM SET shared_preload_libraries = ''"
    says 75 'without the library ""' 1 ready-to-update
    sql data-1 "ALTER SYSTEM SET shared_preload_libraries = pg_stat_statements, '\$libdir/auto_explain.so'"
    says 0 "" 1 ready-to-update
    sql data-1 "ALTER SYSTEM RESET shared_preload_libraries"
    says 1 'without the library "own"' 1 preflight "ROLLCALL_CONFIG_OPTIONS=shared_preload_libraries = 'auto_explain , own'"
    cp "$(pg_config --pkglibdir)/auto_explain.so" own.so
    says 0 "" 1 preflight \
        "ROLLCALL_CONFIG_OPTIONS=shared_preload_libraries = own"$'\n'"dynamic_library_path = '\$libdir:$SITE'"
    says 1 "can't read server.crt" 1 preflight "ROLLCALL_CONFIG_OPTIONS=ssl = on"
}

test_hostssl_without_ssl_passes() {
    start_primary
    echo "hostssl all all 192.0.2.0/24 scram-sha-256" >>data-1/db/pg_hba.conf
    says 0 "" 1 ready-to-update
    echo "hostssl all all 192.0.2.0/24 no-such-method" >>data-1/db/pg_hba.conf
    says 75 "pg_hba.conf has an error" 1 ready-to-update
}

test_version_guard_holds_for_a_server_that_is_down() {
    start_primary
    stop 1 INT
    pack 2 "bin_dir=$SERVERS/postgresql=17/bin"
    release=2 says 1 'the release has 17.*needs pg_upgrade; or set accept = "major-version"' 1 preflight
    says 1 "the program of db.service has 17" 1 preflight ROLLCALL_UNIT=db.service \
        "ROLLCALL_UNIT_COMMAND=$SERVERS/postgresql=17/bin/postgres"$'\n-D\n'"$SITE/data-1/db"
}

test_logical_consumer_that_does_not_confirm_is_found() {
    start_primary "options=wal_level = logical"
    setpriv --reuid postgres pg_recvlogical -h "$SITE/data-1" -d postgres -S feed \
        --create-slot --start -s 1 -F 1 -f /dev/null &
    local consumer=$!
    eventually prints streaming sql data-1 "SELECT state FROM pg_stat_replication"
    sql data-1 "CREATE TABLE confirmed AS SELECT 1"
    says 0 "" 1 ready-to-update ROLLCALL_CONFIG_CONSUMER_SECONDS=30
    kill -STOP $consumer
    sql data-1 "CREATE TABLE unconfirmed AS SELECT 1"
    says 75 'consumer of slot feed.*hold up the shutdown.*accept = "logical-consumer"' 1 ready-to-update \
        ROLLCALL_CONFIG_CONSUMER_SECONDS=1
    says 0 "" 1 ready-to-update ROLLCALL_CONFIG_ACCEPT=logical-consumer
    kill -KILL $consumer
    eventually says 0 "" 1 ready-to-update
}
