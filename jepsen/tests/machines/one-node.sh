# shellcheck shell=bash
# A cluster for tests of the drivers: an agent on m1, and a peer outside it that stays up when m1 reboots.

rollcall() {
    "$PROGRAMS/rollcall" --endpoints 10.0.0.254:7400 --timeout 2m "$@"
}

# The agent's unit has the default KillMode, so only services in units of their own survive its stop.
start_one_node() {
    start_nodes m1
}

# start_nodes MACHINE…: the same with several machines. Their agents are enabled, but not started.
start_nodes() {
    local machine
    "$PROGRAMS/rollcall-coordinator" --data-dir "$SITE/peer" --grpc 10.0.0.254:7400 --http 127.0.0.1:7480 &>"$SITE/peer.log" &
    for machine; do
        create "$machine"
        cp "$PROGRAMS/rollcall-node" "$SITE/$machine/usr/local/bin"
        mkdir -p "$SITE/$machine/etc/rollcall" "$SITE/shared/depot"
        printf '%s\n' "name = \"$machine\"" 'endpoints = ["10.0.0.254:7400"]' 'data_dir = "/var/lib/rollcall-node"' \
            >"$SITE/$machine/etc/rollcall/node.toml"
        unit_on "$machine" rollcall-node 'ExecStart=rollcall-node --config /etc/rollcall/node.toml' Restart=always '[Unit]' StartLimitIntervalSec=0
    done
    boot "$@"
    on_each "$*" systemctl --quiet enable rollcall-node
    eventually rollcall cluster init
}

# unit NAME LINE…: writes a service unit.
unit() {
    unit_on m1 "$@"
}

unit_on() {
    printf '%s\n' '[Install]' WantedBy=multi-user.target '[Service]' "${@:3}" >"$SITE/$1/etc/systemd/system/$2.service"
}

# add_service NAME [LINE…]: declares the group and adds it to the agent's config.
add_service() {
    group_file "$1" | sed 's/"1s"/"0s"/' | rollcall group apply -f -
    printf '%s\n' '[[service]]' "group = '$1.default'" "source = 'dir:/mnt/depot'" "${@:2}" >>"$SITE/m1/etc/rollcall/node.toml"
}

# restart_agent NAME: returns when the new agent has reported this group.
restart_agent() {
    on m1 systemctl stop rollcall-node
    eventually expect_not '*m1*present*' rollcall node list
    on m1 systemctl start rollcall-node
    eventually expect '*m1*present*' rollcall node list --group "$1.default"
}

# begin NAME VERSION: starts a rollout, and sets $rollout.
begin() {
    rollout=$(rollcall rollout start "$1.default" --to "acme/$1/$2/20260101000000")
}

finish() {
    rollcall rollout status "$rollout" --watch
}

roll() {
    begin "$@"
    finish
}

# shows TEXT ARGUMENT…: waits until this rollcall command prints the text, which is a glob. Line breaks don't count.
shows() {
    eventually expect "*$1*" unwrapped rollcall "${@:2}"
}

unwrapped() {
    "$@" | tr -s ' \n' ' '
}
