# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034,SC2086,SC2154 # test-packages.sh reads and sets these variables, and machines expand the quoted text.
# Machines that join a group after its first upgrade, as cases for `run_cases` on m1, m2 and m3.
# shellcheck source=/dev/null
. grouping.sh

# start_upgraded NAME "MACHINE…": the group has gone to version 2. m3 runs that too, as the process $before, and is no member.
start_upgraded() {
    start_with_library "$1" "$2"
    daemon "$1" 2
    answers 0 succeeded upgrade "$1" --yes
    install_shipped m3 "$1" "lib$1"
    start_user "$1" "lib$1" m3
    before=$(process_of "$1" m3)
}

# select_members GROUP LINE…
select_members() {
    printf '%s\n' '[group]' "name = \"$1.default\"" '[members]' "${@:2}" | rollcall group apply -f - >/dev/null
}

has_joined() {
    rollcall group get "$1" -o json | jq -e '.target as $target | .members[] | select(.node_name == "m3") |
        .release == $target and .health == "healthy"' >/dev/null
}

await_member() {
    eventually has_joined "$1"
    answers 0 succeeded rollout status "$1" --watch --fail-on-pause
}

expect_same_process() {
    await_member "$1"
    expect "$before" process_of "$1" m3
}

machine_that_matches_keeps_its_process_and_can_roll_back_later() {
    start_upgraded matched m1
    select_members matched 'nodes = ["m1", "m3"]'
    expect_same_process matched
    expect start cat "$SITE/shared/matched.m3"
    daemon matched 3
    answers 0 succeeded upgrade matched --yes
    answers 0 succeeded rollback matched --watch
    expect_running m3 matched 2
}

adopted_machine_keeps_its_process() {
    start_upgraded adopted m1
    answers 0 healthy adopt adopted --nodes m3 --yes
    expect_same_process adopted
}

discovered_machine_keeps_its_process() {
    local number
    for number in 1 2; do
        package found $number
        printf '%s\n' '[Service]' "ExecStart=$LISTENER 7001" '[Install]' WantedBy=multi-user.target | with_file /usr/lib/systemd/system/found.service
        ship
    done
    install_shipped m1 found=1
    on m1 systemctl --quiet enable --now found
    eventually answers 0 "found*healthy" discover --adopt --yes
    hurry found
    answers 0 succeeded upgrade found --yes
    install_shipped m3 found
    on m3 systemctl --quiet enable --now found
    before=$(process_of found m3)
    eventually answers 0 "found*healthy" discover --adopt --yes
    expect_same_process found
}

labelled_machine_keeps_its_process_after_a_scheduled_upgrade() {
    start_with_library labelled m1
    daemon labelled 2
    set_schedule
    run_occurrence complete
    configure_agent m1 'labels = { role = "shop" }'
    eventually answers 0 shop node get m1
    select_members labelled 'nodes = ["m*"]' 'labels = { role = "shop" }'
    install_shipped m3 labelled
    on m3 systemctl --quiet enable --now labelled
    before=$(process_of labelled m3)
    configure_agent m3 'labels = { role = "shop" }'
    eventually answers 0 "m3*healthy" node list --group labelled
    run_occurrence complete
    expect_same_process labelled
    rollcall schedule remove nightly
}

process_with_a_replaced_library_restarts() {
    start_upgraded stale m1
    library libstale 2
    install_shipped m3 libstale
    expect "$before" process_of stale m3
    select_members stale 'nodes = ["m1", "m3"]'
    await_member stale
    expect_not "$before" process_of stale m3
}

older_version_is_upgraded() {
    start_upgraded older m1
    on m3 apt-get install -qqy --allow-downgrades older=1 >/dev/null
    select_members older 'nodes = ["m1", "m3"]'
    await_member older
    expect_running m3 older 2
}

replacement_keeps_its_process() {
    start_upgraded replaced "m1 m2"
    stop_agent m2
    rollcall node replace m2 m3
    expect_same_process replaced
}

JOINING_CASES="discovered_machine_keeps_its_process labelled_machine_keeps_its_process_after_a_scheduled_upgrade
    machine_that_matches_keeps_its_process_and_can_roll_back_later adopted_machine_keeps_its_process
    process_with_a_replaced_library_restarts older_version_is_upgraded replacement_keeps_its_process"
