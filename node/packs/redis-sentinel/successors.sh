# What a primary checks before it pauses writes for a handover.
# shellcheck shell=sh

# BOUND: the short pauses in which a replica may fail to catch up. A failed promotion counts for all of them.
max_failed_handovers=3
failure_count_file=${data?}/failed-handovers

failed_handover_count() { sed -n '/^[0-9][0-9]*$/p' "$failure_count_file" 2>/dev/null | grep -m 1 . || echo 0; }
# count_failed_handover WEIGHT
count_failed_handover() { set -- $(($(failed_handover_count) + $1)) && echo "$1" >"$failure_count_file"; }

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

require_password_for() {
    [ "$(redis "${own?}" "CONFIG GET masterauth" | tr -d '\r' | sed '/^$/d' | tail -n 1)" = masterauth ] || return 0
    ! echo PING | redis_from_input "$1" | grep -q NOAUTH ||
        refuse no-masterauth "after a handover it could not follow $1, which asks for AUTH: set masterauth here too"
}

# Ends the hook unless a handover can work. Sets $replicas, which is empty if the lack of one is accepted.
require_successors() {
    find_successors
    [ -n "$replicas" ] || { refuse no-replica "it is a primary without a replica that may be chosen"; return; }
    [ "$(failed_handover_count)" -lt $max_failed_handovers ] ||
        refuse failed-handover "a handover has paused writes in vain: find the cause in the sentinels' logs, and remove $failure_count_file"
    for replica in $replicas; do
        require_commands "$replica"
        require_password_for "$replica"
    done
    ! lacks_command "$own" replicaof || refuse no-promotion "it lacks the command replicaof, so it could not follow its successor: remove that rename-command"
    require_writable_file
}
