#!/bin/bash
# Runs on the members, around each hook. It records the hook's begin and end, and holds it for a fault.
#
#   hook.sh earlier|new HOOK FILE [ARGUMENT…]
#
# witness.sh describes the files.
release=$1
hook=$2
# Unlike bash, env runs a script without `#!` as the agent does.
command=(/usr/bin/env TRIAL_INSIDE_HOOK=1 "${@:3}")
[ -z "${TRIAL_INSIDE_HOOK:-}" ] || exec "${command[@]}"

working_folder=$PWD
# This keeps the files within reach while a shutdown unmounts /mnt.
cd /mnt/witness || exit
umask_of_agent=$(umask)
umask 022
read -ra fields </proc/$$/stat
process=$$-${fields[21]}

record() { echo "$EPOCHREALTIME $ROLLCALL_NODE $1 $release $hook ${2:-}" >>events; }

# claim MOMENT: the first run that reaches an armed moment gets the fault.
claim() {
    [ -e "armed/$release.$hook.$1" ] || return 0
    [[ $hook != health-check || ${ROLLCALL_IN_TURN:-} = 1 ]] || return 0
    mv "armed/$release.$hook.$1" "held/$ROLLCALL_NODE.$release.$hook.$1.$process" 2>/dev/null
}

# The member's other hooks wait too, so that its step can't end before the fault.
wait_for_fault() {
    while compgen -G "held/$ROLLCALL_NODE.*" >/dev/null; do sleep 0.05; done
}

start_hook() {
    umask "$umask_of_agent"
    cd "$working_folder" && exec "${command[@]}"
}

if [ "$hook" = run ]; then
    # Members that start together can have the same process id and start time, so the draft has the member's name too.
    draft=services/$ROLLCALL_NODE.$process
    echo "$process" >"$draft" && mv -f "$draft" "services/$ROLLCALL_NODE"
    record begin
    claim begin
    claim end
    start_hook
fi

record begin
claim begin
wait_for_fault
# The hook gets each signal itself, and may still end well.
was_signalled=false
trap was_signalled=true TERM
(start_hook)
code=$?
if [[ $was_signalled = true && $code = 143 ]]; then
    trap - TERM
    kill -TERM $$
fi
record end $code
claim end
wait_for_fault
exit $code
