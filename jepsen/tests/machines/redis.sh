# shellcheck shell=bash
# shellcheck disable=SC2086 # Lists of machines are split into words.
# Redis without failover: its discovery, a server alone, and the change from the generic pack.
# shellcheck source=/dev/null
. adoption.sh

# configure MACHINE LINE…
configure() {
    printf '%s\n' 'bind 0.0.0.0' 'protected-mode no' 'repl-diskless-sync-delay 0' "${@:2}" >>"$SITE/$1/etc/redis/redis.conf"
    on "$1" sh -c 'systemctl reset-failed; systemctl restart redis-server'
}

await_link() { eventually expect '*master_link_status:up*' on "$1" redis-cli info replication; }

hurry_group() { printf '[group]\nname = "%s.default"\n[policy]\nmin_healthy_time = "1s"\n' "$1" | rollcall group apply -f -; }

restart_group() { answers 0 succeeded rollout restart "$1" --watch --fail-on-pause --timeout 4m; }

# plan_says MACHINE PATTERN
plan_says() { eventually answers 0 "$2" node drain "$1" --dry-run; }

# Unrelated machines often have these addresses.
add_common_addresses() {
    local machine
    for machine in $MEMBERS; do
        nsenter --net -t "$(init_of $machine)" sh -ec 'ip link add nat0 up type bridge
            ip address add 10.0.2.15/24 dev nat0; ip address add 169.254.20.10/32 dev nat0'
    done
}

discover_servers() {
    start_cluster
    add_common_addresses
    install_from_debian "$MEMBERS" redis-server
    configure m1
    configure m2 'replicaof 10.0.0.1 6379'
    configure m3 'replicaof 10.0.0.2 6379'
    await_link m3
    answers 0 "--nodes m1,m2,m3 --pack redis " discover

    # m2 has never reached this primary, so it has another replication id.
    configure m1 'requirepass secret' 'rename-command CONFIG ""'
    echo '10.0.0.1 primary' >>"$SITE/m2/etc/hosts"
    configure m2 'replicaof primary 6379' 'dbfilename new.rdb' 'save ""'
    on m3 sed -i /^replicaof/d /etc/redis/redis.conf
    configure m3
    answers 0 "--nodes m1,m2 --pack redis " discover
    answers 0 "--nodes m3 --pack redis " discover

    restart_lone_server
    restart_without_config_command
}

discover_servers_that_deny_the_login() {
    local machine
    start_cluster
    install_from_debian "m1 m2" redis-server
    configure m1 'user default off' 'user operator on >secret ~* &* +@all' 'save ""'
    configure m2 'user default off' 'user operator on >secret ~* &* +@all' 'save ""' 'replicaof 10.0.0.1 6379' 'masteruser operator' 'masterauth secret'
    answers 1 "pack redis can't tell*rollcall adopt redis --nodes m1,m2 --pack redis --set username=USER --set password_file=FILE" discover
    for machine in m1 m2; do echo secret >"$SITE/$machine/etc/redis-password"; done
    eventually answers 0 "is adopted" adopt redis --nodes m1,m2 --pack redis --set username=operator --set password_file=/etc/redis-password --yes
    plan_says m1 "a restart can empty it and its replicas"
}

restart_lone_server() {
    configure m3 'port 0' 'unixsocket /run/redis/redis.sock' 'save ""' 'dbfilename lone.rdb'
    # A backup is no replica.
    on m3 redis-cli -s /run/redis/redis.sock --rdb /var/tmp/backup.rdb
    answers 0 "pack redis.*healthy" adopt lone --nodes m3 --yes
    hurry_group lone
    plan_says m3 "lone.default forgets all keys"
    on m3 redis-cli -s /run/redis/redis.sock save
    restart_group lone
    plan_says m3 "forgets all changes since the snapshot /var/lib/redis/lone.rdb"
}

# Only the primary has a password. A line that the server has not read makes it save nothing.
restart_without_config_command() {
    configure m2 'masterauth secret'
    on m1 redis-cli -a secret set kept yes
    await_link m2
    answers 0 "pack redis.*is adopted" adopt pair --nodes m1,m2 --yes
    hurry_group pair
    echo 'save ""' >>"$SITE/m1/etc/redis/redis.conf"
    restart_group pair
    eventually expect yes on m2 redis-cli get kept
    echo 'save 60 1' >>"$SITE/m1/etc/redis/redis.conf"
    stop_agent m1
    start_agent m1
    eventually answers 0 "it saves nothing: add*to its file*run SAVE, and restart it by hand" node get m1
    on m1 sh -ec 'redis-cli -a secret set kept again; redis-cli -a secret save; systemctl restart redis-server'
    eventually expect_not '*it saves nothing*' rollcall node get m1 -o json
    await_link m2
    restart_group pair
    eventually expect again on m2 redis-cli get kept
    count_absent_replica
}

# No health check has seen this replica.
count_absent_replica() {
    stop_agent m3
    configure m3 'port 6379'
    configure m2 'replicaof 10.0.0.3 6379' 'masterauth ""'
    await_link m2
    on m2 redis-cli replicaof no one
    eventually expect '*connected_slaves:0*' on m3 redis-cli info replication
    start_agent m3
    eventually answers 0 "a restart can empty it and its replicas" node get m3
}

# The pair has had no rollout. The lone server has, and runs as another user than the pack's.
adopt_with_generic_pack() {
    start_cluster
    install_from_debian "$MEMBERS" redis-server
    configure m1 'save ""'
    configure m2 'replicaof 10.0.0.1 6379'
    on m3 sh -ec 'systemctl stop redis-server; usermod --login keeper redis; sed -i "s/^redis /keeper /" /var/lib/dpkg/statoverride
        mkdir /etc/systemd/system/redis-server.service.d
        printf "[Service]\nUser=keeper\n" >/etc/systemd/system/redis-server.service.d/user.conf; systemctl daemon-reload'
    configure m3
    await_link m2
    rollcall adopt pair --nodes m1,m2 --package redis-server --check 6379 --yes
    rollcall adopt lone --nodes m3 --package redis-server --yes
    hurry_group lone
    answers 0 succeeded upgrade lone --check 6379 --yes
}

change_packs() {
    local before group warning='pair.default is a database under the generic pack*rollcall upgrade pair.default --pack auto'
    before=$(process_of redis-server $MEMBERS)
    answers 0 "$warning" patch --reboot always --nodes m2 --dry-run
    answers 0 "$warning" upgrade pair --validate true --dry-run
    answers 0 "$warning" run --group pair --restart --dry-run -- true
    plan_says m2 "$warning"

    answers 0 "primary_last = true" adopt pair --pack redis --dry-run
    answers 0 "primary_last = true*would first swap" upgrade pair --pack auto --dry-run
    for group in pair lone; do
        answers 0 "nothing was restarted" upgrade $group.default --pack auto --yes --timeout 4m
        eventually expect 'true redis healthy' eval "rollcall group get $group -o json |
            jq -r '[.policy.primary_last] + (.members | map(.pack + \" \" + .health) | unique) | join(\" \")'"
    done
    answers 0 "up to date" upgrade lone --pack auto --yes
    expect "$before" process_of redis-server $MEMBERS
    expect_not '*generic*' rollcall patch --reboot always --dry-run
    eventually answers 0 "a restart can empty it and its replicas" node get m1
    restart_group lone
}
