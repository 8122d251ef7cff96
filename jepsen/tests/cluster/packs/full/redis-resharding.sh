# The pack redis-cluster beside a resharding, with other versions. Redis 6.2 does not count CLUSTER SETSLOT.
# servers: redis-server=6.2.6 redis-server=8.8.0 valkey-server=9.1.0
# shellcheck shell=bash
# shellcheck source=/dev/null
. "$TESTS/redis_changes.sh"

test_handover_of_redis_6_avoids_a_resharding() {
    handover_avoids_a_resharding "bin_dir=$SERVERS/redis-server=6.2.6/bin"
}

test_handover_of_redis_8_avoids_a_resharding() {
    handover_avoids_a_resharding "bin_dir=$SERVERS/redis-server=8.8.0/bin"
}

test_handover_of_valkey_avoids_a_resharding() {
    handover_avoids_a_resharding "bin_dir=$SERVERS/valkey-server=9.1.0/bin"
}
