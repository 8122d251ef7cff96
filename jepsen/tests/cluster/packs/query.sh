# shellcheck shell=bash
# shellcheck disable=SC2086 # These paths have no spaces.
# The agent's built-in query, with the packages of apt.sh. units/generic.sh covers dnf and systemd.
. "$TESTS/apt.sh"
. "$TESTS/worker.sh"

# pin VERSION PRIORITY
pin() {
    printf 'Package: server\nPin: version 1:%s\nPin-Priority: %s\n\n' "$1" "$2" >>$ROOT/etc/apt/preferences
}

offers_what_apt_would_install() {
    local version installed='^manager apt,package server 1:1,'
    set_up
    for version in 0.9 2~rc1 2 10; do build server $version ""; done
    write_index
    prints "${installed}available server 1:1,\$" query -- server
    prints "${installed}offered server 1:10,offered server 1:2,offered server 1:2~rc1,available server 1:1,available server 1:0.9,\$" \
        query --refresh -- server
    prints '^manager apt,package tools 1:1,package server 1:1,package other 1:1,available' query -- missing 't?ols' '[s]*' '*'

    mkdir backports
    build server 3 "" && build server 11 ""
    mv repository/server_{3,11}_all.deb backports
    env -C backports dpkg-scanpackages --multiversion . >backports/Packages 2>/dev/null
    { printf 'NotAutomatic: yes\nButAutomaticUpgrades: yes\n' && release_file backports; } >Release
    mv Release backports
    echo "deb [trusted=yes] copy:$SITE/backports ./" >>$ROOT/etc/apt/sources.list
    pin 2 -1
    prints "${installed}offered server 1:10,offered server 1:2~rc1,available server 1:11,available server 1:3,available server 1:2," \
        query --refresh -- server
    pin 2~rc1 990
    prints "${installed}offered server 1:2~rc1,(available [^,]*,){6}\$" query -- server
    pin 0.9 1001
    prints "${installed}(available [^,]*,){7}\$" query -- server

    dpkg --log=/dev/null --remove other >/dev/null
    prints '^manager apt,$' query -- other --help "\$(touch ran)" '; touch ran' 'server tools' ''
    [ ! -e ran ] || die "a pattern ran a command"
    assert_installed 1
}

# release_file FOLDER
release_file() {
    printf 'Date: %s\nSHA256:\n %s %s Packages\n' "$(date -Ru)" "$(sha256sum <"$1/Packages" | cut -c -64)" "$(wc -c <"$1/Packages")"
}

refresh_waits_for_the_lock_and_names_problems() {
    set_up
    publish 2
    write_index
    mkfifo locked unlock
    apt-get -qq -o "APT::Update::Pre-Invoke::=echo >$SITE/locked; cat $SITE/unlock" update >/dev/null &
    read -r <locked
    prints '^manager apt,package server 1:1,available' query -- server
    LOCK_SECONDS=0 exits 1 "after 0 s, apt is locked: .*process $! \(apt-get\)" query --refresh -- server
    # This apt-get lets the other program finish once it has met the lock.
    mkdir wrapped
    printf '#!/bin/sh\n/usr/bin/apt-get "$@" && exit\n[ -e waited ] || { : >waited; echo >unlock; }\nexit 100\n' | install /dev/stdin wrapped/apt-get
    PATH=$SITE/wrapped:$PATH prints 'offered server 1:2' query --refresh -- server
    [ -e waited ] || die "the query did not meet the lock"

    echo 'Acquire::Retries "0";' >>apt.conf
    echo "deb [trusted=yes] http://127.0.0.1:9/ ./" >>$ROOT/etc/apt/sources.list
    prints "warning apt can't refresh a repository: [^,]*127.0.0.1:9.*offered server 1:2,(available [^,]*,)*\$" query --refresh -- server
    sed -i 1d $ROOT/etc/apt/sources.list
    exits 1 "apt can't refresh its package lists: .*127.0.0.1:9" query --refresh -- server
}

# A second source answers, so apt's refresh does not fail as a whole.
a_broken_source_of_the_package_is_named() {
    set_up
    mkdir unrelated
    : >unrelated/Packages
    echo "deb [trusted=yes] copy:$SITE/unrelated ./" >>$ROOT/etc/apt/sources.list
    release_file repository >repository/Release
    prints '^manager apt,package server 1:1,available server 1:1,$' query --refresh -- server
    { echo "Valid-Until: $(date -Ru -d yesterday)" && release_file repository; } >Release
    mv Release repository
    prints "problem server Release file for .*/repository.* is expired" query --refresh -- server
    mv repository away
    prints "problem server .*/repository" query --refresh -- server
}

phased_updates_are_obeyed() {
    set_up
    publish 2
    write_index
    sed -i 's/^Version: 1:2$/&\nPhased-Update-Percentage: 0/' repository/Packages
    # apt ignores phases on a machine without an id, and in a chroot.
    echo 'APT::Get::Never-Include-Phased-Updates "true";' >>apt.conf
    prints '^manager apt,package server 1:1,available server 1:1,phased server 1:2,$' query --refresh -- server
    sed -i s/Never-Include/Always-Include/ apt.conf
    prints '^manager apt,package server 1:1,offered server 1:2,available server 1:1,$' query -- server
}
