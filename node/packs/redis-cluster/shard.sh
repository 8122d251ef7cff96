# Reports this member's shard, its vote and whether it has a successor, from what `read_state` has read last.
# shellcheck shell=sh
# shellcheck disable=SC2154 # read_state sets the variables.

# A shard is named after its lowest slot, which no failover, restart or upgrade changes. CLUSTER MYSHARDID needs
# Redis 7.2, and differs within a shard of mixed versions. A primary without slots can't fail over, so its id names its
# shard. Sets $shard, or fails if this member's view has no answer.
find_shard() {
    [ -n "$myself" ] || return 1
    node_line=$myself
    # BOUND: a replica may follow a replica, and in a handover two members may seem to follow each other.
    for _ in 1 2 3 4; do
        with_words "$node_line" split_node_line
        if [ -n "$lowest_slot" ]; then
            shard=shard-$lowest_slot && return
        elif [ "$node_primary" = - ]; then
            case ,$node_flags, in *,master,*) ;; *) return 1 ;; esac
            # Slots without an owner may be this shard's.
            [ "$slots_assigned" = 16384 ] || [ "$known_nodes" = 1 ] || return 1
            shard=empty-$node_id && return
        fi
        find_node_line "$node_primary *" || return 1
    done
    return 1
}

split_node_line() {
    node_id=$1 node_flags=$3 node_primary=$4 lowest_slot=${9:-}
    # The ranges are in ascending order. Slots in brackets are being moved, and come last.
    lowest_slot=${lowest_slot%%[!0-9]*}
}

# If the view has no answer, the last one holds while this member follows the same primary.
report_shard() {
    last_shard='' last_primary=''
    [ ! -s "$data/shard" ] || read -r last_shard last_primary <"$data/shard"
    if find_shard; then
        [ "$shard $primary" = "$last_shard $last_primary" ] || echo "$shard $primary" >"$data/shard"
        echo "status sets=$shard"
    elif [ -n "$last_shard" ] && [ "$primary" = "$last_primary" ]; then
        echo "status sets=$last_shard"
    fi
}

# The primaries with slots elect every new primary. One or two can spare none, so they rely on the handover alone.
report_vote() {
    voters=$primary_count
    # Slots without an owner belong to a third primary that is handing over.
    [ "$voters" != 2 ] || [ "$slots_assigned" = 16384 ] || voters=3
    if ! owns_slots || [ "$voters" -lt 3 ]; then voters=0; fi
    # A server that loads its files calls itself a primary until it has started.
    [ "$loading:$role" = 1:master ] || echo "status voters=$voters"
}

# Reports a primary that no replica could replace. Call it after find_replicas_in_sync.
report_successor() {
    successor_state=none
    for_each_peer rate_successor
    case $successor_state in
        in-sync) record_can_drain ;;
        behind) report_no_successor "primary without a replica in sync" ;;
        none) echo "status cannot_drain=primary without a replica that can take over" ;;
    esac
}

rate_successor() {
    [ "$4" = "${myself%% *}" ] && [ "$successor_state" != in-sync ] || return 0
    case ,$3, in *,nofailover,*) return ;; esac
    case "$in_sync " in *" ${2%@*} "*) successor_state=in-sync && return ;; esac
    case ,$3, in *,fail,*) ;; *) successor_state=behind ;; esac
}
