# Shared code of the HAProxy hooks.
# shellcheck shell=sh

. "$ROLLCALL_PKG_PATH/common/pack.sh"
. "$ROLLCALL_PKG_PATH/checks.sh"
. "$ROLLCALL_PKG_PATH/proxy.sh"
. "$ROLLCALL_PKG_PATH/sites.sh"

# Prints the variables of the running master, which a reload keeps. Before a new start, those of the unit replace them.
print_variables() {
    [ -r "/proc/${ROLLCALL_PID:-none}/environ" ] || { print_unit_variables; return; }
    grep -zE '^\w+=' "/proc/$ROLLCALL_PID/environ" | tr '\n\0' ' \n'
    case ${hook_name?}:${ROLLCALL_REASON:-} in preflight:restart | preflight:reboot) print_unit_variables ;; esac
}

# Call it in a subshell.
export_variables() {
    while IFS= read -r variable; do
        case $variable in
            # With these, a check would take itself for a master that reloads.
            HAPROXY_MWORKER* | HAPROXY_PROCESSES=* | HAPROXY_STARTUP* | HAPROXY_LOAD_SUCCESS=* | NOTIFY_SOCKET=*) ;;
            *=*) export "${variable?}" ;;
        esac
    done <<VARIABLES
$(print_variables)
VARIABLES
}

# The files and folders of the running master, because the unit names them only through variables.
config_paths() { tr '\0' '\n' <"/proc/${ROLLCALL_PID:-self}/cmdline" | sed -n '/^-f$/{n;p}' | grep . || echo /etc/haproxy/haproxy.cfg; }

# read_config ARGUMENT…: passes the whole configuration to awk.
read_config() (
    export_variables
    for path in $(config_paths); do
        if [ -d "$path" ]; then awk 1 "$path"/*.cfg; else awk 1 "$path"; fi
    done 2>/dev/null | awk "$@"
)

print_routes() { read_config -f "$ROLLCALL_PKG_PATH/config.awk" -f "$ROLLCALL_PKG_PATH/routes.awk"; }

validate() {
    set --
    for path in $(config_paths); do
        set -- "$@" -f "$path"
    done
    export_variables
    haproxy -c "$@" 2>&1
}
