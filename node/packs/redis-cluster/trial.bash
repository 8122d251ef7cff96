# shellcheck shell=bash
# shellcheck disable=SC2034,SC2154 # scripts/trial reads some variables and sets others.
# Three primaries with one replica each.
packages=redis-server
client_packages=redis-tools
member_count=6
drain_hands_over=true
config_file=/etc/redis/redis.conf
traps='missing_masterauth unsaved_user failed_handovers'
export REDISCLI_AUTH=secret

set_up() {
    local address
    on_each "$MEMBERS" sh -ec "printf '%s\n' 'bind 0.0.0.0' 'protected-mode no' 'cluster-enabled yes' 'cluster-node-timeout 5000' \
        'repl-diskless-sync-delay 0' 'requirepass secret' 'masterauth secret' >>/etc/redis/redis.conf; systemctl restart redis-server"
    client redis-cli --cluster create 10.0.0.{1..6}:6379 --cluster-replicas 1 --cluster-yes
    for address in $ADDRESSES; do
        eventually expect '*cluster_state:ok*' client redis-cli -h "$address" cluster info
    done
}

write() { [ "$(redis-cli -c -h "$1" sadd "trial$(($2 / 10 % 16))" "$2")" = 1 ]; }
read_all() { printf 'smembers trial%s\n' {0..15} | redis-cli -c -h "$1"; }
is_primary() { [[ $(redis-cli -h "$1" role) = master* ]]; }
has_failed_over() { redis-cli -h "10.0.0.$((${1##*.} % 6 + 1))" cluster nodes | grep -E " $1:.* disconnected$"; }
stay_connected() { sed -u "s/.*/EVAL \"redis.call('sadd', KEYS[1], ARGV[1]) return ARGV[1]\" 1 trial0 &/" | redis-cli -c -h "$1"; }

missing_masterauth() {
    local primary
    primary=$(address_of "$(last_member_that true)")
    client redis-cli -h "$primary" config set masterauth ''
    expect_no_handover no-masterauth
    client redis-cli -h "$primary" config set masterauth secret
}

unsaved_user() {
    local primary
    primary=$(address_of "$(last_member_that true)")
    client redis-cli -h "$primary" acl setuser shop on '>word'
    expect_no_handover unsaved-user
    client redis-cli -h "$primary" acl deluser shop
}

# The replica has stopped applying writes, so each request holds the primary's clients back until it expires.
failed_handovers() {
    local primary replica
    note_fault
    primary=$(last_member_that true)
    replica=$(client redis-cli -h "$primary" role | sed -n 3p)
    client redis-cli -h "$replica" client pause 300000 write
    expect_no_handover failed-handover
    client redis-cli -h "$replica" client unpause
    on "$primary" rm "/var/lib/rollcall-node/svc/$GROUP.default/data/failed-handovers"
    case_return
}
