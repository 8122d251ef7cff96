# The way back with apt: kept and rebuilt packages, and holds. It needs apt.sh and worker.sh.
# shellcheck shell=bash
# shellcheck disable=SC2034,SC2154 # lib.sh and apt.sh read and set these variables.
# shellcheck disable=SC2016 # dpkg-query expands its format.

KEPT=$ROOT/var/cache/apt/rollcall/db.default

# drop PATTERN: the repository no longer has these files.
drop() {
    find repository -name "$1" -delete
    write_index
    apt-get -qq update
    apt-get clean
}

# prepare RELEASE [VARIABLE=VALUE…]: `preflight` passes, and finds a way back.
prepare() {
    local output
    output=$(release=$1 hook 1 preflight "${@:2}" 2>&1) || die "preflight of $1: $output"
    [[ $output != *no_way_back* ]] || die "preflight of $1: $output"
}

# go_to RELEASE [VARIABLE=VALUE…]
go_to() {
    prepare "$@"
    release=$1 says 0 "" 1 install "${@:2}"
    assert_installed "$1"
    prints '^$' dpkg --audit
}

has_no_way_back() {
    release=$1 prints "(^|"$'\n'")status no_way_back=$2" hook 1 preflight
}

assert_version() {
    prints "^.i 1:$2\$" dpkg-query -W -f '${db:Status-Abbrev}${Version}' "$1"
}

# Version 2 of `server` has every kind of file. It is installed, and the repository has only version 3.
set_up_with_files() {
    set_up
    echo 'DPkg::Options { "--path-exclude=/opt/manual/*"; "--path-include=/opt/manual/licence"; };' >>apt.conf
    mkdir -p "$ROOT/usr/lib"
    ln -s usr/lib "$ROOT/lib"
    dpkg-divert --quiet --local --no-rename --divert /usr/bin/diverted.real --add /usr/bin/diverted
    dpkg-statoverride --add redis redis 2750 /usr/bin/overridden
    mkdir -p build/lib
    build tools 2 "Source: db"
    mkdir -p build/{DEBIAN,etc,lib/server,usr/bin,opt/manual,var/empty}
    for file in usr/bin/{server,diverted,overridden,"two words"} lib/server/module opt/manual/{page,licence} etc/{plain,deleted}; do
        echo "$file 2" >"build/$file"
    done
    chmod 4755 build/usr/bin/server
    chown redis: build/var/empty
    ln -s server build/usr/bin/link
    printf '/etc/%s\n' plain deleted >build/DEBIAN/conffiles
    echo "interest-noawait /usr/share/plugins" >build/DEBIAN/triggers
    build server 2 "Source: db\nDepends: tools (= 1:2)" "echo \$1 2 >>$SITE/scripts"
    pack 2 package=server version=1:2
    write_index
    apt-get -qq update
    apt-get -qq install server >/dev/null
    mkdir -p build/{DEBIAN,etc}
    echo 3 | tee build/etc/{plain,deleted} >/dev/null
    printf '/etc/%s\n' plain deleted >build/DEBIAN/conffiles
    build server 3 "Source: db\nDepends: tools (= 1:3)"
    mkdir -p build/lib
    build tools 3 "Source: db"
    pack 3 package=server version=1:3
    drop '*_[12]_*'
}

describe_installation() {
    (cd "$ROOT" && find etc/{plain,server.conf} lib/ usr opt var/empty -printf '%p %M %u %g %l\n' -type f -exec md5sum {} \; | sort)
    dpkg-query -W -f '${Depends} ${Source}\n' server
    dpkg-query --control-show server triggers
    dpkg-query --control-show server postinst
}

dropped_versions_are_rebuilt() {
    set_up_with_files
    echo "requirepass $SECRET" >"$ROOT/etc/server.conf"
    chmod 640 "$ROOT/etc/server.conf"
    rm "$ROOT/etc/deleted"
    describe_installation >before
    umask 077
    go_to 3
    prints '^600.644$' stat -c %a "$KEPT"/{server,tools}_1%3a2_all.deb
    : >scripts
    go_to 2
    describe_installation | diff before -
    prints "^configure 2" cat scripts
    # The edits also survive the update after the rollback.
    go_to 3
    grep -q "$SECRET" "$ROOT/etc/server.conf" || die "the edited file was replaced"
    [ ! -e "$ROOT/etc/deleted" ] || die "the deleted file is back"
    prints '^3$' cat "$ROOT/etc/plain"
}

damaged_files_leave_no_way_back() {
    set_up_with_files
    cp -a "$ROOT/usr/bin/server" original
    echo damaged >"$ROOT/usr/bin/server"
    has_no_way_back 3 "apt can't download server=1:2, and it can't be rebuilt: /usr/bin/server was changed"
    rm "$ROOT/usr/bin/server"
    has_no_way_back 3 ".*/usr/bin/server is missing"
    ln -s "$SITE/original" "$ROOT/usr/bin/server"
    has_no_way_back 3 ".*/usr/bin/server was changed"
    mv original "$ROOT/usr/bin/server"
    for path in /usr/bin/link /opt/manual/licence; do
        mv "$ROOT$path" away
        has_no_way_back 3 ".*$path is missing"
        mv away "$ROOT$path"
    done
    prepare 3
    truncate -s 300 "$KEPT"/server_*.deb
    go_to 3
    go_to 2
}

the_cache_has_the_way_back() {
    set_up
    publish 2
    cp repository/server_1_all.deb original.deb
    drop '*_1_*'
    cp original.deb "$ROOT/var/cache/apt/archives/server_1%3a1_all.deb"
    go_to 2
    cmp original.deb "$KEPT/server_1%3a1_all.deb"
    go_to 1
}

a_file_repository_may_vanish() {
    set_up
    sed -i s/copy:/file:/ "$ROOT/etc/apt/sources.list"
    build library 1 ""
    publish 2 "Pre-Depends: library"
    write_index
    prepare 2
    drop '*.deb'
    release=2 says 0 installed 1 install
    prints library apt-mark showauto
    go_to 1
    go_to 2
}

all_architectures_go_back() {
    set_up
    local native foreign=s390x version
    native=$(dpkg --print-architecture)
    dpkg --add-architecture $foreign
    for version in 1 2; do
        for ARCHITECTURE in "$native" $foreign; do build library $version "Source: db\nMulti-Arch: same"; done
    done
    ARCHITECTURE=all publish 2
    write_index
    apt-get -qq update
    apt-get -qq install library=1:1 library:$foreign=1:1 >/dev/null
    apt-mark hold library:$foreign
    drop '*_1_*'
    for version in 2 1; do
        go_to $version
        assert_version "library:$native" $version
        assert_version library:$foreign $version
        prints "^library:$foreign\$" apt-mark showhold
    done
}

assert_marks() {
    prints '^server.tools$' apt-mark showhold
    prints '^tools$' apt-mark showauto
}

held_packages_stay_held() {
    set_up
    publish 2
    publish 3 "" false
    build other 2 ""
    publish 4 "Pre-Depends: other (>= 1:2)"
    write_index
    apt-mark hold server tools
    selection=h
    for version in 2 1; do
        go_to $version
        assert_marks
    done
    prepare 3
    release=3 says 1 "previous version is restored" 1 install
    assert_installed 1
    assert_marks

    apt-mark hold other
    release=4 says 1 "run apt-mark unhold other, or pin it" 1 preflight
    pack 5 package=server version=1:4 extra_packages=other=1:2
    prepare 5
    release=5 says 0 installed 1 install
    prints '^other.server.tools$' apt-mark showhold
}
