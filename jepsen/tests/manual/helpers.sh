# shellcheck shell=bash
# Functions for the hidden steps of the pages.

# eventually COMMAND…: repeats the command until it succeeds, for up to a minute.
eventually() {
    local deadline=$((SECONDS + 60))
    until "$@" >.attempt 2>&1; do
        [ $SECONDS -lt $deadline ] || { cat .attempt; return 1; }
        sleep 0.1
    done
}

# holds FILTER ARGUMENT…: whether the jq filter is true for the JSON output of `rollcall ARGUMENT…`.
holds() {
    rollcall "${@:2}" -o json >.answer && cat .answer && jq -e "$1" .answer
}

# rollout_is STATUS: waits until the latest rollout of the example group has this status.
rollout_is() {
    eventually holds ".status == \"$1\"" rollout status hello.default
}

# policy LINE…: changes policy keys of the example group.
policy() {
    printf '%s\n' '[group]' 'name = "hello.default"' '[policy]' "$@" | rollcall group apply -f -
}

# start_release VERSION: makes a release of the example service and starts a rollout to it.
start_release() {
    rollcall rollout start hello.default --to "$(./make-release "$1")"
}

# crash NAME…: kills peers or agents of the example cluster.
crash() {
    local name
    for name; do
        kill -KILL "$(cat "$name.pid")"
        eventually test ! -e "/proc/$(cat "$name.pid")"
    done
}
