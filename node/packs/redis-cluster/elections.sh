# Tells when Redis would not hold a proper election.
#
# A server keeps the state of its last election for four times cluster-node-timeout, or until it restarts. Asked to take
# over within that time, it either waits in vain, or counts its old votes again. It then acts as a primary with an old
# epoch for a moment, and drops the writes that it has acknowledged meanwhile. The other primaries vote only once about
# each primary within twice that timeout.
# shellcheck shell=sh
# shellcheck disable=SC2154 # read_state sets the variables.

# UPTIME EPOCH: since when this member has been seen as the primary with this epoch. Each election gives a new one.
reign_record=$data/primary-since
# UPTIME: this member's last handover.
handover_record=$data/handed-over-at

# Sets $primary_for to the least number of seconds since this primary was elected.
record_reign() {
    epoch=${myself#* * * * * * } && epoch=${epoch%% *}
    record_value "$reign_record" "$epoch"
    primary_for=$unchanged_for
}

record_handover() {
    read_uptime
    echo "$now" 2>/dev/null >"$handover_record"
}

# read_election_seconds HOST:PORT: sets $election_seconds to the time for which that server keeps an election's state.
read_election_seconds() {
    node_timeout_ms=$(redis "$1" "CONFIG GET cluster-node-timeout" | tail -n 1)
    case $node_timeout_ms in "" | *[!0-9]*) node_timeout_ms=15000 ;; esac
    election_seconds=$(((node_timeout_ms > 1000 ? node_timeout_ms : 1000) * 4 / 1000 + 1))
}

# may_have_won_lately HOST:PORT: judges the replica that was read last. If it has won, then before this primary did.
may_have_won_lately() {
    [ "$votes" -gt 0 ] && read_election_seconds "$1" && [ "$primary_for" -le "$election_seconds" ]
}

# Ends the hook while the other primaries would refuse their votes. After a restart of this server they have usually
# restarted too, and forgotten them.
require_willing_voters() {
    [ -s "$handover_record" ] && read -r handed_over_at <"$handover_record" || return 0
    [ "$handed_over_at" -le "$now" ] && [ $((now - handed_over_at)) -le "$uptime" ] || return 0
    read_election_seconds "$own"
    [ $((now - handed_over_at)) -gt $((election_seconds / 2 + 1)) ] ||
        not_yet "this primary has handed over within twice cluster-node-timeout, and Redis would not vote again yet"
}
