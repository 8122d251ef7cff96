# Asks a replica to take over, so that it wins its election.
#
# A primary has one vote in each epoch, so of two elections at the same moment at least one is lost. That shard then
# holds back its writes for 5 s, and its replica can't stand again for four times cluster-node-timeout. The shards
# therefore take turns. Only speed depends on this: no write is lost either way.
# shellcheck shell=sh
# shellcheck disable=SC2154 # read_state sets the variables.

. "$ROLLCALL_PKG_PATH/before-handover.sh"

# BOUND: the requests in a row that may hold back writes without a handover.
MAX_FAILED_HANDOVERS=5
# A key that exists during a handover. The tag puts it into slot 0.
TURN_KEY='rollcall:handover:{06S}'
# A failover expires after 5 s.
FAILOVER_SECONDS=6

# One line for each request: UPTIME ADDRESS VOTE_REQUESTS VOTES SLOTS, with the replica's counters and this member's
# $slots_digest from before.
requests=$data/failover-requested

# last_request [ADDRESS]: reads the last request, or the last to this replica. Fails if there was none.
last_request() {
    asked_at=''
    [ -s "$requests" ] || return 1
    while read -r line_at line_address line_requests line_votes line_slots; do
        [ "${1:-$line_address}" = "$line_address" ] || continue
        # A later time is from before a reboot.
        [ "$line_at" -le "$now" ] || continue
        asked_at=$line_at asked=$line_address requests_before=${line_requests:-0} votes_before=${line_votes:-0}
        slots_before=$line_slots
    done <"$requests"
    [ -n "$asked_at" ]
}

# Whether the replica that was read last has lost the election of the last request, and can't begin another one yet.
# Votes that arrived late count for the next request.
has_lost_election() {
    [ "$vote_requests" -gt "$requests_before" ] && [ $((votes - votes_before)) -le $((primary_count / 2)) ] || return 1
    read_election_seconds "$asked"
    [ $((now - asked_at)) -le "$election_seconds" ]
}

# Prints ADDRESS VOTE_REQUESTS VOTES. Prefers a replica that was not asked yet, and then the one that started last. That
# one already runs the new release, so the role moves only once.
choose_successor() {
    for candidate in $in_sync; do
        read_state "$candidate" || { echo "$problem" >&2; continue; }
        { [ "$link" = up ] && [ -z "$disk_error" ] && may_be_elected; } || continue
        if last_request "$candidate" && has_lost_election; then continue; fi
        ! may_have_won_lately "$candidate" || continue
        echo "${asked_at:-0} $uptime $candidate $vote_requests $votes"
    done | sort -k 1,1n -k 2,2n | { read -r _ _ choice && echo "$choice"; }
}

# ask_slot_zero COMMAND: sets $answer to that of the primary that has the turn's key. It is empty for "no" or a timeout.
ask_slot_zero() {
    find_node_line "*connected 0" "*connected 0[- ]*" || { answer="CLUSTERDOWN slot 0 has no owner" && return; }
    owner=${node_line#* } && owner=${owner%%@*}
    [ "$node_line" != "$myself" ] || owner=$own
    # The first line answers AUTH.
    answer=$(redis "$owner" "$1")$newline
    [ -z "$quoted_password" ] || answer=${answer#*"$newline"}
    answer=${answer%%"$newline"*}
}

# Returns once no other shard is handing over, or ends the hook.
take_turn() {
    for pause in 0.05 0.1 0.1 0.15 0.2 0.2 0.3 0.3 0.3 0.3 0.3 0.3; do
        ask_slot_zero "SET $TURN_KEY ${myself%% *} NX EX $FAILOVER_SECONDS"
        case $answer in
            OK) return ;;
            "") ;;
            MOVED* | ASK* | CLUSTERDOWN*) read_state "$own" || not_yet "$problem" ;;
            *)
                # Without the key, a random delay makes a collision unlikely, as in Redis's own elections.
                echo "can't set $TURN_KEY: ${answer%%,*}"
                random=$(od -An -N2 -tu2 /dev/urandom)
                sleep "$((random % 2)).$((random / 2 % 10))$((random / 20 % 10))"
                return
                ;;
        esac
        sleep $pause
    done
    not_yet "waiting for the handover of another shard${answer:+: $answer}"
}

end_turn() { ask_slot_zero "DEL $TURN_KEY"; }

# After a slow handover the key has expired, and may be another shard's.
end_turn_if_held() {
    read_uptime
    if last_request && [ $((now - asked_at)) -lt $((FAILOVER_SECONDS - 1)) ]; then end_turn; fi
}

# Sends CLUSTER FAILOVER to $successor, unless a request is still open: another one would hold back the clients for longer.
request_failover() {
    read_uptime
    if last_request && [ $((now - asked_at)) -lt $FAILOVER_SECONDS ]; then
        successor=$asked && return
    fi
    require_few_failures $MAX_FAILED_HANDOVERS replicas
    record_reign
    require_willing_voters
    choice=$(choose_successor) || not_yet "no replica can take over: each of$in_sync is unreachable, has a disk error,
        has cluster-replica-no-failover, or has lost an election or won one within four times cluster-node-timeout"
    successor=${choice%% *}
    [ -z "$quoted_password" ] || require_password_for "$successor"
    slots_before=$slots_digest
    take_turn
    # ORDER: nothing slow comes between this check and the request.
    if ! read_state "$own" || ! are_slots_unchanged "$slots_before"; then
        end_turn
        not_yet "${problem:-$moving_slots}"
    fi
    read_uptime
    verdict=$(redis "$successor" "CLUSTER FAILOVER" | grep . | tail -n 1)
    [ "$verdict" = OK ] || { end_turn; not_yet "$successor refuses to take over: ${verdict:-no answer}"; }
    echo "$now $choice $slots_before" >>"$requests"
    # It counts as failed until `drain` sees the new role.
    count_failed_handover 1
}
