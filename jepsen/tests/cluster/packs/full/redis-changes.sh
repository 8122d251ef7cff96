# The pack redis-cluster in a cluster that changes: other versions, and a rollout beside a primary without a replica.
# servers: redis-server=6.2.6 redis-server=8.8.0 valkey-server=9.1.0
# shellcheck shell=bash
# shellcheck source=/dev/null
. "$TESTS/redis_changes.sh"

# Redis 6.2 does not count CLUSTER SETSLOT.
test_handover_of_redis_6_avoids_a_resharding() {
    handover_avoids_a_resharding "bin_dir=$SERVERS/redis-server=6.2.6/bin"
}

test_handover_of_redis_8_avoids_a_resharding() {
    handover_avoids_a_resharding "bin_dir=$SERVERS/redis-server=8.8.0/bin"
}

test_handover_of_valkey_avoids_a_resharding() {
    handover_avoids_a_resharding "bin_dir=$SERVERS/valkey-server=9.1.0/bin"
}

# By its name, node 1 would be the first primary to go. Its step would then use the whole budget.
test_primary_without_a_replica_holds_up_nobody() {
    local revision count
    pack 1 "${OPTIONS[@]}"
    run_under_agents 1 2 3
    assert_plan_names_lone_primary 1

    revision=$(rollcall -o json events | jq .revision)
    rollcall rollout start db.default --to "$(ident 2)"
    for count in {1..4}; do
        eventually prints "[$count-4] of 5 done" rollcall rollout status db.default
    done
    prints "on node-1, which can't be drained" rollcall explain db.default
    prints '^node-2 node-3 node-4 node-5$' print_nodes_granted_after "$revision"

    # Node 2 has handed over, and is a replica now.
    redis 2 cluster replicate "$(redis 1 cluster myid)"
    await_rollout
    prints '^slave' redis 1 role
}

print_nodes_granted_after() {
    rollcall -o json events --limit 1000 | jq -r --argjson after "$1" \
        '[.items[] | select(.revision > $after and .kind == "token_granted") | .node_name] | unique | join(" ")'
}
