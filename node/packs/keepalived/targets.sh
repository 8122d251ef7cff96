# Asks what the floating addresses serve. A target is tcp://ADDRESS:PORT, or a word of the fact `sites`.
# shellcheck shell=sh
# shellcheck disable=SC2016 # The inner shells expand these.

# proxy_option PID LETTER DEFAULT: nginx joins its arguments with spaces.
proxy_option() { tr '\0 ' '[\n*]' 2>/dev/null <"/proc/$1/cmdline" | sed -n "/^-$2\$/{n;p}" | grep . || echo "$3"; }

# print_routes UNIT: as the packs for nginx and HAProxy do.
print_routes() {
    master=$(systemctl show --property=MainPID --value "$1")
    case $1 in
        nginx.service) CONFIG_FILE=$(proxy_option "$master" c /etc/nginx/nginx.conf) LC_ALL=C awk -f "$ROLLCALL_PKG_PATH/nginx-routes.awk" ;;
        haproxy.service) {
            unit=$1 print_unit_variables
            printf '%s\n' awk -f "$ROLLCALL_PKG_PATH/haproxy-config.awk" -f "$ROLLCALL_PKG_PATH/haproxy-routes.awk"
            for path in $(proxy_option "$master" f /etc/haproxy/haproxy.cfg); do
                if [ -d "$path" ]; then find "$path/" -maxdepth 1 -name '*.cfg' | LC_ALL=C sort; else print_line "$path"; fi
            done
        } | xargs -d '\n' env ;;
    esac
}

# A proxy that keepalived starts has no group whose check could name its sites.
report_sites() {
    for candidate in ${started?}; do
        ! systemctl --quiet is-active "$candidate" || print_routes "$candidate"
    done | awk -f "$ROLLCALL_PKG_PATH/sites.awk"
}

# Prints the sites of the needed proxies at the held addresses. BOUND: the first 20.
print_served_sites() {
    for candidate in $started $(needed_units); do print_routes "$candidate"; done | at_held_addresses 3 |
        awk -f "$ROLLCALL_PKG_PATH/sites.awk" | sed 's/^status sites=//' | tr ' ' '\n' | sed -n 1,20p
}

# Prints a target for each held address at which a needed unit listens. BOUND: the first 20.
print_served_ports() {
    for candidate in $started $(needed_units); do
        owners=$(grep -lsF "/$candidate" /proc/[0-9]*/cgroup | sed 's|/proc/|pid=|; s|/cgroup|,|')
        [ -z "$owners" ] || ss -Hltnp | grep -F "$owners"
    done | at_held_addresses 4 | awk '{ print "tcp://" $4 }' | sort -u | head -n 20
}

# at_held_addresses FIELD: prints each line once for each held address that the listener in that field covers.
at_held_addresses() {
    awk -v field="$1" -v held="$(held_addresses)" '{
        host = port = $field
        sub(/.*:/, "", port)
        gsub(/:[0-9]+$|\[|\]/, "", host)
        for (count = split(held, addresses); count > 0; count--) {
            address = addresses[count]
            $field = (address ~ /:/ ? "[" address "]" : address) ":" port
            if (address !~ /^fe80:/ && (host == address || host == "*" || host == (address ~ /:/ ? "::" : "0.0.0.0"))) print
        }
    }'
}

# ask TARGET SECONDS: prints `good`, `bad` and what has happened, or nothing. A firewall may admit only the clients.
ask() {
    endpoint=${1##*[/@]}
    name=${1#*://} && name=${name%@*}
    socket=/dev/tcp/$(print_line "${endpoint%:*}" | tr -d '[]')/${endpoint##*:}
    if ! reply=$(LC_ALL=C timeout $(($2 < 3 ? $2 : 3)) bash -c ': <>"$0"' "$socket" 2>&1); then
        case $reply in *'Connection refused'*) echo "bad refused connections to $endpoint" ;; esac
        return
    fi
    case $1 in
        tcp:*) echo good && return ;;
        http:*) set -- "$2" bash -c 'exec 3<>"$0" && cat >&3 && head -n 1 <&3' "$socket" ;;
        *@*) set -- "$2" openssl s_client -quiet -connect "$endpoint" -servername "$name" ;;
        *) set -- "$2" openssl s_client -quiet -connect "$endpoint" ;;
    esac
    reply=$(printf 'GET / HTTP/1.1\r\nHost: %s\r\nUser-Agent: rollcall\r\nConnection: close\r\n\r\n' "$name" | timeout "$@" 2>/dev/null |
        sed -nE 's|^HTTP/[0-9.]+ ([0-9]{3}).*|\1|p; q')
    case $reply in [1-4]??) echo good ;; *) echo "bad answered ${reply:-nothing} for $name" ;; esac
}

# ask_all SECONDS TARGET…: asks them side by side, and prints each before its result. Ports come first.
ask_all() {
    seconds=$1 && shift
    for target; do print_line "$target $(ask "$target" "$seconds")" & done | sort -r
}

# Leaves the bad ones in $targets, and sets $target and $fault for the first. BOUND: the agent gives a site as long.
all_serve() {
    faults=$(with_words "$targets" ask_all 15 | grep '^[^ ]* bad ') || return 0
    targets=$(print_line "$faults" | cut -d ' ' -f 1)
    target=${faults%% *}
    # shellcheck disable=SC2034 # The hooks read it.
    fault=$(print_line "$faults" | sed 's/^[^ ]* bad //; q')
    return 1
}
