# The pack redis-cluster with units as people write them.
# servers: redis-server=6.2.6 valkey-server=9.0.3 valkey-server=9.1.0
# shellcheck shell=bash
# shellcheck disable=SC2034,SC2154 # on-machines and lib.sh share PACK and machines.

# install_redis "MACHINE…": the older of Debian's two versions. Releases 1 and 2 pin them.
install_redis() {
    PACK=redis-cluster
    mapfile -t redis_pins < <(redis_versions)
    install_on "$1" {redis-server,redis-tools}="${redis_pins[0]}"
    pack 1 "version=${redis_pins[0]}"
    pack 2 "version=${redis_pins[1]}"
}

# write_redis_unit MACHINE NAME LINE…
write_redis_unit() {
    printf '%s\n' "[Service]" "${@:3}" >"$SITE/$1/etc/systemd/system/$2"
    on "$1" systemctl daemon-reload
}

# copy_redis_program MACHINE SERVER PREFIX PROGRAM…
copy_redis_program() {
    local program
    mkdir -p "$SITE/$1$3"/{bin,lib}
    cp -a "$INSTALLED_SERVERS/$2"/lib/lib{ssl,crypto}.so* "$SITE/$1$3/lib"
    for program in "${@:4}"; do cp "$INSTALLED_SERVERS/$2/bin/$program" "$SITE/$1$3/bin"; done
}

redis_at() {
    REDISCLI_AUTH=$SECRET redis-cli -e -h "10.0.0.$1" -p 6380 "${@:2}"
}

# Without persistence, only the handover keeps the keys.
print_redis_config() {
    printf '%s\n' "port 6380" "cluster-enabled yes" 'save ""' "repl-diskless-sync-delay 0" "$@"
    printf '%s\n' {requirepass,masterauth}" $SECRET"
}

# roll_redis_shard UNIT: makes m2 the replica of m1, and rolls both to release 2.
roll_redis_shard() {
    local node
    eventually redis_at 1 cluster addslotsrange 0 16383
    eventually redis_at 2 cluster meet 10.0.0.1 6380
    eventually redis_at 2 cluster replicate "$(redis_at 1 cluster myid)"
    eventually prints cluster_state:ok redis_at 1 cluster info
    seq -f 'set key%g value' 3000 | redis_at 1 >/dev/null
    eventually prints '^3000$' redis_at 2 dbsize
    adopt "$1"
    echo 'on_warning = "pass"' >>group.toml
    rollcall group apply -f group.toml >/dev/null
    roll 2
    for node in 1 2; do prints '^3000$' redis_at $node dbsize; done
    prints '^master' redis_at 2 role
}

# redis_health_on_m1 RELEASE UNIT
redis_health_on_m1() {
    hook_on_m1 "$1" health-check "ROLLCALL_UNIT=$2" "${@:3}"
}

test_redis_second_unit_keeps_all_keys() {
    install_redis "m1 m2"
    for machine in $machines; do
        printf '%s\n' "cluster-enabled yes" "requirepass $SECRET" >>"$SITE/$machine/etc/redis/redis.conf"
        print_redis_config "dir /var/lib/redis-6380" >"$SITE/$machine/etc/redis/second.conf"
        write_redis_unit "$machine" redis_6380.service "ExecStart=/usr/bin/redis-server /etc/redis/second.conf" \
            User=redis StateDirectory=redis-6380
    done
    on_each "$machines" systemctl restart redis-server redis_6380
    roll_redis_shard redis_6380.service
    prints "^${redis_pins[1]}\$" on m1 dpkg-query -W -f "\${Version}" redis-server

    # An agent of version 0.2 tells the hook nothing about the unit, and the hook's guess leads to Debian's server.
    exits 75 "127.0.0.1:6379 .* is not part of redis_6380.service" hook_on_m1 2 drain ROLLCALL_UNIT=redis_6380.service
}

# m1 has Debian's unit, a relative include and an optional address. m2 has options on its command line, and no file.
test_redis_alias_include_and_options_need_no_settings() {
    install_redis "m1 m2"
    print_redis_config "bind -192.0.2.1 10.0.0.1" >"$SITE/m1/var/lib/redis/cluster.conf"
    echo "include cluster.conf" >>"$SITE/m1/etc/redis/redis.conf"
    mkdir -p "$SITE/m2/etc/systemd/system/redis-server.service.d"
    local options
    options=$(print_redis_config "dir /var/lib/redis" "bind 10.0.0.2 -::1" | sed 's/^/--/' | paste -sd ' ')
    write_redis_unit m2 redis-server.service.d/options.conf ExecStart= \
        "ExecStart=/usr/bin/redis-server --supervised systemd $options \$OPTIONS"
    on_each "$machines" systemctl enable redis-server
    on_each "$machines" systemctl restart redis-server
    roll_redis_shard redis.service
    exits 75 "redis.service runs, but nothing listens" \
        hook_on_m1 2 drain ROLLCALL_UNIT=redis.service ROLLCALL_CONFIG_PORT=1
}

test_redis_unit_with_another_program_does_not_pass_for_the_release() {
    install_redis m1
    copy_redis_program m1 redis-server=6.2.6 /usr/local redis-server
    on m1 systemctl stop redis-server
    echo "cluster-enabled yes" >>"$SITE/m1/etc/redis/redis.conf"
    write_redis_unit m1 store.service User=redis StateDirectory=store WorkingDirectory=/var/lib/store \
        "ExecStart=/usr/local/bin/redis-server --cluster-enabled yes"
    on m1 systemctl start store
    adopt store.service
    local before
    before=$(on m1 systemctl show -P InvocationID store)
    rollcall rollout start db.default --to "$(ident 2)"
    eventually prints "runs /usr/local/bin/redis-server, which is Redis 6.2.6, but the release has 7.0.15" \
        rollcall explain db.default
    prints "^$before\$" on m1 systemctl show -P InvocationID store
    prints "^${redis_pins[0]}\$" on m1 dpkg-query -W -f "\${Version}" redis-server
    prints "status version=6.2.6.status drift=version 6.2.6 runs, but the release has 7.0.15" \
        redis_health_on_m1 1 store.service
}

test_redis_package_changed_by_hand_shows_as_drift() {
    install_redis m1
    echo "cluster-enabled yes" >>"$SITE/m1/etc/redis/redis.conf"
    on m1 systemctl restart redis-server
    prints "^status log_file=[^=]*status version=7.0.15.status sets" redis_health_on_m1 1 redis-server.service
    on m1 apt-get -qq install {redis-server,redis-tools}="${redis_pins[1]}" >>install.log
    eventually prints "status drift=redis-server ${redis_pins[1]} is installed, but the release has ${redis_pins[0]}" \
        redis_health_on_m1 1 redis-server.service
    prints "^status log_file=[^=]*status version=7.0.15.status sets" redis_health_on_m1 2 redis-server.service
}

# A package with Redis 6.2.6 stands for a new version that lacks a directive.
test_redis_mistake_in_the_units_file_is_found_before_the_stop() {
    install_redis m1
    local before config=$SITE/m1/etc/redis/redis.conf
    printf '%s\n' "cluster-enabled yes" "dir /var/lib/redis" "cluster-port 16379" >"$config"
    on m1 systemctl restart redis-server
    adopt redis-server.service
    before=$(on m1 systemctl show -P InvocationID redis-server)

    copy_redis_program m1 redis-server=6.2.6 /package/usr redis-server
    mkdir "$SITE/m1/package/DEBIAN"
    printf '%s\n' "Package: redis-server" "Version: 6:6.2.6-1" "Architecture: all" "Maintainer: test" "Description: test" \
        >"$SITE/m1/package/DEBIAN/control"
    dpkg-deb -Znone --build "$SITE/m1/package" other.deb
    pack 3 version=6:6.2.6-1 allow_downgrade=true
    exits 1 "Redis 6.2.6 would not start: cluster-port in line 3" hook_on_m1 3 preflight ROLLCALL_PACKAGE_FILES=/mnt/other.deb \
        ROLLCALL_UNIT=redis-server.service ROLLCALL_UNIT_COMMAND=$'/usr/bin/redis-server\n/etc/redis/redis.conf'

    echo "maxmemory 1 gb" >>"$config"
    rollcall rollout restart db.default
    eventually prints "would not start: maxmemory in line 4" rollcall explain db.default
    prints "^$before\$" on m1 systemctl show -P InvocationID redis-server
    sed -i '$d' "$config"
    eventually prints "is paused" rollcall explain db.default
    rollcall rollout retry db.default
    await_rollout
}

# The machines have no program of Redis. The unit starts a link, which the new release's `install` changes.
test_valkey_unit_keeps_all_keys() {
    PACK=redis-cluster machines="m1 m2"
    boot m1 m2
    for machine in $machines; do
        copy_redis_program "$machine" valkey-server=9.0.3 /opt/1 valkey-{server,cli}
        copy_redis_program "$machine" valkey-server=9.1.0 /opt/2 valkey-{server,cli}
        ln -s 1 "$SITE/$machine/opt/valkey"
        on "$machine" useradd --system valkey
        print_redis_config >"$SITE/$machine/etc/store.conf"
        write_redis_unit "$machine" valkey-server.service User=valkey StateDirectory=valkey \
            WorkingDirectory=/var/lib/valkey "ExecStart=/opt/valkey/bin/valkey-server /etc/store.conf"
    done
    on_each "$machines" systemctl start valkey-server
    pack 1 user=valkey
    pack 2 user=valkey bin_dir=/opt/2/bin accept=other-program
    echo "[ \"\${0##*/}\" != install ] || ln -sfn 2 /opt/valkey" >"depot/$(ident 2)/local.sh"
    roll_redis_shard valkey-server.service
    prints valkey_version:9.1.0 redis_at 1 info server

    local settings=(ROLLCALL_UNIT=valkey-server.service ROLLCALL_UNIT_DIR=/var/lib/valkey
        ROLLCALL_UNIT_COMMAND=$'/opt/valkey/bin/valkey-server\n/etc/store.conf')
    pack 3 user=valkey bin_dir=/opt/1/bin
    prints "drift=version 9.1.0 runs, but the release has 9.0.3" hook_on_m1 3 health-check "${settings[@]}"
    exits 1 'which is Valkey 9.1.0, but the release has 9.0.3.*"other-program"' hook_on_m1 3 preflight "${settings[@]}"
    pack 4 user=valkey version=9.0.3+dfsg1-1
    exits 1 "Valkey 9.0.3 may be unable to read the data of Valkey 9.1.0" hook_on_m1 4 preflight "${settings[@]}"
}

test_redis_reads_a_file_through_a_group_of_its_unit() {
    install_redis "m1 m2"
    local machine
    for machine in $machines; do
        print_redis_config "dir /var/lib/redis" "protected-mode no" "include /etc/tuning.conf" >"$SITE/$machine/etc/shard.conf"
        on "$machine" sh -ec 'groupadd tuning; echo "hz 20" | install -m 640 -g tuning /dev/stdin /etc/tuning.conf'
        write_redis_unit "$machine" shard.service User=redis SupplementaryGroups=tuning "ExecStart=/usr/bin/redis-server /etc/shard.conf"
        on "$machine" systemctl start shard
    done
    roll_redis_shard shard.service
}
