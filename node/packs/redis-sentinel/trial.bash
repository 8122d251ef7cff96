# shellcheck shell=bash
# shellcheck disable=SC2034,SC2154 # scripts/trial reads some variables and sets others.
# A primary and two replicas without snapshots, and a sentinel on each machine.
# TRIAL_FLAVOR=valkey takes Valkey, TRIAL_SECURE=1 passwords and TLS, and TRIAL_NAMED=1 host names and an ACL user for the sentinels.
flavor=${TRIAL_FLAVOR:-redis}
packages="$flavor-server $flavor-sentinel"
client_packages=$flavor-tools
max_gap=3
drain_hands_over=true
config_file=/etc/$flavor/$flavor.conf
traps="unwritable_file replaced_file denied_replicaof renamed_config failed_promotion silent_sentinel dead_sentinel every_replica_needed ${TRIAL_SECURE:+missing_masterauth}"
[ -n "${TRIAL_SECURE:-}${TRIAL_NAMED:-}" ] || traps+=' busy_primary'
traps+=' unsaved_user no_replica'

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
        [ -z "${TRIAL_NAMED:-}" ] || use_names_and_user "$machine"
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

use_names_and_user() {
    sed -i -e '/^user /d; /^SENTINEL .*-hostnames/d' -e 's/^sentinel monitor main 10.0.0.1/sentinel monitor main m1/' "$SITE/$1/etc/$flavor/sentinel.conf"
    printf '%s\n' 'sentinel '{resolve,announce}'-hostnames yes' 'user default off' 'user watcher on >other allchannels +@all' \
        'sentinel sentinel-user watcher' 'sentinel sentinel-pass other' >>"$SITE/$1/etc/$flavor/sentinel.conf"
    [ "$1" != m3 ] || echo 'replica-priority 0' >>"$SITE/m3$config_file"
}

# ask PORT PASSWORD ADDRESS COMMAND…
ask() {
    "$flavor-cli" ${TRIAL_SECURE:+--tls --cacert /mnt/tls/ca.crt --cert /mnt/tls/tls.crt --key /mnt/tls/tls.key -a "$2"} \
        --no-auth-warning -p "$1" -h "${@:3}"
}
server() { ask 6379 secret "$@"; }
sentinel() { ask 26379 other "$1" ${TRIAL_NAMED:+--user watcher --pass other} "${@:2}"; }

# Any server that calls itself the primary gets writes, as behind a proxy that checks for role:master.
write() {
    local primary
    [ "$(server "$1" sadd trial "$2")" != 1 ] || return 0
    primary=$(sentinel "$1" sentinel get-master-addr-by-name main) && [ "$(server "${primary%%$'\n'*}" sadd trial "$2")" = 1 ]
}
read_all() { server "$1" smembers trial; }
stay_connected() { sed -u "s/.*/EVAL \"redis.call('sadd', KEYS[1], ARGV[1]) return ARGV[1]\" 1 trial &/" | server "$1"; }
is_primary() { [[ $(server "$1" role) = master* ]]; }

# on_servers COMMAND…
on_servers() {
    local address
    for address in $ADDRESSES; do client server "$address" "$@"; done
}

on_sentinels() {
    local address
    for address in $ADDRESSES; do client sentinel "$address" "$@"; done
}

unwritable_file() {
    local owner
    on_each "$MEMBERS" chmod a-w "$config_file" "${config_file%/*}"
    expect_no_handover second-primary
    on_each "$MEMBERS" chmod u+w "$config_file" "${config_file%/*}"
    # The hooks may replace this file, but can't read it.
    owner=$(on "${MEMBERS%% *}" stat -c %U:%G "$config_file")
    on_each "$MEMBERS" chown root:root "$config_file"
    expect_no_handover second-primary
    on_each "$MEMBERS" chown "$owner" "$config_file"
    on_each "$MEMBERS" mount --bind -o ro "$config_file" "$config_file"
    expect_no_handover second-primary
    on_each "$MEMBERS" umount "$config_file"
}

# The hooks can't log in with the new password, and a file that root has written may not lose its changes.
replaced_file() {
    local machine address run
    machine=$(last_member_that true) run=(rollcall run --group "$GROUP" --nodes "$machine" --yes)
    on "$machine" sh -c "echo 'maxmemory 2gb' >>$config_file; chown root $config_file"
    "${run[@]}" -- sed -i /^replicaof/d "$config_file"
    expect '*maxmemory 2gb*replicaof*' on "$machine" grep -E '^(maxmemory|replicaof) ' "$config_file" || fail_case "the file lacks a line"
    [ -n "${TRIAL_SECURE:-}" ] || return 0
    on_each "$MEMBERS" sh -c "grep -vE '^(replicaof|user|requirepass)' $config_file >/var/tmp/template
        printf '%s\n' 'requirepass new' 'user default on >secret >new ~* &* +@all' >>/var/tmp/template"
    for address in $ADDRESSES; do
        [ "$address" = "$(address_of "$machine")" ] || client server "$address" acl setuser default '>new'
    done
    "${run[@]}" --restart -- cp /var/tmp/template "$config_file"
}

denied_replicaof() {
    on_servers acl setuser default -replicaof
    case_return
    on_servers acl setuser default +@all
}

renamed_config() {
    local restart=(rollcall run --group "$GROUP" --restart --nodes "$(last_member_that false)" --yes --)
    # shellcheck disable=SC2016 # sed reads the dollar sign.
    "${restart[@]}" sed -i '$a rename-command CONFIG ""' "$config_file"
    expect_no_handover no-promotion
    "${restart[@]}" sed -i '/^rename-command/d' "$config_file"
}

# It needs passwords, so only TRIAL_SECURE=1 has it.
missing_masterauth() {
    local primary
    primary=$(address_of "$(last_member_that true)")
    client server "$primary" config set masterauth ''
    expect_no_handover no-masterauth
    client server "$primary" config set masterauth outdated
    expect_no_handover no-masterauth
    client server "$primary" config set masterauth secret
}

count_failovers() { cat "$SITE"/m?/var/log/"$flavor"/*sentinel.log | grep -cF +try-failover; }

# Only a try shows that the sentinels lack a right.
failed_promotion() {
    local count
    note_fault
    on_servers acl setuser default -slaveof
    expect_no_handover failed-handover
    count=$(count_failovers)
    expect_no_handover failed-handover
    expect "$count" count_failovers || fail_case "a failed handover was repeated"
    on_servers acl setuser default +@all
    on_each "$MEMBERS" rm -f "/var/lib/rollcall-node/svc/$GROUP.default/data/failed-handovers"
    case_return
}

# hand_over_with_silence_at EVENT: the sentinel that logs it first stands still for longer than one pause of the writes lasts.
hand_over_with_silence_at() {
    local machine watchers=()
    for machine in $MEMBERS; do
        # shellcheck disable=SC2016 # The machine expands it.
        on "$machine" nice -n -10 bash -c 'grep -qF $2 <(timeout 30 tail -fn 0 /var/log/$0/*sentinel.log) && [ ! -e /mnt/silenced ] || exit 0
            kill -STOP $1; touch /mnt/silenced; sleep 15; kill -CONT $1' "$flavor" "$(property "$machine" "$flavor-sentinel" MainPID)" "$1" &
        watchers+=($!)
    done
    case_return
    wait "${watchers[@]}"
    rm "$SITE/shared/silenced"
}

silent_sentinel() {
    note_fault
    on_sentinels sentinel set main failover-timeout 180000
    hand_over_with_silence_at +failover-state-wait-promotion
    hand_over_with_silence_at +try-failover
    on_sentinels sentinel set main failover-timeout 10000
}

# It is the one that the check of m1 asks, and it accepts connections without an answer.
dead_sentinel() {
    local file=/var/lib/rollcall-node/svc/$GROUP.default/data/asked-sentinel address machine
    eventually on m1 test -s "$file"
    address=$(on m1 cut -d , -f 1 "$file")
    machine=m${address##*.}
    on "$machine" systemctl kill --signal STOP "$flavor-sentinel"
    expect_degraded "m1 reports: the sentinel $address:26379 does not answer" on "$machine" systemctl kill --signal CONT "$flavor-sentinel"
    on_each "$MEMBERS" systemctl kill --signal STOP "$flavor-sentinel"
    expect_degraded "no sentinel announces itself" on_each "$MEMBERS" systemctl kill --signal CONT "$flavor-sentinel"
}

every_replica_needed() {
    on_servers config set min-replicas-to-write 2
    eventually expect '*min-replicas-to-write*' rollcall patch --reboot always --dry-run
    on_servers config set min-replicas-to-write 0
}

unsaved_user() {
    on_servers acl setuser shop on '>word'
    expect_no_handover unsaved-user
    on_servers acl deluser shop
}

# Between the two questions of a replica's check, the primary takes more than max_lag_bytes, and the replica copies that.
busy_primary() {
    local address primary replica
    for address in $ADDRESSES; do
        if is_primary "$address"; then primary=$address; else replica=m${address##*.}; fi
    done
    install -D /dev/stdin "$SITE/$replica/usr/local/bin/$flavor-cli" <<SCRIPT
#!/bin/sh
case "\$*" in *$primary*6379*)
    head -c 8M /dev/zero | /usr/bin/$flavor-cli -h $primary -x set large
    printf 'del large\nwait 2 3000\n' | /usr/bin/$flavor-cli -h $primary
    touch /var/lib/$flavor/was-busy
esac >/dev/null </dev/null
exec /usr/bin/$flavor-cli "\$@"
SCRIPT
    rollcall run --group "$GROUP" --nodes "$replica" --restart --yes --timeout 1m -- true
    on "$replica" rm "/usr/local/bin/$flavor-cli" "/var/lib/$flavor/was-busy"
}

# The release that accepts the risk gets its turn on the primary that refuses all others.
no_replica() {
    note_fault
    on_servers config set replica-priority 0 save '3600 1'
    on_servers config rewrite
    eventually expect '*"cannot_drain": "*no-replica*' rollcall group get "$GROUP" -o json
    rollcall upgrade "$GROUP" --to "$(installed_version m1 "$flavor-server")" --set accept=no-replica --yes --timeout 5m
    on_servers config set replica-priority 100 save ''
    on_servers config rewrite
}
