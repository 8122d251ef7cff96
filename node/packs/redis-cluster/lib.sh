# Shared code of the Redis Cluster hooks.
# shellcheck shell=sh

. "$ROLLCALL_PKG_PATH/common/pack.sh"
. "$ROLLCALL_PKG_PATH/connection.sh"

own=$host:$port
cr=$(printf '\r')
# INFO shows this path, and with it the release that a server runs.
# shellcheck disable=SC2034 # The hooks init and run use it.
rendered_config=$data/etc/${ROLLCALL_PKG_IDENT##*/}/redis.conf

pins() {
    echo "${version:+$(package_name redis-server redis)=$version} $extra_packages"
}

# read_state HOST:PORT: sets the variables below, or fails and sets $problem. It does not use PING, which a running
# primary answers with an error when its disk is full.
# shellcheck disable=SC2034 # The hooks use the variables.
read_state() {
    problem='' role='' running_version='' uptime=0 loading=0 saving=0 disk_error='' offset=0 replicas=''
    primary='' link=none syncing=0 cluster='' known_nodes=0 slots_assigned=0 slots_ok=0 myself=''
    reply=$(redis "$1" 'INFO
CLUSTER INFO
CLUSTER NODES')
    # The shell splits words much faster than it reads lines.
    set -f
    default_ifs=$IFS IFS="$cr
"
    for line in $reply; do
        value=${line#*:}
        case $line in
            redis_version:*) running_version=$value ;;
            uptime_in_seconds:*) uptime=$value ;;
            loading:1) loading=1 ;;
            rdb_bgsave_in_progress:1 | aof_rewrite_in_progress:1) saving=1 ;;
            rdb_last_bgsave_status:err | aof_last_write_status:err) disk_error=$line ;;
            role:*) role=$value ;;
            master_host:*) primary=$value ;;
            master_port:*) primary=$primary:$value ;;
            master_link_status:*) link=$value ;;
            master_sync_in_progress:1) syncing=1 ;;
            master_repl_offset:*) offset=$value ;;
            slave[0-9]*,state=online,*) replicas="$replicas $value" ;;
            cluster_state:*) cluster=$value ;;
            cluster_known_nodes:*) known_nodes=$value ;;
            cluster_slots_assigned:*) slots_assigned=$value ;;
            cluster_slots_ok:*) slots_ok=$value ;;
            *" myself,"*) myself=$line ;;
            NOAUTH* | WRONGPASS*) : "${problem:=the password is wrong or missing: check password_file}" ;;
            # This error repeats the arguments, which may include the password.
            "ERR unknown command"*) : "${problem:=${line%%,*}}" ;;
            ERR* | NOPERM* | BUSY* | DENIED* | Error* | "Could not"* | "I/O error"* | timeout:*) : "${problem:=$line}" ;;
        esac
    done
    IFS=$default_ifs
    set +f
    [ -n "$role" ] && { [ "$loading" = 1 ] || { [ -n "$cluster" ] && [ -n "$myself" ]; }; } && return
    problem="can't query Redis at $1: ${problem:-no answer}"
    return 1
}

# Reads this server's state, or ends the hook. Only a refused connection means that the server is down.
read_state_before_stop() {
    read_state "$own" && return
    case $problem in *"Connection refused"*) not_listening "$own" ;; esac
    state_unknown "$problem"
}

owns_slots() { case $myself in *"connected "[0-9[]*) [ "$role" = master ] ;; *) false ;; esac; }
is_moving_slots() { case $myself in *" ["[0-9]*-[\<\>]-*) ;; *) false ;; esac; }
may_be_elected() { case $myself in *nofailover*) false ;; esac; }

# Sets $in_sync to the addresses of this primary's replicas that are within max_lag_bytes, and counts them.
find_replicas_in_sync() {
    in_sync='' in_sync_count=0
    for replica in $replicas; do
        replica_host=${replica#ip=} replica_port=${replica#*,port=} replica_offset=${replica#*,offset=}
        address=${replica_host%%,*}:${replica_port%%,*} wanted_offset=$((offset - max_lag_bytes))
        # Replicas confirm their offset once a second, so under load only the replica knows the current one.
        if [ "${replica_offset%%,*}" -ge $wanted_offset ] || has_reached "$address" $wanted_offset; then
            in_sync="$in_sync $address" in_sync_count=$((in_sync_count + 1))
        fi
    done
}

# has_reached HOST:PORT OFFSET
has_reached() (
    read_state "$1" && [ "$offset" -ge "$2" ]
)
