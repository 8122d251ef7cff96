# shellcheck shell=bash
# Three members that require client certificates.
# shellcheck disable=SC2034 # lib.sh reads them.
PACK=etcd SERVICE_USER=etcd

node_config() {
    echo "config_file=$SITE/etcd-$1.env"
}

set_up() {
    make_certificate
    for node in 1 2 3; do
        cat >etcd-$node.env <<CONFIG
ETCD_LISTEN_CLIENT_URLS="https://127.0.0.1:237$node"
ETCD_ADVERTISE_CLIENT_URLS='https://127.0.0.1:237$node'
ETCD_LISTEN_PEER_URLS=http://127.0.0.1:238$node
ETCD_INITIAL_ADVERTISE_PEER_URLS=http://127.0.0.1:238$node
ETCD_INITIAL_CLUSTER=node-1=http://127.0.0.1:2381,node-2=http://127.0.0.1:2382,node-3=http://127.0.0.1:2383
ETCD_LISTEN_METRICS_URLS=http://127.0.0.1:239$node
ETCD_CLIENT_CERT_AUTH=true
ETCD_TRUSTED_CA_FILE=$SITE/cert.pem
ETCD_CERT_FILE=$SITE/cert.pem
ETCD_KEY_FILE=$SITE/key.pem
ETCD_BCRYPT_COST=4
CONFIG
    done
}

ctl() {
    etcdctl --cacert cert.pem --cert cert.pem --key key.pem --endpoints https://127.0.0.1:2371 "$@"
}

metric() {
    curl -sS --noproxy '*' "http://127.0.0.1:239$1/metrics" | sed -n "s/^etcd_server_$2 //p"
}

assert_runs() {
    for node in 1 2 3; do
        prints "^${1}e" metric $node quota_backend_bytes
    done
}

rolls_without_losing_a_write() {
    set_up
    pack 1 options=ETCD_QUOTA_BACKEND_BYTES=100000000
    pack 2 options=ETCD_QUOTA_BACKEND_BYTES=200000000
    start_agents 3 "max_unavailable_per_set = 1"
    roll 1
    assert_set "$(printf cluster-%x "$(ctl endpoint status -w fields | sed -n 's/^"ClusterID" : //p')")" 3
    update_and_roll_back_under_load etcd 127.0.0.1:237{1..3}
    local snapshots=(node-1/svc/db.default/data/snapshots/*)
    [ ${#snapshots[@]} = 2 ] || die "expected one snapshot per rollout: ${snapshots[*]}"
    prints '"totalKey":[0-9]{2}' etcdctl snapshot status -w json "${snapshots[0]}"
}

checks_refuse() {
    set_up
    pack 1 options=ETCD_QUOTA_BACKEND_BYTES=1000000
    start 1 3
    check_new_member
    start 2
    for node in 1 2 3; do
        eventually says 0 version $node health-check
    done
    check_drain
    check_alarm
    check_password
    check_versions
    check_lost_members
}

# The step of member 3 has ended before a majority ran, and its first answer falls into an election.
check_new_member() {
    says 0 "" 3 undrain
    eventually ctl endpoint health --endpoints https://127.0.0.1:2373
    # shellcheck disable=SC2154 # lib.sh sets $servers.
    kill -STOP "${servers[1]}"
    eventually prints '^0$' metric 3 has_leader
    says 0 "has no leader.*to reconnect" 3 health-check ROLLCALL_CONFIG_RECONNECT_SECONDS=1000
    kill -CONT "${servers[1]}"
}

check_drain() {
    mkdir full
    mount -t tmpfs -o size=4k tmpfs full
    eventually says 75 "no snapshot.*4 KiB free" 1 drain ROLLCALL_CONFIG_SNAPSHOT_DIR="$SITE"/full
    eventually says 1 "no snapshot.*permission denied" 1 drain ROLLCALL_CONFIG_SNAPSHOT_DIR="$SITE"
    local leader=1
    for node in 2 3; do
        [ "$(metric $node is_leader)" = 0 ] || leader=$node
    done
    for rollout in r1 r2 r3; do
        eventually says 0 saved $leader drain ROLLCALL_ROLLOUT=$rollout
    done
    prints '^0$' metric $leader is_leader
    prints '^[^,]*r2.db,[^,]*r3.db$' ls -m data-$leader/snapshots
}

check_alarm() {
    head -c 1200000 /dev/zero | exits 1 "space exceeded" ctl put large
    eventually says 2 NOSPACE 1 health-check
    says 75 "NOSPACE.*alarm disarm" 1 ready-to-update
    ctl alarm disarm
    eventually says 0 "" 1 ready-to-update
}

check_password() {
    ctl user add root --interactive=false --new-user-password "$PASSWORD"
    ctl auth enable 2>/dev/null
    says 75 "check password_file" 1 ready-to-update
    export ROLLCALL_CONFIG_PASSWORD_FILE=$SITE/password
    eventually says 0 saved 1 drain ROLLCALL_ROLLOUT=r4
    assert_arguments_hold_no_password etcdctl 1 health-check
}

# Debian 12 has etcd 3.4, and the benchmark's etcd is 3.5.
check_versions() {
    local minor
    minor=$(etcd --version | sed -n 's/^etcd Version: 3\.\([0-9]*\).*/\1/p')
    says 0 "" 1 preflight
    says 1 "each line of options" 1 preflight ROLLCALL_CONFIG_OPTIONS=--debug
    pack 2 version=3.$((minor + 2)).0-1
    release=2 says 1 "can't skip a minor version" 1 preflight
    pack 3 version=3.$((minor - 1)).0-1
    release=3 says 1 "downgrade guide" 1 preflight
    release=3 says 1 "needs driver" 1 preflight ROLLCALL_CONFIG_ALLOW_DOWNGRADE=true
    pack 4 version=3.$((minor + 1)).0-1
    release=4 says 1 "(with authentication|3.5.32 or later)" 1 preflight
}

check_lost_members() {
    local third
    third=$(ctl --user "root:$PASSWORD" member list | awk -F ', ' '$3 == "node-3" { print $1 }')
    stop 3
    says 0 "the server is down" 3 drain
    eventually says 75 "member node-3 is not healthy" 1 ready-to-update
    mv data-3/db data-3/unmounted
    says 1 "has lost its data" 3 init

    # Without a leader, the login fails. A wrong password and a stopped server get no time to reconnect.
    kill -STOP "${servers[1]}"
    assert_gets_time_to_reconnect "can't query etcd" 2
    kill -CONT "${servers[1]}"
    eventually says 0 version 2 health-check
    says 2 "check password_file" 2 health-check ROLLCALL_CONFIG_{USERNAME=nobody,RECONNECT_SECONDS=1000}
    says 2 "can't query etcd" 2 health-check ROLLCALL_CONFIG_{ENDPOINT=https://127.0.0.1:2373,RECONNECT_SECONDS=1000}

    eventually ctl --user "root:$PASSWORD" auth disable
    unset ROLLCALL_CONFIG_PASSWORD_FILE
    eventually ctl member remove "$third"
    eventually says 75 "fewer than three voters" 1 drain
    stop 2 KILL
    assert_gets_time_to_reconnect "has no leader" 1
}
