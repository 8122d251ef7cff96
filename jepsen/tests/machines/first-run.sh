# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034,SC2086,SC2154 # test-packages.sh reads and sets these variables, and machines expand the quoted text.
# Ann surveys m1, makes it a cluster and runs its first night. Then m2 and m3 join.
# shellcheck source=/dev/null
. schedules.sh
MANAGER=apt

as_ann() { on m1 sudo -iu ann "$@"; }

# The functions of the other scripts act as Ann too, with her login.
rollcall() { as_ann env ROLLCALL_TIMEOUT=3m rollcall "$@"; }

# surveyed FILTER [sudo]
surveyed() { as_ann "${@:2}" rollcall-node survey -o json | jq -c "$1"; }

# Each file and folder with its last change. A folder's time also shows a file that has come and gone.
files_of_m1() {
    on m1 find / /run /tmp /dev/shm -xdev \( -path /var/log/journal -o -path /run/log -o -path /run/systemd \) -prune \
        -o -printf '%p %C@\n' | sort
}

# changes_nothing COMMAND…
changes_nothing() {
    files_of_m1 >"$SITE/files-before"
    on m1 "$@"
    files_of_m1 | diff "$SITE/files-before" -
}

prepare_machine() {
    boot_with_packages m1 m2 m3
    on m1 sh -ec 'useradd -m ann; echo "ann ALL=NOPASSWD: ALL" >/etc/sudoers.d/ann; cp ./*.deb ~ann'
    install_from_debian m1 nginx redis-server
    library libused 1
    daemon shop 1
    install_shipped m1 shop libused
    start_user shop libused m1
    library libused 2 'touch /run/reboot-required'
    install_shipped m1 libused
    pending_library libfix m1
    add_unit m1 by-hand 'ExecStart=/bin/sleep infinity'
    on m1 sh -ec 'systemctl --quiet disable by-hand; redis-cli config set save ""; redis-cli set only-in memory'
    mkdir "$SITE/apt/test-security"
    sed -n '/^Package: libfix$/,/^$/p' "$SITE/apt/Packages" >"$SITE/apt/test-security/Packages"
    echo 'deb [trusted=yes] file:/srv/apt test-security/' >"$SITE/m1/etc/apt/sources.list.d/security.list"
    cp "$PROGRAMS/rollcall-node" "$SITE/m1/usr/local/bin"
}

survey_says_what_is_unknown_without_lists_or_root() {
    expect '\[null,true\]' surveyed '[.lists_refreshed_at, any(.unknown[]; contains("no package list"))]' sudo
    on m1 apt-get -qq update
    expect '\[null,null,null,true\]' surveyed '[.old_code, .containers, .risks, any(.unknown[]; contains("sudo"))]'
    expect '\["libfix"\]' surveyed '[.updates[].name]'
    expect '*"nginx.service"*' surveyed '[.services[].unit]'
    expect '*"risks": null*mount namespace*' on m1 setpriv --bounding-set -sys_admin rollcall-node survey -o json
}

survey_finds_all_and_changes_nothing() {
    # apt would write its caches anew.
    on m1 sh -c 'rm -f /var/cache/apt/*.bin /etc/apt/apt.conf.d/docker-clean'
    changes_nothing rollcall-node survey
    changes_nothing setpriv --reuid ann --regid ann --clear-groups rollcall-node survey
    expect '\[\["libfix","2","security","pending"\]\]' surveyed '[.updates[] | [.name, .offered, .class, .status]]' sudo
    expect '\[\["shop.service","libused"\]\]' surveyed '[.old_code[] | [.unit, .packages[]]]' sudo
    expect '\[true,\[\]\]' surveyed '[.reboot_due, [.unknown[] | select(contains("no source offers") | not)]]' sudo
    expect '\["nginx","redis"\]' surveyed '[.services[].pack // empty] | sort' sudo
    expect '\["by-hand.service","redis-server.service"\]' surveyed '[.risks[].subject] | sort' sudo
}

init_without_the_cli_creates_no_cluster() {
    on m1 mv /usr/bin/rollcall /usr/bin/rollcall.away
    fails "needs the program rollcall;" as_ann sudo rollcall-coordinator init --join-agent
    on m1 mv /usr/bin/rollcall.away /usr/bin/rollcall
    expect '*uninitialized*' on m1 rollcall cluster status
}

four_commands_reach_the_first_night() {
    rm "$SITE/m1/usr/local/bin/rollcall-node"
    on m1 sh -ec 'systemctl --quiet enable by-hand; redis-cli config set save "3600 1"'
    as_ann sh -c 'sudo apt-get install -qy ./rollcall*.deb' >/dev/null
    init_without_the_cli_creates_no_cluster
    as_ann sudo rollcall-coordinator init --join-agent | tee "$SITE/init"
    rollcall discover --adopt --yes
    rollcall schedule set nightly --start "$(date -ud '12 hours' +%H:%M)" --length 3h --exclusive --yes

    expect '*node m1. Admins can*user ann is logged in as the admin ann*' cat "$SITE/init"
    expect '' as_ann find .config ! -user ann
    is_false on m1 test -e .config/rollcall
    expect '\[\]' eval 'rollcall invite list -o json | jq -c .items'
    local boot
    boot=$(boot_id m1)
    rollcall schedule start nightly
    EVENTUALLY_SECONDS=300 eventually expect complete occurrences status
    expect_not "$boot" boot_id m1
    expect_package m1 libfix 2
    rollcall schedule list nightly
    rollcall status
    rollcall doctor
    eventually answers 0 "no concerns" status
    answers 0 "a single peer: the cluster is lost with its disk*no message is sent" doctor
}

joined_machine_is_surveyed_with_its_groups() {
    on m1 rollcall-node survey
    expect '\[\["nginx.default","redis.default"\],\[\],\[\]\]' surveyed '[([.services[].group // empty] | sort), .risks, .updates]' sudo
    expect '\[\]' surveyed .updates
}

repeated_init_changes_nothing() {
    local keys
    keys=$(rollcall key list -o json | jq -c .items)
    expect false eval 'as_ann sudo rollcall-coordinator init --join-agent -o json | jq .changed'
    [ "$keys" = "$(rollcall key list -o json | jq -c .items)" ]
    expect '\[\]' eval 'rollcall invite list -o json | jq -c .items'
}

init_does_not_promise_patches_to_an_unmanaged_agent() {
    sed -i '1i managed = false' "$SITE/m1/etc/rollcall/node.toml"
    expect '*It accepts no patches*' as_ann sudo rollcall-coordinator init --join-agent
    sed -i 1d "$SITE/m1/etc/rollcall/node.toml"
}

machines_and_peers_join_later() {
    local machine kind
    on_each "m2 m3" sh -c 'apt-get install -qy ./*.deb >/dev/null'
    for machine in m2 m3; do
        for kind in node:node peer:coordinator; do
            rollcall invite ${kind%:*} 2>&1 | grep -om1 "rollcall-${kind%:*}-[^ ]*" | on $machine rollcall-${kind#*:} join
        done
    done
    eventually expect '*m1*present*m2*present*m3*present*' rollcall node list
    expect_not '*single peer*' rollcall doctor
}

run_first_steps() {
    local step
    for step in prepare_machine survey_says_what_is_unknown_without_lists_or_root survey_finds_all_and_changes_nothing \
        four_commands_reach_the_first_night joined_machine_is_surveyed_with_its_groups repeated_init_changes_nothing \
        init_does_not_promise_patches_to_an_unmanaged_agent machines_and_peers_join_later; do
        echo "== $step, after $SECONDS s"
        "$step"
    done
}
