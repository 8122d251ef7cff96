# shellcheck shell=bash
# Restarts, reboots and locks of a unit, on a machine that really reboots.
. one-node.sh

lock() {
    on m1 rollcall-node lock --timeout 2m -- "$@"
}

# drained_across REASON BOOT: since the last call, the unit was drained in that boot and undrained in this one.
drained_across() {
    shows 'no tokens' token list
    expect "drain $1 $2 undrain $1 $(boot_id m1)" xargs -a "$SITE/shared/calls"
    rm "$SITE/shared/calls"
}

add_app() {
    local name
    unit app 'ExecStart=sleep infinity'
    on m1 systemctl --quiet enable --now app
    make_release app 1
    hook health-check true
    for name in drain install undrain; do
        # shellcheck disable=SC2016 # The hook expands it.
        hook $name 'echo ${0##*/} $ROLLCALL_REASON $(cat /proc/sys/kernel/random/boot_id) >>/mnt/calls'
    done
    # shellcheck disable=SC2154 # make_release sets $ident.
    add_service app 'driver = "systemd"' 'unit = "app"' "adopt = '$ident'"
    shows 'feature level @([5-9]|[1-9][0-9]))' cluster status
    restart_agent app
}

agent_leaves_the_unit_to_the_command() {
    # shellcheck disable=SC2016 # The machine expands it.
    lock sh -ec 'systemctl stop app; test "$(systemctl is-active app)" = inactive; systemctl start app'
    drained_across lock "$(boot_id m1)"
}

restart_gives_a_new_invocation() {
    local before
    before=$(property m1 app InvocationID)
    rollout=$(rollcall rollout restart app.default)
    finish
    [ "$(property m1 app InvocationID)" != "$before" ]
    drained_across restart "$(boot_id m1)"
}

reboot_gives_a_new_boot() {
    local before
    before=$(boot_id m1)
    rollout=$(rollcall rollout reboot app.default)
    finish
    [ "$(boot_id m1)" != "$before" ]
    drained_across reboot "$before"
}

lock_lasts_through_a_scheduled_reboot() {
    local before
    before=$(boot_id m1)
    expect '*keeps the lock until it has rebooted; *token revoke m1 --force*' lock shutdown -r +60
    # The reboot may kill the command.
    on m1 systemctl reboot || true
    drained_across lock "$before"
    [ "$(boot_id m1)" != "$before" ]
}

start_one_node
add_app
agent_leaves_the_unit_to_the_command
restart_gives_a_new_invocation
reboot_gives_a_new_boot
lock_lasts_through_a_scheduled_reboot
