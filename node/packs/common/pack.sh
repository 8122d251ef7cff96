# The start of every hook of every pack: the settings, exit helpers, and what to do when the server does not answer.
#
# `preflight` and `install` run as root. There they only ask about packages and about the unit. Whatever
# uses a path or an address from the configuration, or a file or program of the service, belongs in a pack's inspect.sh.
# shellcheck shell=sh

set -u

data=$ROLLCALL_DATA_DIR
# Empty with the driver `supervise`.
unit=${ROLLCALL_UNIT:-}

# shellcheck disable=SC1091 # Each pack has its own, which is found when a hook is checked.
. "$ROLLCALL_PKG_PATH/settings.sh"

case ${bin_dir:=} in
    "" | /*) ;;
    *) bin_dir=$ROLLCALL_PKG_PATH/$bin_dir ;;
esac
hook_name=${0##*/}
case $hook_name in
    # The service's user may own bin_dir, so root takes no program from there.
    preflight | install) ;;
    *) PATH=${bin_dir:+$bin_dir:}$PATH ;;
esac
[ "$hook_name" != inspect.sh ] || hook_name=preflight

# BOUND: the seconds for one question to the server. Two fit into a health check.
# shellcheck disable=SC2034 # The packs use it.
case $hook_name:${ROLLCALL_TIME_LIMIT:-} in
    health-check:[1-9][0-9]*) query_seconds=$((ROLLCALL_TIME_LIMIT * 2 / 5)) ;;
    *) query_seconds=4 ;;
esac

# with_words TEXT COMMAND…: runs the command with each word of the text as one more argument. Expands no wildcards.
with_words() {
    set -f
    # shellcheck disable=SC2086 # Splits on purpose, because sh has no arrays.
    set -- "$@" $1
    set +f
    shift
    "$@"
}

print_line() { printf '%s\n' "$*"; }

# capture COMMAND…: runs it without input, and sets $output. Unlike `$(…)`, it ends when the command exits, although a
# background process may keep the output open.
capture() {
    output=$({ ("$@") </dev/null; printf '\nrollcall-exit %s\n' $?; } | LC_ALL=C sed '/^rollcall-exit [0-9]*$/q')
    set -- "${output##*rollcall-exit }"
    output=$(print_line "${output%rollcall-exit *}")
    return "$1"
}

# finish CODE MESSAGE: ends the hook. Rollcall shows the last line, so the message is one line.
finish() {
    with_words "$2" print_line
    exit "$1"
}

fail() { finish 1 "$1"; }
not_yet() { finish 75 "$1"; }
warning() { record_healthy; finish 1 "$1"; }
healthy() { record_healthy; finish 0 "$1"; }
critical() { finish 2 "$1"; }
unknown() { finish 3 "$1"; }

# report_log_file PATH: names the server's own log, for `rollcall logs` and for a failed step. It may have none.
report_log_file() {
    case $1 in /dev/* | /proc/*) set -- "" ;; esac
    print_line "status log_file=$1"
}

# report_progress TEXT: for a check that fails. No deadline passes while the text changes, so it must measure work done.
report_progress() { print_line "status progress=$1"; }

# report_outage TEXT: completes "while it is down, the clients of the group …" in every plan.
report_outage() { print_line "status outage=$1"; }

# A `detect` ends with one of these, or with `unknown` if it can't tell. The text is the same on all members of a cluster.
detected() { print_line "status cluster=${1:-}" && exit 0; }
other_service() { exit 1; }

# For a pack whose health check names the whole cluster as its replica set.
detect_by_health_check() {
    capture "$ROLLCALL_PKG_PATH/hooks/health-check"
    set -- "$(print_line "$output" | sed -n 's/^status sets=//p')"
    [ -n "$1" ] || unknown "$(print_line "$output" | tail -n 1)"
    detected "$1"
}

# Hooks remember facts as files in the data folder. A full disk must not end the hook, as it would with `: >FILE`.
remember() { true >"$data/$1"; }
forget() { [ ! -e "$data/$1" ] || rm -f "$data/$1"; }

read_uptime() { IFS=. read -r now _ </proc/uptime; }

# The member's own turn lasts from its `drain`, or its start in a step, until its `undrain`. The file keeps the name
# that older packs know, because a step may begin with one release and end with another.
record_turn_start() { remember verifying; }
record_turn_end() { forget verifying; }
# Only the agent knows of a turn that skips `drain`. Agents of version 0.3 do not tell.
is_in_turn() { [ -e "$data/verifying" ] || [ "${ROLLCALL_IN_TURN:-}" = 1 ]; }

record_start() {
    remember never-healthy
    if [ -n "${ROLLCALL_ROLLOUT:-}" ]; then record_turn_start; fi
}
record_healthy() { forget never-healthy; forget disconnected-at; }

# is_recent FILE: whether less than reconnect_seconds have passed since the first call. `forget FILE` starts anew.
is_recent() {
    read_uptime
    [ -s "$data/$1" ] || echo "$now" >"$data/$1"
    read -r since <"$data/$1" && [ "$since" -le "$now" ] && [ $((now - since)) -lt "${reconnect_seconds?}" ]
}

# allow_reconnect MESSAGE: ends a health check as healthy if the member still has time to reconnect. Members lose their
# primary for a moment during its step, and one bad check of an updated member would pause the rollout. A member gets
# no such time in its own turn, where it would outlast the soak, or before it has been healthy.
allow_reconnect() {
    if [ ! -e "$data/never-healthy" ] && is_recent disconnected-at && ! is_in_turn; then
        finish 0 "$1; it has $reconnect_seconds s to reconnect"
    fi
}

disconnected() { allow_reconnect "$1"; critical "$1"; }

# A health check calls this if `drain` needs no successor or has one.
record_can_drain() {
    forget no-successor-at
    [ -e "$data/could-drain" ] || remember could-drain
}

# report_no_successor WHY: tells the cluster that `drain` could only wait. A successor that is missing only since a moment
# may be restarting in its own step, and the report would hold up this member until its next health check.
report_no_successor() {
    if [ ! -e "$data/could-drain" ] || ! is_recent no-successor-at; then echo "status cannot_drain=$1"; fi
}

# state_unknown MESSAGE: ends a hook before the stop. The server may be a primary, so the step waits. The exception is
# the rollback of a release that never worked, whose own settings may be the cause.
state_unknown() {
    if [ "${ROLLCALL_REASON:-}" = rollback ] && [ -e "$data/never-healthy" ]; then
        finish 0 "$1; rolling back, because this release was never healthy"
    fi
    not_yet "$1"
}

# not_listening ADDRESS: ends a hook before the stop. The server is down, unless the hook has the wrong address.
not_listening() {
    if service_runs; then
        state_unknown "${unit:-the service} runs, but nothing listens on $1: check the pack's settings"
    fi
    finish 0 "nothing listens on $1: the server is down"
}

require_programs() {
    [ -z "$bin_dir" ] || [ -d "$bin_dir" ] || fail "bin_dir is $bin_dir, which is not a folder"
    for program; do
        command -v "$program" >/dev/null || fail "$program is missing: install it, or set bin_dir"
    done
}

# require_numbers SETTING…: for those that go into arithmetic or a configuration file. Agents of version 0.2 check no types.
require_numbers() {
    for setting; do
        eval "value=\$$setting"
        case $value in *[!0-9]*) unknown "$setting must be a whole number" ;; esac
    done
}

# require_paths SETTING…: for those that become arguments, where a leading dash would make an option.
require_paths() {
    for setting; do
        eval "value=\$$setting"
        case $value in [!/]*) unknown "$setting must be an absolute path" ;; esac
    done
}

# require_files SETTING…: each is empty or names a readable file.
require_files() {
    for setting; do
        eval "value=\$$setting"
        [ -z "$value" ] || [ -r "$value" ] || fail "$setting is $value, which user $(id -un) can't read"
    done
}

# Prints the first line of its input, without a byte order mark or carriage return.
first_line() {
    LC_ALL=C sed 's/^\xef\xbb\xbf//; s/\r$//; q'
}

# series VERSION: prints MAJOR * 1000 + MINOR for a version such as 7.0.15 or 5:7.0.15-1.
series() {
    printf '%s\n' "${1#*:}" | awk -F '[^0-9]+' '{ print $1 * 1000 + $2 }'
}

. "$ROLLCALL_PKG_PATH/common/process.sh"
. "$ROLLCALL_PKG_PATH/common/risks.sh"
. "$ROLLCALL_PKG_PATH/common/version.sh"

# A release may add its own code to all hooks.
# shellcheck source=/dev/null
[ ! -f "$ROLLCALL_PKG_PATH/local.sh" ] || . "$ROLLCALL_PKG_PATH/local.sh"
