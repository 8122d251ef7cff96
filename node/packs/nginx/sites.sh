# What a proxy serves, and what it needs for that. The pack's `print_routes` reads the configuration, and prints these lines:
#
#   site SCHEME HOST:PORT NAME [APPLICATION]   an HTTP listener. HOST may be *, and NAME may be -. Equal APPLICATIONs fail together.
#   name NAME                                  a name of a site
#   backend ADDRESS                            where requests go: HOST:PORT, or the path of a socket
# shellcheck shell=sh

report_sites() { print_routes | awk -f "$ROLLCALL_PKG_PATH/sites.awk"; }

own_name() { uname -n | sed 's/\..*//' | tr '[:upper:]' '[:lower:]'; }

# Reads routes, and prints the names that say which proxies belong together.
# A site may be named after its machine, as web-1.example.com is. But a machine with a plain word as its name, such as
# `staging`, may be named after its site, so only its full name is left out.
print_links() {
    awk -v own="$(own_name)" -v full="$(RES_OPTIONS='timeout:1 attempts:1' hostname -f 2>/dev/null || uname -n)" '$1 == "name" {
        name = tolower($2)
        sub(/\.$/, "", name)
        if (name == own || name == tolower(full) || (own ~ /[-0-9]/ && index("." name ".", "." own "."))) next
        if (name !~ /^([0-9.]+|_+|default|default_server|localhost\..*|(.*\.)?localhost)$/) print name
    }' | LC_ALL=C sort -u | sed -n 1,2000p
}

# Reads routes, and prints the port or the real path of each backend on this machine. It asks no name server.
print_local_backends() {
    awk -v own="$(own_name)" -v addresses="localhost ::1 0.0.0.0 $(hostname -I 2>/dev/null)" '
        function is_local(host) { return host ~ /^127\./ || index(" " addresses " ", " " host " ") || index(host ".", own ".") == 1 }
        BEGIN { while ((getline <"/etc/hosts") > 0) { sub(/#.*/, ""); $1 = $1; if (NF && is_local($1)) addresses = addresses " " $0 } }
        $1 == "backend" && $2 ~ /^\// { print $2 }
        $1 == "backend" && match($2, /:[0-9]+$/) {
            host = tolower(substr($2, 1, RSTART - 1))
            gsub(/\[|\]/, "", host)
            if (is_local(host)) print substr($2, RSTART + 1)
        }' | sort -u | with_real_paths
}

# Resolves the links in the first word of each line, if that is a path.
with_real_paths() {
    while read -r place rest; do
        case $place in /*) place=$(readlink -m "$place") ;; esac
        print_line "$place $rest"
    done
}

# Prints the port or the path of each listener, with its socket or with the service that systemd starts for it.
print_listeners() {
    awk '$4 == "00010000" && $8 ~ /^\// { print $8, "socket:[" $7 "]" }' /proc/net/unix
    for table in /proc/net/tcp /proc/net/tcp6; do
        # The kernel lists all listeners before the connections, which may be many.
        awk 'NR > 1 { if ($4 != "0A") exit; sub(/.*:/, "", $2); print "0x" $2, $10 }' "$table" 2>/dev/null
    done | xargs -r printf '%d socket:[%s]\n'
    systemctl list-sockets --full --no-legend | awk '$3 ~ /[^@]\.service$/ && $3 !~ /@[0-9]+-/ { sub(/.*:/, "", $1); print $1, $3 }'
}

# Reads routes, and prints the other services of this machine that get requests.
print_needs() {
    backends=$(print_local_backends | tr '\n' ' ')
    [ -n "$backends" ] || return 0
    owners=$(print_listeners | with_real_paths | awk -v backends=" $backends" 'index(backends, " " $1 " ") { print $2 }')
    [ -n "$owners" ] || return 0
    {
        print_line "$owners"
        timeout 10 find /proc/[0-9]*/fd -lname 'socket:*' -printf '%h %l\n' | grep -F "$owners" | sed 's|/fd .*|/cgroup|' |
            xargs -r cat | sed -nE '\|/user\.slice/|d; s#^(0:|[0-9]+:name=systemd):.*\.slice/([^/]+\.service).*#\2#p'
    } 2>/dev/null | grep '\.service$' | grep -vxF "${unit?}" | sort -u
}

# Ends `detect`.
detect_proxy() {
    routes=$(print_routes)
    print_line "status links=$(print_line "$routes" | print_links | paste -sd ' ')"
    print_line "status needs=$(print_line "$routes" | print_needs | paste -sd ' ')"
    detected ""
}
