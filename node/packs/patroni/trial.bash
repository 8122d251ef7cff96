# shellcheck shell=bash
# shellcheck disable=SC2034,SC2154 # scripts/trial reads some variables and sets others.
# A leader and two replicas. Their etcd runs on the client's machine.
case ${ROLLCALL_SUITE:-} in bookworm) major=15 ;; forky) major=18 ;; *) major=17 ;; esac
packages="patroni postgresql-$major python3-etcd iproute2"
client_packages="postgresql-client-$major etcd-server"
recovery_seconds=60
drain_hands_over=true
config_file=/etc/patroni/$major-main.yml

set_up() {
    local machine
    printf 'ETCD_%s_CLIENT_URLS=http://10.0.0.9:2379\n' LISTEN ADVERTISE >>"$SITE/m9/etc/default/etcd"
    on m9 systemctl restart etcd
    for machine in $MEMBERS; do
        on "$machine" pg_dropcluster --stop $major main
        echo 'etcd3: {host: "10.0.0.9:2379"}' >"$SITE/$machine/etc/patroni/dcs.yml"
        sed -i "s/@HOSTIP@/$(address_of "$machine")/; s/ttl: 30/ttl: 20/; s/loop_wait: 10/loop_wait: 2/; s/retry_timeout: 10/retry_timeout: 5/
            s/replication .*@NETWORK@.*/all,replication all samenet trust/" "$SITE/$machine/etc/patroni/config.yml.in"
        # pg_createconfig_patroni looks up the default route.
        on "$machine" ip route add default via 10.0.0.254
        on "$machine" pg_createconfig_patroni $major main
        on "$machine" systemctl enable --now patroni@$major-main
        eventually client query "$(address_of "$machine")" 'SELECT 1'
    done
    client query 10.0.0.1 'CREATE TABLE writes (number bigint PRIMARY KEY)'
    eventually expect 2 client query 10.0.0.1 "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'"
}

psql_at() { "/usr/lib/postgresql/$major/bin/psql" -U postgres -At -h "$@"; }
query() { psql_at "$1" -c "$2"; }
stay_connected() { sed -u 's/.*/INSERT INTO writes VALUES (&); SELECT &;/' | psql_at "$1" -v ON_ERROR_STOP=1; }
write() { query "$1" "INSERT INTO writes VALUES ($2)"; }
read_all() { query "$1" 'TABLE writes'; }
is_primary() { [ "$(query "$1" 'SELECT pg_is_in_recovery()')" = f ]; }
