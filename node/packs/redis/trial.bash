# shellcheck shell=bash
# shellcheck disable=SC2034,SC2154 # scripts/trial reads some variables and sets others.
# The primary m1 with snapshots, and two replicas without. Nothing fails over, so writes pause while the primary restarts.
# TRIAL_FLAVOR=valkey takes Valkey, and TRIAL_SECURE=1 passwords and TLS.
flavor=${TRIAL_FLAVOR:-redis}
packages=$flavor-server
client_packages=$flavor-tools
cases='upgrade rollback restart patch drain dead silent'
config_file=/etc/$flavor/$flavor.conf
# The last one changes the group's pack.
traps='saves_nothing crashed_primary night_leaves_the_primary next_start file_replaced_by_a_command unsaved_user two_primaries'
traps+=' slow_primary replicas_locked_out cluster_mode_appears cache'
[ -n "${TRIAL_SECURE:-}" ] || traps+=' busy_primary replica_connected_twice sentinel_appears'

# add_lines MACHINE LINE…
add_lines() { printf '%s\n' "${@:2}" >>"$SITE/$1$config_file"; }
restore_file() { on "$1" cp /var/tmp/first-config "$config_file"; }

set_up() {
    local machine
    for machine in $MEMBERS; do
        add_lines "$machine" 'bind 0.0.0.0' 'protected-mode no' 'repl-diskless-sync-delay 0'
        [ "$machine" = m1 ] || add_lines "$machine" 'replicaof 10.0.0.1 6379' 'save ""'
        [ -z "${TRIAL_SECURE:-}" ] || add_lines "$machine" 'port 0' 'tls-port 6379' 'tls-replication yes' 'tls-ca-cert-file /mnt/tls/ca.crt' \
            'tls-cert-file /mnt/tls/tls.crt' 'tls-key-file /mnt/tls/tls.key' 'requirepass secret' 'masterauth secret'
    done
    on_each "$MEMBERS" sh -ec "systemctl enable $flavor-server; systemctl restart $flavor-server"
    eventually has_both_replicas
}

# server ADDRESS COMMAND…
server() {
    "$flavor-cli" ${TRIAL_SECURE:+--tls --cacert /mnt/tls/ca.crt --cert /mnt/tls/tls.crt --key /mnt/tls/tls.key -a secret} \
        --no-auth-warning -h "$@"
}

write() { [ "$(server "$1" sadd trial "$2")" = 1 ]; }
read_all() { server "$1" smembers trial; }
stay_connected() { sed -u "s/.*/EVAL \"redis.call('sadd', KEYS[1], ARGV[1]) return ARGV[1]\" 1 trial &/" | server "$1"; }
is_primary() { [[ $(server "$1" role) = master* ]]; }

primary() { client server 10.0.0.1 "$@"; }
has_both_replicas() { expect '*online*online*' primary info replication; }

# in_one_line COMMAND…
in_one_line() { "$@" 2>&1 | tr -s ' \n' ' '; }
obstacle_of() { rollcall group get "$GROUP" -o json | jq -r --arg name "$1" '.members[] | select(.node_name == $name) | "\(.health): \(.cannot_drain)"'; }

# expect_obstacle MACHINE PATTERN: an agent checks its services at once when it starts.
expect_obstacle() {
    on "$1" sh -c 'systemctl reset-failed rollcall-node; systemctl restart rollcall-node'
    eventually expect "$2" obstacle_of "$1"
}
expect_no_obstacle() { expect_obstacle "$1" 'healthy: null'; }

# with_primary_up COMMAND…
with_primary_up() {
    local before
    before=$(service_processes m1)
    "$@"
    [ "$(service_processes m1)" = "$before" ] || fail_case "the primary has restarted"
}

restart_primary() { rollcall run --group "$GROUP" --nodes m1 --restart --yes -- "$@"; }
reboot_group() { rollcall rollout reboot "$GROUP" --watch; }

stop_saving() {
    primary config set save ''
    expect_obstacle m1 '*it saves nothing*'
}

refuse_every_way_down() {
    # No health check has seen the change yet.
    expect_refusal cache restart_primary true
    expect_obstacle m1 '*it saves nothing*'
    expect '*it saves nothing*' in_one_line rollcall patch --reboot always --dry-run
    expect '*it saves nothing*' in_one_line rollcall node drain m1 --dry-run
    expect_refusal cache case_restart
    expect_refusal cache rollcall patch --nodes m1 --reboot always --yes
    expect_refusal cache rollcall node drain m1 --yes
    expect_refusal cache reboot_group
    on m1 systemd-run --unit lock --collect rollcall-node lock -- systemctl restart "$flavor-server"
    eventually expect '*it saves nothing*' in_one_line on m1 journalctl --unit lock
    on m1 systemctl stop lock

    publish_next_version :
    expect "*it saves nothing*can't write, because it is the primary*" in_one_line rollcall upgrade "$GROUP" --dry-run
    rollcall upgrade "$GROUP" --yes --no-watch
    await_refused_primary
}

await_refused_primary() {
    EVENTUALLY_SECONDS=300 eventually has_finished_steps 2
    eventually expect '*it saves nothing*' in_one_line rollcall rollout status "$GROUP"
}

# The file still says that it saves, and an old snapshot exists. The message's advice lets the upgrade go on.
saves_nothing() {
    primary save
    expect_writes
    primary config set save ''
    with_primary_up refuse_every_way_down
    primary config set save '3600 1'
    finish_rollout
    expect_version "$next_version"
}

# Only the replicas have the keys, and the agent runs no `drain` for a server that is down.
crashed_primary() {
    note_fault
    stop_saving
    on m1 systemctl stop "$flavor-server"
    eventually expect 'critical: *' obstacle_of m1
    expect_refusal cache reboot_group
    expect_refusal cache restart_primary true
    expect '*would empty its replicas*' cat "$SITE/explained"
    expect inactive on m1 systemctl show --value -p ActiveState "$flavor-server"
    # After this remedy, the agent starts the server by itself.
    client server 10.0.0.2 replicaof no one
    add_lines m1 'replicaof 10.0.0.2 6379'
    EVENTUALLY_SECONDS=300 eventually expect '*master_link_status:up*' primary info replication
    restore_file m1
    eventually expect OK client server 10.0.0.2 failover to 10.0.0.1 6379
    eventually has_both_replicas
    expect_no_obstacle m1
    EVENTUALLY_SECONDS=300 eventually is_group_healthy
    restart_primary true
}

last_night() { rollcall schedule list nightly -o json | jq -r '.items[0].occurrences[0].status'; }

# A schedule tries again until its window ends.
run_night() {
    expect '*it saves nothing*schedule nightly set*' in_one_line \
        rollcall schedule set nightly --nodes m1 --start "$(date -ud '12 hours' +%H:%M)" --length 100s --reboot always --yes
    rollcall schedule start nightly
    EVENTUALLY_SECONDS=240 eventually expect incomplete last_night || { rollcall schedule list nightly; return 1; }
}

night_leaves_the_primary() {
    stop_saving
    publish_update 3
    with_primary_up run_night
    expect '*m1*it saves nothing*' in_one_line rollcall schedule list nightly
    rollcall schedule remove nightly
    primary config set save '3600 1'
    expect_no_obstacle m1
}

# The setting arrives while an upgrade waits for the primary. That of a stopped rollout counts for no other work.
cache() {
    stop_saving
    publish_next_version :
    rollcall upgrade "$GROUP" --yes --no-watch
    await_refused_primary
    set_policy 'mode = "manual"'
    rollcall upgrade "$GROUP" --to "$next_version" --set accept=cache --yes --no-watch
    eventually expect 'healthy: null' obstacle_of m1
    stop_open_rollouts
    set_policy 'mode = "auto"'
    with_primary_up expect_refusal cache restart_primary true
    expect_obstacle m1 '*it saves nothing*'
    rollcall upgrade "$GROUP" --to "$next_version" --set accept=cache --yes
    expect_version "$next_version"
    account_for_fault
    primary config set save ''
    expect_no_obstacle m1
    eventually expect '*forgets all*also on the replicas*' in_one_line rollcall node drain m1 --dry-run
    primary config set save '3600 1'
}

next_start() {
    add_lines m1 'APPENDONLY "yes"'
    expect_obstacle m1 '*only its file has appendonly*'
    restore_file m1
    add_lines m1 'dbfilename other.rdb'
    expect_obstacle m1 '*other data files*'
    add_lines m1 'replicaof m2 6379'
    expect_obstacle m1 '*would start as a replica*'
    restore_file m1
    on m2 sed -i /^replicaof/d "$config_file"
    expect_obstacle m2 '*would not start as a replica*'
    add_lines m2 'slaveof m1 6379'
    expect_no_obstacle m2

    primary config set shutdown-on-sigterm nosave
    expect_obstacle m1 '*nosave*'
    primary config set shutdown-on-sigterm default
    on m1 sh -ec "cd /var/lib/$flavor; rm -f dump.rdb; mkdir dump.rdb"
    primary bgsave
    expect_obstacle m1 "warning: *it can't save*"
    with_primary_up expect_refusal cache restart_primary true
    on m1 rmdir "/var/lib/$flavor/dump.rdb"
    eventually expect OK primary save

    primary config set appendonly yes save ''
    expect_obstacle m1 '*its file lacks appendonly*'
    primary config rewrite
    expect_no_obstacle m1
    restart_primary true
    primary config set appendonly no save '3600 1'
    restore_file m1
    expect_no_obstacle m1
}

file_replaced_by_a_command() {
    with_primary_up expect_refusal cache restart_primary sh -c "echo 'appendonly yes' >>$config_file"
    restore_file m1
    expect_no_obstacle m1
}

unsaved_user() {
    local acl_file=/etc/$flavor/users.acl
    primary acl setuser retired off
    primary acl setuser shop on '>word' '~*' +@all
    with_primary_up expect_refusal unsaved-user restart_primary true
    expect_obstacle m1 '*the user shop*CONFIG REWRITE*'
    add_lines m1 'USER "shop" on >word ~* +@all'
    expect_no_obstacle m1
    restore_file m1
    echo 'user retired off' >"$SITE/m1$acl_file"
    add_lines m1 "include $acl_file"
    expect_obstacle m1 '*the user shop*add its line*'
    add_lines m1 'user retired off' 'user shop on >word ~* +@all'
    expect_obstacle m1 '*the user retired twice*'
    restore_file m1
    add_lines m1 "aclfile $acl_file"
    printf 'user shopping on nopass\r\n' >"$SITE/m1$acl_file"
    expect_obstacle m1 '*the user shop*ACL SAVE*'
    printf 'user shop on >word ~* +@all\r\n' >>"$SITE/m1$acl_file"
    expect_no_obstacle m1
    restore_file m1
    primary acl setuser default '-acl|list'
    expect_no_obstacle m1
    eventually expect '*/may-not-list-users' find "$SITE/m1/var/lib/rollcall-node" -name may-not-list-users
    primary acl deluser shop retired
    primary acl setuser default +@all
}

# Between the two questions of the replica's check, the primary takes more than max_lag_bytes, and the replica copies that.
busy_primary() {
    install -D /dev/stdin "$SITE/m2/usr/local/bin/$flavor-cli" <<SCRIPT
#!/bin/sh
case "\$*" in *10.0.0.1*)
    head -c 8M /dev/zero | /usr/bin/$flavor-cli -h 10.0.0.1 -x set large
    printf 'del large\nwait 2 3000\n' | /usr/bin/$flavor-cli -h 10.0.0.1
    touch /var/lib/$flavor/was-busy
esac >/dev/null </dev/null
exec /usr/bin/$flavor-cli "\$@"
SCRIPT
    rollcall run --group "$GROUP" --nodes m2 --restart --yes --timeout 1m -- true
    on m2 rm "/usr/local/bin/$flavor-cli" "/var/lib/$flavor/was-busy"
}

health_details() { rollcall node get "$1" -o json; }

# The primary stays away after its reboot until the replicas have missed it for longer than reconnect_seconds.
slow_primary() {
    local boot
    local drop_in=$SITE/m1/etc/systemd/system/$flavor-server.service.d/slow.conf
    printf '[Service]\nTimeoutStartSec=5min\nExecStartPre=+sh -c "until rm /mnt/may-start; do sleep 1; done"\n' | install -D -m 644 /dev/stdin "$drop_in"
    on m1 systemctl daemon-reload
    boot=$(boot_id m1)
    rollcall rollout reboot "$GROUP"
    EVENTUALLY_SECONDS=400 eventually has_rebooted m1 "$boot"
    has_finished_steps 2 || fail_case "the primary has not gone last"
    eventually expect 'healthy: it has lost its primary*' obstacle_of m2
    # BOUND: the outage covers one more health check.
    sleep 35
    touch "$SITE/shared/may-start"
    finish_rollout
    has_both_replicas || fail_case "the reboot has succeeded without the replicas"
    rm "$drop_in"
    on m1 systemctl daemon-reload
}

# The primary comes back with a file that keeps its replicas out.
replicas_locked_out() {
    local turn
    restart_primary sh -c "echo 'user default on nopass ~* &* +@all -psync -sync' >>$config_file" &
    turn=$!
    eventually expect '*only 0 of its 2 replicas*' health_details m1
    expect_obstacle m2 '*the last copy*'
    kill -0 $turn || fail_case "the turn has ended without the replicas"
    primary acl setuser default +@all
    wait $turn
    restore_file m1
    expect_no_obstacle m2
    expect_no_obstacle m3
}

# A replica's power cut leaves such a connection behind. The primary's restart ends it.
replica_connected_twice() {
    on m2 systemd-run bash -c 'exec 3<>/dev/tcp/10.0.0.1/6379; echo REPLCONF listening-port 6379 >&3; read -r <&3; echo SYNC >&3; cat <&3 >/dev/null'
    eventually expect '*online*online*online*' primary info replication
    restart_primary true
    has_both_replicas || fail_case "the restart has succeeded without the replicas"
}

# Somebody promotes a replica, and forgets the old primary.
two_primaries() {
    local machine before
    for machine in m1 m3; do expect_no_obstacle $machine; done
    # Otherwise the trial's client would write there too.
    client server 10.0.0.3 config set min-replicas-to-write 1 save '3600 1'
    client server 10.0.0.3 replicaof no one
    on m3 sed -i '/^replicaof/d; /^save ""/d' "$config_file"
    expect_obstacle m3 'critical: *'
    expect 'critical: *' obstacle_of m1
    EVENTUALLY_SECONDS=90 eventually expect '*concern*also a primary*' eval 'rollcall status || :'
    for machine in m1 m3; do
        before=$(service_processes $machine)
        expect_refusal two-primaries rollcall run --group "$GROUP" --nodes $machine --restart --yes -- true
        expect "$before" service_processes $machine
    done
    restore_file m3
    on m3 systemctl restart "$flavor-server"
    eventually has_both_replicas
    for machine in m3 m1; do expect_no_obstacle $machine; done
}

cluster_mode_appears() {
    local restart=(rollcall run --group "$GROUP" --nodes m3 --restart --yes -- true)
    add_lines m3 'cluster-enabled yes'
    without_restart expect_refusal cluster-mode "${restart[@]}"
    on m3 sh -ec "sed -i /^replicaof/d $config_file; systemctl restart $flavor-server"
    expect_obstacle m3 '*it is in cluster mode*'
    restore_file m3
    on m3 systemctl restart "$flavor-server"
    eventually has_both_replicas
    expect_no_obstacle m3
}

sentinel_appears() {
    local address
    printf '%s\n' 'protected-mode no' 'sentinel monitor main 10.0.0.1 6379 1' >"$SITE/m3/var/tmp/sentinel.conf"
    on m3 systemd-run "$flavor-server" /var/tmp/sentinel.conf --sentinel
    for address in $ADDRESSES; do eventually expect '*name=sentinel-*' client server "$address" client list; done
    without_restart expect_refusal sentinel restart_primary true
    without_restart rollcall upgrade "$GROUP" --pack auto --yes
    expect '*redis-sentinel*' rollcall group get "$GROUP"
    expect_no_obstacle m1
}
