# shellcheck shell=bash
# The real apt and dpkg in a private root. The package `server` needs the same version of `tools`. Release N pins version 1:N.
ROOT=$SITE/root
export APT_CONFIG=$SITE/apt.conf DPKG_ROOT=$ROOT DPKG_ADMINDIR=$ROOT/var/lib/dpkg ROLLCALL_UNIT=server.service
export DPKG_FORCE=script-chrootless DPKG_DEB_COMPRESSOR_TYPE=none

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
