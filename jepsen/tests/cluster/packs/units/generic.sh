# The pack generic with Debian's packages and with dnf, and the agent's query on real machines.
# shellcheck shell=bash
# shellcheck disable=SC2034,SC2154,SC2317 # on-machines shares variables, and lib.sh calls functions by name.
# shellcheck disable=SC2016 # dpkg-query and the machine's shell expand these.

query_on_m1() (
    . "$TESTS/worker.sh"
    [ -e rollcall-node ] || cp "$(command -v rollcall-node)" .
    WORKER=(on m1 /mnt/rollcall-node package-worker)
    query "$@"
)

# publish_next_version PACKAGE…: publishes copies of packages from one source. Sets $old and $new to the two versions.
publish_next_version() {
    local package
    old=$(dpkg-deb --field "$1"_*.deb Version) new=$old+1
    mkdir -p copies
    for package; do
        dpkg-deb --raw-extract "$package"_*.deb "copies/$package"
        sed -i "s/$old/$new/g" "copies/$package/DEBIAN/control"
        dpkg-deb -Znone --build "copies/$package" "copies/$package.deb"
        publish "copies/$package.deb"
    done
}

main_pid() {
    on m1 systemctl show -P MainPID "$1"
}

# assert_serves VERSION UNIT PACKAGE…: the unit runs the installed program.
assert_serves() {
    prints "^($(printf %s "$1" | sed 's/+/[+]/g'),){$(($# - 2))}\$" on m1 dpkg-query -W -f '${Version},' "${@:3}"
    prints '^/usr/[a-z/]*$' on m1 readlink "/proc/$(main_pid "$2")/exe"
    eventually prints '^1$' count_members '.health == "healthy"'
}

test_nginx_moves_with_its_modules() {
    PACK=generic
    local pid packages=(nginx nginx-common libnginx-mod-stream) version
    install_on m1 "${packages[@]}"
    rm "$SITE/m1/usr/bin/curl"
    publish_next_version "${packages[@]}"
    prints "offered nginx [^,]*\+1,.*,unit nginx.service active,\$" query_on_m1 --refresh -- nginx
    local settings=(package=nginx check_url=http://localhost/ "drain_command=echo drain >>/mnt/calls" "undrain_command=echo undrain >>/mnt/calls")
    pack 1 "${settings[@]}" "version=$old" "validate_command=nginx -t"
    pack 2 "${settings[@]}" "version=$new" "validate_command=nginx -t"
    pack 3 "${settings[@]}" "version=$new" "validate_command=! dpkg-query -W nginx | grep '+1\$'"
    pid=$(main_pid nginx)
    adopt nginx.service

    echo 'wrong;' >"$SITE/m1/etc/nginx/conf.d/wrong.conf"
    rollcall rollout start db.default --to "$(ident 2)"
    eventually prints 'unknown directive.*wrong' sh -c 'rollcall explain db.default | tr -s " \n" " "'
    prints "^$pid\$" main_pid nginx
    rollcall rollout stop db.default
    rm "$SITE/m1/etc/nginx/conf.d/wrong.conf"

    roll 2
    assert_serves "$new" nginx "${packages[@]}"
    prints '^drain.undrain$' cat calls
    roll 1
    assert_serves "$old" nginx "${packages[@]}"

    rollcall rollout start db.default --to "$(ident 3)"
    eventually prints 'after the installation of nginx' sh -c 'rollcall rollout status db.default | tr -s " \n" " "'
    # The node reports the failure before it goes back.
    eventually on m1 systemctl is-active nginx
    assert_serves "$old" nginx "${packages[@]}"
}

test_memcached_shows_drift() {
    PACK=generic
    install_on m1 memcached
    publish_next_version memcached
    pack 1 package=memcached check_port=11211 "version=$old"
    pack 2 package=memcached check_port=11211 "version=$new"
    adopt memcached.service
    roll 2
    assert_serves "$new" memcached memcached

    printf '#!/bin/sh\nexit 101\n' | install /dev/stdin "$SITE/m1/usr/sbin/policy-rc.d"
    on m1 apt-get -qq reinstall memcached
    eventually prints "/usr/bin/memcached was replaced after its start" rollcall -o json node get m1
    roll 2
    assert_serves "$new" memcached memcached
}

test_query_finds_the_units() {
    install_on m1 redis-server "${old_postgresql[@]}"
    prints ',unit redis-server.service active,$' query_on_m1 -- redis-server
    prints '^manager apt,unit redis-server.service active,$' query_on_m1 --unit redis --unit 'redis-*' --unit missing --
    prints '^manager apt,unit postgresql@15-main.service active,$' query_on_m1 --unit 'postgresql@*' --unit postgresql --
    prints '^manager apt,warning postgresql.service has Type=oneshot' query_on_m1 --unit postgresql --
    prints ',unit postgresql@15-main.service active,$' query_on_m1 -- postgresql-common
    on m1 systemctl --quiet disable --now redis-server
    prints '^manager apt,unit redis-server.service inactive,$' query_on_m1 --unit 'redis-*' --
    prints '^manager apt,$' query_on_m1 --unit '--version' --unit '$(reboot)' --
}

# build_rpm NAME VERSION [HEADER_LINE]
build_rpm() {
    printf '%s\n' "Name: $1" "Version: $2" "Release: 1" "Summary: test" "License: none" "BuildArch: noarch" "${3:-}" \
        %description %files >package.spec
    on m1 rpmbuild --quiet -bb --define "_rpmdir /mnt/rpms" /mnt/package.spec
}

test_generic_and_query_with_dnf() {
    PACK=generic
    local version name=a-server-whose-name-is-so-long-that-dnf-breaks-the-line-after-it
    install_on m1 dnf dnf-plugins-core rpm createrepo-c
    rm "$SITE/m1/usr/bin/apt-get"
    for version in 0.9 1 2~rc1 2 10; do build_rpm $name $version; done
    mkdir -p "$SITE"/m1/etc/{yum.repos.d,dnf/vars}
    sed -i 's/^enabled.*/enabled = false/' "$SITE/m1/etc/dnf/plugins/local.conf"
    echo 1 >"$SITE/m1/etc/dnf/vars/releasever"
    printf '[test]\nname=test\nbaseurl=file:///mnt/rpms\ngpgcheck=0\n' >"$SITE/m1/etc/yum.repos.d/test.repo"
    on m1 createrepo_c --quiet /mnt/rpms
    on m1 dnf -qy install $name-1-1
    # shellcheck disable=SC2317,SC2329 # `prints` calls it.
    dnf_query() { query_on_m1 "$@" -- 'a-server-*' missing | sed "s/ $name//g"; }

    local older='available 1-1,available 0.9-1,$'
    prints "^manager dnf,package 1-1,offered 10-1,offered 2-1,offered 2~rc1-1,$older" dnf_query
    build_rpm $name 0.1 "Epoch: 1"
    on m1 createrepo_c --quiet /mnt/rpms
    printf '[away]\nname=away\nbaseurl=file:///missing\n' >"$SITE/m1/etc/yum.repos.d/away.repo"
    prints "^manager dnf,warning dnf can't refresh a repository: [^,]*away.*,offered 0.1-1,offered 10-1," dnf_query --refresh
    rm "$SITE/m1/etc/yum.repos.d/away.repo"
    on m1 dnf -q versionlock add $name
    prints '^manager dnf,package 1-1,(available [^,]*,){6}epoch 0.1-1 1,$' dnf_query
    on m1 dnf -q versionlock delete $name

    printf 1 >"$SITE/m1/var/cache/dnf/metadata_lock.pid"
    printf '#!/bin/sh\n/usr/bin/dnf "$@"; code=$?\nrm -f /var/cache/dnf/metadata_lock.pid\nexit $code\n' | install /dev/stdin "$SITE/m1/usr/local/bin/dnf"
    prints "offered 10-1" dnf_query --refresh
    rm "$SITE/m1/usr/local/bin/dnf"

    for version in 10 1; do
        pack $version package=$name version=$version-1 "validate_command=rpm -q --qf '%{VERSION} ' $name >>/mnt/validated"
        hook_on_m1 $version preflight ROLLCALL_PID=1
        on m1 dnf -qy install $name-$version-1
        hook_on_m1 $version install
        prints "^status log_file=.status version=$version-1.etcd.service runs\$" hook_on_m1 $version health-check ROLLCALL_PID=1
    done
    prints '^1 10 10 1 $' cat validated
    prints "status drift=$name 1-1 is installed" hook_on_m1 10 health-check ROLLCALL_PID=1
}
