# shellcheck shell=bash
# shellcheck disable=SC2154,SC2086 # definition.sh and site.sh set the variables, and lists are split into words.
# Brings the members to the earlier release, and back to that state before each case. `install` then meets a machine that has never had the new one.

SAVED=$SITE/saved
# BOUND: the trial waits this long for a shutdown that a hook has scheduled.
SHUTDOWN_SECONDS=120

deploy() { rollcall deploy "$GROUP" "/mnt/releases/$1" --yes --no-watch; }

add_slow_boot_unit() {
    local machine
    for machine in $MEMBERS; do
        printf '%s\n' '[Unit]' DefaultDependencies=no Before=sysinit.target ConditionPathExists=/mnt/witness/slow-boot '[Service]' Type=oneshot \
            "ExecStart=sh -c 'while [ -e /mnt/witness/slow-boot ]; do sleep 0.2; done'" >"$SITE/$machine/etc/systemd/system/slow-boot.service"
        mkdir -p "$SITE/$machine/etc/systemd/system/sysinit.target.wants"
        ln -s ../slow-boot.service "$SITE/$machine/etc/systemd/system/sysinit.target.wants"
    done
}

# has_shut_down MACHINE BOOT_ID
has_shut_down() { is_off "$1" || has_rebooted "$@"; }

# A container boots in a second, and a server in minutes. So none comes back before the last scheduled shutdown.
await_scheduled_shutdowns() {
    local machine due
    local -A boots=()
    for machine in $MEMBERS; do
        eventually is_up "$machine"
        due=$(on "$machine" sh -c '! cd /run/systemd/shutdown 2>/dev/null || ! [ -e scheduled ] || sed -n "s/^USEC=//p" scheduled')
        [ -n "$due" ] || continue
        [ $((due / 1000000 - EPOCHSECONDS)) -le $SHUTDOWN_SECONDS ] || fail_case "$machine will shut down long after its turn"
        echo "$machine has a scheduled shutdown"
        boots[$machine]=$(boot_id "$machine")
    done
    [ ${#boots[@]} != 0 ] || return 0
    touch "$WITNESS/slow-boot"
    for machine in "${!boots[@]}"; do
        EVENTUALLY_SECONDS=$((2 * SHUTDOWN_SECONDS)) eventually has_shut_down "$machine" "${boots[$machine]}"
    done
    rm "$WITNESS/slow-boot"
    boot "${!boots[@]}"
}

have_processes() {
    local machine
    for machine in $MEMBERS; do has_service_process "$machine" || return; done
}

# declare_group MEMBERS_AT_ONCE
declare_group() {
    local package
    package=$(ident_of new | cut -d / -f 1,2)
    rollcall group apply -f - <<END
[group]
name = "$GROUP.default"
package = "$package"
[members]
nodes = ["m*"]
${unit:+unit = \"$unit\"}
[config]
$config
[policy]
min_healthy_time = "1s"
max_parallel = $1
max_unavailable = $1
END
}

# All members start together, because one alone may never be healthy.
deploy_earlier() {
    install -t "$SITE/shared/trial" "$REPOSITORY/scripts/trial.d/release/hook.sh"
    add_slow_boot_unit
    declare_group "$member_count"
    eventually expect "$member_count" eval "rollcall node list --group $GROUP | grep -cw present"
    deploy earlier
    ! declare -F after_first_start >/dev/null || { eventually have_processes; after_first_start; }
    follow_rollout || expect_no_findings "$(rollout_error)"
    await_scheduled_shutdowns
    declare_group "$budget"
    set_policy "$policy"
    await_members
}

await_members() {
    eventually expect '' findings down
    eventually is_group_healthy
    record - mark
}

shared_files() { find "$1" -mindepth 1 -maxdepth 1 ! -name witness ! -name releases "${@:2}"; }

save_machines() {
    local machine
    # The cluster accepts a copy of a machine only once the original's health is unknown.
    set_policy 'stale_after = "1s"'
    for machine in $MEMBERS; do kill -RTMIN+4 "$(init_of "$machine")"; done
    eventually expect "$member_count" eval "rollcall node list --group $GROUP | grep -cw unknown"
    set_policy 'stale_after = "10s"'
    set_policy "$policy"
    shut_down m9
    mkdir -p "$SAVED/shared"
    for machine in $MEMBERS m9; do
        eventually is_off "$machine"
        cp -a "$SITE/state/$machine/upper" "$SAVED/$machine"
    done
    shared_files "$SITE/shared" -exec cp -at "$SAVED/shared" {} +
}

restore_machines() {
    local machine state
    for state in "$SITE"/state/*; do
        machine=${state##*/}
        is_off "$machine" || cut_power "$machine"
        umount --recursive "$SITE/$machine"
        rm -r "$state" "${SITE:?}/$machine"
    done
    shared_files "$SITE/shared" -exec rm -r {} +
    shared_files "$SAVED/shared" -exec cp -at "$SITE/shared" {} +
    for machine in $MEMBERS m9; do
        mkdir -p "$SITE/state/$machine"
        cp -a "$SAVED/$machine" "$SITE/state/$machine/upper"
        mount_root "$machine"
    done
    record - reset
    boot m9 $MEMBERS
    await_members
}
