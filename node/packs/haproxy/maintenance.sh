# Carries maintenance over a reload or a restart through the admin socket, for the backends without a state file. Needs states.sh.
# shellcheck shell=sh
# shellcheck disable=SC2154 # states.sh sets $layout and $reply.

# The first line names the worker that was asked. The second has the commands for the next one.
maintenance_list=${data?}/maintenance

# ask_admin COMMANDS: sets $reply and $worker, from the first socket that takes an admin's commands.
ask_admin() {
    ask_sockets "show cli level; show info; $1" 'admin*' || return
    worker="$(cat /proc/sys/kernel/random/boot_id) $(print_line "$reply" | sed -n 's/^Pid: //p')"
}

# Sets $commands. The administrative state has 1 for maintenance, 4 for `disabled` in the configuration, and 8 for a drain.
find_maintenance() {
    layout=$(print_layout) commands=''
    read_states || return 0
    commands=$(printf '%s\n' "$layout" "$reply" | awk '$1 == "file" { has_file[$2] }
        $1 ~ /^[0-9]+$/ && NF >= 20 && !($2 in has_file) && int($7 / 4) % 2 == 0 {
            state = $7 % 2 ? "maint" : int($7 / 8) % 2 ? "drain" : ""
            if (state != "") printf "set server %s/%s state %s; ", $2, $4, state
        }')
}

require_admin_socket() {
    find_maintenance
    [ -z "$commands" ] || ask_admin '' ||
        refuse forgets-maintenance "a server is in maintenance, and would get requests again: give a stats socket \`level admin\`"
}

save_maintenance() {
    # An earlier call in this turn may not have reached the present worker yet.
    restore_maintenance || :
    find_maintenance
    if [ -n "$commands" ] && ask_admin ''; then printf '%s\n' "$worker" "$commands" >"$maintenance_list"; else forget maintenance; fi
}

# Fails while no new worker has got the commands. The old one has these states anyway, unless a person has changed them.
restore_maintenance() {
    [ -e "$maintenance_list" ] || return 0
    layout=$(print_layout)
    { read -r old_worker && read -r commands; } <"$maintenance_list"
    ask_admin '' || return
    if [ "$worker" = "$old_worker" ]; then
        ! is_in_turn || return 1
    else
        # The old worker may still accept connections.
        ask_admin "$commands" && [ "$worker" != "$old_worker" ] || return 1
    fi
    forget maintenance
}

# The health check goes on trying afterwards.
await_restored_maintenance() {
    for _ in $(seq 100); do
        restore_maintenance && return
        sleep 0.05
    done
}
