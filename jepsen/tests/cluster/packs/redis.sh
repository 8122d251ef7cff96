# shellcheck shell=bash
# Two shards with AUTH and TLS. Primary 1 has the replicas 3 and 5, and primary 2 has replica 4.
# shellcheck disable=SC2034 # lib.sh reads them.
PACK=redis-cluster SERVICE_USER=redis
tls=(--tls --cacert cert.pem --cert cert.pem --key key.pem)

node_config() {
    echo "port=700$1"
}

redis() {
    REDISCLI_AUTH=$PASSWORD redis-cli -e "${tls[@]}" -p "700$1" "${@:2}"
}

pack_redis() {
    pack "$@" password_file="$SITE"/password tls_{ca,cert}_file="$SITE"/cert.pem tls_key_file="$SITE"/key.pem \
        "options=repl-diskless-sync-delay 0" "options=maxmemory ${1}00000000"
}

form_cluster() {
    for node in 1 2 3 4 5; do
        eventually redis $node cluster set-config-epoch $node
    done
    redis 1 cluster addslotsrange 0 8191
    redis 2 cluster addslotsrange 8192 16383
    for node in 2 3 4 5; do
        seq -f 'cluster meet 127.0.0.1 700%g' $((node - 1)) | redis $node
    done
    for node in 3 4 5; do
        eventually redis $node cluster replicate "$(redis $((2 - node % 2)) cluster myid)"
    done
    for node in 1 2; do
        eventually prints "slave.*slave.*slave" redis $node cluster nodes
    done
} >/dev/null

assert_runs() {
    for node in 1 2 3 4 5; do
        prints "${1}00000000" redis $node config get maxmemory
    done
    prints '^5$' pgrep -c -u redis -f '^redis-server.*cluster'
}

# reports N SET VOTERS: whatever the member's health is.
reports() {
    local output
    output=$(hook "$1" health-check) || true
    [[ $output = *$'\n'"status sets=$2"$'\n'"status voters=$3"$'\n'* ]] || die "member $1 should report $2 and $3: $output"
}

rolls_without_losing_a_write() {
    make_certificate
    # Without persistence, only the handover keeps the writes.
    pack_redis 1 "options=appendonly no" 'options=save ""'
    pack_redis 2 "options=appendonly no" 'options=save ""'
    start_agents 5 $'on_warning = "pass"\nmax_unavailable_per_set = 1'
    roll 1
    form_cluster
    eventually prints '^2$' count_members '.primary and .health == "healthy"'
    update_and_roll_back_under_load redis 127.0.0.1:700{1..5}
    assert_set shard-0 3
    assert_set shard-8192 2
}

checks_refuse() {
    make_certificate
    pack_redis 1 "options=appendonly no"
    mkdir data-1
    mount -t tmpfs -o size=1m tmpfs data-1
    says 0 "the server is down" 1 drain
    start 1 2 3 4 5
    eventually says 0 "no cluster has been formed" 1 health-check
    reports 1 "empty-$(redis 1 cluster myid)" 0
    form_cluster
    eventually says 0 "2 replica" 1 health-check
    eventually says 0 "in sync" 4 health-check
    # Two primaries can spare none, and must not block their updates.
    reports 1 shard-0 0
    assert_arguments_hold_no_password redis-cli 1 health-check
    check_settings
    check_busy_server
    check_full_copy
    check_slots
    check_replica
    check_handover
    check_lost_members
}

check_settings() {
    says 0 "" 1 preflight
    says 1 "would not start: maxmemroy" 1 preflight "ROLLCALL_CONFIG_OPTIONS=maxmemroy 1gb"
    says 75 "is not part of the service" 1 drain ROLLCALL_CONFIG_PORT=7002
    prints "status version=[0-9]" hook 1 health-check
    says 3 "port must be a whole number" 1 preflight ROLLCALL_CONFIG_PORT=x
    says 1 "password_file is /missing" 1 preflight ROLLCALL_CONFIG_PASSWORD_FILE=/missing
    pack_redis 2 version=5:6.0.16-1
    release=2 says 1 "unable to read the data" 1 preflight
    release=2 says 1 'needs driver = "systemd"' 1 preflight ROLLCALL_CONFIG_ALLOW_DOWNGRADE=true

    says 75 "password is wrong or missing" 1 drain ROLLCALL_CONFIG_PASSWORD_FILE=
    says 75 "can't query Redis" 1 drain ROLLCALL_CONFIG_TLS_CA_FILE=
    says 75 "password is wrong" 1 drain ROLLCALL_CONFIG_PASSWORD_FILE= ROLLCALL_REASON=rollback
    says 0 "never healthy" 5 drain ROLLCALL_CONFIG_PASSWORD_FILE= ROLLCALL_REASON=rollback

    # A release without settings finds everything in the server's file.
    pack 3 config_file="$SITE"/own.conf
    printf 'port 1\r\n  INCLUDE "%s"\r\n' "$SITE"/data-1/etc/*/redis.conf >own.conf
    release=3 says 0 "2 replica" 1 health-check ROLLCALL_CONFIG_PORT=
}

check_busy_server() {
    redis 1 set b 1
    redis 1 config set rdb-key-save-delay 1000000000
    redis 1 bgsave
    says 75 "writing a snapshot" 1 ready-to-update
    redis 1 config set rdb-key-save-delay 0
    redis 1 flushall
    eventually says 0 "" 1 ready-to-update

    redis 2 eval "for i = 1, 5000 do redis.call('set', '{a}' .. i, string.rep('x', 2000)) end" 1 a
    eventually prints 5000 redis 4 dbsize
    redis 4 config set rdbcompression no
    stop 4
    ROLLCALL_CONFIG_OPTIONS=$'appendonly no\nkey-load-delay 50000\nloading-process-events-interval-bytes 1024' start 4
    eventually says 2 "loading its data" 4 health-check
    says 75 "loading its data" 4 ready-to-update
    stop 4 KILL
    eventually says 1 "without a replica in sync" 2 health-check
    says 75 "without a replica in sync" 2 drain
    start 4
    eventually says 0 "in sync" 4 health-check
}

# A replica that changes its primary copies and loads all data.
check_full_copy() {
    redis 4 cluster replicate "$(redis 1 cluster myid)"
    eventually prints '^0$' redis 4 dbsize
    redis 2 config set rdbcompression no
    redis 4 config set key-load-delay 50000 loading-process-events-interval-bytes 1024
    redis 4 cluster replicate "$(redis 2 cluster myid)"
    assert_gets_time_to_reconnect "loading its data" 4
    redis 4 config set key-load-delay 0
    eventually says 0 "in sync" 4 health-check
    eventually says 0 "1 replica" 2 health-check
}

check_slots() {
    redis 1 cluster setslot 0 migrating "$(redis 2 cluster myid)"
    says 75 "a slot is being moved" 1 ready-to-update
    says 75 "a slot is being moved" 3 ready-to-update
    reports 1 shard-0 0
    redis 1 cluster setslot 0 stable
    # A replica may miss the slot's return, so this uses the primary that never hands over.
    redis 2 cluster delslots 16383
    says 2 "only 16383 of 16384 slots" 2 health-check
    assert_gets_time_to_reconnect "only 16383 of 16384 slots" 2
    says 75 "16383 of 16384 slots are served" 2 ready-to-update
    redis 2 cluster addslots 16383
    eventually says 0 "" 2 ready-to-update
    eventually says 0 "" 1 ready-to-update
}

check_replica() {
    local config
    config=$(redis 4 config get '*' | paste - - | sort)
    says 0 "" 4 drain
    redis 4 config get '*' | paste - - | sort | diff <(echo "$config") - || die "drain has changed the configuration"
    says 0 "" 4 undrain
    reports_cannot_drain "" 2

    redis 4 config set cluster-replica-no-failover yes
    says 75 "no replica can take over" 2 drain
    eventually reports_cannot_drain "primary without a replica that can take over" 2 ROLLCALL_CONFIG_RECONNECT_SECONDS=1000
    redis 4 config set cluster-replica-no-failover no
    eventually reports_cannot_drain "" 2

    # Drops the replication stream, but keeps its connection.
    local port
    port=$(redis 2 client list type replica | sed -E 's/.* addr=[^:]*:([0-9]+).*/\1/')
    iptables -A INPUT -p tcp --dport "$port" -j DROP
    head -c 2000000 /dev/zero | redis 2 -x set a
    says 2 "bytes behind" 4 health-check
    says 75 "without a replica in sync" 2 drain
    # The replica might be restarting in its own step.
    reports_cannot_drain "" 2 ROLLCALL_CONFIG_RECONNECT_SECONDS=1000
    reports_cannot_drain "primary without a replica in sync" 2
    iptables -F

    redis 4 config set masterauth wrong
    redis 4 client kill type master
    says 2 "link is down" 4 health-check
    says 0 "link is down.*to reconnect" 4 health-check ROLLCALL_CONFIG_RECONNECT_SECONDS=1000
    says 0 "" 4 ready-to-update
}

check_handover() {
    # With a full disk, Redis answers PING with an error.
    exits 1 "No space left" cp /dev/zero data-1/filler
    redis 1 bgsave
    eventually exits 1 MISCONF redis 1 ping
    says 2 "can't write to its disk" 1 health-check

    # The hook can't record that the slots have changed, so it watches them.
    rm data-1/slots-seen
    exits 1 "No space left" cp /dev/zero data-1/second-filler
    says 0 "" 1 ready-to-update ROLLCALL_CONFIG_STILL_SLOTS_SECONDS=1

    # Later versions write nodes.conf to a new file, and exit if they can't.
    [[ $(redis-server --version) =~ \ v=(6\.|7\.0) ]] || rm data-1/filler

    # CLUSTER FAILOVER answers OK, but the election needs the vote of primary 2.
    redis 5 config set cluster-replica-no-failover yes
    # shellcheck disable=SC2154 # lib.sh sets $servers.
    kill -STOP "${servers[2]}"
    says 75 "still the primary" 1 drain
    kill -CONT "${servers[2]}"
    eventually says 0 "" 1 drain
    prints '^slave' redis 1 role
    prints '^master' redis 3 role

    says 0 "" 5 drain
    says 0 "" 5 undrain
    prints yes redis 5 config get cluster-replica-no-failover
}

check_lost_members() {
    redis 4 config set cluster-replica-no-failover yes
    stop 2 KILL
    says 75 "may have to replace its primary" 4 ready-to-update
    redis 3 config set cluster-node-timeout 200
    eventually says 2 "cluster_state is fail" 3 health-check
    redis 4 cluster reset
    says 2 "it was in a cluster before" 4 health-check
    kill -STOP "${servers[3]}"
    says 75 "no answer" 3 drain
}

# Three shards without TLS. Primary N has the replicas N + 3 and N + 6.
SHARDS=([1]=shard-0 [2]=shard-5000 [0]=shard-10000)

shards_work_side_by_side() {
    tls=()
    pack 1 password_file="$SITE"/password "options=repl-diskless-sync-delay 0" "options=appendonly no"
    start {1..9}
    form_three_shards
    for node in {1..9}; do
        reports "$node" "${SHARDS[node % 3]}" $((node <= 3 ? 3 : 0))
    done
    check_handovers_take_turns
    check_shard_without_owner
    check_other_shards_restart
    check_lost_election
}

form_three_shards() {
    for node in {1..9}; do
        eventually redis "$node" cluster set-config-epoch "$node"
    done
    redis 1 cluster addslotsrange 0 4999 16000 16383
    redis 2 cluster addslotsrange 5000 9999
    redis 3 cluster addslotsrange 10000 15999
    for node in {1..9}; do
        seq -f 'cluster meet 127.0.0.1 700%g' 9 | redis "$node"
    done
    for node in {4..9}; do
        eventually redis "$node" cluster replicate "$(redis $(((node - 1) % 3 + 1)) cluster myid)"
    done
    for node in {1..9}; do
        eventually prints "(slave.*){6}" redis "$node" cluster nodes
    done
    for node in 1 2 3; do
        eventually says 0 "2 replica" $node health-check
    done
} >/dev/null

check_handovers_take_turns() {
    local key='rollcall:handover:{06S}' drains=() drain
    redis 1 set "$key" other
    says 75 "waiting for the handover of another shard" 2 drain
    prints '^master' redis 2 role
    redis 1 del "$key"

    for node in 1 2 3; do
        redis $((node + 6)) config set cluster-replica-no-failover yes
        eventually says 0 "handed over to 127.0.0.1:700$((node + 3))" $node drain &
        drains+=($!)
    done
    for drain in "${drains[@]}"; do wait "$drain"; done
    ! grep "auth denied\|failover timed out" server-*.log || die "the elections have collided"
    prints '^0$' redis 4 exists "$key"
    for node in {1..9}; do
        reports "$node" "${SHARDS[node % 3]}" $((node >= 4 && node <= 6 ? 3 : 0))
    done
}

# As in the moment of a handover when a member has heard only from the old primary.
check_shard_without_owner() {
    redis 5 cluster delslotsrange 5000 9999
    reports 5 shard-5000 0
    redis 5 cluster addslotsrange 5000 9999
}

check_other_shards_restart() {
    for node in 2 3 8 9; do stop $node; done
    eventually prints "(disconnected.*){4}" redis 1 cluster nodes
    eventually says 0 "in sync" 1 health-check
    says 0 "" 1 ready-to-update
    says 0 "" 4 ready-to-update
}

# The other two primaries are down during the election, so they never vote in it.
check_lost_election() {
    says 0 "" 1 undrain
    # The primary learns from the cluster bus that member 1 follows it, which can be later than member 1 is in sync.
    eventually says 0 "2 replica" 4 health-check
    for node in 5 6; do stop $node; done
    says 75 "7001 has not won the election" 4 drain
    start 5 6
    eventually says 75 "no replica can take over.*has lost an election" 4 drain
    prints '^1$' grep -c "failover user request accepted" server-1.log
    # Without the right to set the key, the handover still works.
    redis 4 acl setuser default -set
    redis 7 config set cluster-replica-no-failover no
    eventually says 0 "handed over to 127.0.0.1:7007" 4 drain
}
