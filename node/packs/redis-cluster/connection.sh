# Finds the server's address and credentials, and defines `redis`. Settings take precedence over the server's file.
# shellcheck shell=sh

# The password stays quoted as in redis.conf, because redis-cli reads the same syntax.
quoted_password='' tls=${tls_ca_file:+yes}
conf_host='' conf_port=6379 conf_tls_port='' conf_ca='' conf_ca_dir='' conf_cert='' conf_key='' conf_client_cert='' conf_client_key=''

# read_config FILE: follows includes. The last value of a directive counts.
read_config() {
    while read -r name quoted; do
        value=${quoted#[\"\']} && value=${value%[\"\']}
        case $name in
            include) for file in $value; do read_config "$file"; done ;;
            bind) conf_host=${value%%[\"\'[:space:]]*} && conf_host=${conf_host#-} ;;
            port) conf_port=$value ;;
            requirepass) quoted_password=${value:+$quoted} ;;
            tls-port) conf_tls_port=$value ;;
            # Replicas then announce their TLS ports.
            tls-replication) case $value in [Yy]*) tls=yes ;; esac ;;
            tls-ca-cert-file) conf_ca=$value ;;
            tls-ca-cert-dir) conf_ca_dir=$value ;;
            tls-cert-file) conf_cert=$value ;;
            tls-key-file) conf_key=$value ;;
            tls-client-cert-file) conf_client_cert=$value ;;
            tls-client-key-file) conf_client_key=$value ;;
        esac
    done <<CONFIG
$(sed -nE 's/\r$//; s/^\s*(include|bind|port|requirepass|tls-\S+)\s/\L\1 /Ip' "$1")
CONFIG
}

if [ -z "$config_file" ] && [ -n "${unit?}" ]; then
    case $unit in
        *@*) instance=${unit#*@} && config_file=/etc/redis/redis-${instance%.service}.conf ;;
        *) [ -e /etc/redis.conf ] && config_file=/etc/redis.conf || config_file=/etc/redis/redis.conf ;;
    esac
fi
[ ! -r "$config_file" ] || read_config "$config_file"
[ ! -r "${password_file?}" ] || quoted_password=\"$(first_line "$password_file" 's/[\\"]/\\&/g')\"

[ "$conf_port" != 0 ] || tls=yes
[ -z "$tls" ] || conf_port=${conf_tls_port:-$conf_port}
case $conf_host in "" | "*" | 0.0.0.0) conf_host=127.0.0.1 ;; "::*" | ::) conf_host=::1 ;; esac
: "${host:=$conf_host}" "${port:=$conf_port}" "${tls_ca_file:=$conf_ca}"
: "${tls_cert_file:=${conf_client_cert:-$conf_cert}}" "${tls_key_file:=${conf_client_key:-$conf_key}}"

# redis HOST:PORT COMMANDS: one command per line. They go through standard input, which keeps the password out of `ps`.
redis() {
    commands=$2
    set -- -h "${1%:*}" -p "${1##*:}"
    [ -z "$tls" ] || set -- "$@" --tls ${tls_ca_file:+--cacert "$tls_ca_file"} ${conf_ca_dir:+--cacertdir "$conf_ca_dir"} \
        ${tls_cert_file:+--cert "$tls_cert_file" --key "$tls_key_file"}
    # BOUND: two calls fit into one health check.
    timeout --foreground 4 redis-cli "$@" 2>&1 <<COMMANDS
${quoted_password:+AUTH ${username?} $quoted_password}
$commands
COMMANDS
}
