# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034,SC2086,SC2154 # test-packages.sh reads and sets these variables, and machines expand the quoted text.
# A schedule puts off what would not come back, as cases for `run_cases` on m1 and m2. `begin_listening` comes first.
# shellcheck source=/dev/null
{
    . remainders.sh
    . serving.sh
}
ASKS_FOR_REBOOT='[ -z "$2" ] || touch /run/reboot-required'
MACHINE_RISK_CASES="begin_listening disabled_unit_puts_the_reboot_off typo_in_the_config_of_sshd_puts_its_restart_off
    config_that_the_update_breaks_is_damage jobs_hold_the_reboot_for_two_nights
    unknown_risks_are_named_and_hide_no_other"
CLUSTER_RISK_CASES="begin_listening member_of_another_cluster_waits_for_a_check_or_a_drain
    further_units_of_a_member_restart_only_while_it_is_drained guests_put_off_their_packages_and_the_reboot
    guest_in_a_unit_of_its_own_puts_the_restart_off"
BOOT_RISK_CASES="begin_listening unit_that_is_enabled_until_the_boot_is_a_risk missing_disk_puts_the_reboot_off
    process_tells_a_cluster_or_a_guest broken_config_of_bind_is_a_risk"
VARIABLE_CASES="begin_listening apache_is_tested_with_its_next_variables php_is_tested_with_its_next_variables"
FALSE_ALARM_CASES="begin_listening unusual_services_are_no_false_alarm etcd_that_runs_as_root_needs_no_other_user"
DATABASE_RISK_CASES="begin_listening lone_databases_put_nothing_off replicating_database_without_a_group_waits"
CONTAINER_RISK_CASES="begin_listening shorten_deadline start_containers container_that_no_boot_starts_puts_the_reboot_off"
ORDINARY_CASES="begin_listening shorten_deadline start_containers ordinary_machines_have_no_false_alarm"

# stays_up MACHINE COMMAND…
stays_up() {
    local boot
    boot=$(boot_id "$1")
    "${@:2}"
    expect "$boot" boot_id "$1"
}

preview() { answers 0 "$1" schedule set nightly --start 03:00 --length 1h --dry-run "${@:2}"; }

disabled_unit_puts_the_reboot_off() {
    local cause='by-hand.service runs but is not enabled'
    add_unit m2 by-hand 'ExecStart=/bin/sleep infinity'
    on m2 systemctl --quiet disable by-hand
    preview "m2: $cause*so a night does not reboot the machine*--accept no-autostart"
    night complete ''
    pending_library libkernel m2 "$ASKS_FOR_REBOOT"
    set_schedule --overdue-after 1s
    stays_up m2 night incomplete "*has put off a reboot*m2: not rebooted, because $cause*systemctl enable by-hand.service*installed: libkernel*"
    stays_up m2 night incomplete ''
    eventually answers 1 "a reboot, a restart or an update has been due on m2 for 1s or more" status
    answers 0 "$cause" patch --nodes m2 --dry-run
    set_schedule --accept no_autostart
    night complete '*rebooted: m2*'
    eventually answers 0 "no concerns" status
    set_schedule
}

unit_that_is_enabled_until_the_boot_is_a_risk() {
    add_unit m2 brief 'ExecStart=/bin/sleep infinity'
    on m2 sh -ec 'systemctl --quiet disable brief; systemctl --quiet enable --runtime brief'
    preview 'm2: brief.service is enabled only with --runtime*systemctl enable brief.service'
    on m2 systemctl --quiet enable brief
    expect_not '*brief.service*' rollcall schedule set nightly --start 03:00 --length 1h --dry-run
}

missing_disk_puts_the_reboot_off() {
    printf '%s\n' 'UUID=00000000-0000-0000-0000-000000000001 /data ext4 defaults 0 2' 'files:/home /home nfs noauto 0 0' >"$SITE/m2/etc/fstab"
    pending_library libdisk m2 "$ASKS_FOR_REBOOT"
    stays_up m2 night incomplete '*m2: not rebooted, because /etc/fstab needs UUID=*for /data*nofail*--accept blocked-boot*'
    sed -i s/defaults/nofail/ "$SITE/m2/etc/fstab"
    night complete '*rebooted: m2*'
}

# add_lookalike UNIT PROGRAM: the unit runs a copy of `sleep` with this name.
add_lookalike() {
    install "$SITE/m2/usr/bin/sleep" "$SITE/m2/usr/local/bin/$2"
    add_unit m2 "$1" "ExecStart=/usr/local/bin/$2 infinity"
}

process_tells_a_cluster_or_a_guest() {
    add_lookalike k3s-node k3s-agent
    preview 'k3s-node.service may be part of a Kubernetes cluster'
    remove_unit m2 k3s-node
    add_lookalike snap.k8s.kubelet kubelet
    add_lookalike snap.microceph.osd ceph-osd
    preview 'snap.k8s.kubelet.service may be part of a Kubernetes cluster'
    preview 'snap.microceph.osd.service may be part of a Ceph cluster'
    remove_unit m2 snap.k8s.kubelet snap.microceph.osd
    install "$SITE/m2/usr/bin/sleep" "$SITE/m2/usr/local/bin/lxc-autostart"
    add_unit m2 guests 'ExecStart=@/usr/local/bin/lxc-autostart "[lxc monitor] /var/lib/lxc guest" infinity'
    preview 'm2: LXC guests are running'
    remove_unit m2 guests
}

broken_config_of_bind_is_a_risk() {
    install_from_debian m2 bind9
    on m2 systemctl --quiet enable --now named
    expect_not '*named.service*' rollcall schedule set nightly --start 03:00 --length 1h --dry-run
    echo 'no-such-option yes;' >>"$SITE/m2/etc/bind/named.conf.local"
    preview 'the configuration of named.service fails its test*no-such-option'
}

# passes_config_test UNIT: its configuration is no risk, and systemd shows that this is right.
passes_config_test() {
    expect_not "*$1.service*" rollcall schedule set nightly --start 03:00 --length 1h --dry-run
    on m2 systemctl restart "$1"
}

# fails_config_test UNIT CAUSE
fails_config_test() {
    preview "the configuration of $1.service fails its test*$2"
    expect refused on m2 sh -c "systemctl restart $1 2>/dev/null || echo refused"
}

apache_is_tested_with_its_next_variables() {
    install_from_debian m2 apache2
    on m2 systemctl --quiet enable --now apache2
    echo 'export SECOND_PORT=8090' >>"$SITE/m2/etc/apache2/envvars"
    echo 'Listen ${SECOND_PORT}' >>"$SITE/m2/etc/apache2/ports.conf"
    passes_config_test apache2
    sed -i /SECOND_PORT/d "$SITE/m2/etc/apache2/envvars"
    fails_config_test apache2 ports.conf
}

php_is_tested_with_its_next_variables() {
    local version unit
    install_from_debian m2 php-fpm
    version=$(ls "$SITE/m2/etc/php")
    unit=php$version-fpm
    on m2 systemctl --quiet enable --now "$unit"
    printf '%s\n' '[Service]' 'EnvironmentFile=/etc/default/php-*' | install -D -m 644 /dev/stdin "$SITE/m2/etc/systemd/system/$unit.service.d/workers.conf"
    on m2 systemctl daemon-reload
    printf 'OTHER=1' >"$SITE/m2/etc/default/php-other"
    printf 'WORKERS = "8" \r\n' >"$SITE/m2/etc/default/php-workers"
    echo 'pm.max_children = ${WORKERS}' >>"$SITE/m2/etc/php/$version/fpm/pool.d/www.conf"
    passes_config_test "$unit"
    echo WORKERS=0 >"$SITE/m2/etc/default/php-workers"
    fails_config_test "$unit" pm.max_children
}

# add_unusual_services LIBRARY: each looks like a risk or a loss on m2, and is none. An update of the library restarts them.
add_unusual_services() {
    local folder
    install_from_debian m2 apache2 nginx
    echo 'server { listen 8081; return 200; } server { listen 8082; return 502; }' >"$SITE/m2/etc/nginx/sites-available/default"
    on m2 sh -ec 'systemctl restart nginx; systemctl --quiet enable --now apache2
        systemctl --quiet disable apache-htcacheclean; systemctl start apache-htcacheclean'
    {
        echo 'pid /run/web/pid; error_log stderr; events {} http { access_log off; server { listen 81; return 200; }'
        for folder in client_body proxy fastcgi uwsgi scgi; do echo "${folder}_temp_path /run/web/$folder;"; done
        echo '}'
    } >"$SITE/m2/etc/web.conf"
    add_unit m2 web User=www-data AmbientCapabilities=CAP_NET_BIND_SERVICE RuntimeDirectory=web "Environment=LD_PRELOAD=/usr/lib/$1.so" \
        "ExecStart=/usr/sbin/nginx -c /etc/web.conf -e stderr -g 'daemon off;'"
    add_lookalike exporter php-fpm_exporter
    add_listener m2 high "$1" 'listen $((61000 + $$ % 4000))'
    add_listener m2 numbered "$1" 'listen /run/numbered.$$.sock'
    # It crashes once, a little after each restart of its database.
    printf '%s\n' "$AWAIT_RESTART" 'await_restart high; sleep 3; exit 1' >"$SITE/shared/client.sh"
    add_unit m2 client Restart=on-failure 'ExecStart=/bin/sh /mnt/client.sh'
}

unusual_services_are_no_false_alarm() {
    pending_library libusual m2
    add_unusual_services libusual
    expect_not '*so a night*' rollcall schedule set nightly --start 03:00 --length 1h --dry-run
    night complete '*installed: libusual*'
    expect 1 property m2 client NRestarts
    library libusual 3 "$ASKS_FOR_REBOOT"
    night complete '*rebooted: m2*'
}

etcd_that_runs_as_root_needs_no_other_user() {
    install_from_debian m2 etcd-server etcd-client
    printf '%s\n' '[Service]' User= Group= | install -D -m 644 /dev/stdin "$SITE/m2/etc/systemd/system/etcd.service.d/root.conf"
    on m2 sh -ec 'systemctl stop etcd; userdel etcd; systemctl daemon-reload; systemctl --quiet enable --now etcd'
    expect_not '*the database*' rollcall schedule set nightly --start 03:00 --length 1h --dry-run
    answers 0 'rollcall adopt etcd' discover
    answers 0 healthy adopt etcd --nodes m2 --yes
}

typo_in_the_config_of_sshd_puts_its_restart_off() {
    local before
    install_from_debian m2 openssh-server
    pending_library libsecure m2
    start_user ssh libsecure m2
    on m2 systemctl restart ssh
    before=$(process_of ssh m2)
    echo 'LogLevel WARNING' >"$SITE/m2/etc/ssh/sshd_config.d/typo.conf"
    answers 0 "the configuration of ssh.service fails its test*WARNING" patch --nodes m2 --dry-run
    night incomplete '*ssh.service not restarted, because the configuration*WARNING*installed: libsecure*'
    expect "$before" process_of ssh m2
    rm "$SITE/m2/etc/ssh/sshd_config.d/typo.conf"
    night complete '*'
    expect_not "$before" process_of ssh m2
}

config_that_the_update_breaks_is_damage() {
    local before
    before=$(process_of ssh m2)
    library libsecure 3 'echo "RemovedOption yes" >/etc/ssh/sshd_config.d/new.conf'
    patch_fails 'the configuration of ssh.service was valid before the turn*RemovedOption'
    answers 0 libsecure quarantine list
    expect "$before" process_of ssh m2
    rm "$SITE/m2/etc/ssh/sshd_config.d/new.conf"
    rollcall rollout retry "$patch"
    finishes "$patch"
}

# start_timer NAME COMMAND
start_timer() {
    printf '%s\n' '[Service]' Type=oneshot "ExecStart=$2" >"$SITE/m2/etc/systemd/system/$1.service"
    printf '%s\n' '[Timer]' OnActiveSec=0 AccuracySec=1ms >"$SITE/m2/etc/systemd/system/$1.timer"
    on m2 sh -ec "systemctl daemon-reload; systemctl restart $1.timer"
    eventually expect activating property m2 "$1" ActiveState
}

# The window ends while the reboot waits.
short_night() {
    rollcall schedule set nightly --start "$(date -ud '12 hours' +%H:%M)" --length 45s --yes >/dev/null
    run_occurrence incomplete
    set_schedule
}

jobs_hold_the_reboot_for_two_nights() {
    install_from_debian m2 cron
    echo '@reboot root /bin/sh -c "until [ -e /mnt/dumped ]; do sleep 0.2; done"' >"$SITE/m2/etc/cron.d/dump"
    on m2 sh -c 'rm /run/crond.reboot; systemctl restart cron'
    start_timer man-db '/bin/sleep infinity'
    pending_library libcron m2 "$ASKS_FOR_REBOOT"
    rollcall schedule start nightly
    stays_up m2 eventually answers 0 "the reboot waits for the job" explain m2
    touch "$SITE/shared/dumped"
    eventually expect 'complete*' occurrences status
    on m2 test ! -e /run/reboot-required

    start_timer backup '/bin/sleep infinity'
    pending_library libtimer m2 "$ASKS_FOR_REBOOT"
    stays_up m2 short_night
    answers 0 "not rebooted, because the job backup.service was at work" schedule list nightly
    stays_up m2 short_night
    night complete '*rebooted: m2*after two nights of waiting, which has ended backup.service*'
    night complete ''
}

# The package `kubelet` only has a unit of that name.
member_of_another_cluster_waits_for_a_check_or_a_drain() {
    local before cause='kubelet.service may be part of a Kubernetes cluster'
    daemon kubelet 1
    install_shipped m2 kubelet
    on m2 systemctl --quiet enable --now kubelet
    before=$(process_of kubelet m2)
    daemon kubelet 2
    pending_library libnode m2 "$ASKS_FOR_REBOOT"
    stays_up m2 night incomplete "*not rebooted, because $cause*--package kubelet --unit kubelet.service*your own*--check*installed: libnode*"
    expect_package m2 kubelet 1
    answers 0 healthy adopt kubelet --nodes m2 --package kubelet --yes
    hurry kubelet
    preview "kubelet.default is verified only by a running process; nothing drains it*$cause"
    stays_up m2 night incomplete "*kubelet.default*$cause*give kubelet.default your own*--check*"
    expect "$before" process_of kubelet m2
    withdraw kubelet 2
    on m2 apt-get -qq update
    answers 0 "nothing was restarted" upgrade kubelet --drain 'touch /mnt/cordoned' --yes
    daemon kubelet 2
    night complete '*rebooted: m2*'
    expect_package m2 kubelet 2
    test -e "$SITE/shared/cordoned"
}

# The units only have the names of Ceph's.
further_units_of_a_member_restart_only_while_it_is_drained() {
    local before
    pending_library libmonitor m2
    add_unit m2 ceph-crash 'ExecStart=/bin/sleep infinity'
    printf '%s\n' '[Install]' WantedBy=multi-user.target '[Service]' Environment=LD_PRELOAD=/usr/lib/libmonitor.so \
        'ExecStart=/bin/sleep infinity' "ExecStopPost=/bin/sh -c 'echo stop >>/mnt/ceph'" >"$SITE/m2/etc/systemd/system/ceph-mon@.service"
    on m2 systemctl --quiet enable --now ceph-mon@m2
    night incomplete '*ceph-mon@m2.service not restarted*--unit ceph-crash.service*'
    answers 0 healthy adopt ceph --nodes m2 --unit ceph-crash.service --yes --drain 'echo drain >>/mnt/ceph' --undrain 'echo undrain >>/mnt/ceph'
    hurry ceph
    run_occurrence complete
    expect 'drain stop undrain' xargs -a "$SITE/shared/ceph"

    # No plan foresees this restart, which an unrelated package asks for.
    before=$(process_of ceph-mon@m2 m2)
    pending_library libnosy m2 '[ -z "$2" ] || systemctl restart "$(echo ceph)-mon@m2.service"'
    answers 0 succeeded patch --nodes m2 --yes
    expect "$before" process_of ceph-mon@m2 m2
    run_occurrence complete
    expect 'drain stop undrain drain stop undrain' xargs -a "$SITE/shared/ceph"

    answers 0 healthy adopt monitor --nodes m2 --unit ceph-mon@m2.service --yes
    preview 'ceph-mon@m2.service may be part of a Ceph cluster*give monitor.default your own*--check'
    answers 0 "nothing was restarted" upgrade monitor --check true --yes
    hurry monitor
    expect_not '*Ceph cluster*' rollcall schedule set nightly --start 03:00 --length 1h --dry-run
}

# emulator VERSION: its program is a copy of `sleep` with the name of QEMU.
emulator() {
    package emulator "$1"
    with_file /usr/bin/qemu-system-x86_64 755 <"$SITE/m2/usr/bin/sleep"
    ship
}

# The package `virtlxcd` only has a unit with the name of one of libvirt's.
guests_put_off_their_packages_and_the_reboot() {
    local before cause='QEMU guests are running'
    emulator 1
    daemon virtlxcd 1
    pending_library libmanager m2 "$ASKS_FOR_REBOOT"
    install_shipped m2 emulator virtlxcd
    printf '%s\n' '[Service]' Environment=LD_PRELOAD=/usr/lib/libmanager.so |
        install -D -m 644 /dev/stdin "$SITE/m2/etc/systemd/system/virtlxcd.service.d/library.conf"
    on m2 sh -ec 'systemctl daemon-reload; systemctl --quiet enable --now virtlxcd
        setsid -f systemd-run --quiet --scope --unit guest qemu-system-x86_64 infinity >/dev/null 2>&1'
    before=$(process_of virtlxcd m2)
    emulator 2
    daemon virtlxcd 2
    eventually preview "m2: $cause"
    stays_up m2 night incomplete "*not rebooted, because $cause*--package virtlxcd --unit virtlxcd.service*your own*--drain*"
    expect_package m2 libmanager 2
    expect_package m2 emulator 1
    expect_package m2 virtlxcd 1
    expect "$before" process_of virtlxcd m2
    on m2 systemctl stop guest.scope
    night complete '*rebooted: m2*'
    expect_package m2 emulator 2
    expect_package m2 virtlxcd 2
}

guest_in_a_unit_of_its_own_puts_the_restart_off() {
    local before
    pending_library libguest m2
    add_unit m2 appliance Environment=LD_PRELOAD=/usr/lib/libguest.so 'ExecStart=/usr/bin/qemu-system-x86_64 infinity'
    before=$(process_of appliance m2)
    night incomplete '*appliance.service not restarted, because QEMU guests*--unit appliance.service*your own*--drain*'
    expect "$before" process_of appliance m2
    answers 0 healthy adopt appliance --nodes m2 --unit appliance.service --drain 'touch /mnt/migrated' --yes
    hurry appliance
    run_occurrence complete
    expect_not "$before" process_of appliance m2
    test -e "$SITE/shared/migrated"
}

# This `podman` never answers.
unknown_risks_are_named_and_hide_no_other() {
    local unknown='its risks are unknown now, and each night looks again'
    add_unit m2 forgotten 'ExecStart=/bin/sleep infinity'
    printf '#!/bin/sh\nexec sleep infinity\n' | install /dev/stdin "$SITE/m2/usr/local/bin/podman"
    on m2 sh -ec 'systemctl --quiet disable forgotten; mkdir /run/libpod'
    preview "m2: forgotten.service runs but is not enabled*m2: some of $unknown: its containers"
    on m2 sh -ec 'rm -r /usr/local/bin/podman /run/libpod; systemctl stop forgotten'
    on m2 systemctl kill --kill-whom main --signal STOP rollcall-node
    preview "m2: $unknown"
    on m2 sh -ec 'systemctl kill --kill-whom main --signal CONT rollcall-node; systemctl stop rollcall-node'
    eventually expect '*m2*away*' rollcall node list
    preview "m2: $unknown: its agent is not connected"
    on m2 systemctl start rollcall-node
    eventually expect_not '*risks are unknown*' rollcall schedule set nightly --start 03:00 --length 1h --dry-run
}

lone_databases_put_nothing_off() {
    install_from_debian m2 redis-server postgresql-17 mariadb-server etcd-server etcd-client
    on m2 systemctl start redis-server postgresql mariadb etcd
    expect_not '*the database*' rollcall schedule set nightly --start 03:00 --length 1h --dry-run
    pending_library liblone m2 "$ASKS_FOR_REBOOT"
    night complete '*rebooted: m2*'
}

replicating_database_without_a_group_waits() {
    local cause='the database redis-server.service has no group, and'
    on m2 redis-cli config set save ''
    preview "$cause keeps nothing on disk"
    on m2 redis-cli config set requirepass secret
    preview "$cause can't be asked"
    on m2 sh -ec 'systemctl restart redis-server; sed -i "s/^bind .*/bind */; s/^protected-mode yes/protected-mode no/" /etc/redis/redis.conf
        echo "save \"\"" >>/etc/redis/redis.conf; systemctl restart redis-server; redis-cli set kept 1'
    install_from_debian m1 redis-server
    on m1 sh -ec 'echo "replicaof 10.0.0.2 6379" >>/etc/redis/redis.conf; systemctl restart redis-server'
    eventually expect 1 on m1 redis-cli get kept
    on m2 runuser -u postgres -- sh -c 'cd; /usr/lib/postgresql/17/bin/pg_basebackup -R -D standby && touch standby/postgresql.conf &&
        cp /etc/postgresql/17/main/pg_hba.conf standby && /usr/lib/postgresql/17/bin/pg_ctl -s -D standby -o "-p 5433" -l standby.log start'
    eventually preview "the database postgresql@17-main.service has no group, and replicates"
    pending_library libpair "$MEMBERS" "$ASKS_FOR_REBOOT"
    stays_up m2 night incomplete "*m1, m2: not rebooted, because $cause replicates*rollcall discover --adopt*"
    stays_up m2 answers 1 "$cause replicates*--accept unguarded-database" patch --yes
    expect 1 on m1 redis-cli get kept
}

container_that_no_boot_starts_puts_the_reboot_off() {
    cp serving/listen.pl "$SITE/shared"
    on m2 systemd-run --quiet --wait --property KillMode=process \
        podman run --detach --privileged --name legacy --rootfs /srv/image /usr/bin/perl /mnt/listen.pl 8007
    run_container m2 idle
    expect_not '*no boot starts*' rollcall schedule set nightly --start 03:00 --length 1h --dry-run
    install_from_debian m2 libfaketime
    printf '%s\n' '[Service]' "Environment=LD_PRELOAD=$(on m2 sh -c 'echo /usr/lib/*/faketime/libfaketimeMT.so.1') FAKETIME=+25h FAKETIME_DONT_FAKE_MONOTONIC=1" |
        install -D -m 644 /dev/stdin "$SITE/m2/etc/systemd/system/rollcall-node.service.d/tomorrow.conf"
    on m2 sh -ec 'systemctl daemon-reload; systemctl restart rollcall-node'
    eventually preview "m2: no boot starts the podman container legacy"
    expect_not '*container idle*' rollcall schedule set nightly --start 03:00 --length 1h --dry-run
    on m2 sh -ec 'rm /etc/systemd/system/rollcall-node.service.d/tomorrow.conf; systemctl daemon-reload; systemctl restart rollcall-node
        systemctl --quiet disable podman-restart'
    pending_library libpod m2 "$ASKS_FOR_REBOOT"
    eventually preview "m2: no boot starts the podman container shop"
    stays_up m2 night incomplete '*no boot starts the podman container shop*systemctl enable podman-restart.service*'
    stays_up m2 answers 1 "no boot starts the podman container shop*--accept no-autostart" patch --nodes m2 --yes
    answers 0 succeeded patch --nodes m2 --accept no-autostart --yes
}

# m1 is a stock machine with containers. m2 also has a lone database, containers that come and go, a moving port, short jobs
# of cron and of a timer, a site that is broken already, and the unusual services.
ordinary_machines_have_no_false_alarm() {
    local number machine
    install_from_debian m2 redis-server cron openssh-server
    library libevery 0
    install_shipped "$MEMBERS" libevery
    add_unusual_services libevery
    echo '* * * * * root sleep 10' >"$SITE/m2/etc/cron.d/report"
    printf '%s\n' '[Service]' Type=oneshot 'ExecStart=/bin/sleep 2' >"$SITE/m2/etc/systemd/system/export.service"
    printf '%s\n' '[Timer]' OnActiveSec=1 OnUnitInactiveSec=2 AccuracySec=1ms '[Install]' WantedBy=timers.target >"$SITE/m2/etc/systemd/system/export.timer"
    add_listener m2 moving libevery 'listen 0'
    add_listener m2 builder libevery 'while :; do env -u LD_PRELOAD podman run --rm --privileged --rootfs /srv/image /usr/bin/sleep 4; sleep 3; done'
    start_user nginx libevery m2
    printf '%s\n' '[Service]' Environment=LD_PRELOAD=/usr/lib/libevery.so |
        install -D -m 644 /dev/stdin "$SITE/m2/etc/systemd/system/redis-server.service.d/library.conf"
    on m2 sh -ec 'systemctl daemon-reload; systemctl --quiet enable --now export.timer; systemctl restart nginx redis-server'
    # A unit that has crashed a moment ago gets the default time to run steadily.
    configure_agent m2 ''
    for number in $(seq 30); do
        echo "== night $number, after $SECONDS s"
        case $((number % 3)) in
            1) library libevery "$number" ;;
            2) library libevery "$number" '[ "$(hostname)" = m1 ] || touch /run/reboot-required' ;;
        esac
        run_occurrence complete
        for machine in $MEMBERS; do on $machine test ! -e /run/reboot-required; done
        expect_package m2 libevery $((number - (number % 3 == 0)))
    done
    expect '' jq -r 'select(.type != "rollcall.finished").data.summary' "$SITE/messages"
}
