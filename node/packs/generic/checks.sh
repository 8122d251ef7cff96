# The checks by URL and by port. Each sets $problem if it fails. A minimal Debian has no curl, but it has bash.
# shellcheck shell=sh
# shellcheck disable=SC2016 # bash expands these.

CHECK_SECONDS=${query_seconds?}

case ${check_url?} in
    *://*) scheme=$(print_line "${check_url%%://*}" | tr '[:upper:]' '[:lower:]') ;;
    *) scheme=http ;;
esac
location=${check_url#*://} && location=${location%%#*}
authority=${location%%[/?]*}
resource=${location#"$authority"} && resource=/${resource#/}
# Without the password.
shown_url=$scheme://${authority##*@}$resource

has_program() { command -v "$1" >/dev/null; }

# Fails if this machine can't run the release's checks.
can_check() {
    if [ -n "${check_port?}" ] && ! has_program bash; then
        problem="check_port needs bash: install it"
    elif [ -z "$check_url" ]; then
        return 0
    elif [ "$scheme" != http ] && [ "$scheme" != https ]; then
        problem="check_url must start with http:// or https://"
    elif has_program curl || { has_program bash && [ "$shown_url" = "http://$authority$resource" ]; }; then
        return 0
    else
        problem="the check of $shown_url needs curl: install it"
    fi
    return 1
}

# connect HOST PORT [SCRIPT ARGUMENT…]: the script has the connection as descriptor 3. Sets $reply to its output or error.
connect() {
    connect_host=${1#\[} connect_port=$2 script=${3:-}
    shift $(($# < 3 ? 2 : 3))
    reply=$(timeout "$CHECK_SECONDS" bash -c 'exec 3<>"/dev/tcp/$1/$2" || exit; shift 2; '"$script" \
        bash "${connect_host%]}" "$connect_port" "$@" 2>&1) && return
    [ $? != 124 ] || reply="no answer within $CHECK_SECONDS s"
    reply=$(print_line "${reply:-the server closed the connection}" | sed 's/.*: //; q')
    return 1
}

# A service may listen on one address only.
port_is_open() {
    host=localhost
    for address in $(print_line "${ROLLCALL_LISTEN:-}" | tr -d '[]'); do
        [ "${address##*:}" != "$check_port" ] || { host=${address%:*} && break; }
    done
    case $host in 0.0.0.0) host=127.0.0.1 ;; ::) host=localhost ;; esac
    host=${check_host:-$host}
    connect "$host" "$check_port" && return
    problem="port $check_port of $host: $reply"
    return 1
}

url_answers() {
    if request_status; then
        case $reply in [23][0-9][0-9]) return 0 ;; esac
        reply="status $reply"
    fi
    # shellcheck disable=SC2034 # The hooks read it.
    problem="$shown_url: $reply"
    return 1
}

# Sets $reply to the status code or to the error. It uses no proxy and follows no redirect, which could lead to another node.
request_status() {
    if has_program curl; then
        # The URL may hold a password, which others could read in the arguments.
        reply=$(printf 'url = "%s"\n' "$scheme://$authority$resource" | curl --disable --config - --silent --show-error \
            --globoff --noproxy '*' --max-time "$CHECK_SECONDS" --output /dev/null --write-out '%{http_code}' 2>&1) && return
        reply=$(print_line "$reply" | sed 's/^curl: ([0-9]*) //; q')
        return 1
    fi
    case $authority in *:*[0-9]) set -- "${authority%:*}" "${authority##*:}" ;; *) set -- "$authority" 80 ;; esac
    connect "$1" "$2" 'printf "GET %s HTTP/1.1\r\nHost: %s\r\nUser-Agent: rollcall\r\nConnection: close\r\n\r\n" "$1" "$2" >&3
        read -r -n 200 line <&3 || exit
        [[ $line =~ ^HTTP/[0-9.]+\ ([0-9]{3}) ]] || { echo "the answer is not HTTP" && exit 1; }
        echo "${BASH_REMATCH[1]}"' "$resource" "$authority"
}
