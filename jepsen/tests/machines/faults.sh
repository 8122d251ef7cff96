# shellcheck shell=bash
# Rolls a unit on the cluster of docs/start/install.md, with a different fault in the install hook of each machine.

web_version() {
    cat <"/dev/tcp/10.0.0.${1#m}/8080"
}

adopt_web() {
    local machine
    make_web_release 1
    for machine in $ALL; do
        add_web_unit "$machine"
    done
    on_each "$ALL" systemctl restart rollcall-node
    group_file web | rollcall group apply -f -
    eventually expect 6 eval 'rollcall node list | grep -cw healthy'
}

# strike MACHINE SCRIPT: runs the script in the background once the machine's install hook waits.
strike() {
    mkfifo "$SITE/shared/$1.waits"
    (cat "$SITE/shared/$1.waits"; eval "$2") &
    strikes+=($!)
}

kill_agent() {
    on "$1" systemctl kill --signal=KILL --kill-whom=main rollcall-node
    eventually expect 1 property "$1" rollcall-node NRestarts
    eventually on "$1" systemctl is-active rollcall-node
    # The hook has survived, and may now end.
    echo >"$SITE/shared/continue"
}

roll_with_faults() {
    local machine job strikes=()
    local -A boots
    make_web_release 2
    # shellcheck disable=SC2154 # make_release sets $release.
    printf 'reboots = true\n[hooks.install]\nrerun = "probe"\n' >>"$release/rollcall.toml"
    hook probe 'grep -x 2 /etc/web-version'
    # shellcheck disable=SC2016 # The hook expands it.
    hook install 'echo >>/var/log/installs
        case $ROLLCALL_NODE:$(wc -l </var/log/installs) in
            m[456]:1) : >/mnt/$ROLLCALL_NODE.waits; read -r line </mnt/continue ;;
        esac
        echo 2 >/etc/web-version
        case $ROLLCALL_NODE in
            m2) exit 35 ;;
            m3) systemctl reboot; sleep infinity ;;
        esac'
    mkfifo "$SITE/shared/continue"
    for machine in $ALL; do
        boots[$machine]=$(boot_id "$machine")
    done
    strike m4 'kill_agent m4'
    strike m5 'shut_down m5; boot m5'
    strike m6 'cut_power m6; boot m6'

    # shellcheck disable=SC2154 # make_release sets $ident.
    rollcall rollout start web.default --to "$ident"
    rollcall rollout status web.default --watch --timeout 5m

    for job in "${strikes[@]}"; do
        wait "$job"
    done
    for machine in $ALL; do
        expect 2 web_version "$machine"
        # Only a hook that was cut off before it took effect runs again.
        case $machine in
            m5 | m6) expect 2 wc -l ;;
            *) expect 1 wc -l ;;
        esac <"$SITE/$machine/var/log/installs"
        case $machine in
            m1 | m4) [ "$(boot_id "$machine")" = "${boots[$machine]}" ] ;;
            *) [ "$(boot_id "$machine")" != "${boots[$machine]}" ] ;;
        esac
        # The step must not leave Debian's package scripts unable to start services.
        on "$machine" test ! -e /usr/sbin/policy-rc.d
    done
}
