# shellcheck shell=sh
# Shared code of the sample service's hooks. The hooks are slow on purpose, so that tests can kill them midway.
set -u
# shellcheck source=scripts/demo.d/witness/witness.sh
. "$ROLLCALL_PKG_PATH/witness.sh"
state=${ROLLCALL_CONFIG_STATE:?}
up=$state/${ROLLCALL_CONFIG_UP:-up}
# A folder that all nodes share, if the test has one.
site=${ROLLCALL_CONFIG_SITE:-}

# recorded HOOK: like `witnessed`, but the hook succeeds only if the witness has its end.
recorded() {
    witnessed "$1"
    trap 'tell_witness end "$hook" $$ $? || exit 1' EXIT
}

# exit_as_planned HOOK: takes the next exit code that the test has planned for this hook, if there is one.
exit_as_planned() {
    plan=$site/$ROLLCALL_GROUP.$1
    [ -n "$site" ] && [ -f "$plan" ] && read -r code later <"$plan" && [ -n "$code" ] || return 0
    echo "$later" >"$plan"
    echo "injected exit code $code"
    exit "$code"
}

# acts HOOK: reports to the witness, then misbehaves if the hook nemesis asks for it.
acts() {
    recorded "$1"
    exit_as_planned "$1"
    [ -f "$state/mood" ] || return 0
    read -r mood <"$state/mood" || return 0
    echo "$1" >>"$state/mood.seen"
    case $mood in
        hang) sleep 600 ;;
        fork) for _ in 1 2 3 4 5 6 7 8 9 10; do sleep 600 & done ;;
        fill) dd if=/dev/zero of="$state/filler" bs=64k count=16 2>/dev/null ;;
    esac
}

# check_health: exits with 2 unless this release is up.
check_health() {
    if [ -f "$state/mood" ] && read -r mood <"$state/mood" && [ "$mood" = sick ]; then
        echo health-check >>"$state/mood.seen"
        echo "injected failure"
        exit 2
    fi
    [ -f "$up" ] || {
        echo "not up yet"
        exit 2
    }
    read -r pid running <"$up"
    if ! kill -0 "$pid" 2>/dev/null; then
        echo "its process is gone"
        exit 2
    fi
    [ "$running" = "$ident" ] || {
        echo "$running still runs"
        exit 2
    }
}

# check_neighbours: warns or fails while another node is down.
check_neighbours() {
    [ -n "${ROLLCALL_CONFIG_EXIT_WITHOUT_NEIGHBOUR:-}" ] || return 0
    for marker in "$site"/*.down; do
        { [ -e "$marker" ] && [ "$marker" != "$site/$ROLLCALL_NODE.down" ]; } || continue
        echo "a neighbour is down"
        exit "$ROLLCALL_CONFIG_EXIT_WITHOUT_NEIGHBOUR"
    done
}

# check_degraded: warns or fails while the test says that the service misses a member. This member still serves.
check_degraded() {
    [ -n "$site" ] && [ -f "$site/degraded" ] && read -r code <"$site/degraded" && [ "$code" != 0 ] || return 0
    echo "degraded"
    exit "$code"
}

# report_sets: writes the replica sets that the test has chosen for this node into the status file, if they are new.
report_sets() {
    chosen=$site/$ROLLCALL_NODE.sets
    [ -n "$site" ] && [ -f "$chosen" ] && read -r sets <"$chosen" && [ "$sets" != "${reported:-}" ] || return 0
    echo "sets = $sets" >"$ROLLCALL_STATUS_FILE.new" && mv "$ROLLCALL_STATUS_FILE.new" "$ROLLCALL_STATUS_FILE" &&
        reported=$sets
}
