# shellcheck shell=bash
# shellcheck disable=SC2034,SC2154 # scripts/trial reads some variables and sets others.
# The primary m1 and its replica m2. Nothing promotes the replica, so writes pause while the primary restarts.
# Root needs a password, and only the primary has it in .my.cnf.
packages=mariadb-server
client_packages=mariadb-client
member_count=2
cases='upgrade rollback restart patch drain dead silent'
config_file=/etc/mysql/mariadb.conf.d/99-trial.cnf
traps='replica_goes_first_and_returns repair_after_a_failed_start stopped_replica unreachable_source delayed_replica'
traps+=' running_dump temporary_table bad_options rows_in_memory read_only_at_next_start writable_at_next_start semi_synchronous_replica galera_appears'

set_up() {
    local machine
    for machine in $MEMBERS; do
        printf '%s\n' '[mariadbd]' bind_address=0.0.0.0 "server_id=${machine#m}" log_bin=binary gtid_strict_mode=ON >"$SITE/$machine$config_file"
    done
    echo read_only >>"$SITE/m2$config_file"
    on_each "$MEMBERS" systemctl restart mariadb
    on m1 mariadb -e "CREATE DATABASE trial; CREATE TABLE trial.writes (number BIGINT PRIMARY KEY);
        GRANT ALL ON trial.* TO trial IDENTIFIED BY 'secret'; GRANT REPLICATION SLAVE ON *.* TO replica IDENTIFIED BY 'secret';
        ALTER USER root@localhost IDENTIFIED BY 'two words'"
    on m1 sh -c "printf '[client]\nuser=\"root\"\npassword=\"two words\"\nhost=127.0.0.1\n[mysql]\ntable\n' >.my.cnf"
    change_source "MASTER_HOST = 'm1', MASTER_USER = 'replica', MASTER_PASSWORD = 'secret', MASTER_USE_GTID = slave_pos, MASTER_CONNECT_RETRY = 1"
    eventually client read_all 10.0.0.2
}

query() { mariadb --host="$1" --user=trial --password=secret --skip-ssl --batch --skip-column-names --unbuffered ${2:+-e "$2"} trial; }
stay_connected() { sed -u 's/.*/INSERT INTO writes VALUES (&); SELECT &;/' | query "$1"; }
write() { query "$1" "INSERT INTO writes VALUES ($2)"; }
read_all() { query "$1" 'SELECT number FROM writes'; }
is_primary() { [[ $(query "$1" 'SELECT @@read_only') = @(0|OFF) ]]; }

# as_admin MACHINE STATEMENTS
as_admin() { on "$1" mariadb --no-defaults --password='two words' --batch -e "$2"; }
change_source() { as_admin m2 "STOP SLAVE; CHANGE MASTER TO $1; START SLAVE"; }
restore_config() { on "$1" cp /var/tmp/first-config $config_file; }
restart_only() { rollcall run --group "$GROUP" --nodes "$1" --restart --yes -- "${@:2}"; }
started_at() { on "$1" systemctl show --value --timestamp=unix -p ExecMainStartTimestamp mariadb | tr -d @; }

obstacle_of() { rollcall group get "$GROUP" -o json | jq -r --arg name "$1" '.members[] | select(.node_name == $name) | "\(.health): \(.cannot_drain)"'; }
await_no_obstacle() { eventually expect 'healthy: null' obstacle_of "$1"; }
reboot_plan() { rollcall patch --reboot always --nodes "$1" --dry-run 2>&1 | tr -s ' \n' ' '; }

# plan_names MACHINE RISK
plan_names() { eventually expect "*accept = \"$2\"*" reboot_plan "$1"; }

# An agent checks its services at once when it starts.
check_now() { on "$1" sh -c 'systemctl reset-failed rollcall-node; systemctl restart rollcall-node'; }

# change_settings OPTION…
change_settings() { rollcall upgrade "$GROUP" --to "$(installed_version m1 mariadb-server)" "$@" --yes --timeout 5m; }

# The replica does not replicate by itself after its reboot, and tries the primary only once a minute, which is the default.
replica_goes_first_and_returns() {
    echo skip-slave-start >>"$SITE/m2$config_file"
    change_source 'MASTER_CONNECT_RETRY = 60'
    expect "*m1*can't write, because it is the primary*" eval "rollcall patch --reboot always --dry-run 2>&1 | tr -s ' \n' ' '"
    rollcall patch --reboot always --yes
    [[ $(as_admin m1 'SHOW SLAVE HOSTS') = *3306* ]] || fail_case "the patch has ended before the replica was back"
    [ "$(started_at m2)" -lt "$(started_at m1)" ] || fail_case "the primary has gone first"
    restore_config m2
    change_source 'MASTER_CONNECT_RETRY = 1'
}

# The turn of the repair finds the server down, so it can't ask which replication ran.
repair_after_a_failed_start() {
    fails failed restart_only m2 sh -c "printf 'skip-slave-start\ninnodb_page_size=4k\n' >>$config_file"
    stop_open_rollouts
    restart_only m2 sed -i /innodb_page_size/d $config_file
    expect '*Slave_running?ON' as_admin m2 "SHOW STATUS LIKE 'Slave_running'"
    restore_config m2
}

# The dump's reader stands still, as a slow upload does.
running_dump() {
    on m1 systemd-run --quiet --unit dump --setenv HOME=/root bash -o pipefail -c \
        'mariadb-dump --all-databases --single-transaction | { until [ -e /mnt/go ]; do sleep 0.2; done; tail -n 1 >/mnt/dumped; }'
    eventually on m1 pgrep -x mariadb-dump
    without_restart expect_refusal running-dump restart_only m1 true
    touch "$SITE/shared/go"
    restart_only m1 true
    expect '*Dump completed*' cat "$SITE/shared/dumped"
}

# A session of the primary fills a temporary table, and copies it into a lasting one later.
temporary_table() {
    as_admin m1 'CREATE TABLE trial.copied (number INT)'
    on m1 systemd-run --quiet --unit session --setenv HOME=/root bash -c "{
        echo 'SET binlog_format = STATEMENT; CREATE TEMPORARY TABLE staged (number INT); INSERT INTO staged VALUES (1);'
        until [ -e /mnt/copy ]; do sleep 0.2; done
        echo 'INSERT INTO copied SELECT number FROM staged;'
    } | mariadb trial"
    eventually expect '*Slave_open_temp_tables?1' as_admin m2 "SHOW STATUS LIKE 'Slave_open_temp_tables'"
    without_restart expect_refusal temporary-table restart_only m2 true
    touch "$SITE/shared/copy"
    restart_only m2 true
    eventually expect 1 client query 10.0.0.2 'SELECT number FROM copied'
}

bad_options() {
    local line
    as_admin m2 "INSTALL SONAME 'server_audit'"
    for line in no_such_option innodb_flush_method=fastest; do
        without_restart expect_refusal bad-options restart_only m2 sh -c "echo $line >>$config_file"
        without_restart expect_refusal bad-options rollcall patch --nodes m2 --reboot always --yes
        restore_config m2
    done
    echo no_such_option >>"$SITE/m2$config_file"
    restart_only m2 sed -i s/no_such_option/server_audit_events=CONNECT/ $config_file
    restore_config m2
}

# primary_waits REASON
primary_waits() {
    rollcall run --group "$GROUP" --nodes m1 --restart --yes --no-watch -- true
    eventually expect "*$1*" rollcall rollout status "$(open_rollouts)" -o json
    stop_open_rollouts
}

stop_replica_in_stages() {
    as_admin m2 'STOP SLAVE SQL_THREAD'
    primary_waits 'no other member can serve'
    expect 'healthy: *stopped-replica*' obstacle_of m2
    as_admin m2 'STOP SLAVE'
    check_now m2
    eventually expect 'warning: *' obstacle_of m2
    plan_names m2 stopped-replica
    primary_waits "can't spare its member"
    expect_refusal stopped-replica case_restart
    as_admin m2 'START SLAVE'
    check_now m2
    await_no_obstacle m2
}

stopped_replica() {
    without_restart stop_replica_in_stages
    change_settings --set backup_seconds=1
    as_admin m2 'STOP SLAVE SQL_THREAD'
    eventually expect 'warning: *' obstacle_of m2
    change_settings --set accept=stopped-replica
    change_settings --set accept=
}

unreachable_source() {
    change_source 'MASTER_PORT = 3307'
    without_restart eval 'expect_refusal no-source case_restart; change_source "MASTER_PORT = 3306"'
}

# It is further behind than max_lag_seconds.
delayed_replica() {
    change_source 'MASTER_DELAY = 86400'
    eventually expect '*Seconds_Behind_Master: @([4-9][0-9]|[1-9][0-9][0-9])*' as_admin m2 'SHOW SLAVE STATUS\G'
    restart_only m2 true
    change_source 'MASTER_DELAY = 0'
}

refuse_every_way_down() {
    expect_refusal cache restart_only m1 mariadb -e "INSERT INTO trial.\`it's\` VALUES (1)"
    expect '*on its replicas*' cat "$SITE/explained"
    # As after the adoption, no search has run on the replica.
    on m2 rm "/var/lib/rollcall-node/svc/$GROUP.default/data/memory-table"
    plan_names m2 cache
    plan_names m1 cache
    expect_refusal cache case_restart
    expect_refusal cache rollcall patch --nodes m1 --reboot always --yes
    expect_refusal cache rollcall node drain m1 --yes
}

rows_in_memory() {
    as_admin m1 "CREATE TABLE trial.\`it's\` (number INT) ENGINE = MEMORY; CREATE TABLE trial.unused (number INT) ENGINE = MEMORY"
    without_restart refuse_every_way_down
    expect 1 client query 10.0.0.2 "SELECT COUNT(*) FROM \`it's\`"
    as_admin m1 "ALTER TABLE trial.\`it's\` ENGINE = InnoDB"
    check_now m1
    await_no_obstacle m1
    expect_refusal cache restart_only m1 mariadb -e "ALTER TABLE trial.\`it's\` ENGINE = MEMORY"
    plan_names m1 cache
    change_settings --set accept=cache
    expect 0 client query 10.0.0.1 "SELECT COUNT(*) FROM \`it's\`"
    eventually expect 0 client query 10.0.0.2 "SELECT COUNT(*) FROM \`it's\`"
}

read_only_at_next_start() {
    without_restart expect_refusal read-only restart_only m1 sh -c "echo read_only >>$config_file"
    plan_names m1 read-only
    restore_config m1
    check_now m1
    await_no_obstacle m1
}

# As after a switch-over by hand.
writable_at_next_start() {
    without_restart expect_refusal writable restart_only m2 sed -i s/^read_only/read_only=yes/ $config_file
    plan_names m2 writable
    without_restart expect_refusal writable rollcall patch --nodes m2 --reboot always --yes
    restore_config m2
    if [[ $(as_admin m2 'SELECT @@version') != *12.[0-9]*-MariaDB* ]]; then
        on m2 sed -i s/^read_only/read_only=NO_LOCK/ $config_file
        without_restart expect_refusal writable restart_only m2 true
        restore_config m2
    fi
    check_now m2
    await_no_obstacle m2
}

# set_semi_synchronous ON|OFF
set_semi_synchronous() {
    as_admin m1 "SET GLOBAL rpl_semi_sync_master_enabled = $1"
    as_admin m2 "STOP SLAVE; SET GLOBAL rpl_semi_sync_slave_enabled = $1; START SLAVE"
    check_now m2
}

semi_synchronous_replica() {
    [[ $(reboot_plan m2) != *semi* ]] || fail_case "the plan names an outage of an asynchronous replica"
    set_semi_synchronous ON
    eventually expect '*rpl_semi_sync_master_timeout*' reboot_plan m2
    expect '*rpl_semi_sync_master_timeout*' eval "rollcall schedule set nightly --nodes m2 --start 02:00 --length 1h --dry-run 2>&1"
    set_semi_synchronous OFF
}

# ORDER: the last trap, because it follows the advice to change the pack.
galera_appears() {
    printf '%s\n' '[galera]' wsrep-on wsrep_provider=/usr/lib/galera/libgalera_smm.so wsrep_cluster_address=gcomm:// \
        wsrep_node_address=10.0.0.2 binlog_format=row >"$SITE/shared/galera.cnf"
    without_restart expect_refusal galera restart_only m2 sh -c "cat /mnt/galera.cnf >>$config_file"
    plan_names m2 galera
    without_restart expect_refusal galera restart_only m2 true
    on m2 systemctl restart mariadb
    restore_config m2
    eventually expect 'healthy: it runs Galera*' obstacle_of m2
    eventually is_group_healthy
    without_restart expect_refusal galera restart_only m2 true
    expect '*runs Galera*--pack galera*' cat "$SITE/explained"
    on m1 sh -c "sed s/10.0.0.2/10.0.0.1/ /mnt/galera.cnf >>$config_file; systemctl restart mariadb"
    eventually is_group_healthy
    without_restart rollcall upgrade "$GROUP" --pack galera --yes
    eventually expect '*"pack": "galera"*' rollcall node get m2 -o json
}
