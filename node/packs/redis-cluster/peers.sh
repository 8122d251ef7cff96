# Judges the other members, from what `read_state` has read last.
# shellcheck shell=sh
# shellcheck disable=SC2154 # read_state sets the variables.

# for_each_peer FUNCTION: calls it with the fields of each other member's line in CLUSTER NODES:
# ID ADDRESS@BUS_PORT FLAGS PRIMARY_ID PING_SENT_MS PONG_RECEIVED_MS EPOCH LINK_STATE SLOTS…
for_each_peer() {
    while read -r peer; do
        [ -z "$peer" ] || with_words "$peer" "$1"
    done <<PEERS
$peers
PEERS
}

# find_node_line PATTERN [PATTERN]: sets $node_line to the first line of CLUSTER NODES that matches.
find_node_line() {
    set -f
    default_ifs=$IFS IFS=$newline
    for node_line in $myself $peers ""; do
        # shellcheck disable=SC2254 # The arguments are patterns.
        case $node_line in $1 | ${2:-$1}) break ;; esac
    done
    IFS=$default_ifs
    set +f
    [ -n "$node_line" ]
}

# Sets $broken to the ids of the members that do not answer on the cluster bus. $link_count and $broken_count leave out
# those whose silence says nothing about this member: the cluster has agreed that they are down, or they are in another
# shard and have no slots, so a step may be restarting them.
read_links() {
    broken='' link_count=0 broken_count=0
    shard_primary=${myself#* * * } && shard_primary=${shard_primary%% *}
    [ "$shard_primary" != - ] || shard_primary=${myself%% *}
    # A ping stays pending until its answer arrives. A server that has had no answer yet gets no time for one.
    overdue_ms=$((${clock_us:-$(date +%s%6N)} / 1000 - (pongs > 0 ? 2000 : 0)))
    for_each_peer read_link
}

read_link() {
    is_broken=0
    if [ "$8" != connected ] || { [ "$5" != 0 ] && [ "$5" -le "$overdue_ms" ]; }; then
        is_broken=1 broken="$broken $1"
    fi
    case ,$3, in *,fail,* | *,noaddr,* | *,handshake,*) return ;; esac
    [ $# -gt 8 ] || [ "$1" = "$shard_primary" ] || [ "$4" = "$shard_primary" ] || return 0
    link_count=$((link_count + 1)) broken_count=$((broken_count + is_broken))
}

# find_replicas_in_sync [EXCEPT_ID]: sets $in_sync to the addresses of this primary's replicas that are within
# max_lag_bytes, and counts them. The addresses come from CLUSTER NODES. INFO has the source address of each
# connection, on which the replica may not listen.
find_replicas_in_sync() {
    in_sync='' in_sync_count=0 except_id=${1:-} wanted_offset=$((offset - max_lag_bytes))
    [ -z "$replicas" ] || for_each_peer add_if_in_sync
}

add_if_in_sync() {
    [ "$4" = "${myself%% *}" ] && [ "$1" != "$except_id" ] || return 0
    address=${2%@*}
    confirmed=${replicas#*" ip=${address%:*},port=${address##*:},state=online,offset="}
    # Replicas confirm their offset once a second, so under load only the replica knows the current one.
    if [ "$confirmed" != "$replicas" ]; then
        [ "${confirmed%%,*}" -ge "$wanted_offset" ] || has_reached "$address" "$wanted_offset" || return 0
    else
        # BOUND: a replica that is down must not use up the health check's time.
        case $3:$8 in *,fail:* | *,fail,* | *,fail\?* | *:disconnected) return ;; esac
        case $replicas in *",port=${address##*:},"*) ;; *) return ;; esac
        has_reached "$address" "$wanted_offset" || return 0
    fi
    in_sync="$in_sync $address" in_sync_count=$((in_sync_count + 1))
}

# has_reached HOST:PORT OFFSET
has_reached() (
    read_state "$1" && [ "$link" = up ] && [ "$offset" -ge "$2" ]
)

# required_replicas HOST:PORT: prints its min-replicas-to-write. INFO only shows whether there is such a limit. If
# CONFIG GET is not allowed, this member's own value stands in.
required_replicas() {
    [ -n "$good_replicas" ] || { echo 0 && return; }
    for limit in "$(redis "$1" "CONFIG GET min-replicas-to-write" | tail -n 1)" "$conf_min_replicas" 1; do
        case $limit in "" | 0 | *[!0-9]*) ;; *) echo "$limit" && return ;; esac
    done
}

# refuse_below PRIMARY REQUIRED LEFT
refuse_below() {
    [ "$3" -ge "$2" ] ||
        refuse min-replicas "$1 would refuse writes: min-replicas-to-write is $2, and $3 would be left: add a replica"
}

# This replica stays while its primary needs it to accept writes, or moves a slot. Replaces the state with the primary's.
require_spare_replica() {
    own_id=${myself%% *} own_link=$link needing=$primary has_limit=$good_replicas
    if ! read_state "$needing"; then
        [ -z "$has_limit" ] || refuse min-replicas "min-replicas-to-write is set, and $problem"
        return 0
    fi
    # The shard's name may change with its slots.
    ! is_moving_slots || state_unknown "$moving_slots"
    [ -n "$good_replicas" ] && owns_slots || return 0
    find_replicas_in_sync "$own_id"
    [ "$own_link" != up ] || good_replicas=$((good_replicas - 1))
    [ "$good_replicas" -ge 0 ] || good_replicas=0
    refuse_below "$needing" "$(required_replicas "$needing")" \
        $((good_replicas < in_sync_count ? good_replicas : in_sync_count))
}

# This primary stays if its successor would be left with too few replicas. The successor's own limit counts.
require_replicas_after_handover() {
    find_replicas_in_sync
    for candidate in $in_sync; do
        { read_state "$candidate" && may_be_elected; } || continue
        refuse_below "$candidate" "$(required_replicas "$candidate")" $((in_sync_count - 1))
    done
}

# Sends this former primary's replicas to its successor. One that hears from the old primary before the new one may keep
# following the old one, and the successor then never counts it.
redirect_replicas() {
    successor_id=${myself#* * * } && successor_id=${successor_id%% *}
    for_each_peer redirect_replica
}

redirect_replica() {
    [ "$4" = "${myself%% *}" ] && [ "$8" = connected ] || return 0
    redis "${2%@*}" "CLUSTER REPLICATE $successor_id" >/dev/null
}
