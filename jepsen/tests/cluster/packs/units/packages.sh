# A pack's way back with apt on a real machine.
# shellcheck shell=bash
# shellcheck disable=SC2034 # lib.sh reads PACK.
# shellcheck disable=SC2016 # dpkg-query and the machine's shell expand these.

# Debian's Redis is held, and the repository has only the next version. That release never turns healthy.
test_redis_returns_to_a_dropped_version() {
    PACK=redis-cluster
    local old new
    { read -r old && read -r new; } < <(redis_versions)
    install_on m1 redis-{server,tools}="$old"
    printf 'cluster-enabled yes\nrequirepass %s\n' "$SECRET" >>"$SITE/m1/etc/redis/redis.conf"
    cp "$SITE/m1/etc/redis/redis.conf" edited.conf
    on m1 systemctl restart redis-server
    rm "$SITE"/apt/redis-*_"${old#*:}"_*.deb
    env -C "$SITE/apt" dpkg-scanpackages --multiversion . >"$SITE/apt/Packages" 2>/dev/null
    on m1 sh -c 'apt-get -qq update && apt-get clean'
    pack 1 "version=$old"
    pack 2 "version=$new"
    printf '#!/bin/sh\necho broken\nexit 2\n' >"depot/$(ident 2)/hooks/health-check"
    adopt redis-server.service

    abort_after_install "$new"
    assert_original_redis_runs "$old"
    on m1 apt-mark hold redis-server redis-tools
    abort_after_install "$new"
    assert_original_redis_runs "$old"
    prints '^redis-server.redis-tools$' on m1 apt-mark showhold
}

# abort_after_install VERSION
abort_after_install() {
    rollcall rollout start db.default --to "$(ident 2)"
    eventually prints "^.i $1\$" on m1 dpkg-query -W -f '${db:Status-Abbrev}${Version}' redis-server
    rollcall rollout abort db.default
    exits 1 'rolled.back' rollcall rollout status db.default --watch --timeout 120s
}

# assert_original_redis_runs VERSION: the process runs the installed program, which is that of the original package.
assert_original_redis_runs() {
    local original=$SITE/image/apt/redis-tools_${1#*:}
    prints "^.i $1,.i $1,\$" on m1 dpkg-query -W -f '${db:Status-Abbrev}${Version},' redis-{server,tools}
    eventually prints '^1$' count_members '.health == "healthy"'
    dpkg-deb --fsys-tarfile "$original"_*.deb | tar -xO ./usr/bin/redis-check-rdb >program
    on m1 sh -c 'cmp /mnt/program "/proc/$(systemctl show -P MainPID redis-server)/exe"'
    cmp edited.conf "$SITE/m1/etc/redis/redis.conf"
    prints '^redis 640$' on m1 stat -c '%U %a' /etc/redis/redis.conf
}
