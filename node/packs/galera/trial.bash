# shellcheck shell=bash
# shellcheck disable=SC2034,SC2154 # scripts/trial reads some variables and sets others.
# Three members with the stock state transfer, on another port than the usual one. Clients need a password and TLS, and root needs a password.
packages='mariadb-server galera-4 rsync'
client_packages=mariadb-client
max_gap=3
traps=full_stop_waits_for_a_person

set_up() {
    local machine
    on_each "$MEMBERS" systemctl stop mariadb
    on_each "$MEMBERS" systemctl disable --now mariadb.socket
    for machine in $MEMBERS; do
        printf '%s\n' '[mariadbd]' bind_address=0.0.0.0 require_secure_transport=ON ssl_{ca=/mnt/tls/ca.crt,cert=/mnt/tls/tls.crt,key=/mnt/tls/tls.key} \
            wsrep_on=ON wsrep_provider=/usr/lib/galera/libgalera_smm.so wsrep_cluster_address=gcomm://10.0.0.1,10.0.0.2,10.0.0.3 \
            "wsrep_node_address=$(address_of "$machine")" wsrep_provider_options=base_port=5567 binlog_format=row '[sst]' ssl-mode=DISABLED >"$SITE/$machine/etc/mysql/mariadb.conf.d/99-trial.cnf"
    done
    on m1 galera_new_cluster
    on m1 mariadb -e "CREATE DATABASE trial; CREATE TABLE trial.writes (number INT PRIMARY KEY);
        GRANT ALL ON trial.* TO trial IDENTIFIED BY 'secret'; ALTER USER root@localhost IDENTIFIED BY 'two words'"
    on_each "$MEMBERS" sh -c "printf '[client]\npassword=\"two words\"\n' >.my.cnf"
    on m2 systemctl start mariadb
    on m3 systemctl start mariadb
}

query() { mariadb --host="$1" --user=trial --password=secret --ssl-ca=/mnt/tls/ca.crt --batch --skip-column-names -e "$2" trial; }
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
