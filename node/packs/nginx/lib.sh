# Shared code of the nginx hooks.
# shellcheck shell=sh

. "$ROLLCALL_PKG_PATH/common/pack.sh"
. "$ROLLCALL_PKG_PATH/checks.sh"
. "$ROLLCALL_PKG_PATH/proxy.sh"

# Uses the program of the unit's command, with its options -c, -g and -p.
validate() {
    set --
    while IFS= read -r word; do
        set -- "$@" "$word"
    done <<COMMAND
${ROLLCALL_UNIT_COMMAND:-nginx}
COMMAND
    "$@" -t -q 2>&1
}

is_master() { grep -qs '^nginx: master' "/proc/$1/cmdline"; }

# nginx ignores the signal for a new master while the one before this still finishes its requests.
has_earlier_master() { is_master "$(sed 's/.*) . //; s/ .*//' "/proc/$ROLLCALL_PID/stat")"; }
