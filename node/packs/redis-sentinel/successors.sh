# What a primary checks before it pauses writes for a handover.
# shellcheck shell=sh

. "$ROLLCALL_PKG_PATH/before-handover.sh"

# BOUND: the short pauses in which a replica may fail to catch up. A failed promotion counts for all of them.
max_failed_handovers=3

# Prints the run ids of the replicas that a sentinel may choose. It may know one server by its name and by its address.
electable_run_ids() {
    sentinel "${first_sentinel?}" "REPLICAS ${name?}" | awk '
        key == "runid" { id = $0 }
        key == "flags" { flags = $0 }
        key == "slave-priority" && $0 != 0 && flags == "slave" { print id }
        { key = $0 }'
}

# A sentinel that knows the successor by its name and by its address would make it a replica of itself. It may learn the
# address at any time. After a reset, it learns the replicas and the other sentinels again within seconds.
reset_sentinel_with_alias() {
    known=$(sentinel "$first_sentinel" "REPLICAS $name")
    aliases=$(print_line "$known" | value_of name | grep '^[^:]*[A-Za-z][^:]*:[0-9]*$' | grep -vixF "$(online_replicas)")
    [ -n "$aliases$(print_line "$known" | value_of runid | grep -x '[0-9a-f]\{40\}' | sort | uniq -d)" ] || return 0
    sentinel "$first_sentinel" "RESET $name" >/dev/null
    not_yet "the sentinel $first_sentinel knew a replica by another name, and learns the replicas again"
}

# Sets $replicas to the connected ones that may be chosen.
find_successors() {
    replicas='' connected_ids=$(field run_id) own_info=${info?}
    for replica in $(online_replicas); do
        read_info "$replica" || continue
        connected_ids="$connected_ids $(field run_id)"
        [ "$(number slave_priority)" = 0 ] || replicas="$replicas $replica"
    done
    info=$own_info
    for run_id in $(electable_run_ids); do
        case $connected_ids in *"$run_id"*) ;; *) not_yet "a replica that may be chosen is not connected, or does not answer" ;; esac
    done
}

# lacks_command HOST:PORT NAME: false if the server does not say.
lacks_command() {
    [ "$(redis "$1" "ECHO asked${newline?}COMMAND INFO $2${newline}ECHO answered" | sed -n '/^asked/,$p' | tr -d '\r\n')" = askedanswered ]
}

# A sentinel promotes with one transaction, which fails as a whole.
require_commands() {
    for needed in slaveof config client; do
        sentinel_directive "sentinel\s+rename-command\s+\S+\s+\"?$needed\"?" | grep -q . || ! lacks_command "$1" $needed ||
            refuse no-promotion "no sentinel can promote $1, which lacks the command $needed: remove that rename-command"
    done
}

# Sets $follow_command. The server refuses the port only if the command exists and is allowed.
find_follow_command() {
    for follow_command in REPLICAOF SLAVEOF; do
        redis "${own?}" "$follow_command localhost no-port" | grep -qE 'NOPERM|unknown command' || return 0
    done
    return 1
}

# Ends the hook unless a handover can work. Sets $replicas, which is empty if the lack of one is accepted.
require_successors() {
    find_successors
    if [ -z "$replicas" ]; then
        add_obstacle no-replica "it is a primary without a replica that may be chosen"
        require_no_obstacle
        return
    fi
    require_few_failures $max_failed_handovers sentinels
    for replica in $replicas; do
        require_commands "$replica"
        require_password_for "$replica"
    done
    find_follow_command ||
        refuse no-promotion "it could not follow its successor: allow the hooks' user the command replicaof, and don't rename it"
    require_writable_file
}
