# shellcheck shell=bash
# shellcheck disable=SC2034,SC2086 # test-packages.sh reads these variables, and lists of machines are split into words.
# Three peers with a schedule are upgraded from packages between two nights, as docs/guides/upgrade-rollcall.md says.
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

# upgrade_between_two_nights FOLDER: the folder has the programs of the earlier release. Those before 0.6 have no schedules.
upgrade_between_two_nights() {
    local before
    "$1/rollcall" schedule --help &>/dev/null || return 0
    PROGRAMS=$1 start_groups_and_schedule
    run_night_with 2

    before=$(process_of nightly $MEMBERS; process_of redis-server m2 m3)
    upgrade_as_the_manual_says
    eventually expect "$("$PROGRAMS/rollcall-node" --version | cut -d ' ' -f 2)" agent_versions
    expect "$before" eval "process_of nightly $MEMBERS; process_of redis-server m2 m3"
    expect 'linux-\*' eval "rollcall schedule list nightly -o json | jq -r '.items[0].exclude[]'"

    # Nobody has swapped the hooks of Redis yet.
    run_night_with 3
    expect 'complete complete' occurrences status
    eventually answers 0 "decision*pack outdated*rollcall upgrade cache" status
    answers 0 "nothing was restarted" upgrade cache --yes
    eventually answers 0 "no concerns" status
    rollcall schedule list nightly
}
