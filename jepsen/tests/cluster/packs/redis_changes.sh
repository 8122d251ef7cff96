# A Redis Cluster that changes during a turn. Primary 1 has replica 4, primary 2 has replica 5, and primary 3 has none.
# shellcheck shell=bash
# shellcheck disable=SC2034,SC2154 # lib.sh shares PACK, SERVICE_USER, release and servers.
PACK=redis-cluster SERVICE_USER=redis
OPTIONS=("options=repl-diskless-sync-delay 0" "options=appendonly no" 'options=save ""')

node_config() {
    echo "port=700$1"
}

redis() {
    redis-cli -e -p "700$1" "${@:2}"
}

# form_cluster [PRIMARY_OF_4 PRIMARY_OF_5]
form_cluster() {
    local node primary_of=([4]=${1:-1} [5]=${2:-2})
    for node in {1..5}; do
        eventually redis "$node" cluster set-config-epoch "$node"
    done
    seq 0 4999 | xargs redis-cli -e -p 7001 cluster addslots
    seq 5000 9999 | xargs redis-cli -e -p 7002 cluster addslots
    seq 10000 16383 | xargs redis-cli -e -p 7003 cluster addslots
    for node in {1..5}; do
        seq -f 'cluster meet 127.0.0.1 700%g' 5 | redis "$node"
    done
    for node in 4 5; do
        eventually redis "$node" cluster replicate "$(redis "${primary_of[node]}" cluster myid)"
    done
    for node in {1..5}; do
        eventually prints "slave.*slave" redis "$node" cluster nodes
        eventually prints cluster_state:ok redis "$node" cluster info
    done
} >/dev/null

# handover_avoids_a_resharding [KEY=VALUE…]
handover_avoids_a_resharding() {
    pack 1 "${OPTIONS[@]}" "$@"
    start {1..5}
    form_cluster
    for node in 1 2; do
        eventually says 0 "1 replica" $node health-check
    done
    check_open_slot
    check_pause_between_two_slots
    check_slot_that_opens_at_the_last_moment
    check_slot_that_opens_during_the_handover
}

# print_opening SLOT FROM TO: prints the shell commands with which a resharding begins to move the slot.
print_opening() {
    echo "/usr/bin/redis-cli -p 700$3 cluster setslot $1 importing $(redis "$2" cluster myid)"
    echo "/usr/bin/redis-cli -p 700$2 cluster setslot $1 migrating $(redis "$3" cluster myid)"
}

close_slot() {
    for node in "${@:2}"; do redis "$node" cluster setslot "$1" stable; done
}

check_open_slot() {
    print_opening 1 1 2 | sh
    for node in 1 2; do
        says 75 "a slot is being moved" $node drain
    done
    close_slot 1 1 2
}

check_pause_between_two_slots() {
    local waits="until no slot has moved for 2 s" still=ROLLCALL_CONFIG_STILL_SLOTS_SECONDS=2
    eventually says 0 "" 1 ready-to-update $still
    # Shard 1 is not part of this move, but may be of the next one.
    redis-cli --cluster reshard 127.0.0.1:7001 --cluster-slots 1 --cluster-yes \
        --cluster-from "$(redis 3 cluster myid)" --cluster-to "$(redis 2 cluster myid)" >reshard.log
    says 75 "$waits" 1 drain $still
    says 75 "until no slot has moved for 1000 s" 1 ready-to-update ROLLCALL_CONFIG_STILL_SLOTS_SECONDS=1000
    says 0 "" 4 ready-to-update ROLLCALL_CONFIG_STILL_SLOTS_SECONDS=1000
    prints '^master' redis 1 role

    # Shard 2 waits for nothing: its health check has begun the time, and the handover of shard 1 moves no slot.
    says 0 "1 replica" 2 health-check
    rm data-1/slots-seen
    eventually says 0 "handed over to 127.0.0.1:7004" 1 drain ROLLCALL_CONFIG_STILL_SLOTS_SECONDS=3
    eventually prints "7004@[0-9]+ master" redis 2 cluster nodes
    says 0 "" 2 ready-to-update $still
}

# open_slot_before COMMAND SLOT FROM TO: when a hook sends this command, the slot opens first.
open_slot_before() {
    cat >"depot/$(ident 1)/local.sh" <<SCRIPT
timeout() {
    input=\$(cat)
    case \$input in *"$1"*) { $(print_opening "${@:2}"); } >/dev/null ;; esac
    printf '%s\n' "\$input" | command timeout "\$@"
}
SCRIPT
}

check_slot_that_opens_at_the_last_moment() {
    open_slot_before "SET rollcall:handover" 5001 2 3
    says 75 "a slot is being moved" 2 drain
    prints '^master' redis 2 role
    prints '^0$' redis 4 exists 'rollcall:handover:{06S}'
    close_slot 5001 2 3
}

check_slot_that_opens_during_the_handover() {
    open_slot_before "CLUSTER FAILOVER" 5001 2 3
    eventually says 1 "a slot was moved during the handover to 127.0.0.1:7005.*redis-cli --cluster fix" 2 drain
    # The agent may call the hook again after its own crash.
    says 1 "a slot was moved during the handover" 2 drain
    says 0 "" 2 undrain
    # A retry must not pass while keys are hidden.
    says 1 "a slot was moved during the handover" 2 drain
    says 0 "" 2 undrain
    redis-cli --cluster fix 127.0.0.1:7003 >fix.log
    says 0 "" 2 drain
}

# hands_over FROM TO
hands_over() {
    eventually says 0 "1 replica" "$1" health-check
    eventually says 0 "handed over to 127.0.0.1:700$2" "$1" drain
    says 0 "" "$1" undrain
}

# count_messages N KIND: prints one of the server's counters of cluster messages.
count_messages() {
    redis "$1" cluster info | sed -n "s/^cluster_stats_messages_$2:\([0-9]*\).*/\1/p"
}

handovers_in_a_row_have_real_elections() {
    pack 1 "${OPTIONS[@]}" "options=cluster-node-timeout 4000"
    start {1..5}
    form_cluster
    hands_over 1 4
    hands_over 4 1
    local old_votes
    old_votes=$(count_messages 4 auth-ack_received)
    hands_over 1 4
    # Each request pauses the shard's writes, and each win needs new votes from two of the three primaries.
    prints '^2$' count_messages 4 mfstart_sent
    prints '^[23]$' echo $(($(count_messages 4 auth-ack_received) - old_votes))
}

leftover_of_an_older_pack_is_reported() {
    local advice='run CONFIG SET cluster-replica-no-failover no and CONFIG REWRITE; or set accept = "no-failover"'
    install -d -o redis own
    printf '%s\n' "port 7001" "dir $SITE/own" "cluster-enabled yes" >own/redis.conf
    chown redis own/redis.conf
    pack 1 "config_file=$SITE/own/redis.conf"
    pack 2 "${OPTIONS[@]}" "options=cluster-replica-no-failover yes"
    start 1
    release=2 start 2
    for node in 1 2; do eventually redis $node ping; done
    redis 2 cluster addslotsrange 0 16383
    redis 1 cluster meet 127.0.0.1 7002
    eventually redis 1 cluster replicate "$(redis 2 cluster myid)"
    eventually says 0 "in sync" 1 health-check

    # What the `drain` of an older pack does.
    redis 1 config set cluster-replica-no-failover yes
    touch data-1/drained
    says 1 "cluster-replica-no-failover is set in the server: .*$advice" 1 health-check
    redis 1 config rewrite
    says 0 "" 1 undrain
    says 1 "is set in its configuration file: .*$advice" 1 health-check
    stop 1
    start 1
    eventually says 1 "is set in the server and in its configuration file" 1 health-check
    says 0 "in sync" 1 health-check ROLLCALL_CONFIG_ACCEPT=no-failover

    redis 1 config set cluster-replica-no-failover no
    redis 1 config rewrite
    says 0 "in sync" 1 health-check
    # This release asks for it.
    release=2 eventually says 0 "1 replica" 2 health-check
}

# run_under_agents LIMIT [PRIMARY_OF_4 PRIMARY_OF_5]: starts release 1 everywhere at once, and then sets the group's limits.
run_under_agents() {
    start_agents 5 $'on_warning = "pass"\nmax_parallel = 5\nmax_unavailable = 5'
    roll 1
    form_cluster "${@:2}"
    sed -i "s/= 5\$/= $1/; \$a max_unavailable_per_set = 1" group.toml
    rollcall group apply -f group.toml >/dev/null
    eventually prints '^2$' count_members '.primary and .health == "healthy"'
}

locks_judge_the_real_replica() {
    pack 1 "${OPTIONS[@]}" "options=cluster-node-timeout 3000"
    run_under_agents 5
    assert_plan_names_lone_primary 3
    check_replica_under_a_lock_takes_over
    check_broken_replica_fails_its_lock
}

# assert_plan_names_lone_primary N: also makes release 2.
assert_plan_names_lone_primary() {
    local blocker="blocked by.* on node-$1, which can't be drained: primary without a replica"
    pack 2 "${OPTIONS[@]}"
    eventually exits 10 "$blocker" rollcall rollout plan db.default --to "$(ident 2)"
}

# lock N COMMAND: `--timeout` limits only the wait for the turn, and not that for the service's health.
lock() {
    timeout --signal KILL 180 rollcall-node --config "node-$1.toml" lock --fail-unhealthy --timeout 60s -- bash -ec "$2"
}

# The agent would restart a killed server before any election, so the primary hangs instead.
check_replica_under_a_lock_takes_over() {
    local primary
    primary=$(redis 1 info server | sed -n 's/^process_id:\([0-9]*\).*/\1/p')
    export -f redis prints exits eventually die
    PATIENCE=40 lock 4 "kill -STOP $primary; eventually prints ^master redis 4 role; kill -CONT $primary"
}

check_broken_replica_fails_its_lock() {
    eventually prints '^2$' count_members '.primary and .health == "healthy"'
    echo 'healthy_deadline = "6s"' >>group.toml
    rollcall group apply -f group.toml >/dev/null
    exits 5 "healthy_deadline has passed|the lock has ended, but" \
        lock 5 "redis 5 config set masterauth wrong; redis 5 client kill type master"
}
