# shellcheck shell=bash
# Tests of driver = "systemd". They share one machine and run in the order at the end of this file.
. one-node.sh

# The service appends its version to /mnt/starts. The version "bad" fails at once.
add_app() {
    echo 0 >"$SITE/m1/etc/version"
    printf '%s\n' 'cat /etc/version >>/mnt/starts' '! grep -q bad /etc/version || { echo "unknown option"; exit 7; }' \
        'sed "s/^/serving version /" /etc/version' 'exec sleep infinity' >"$SITE/m1/app"
    unit app 'ExecStart=sh /app'
    on m1 systemctl --quiet enable --now app
    add_service app 'driver = "systemd"' 'unit = "app"'
}

# app_release VERSION: a hook waits while /mnt/hold-HOOK exists.
app_release() {
    # shellcheck disable=SC2016 # The hook expands it.
    local wait='while [ -e /mnt/hold-${0##*/} ]; do touch /mnt/held; sleep 0.1; done'
    make_release app "$1"
    hook health-check 'echo status primary=true'
    hook preflight '[ ! -e /mnt/hold-preflight ] || { echo apt is locked; exit 75; }'
    hook drain "echo \$ROLLCALL_UNIT >>/mnt/drains; $wait"
    hook install "$wait; echo $1 >/etc/version"
}

hold() {
    rm -f "$SITE/shared/held"
    touch "$SITE/shared/hold-$1"
}

release_hold() {
    rm "$SITE/shared"/hold-*
}

# started VERSIONS: exactly these have started since the last call.
started() {
    eventually expect "$1" xargs -a "$SITE/shared/starts"
    : >"$SITE/shared/starts"
}

running_unit_is_adopted_and_drained() {
    restart_agent app
    shows adopted/unit/ node get m1 -o json
    app_release 1
    hold preflight
    begin app 1
    shows 'apt is locked' explain app.default
    hold drain
    rm "$SITE/shared/hold-preflight"
    eventually test -e "$SITE/shared/held"
    shows '"primary": true' node get m1 -o json
    expect_not '*rollback*' rollcall rollout status "$rollout"
    started 0
    release_hold
    finish
    started 1
    expect app.service cat "$SITE/shared/drains"
}

package_scripts_start_nothing_and_ask_nothing() {
    local tree=$SITE/package version
    unit other 'ExecStart=sleep infinity'
    on m1 systemctl --quiet enable other
    mkdir -p "$tree"/{DEBIAN,etc}
    echo /etc/app.conf >"$tree/DEBIAN/conffiles"
    printf '#!/bin/sh -e\nsystemctl start app\ndeb-systemd-invoke start other.service\n' | install /dev/stdin "$tree/DEBIAN/postinst"
    for version in 2 3; do
        printf 'Package: app\nVersion: %s\nArchitecture: all\nMaintainer: none\nDescription: none\n' $version >"$tree/DEBIAN/control"
        echo $version >"$tree/etc/app.conf"
        dpkg-deb --build "$tree" "$SITE/shared/app-$version.deb"
        app_release $version
        hook install "apt-get install -y --allow-downgrades /mnt/app-$version.deb; echo $version >/etc/version"
        roll app $version
        echo edited >>"$SITE/m1/etc/app.conf"
    done
    started '2 3'
    expect '2 edited edited' xargs -a "$SITE/m1/etc/app.conf"
    expect inactive property m1 other ActiveState
    test ! -e "$SITE/m1/usr/sbin/policy-rc.d"
}

going_back_installs_again_after_a_daemon_reexec() {
    on m1 systemctl daemon-reexec
    roll app 2
    started 2
}

restart_gives_a_new_invocation() {
    local before
    before=$(property m1 app InvocationID)
    rollout=$(rollcall rollout restart app.default)
    finish
    started 2
    expect_not "$before" property m1 app InvocationID
}

failed_install_is_undone() {
    app_release 4
    hook install 'echo half >/etc/version; exit 1'
    begin app 4
    started 2
    rollcall rollout stop "$rollout"
}

failure_shows_state_and_journal() {
    app_release bad
    hook health-check 'exit 2'
    begin app bad
    shows 'unit failed*app.service is failed*exited with 7*unknown option' rollout status "$rollout"
    shows 'app.service is failed*unknown option' explain m1
    expect_not '*serving version*' rollcall rollout status "$rollout" -o json
    shows 'm1*journal*serving version*unknown option' logs app m1 --since 1h
    shows 'm1*journal*unknown option' logs app --follow --timeout 2s
    roll app 1
    started 'bad 1'
}

restart_by_somebody_else_fails_the_step() {
    app_release 5
    hold drain
    begin app 5
    eventually test -e "$SITE/shared/held"
    on m1 systemctl restart app
    started 1
    release_hold
    shows 'restarted by somebody else' rollout status "$rollout"
    expect active property m1 app ActiveState

    app_release 6
    hook health-check 'touch /mnt/verifying; exit 2'
    begin app 6
    started 6
    eventually test -e "$SITE/shared/verifying"
    on m1 systemctl restart app
    shows 'restarted by somebody else' rollout status "$rollout"
    started 6
}

enabled_unit_stays_down_in_a_boot_during_install() {
    app_release 7
    hold install
    begin app 7
    eventually test -e "$SITE/shared/held"
    cut_power m1
    boot m1
    expect inactive property m1 app ActiveState
    release_hold
    finish
    started 7
    test ! -e "$SITE/m1/usr/sbin/policy-rc.d"
}

unit_that_an_operator_stopped_stays_down() {
    on m1 systemctl stop app
    restart_agent app
    shows 'app.service is inactive' explain m1
    started ''
    # Only a signal can announce this start, and it needs a new connection.
    on m1 systemctl daemon-reexec
    on m1 systemctl start app
    shows '"health": "healthy"' node get m1 -o json
    started 7
}

crash_loop_fails_the_step() {
    make_release app 8
    hook install "printf '%s\n' Restart=always 'ExecStart=' 'ExecStart=sh -c \"sleep 0.1; echo no memory; exit 3\"' '[Unit]' \
        StartLimitIntervalSec=0 >>/etc/systemd/system/app.service"
    hook health-check 'exit 2'
    begin app 8
    shows 'm1 failed*no memory' rollout status "$rollout"
}

kill_after_the_stop_timeout_pauses_the_rollout() {
    unit app 'ExecStart=sleep infinity' KillSignal=SIGCONT TimeoutStopSec=200ms
    on m1 sh -ec 'systemctl daemon-reload; systemctl restart app'
    begin app 7
    shows '"service_killed": true' rollout status "$rollout" -o json
    shows '"phase": "succeeded"' rollout status "$rollout" -o json
}

bad_units_are_named_and_not_stopped() {
    local name pids check=(on m1 rollcall-node --config /etc/rollcall/node.toml check)
    local -A causes=([missing]='does not exist' [masked]='is masked' [forking]='has a stale PID file' [oneshot]='is Type=oneshot')
    "${check[@]}"
    unit masked 'ExecStart=sleep infinity'
    unit forking Type=forking PIDFile=/run/forking.pid "ExecStart=sh -c 'sleep infinity & echo \$! >/run/forking.pid'"
    unit oneshot Type=oneshot RemainAfterExit=yes ExecStart=true
    on m1 sh -ec 'systemctl start masked forking oneshot; echo 99999 >/run/forking.pid
        ln -sf /dev/null /etc/systemd/system/masked.service; systemctl daemon-reload'
    pids=$(on m1 pgrep -x sleep)
    for name in "${!causes[@]}"; do
        add_service "$name" 'driver = "systemd"' "unit = '$name'"
        make_release "$name" 1
        hook health-check true
    done
    restart_agent missing
    fails "missing.service ${causes[missing]}" "${check[@]}"
    for name in missing masked oneshot forking; do
        expect "*$name.service ${causes[$name]}*" "${check[@]}"
        begin $name 1
        shows "$name.service ${causes[$name]}" explain $name.default
    done
    expect "$pids" on m1 pgrep -x sleep
    property m1 forking MainPID | on m1 tee /run/forking.pid
    finish

    add_service template 'driver = "systemd"' 'unit = "getty@.service"'
    expect '*getty@.service is a template*' "${check[@]}"
}

retire_leaves_the_unit_running() {
    on m1 systemctl stop rollcall-node
    sed -i '/^driver/,$d' "$SITE/m1/etc/rollcall/node.toml"
    expect '*still manages app.service*retire app.default*' on m1 timeout 60 rollcall-node --config /etc/rollcall/node.toml
    sed -i '/service/,$d' "$SITE/m1/etc/rollcall/node.toml"
    expect_not '*data is still in*' on m1 rollcall-node --config /etc/rollcall/node.toml retire app.default
    expect active property m1 app ActiveState
    test ! -e "$SITE/m1/etc/systemd/system/app.service.d"
}

start_one_node
add_app
running_unit_is_adopted_and_drained
package_scripts_start_nothing_and_ask_nothing
going_back_installs_again_after_a_daemon_reexec
restart_gives_a_new_invocation
failed_install_is_undone
failure_shows_state_and_journal
restart_by_somebody_else_fails_the_step
enabled_unit_stays_down_in_a_boot_during_install
unit_that_an_operator_stopped_stays_down
crash_loop_fails_the_step
kill_after_the_stop_timeout_pauses_the_rollout
bad_units_are_named_and_not_stopped
retire_leaves_the_unit_running
