# shellcheck shell=bash
# A step leaves a unit, and the units around it, as `systemctl restart` would. The tests share one machine. $ONLY selects
# some of them.
# shellcheck disable=SC2154 # `begin` sets $rollout.
# shellcheck source=/dev/null
. one-node.sh

# adopt NAME: starts the unit, and hands it to the agent as release 1. Release 2 waits in `install` while /mnt/hold exists.
adopt() {
    local version
    on m1 systemctl --quiet enable --now "$1"
    add_service "$1" 'driver = "systemd"' "unit = '$1'" "adopt = 'acme/$1/1/20260101000000'" 'health_check_interval = "2s"'
    for version in 1 2; do
        make_release "$1" $version
        hook health-check true
        hook drain "echo drain $1 >>/mnt/hooks"
        hook undrain "echo undrain $1 >>/mnt/hooks"
    done
    hook install 'while [ -e /mnt/hold ]; do touch /mnt/held; sleep 0.1; done'
    restart_agent "$1"
    shows "m1 present healthy" group get "$1.default"
}

begin_and_hold() {
    rm -f "$SITE/shared/held"
    touch "$SITE/shared/hold"
    begin "$1" 2
    eventually test -e "$SITE/shared/held"
}

release_and_finish() {
    rm "$SITE/shared/hold"
    finish
}

# are STATE UNIT…
are() {
    local name
    for name in "${@:2}"; do
        expect "$1" property m1 "$name" ActiveState
    done
}

# systemd keeps the result of the failed ExecStop=, so it does not say that it has killed the process.
kill_after_a_failed_exec_stop_is_noticed() {
    unit slow 'ExecStart=sleep infinity' ExecStop=false KillSignal=SIGCONT TimeoutStopSec=200ms
    unit failing "ExecStart=sh -c 'trap \"exit 1\" TERM; sleep infinity & wait'"
    unit clean 'ExecStart=sleep infinity' ExecStop=false
    local name
    local -A killed=([slow]=true [failing]=true [clean]=false)
    for name in "${!killed[@]}"; do
        adopt "$name"
        roll "$name" 2
        shows "\"service_killed\": ${killed[$name]}" rollout status "$rollout" -o json
    done
}

dependents_start_again_after_a_crash_of_the_agent() {
    unit base 'ExecStart=sleep infinity'
    unit requires 'ExecStart=sleep infinity' '[Unit]' Requires=base.service After=base.service
    unit bound 'ExecStart=sleep infinity' '[Unit]' BindsTo=requires.service After=requires.service
    unit part 'ExecStart=sleep infinity' '[Unit]' PartOf=base.service
    unit stopped 'ExecStart=sleep infinity' '[Unit]' Requires=base.service
    unit backup Type=oneshot 'ExecStart=sleep infinity' '[Unit]' Requires=base.service
    unit retired 'ExecStart=sleep infinity' '[Unit]' Requires=base.service
    on m1 sh -ec 'systemctl start bound part; systemctl start --no-block backup; systemctl --quiet enable --now retired'
    adopt base
    begin_and_hold base
    are inactive requires bound part
    on m1 systemctl --quiet disable --now retired
    on m1 systemctl kill --kill-whom=main --signal=KILL rollcall-node
    release_and_finish
    are active requires bound part
    are inactive stopped retired
    are activating backup
    local names='backup.service, bound.service, part.service, requires.service'
    expect "*base.default*also stops and starts $names*" on m1 rollcall-node --config /etc/rollcall/node.toml check
    shows "also stops*m1: $names" rollout plan base.default --to acme/base/1/20260101000000
}

dependent_of_another_group_is_drained() {
    unit store 'ExecStart=sleep infinity'
    unit manager 'ExecStart=sleep infinity' KillSignal=SIGCONT TimeoutStopSec=500ms '[Unit]' Requires=store.service
    adopt store
    adopt manager
    : >"$SITE/shared/hooks"
    roll store 2
    are active manager
    shows '"service_killed": true' rollout status "$rollout" -o json
    eventually expect 'drain manager drain store undrain * undrain *' xargs -a "$SITE/shared/hooks"
    shows 'manager.service, in the budget of manager.default' rollout plan store.default --to acme/store/1/20260101000000
}

connection_during_install_leaves_the_socket_working() {
    printf '%s\n' '[Socket]' ListenStream=7070 >"$SITE/m1/etc/systemd/system/demand.socket"
    unit demand 'ExecStart=sleep infinity'
    printf '%s\n' '[Socket]' ListenStream=7071 >"$SITE/m1/etc/systemd/system/proxy.socket"
    unit proxy 'ExecStart=sleep infinity' '[Unit]' BindsTo=demand.service After=demand.service
    on m1 systemctl start demand.socket proxy.socket
    adopt demand
    begin_and_hold demand
    on m1 bash -c 'echo >/dev/tcp/127.0.0.1/7070; echo >/dev/tcp/127.0.0.1/7071' || true
    eventually expect_not active property m1 demand.socket ActiveState
    release_and_finish
    are active demand.socket proxy.socket demand
    on m1 bash -c 'echo >/dev/tcp/127.0.0.1/7070'
}

stopped_and_disabled_unit_stays_down() {
    local name
    unit former 'ExecStart=sleep infinity'
    adopt former
    # Like Debian's PostgreSQL, this unit is enabled by a generator for its parent.
    unit parent Type=oneshot RemainAfterExit=yes ExecStart=true
    unit child 'ExecStart=sleep infinity' '[Unit]' PartOf=parent.service
    install -D /dev/stdin "$SITE/m1/etc/systemd/system-generators/child" <<'SCRIPT'
#!/bin/sh
mkdir "$1/parent.service.wants" && ln -s /etc/systemd/system/child.service "$1/parent.service.wants"
SCRIPT
    adopt child
    on m1 sh -ec 'systemctl --quiet disable child; systemctl --quiet enable --now parent'
    expect enabled-runtime property m1 child UnitFileState
    unit crashed 'ExecStart=sleep infinity'
    adopt crashed
    on m1 sh -ec 'systemctl --quiet disable crashed; systemctl kill --signal=KILL crashed'
    shows 'crashed.service is failed' explain m1
    on m1 systemctl --quiet disable --now former parent crashed
    for name in former child crashed; do
        # An arrow ends the reason of one service.
        shows "$name.service is +([!→]) it was stopped and disabled" explain m1
    done
    shut_down m1
    boot m1
    for name in former child crashed; do
        shows "$name.service is inactive (dead): it was stopped and disabled" explain m1
    done
    are inactive former child crashed
    begin former 2
    shows 'm1 failed*former.service was stopped and disabled' rollout status "$rollout"
    are inactive former
    on m1 systemctl --quiet enable former
    rollcall rollout retry "$rollout"
    finish
    are active former
}

# Many units are disabled because the agent starts them.
unit_that_is_only_disabled_starts_at_boot() {
    unit manual 'ExecStart=sleep infinity'
    adopt manual
    on m1 systemctl --quiet disable manual
    roll manual 2
    shut_down m1
    boot m1
    eventually are active manual
}

undo_returns_to_the_adopted_release() {
    unit adopted 'ExecStart=sleep infinity'
    adopt adopted
    roll adopted 2
    rollout=$(rollcall rollout undo adopted.default)
    finish
    shows '"release": "acme/adopted/1/' group get adopted.default -o json
}

start_one_node
for test in ${ONLY:-kill_after_a_failed_exec_stop_is_noticed dependents_start_again_after_a_crash_of_the_agent \
    dependent_of_another_group_is_drained connection_during_install_leaves_the_socket_working \
    undo_returns_to_the_adopted_release stopped_and_disabled_unit_stays_down unit_that_is_only_disabled_starts_at_boot}; do
    echo "== $test"
    "$test"
done
