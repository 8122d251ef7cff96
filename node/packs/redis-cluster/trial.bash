# shellcheck shell=bash
# shellcheck disable=SC2034,SC2154 # scripts/trial reads some variables and sets others.
# Three primaries with one replica each.
packages=redis-server
client_packages=redis-tools
member_count=6
drain_hands_over=true

set_up() {
    local address
    on_each "$MEMBERS" sh -ec "printf '%s\n' 'bind 0.0.0.0' 'protected-mode no' 'cluster-enabled yes' 'cluster-node-timeout 5000' \
        'repl-diskless-sync-delay 0' >>/etc/redis/redis.conf; systemctl restart redis-server"
    on m1 redis-cli --cluster create 10.0.0.{1..6}:6379 --cluster-replicas 1 --cluster-yes
    for address in $ADDRESSES; do
        eventually expect '*cluster_state:ok*' on m9 redis-cli -h "$address" cluster info
    done
}

write() { [ "$(redis-cli -c -h "$1" sadd "trial$(($2 / 10 % 16))" "$2")" = 1 ]; }
read_all() { printf 'smembers trial%s\n' {0..15} | redis-cli -c -h "$1"; }
is_primary() { [[ $(redis-cli -h "$1" role) = master* ]]; }
has_failed_over() { redis-cli -h "10.0.0.$((${1##*.} % 6 + 1))" cluster nodes | grep -E " $1:.* disconnected$"; }
