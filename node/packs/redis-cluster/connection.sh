# Finds the server's address and credentials, and defines `redis`. The settings come first, then the addresses on which
# the service's process listens, and then its configuration.
# shellcheck shell=sh

quoted_password=${file_password:-${quoted_password?}}
quoted_username=${username:+$(print_quoted "$username")}
tls=${tls_ca_file:+yes}${conf_tls?}
if [ "${conf_port?}:${conf_tls_port:-0}" = 0:0 ] && [ -n "${conf_socket?}" ] && [ -z "$host$port${ROLLCALL_LISTEN:-}" ]; then
    # The server has only a Unix socket, whose path stands for the host.
    resolve "$conf_socket" && host=${path?} port=0 tls=''
elif [ "$conf_port" = 0 ]; then
    tls=yes
fi
[ -z "$tls" ] || conf_port=${conf_tls_port:-$conf_port}

resolve "${conf_ca?}" && : "${tls_ca_file:=${path?}}"
resolve "${conf_ca_dir?}" && tls_ca_dir=$path
resolve "${conf_client_cert:-${conf_cert?}}" && : "${tls_cert_file:=$path}"
resolve "${conf_client_key:-${conf_key?}}" && : "${tls_key_file:=$path}"

# choose_port ADDRESS…: the configured port if the process listens on it, or else one that is not for the cluster bus.
choose_port() {
    case "$* " in *":$conf_port "*) port=$conf_port && return ;; esac
    for address; do
        case "$* " in *":$((${address##*:} - 10000)) "*) continue ;; esac
        [ "${address##*:}" = "${conf_bus_port?}" ] || { port=${address##*:} && return; }
    done
    port=$conf_port
}

# choose_host HOST…: prefers loopback, which protected mode allows. A host with a leading dash may not exist.
choose_host() {
    for address; do
        address=${address#[\"\'[]} && address=${address%[]\"\']}
        case $address in
            "*" | 0.0.0.0 | 127.0.0.1) host=127.0.0.1 && return ;;
            "::*" | :: | ::1) host=::1 ;;
            -*) ;;
            *) : "${host:=$address}" ;;
        esac
    done
    case $host:${1:-} in :*-*) choose_host "${1#*-}" ;; esac
}

# choose_listening_host ADDRESS…
choose_listening_host() {
    for address; do
        shift
        [ "${address##*:}" != "$port" ] || set -- "$@" "${address%:*}"
    done
    choose_host "$@"
}

[ -n "$port" ] || with_words "${ROLLCALL_LISTEN:-}" choose_port
[ -n "$host" ] || with_words "${ROLLCALL_LISTEN:-}" choose_listening_host
[ -n "$host" ] || with_words "${conf_bind?}" choose_host
: "${host:=127.0.0.1}"

# redis HOST:PORT COMMANDS: one command per line. They go through standard input, which keeps the password out of `ps`.
redis() {
    redis_from_input "$1" <<COMMANDS
${quoted_password:+AUTH $quoted_username $quoted_password}
$2
COMMANDS
}

is_login_denied() { case ${problem?} in *NOAUTH* | *WRONGPASS* | *NOPERM* | *"password is wrong"*) ;; *) false ;; esac; }

# Ends a `detect` whose server has not answered.
cannot_detect() {
    ! is_login_denied || echo "status settings=username=USER password_file=FILE"
    unknown "$problem"
}

redis_from_input() {
    case $1 in /*:0) set -- -s "${1%:0}" ;; *) set -- -h "${1%:*}" -p "${1##*:}" ;; esac
    [ -z "$tls" ] || set -- "$@" --tls ${tls_ca_file:+--cacert "$tls_ca_file"} ${tls_ca_dir:+--cacertdir "$tls_ca_dir"} \
        ${tls_cert_file:+--cert "$tls_cert_file" --key "$tls_key_file"}
    timeout --foreground "${query_seconds?}" "${cli?}" "$@" 2>&1
}
