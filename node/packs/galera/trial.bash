# shellcheck shell=bash
# shellcheck disable=SC2034,SC2154 # scripts/trial reads some variables and sets others.
# Three members with the stock state transfer, on another port than the usual one. Clients need a password and TLS, and root needs a password.
packages='mariadb-server galera-4 rsync'
client_packages=mariadb-client
max_gap=3
config_file=/etc/mysql/mariadb.conf.d/99-trial.cnf
traps='full_stop_waits_for_a_person new_cluster_by_a_command returns_alone series_with_another_package'
# TRIAL_ARBITRATOR=1 takes two members, and garbd on the client's machine.
[ -z "${TRIAL_ARBITRATOR:-}" ] || member_count=2 client_packages+=' galera-arbitrator-4' traps='backup_locks_the_other_server dead_arbitrator'

set_up() {
    local machine
    on_each "$MEMBERS" systemctl stop mariadb
    on_each "$MEMBERS" systemctl disable --now mariadb.socket
    for machine in $MEMBERS; do
        printf '%s\n' '[mariadbd]' bind_address=0.0.0.0 require_secure_transport=ON ssl_{ca=/mnt/tls/ca.crt,cert=/mnt/tls/tls.crt,key=/mnt/tls/tls.key} \
            wsrep_on=ON wsrep_provider=/usr/lib/galera/libgalera_smm.so wsrep_cluster_address="gcomm://${ADDRESSES// /,}" \
            "wsrep_node_address=$(address_of "$machine")" wsrep_provider_options=base_port=5567 binlog_format=row '[sst]' ssl-mode=DISABLED >"$SITE/$machine$config_file"
    done
    on m1 galera_new_cluster
    on m1 mariadb -e "CREATE DATABASE trial; CREATE TABLE trial.writes (number BIGINT PRIMARY KEY);
        GRANT ALL ON trial.* TO trial IDENTIFIED BY 'secret'; ALTER USER root@localhost IDENTIFIED BY 'two words'"
    on_each "$MEMBERS" sh -c "printf '[client]\npassword=\"two words\"\n' >.my.cnf"
    for machine in ${MEMBERS#m1}; do on "$machine" systemctl start mariadb; done
    [ -n "${TRIAL_ARBITRATOR:-}" ] || return 0
    start_arbitrator
}

start_arbitrator() {
    on m9 systemd-run --collect --unit arbitrator garbd --group my_wsrep_cluster --address gcomm://10.0.0.1:5567,10.0.0.2:5567
    eventually expect '*3' client query 10.0.0.1 "SHOW STATUS LIKE 'wsrep_cluster_size'"
}

query() { mariadb --host="$1" --user=trial --password=secret --ssl-ca=/mnt/tls/ca.crt --batch --skip-column-names --unbuffered ${2:+-e "$2"} trial; }
stay_connected() { sed -u 's/.*/INSERT INTO writes VALUES (&); SELECT &;/' | query "$1"; }
write() { query "$1" "INSERT INTO writes VALUES ($2)"; }
read_all() { query "$1" 'SELECT number FROM writes'; }

# Only a person may choose the member that begins a new cluster.
full_stop_waits_for_a_person() {
    local machine
    note_fault
    for machine in m3 m2 m1; do on $machine systemctl stop mariadb; done
    eventually expect 3 eval 'rollcall node list | grep -cw critical'
    expect '*no other member runs*galera_new_cluster*' rollcall rollout restart "$GROUP" --watch --fail-on-pause
    rollcall rollout stop "$GROUP"
    on m1 galera_new_cluster
    for machine in m2 m3; do on $machine systemctl start mariadb; done
    eventually is_group_healthy
}

backup_locks_the_other_server() {
    local before
    before=$(service_processes m1)
    on m2 systemd-run --unit backup --uid root sh -c '{ echo "FLUSH TABLES WITH READ LOCK;"; sleep infinity; } | mariadb'
    eventually expect '*Desynced' on m2 mariadb -e "SHOW STATUS LIKE 'wsrep_local_state_comment'"
    rollcall rollout restart "$GROUP"
    sleep "$FAULT_SECONDS"
    [ "$(service_processes m1)" = "$before" ] || fail_case "the only synced server has stopped"
    expect '*last-synced*' rollcall explain "$GROUP"
    on m2 systemctl stop backup
    finish_rollout
}

new_cluster_by_a_command() {
    without_restart expect_refusal new-cluster rollcall run --group "$GROUP" --nodes m3 --restart --yes -- sed -i 's|gcomm://.*|gcomm://|' $config_file
    on m3 cp /var/tmp/first-config $config_file
}

# No hook sees these options of the unit. The member takes no clients, so it loses no write.
returns_alone() {
    local before options=/etc/systemd/system/mariadb.service.d/trial.conf
    before=$(service_processes m2 m3)
    printf '%s\n' '[Service]' 'Environment="MYSQLD_OPTS=--wsrep-new-cluster --port=3307"' \
        'ExecStartPre=sed -i /safe_to_bootstrap/s/0/1/ /var/lib/mysql/grastate.dat' | install -Dm644 /dev/stdin "$SITE/m1$options"
    rollcall rollout restart "$GROUP"
    eventually expect '*cluster of its own*' rollcall node get m1 -o json
    sleep "$FAULT_SECONDS"
    [ "$(service_processes m2 m3)" = "$before" ] || fail_case "the next member has stopped"
    note_fault
    on m1 sh -ec "systemctl stop mariadb; rm $options /var/lib/mysql/grastate.dat; systemctl daemon-reload; systemctl start mariadb"
    stop_open_rollouts
    eventually is_group_healthy
}

# The packages of this 12.3 have the installed programs, which an option gives that version.
series_with_another_package() {
    local version=1:12.3.2-1 MANAGER=apt
    # shellcheck source=/dev/null
    . "$REPOSITORY/jepsen/tests/machines/test-packages.sh"
    package mariadb-server-galera $version
    ship
    publish_next_version "sed -i \"s/\$next_version/$version/g\" DEBIAN/control"
    without_restart expect_refusal no-galera rollcall upgrade "$GROUP" --to 12.3 --yes
    expect '*has not run with mariadb-server 12.3*' cat "$SITE/refused.log"
    on_each "$MEMBERS" sed -i '1a version=12.3.2-MariaDB' $config_file
    rollcall upgrade "$GROUP" --to 12.3 --yes --package mariadb-server,mariadb-server-galera
    expect $version installed_version m3 mariadb-server-galera
}

dead_arbitrator() {
    on m9 systemctl stop arbitrator
    expect_degraded 'the arbitrator has left' start_arbitrator
}
