# shellcheck shell=bash
# Starts a secure cluster of one peer, a, with the admin anna.
umask 077
FAKETIME_LIBRARY=$(echo /usr/lib/*/faketime/libfaketimeMT.so.1)
[ -e "$FAKETIME_LIBRARY" ] || { echo "libfaketime is missing: apt-get install libfaketime"; return 1; }

# at TIME COMMAND…: runs the command with another wall clock.
at() { LD_PRELOAD=$FAKETIME_LIBRARY FAKETIME_DONT_FAKE_MONOTONIC=1 FAKETIME=$1 "${@:2}"; }

# start_peer NAME DIGIT
start_peer() {
    rollcall-coordinator --data-dir "$1" --grpc "127.0.0.1:740$2" --http "127.0.0.1:748$2" 2>>"$1.log" &
    echo $! >"$1.pid"
    eventually curl -sf "127.0.0.1:748$2/healthz"
}

# secure_cluster NAME DIGIT: saves the admin's invitation in NAME.user.
secure_cluster() {
    start_peer "$@" && rollcall-coordinator --data-dir "$1" init --admin anna | grep rollcall-user- >"$1.user"
}

# join NAME ARGUMENT…
join() { rollcall-node --config node.toml --name "$1" --data-dir "$1" join "${@:2}"; }

# start_node NAME ARGUMENT…: its log starts empty.
start_node() {
    : >"$1.log"
    rollcall-node --config node.toml --name "$1" --data-dir "$1" --log info,rollcall_node=debug "${@:2}" 2>>"$1.log" &
    echo $! >"$1.pid"
}

restart_node() { crash "$1" && start_node "$@"; }

# logs NAME PATTERN: waits for a line, then empties the log.
logs() { eventually grep -E "$2" "$1.log" && cat "$1.log" >>earlier-logs && : >"$1.log"; }

connects() { logs "$1" 'client: session '; }

# absent TEXT PATH…
absent() { [ -n "$1" ] && [ "$(grep -rlaF -D skip -e "$1" "${@:2}" 2>&1; echo $?)" = 1 ]; }

# secret_of FILE: the characters of an invitation or a bearer key that encode its secret.
secret_of() { sed -E 's/.*rollcall-[a-z]+-[a-z0-9]{58}([a-z0-9]{25}).*/\1/' "$1"; }

# roll_out: starts a service that records its environment, and its hook's open files.
roll_out() {
    local ident=demo/hello/1.0.0/20260101000000
    mkdir -p depot/$ident/hooks
    echo "ident = '$ident'" >depot/$ident/rollcall.toml
    printf '#!/bin/sh\nenv >%s/run.env\nexec sleep infinity\n' "$PWD" >depot/$ident/hooks/run
    printf '#!/bin/sh\nenv >>%s/hook.env\nls -l /proc/self/fd >>%s/hook.files\n' "$PWD" "$PWD" >depot/$ident/hooks/health-check
    # shellcheck disable=SC2016 # The hook expands it.
    echo 'grep -qx sleep /proc/$ROLLCALL_PID/comm || exit 2' >>depot/$ident/hooks/health-check
    chmod +x depot/$ident/hooks/*
    printf '%s\n' '[group]' 'name = "hello.default"' 'package = "demo/hello"' '[policy]' 'min_healthy_time = "100ms"' |
        rollcall group apply -f -
    rollcall rollout start hello.default --to $ident && rollcall rollout status hello.default --watch
}

printf '%s\n' '[[service]]' 'group = "hello.default"' 'source = "dir:depot"' >node.toml
secure_cluster a 1
rollcall login --file a.user
