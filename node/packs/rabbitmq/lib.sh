# Shared code of the RabbitMQ hooks.
# shellcheck shell=sh

. "$ROLLCALL_PKG_PATH/common/pack.sh"

export LC_ALL=C.UTF-8 PATH="$PATH:/usr/sbin"

# tool PROGRAM ARGUMENT…: sets $output to one line. The tools need only the Erlang cookie, also with passwords and TLS.
tool() {
    output=$("$@" 2>&1 </dev/null)
    set -- $?
    output=$(print_line "$output" | tr -s '\n ' ' ' | cut -c 1-300)
    return "$1"
}

# ask EXPRESSION: sets $output to its value, which must be text. Each call takes a second or more.
ask() { tool rabbitmqctl --quiet eval "lists:flatten($1)." && output=${output#*\"} && output=${output%\"*}; }

# Sets these variables, or else $output to the error:
#   $problem       the first one, or `none`
#   $others        the other nodes of its cluster that it reaches
#   $behind        the quorum queues whose member here is behind or reaches no leader; $applied counts their entries
#   $unmirrored    the durable classic queues that only this node has
#   $pauses_other  whether pause_minority would stop the only other node
# shellcheck disable=SC2034 # The hooks use them.
read_state() {
    ask "$(grep -v '^%' "$ROLLCALL_PKG_PATH/health.erl")" || return
    read -r server_version problem others behind applied unmirrored pauses_other <<STATE
$output
STATE
}

# 3.10 forgets a queue while its node is down, and confirms the messages that it then can't route. Some release of 3.11 ends that.
drops_messages() { [ "$unmirrored" != 0 ] && [ "$others" != 0 ] && [ "$(series "$server_version")" -lt 3012 ]; }

# has_mirrored_queues VERSION: RabbitMQ 4 has none. Ends the hook if the node does not tell.
has_mirrored_queues() {
    [ "$(series "$1")" -lt 4000 ] || return
    ask 'atom_to_list(string:find(io_lib:format("~p", [rabbit_policy:list() ++ rabbit_policy:list_op()]), "ha-mode") =/= nomatch)' ||
        state_unknown "$output"
    [ "$output" = true ]
}
