# shellcheck shell=bash
# The life of the .deb packages on one machine, with a supervised service and a unit.
daemons=(rollcall-coordinator rollcall-node)
data=/var/lib/rollcall-node/svc/sleeper.default/data

service_pids() {
    sleeper_pid m1 && on m1 pgrep -x web
}

echo "== a package that is installed under policy-rc.d starts nothing, and a purge leaves nothing"
boot_with_packages m1
printf '#!/bin/sh\nexit 101\n' | install /dev/stdin "$SITE/m1/usr/sbin/policy-rc.d"
install_packages m1 1
expect $'inactive\ninactive' on m1 systemctl is-active "${daemons[@]}"
on m1 rm /usr/sbin/policy-rc.d
on m1 systemctl start "${daemons[@]}"
on m1 apt-get purge -qy rollcall "${daemons[@]}"
expect '' on m1 find /etc /usr /var/lib -name '*rollcall*'

echo "== install"
install_packages m1 1
expect '' on m1 dpkg --verify rollcall "${daemons[@]}"
for name in rollcall "${daemons[@]}"; do
    expect "*.TH $name *" on m1 sh -c "dpkg -L $name | grep /$name.[18].gz | xargs zcat"
    on m1 bash -ec ". /usr/share/bash-completion/completions/$name; complete -p $name"
    expect '*no symbols' nm "$SITE/m1/usr/bin/$name"
done
expect '*## rollcall node replace*--with-peer*' on m1 cat /usr/share/doc/rollcall/command-reference.md
expect '# Patch every night*' on m1 cat /usr/share/doc/rollcall/guides/nightly.md
expect '*## rollcall-node join*' on m1 cat /usr/share/doc/rollcall-node/command-reference.md
on m1 test -x /usr/share/rollcall/packs/redis-cluster/hooks/drain
on m1 ls /usr/share/rollcall-coordinator/monitoring/{alerts.yml,grafana.json}
for name in "${daemons[@]}"; do
    expect '' on m1 systemd-analyze verify --man=no "$name.service"
    expect enabled on m1 systemctl is-enabled "$name"
    expect active on m1 systemctl is-active "$name"
done
expect rollcall on m1 ps -o user= "$(property m1 rollcall-coordinator MainPID)"
expect '*rollcall-coordinator init*' rollcall --endpoints 10.0.0.1:7400 cluster init
create_cluster
make_web_release 1
add_web_unit m1
supervise_sleeper m1
pids=$(service_pids)

echo "== hooks and services don't inherit the agent's systemd variables"
expect $'0\n0' on m1 grep -chE '^(NOTIFY_SOCKET|WATCHDOG_|JOURNAL_STREAM)' $data/{run,install}.env

for name in "${daemons[@]}"; do
    echo "== $name: the journal has priorities and no second time stamp"
    fails 'result: exit-code' on m1 systemd-run --wait "$name" --config /missing.toml
    eventually expect "*$name: *missing.toml*" on m1 journalctl -o cat -t "$name" PRIORITY=3
    expect INFO eval "on m1 journalctl -o cat -t $name PRIORITY=6 | awk '{ print \$1 }' | sort -u"

    echo "== $name: it feeds the watchdog, and systemd restarts it when it hangs"
    printf '[Service]\nWatchdogSec=5\nWatchdogSignal=KILL\n' |
        on m1 install -Dm644 /dev/stdin "/run/systemd/system/$name.service.d/test.conf"
    on m1 sh -ec "systemctl daemon-reload; systemctl restart $name"
    # shellcheck disable=SC2034 # eval reads $started.
    started=$(property m1 "$name" ActiveEnterTimestampMonotonic) pid=$(property m1 "$name" MainPID)
    # shellcheck disable=SC2016 # eval expands it.
    eventually eval '(($(property m1 $name WatchdogTimestampMonotonic) > started + 500000))'
    on m1 kill -STOP "$pid"
    eventually expect '*Watchdog timeout*' on m1 journalctl -u "$name"
    on m1 sh -ec "rm -r /run/systemd/system/$name.service.d; systemctl daemon-reload"
    eventually expect '[1-9]*' property m1 "$name" NRestarts
    eventually on m1 systemctl is-active "$name"
done
expect "$pids" service_pids

echo "== an upgrade restarts the programs, and keeps configs and a disabled unit as they are"
build_packages deb 2
configs=$(cat "$SITE"/m1/etc/rollcall/* | cksum)
on m1 systemctl disable rollcall-coordinator
install_packages m1 2
for name in "${daemons[@]}"; do
    on m1 test "/usr/bin/$name" -ef "/proc/$(property m1 "$name" MainPID)/exe"
done
expect disabled on m1 systemctl is-enabled rollcall-coordinator
on m1 systemctl enable rollcall-coordinator
expect "$pids" service_pids

echo "== remove, and install again"
on m1 apt-get remove -qy rollcall "${daemons[@]}"
is_false on m1 pgrep ^rollcall
expect "$pids" service_pids
install_packages m1 2
expect $'active\nactive' on m1 systemctl is-active "${daemons[@]}"
eventually expect '*m1*present* healthy*' rollcall node list
# shellcheck disable=SC2016 # eval expands it.
expect "$configs" eval 'cat "$SITE"/m1/etc/rollcall/* | cksum'

echo "== after a removal in the middle of a step, the unit can be started"
make_web_release 2
hook install 'touch /run/installing; exec sleep infinity'
group_file web | rollcall group apply -f -
# shellcheck disable=SC2154 # make_release sets $ident.
rollcall rollout start web.default --to "$ident"
eventually on m1 test -e /run/installing
expect '*web.service was stopped for an update*' on m1 apt-get remove -qy rollcall-node
on m1 sh -ec 'systemctl start web; test ! -e /usr/sbin/policy-rc.d'
eventually service_pids
pids=$(service_pids)

echo "== purge"
on m1 test -d /var/lib/rollcall-node/tls
on m1 apt-get purge -qy rollcall "${daemons[@]}"
expect "$pids" service_pids
expect /var/lib/rollcall-node on m1 find /etc /usr /var/lib -name '*rollcall*' -prune
on m1 test -f $data/run.env -a ! -e /var/lib/rollcall-node/tls
