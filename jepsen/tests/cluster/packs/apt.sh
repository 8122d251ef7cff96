# shellcheck shell=bash
# The packs' apt code, with the real apt and dpkg in a private root. The package `server` needs the same version of
# `tools`. Release N installs version 1:N.
# shellcheck disable=SC2034 # lib.sh reads them.
PACK=redis-cluster SERVICE_USER=redis
ROOT=$SITE/root
export APT_CONFIG=$SITE/apt.conf DPKG_ROOT=$ROOT DPKG_ADMINDIR=$ROOT/var/lib/dpkg ROLLCALL_UNIT=server.service
export DPKG_FORCE=script-chrootless DPKG_DEB_COMPRESSOR_TYPE=none

node_config() {
    echo config_file=/dev/null
}

# build NAME VERSION CONTROL_LINES [POSTINST]: also packs what is in build/ already.
build() {
    mkdir -p build/{DEBIAN,etc}
    printf 'Package: %s\nVersion: 1:%s\nArchitecture: %s\nMaintainer: test\nDescription: test\n%b\n' \
        "$1" "$2" "${ARCHITECTURE:-all}" "$3" >build/DEBIAN/control
    echo "default $2" >"build/etc/$1.conf"
    echo "/etc/$1.conf" >>build/DEBIAN/conffiles
    printf '#!/bin/sh -e\n%s\n' "${4:-}" | install /dev/stdin build/DEBIAN/postinst
    dpkg-deb --build build repository >/dev/null
    rm -r build
}

# publish VERSION [CONTROL_LINE] [POSTINST]
publish() {
    build tools "$1" "Source: db"
    build server "$1" "Source: db\nDepends: tools (= 1:$1)\n${2:-}" "${3:-}"
    pack "$1" package=server "version=1:$1"
}

write_index() {
    env -C repository dpkg-scanpackages --multiversion . >repository/Packages 2>/dev/null
}

set_up() {
    mkdir -p repository "$ROOT"/{etc/apt/{apt.conf,preferences}.d,var/{lib/{dpkg,apt},cache/apt,log/apt}}
    : >"$DPKG_ADMINDIR/status"
    printf 'Dir "%s/";\nDPkg::Options { "--root=%s"; "--log=/dev/null"; };\n' "$ROOT" "$ROOT" >apt.conf
    # Unlike file:, copy: downloads.
    echo "deb [trusted=yes] copy:$SITE/repository ./" >"$ROOT"/etc/apt/sources.list
    publish 1
    build other 1 ""
    write_index
    apt-get -qq update
    apt-get -qq install server other >/dev/null
    apt-get clean
}

# assert_installed VERSION: with selection=h, the packages are also held.
assert_installed() {
    # shellcheck disable=SC2016 # dpkg-query expands it.
    prints "^${selection:-i}i 1:$1,${selection:-i}i 1:$1,\$" dpkg-query -W -f '${db:Status-Abbrev}${Version},' server tools
}

upgrades_and_downgrades_without_the_repository() {
    set_up
    echo edited >"$ROOT"/etc/server.conf
    publish 2
    write_index
    release=2 says 0 "downloaded server=1:2 tools=1:2" 1 preflight
    assert_installed 1

    rm repository/{server,tools}*
    write_index
    apt-get -qq update
    apt-get clean
    release=2 prints "server.conf.* has local changes and is kept" hook 1 install
    assert_installed 2
    prints edited cat "$ROOT"/etc/server.conf
    release=2 says 0 '^$' 1 install

    rm -r repository
    says 0 downloaded 1 preflight
    says 0 installed 1 install
    assert_installed 1
}

problems_are_named() {
    set_up
    publish 2
    publish 3 "Conflicts: other"
    publish 4 "" 'echo "Convert the data?"; read answer'
    publish 5 "" "[ -e $SITE/killed ] || { : >$SITE/killed; kill -KILL \$PPID; }"
    release=2
    says 1 "no version 1:2 of server; it offers: 1:1" 1 preflight
    write_index
    check_offline
    check_lock
    check_questions
    assert_installed 1
    check_failed_installs
}

check_offline() {
    mv repository away
    says 1 "apt is offline.*does not know server=1:2" 1 preflight
    mv away repository
    apt-get -qq update
    mv repository/server_2_all.deb .
    says 1 "apt is offline or can't download server=1:2" 1 preflight
    mv server_2_all.deb repository
}

check_lock() {
    mkfifo locked unlock
    apt-get -qq -o "DPkg::Pre-Invoke::=echo >$SITE/locked; cat $SITE/unlock" reinstall other >/dev/null &
    read -r <locked
    says 75 "apt is locked.*process $! \(apt-get\)" 1 preflight
    echo >unlock
    wait $!
}

check_questions() {
    sed -i s/trusted=yes/allow-insecure=yes/ "$ROOT"/etc/apt/sources.list
    says 1 "asks whether to trust server" 1 preflight
    sed -i s/allow-insecure=yes/trusted=yes/ "$ROOT"/etc/apt/sources.list
    says 0 downloaded 1 preflight
    release=3 says 1 "asks whether to remove other" 1 preflight

    dpkg --log=/dev/null --unpack repository/other_1_all.deb >/dev/null
    says 1 "has not finished installing other" 1 preflight
    dpkg --log=/dev/null --configure other
    pack 6 package=server version=1:6
    sed -i "s/^version=.*/version='1:*'/" "depot/$(ident 6)/settings.sh"
    release=6 says 1 "not a package with an exact version" 1 preflight
}

check_failed_installs() {
    release=4 says 0 downloaded 1 preflight
    release=4 says 1 "previous version is restored.*asked a question" 1 install
    assert_installed 1

    # The package script kills dpkg once, as a power cut would.
    release=5 says 0 downloaded 1 preflight
    exits 100 "exited unexpectedly" apt-get -qq install server=1:5
    says 1 "dpkg was interrupted" 1 preflight
    release=5 says 0 installed 1 install
    assert_installed 5
}
