# shellcheck shell=bash
# Tests of driver = "supervise" on a machine with systemd.
. one-node.sh

# The service clears its environment and starts a daemon. It stops on INT only, and slowly.
# systemd signals a scope until it finds no new process, so the handler's own commands must ignore INT.
write_releases() {
    local version
    cat >"$SITE/m1/app" <<'END'
trap '' TERM
trap 'trap "" INT; sleep 0.5; echo "network: $(systemctl is-active systemd-networkd)"; exit' INT
setsid sleep 7777 &
echo $$ >>/mnt/starts
wait
END
    for version in 1 2; do
        make_release app $version
        # shellcheck disable=SC2154 # make_release sets $release.
        printf '[service]\nstop_signal = "INT"\nstop_timeout = "4s"\n' >>"$release/rollcall.toml"
        hook run 'exec env -i sh /app'
        hook health-check "[ \$(wc -l </mnt/starts) -ge $version ]"
    done
}

scopes() {
    on m1 systemctl list-units --all --plain --no-legend 'rollcall-*.scope' | cut -d' ' -f1
}

start_one_node
write_releases
add_service app
restart_agent app
roll app 1
main=$(<"$SITE/shared/starts")
daemon=$(eventually on m1 pgrep -fx 'sleep 7777' && on m1 pgrep -fx 'sleep 7777')
expect "*/system.slice/$(scopes)*" on m1 cat "/proc/$daemon/cgroup"
expect 4s property m1 "$(scopes)" TimeoutStopUSec

# The service survives a kill of the agent's whole unit, and is found again without any record.
on m1 systemctl kill --signal=KILL rollcall-node
on m1 systemctl stop rollcall-node
rm "$SITE/m1/var/lib/rollcall-node/svc/app.default"/{instance*,journal}
restart_agent app
shows '"health": "healthy"' node get m1 -o json
on m1 kill -0 "$main" "$daemon"

# A stop leaves no process and no unit behind.
roll app 2
eventually fails 'No such process' on m1 kill -0 "$daemon"
eventually expect 1 eval 'scopes | wc -l'

# A shutdown uses the service's own signal while the network is up, keeps its output, and restarts nothing.
shut_down m1
expect $'network: active\nnetwork: active' cat "$SITE/m1/var/lib/rollcall-node/svc/app.default/logs/run.log"
expect 2 grep -c . "$SITE/shared/starts"
