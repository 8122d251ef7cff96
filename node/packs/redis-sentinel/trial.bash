# shellcheck shell=bash
# shellcheck disable=SC2034,SC2154 # scripts/trial reads some variables and sets others.
# A primary and two replicas without snapshots, and a sentinel on each machine.
# TRIAL_FLAVOR=valkey takes Valkey, and TRIAL_SECURE=1 passwords and TLS.
flavor=${TRIAL_FLAVOR:-redis}
packages="$flavor-server $flavor-sentinel"
client_packages=$flavor-tools
max_gap=3
drain_hands_over=true

set_up() {
    local machine folder common
    on_each "$MEMBERS" systemctl stop "$flavor-server" "$flavor-sentinel"
    for machine in $MEMBERS; do
        folder=$SITE/$machine/etc/$flavor common=('bind 0.0.0.0' 'protected-mode no')
        [ -z "${TRIAL_SECURE:-}" ] || common+=('port 0' 'tls-replication yes' 'tls-ca-cert-file /mnt/tls/ca.crt'
            'tls-cert-file /mnt/tls/tls.crt' 'tls-key-file /mnt/tls/tls.key')
        printf '%s\n' "${common[@]}" 'save ""' 'repl-diskless-sync-delay 0' >>"$folder/$flavor.conf"
        [ "$machine" = m1 ] || echo 'replicaof 10.0.0.1 6379' >>"$folder/$flavor.conf"
        sed -i '/^sentinel /d' "$folder/sentinel.conf"
        printf '%s\n' "${common[@]}" 'sentinel monitor main 10.0.0.1 6379 2' 'sentinel down-after-milliseconds main 5000' \
            'sentinel failover-timeout main 10000' >>"$folder/sentinel.conf"
        [ -n "${TRIAL_SECURE:-}" ] || continue
        printf '%s\n' 'tls-port 6379' 'requirepass secret' 'masterauth secret' >>"$folder/$flavor.conf"
        printf '%s\n' 'tls-port 26379' 'requirepass other' 'sentinel auth-pass main secret' >>"$folder/sentinel.conf"
    done
    on_each "$MEMBERS" systemctl enable --now "$flavor-server"
    eventually expect '*online*online*' client server 10.0.0.1 info replication
    on_each "$MEMBERS" systemctl enable --now "$flavor-sentinel"
    for address in $ADDRESSES; do
        eventually expect '*slaves=2,sentinels=3*' client sentinel "$address" info sentinel
    done
}

# ask PORT PASSWORD ADDRESS COMMAND…
ask() {
    "$flavor-cli" ${TRIAL_SECURE:+--tls --cacert /mnt/tls/ca.crt --cert /mnt/tls/tls.crt --key /mnt/tls/tls.key -a "$2"} \
        --no-auth-warning -p "$1" -h "${@:3}"
}
server() { ask 6379 secret "$@"; }
sentinel() { ask 26379 other "$@"; }

write() {
    local primary
    primary=$(sentinel "$1" sentinel get-master-addr-by-name main) && [ "$(server "${primary%%$'\n'*}" sadd trial "$2")" = 1 ]
}
read_all() { server "$1" smembers trial; }
is_primary() { [[ $(server "$1" role) = master* ]]; }
