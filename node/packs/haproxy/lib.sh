# Shared code of the HAProxy hooks.
# shellcheck shell=sh

. "$ROLLCALL_PKG_PATH/common/pack.sh"
. "$ROLLCALL_PKG_PATH/checks.sh"
. "$ROLLCALL_PKG_PATH/proxy.sh"

# Uses the files and the variables of the running master, because the unit names them only through variables.
validate() {
    set --
    for file in $(tr '\0' '\n' <"/proc/${ROLLCALL_PID:-self}/cmdline" | sed -n '/^-f$/{n;p}'); do
        set -- "$@" -f "$file"
    done
    [ $# != 0 ] || set -- -f /etc/haproxy/haproxy.cfg
    while IFS= read -r variable; do
        case $variable in HAPROXY_* | NOTIFY_SOCKET=* | "") ;; *=*) export "${variable?}" ;; esac
    done <<VARIABLES
$(grep -zE '^\w+=' "/proc/${ROLLCALL_PID:-self}/environ" | tr '\n\0' ' \n')
VARIABLES
    haproxy -c "$@" 2>&1
}
