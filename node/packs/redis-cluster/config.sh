# Reads the server's configuration as the server does: the file with its includes, and then the unit's options.
# shellcheck shell=sh
# shellcheck disable=SC2034 # Each hook uses only some of the values.

# The password stays quoted as in redis.conf, because redis-cli reads the same syntax.
quoted_password='' conf_bind='' conf_port=6379 conf_bus_port='' conf_min_replicas='' conf_no_failover=''
conf_tls='' conf_tls_port='' conf_ca='' conf_ca_dir='' conf_cert='' conf_key='' conf_client_cert='' conf_client_key=''
conf_snapshot=dump.rdb conf_aof=appendonly.aof conf_aof_dir=appendonlydir conf_log='' unreadable_file=''
conf_save=default conf_shutdown='' conf_appends='' conf_cluster='' conf_socket=''
conf_primary='' quoted_primary_user='' quoted_primary_password='' conf_users='' conf_acl_file=''
# CONFIG REWRITE copies an included user into the main file, and the server refuses to start with a user twice.
has_included_user='' keep_setting='CONFIG REWRITE'

# The folder in which the server starts.
case ${unit:+unit:${ROLLCALL_UNIT_DIR:-/}} in
    "") start_dir=$PWD ;;
    unit:/*) start_dir=${ROLLCALL_UNIT_DIR:-/} ;;
    *) start_dir=${HOME:-/} ;;
esac
conf_dir=$start_dir

# resolve PATH: sets $path. Each `dir` changes the server's folder at once, so it also applies to later includes.
resolve() {
    case $1 in "" | /*) path=$1 ;; *) path=${conf_dir%/}/$1 ;; esac
}

# read_directives DEPTH: reads standard input. The last value of a directive counts.
read_directives() {
    while read -r name quoted; do
        value=${quoted#[\"\']} && value=${value%[\"\']}
        case $name in
            include) read_included "$value" "$1" ;;
            dir) resolve "$value" && conf_dir=$path ;;
            dbfilename) conf_snapshot=$value ;;
            appendfilename) conf_aof=$value ;;
            appenddirname) conf_aof_dir=$value ;;
            save) conf_save=$value ;;
            shutdown-on-sigterm) conf_shutdown=$value ;;
            appendonly) case $value in [Yy]*) conf_appends=yes ;; *) conf_appends= ;; esac ;;
            cluster-enabled) case $value in [Yy]*) conf_cluster=yes ;; *) conf_cluster= ;; esac ;;
            replicaof | slaveof) conf_primary=$value ;;
            masteruser | primaryuser) quoted_primary_user=${value:+$quoted} ;;
            masterauth | primaryauth) quoted_primary_password=${value:+$quoted} ;;
            user)
                conf_users=$conf_users${newline?}$quoted
                [ "$1" -le 1 ] || has_included_user=yes keep_setting='add that to its file'
                ;;
            aclfile) conf_acl_file=$value ;;
            unixsocket) conf_socket=$value ;;
            logfile) conf_log=$value ;;
            bind) conf_bind=$value ;;
            port) conf_port=$value ;;
            cluster-port) conf_bus_port=$value ;;
            min-replicas-to-write | min-slaves-to-write) conf_min_replicas=$value ;;
            cluster-replica-no-failover | cluster-slave-no-failover)
                case $value in [Yy]*) conf_no_failover=yes ;; *) conf_no_failover= ;; esac
                ;;
            requirepass) quoted_password=${value:+$quoted} ;;
            tls-port) conf_tls_port=$value ;;
            # Replicas then announce their TLS ports.
            tls-replication) case $value in [Yy]*) conf_tls=yes ;; *) conf_tls= ;; esac ;;
            tls-ca-cert-file) conf_ca=$value ;;
            tls-ca-cert-dir) conf_ca_dir=$value ;;
            tls-cert-file) conf_cert=$value ;;
            tls-key-file) conf_key=$value ;;
            tls-client-cert-file) conf_client_cert=$value ;;
            tls-client-key-file) conf_client_key=$value ;;
        esac
    done <<CONFIG
$(sed -nE 's/\r$//; s/^\s*(include|dir|logfile|bind|port|requirepass|save|replicaof|slaveof|unixsocket|user|aclfile|(db|append|master|primary|shutdown-|cluster-|min-|tls-)\S+)\s/\L\1 /Ip')
CONFIG
}

# read_included PATTERN DEPTH
read_included() {
    # BOUND: a file may include itself.
    [ "$2" -lt 8 ] || return 0
    resolve "$1"
    default_ifs=$IFS IFS=
    for file in $path; do
        IFS=$default_ifs
        if [ -r "$file" ]; then
            read_directives $(($2 + 1)) <"$file"
        else
            # A pattern may match nothing.
            case $file in *[*?[]*) ;; *) unreadable_file=$file ;; esac
        fi
    done
    IFS=$default_ifs
}

read_text() {
    [ -z "$1" ] || read_directives 0 <<TEXT
$1
TEXT
}

# Prints the unit's options as lines of redis.conf. It leaves out variables, because only systemd knows their values.
print_unit_options() {
    printf '%s' "${unit_arguments?}" | awk '
        function flush() {
            if (line == "save") line = "save \"\""
            if (line ~ / / && !is_unknown) print line
        }
        /^--/ { flush(); line = substr($0, 3); is_unknown = /\$\{/; next }
        line == "" || /^\$[A-Za-z_][A-Za-z0-9_]*$/ { next }
        /\$\{/ { is_unknown = 1 }
        { gsub(/\$\$/, "$"); gsub(/[\\"]/, "\\\\&"); line = line " \"" $0 "\"" }
        END { flush() }'
}

# Sets $path to the file that the unit's name suggests. The hooks trust no answer until its process is the unit's.
guess_config_file() {
    unit_name=$(real_unit_name) && unit_name=${unit_name%.service}
    instance=${unit_name##*[@_-]} folder=/etc/${flavor?}
    for path in "$folder/$flavor-$instance.conf" "$folder/$instance.conf" "$folder/$unit_name.conf"; do
        [ "$instance" = server ] || [ ! -e "$path" ] || return 0
    done
    path=/etc/$flavor.conf
    [ -e "$path" ] || path=$folder/$flavor.conf
}

report_redis_log() {
    resolve "$conf_log"
    report_log_file "$path"
}

# print_quoted TEXT: prints it as one argument for redis.conf or redis-cli.
print_quoted() {
    case $1 in
        *[\\\"${newline?}]*) set -- "$(printf %s "$1" | LC_ALL=C sed -z 's/[\\"]/\\&/g; s/\n/\\n/g')" ;;
    esac
    printf '"%s"' "$1"
}

# print_directive NAME VALUE
print_directive() {
    printf '%s ' "$1" && print_quoted "$2" && echo
}

# Prints the configuration with the driver `supervise`, unless the server has its own file.
render_config() {
    cat "$ROLLCALL_PKG_PATH/redis.conf"
    echo && print_directive bind "${host:-127.0.0.1}"
    [ ! -d "${data?}/db" ] || print_directive dir "$data/db"
    if [ -n "${tls_ca_file?}" ]; then
        printf 'port 0\ntls-port %s\ntls-cluster yes\ntls-replication yes\n' "${port:-6379}"
        print_directive tls-ca-cert-file "$tls_ca_file"
        print_directive tls-cert-file "${tls_cert_file?}"
        print_directive tls-key-file "${tls_key_file?}"
    else
        printf 'port %s\n' "${port:-6379}"
    fi
    [ -z "$file_password" ] || printf '%s %s\n' requirepass "$file_password" masterauth "$file_password"
    printf '%s\n' "${options?}"
}

file_password=
[ ! -r "${password_file?}" ] || file_password=$(print_quoted "$(first_line <"$password_file")")

# The file that the next start reads, as far as the unit or the settings tell. A unit may also have options alone.
start_file=${config_file?} unit_options='' has_options_only=''
if [ -n "${unit_program?}" ]; then
    case ${unit_arguments%%"${newline?}"*} in
        "" | -*) start_file='' has_options_only=yes ;;
        *\$*) ;;
        *) resolve "${unit_arguments%%"$newline"*}" && start_file=$path ;;
    esac
    case $unit_arguments in *--*) unit_options=$(print_unit_options) ;; esac
fi

rendered=
if [ -n "${config_file:-$start_file}$has_options_only" ]; then
    read_included "${config_file:-$start_file}" 0
    read_text "$unit_options"
elif [ -n "$unit" ]; then
    guess_config_file
    read_included "$path" 0
    read_text "$unit_options"
else
    rendered=$(render_config)
    read_text "$rendered"
fi
