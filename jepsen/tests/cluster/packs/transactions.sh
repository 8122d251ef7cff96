# shellcheck shell=bash
# shellcheck disable=SC2034,SC2154 # lib.sh and apt.sh read and set these variables.
# The agent's package transactions, with the real apt and dpkg in a private root.
. "$TESTS/apt.sh"
. "$TESTS/worker.sh"
. "$TESTS/way-back.sh"

kept_packages_need_no_repository() {
    set_up
    echo edited >"$ROOT"/etc/server.conf
    publish 2
    write_index
    release=2 says 0 "downloaded server=1:2 tools=1:2" 1 preflight
    assert_installed 1
    drop '*.deb'
    release=2 says 0 "installed server=1:2 tools=1:2" 1 install
    assert_installed 2
    prints edited cat "$ROOT"/etc/server.conf
    prints tools apt-mark showauto
    go_to 1
}

refusals_are_named() {
    set_up
    publish 2
    publish 3 "Conflicts: other"
    release=2
    says 1 "no version 1:2 of server; it offers: 1:1" 1 preflight
    write_index
    check_offline
    check_lock
    sed -i s/trusted=yes/allow-insecure=yes/ "$ROOT"/etc/apt/sources.list
    says 1 "asks whether to trust server" 1 preflight
    sed -i s/allow-insecure=yes/trusted=yes/ "$ROOT"/etc/apt/sources.list
    says 0 downloaded 1 preflight
    release=3 says 1 "asks whether to remove other" 1 preflight
    dpkg --log=/dev/null --unpack repository/other_1_all.deb >/dev/null
    says 1 "has not finished installing other" 1 preflight
    dpkg --log=/dev/null --configure other
    assert_installed 1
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

# Version 2 upgrades a library and brings a new package.
set_up_with_dependencies() {
    set_up
    build library 1 ""
    write_index
    apt-get -qq update
    apt-get -qq install library >/dev/null
    build library 2 "" "${1:-}"
    build helper 1 ""
    publish 2 "Pre-Depends: library (>= 1:2), helper"
    drop '*y_1_*'
}

assert_untouched() {
    assert_installed 1
    assert_version library 1
    prints '^$' dpkg --audit
    ! dpkg-query -W -f '${db:Status-Status}\n' helper 2>/dev/null | grep -vE 'not-installed|config-files' || die "helper is left"
}

the_way_back_covers_the_dependencies() {
    set_up_with_dependencies "[ ! -e $SITE/fails ]"
    touch fails
    prepare 2
    release=2 says 1 "a package script failed" 1 install
    assert_untouched
    rm fails
    go_to 2
    prints '^helper.tools$' apt-mark showauto
    drop '*.deb'
    go_to 1
    assert_untouched
}

only_the_checked_plan_is_installed() {
    set_up_with_dependencies
    prepare 2
    # The repository has a newer library now, and somebody installs another package.
    build library 3 ""
    build other 2 ""
    drop none
    apt-get -qq install other >/dev/null
    release=2 says 1 "have changed since the plan was made" 1 install
    assert_untouched
    prepare 2
    build library 4 ""
    drop none
    release=2 says 0 "installed.*library=1:3" 1 install
    assert_version library 3
}

# Each run of dpkg or of a package's script in turn kills the worker with all its processes.
power_cuts_leave_dpkg_whole() {
    local stage=0 way code cut="n=\$(cat $SITE/countdown 2>/dev/null) || exit 0; echo \$((n - 1)) >$SITE/countdown; [ \$n != 0 ] || kill -KILL 0"
    set_up_with_dependencies "$cut"
    publish 2 "Pre-Depends: library (>= 1:2), helper" "$cut"
    drop none
    printf '#!/bin/sh\n%s\n' "$cut" | install /dev/stdin cut
    echo "DPkg::Options { \"--pre-invoke=$SITE/cut\"; \"--post-invoke=$SITE/cut\"; };" >>apt.conf
    apt-mark hold server tools >/dev/null
    selection=h
    while :; do
        for way in forward back; do
            code=0
            prepare 2
            echo $stage >countdown
            release=2 work "{install: \$units}" setsid --wait >/dev/null || code=$?
            rm countdown
            [ $code != 0 ] || break 2
            if [ $way = forward ]; then
                release=2 says 0 installed 1 install
                assert_installed 2
                prints '^$' dpkg --audit
                go_to 1
            else
                release=2 work "{go_back: [\$occasion, \$units]}"
            fi
            assert_untouched
            assert_marks
        done
        stage=$((stage + 1))
    done
    [ $stage -ge 6 ] || die "there were only $stage stages"
}
