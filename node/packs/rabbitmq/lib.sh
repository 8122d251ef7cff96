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

# RabbitMQ 4 has no mirrored classic queues.
has_mirrored_queues() {
    [ "$(series "$(installed_version "${package:-rabbitmq-server}")")" -lt 4000 ] &&
        rabbitmqctl --quiet eval 'rabbit_policy:list().' </dev/null 2>&1 | grep -q ha-mode
}
