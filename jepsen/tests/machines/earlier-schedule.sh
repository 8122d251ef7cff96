# shellcheck shell=bash
# shellcheck disable=SC2034,SC2086 # test-packages.sh reads these variables, and lists of machines are split into words.
# Three peers with a schedule are upgraded from packages, by hand or by that schedule, as docs/guides/upgrade-rollcall.md says.
# shellcheck source=/dev/null
. schedules.sh
. redis.sh
. replacement.sh
MANAGER=apt MEMBERS="m1 m2 m3"

# Redis has a primary and a replica, and the pack of the earlier release.
start_groups_and_schedule() {
    start_three_peers
    start_with_library nightly "$MEMBERS"
    install_from_debian "m2 m3" redis-server
    configure m2
    configure m3 'replicaof 10.0.0.2 6379'
    await_link m3
    on m2 redis-cli set kept yes
    answers 0 "pack redis.*is adopted" adopt cache --nodes m2,m3 --yes
    hurry cache
    set_schedule --exclude 'linux-*'
}

# run_night_with VERSION: the night installs this version of the library, and reboots each machine for it.
run_night_with() {
    local machine
    local -A boots
    for machine in $MEMBERS; do boots[$machine]=$(boot_id $machine); done
    library libnightly "$1" 'touch /run/reboot-required'
    # m1 has the CLI, and reboots.
    rollcall schedule start nightly
    EVENTUALLY_SECONDS=900 eventually expect_not 'running*' occurrences status
    expect 'complete*' occurrences status || { rollcall schedule list nightly; return 1; }
    for machine in $MEMBERS; do
        expect_package $machine libnightly "$1"
        has_rebooted $machine "${boots[$machine]}"
        expect_running $machine nightly 1
    done
    eventually expect yes on m3 redis-cli get kept
}

upgrade_as_the_manual_says() {
    local machine
    build_packages deb 2 >/dev/null
    rollcall snapshot save rollcall.snap --releases releases
    for machine in $MEMBERS; do
        on $machine sh -c 'apt-get install -qy /mnt/2/rollcall-coordinator_*.deb >/dev/null'
        eventually expect ok on $machine curl -s localhost:7480/readyz
    done
    on_each "$MEMBERS" sh -c 'apt-get install -qy /mnt/2/rollcall-node_*.deb /mnt/2/rollcall_*.deb >/dev/null'
}

agent_versions() {
    rollcall node list -o json | jq -r '[.items[].agent_version] | unique | join(" ")'
}

peer_versions() {
    rollcall cluster status -o json | jq -r '[.peers[].version] | unique | join(" ")'
}

# version_in FOLDER
version_in() {
    "$1/rollcall" --version | cut -d ' ' -f 2
}

# expect_level_of FOLDER: the cluster has the highest level of those programs.
expect_level_of() {
    eventually expect "$("$1/rollcall" --version | sed -E 's/.*level ([0-9]+).*/\1/')" eval 'rollcall cluster status -o json | jq .feature_level'
}

# upgrade_between_two_nights FOLDER: the folder has the programs of the earlier release.
upgrade_between_two_nights() {
    local before
    PROGRAMS=$1 start_groups_and_schedule
    run_night_with 2

    before=$(process_of nightly $MEMBERS; process_of redis-server m2 m3)
    upgrade_as_the_manual_says
    eventually expect "$(version_in "$PROGRAMS")" agent_versions
    expect_level_of "$PROGRAMS"
    expect "$before" eval "process_of nightly $MEMBERS; process_of redis-server m2 m3"
    expect 'linux-\*' eval "rollcall schedule list nightly -o json | jq -r '.items[0].exclude[]'"

    run_night_with 3
    expect 'complete complete' occurrences status
    answers 0 "is up to date" upgrade cache --yes
    eventually answers 0 "no concerns" status
    rollcall schedule list nightly
}

# The peer of m2 has a data folder that only its unit names.
move_data_folder() {
    printf '[Service]\nEnvironment=ROLLCALL_DATA_DIR=/var/lib/moved\n' |
        install -D -m 644 /dev/stdin "$SITE/m2/etc/systemd/system/rollcall-coordinator.service.d/test.conf"
    on m2 sh -ec 'systemctl stop rollcall-coordinator; mv /var/lib/rollcall-coordinator /var/lib/moved
        systemctl daemon-reload; systemctl start rollcall-coordinator'
    eventually expect ok on m2 curl -s localhost:7480/readyz
}

# upgrade_in_the_nights FOLDER: the folder has the programs of the earlier release.
upgrade_in_the_nights() {
    local patch
    PROGRAMS=$1 start_groups_and_schedule
    move_data_folder
    build_packages deb 2 >/dev/null

    publish "$SITE"/shared/2/rollcall-node_*.deb
    run_night_with 2
    eventually expect "$(version_in "$PROGRAMS")" agent_versions
    # The new agents do this whole night under the old peers.
    run_night_with 3
    eventually expect "$(version_in "$1")" peer_versions
    expect_level_of "$1"

    on m2 mv /usr/bin/rollcall /opt
    publish "$SITE"/shared/2/rollcall-coordinator_*.deb
    answers 1 "without the package rollcall, it can't ask the peer" patch --nodes m2 --yes
    on m2 mv /opt/rollcall /usr/bin
    patch=$(rollcall rollout list --limit 1 -o json | jq -r '.items[0].rollout_id')
    rollcall rollout retry "$patch"
    answers 0 succeeded rollout status "$patch" --watch --timeout 3m

    publish "$SITE"/shared/2/rollcall_*.deb
    run_night_with 4
    eventually expect "$(version_in "$PROGRAMS")" peer_versions
    expect_level_of "$PROGRAMS"
    expect 'complete complete complete' occurrences status
}
