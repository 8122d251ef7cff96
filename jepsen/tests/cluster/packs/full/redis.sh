# The pack redis-cluster with the driver `supervise`: other versions, other addresses, and reasons not to stop.
# servers: redis-server=6.2.6 redis-server=7.2.2 redis-server=8.8.0 valkey-server=9.0.3 valkey-server=9.1.0
# shellcheck shell=bash
# shellcheck disable=SC2034,SC2154 # lib.sh shares PACK, SERVICE_USER, release and servers.
PACK=redis-cluster SERVICE_USER=redis
hosts=()

node_config() {
    echo "port=700$1"
    [ -z "${hosts[$1]:-}" ] || echo "host=${hosts[$1]}"
}

redis() {
    redis-cli -e -h "${hosts[$1]:-127.0.0.1}" -p "700$1" "${@:2}"
}

# pack_with RELEASE SERVER [KEY=VALUE…]: SERVER is NAME=VERSION, or `debian`.
pack_with() {
    local folder=$SERVERS/$2/bin
    [ "$2" != debian ] || folder=/usr/bin
    pack "$1" "bin_dir=$folder" "options=repl-diskless-sync-delay 0" "${@:3}"
}

# form_shard REPLICA…: node 1 gets all slots.
form_shard() {
    local node
    eventually redis 1 ping
    seq 0 16383 | xargs redis-cli -e -h "${hosts[1]:-127.0.0.1}" -p 7001 cluster addslots >/dev/null
    for node; do add_replica "$node"; done
    eventually prints cluster_state:ok redis 1 cluster info
}

add_replica() {
    eventually redis "$1" cluster meet "${hosts[1]:-127.0.0.1}" 7001
    eventually redis "$1" cluster replicate "$(redis 1 cluster myid)"
    eventually prints master_link_status:up redis "$1" info replication
    eventually prints "$(redis "$1" cluster myid) [^ ]+ slave" redis 1 cluster nodes
    eventually prints cluster_state:ok redis "$1" cluster info
}

test_another_server_on_the_port_is_not_taken_for_the_service() {
    pack_with 1 debian
    start 1 2
    eventually says 0 "no cluster has been formed" 1 health-check
    eventually says 0 "no cluster has been formed" 2 health-check
    says 3 "127.0.0.1:7002 .* is not part of the service" 1 health-check ROLLCALL_CONFIG_PORT=7002
    says 75 "is not part of the service" 1 ready-to-update ROLLCALL_CONFIG_PORT=7002
    says 75 "is not part of the service" 1 drain ROLLCALL_CONFIG_PORT=7002
    prints 'no$' redis 2 config get cluster-replica-no-failover
    says 0 "no cluster" 1 health-check ROLLCALL_CONFIG_PORT=7002 ROLLCALL_CONFIG_CHECK_PROCESS=false
    stop 1
    says 0 "this one is down" 1 drain ROLLCALL_CONFIG_PORT=7002
}

test_own_file_with_a_relative_include_and_an_optional_address_needs_no_settings() {
    # shellcheck disable=SC2317,SC2329 # lib.sh calls it.
    node_config() { :; }
    install -d -o redis "own folder"
    printf '%s\n' "dir \"$SITE/own folder\"" "include *.include" "cluster-enabled yes" >own.conf
    printf '%s\n' "port 7001" "bind -192.0.2.1 ::1" "requirepass $SECRET" >"own folder/access.include"
    pack 1 "config_file=$SITE/own.conf"
    start 1
    eventually says 0 "no cluster has been formed" 1 health-check
    # As with an agent of version 0.2.
    says 0 "no cluster has been formed" 1 health-check env -u ROLLCALL_LISTEN -u ROLLCALL_PID
    # The file is ready for the next start, and the process still has the former address.
    sed -i 's/7001/7002/; s/::1/127.0.0.2/' "own folder/access.include"
    says 0 "no cluster has been formed" 1 health-check
    says 0 "" 1 preflight
}

# The replica's connection to its primary comes from 127.0.0.1, where neither listens.
test_servers_on_a_second_address_hand_over() {
    hosts=([1]=127.0.0.11 [2]=127.0.0.12)
    pack_with 1 debian
    for node in 1 2; do
        ROLLCALL_CONFIG_OPTIONS=$'repl-diskless-sync-delay 0\ncluster-announce-ip '${hosts[node]} start $node
    done
    form_shard 2
    prints slave0:ip=127.0.0.1, redis 1 info replication
    redis 1 set key value
    eventually says 0 "1 replica" 1 health-check
    eventually says 0 "in sync" 2 health-check
    says 0 "" 1 ready-to-update
    eventually says 0 "handed over to 127.0.0.12:7002" 1 drain
    prints value redis 2 get key
}

test_replica_that_writes_depend_on_keeps_running() {
    pack_with 1 debian "options=min-replicas-to-write 1"
    start 1 2 3
    form_shard 2
    eventually redis 1 set key value
    local refusal='would refuse writes: min-replicas-to-write is 1, and 0 would be left.*accept = "min-replicas"'
    says 75 "7001 $refusal" 2 ready-to-update
    says 75 "7002 $refusal" 1 ready-to-update
    says 0 "" 1 ready-to-update ROLLCALL_CONFIG_ACCEPT=min-replicas
    says 0 "" 2 ready-to-update ROLLCALL_CONFIG_ACCEPT=min-replicas
    redis 1 acl setuser default '-config|get'
    says 75 "7001 $refusal" 2 ready-to-update
    redis 1 acl setuser default +@all

    add_replica 3
    eventually says 0 "" 2 ready-to-update
    eventually says 0 "" 1 ready-to-update
    redis 1 config set min-replicas-to-write 2
    says 75 "min-replicas-to-write is 2, and 1 would be left" 2 ready-to-update
    redis 1 config set min-replicas-to-write 1

    # Replica 3 can't connect to the new primary, which then depends on the former one.
    redis 3 config set cluster-replica-no-failover yes masterauth wrong
    eventually says 75 "7002 $refusal" 1 drain
    redis 3 config set masterauth ""
    eventually says 0 "handed over to 127.0.0.1:7002" 1 drain
    stop 1
    redis 2 set key value
}

test_wrong_options_are_refused_by_the_new_server() {
    local server number=1
    pack_with 1 debian
    start 1
    eventually says 0 "" 1 health-check
    for server in redis-server={6.2.6,7.2.2,8.8.0} valkey-server=9.0.3 debian; do
        release=$((++number))
        pack_with "$release" "$server" allow_downgrade=true
        says 1 'would not start: maxmemroy.*correct the options; or set accept = "invalid-config"' \
            1 preflight "ROLLCALL_CONFIG_OPTIONS=maxmemroy 1gb"
        says 1 "requirepass in line [0-9]+: wrong number" 1 preflight "ROLLCALL_CONFIG_OPTIONS=requirepass $SECRET x"
        says 1 "would not start" 1 preflight "ROLLCALL_CONFIG_OPTIONS=user app on >$SECRET $SECRET"
        says 1 "not allowed in cluster mode|it crashes" 1 preflight "ROLLCALL_CONFIG_OPTIONS=replicaof 127.0.0.1 7001"
        says 0 "" 1 preflight
    done
    says 0 "" 1 preflight "ROLLCALL_CONFIG_OPTIONS=maxmemroy 1gb" ROLLCALL_CONFIG_ACCEPT=invalid-config
    # Redis 7.2 has this directive, and 7.0 does not.
    release=1 says 1 "Redis 7.0.* would not start: locale-collate" 1 preflight "ROLLCALL_CONFIG_OPTIONS=locale-collate C"
    release=3 says 0 "" 1 preflight "ROLLCALL_CONFIG_OPTIONS=locale-collate C"
}

test_mistake_in_the_file_keeps_the_server_running_and_its_files_untouched() {
    local server before
    for server in debian redis-server=8.8.0; do
        install -d -o redis own
        printf '%s\n' "port 7001" "dir $SITE/own" "cluster-enabled yes" "appendonly yes" "logfile server.out" \
            "pidfile $SITE/own/pid" "unixsocket $SITE/own/socket" "include $SITE/more.conf" >own.conf
        : >more.conf
        release=$((release + 1))
        pack "$release" "config_file=$SITE/own.conf" "bin_dir=$([ $server = debian ] || echo "$SERVERS/$server/bin")"
        start 1
        form_shard
        eventually grep -q "Cluster state changed: ok" own/server.out
        before=$(find own -printf '%p %i %s %T@\n')

        echo "appendfsync sometimes" >more.conf
        says 75 "would not start: appendfsync in line 1.*own.conf" 1 ready-to-update ROLLCALL_REASON=restart
        says 1 "would not start: appendfsync in line 1" 1 preflight
        rm more.conf
        says 75 "would not start.*more.conf" 1 ready-to-update ROLLCALL_REASON=reboot
        echo "logfile /missing/log" >more.conf
        says 75 "would not start: it can't write /missing/log" 1 ready-to-update ROLLCALL_REASON=lock
        : >more.conf
        says 0 "" 1 ready-to-update ROLLCALL_REASON=restart
        says 0 "" 1 preflight

        find own -printf '%p %i %s %T@\n' | diff <(echo "$before") - || die "the trial changed the server's files"
        prints PONG redis-cli -s own/socket ping
        stop 1
        rm -r own
    done
}

test_version_guard_holds_for_a_member_that_is_down() {
    local refusal="7.0.* may be unable to read the data of (Redis )?8.8.0"
    pack_with 1 redis-server=8.8.0
    pack_with 2 debian
    # No health check sees nodes 1 and 2. One has only an append-only file, and the other only a snapshot.
    ROLLCALL_CONFIG_OPTIONS='save ""' start 1
    ROLLCALL_CONFIG_OPTIONS='appendonly no' start 2
    ROLLCALL_CONFIG_OPTIONS=$'appendonly no\nsave ""' start 3
    eventually prints "status version=8.8.0|alone" hook 3 health-check
    for node in 1 2 3; do
        eventually redis $node ping
        release=2 says 1 "$refusal" $node preflight
        stop $node
        release=2 says 1 "$refusal" $node preflight
        release=2 says 0 "" $node preflight ROLLCALL_CONFIG_ALLOW_DOWNGRADE=true
        says 0 "" $node preflight
    done
    release=2 says 0 "" 4 preflight
}

# Redis 6.2 drops the pings of 7.2.2, because of their extensions: https://github.com/redis/redis/issues/12685
test_member_that_the_older_members_ignore_is_not_healthy() {
    pack_with 1 redis-server=6.2.6 "options=cluster-node-timeout 600000"
    pack_with 2 redis-server=7.2.2 "options=cluster-node-timeout 600000"
    start 1 2 3
    form_shard 2 3
    eventually prints '^3$' eval 'redis 3 cluster nodes | grep -v handshake | grep -cw connected'
    eventually says 0 "in sync" 3 health-check

    stop 2
    for node in 1 3; do
        eventually prints disconnected redis $node cluster nodes
        says 0 "in sync" $node health-check
    done
    start 2
    eventually says 0 "in sync" 2 health-check

    stop 3
    release=2 start 3
    eventually prints master_link_status:up redis 3 info replication
    eventually prints cluster_state:ok redis 3 cluster info
    release=2 says 2 "cluster bus links to 2 of 2 members are broken" 3 health-check
    says 0 "in sync" 1 health-check
    says 0 "in sync" 2 health-check
}

test_replica_that_its_primary_can_not_reach_on_the_bus_is_not_healthy() {
    pack_with 1 debian "options=cluster-node-timeout 600000"
    start 1 2
    form_shard 2
    eventually says 0 "in sync" 2 health-check
    iptables -A INPUT -p tcp --dport 17002 -j DROP
    eventually says 2 "their cluster bus link is broken" 2 health-check
    iptables -F
    eventually says 0 "in sync" 2 health-check
}

# pack_valkey RELEASE VERSION [KEY=VALUE…]: without the links that have the names of Redis.
pack_valkey() {
    mkdir -p "valkey-$2"
    ln -sf "$SERVERS/valkey-server=$2"/bin/valkey-{server,cli} "valkey-$2"
    pack "$1" "bin_dir=$SITE/valkey-$2" "options=repl-diskless-sync-delay 0" "${@:3}"
}

test_redis_rolls_to_valkey_and_keeps_its_keys() {
    pack_with 1 debian
    pack_valkey 2 9.0.3
    pack_valkey 3 9.1.0
    start_agents 2 'on_warning = "pass"'
    roll 1
    form_shard 2
    seq -f 'set key%g value' 100 | redis 1 >/dev/null
    local versions=([2]=9.0.3 [3]=9.1.0)
    for target in 2 3; do
        eventually prints '^1$' count_members '.primary and .health == "healthy"'
        roll $target
        for node in 1 2; do
            prints "valkey_version:${versions[target]}" redis $node info server
            prints '^100$' redis $node dbsize
        done
    done
}

test_valkey_has_its_own_version_guard() {
    pack_with 1 valkey-server=9.1.0
    pack_with 2 valkey-server=9.0.3
    pack_with 3 redis-server=8.8.0
    pack_with 4 redis-server=7.2.2
    start 1
    release=3 start 2
    release=4 start 3
    for node in 1 2 3; do eventually redis $node ping; done
    for state in running down seen; do
        release=2 says 1 "Valkey 9.0.3 may be unable to read the data of Valkey 9.1.0" 1 preflight
        release=3 says 1 "Redis 8.8.0 may be unable to read the data of Valkey 9.1.0" 1 preflight
        says 0 "" 1 preflight
        says 1 "Valkey 9.1.0 may be unable to read the data of Redis 8.8.0" 2 preflight
        says 0 "" 3 preflight
        case $state in
            running) for node in 1 2 3; do stop $node; done ;;
            down)
                start 1
                eventually prints "status version=9.1.0" hook 1 health-check
                stop 1
                rm -r data-1/db
                ;;
        esac
    done
}
