# Keeps a handover apart from a resharding.
#
# A replica does not know that its primary is moving a slot. If it takes over, it hides the keys that have moved, and
# accepts writes that the end of the move drops. Between two slots of a resharding none is open, so one look proves
# nothing. The hooks compare digests of the slots instead. Each health check records one, so that a handover in a quiet
# cluster need not wait.
# shellcheck shell=sh
# shellcheck disable=SC2154 # read_state sets the variables.

# UPTIME DIGEST: since when this member has seen the same digest.
slots_record=$data/slots-seen

# In any shard's handover, its slots have no owner if this member hears from the old primary before the new one. Reads
# this member's state again until that has passed, or for a moment. Fails if the server does not answer.
await_slot_owners() {
    for pause in 0.05 0.1 0.2; do
        if [ "$known_nodes" -le 1 ] || [ "$slots_assigned" = 16384 ]; then break; fi
        sleep $pause
        read_own_state || return
    done
}

# Sets $slots_digest from the slots of all shards and this member's open ones. It leaves out the owners' names, so a
# failover does not change it. From version 7 on it also counts CLUSTER SETSLOT, which redis-cli sends to every primary.
# That shows a slot that has opened and closed between two looks.
digest_slots() {
    checksum=$(print_slots | LC_ALL=C sort | cksum)
    slots_digest=$slot_commands:${checksum%% *}
}

# Prints the slots of each node that has any. It changes IFS, so call it in a subshell.
print_slots() {
    set -f
    IFS=$newline
    for line in $myself $peers; do
        case $line in *"connected "*) print_line "${line#*connected }" ;; esac
    done
}

# Sets $unchanged_for to the seconds since the digest has changed. Fails if it can't record a change.
record_slots() {
    digest_slots
    record_value "$slots_record" "$slots_digest"
}

# are_slots_unchanged DIGEST: judges this member's state.
are_slots_unchanged() {
    await_slot_owners && digest_slots && [ "$slots_digest" = "$1" ]
}

# Ends the hook unless no slot has moved for still_slots_seconds.
require_still_slots() {
    await_slot_owners || not_yet "$problem"
    if record_slots; then
        ! is_moving_slots || not_yet "$moving_slots"
        [ "$unchanged_for" -lt "$still_slots_seconds" ] || return 0
    else
        # With a full disk, the hook itself must watch.
        ! is_moving_slots || not_yet "$moving_slots"
        sleep "$still_slots_seconds"
        read_own_state || not_yet "$problem"
        ! are_slots_unchanged "$slots_digest" || return 0
    fi
    not_yet "waiting until no slot has moved for $still_slots_seconds s: finish the resharding, if one runs"
}

# have_slots_moved_since DIGEST: judges the state of this member, which has just handed over and forgotten its open
# slots. The digest is empty if an older pack has asked for the handover.
have_slots_moved_since() (
    [ -n "$1" ] || return 1
    [ "$slot_commands" = "${1%:*}" ] || return 0
    # Slots that stay without an owner belong to another shard's handover.
    if await_slot_owners && [ "$slots_assigned" = 16384 ] && ! are_slots_unchanged "$1"; then return 0; fi
    case $running_version in [1-6].*) for_each_peer print_open_slots | grep -qF -- "-${myself%% *}]" ;; *) false ;; esac
)

# Only the two primaries that move a slot show it, each in its own line.
print_open_slots() (
    [ $# -gt 8 ] && [ "$8" = connected ] && read_state "${2%@*}" && echo "$myself"
)
