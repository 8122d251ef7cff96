# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034,SC2086,SC2154 # The files in nights/ share these variables, and machines expand the quoted text.
# The machines, the updates and the schedules of canary.sh. The bad version of a package works until /mnt/noon exists.

# m1 also has the only peer and the CLI.
PRODUCTION="m1 m2"
CANARY=m3
MACHINES="$PRODUCTION $CANARY"
WORKSTATION=m1
SCHEDULE=prod
SECURITY_PACKAGES='libstore|daily|shop'
FAIL_AT_NOON='until [ -e /mnt/noon ]; do sleep 1; done; exit 1'

# The newest version of each package, and the versions that must never reach production.
declare -A newest=() bad_versions=()

# offer UPDATE…: publishes each as version 1.0.N, where N is the next night.
offer() {
    local update
    for update; do
        package "${update#bad_}" 1.0.$((night + 1))
        case $name in
            worker | shop | cache) with_daemon ;;
            libstore) with_file /usr/lib/libstore.so <"$(echo "$SITE"/m1/usr/lib/*/liblzf.so.1)" ;;
            front) dependencies=(base) ;;
            editor) ((night < 0)) || dependencies=(addon) ;;
        esac
        case $update in
            bad_libstore) echo | with_file /usr/lib/libstore.broken ;;
            bad_*) sed -i "s|^exec sleep.*|$FAIL_AT_NOON|" "$files/usr/sbin/$name" ;;
        esac
        ship
        newest[$name]=$version
        [ "$update" = "$name" ] || bad_versions[$name]=$version
    done
    index_packages
    mark_security_updates
}

# replace PACKAGE: as Debian's mirrors do, the source drops the old versions.
replace() {
    rm "$SITE/apt/$1"_*.deb
    offer "$1"
}

# Any change of the state makes the leader read its clock. A new session would disturb the machine's night.
wake_leader() {
    sleep 1
    rollcall invite node --ttl 1h &>/dev/null
}

# adopt_daemon GROUP "MACHINE…"
adopt_daemon() {
    on_each "$2" systemctl --quiet enable --now "${1%.*}"
    rollcall adopt "$1" --nodes "${2// /,}" --package "${1%.*}" --check true --yes
    printf '%s\n' '[group]' "name = \"$1\"" '[policy]' 'min_healthy_time = "1s"' | rollcall group apply -f -
}

start_canary_fleet() {
    local night=-1 machine packages=(worker libstore shop cache daily front base editor tool)
    rm "$SITE"/apt/redis*.deb
    boot_with_packages $MACHINES
    offer "${packages[@]}" report
    on_each "$MACHINES" sh -ec 'echo "deb [trusted=yes] file:/srv/apt test-security/" >>/etc/apt/sources.list'
    install_from_debian "$MACHINES" "${packages[@]}"
    on_each "$MACHINES" sh -c 'apt-get install -qy ./rollcall-node_*.deb'
    install_from_debian "$PRODUCTION" report
    install_from_debian m1 libfaketime
    cp "$SITE"/m1/usr/lib/*/faketime/libfaketimeMT.so.1 "$SITE/shared"
    on_each "$MACHINES" systemctl --quiet enable --now worker
    for machine in $MACHINES; do
        add_unit $machine store Environment=LD_PRELOAD=/usr/lib/libstore.so \
            "ExecStart=/bin/sh -c '[ -e /usr/lib/libstore.broken ] || exec sleep infinity; $FAIL_AT_NOON'"
    done

    fake_clock_of m1
    on m1 sh -ec 'apt-get install -qy ./rollcall_*.deb ./rollcall-coordinator_*.deb
        sed -i "1i heartbeat_interval = \"1s\"" /etc/rollcall/coordinator.toml; systemctl restart rollcall-coordinator'
    on m1 rollcall-coordinator init | grep rollcall-user- | on m1 bash -e
    rollcall invite node --uses 3 --ttl 60d --out /mnt/node.invitation
    on_each "$MACHINES" rollcall-node join --file /mnt/node.invitation
    expect_nodes 3
    rollcall key create observer --role viewer --out viewer.key
    adopt_daemon shop.staging $CANARY
    adopt_daemon shop.default "$PRODUCTION"
    adopt_daemon cache.default "m2 $CANARY"
    start_inbox
}

# Both have one window. Half of --overdue-after ends between two nights, so the host's speed does not choose the night.
set_schedules() {
    local options=(--start 03:00 --length 3h --time-zone "$ZONE" --yes)
    rollcall schedule set canary --nodes $CANARY "${options[@]}"
    rollcall schedule set prod --follow canary --parallel 2 --overdue-after 11d "${options[@]}"
}
