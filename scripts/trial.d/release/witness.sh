# shellcheck shell=bash
# shellcheck disable=SC2154 # definition.sh and site.sh set the variables.
# Watches the hooks and the services' processes, and judges by that. It asks Rollcall nothing.
#
#   events                          lines of TIME MACHINE EVENT…, which findings.awk explains
#   services/MACHINE                PID-START_TIME of the last `run`
#   armed/RELEASE.HOOK.MOMENT       asks for a fault at the hook's begin or end
#   held/MACHINE.ARMED.PID-START    a hook that waits for its fault, until the file is removed
#   slow-boot                       keeps a machine from finishing its boot
WITNESS=$SITE/shared/witness

# record MACHINE EVENT…
record() { echo "$EPOCHREALTIME $*" >>"$WITNESS/events"; }

# is_alive MACHINE PID-START_TIME: it starts no process, because the watcher calls it all the time.
is_alive() {
    local nspawn init='' stat='' fields
    read -r nspawn <"$SITE/state/$1/nspawn.pid" || return
    read -r init _ <"/proc/$nspawn/task/$nspawn/children" || [ -n "$init" ] || return
    read -r stat <"/proc/$init/root/proc/${2%-*}/stat" || return
    read -ra fields <<<"${stat##*) }"
    [[ ${fields[0]} != Z && ${fields[19]} = "${2#*-}" ]]
} 2>/dev/null

has_service_process() {
    local process file state
    if [ -z "$unit" ]; then
        read -r process <"$WITNESS/services/$1" && is_alive "$1" "$process"
        return
    fi
    for file in "$SITE/cgroup/$1".*/payload/system.slice/{,*.slice/}"${unit%.service}.service"/cgroup.events; do
        ! read -r _ state <"$file" || [ "$state" = 0 ] || return 0
    done
    return 1
} 2>/dev/null

watch_processes() {
    local machine time state timer
    local -A states
    exec {timer}<> <(:)
    while :; do
        for machine in $MEMBERS; do
            # ORDER: a process that starts during the look must sort after its result.
            time=$EPOCHREALTIME
            has_service_process "$machine" && state=present || state=gone
            [ "$state" = "${states[$machine]:-}" ] || echo "$time $machine $state" >>"$WITNESS/events"
            states[$machine]=$state
        done
        read -rt 0.05 -u "$timer" || true
    done
}

start_witness() {
    install -d -m 777 "$WITNESS"/{,services,armed,held}
    install -m 666 /dev/null "$WITNESS/events"
    reboot_codes=$(for release in earlier new; do manifest $release '.reboot_exit_codes // [35, 37, 194] | .[]'; done | xargs)
    watch_processes &
    watcher=$!
}

# findings KIND [VARIABLE=VALUE…]: prints what findings.awk has found of this kind, since the event `mark`.
findings() {
    local release checked='' drains=1
    for release in earlier new; do
        ! has_hook $release health-check || checked+=" $release"
        has_hook $release undrain || drains=0
    done
    LC_ALL=C sort -sn "$WITNESS/events" |
        awk -f "$REPOSITORY/scripts/trial.d/release/findings.awk" members="$MEMBERS" budget="$budget" checked="$checked" \
            drains=$drains reboot_codes="$reboot_codes" earlier_folder="$EARLIER_FOLDER" "${@:2}" - | sed -n "s/^$1 //p"
}

# Each member serves, and `post-run`, which the agent repeats in the background, has stopped failing.
is_settled() { [[ -z $(findings down) && $(findings hook) != *post-run* ]]; }

# expect_starts RELEASE: each member has started this release since the mark.
expect_starts() {
    local machine starts
    starts=$(findings started)
    for machine in $MEMBERS; do
        grep -qx "$machine $1" <<<"$starts" || fail_case "$machine has not started $(ident_of "$1")"
    done
}

# expect_no_findings [ERROR]: ERROR says why the rollout has not ended well. It is the verdict if nothing else explains that.
expect_no_findings() {
    local all
    kill -0 "$watcher" || fail_case "the trial has stopped watching the processes"
    all=$(findings budget && findings hook has_failed="${1:+1}" && echo "${1:-}")
    [ -n "$all" ] || return 0
    sed 1d <<<"$all"
    fail_case "${all%%$'\n'*}"
}

# Prints the columns FAULTS, REPEATS and DOWN.
witness_columns() { findings columns; }
