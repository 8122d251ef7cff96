# shellcheck shell=bash
# shellcheck disable=SC2154,SC2086,SC2046 # definition.sh and site.sh set the variables, and lists are split into words.
# The cases that every pack may choose, and the functions for its traps.

# BOUND: how long a fault lasts while Rollcall wants to restart the members. It covers two steps.
FAULT_SECONDS=15

finish_rollout() {
    rollcall rollout status $GROUP --watch --fail-on-pause
}

rollout_state() {
    rollcall rollout status $GROUP -o json | jq -r .status
}

resume_if_paused() {
    [ "$(rollout_state)" != paused ] || rollcall rollout resume $GROUP
}

# A rollout pauses if a fault hits a member that it has finished. A person would resume it after the repair.
finish_rollout_after_fault() {
    EVENTUALLY_SECONDS=300 eventually is_group_healthy
    resume_if_paused
    # The repaired member may still block the rollout, which ends a watch as a pause does.
    EVENTUALLY_SECONDS=600 eventually finishes_or_pauses
    finish_rollout
}

finishes_or_pauses() {
    finish_rollout || [ "$(rollout_state)" = paused ]
}

is_group_healthy() {
    [ "$(rollcall node list --group $GROUP | grep -w present | grep -cw healthy)" = "$member_count" ]
}

# last_member_that true|false: the last one for which is_primary has this result, or else the last one.
last_member_that() {
    local machine is_one chosen=${MEMBERS##* }
    for machine in $MEMBERS; do
        client is_primary "$(address_of "$machine")" &>/dev/null && is_one=true || is_one=false
        [ $is_one != "$1" ] || chosen=$machine
    done
    echo "$chosen"
}

# Prints the installed packages that have the source and the version of the service's package.
packages_of_service() {
    local format="\${source:Package} \${Version} \${Package}\n" own
    own=$(on m1 dpkg-query -Wf "$format" "${packages%% *}")
    on m1 dpkg-query -Wf "$format" | grep -F "${own% *} " | cut -d ' ' -f 3
}

# expect_version VERSION: every member has it, and no process runs a program that was replaced.
expect_version() {
    local machine
    for machine in $MEMBERS; do
        expect "$1" installed_version "$machine" "${packages%% *}"
        eventually expect '' on "$machine" sh -c 'ls -l /proc/[0-9]*/exe 2>/dev/null | grep -F "(deleted)"'
    done
}

# publish_next_version EDIT: publishes a copy of the service's packages above all others, and sets $next_version.
publish_next_version() {
    local old
    old=$(installed_version m1 "${packages%% *}")
    echo "$old" >"$SITE/version-before"
    echo >>"$SITE/copies"
    next_version=$old+$(wc -l <"$SITE/copies")
    publish_copies "$next_version" "$1" $(packages_of_service)
}

case_upgrade() {
    publish_next_version :
    rollcall upgrade $GROUP --yes
    expect_version "$next_version"
}

case_rollback() {
    [ -e "$SITE/version-before" ] || case_upgrade
    rollcall rollback $GROUP
    finish_rollout
    expect_version "$(<"$SITE/version-before")"
}

case_restart() {
    rollcall rollout restart $GROUP
    finish_rollout
}

case_reload() {
    rollcall rollout restart $GROUP --reload
    finish_rollout
}

case_patch() {
    local machine
    local -A boots
    for machine in $MEMBERS; do boots[$machine]=$(boot_id "$machine"); done
    publish_update 2
    rollcall patch --reboot always --yes
    for machine in $MEMBERS; do
        has_rebooted "$machine" "${boots[$machine]}"
        expect 2 installed_version "$machine" trial-update
    done
}

# service_processes MACHINE…: its output changes when a member stops or starts.
service_processes() {
    local machine unit
    unit=$(rollcall group get $GROUP -o json | jq -er .assignment.unit)
    for machine; do on "$machine" systemctl show -p ActiveState,InvocationID "$unit"; done
}

# without_restart COMMAND…: only `undrain` can then bring a member back.
without_restart() {
    local before
    before=$(service_processes $MEMBERS)
    "$@"
    [ "$(service_processes $MEMBERS)" = "$before" ] || fail_case "a member has restarted"
    eventually is_group_healthy
}

case_run() { without_restart rollcall run --group $GROUP --yes -- sleep 2; }

drain_and_return() {
    rollcall node drain "$1" --yes
    rollcall node in "$1"
}

case_return() { without_restart drain_and_return "$(last_member_that true)"; }

# with_long_connections COMMAND…: a client stays connected to each member meanwhile, if the pack has one.
with_long_connections() {
    local address clients=() marks=$SITE/shared/trial/connected
    declare -F stay_connected >/dev/null || { "$@"; return; }
    rm -f "$marks".* && touch "$marks"
    for address in $ADDRESSES; do
        client connect "$address" </dev/null &
        clients+=($!)
        eventually test -e "$marks.$address"
    done
    ! declare -F read_all >/dev/null || eventually has_long_write_since "$EPOCHREALTIME" ||
        fail_case "the function stay_connected fails: $(tail -qn 1 "$SITE"/shared/trial/reply.long.*)"
    "$@"
    rm "$marks"
    wait "${clients[@]}"
}

case_long() { with_long_connections case_restart; }

upgrade_and_roll_back() {
    rollcall upgrade $GROUP --yes
    rollcall rollback $GROUP
    finish_rollout
}

case_twice() {
    if [[ " $cases " = *" rollback "* ]]; then
        publish_next_version :
        with_long_connections upgrade_and_roll_back
        expect_version "$(<"$SITE/version-before")"
    else
        case_restart
        case_restart
    fi
}

# Configuration management knows nothing of what the service has written into its file.
case_rewrite() {
    rollcall run --group $GROUP --restart --yes -- cp /var/tmp/first-config "$config_file"
}

# has_handed_over MACHINE PRIMARY_COUNT: the service has all its primaries on other machines.
has_handed_over() {
    ! client is_primary "$(address_of "$1")" && [ "$(count_primaries)" -ge "$2" ]
}

# A service without failover loses its writes with its primary, so there a replica is drained.
case_drain() {
    local machine primary_count
    primary_count=$(count_primaries)
    machine=$(last_member_that "$([[ $cases = *failover* ]] && echo true || echo false)")
    rollcall node drain "$machine" --yes
    # After the shutdown, the service's own failover would hide a missing hand-over.
    [ "$drain_hands_over" = false ] || EVENTUALLY_SECONDS=$recovery_seconds eventually has_handed_over "$machine" "$primary_count" ||
        fail_case "the drained primary has not handed over"
    shut_down "$machine"
    expect_writes
    boot "$machine"
    rollcall node in "$machine"
}

# Starts a restart during a fault that the service survives. It must go on taking writes.
restart_during_fault() {
    note_fault
    rollcall rollout restart $GROUP
    sleep $FAULT_SECONDS
    expect_writes
}

# This fault and the next hit a member that is no primary, so they lose no write by themselves.
case_dead() {
    local machine
    machine=$(last_member_that false)
    cut_power "$machine"
    restart_during_fault
    boot "$machine"
    finish_rollout_after_fault
}

case_silent() {
    local machine
    machine=$(last_member_that false)
    cut_off "$machine"
    restart_during_fault
    reconnect "$machine"
    finish_rollout_after_fault
}

count_primaries() {
    local address
    for address in $ADDRESSES; do
        ! client is_primary "$address" &>/dev/null || echo
    done | wc -l
}

# has_finished_steps COUNT
has_finished_steps() {
    [ "$(rollcall rollout status $GROUP | grep -cE '^m[0-9] .* succeeded')" -ge "$1" ]
}

take_step() {
    eventually rollcall rollout next $GROUP
    EVENTUALLY_SECONDS=600 eventually has_finished_steps "$1"
}

# The order of the steps is fixed by then, and another member is the primary.
case_failover() {
    local machine step primary_count
    set_policy 'mode = "manual"'
    rollcall rollout restart $GROUP
    take_step 1
    note_fault
    machine=$(last_member_that true) primary_count=$(count_primaries)
    cut_power "$machine"
    # A sharded service takes some writes until it has noticed the loss.
    ! declare -F has_failed_over >/dev/null || eventually client has_failed_over "$(address_of "$machine")"
    expect_writes
    boot "$machine"
    # Until it has learnt of its successor, the old primary may take writes that are lost.
    EVENTUALLY_SECONDS=300 eventually is_group_healthy
    eventually expect "$primary_count" count_primaries
    account_for_fault
    resume_if_paused
    for step in $(seq 2 "$member_count"); do take_step "$step"; done
    finish_rollout
    set_policy 'mode = "auto"'
}
