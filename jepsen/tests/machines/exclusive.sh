# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034 # test-packages.sh reads these variables, and machines expand the quoted text.
# `schedule set --exclusive` beside the real updaters, as cases for `run_cases`. m1 is the peer. The cases build on each other.
# shellcheck source=/dev/null
. transactions.sh
UPDATED=m2
LEASE=/var/lib/rollcall-exclusive

updater() {
    if [ "$MANAGER" = apt ]; then echo unattended-upgrades; else echo dnf-automatic; fi
}

updater_services() {
    if [ "$MANAGER" = apt ]; then
        echo apt-daily-upgrade
    elif [ -e "$SITE/$UPDATED/usr/bin/dnf5" ]; then
        echo dnf5-automatic
    else
        echo dnf-automatic dnf-automatic-install
    fi
}

# Debian has the code of dnf-automatic, but not its units. No timer elapses during a test.
add_updater() {
    local service root=$SITE/$UPDATED command='python3 -c "from dnf.automatic.main import main; exit(main([]))"'
    package tool 1 && ship
    install_shipped $UPDATED tool
    if [ "$MANAGER" = apt ]; then
        install_from_debian $UPDATED unattended-upgrades
        echo 'Unattended-Upgrade::Origins-Pattern { "site=*"; }; APT::Periodic::Unattended-Upgrade "always";' >"$root/etc/apt/apt.conf.d/99test"
    else
        printf '[commands]\napply_updates = yes\nnetwork_online_timeout = 0\n' >"$root/etc/dnf/automatic.conf"
    fi
    for service in $(updater_services); do
        [ "$service" != dnf5-automatic ] || command='dnf5 automatic'
        [ "$MANAGER" = apt ] || printf '[Service]\nType=oneshot\nUser=root\nExecStart=%s\n' "$command" >"$root/etc/systemd/system/$service.service"
        printf '[Timer]\nOnActiveSec=1d\n[Install]\nWantedBy=timers.target\n' >"$root/etc/systemd/system/$service.timer"
        on $UPDATED systemctl --quiet enable --now "$service.timer"
    done
    expect_reported "$(updater)"
}

expect_reported() {
    eventually expect "$1" eval "rollcall node get $UPDATED -o json | jq -r '.pending | .problem // (.other_updaters | join(\" \"))'"
}

# offer_update [SCRIPT]: publishes a newer `tool`, and sets $offered.
offer_update() {
    offered=$((${offered:-1} + 1))
    package tool $offered && after_install=${1:-} && ship
    index_packages
    if [ "$MANAGER" = apt ]; then on $UPDATED apt-get -qq update; else on $UPDATED dnf -q --refresh makecache; fi
}

expect_updater_to_install() {
    local service
    for service in $(updater_services); do
        offer_update
        on $UPDATED systemctl start "$service"
        expect_package $UPDATED tool "$offered"
    done
    installed=$offered
}

expect_updater_to_skip() {
    local service
    offer_update
    for service in $(updater_services); do
        on $UPDATED systemctl start "$service"
        expect inactive property $UPDATED "$service" ActiveState
        # Otherwise systemd refuses the sixth start within ten seconds.
        on $UPDATED systemctl reset-failed "$service"
    done
    expect_package $UPDATED tool "${installed:-1}"
}

set_exclusive_schedule() {
    rollcall schedule set nightly --start "$(date -ud '12 hours' +%H:%M)" --length 1h --exclusive --yes
}

# date_lease TIME: as if the agent had last renewed it then.
date_lease() {
    on $UPDATED touch --no-dereference --date "$1" $LEASE
}

# expect_fresh_lease PROGRAM
expect_fresh_lease() {
    eventually expect $LEASE on $UPDATED find $LEASE -lname "$1" -mmin -60
}

expect_no_block_files() {
    eventually expect '' on "$1" find /etc/systemd/system /var/lib -maxdepth 2 -name 'rollcall-exclusive*'
}

updater_is_blocked_until_the_schedule_is_removed() {
    add_updater
    answers 0 "$(updater) is active on m2*--exclusive" doctor
    set_exclusive_schedule
    expect_reported ''
    expect_not '*other_updater*' rollcall doctor
    expect_updater_to_skip
    rollcall schedule remove nightly
    expect_reported "$(updater)"
    expect_no_block_files m2
    expect_updater_to_install
}

running_installation_goes_on() {
    local job
    offer_update 'touch /mnt/installing; while [ -e /mnt/installing ]; do sleep 0.1; done'
    on m2 systemctl start apt-daily-upgrade &
    job=$!
    eventually test -e "$SITE/shared/installing"
    set_exclusive_schedule
    expect_fresh_lease /usr/bin/rollcall-node
    rm "$SITE/shared/installing"
    wait $job
    installed=$offered
    expect_updater_to_skip
}

# apt-daily.service still downloads, and the blocked job would remove what it has installed.
patch_cleans_the_cache_in_place_of_the_blocked_updater() {
    local cache=$SITE/m2/var/cache/apt/archives
    cp "$SITE/apt/tool_${offered}_all.deb" "$SITE/apt/tool_1_all.deb" "$cache"
    answers 0 succeeded patch --yes
    installed=$offered
    expect '' find "$cache" -name 'tool_*'
}

installation_at_shutdown_is_still_reported() {
    expect_reported ''
    echo 'Unattended-Upgrade::InstallOnShutdown "true";' >"$SITE/m2/etc/apt/apt.conf.d/99shutdown"
    expect_reported unattended-upgrades
    rm "$SITE/m2/etc/apt/apt.conf.d/99shutdown"
    expect_reported ''
    echo 'Unattended-Upgrade::InstallOnShutdown "true"; APT::Periodic::Unattended-Upgrade "0";' >"$SITE/m2/etc/apt/apt.conf.d/99zshutdown"
    expect_reported unattended-upgrades
    rm "$SITE/m2/etc/apt/apt.conf.d/99zshutdown"
}

# The file in /etc/dnf overrides the one among the plugins.
settings_among_the_plugins_are_read() {
    local usual=$SITE/$UPDATED/etc/dnf/automatic.conf other=$SITE/$UPDATED/etc/dnf/dnf5-plugins/automatic.conf
    install -D -m 644 "$usual" "$other"
    printf '[commands]\napply_updates = no\n' >"$usual"
    expect_reported ''
    rm "$usual"
    expect_reported dnf-automatic
}

block_lasts_three_days_without_the_cluster_and_through_a_reboot() {
    on m1 systemctl stop rollcall-coordinator
    shut_down m2
    boot m2
    date_lease '71 hours ago'
    expect_updater_to_skip
    date_lease '1 year'
    expect_updater_to_install
    date_lease '73 hours ago'
    on m2 systemctl restart rollcall-node
    expect_updater_to_install
    on m1 systemctl start rollcall-coordinator
    expect_fresh_lease /usr/bin/rollcall-node
    expect_updater_to_skip
}

block_ends_with_the_program_of_an_agent_installed_by_hand() {
    local unit=etc/systemd/system/rollcall-node.service
    on m2 cp /usr/bin/rollcall-node /usr/local/bin
    sed 's|/usr/bin/|/usr/local/bin/|' "$SITE/m2/usr/lib/${unit#etc/}" >"$SITE/m2/$unit"
    on m2 sh -ec 'systemctl daemon-reload; systemctl restart rollcall-node'
    expect_fresh_lease /usr/local/bin/rollcall-node
    on m2 systemctl stop rollcall-node
    expect_updater_to_skip
    on m2 rm /usr/local/bin/rollcall-node "/$unit"
    expect_updater_to_install
    on m2 sh -ec 'systemctl daemon-reload; systemctl start rollcall-node'
    expect_fresh_lease /usr/bin/rollcall-node
}

block_ends_with_the_package() {
    on m2 apt-get -qqy remove rollcall-node
    expect_no_block_files m2
    expect_updater_to_install
    install_packages m2 1
    on m2 systemctl start rollcall-node
    expect_fresh_lease /usr/bin/rollcall-node
}

block_ends_when_the_agent_learns_of_its_removal() {
    on m2 systemctl stop rollcall-node
    eventually rollcall node remove m2
    on m2 systemctl start rollcall-node
    expect_no_block_files m2
    expect_updater_to_install
}

EXCLUSIVE_CASES="updater_is_blocked_until_the_schedule_is_removed running_installation_goes_on
    patch_cleans_the_cache_in_place_of_the_blocked_updater installation_at_shutdown_is_still_reported
    block_lasts_three_days_without_the_cluster_and_through_a_reboot block_ends_with_the_program_of_an_agent_installed_by_hand
    block_ends_with_the_package block_ends_when_the_agent_learns_of_its_removal"
