# shellcheck shell=bash
# shellcheck disable=SC2016,SC2086,SC2154 # The machines expand the quoted text, lists are split, and common.sh sets these variables.
# Hooks that reboot their machine as people write them. The hooks, the service and each boot append to one trace, which judges.
. one-node.sh

TRACE=$SITE/shared/trace

# run_reboot_cases "MACHINE…" CASE…: each case begins with a healthy group and an empty trace. $ONLY selects some of them.
run_reboot_cases() {
    local machine case
    MEMBERS=$1 version=0
    start_nodes $MEMBERS
    printf '#!/bin/sh\necho "$(hostname) $*" >>/mnt/trace\n' | install /dev/stdin "$SITE/shared/note"
    for machine in $MEMBERS; do
        install -Dm 644 "$REPOSITORY/scripts/package.d/10-keep-services.conf" "$SITE/$machine/etc/systemd/system/rollcall-node.service.d/keep.conf"
        unit_on "$machine" note-boot Type=oneshot 'ExecStart=/mnt/note boot' '[Unit]' Before=rollcall-node.service
        printf '%s\n' '[[service]]' 'group = "app.default"' 'source = "dir:/mnt/depot"' 'health_check_interval = "1s"' \
            >>"$SITE/$machine/etc/rollcall/node.toml"
    done
    group_file app | rollcall group apply -f -
    on_each "$MEMBERS" sh -ec 'systemctl --quiet enable note-boot; systemctl start rollcall-node'
    eventually expect "$(wc -w <<<"$MEMBERS")" eval 'rollcall node list --group app.default | grep -cw present'
    next_release :
    succeeds
    for case in ${ONLY:-${@:2}}; do
        echo "== $case, after $SECONDS s"
        : >"$TRACE"
        "$case"
    done
}

# next_release INSTALL [MANIFEST-LINE…]: its service takes eight seconds to start if /mnt/slow.MACHINE exists.
next_release() {
    make_release app $((++version))
    printf '%s\n' "${@:2}" >>"$release/rollcall.toml"
    hook install "/mnt/note install
$1"
    hook run "trap 'trap \"\" TERM; rm -f /run/serves; /mnt/note down; echo goodbye from $version; exit 0' TERM
[ ! -e /mnt/slow.\$(hostname) ] || sleep 8
/mnt/note up; touch /run/serves
sleep infinity & wait"
    hook init '/mnt/note init'
    hook health-check '[ -e /run/serves ] || exit 2'
    hook ready-to-update '[ ! -e /mnt/hold ] || ! grep -q up /mnt/trace || exit 75'
}

succeeds() {
    begin app $version
    rollcall rollout status "$rollout" --watch --fail-on-pause
}

# fails_with TEXT: the rollout of the last release pauses, and says this. It is then stopped.
fails_with() {
    begin app $version
    fails paused rollcall rollout status "$rollout" --watch --fail-on-pause
    expect "*$1*" unwrapped rollcall rollout status "$rollout"
    rollcall rollout stop "$rollout"
}

# expect_trace TEXT: this has happened on each machine.
expect_trace() {
    local machine
    for machine in $MEMBERS; do
        eventually expect "$1" eval "sed -n 's/^$machine //p' $TRACE | paste -sd ' '"
    done
}

expect_one_down_at_most() {
    expect 1 awk '$2 == "down" { down[$1] } $2 == "up" { delete down[$1] }
        { count = 0; for (machine in down) count++; if (count > most) most = count } END { print most }' "$TRACE"
}

expect_nothing_scheduled() {
    on_each "$MEMBERS" test ! -e /run/systemd/shutdown/scheduled
    expect '' on_each "$MEMBERS" systemctl list-timers --no-legend 'run-*'
}

# On m2 the hook exits only once the agent stops. On m3 an inhibitor delays the shutdown, so the hook exits long before.
install_that_calls_reboot_runs_once() {
    on m3 systemd-run --quiet systemd-inhibit --what=shutdown --mode=delay sleep infinity
    eventually expect '*delay*' on m3 systemd-inhibit --list
    next_release 'reboot
[ $(hostname) != m2 ] || while systemctl --quiet is-active rollcall-node; do sleep 0.1; done' 'reboots = true'
    succeeds
    expect_trace 'down install boot init up'
    expect_one_down_at_most
}

bad_release_stops_at_its_first_machine_with_its_own_output() {
    next_release :
    hook run 'exit 3'
    fails_with 'exited with 3'
    expect_not '*goodbye*' rollcall rollout status "$rollout" -o json
    expect 1 grep -c install "$TRACE"
}

scheduled_reboot_happens_within_the_turn() {
    next_release 'shutdown -r +1' 'reboots = true'
    succeeds
    expect_nothing_scheduled
    expect_trace 'down install boot init up'
    expect_one_down_at_most
}

# The hook goes on only when the schedule is gone, as a long installation would outlast it.
reboot_is_cancelled_while_the_hook_runs() {
    next_release 'systemctl reboot --when=+1h; while [ -e /run/systemd/shutdown/scheduled ]; do sleep 0.1; done' \
        '[hooks.install]' 'timeout = "30s"'
    succeeds
    expect_trace 'down install boot init up'
}

timer_of_systemd_run_counts_too() {
    next_release 'systemd-run --on-active=1h systemctl reboot; while systemctl list-timers | grep -q run-; do sleep 0.1; done' \
        '[hooks.install]' 'timeout = "30s"'
    succeeds
    expect_trace 'down install boot init up'
}

# The release does not announce its reboots. The other service is drained only for the one that the agent can hold back.
other_service_survives_unannounced_reboots() {
    make_release other 1
    hook run 'exec sleep infinity'
    hook health-check true
    hook drain '/mnt/note other-drains'
    add_service other
    restart_agent other
    roll other 1
    next_release 'shutdown -r +1'
    succeeds
    expect_trace 'down install other-drains boot init up'
    : >"$TRACE"
    next_release reboot
    succeeds
    expect_trace 'down install ?(other-drains )boot init up'
    shows 'no tokens' token list
}

# The hook schedules the reboot while no agent runs, and the probe then says that it is done.
next_agent_cancels_the_reboot_of_a_surviving_hook() {
    next_release 'systemctl stop rollcall-node; shutdown -r +1; systemctl start rollcall-node'
    hook probe true
    succeeds
    expect_nothing_scheduled
    expect_trace 'down install boot init up'
}

shutdown_that_a_person_has_scheduled_before_stays() {
    local schedule
    on m1 shutdown -h +600
    schedule=$(on m1 cat /run/systemd/shutdown/scheduled)
    next_release :
    succeeds
    expect "$schedule" on m1 cat /run/systemd/shutdown/scheduled
    expect_trace 'down install init up'
    on m1 shutdown -c
}

other_hook_gets_no_reboot() {
    next_release :
    hook undrain '[ -e /mnt/asked ] || { touch /mnt/asked; shutdown -r +1; }'
    succeeds
    expect_nothing_scheduled
    expect_trace 'down install init up'
    on m1 test -e /run/rollcall-reboot-required
}

failed_install_leaves_no_reboot_behind() {
    next_release 'shutdown -r +1; exit 9'
    fails_with 'exited with 9'
    expect_nothing_scheduled
    expect_trace 'down install init up'
}

scheduled_power_off_is_cancelled_and_fails_the_step() {
    next_release 'shutdown +1'
    fails_with 'a power-off was scheduled*has cancelled it'
    expect_nothing_scheduled
    expect_trace 'down install init up'
}

hook_that_its_reboot_kills_follows_rerun() {
    next_release '[ $ROLLCALL_REBOOTS -gt 0 ] || { reboot; sleep 60; }' 'reboots = true'
    expect_not '*warning*' rollcall package upload --dry-run "$release"
    succeeds
    expect_trace 'down install boot install init up'
}

endless_reboots_are_foretold_and_explained() {
    next_release 'reboot; sleep 60' 'reboots = true'
    expect '*warning: hooks/install:3: *ROLLCALL_REBOOTS*exit 194*' unwrapped eval 'rollcall package upload --dry-run "$release" 2>&1'
    fails_with 'rebooted 4 times*exit 194*ROLLCALL_REBOOTS'
    expect_trace 'down install boot install boot install boot install boot init up'
}

# person_reboots_a_finished_member FAILURE-ACTION: the other members wait in `ready-to-update` until that one has booted.
person_reboots_a_finished_member() {
    local first
    printf '[group]\nname = "app.default"\n[policy]\nfailure_action = "%s"\n' "$1" | rollcall group apply -f -
    touch "$SITE/shared/hold"
    next_release :
    begin app $version
    shows '1 of 3 done' rollout status "$rollout"
    first=$(sed -n 's/ up$//p' "$TRACE")
    touch "$SITE/shared/slow.$first"
    # The reboot may kill the command.
    on "$first" systemctl reboot || true
    eventually grep -qx "$first boot" "$TRACE"
    shows '"health": "critical"' node get "$first" -o json
    rm "$SITE/shared/hold"
    rollcall rollout status "$rollout" --watch --fail-on-pause
    rm "$SITE/shared/slow.$first"
    expect 3 grep -c install "$TRACE"
    expect_one_down_at_most
    expect_not "*acme/app/$version/*" rollcall quarantine list
}

rollout_waits_for_a_rebooted_member() {
    person_reboots_a_finished_member pause
}

reboot_of_a_member_rolls_nothing_back() {
    person_reboots_a_finished_member rollback
}
