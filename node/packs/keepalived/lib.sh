# Shared code of the keepalived hooks.
# shellcheck shell=sh
# shellcheck disable=SC2016 # awk expands these.

. "$ROLLCALL_PKG_PATH/common/pack.sh"
. "$ROLLCALL_PKG_PATH/proxy.sh"
. "$ROLLCALL_PKG_PATH/daemon.sh"
. "$ROLLCALL_PKG_PATH/units.sh"
. "$ROLLCALL_PKG_PATH/targets.sh"
. "$ROLLCALL_PKG_PATH/failure.sh"

# option_value LETTER NAME: from the running keepalived's arguments.
option_value() {
    tr '\0' '\n' <"/proc/${ROLLCALL_PID:-self}/cmdline" | sed -nE "/^(-$1|--$2)\$/{n;p;q}; s/^(-$1|--$2=)//p"
}

# While keepalived is stopped, `drain` has noted its file.
config=$(option_value f use-file)
[ -n "${ROLLCALL_PID:-}" ] || [ ! -s "$data/config-path" ] || read -r config <"$data/config-path"
: "${config:=/etc/keepalived/keepalived.conf}"

# Sets $state to the lines of state.awk, or else $problem.
read_state() {
    problem="$unit does not run"
    [ -n "${ROLLCALL_PID:-}" ] || return
    problem="keepalived has not written the state of any VRRP instance within $query_seconds s"
    read_dump "$ROLLCALL_PID" "$config" "$query_seconds" && state=$(print_line "$dump" | awk -f "$ROLLCALL_PKG_PATH/state.awk") &&
        [ -n "$(instances 1)" ]
}

# column KIND CONDITION NUMBER: prints that word of each matching line of the state, on one line.
column() { print_line "$state" | awk "\$1 == \"$1\" && ($2) { printf \"%s%s\", space, \$$3; space = \" \" }"; }

instances() { column instance "$1" 2; }
held_instances() { instances '$3 == "MASTER"'; }
held_addresses() { column address '$3 == "MASTER"' 4; }
faulty_instances() { instances '$3 != "MASTER" && $3 != "BACKUP"'; }
failing_trackers() { column tracker '$3 == "BAD"' 2; }
holds_all() { [ -z "$(instances '$3 != "MASTER"')" ]; }

# local_prefix ADDRESS: prints it with its length, if an interface of this machine has it.
local_prefix() { in_network ip -o address show to "$1" | awk '{ print $4; exit }'; }
in_network() { nsenter --net --target "$ROLLCALL_PID" "$@"; }

# within SECONDS COMMAND…: repeats the command until it succeeds.
within() {
    read_uptime
    deadline=$((now + $1))
    shift
    until "$@"; do
        read_uptime
        [ "$now" -le $deadline ] || return 1
        sleep 0.3
    done
}

fatal_findings='Non-existent interface|Unable to (find|read) configuration file|requires either an interface|unknown interface .* specified for'

# keepalived's test also fails for what it only warns of, such as a long password. So only its serious findings count.
validate() {
    config_id=$(option_value i config-id)
    findings=$(keepalived --config-test --use-file "$config" ${config_id:+--config-id "$config_id"} 2>&1)
    code=$?
    # Before 2.2, each of the test's exit codes was one lower.
    [ "$code" = 0 ] || ! keepalived --version 2>&1 | grep -q '^Keepalived v2\.[01]\.' || code=$((code + 1))
    case $code in
        0) ;;
        # The exit code of a warning hides that of a fatal error.
        5 | 6) ! print_line "$findings" | grep -E -e "Unknown keyword|Unexpected '|[Mm]issing .*[{}]" -e "$fatal_findings" ;;
        *) print_line "$findings" && false ;;
    esac
}

# check_config WHEN
check_config() {
    capture validate || is_accepted invalid-config ||
        fail "$1, the configuration is invalid: $(print_line "$output" | head -n 3); repair it, or set accept = \"invalid-config\""
}
