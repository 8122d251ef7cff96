# Shared code of the Redis Cluster hooks.
# shellcheck shell=sh

. "$ROLLCALL_PKG_PATH/common/pack.sh"

require_numbers port max_lag_bytes still_slots_seconds
require_paths config_file

. "$ROLLCALL_PKG_PATH/programs.sh"
. "$ROLLCALL_PKG_PATH/config.sh"
. "$ROLLCALL_PKG_PATH/connection.sh"
. "$ROLLCALL_PKG_PATH/peers.sh"

own=$host:$port
cr=$(printf '\r')
moving_slots="a slot is being moved: finish the resharding, or run redis-cli --cluster fix"
# INFO shows this path, and with it the release that a server runs.
# shellcheck disable=SC2034 # The hooks init and run use it.
rendered_config=$data/etc/${ROLLCALL_PKG_IDENT##*/}/redis.conf

# read_state HOST:PORT: sets the variables below, or fails and sets $problem. It does not use PING, which a running
# primary answers with an error when its disk is full.
# shellcheck disable=SC2034 # The hooks use the variables.
read_state() {
    problem='' role='' running_version='' uptime=0 loading=0 saving=0 disk_error='' offset=0 replicas=''
    primary='' link=none syncing=0 cluster='' known_nodes=0 slots_assigned=0 slots_ok=0 myself='' peers=''
    product=Redis process_id='' executable='' loaded_file='' clock_us='' good_replicas='' pongs=0
    primary_count=0 vote_requests=0 votes=0 slot_commands=0
    reply=$(redis "$1" 'INFO
INFO commandstats
CLUSTER INFO
CLUSTER NODES')
    # The shell splits words much faster than it reads lines.
    set -f
    default_ifs=$IFS IFS="$cr
"
    for line in $reply; do
        value=${line#*:}
        case $line in
            # These go into arithmetic, where bash would run a command in them.
            server_time_usec:*[!0-9]* | *_offset:*[!0-9]* | *_good_slaves:*[!0-9]* | *_received:*[!0-9]*) ;;
            cluster_size:*[!0-9]* | *_sent:*[!0-9]*) ;;
            redis_version:*) running_version=$value ;;
            # Valkey's redis_version is always 7.2.4, and comes first.
            valkey_version:*) product=Valkey running_version=$value ;;
            process_id:*) process_id=$value ;;
            executable:*) executable=$value ;;
            config_file:*) loaded_file=$value ;;
            server_time_usec:*) clock_us=$value ;;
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
            min_slaves_good_slaves:*) good_replicas=$value ;;
            cluster_state:*) cluster=$value ;;
            cluster_known_nodes:*) known_nodes=$value ;;
            cluster_slots_assigned:*) slots_assigned=$value ;;
            cluster_slots_ok:*) slots_ok=$value ;;
            cluster_stats_messages_pong_received:*) pongs=$value ;;
            cluster_size:*) primary_count=$value ;;
            cluster_stats_messages_auth-req_sent:*) vote_requests=$value ;;
            cluster_stats_messages_auth-ack_received:*) votes=$value ;;
            "cmdstat_cluster|setslot:calls="*) slot_commands=${value#calls=} && slot_commands=${slot_commands%%,*} ;;
            *" myself,"*) myself=$line ;;
            *:*@*" "*connected*) peers=$peers$line$newline ;;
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

# Like read_state, but also fails if the server that answers is not the service's.
read_own_state() {
    read_state "$own" || return
    is_service_process "$process_id" && return
    problem="the server at $own (pid $process_id) is not part of ${unit:-the service}: set config_file, or host and port"
    return 1
}

# Reads this server's state, or ends the hook. A server that does not answer may still run.
read_state_before_stop() {
    read_own_state && return
    case $problem in
        *"Connection refused"*) not_listening "$own" ;;
        *"is not part of"*) service_runs || finish 0 "another server listens on $own: this one is down" ;;
    esac
    state_unknown "$problem"
}

owns_slots() { case $myself in *"connected "[0-9[]*) [ "$role" = master ] ;; *) false ;; esac; }
is_moving_slots() { case $myself in *" ["[0-9]*-[\<\>]-*) ;; *) false ;; esac; }
may_be_elected() { case $myself in *nofailover*) false ;; esac; }

# record_value FILE VALUE: sets $unchanged_for to the seconds since the value has changed. Fails if it can't record a change.
# shellcheck disable=SC2034 # Its callers use that variable.
record_value() {
    read_uptime
    seen_at='' seen_value='' unchanged_for=0
    [ ! -s "$1" ] || read -r seen_at seen_value <"$1"
    # A later time is from before a reboot.
    if [ "$seen_value" = "$2" ] && [ "$seen_at" -le "$now" ]; then
        unchanged_for=$((now - seen_at))
    else
        echo "$now $2" 2>/dev/null >"$1"
    fi
}
