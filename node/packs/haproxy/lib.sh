# Shared code of the HAProxy hooks.
# shellcheck shell=sh

. "$ROLLCALL_PKG_PATH/common/pack.sh"
. "$ROLLCALL_PKG_PATH/checks.sh"
. "$ROLLCALL_PKG_PATH/proxy.sh"

# Prints the variables of the running master. Without one, they are the plain assignments of the unit and its files.
print_variables() {
    if [ -r "/proc/${ROLLCALL_PID:-none}/environ" ]; then
        grep -zE '^\w+=' "/proc/$ROLLCALL_PID/environ" | tr '\n\0' ' \n'
    else
        systemctl show --property=Environment --value "$unit" | xargs -r printf '%s\n'
        systemctl show --property=EnvironmentFiles --value "$unit" | while read -r entry; do
            sed -nE "s/\r\$//; s/^\s*(\w+)=([\"']?)(.*)\2\s*\$/\1=\3/p" "${entry% (*}" 2>/dev/null
        done
    fi
}

# Uses the files and the variables of the running master, because the unit names them only through variables.
validate() {
    set --
    for file in $(tr '\0' '\n' <"/proc/${ROLLCALL_PID:-self}/cmdline" | sed -n '/^-f$/{n;p}'); do
        set -- "$@" -f "$file"
    done
    [ $# != 0 ] || set -- -f /etc/haproxy/haproxy.cfg
    while IFS= read -r variable; do
        case $variable in
            # With these, the check would take itself for a master that reloads.
            HAPROXY_MWORKER* | HAPROXY_PROCESSES=* | HAPROXY_STARTUP* | HAPROXY_LOAD_SUCCESS=* | NOTIFY_SOCKET=*) ;;
            *=*) export "${variable?}" ;;
        esac
    done <<VARIABLES
$(print_variables)
VARIABLES
    haproxy -c "$@" 2>&1
}
