# shellcheck shell=bash
# shellcheck disable=SC2086 # Lists of machines are split into words.
# How `discover` groups MariaDB servers, and what their adoption then guards.
# shellcheck source=/dev/null
. adoption.sh

# sql MACHINE STATEMENTS
sql() { on "$1" mariadb --password=secret --batch -e "$2"; }

# All have the same server_id and the same docker0. Root has no password on m1, has it in .my.cnf on m2, and in no file on m3.
start_servers() {
    local machine
    install_from_debian "$MEMBERS" mariadb-server
    for machine in $MEMBERS; do
        printf '%s\n' '127.0.0.1 localhost' "127.0.1.1 $machine" '10.0.0.1 first.example' >"$SITE/$machine/etc/hosts"
        printf '%s\n' '[mysqld]' "bind-address = 10.0.0.${machine#m}" 'log_bin = binary' log_slave_updates 'max_connect_errors = 1' \
            >"$SITE/$machine/etc/mysql/mariadb.conf.d/99-test.cnf"
        nsenter --net -t "$(init_of $machine)" sh -ec 'ip link add docker0 up type bridge; ip address add 172.17.0.1/16 dev docker0'
    done
    on_each "$MEMBERS" systemctl restart mariadb
    on_each "$MEMBERS" mariadb -e "SET sql_log_bin = 0; GRANT REPLICATION SLAVE ON *.* TO replica IDENTIFIED BY 'secret'"
    on_each "m2 m3" mariadb -e "SET sql_log_bin = 0; ALTER USER root@localhost IDENTIFIED BY 'secret'"
    on m2 sh -c "printf '[client]\nuser=\"root\"\npassword=\"secret\"\n' >.my.cnf"
    sql m2 'SET sql_log_bin = 0; DROP USER mysql@localhost'
}

# add_source MACHINE HOST: the connection has the host's name, and is stopped.
add_source() {
    sql "$1" "CHANGE MASTER '$2' TO MASTER_HOST = '$2', MASTER_USER = 'replica', MASTER_PASSWORD = 'secret', MASTER_CONNECT_RETRY = 1"
}

start_source() {
    sql "$1" "START SLAVE '$2'"
    eventually expect '*Slave_IO_Running: Yes*' sql "$1" "SHOW SLAVE '$2' STATUS\G"
}

# The members of each group that `discover` proposes with this pack.
proposed_groups() { rollcall discover | sed -n 's/.*--nodes \([^ ]*\) --pack mariadb.*/\1/p' | sort | paste -sd ' '; }

groups_follow_the_replication() {
    local machine
    expect 'm1 m2 m3' proposed_groups
    on m2 mv .my.cnf moved
    answers 1 "Access denied*.my.cnf" discover
    on m2 mv moved .my.cnf
    for machine in $MEMBERS; do
        echo "server_id = ${machine#m}" >>"$SITE/$machine/etc/mysql/mariadb.conf.d/99-test.cnf"
        sql $machine "SET GLOBAL server_id = ${machine#m}"
    done

    # A stopped replica, then one with two sources.
    add_source m2 first.example
    expect 'm1,m2 m3' proposed_groups
    start_source m2 first.example
    add_source m2 10.0.0.3
    expect m1,m2,m3 proposed_groups
    sql m2 "RESET SLAVE '10.0.0.3' ALL"

    # Two primaries, then a chain from m1 to m3.
    add_source m1 10.0.0.2
    start_source m1 10.0.0.2
    expect 'm1,m2 m3' proposed_groups
    add_source m3 10.0.0.2
    start_source m3 10.0.0.2
    expect m1,m2,m3 proposed_groups
}

# One check that only connects would make a server block its own address.
adopted_servers_restart_in_order() {
    local machine
    rollcall discover --adopt --yes
    echo skip-slave-start >>"$SITE/m3/etc/mysql/mariadb.conf.d/99-test.cnf"
    rollcall run --group mariadb --restart --yes -- sh -c 'hostname >>/mnt/order'
    for machine in $MEMBERS; do
        on $machine mariadb --no-defaults --host "10.0.0.${machine#m}" --user=replica --password=secret -e 'DO 0'
    done
    expect 'm3*' cat "$SITE/shared/order"
    sql m1 'CREATE DATABASE after_the_restart'
    eventually sql m3 'USE after_the_restart'
}

replication_error_is_critical() {
    sql m3 'SET sql_log_bin = 0; DROP DATABASE after_the_restart'
    sql m1 'CREATE TABLE after_the_restart.numbers (number INT)'
    eventually expect '*has failed with error 1049*' rollcall node get m3 -o json
    expect 'm3 *critical*' eval 'rollcall node list | grep ^m3'
}

discover_mariadb() {
    start_cluster
    start_servers
    groups_follow_the_replication
    adopted_servers_restart_in_order
    replication_error_is_critical
}
