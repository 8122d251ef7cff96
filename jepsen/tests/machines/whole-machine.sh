# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034,SC2086,SC2154 # test-packages.sh reads and sets these variables, and machines expand the quoted text.
# What a patch does to everything on a machine that no group covers, as cases for `run_cases` on m1 and m2.
# No case leaves an update pending or a unit broken.
# shellcheck source=/dev/null
. patches.sh
# shellcheck source=/dev/null
. choice-of-updates.sh

# add_unit MACHINE NAME LINE…: enables and starts a unit with these lines in [Service].
add_unit() {
    printf '%s\n' '[Install]' WantedBy=multi-user.target '[Service]' "${@:3}" >"$SITE/$1/etc/systemd/system/$2.service"
    on "$1" sh -ec "systemctl daemon-reload; systemctl --quiet enable --now $2"
}

# remove_unit MACHINE NAME…
remove_unit() {
    on "$1" sh -c "systemctl --quiet disable --now ${*:2}; systemctl reset-failed"
}

# pending_library NAME "MACHINE…" [SCRIPT]: version 1 is installed, and version 2 with the script is on offer.
pending_library() {
    library "$1" 1
    install_shipped "$2" "$1"
    library "$1" 2 "${3:-:}"
}

# configure_agent MACHINE LINE: it replaces the line of the last call.
configure_agent() {
    sed -i -e "1i $2 # of a test" -e '/# of a test$/d' "$SITE/$1/etc/rollcall/node.toml"
    on "$1" systemctl restart rollcall-node
    eventually answers 0 "" patch --dry-run --nodes "$1"
}

shorten_deadline() {
    local machine
    for machine in $MEMBERS; do configure_agent $machine 'serving_deadline = "20s"'; done
}

unit_that_crashes_after_its_restart_fails_the_step() {
    pending_library libcrash m2 'touch /mnt/crash'
    add_unit m2 crasher Restart=always Environment=LD_PRELOAD=/usr/lib/libcrash.so \
        "ExecStart=/bin/sh -c 'if [ -e /mnt/crash ]; then sleep 3; echo no such table; exit 1; fi; exec sleep infinity'"
    # None of these counts.
    add_unit m2 flapper Restart=always StartLimitInterval=0 "ExecStart=/bin/sh -c 'sleep 1; exit 1'"
    add_unit m2 finisher "ExecStart=/bin/sh -c 'until [ -e /mnt/crash ]; do sleep 0.2; done'"
    add_unit m2 renewer Restart=always "ExecStart=/bin/sh -c 'until rm /mnt/renew 2>/dev/null; do sleep 0.2; done'"
    eventually expect '[1-9]*' property m2 flapper NRestarts
    start_patch
    answers 1 "crasher.service has crashed" rollout status "$patch" --watch --fail-on-pause
    answers 0 "crasher.service*no such table" explain "$patch"
    rm "$SITE/shared/crash"
    on m2 systemctl restart crasher
    (eventually expect "*unit_checks*" rollcall explain "$patch" && touch "$SITE/shared/renew") &
    answers 0 succeeded rollout retry "$patch" --watch --fail-on-pause
    wait $!
    expect 1 property m2 renewer NRestarts
    remove_unit m2 crasher flapper finisher renewer
}

upgrade_that_breaks_another_unit_fails() {
    local upgrade
    daemon breaker 1
    install_shipped m2 breaker
    adopt_unit breaker m2 breaker breaker
    add_unit m2 victim Restart=always \
        "ExecStart=/bin/sh -c 'if [ -e /mnt/broken ]; then sleep 3; echo no such plugin; exit 1; fi; exec sleep infinity'"
    daemon breaker 2 'touch /mnt/broken; systemctl restart victim'
    answers 1 "victim.service has crashed" upgrade breaker --yes
    upgrade=$(rollcall rollout list | grep -om 1 '^r[0-9]*')
    answers 1 "victim.service has" rollout retry "$upgrade" --watch --fail-on-pause
    rm "$SITE/shared/broken"
    on m2 sh -c "systemctl reset-failed; systemctl restart victim"
    answers 0 succeeded rollout retry "$upgrade" --watch --fail-on-pause
    remove_unit m2 victim
}

unit_that_fails_later_pauses_the_patch_before_the_next_machine() {
    pending_library liblate "$MEMBERS"
    add_unit m2 late 'ExecStart=/bin/sleep infinity'
    rollcall node hold m1 --reason test
    start_patch
    eventually expect "*m2*succeeded*" rollcall rollout status "$patch"
    on m2 systemctl kill --signal=KILL late
    rollcall node release m1
    answers 1 "late.service has failed" rollout status "$patch" --watch --fail-on-pause
    expect_package m1 liblate 1
    on m2 systemctl start late
    rollcall rollout resume "$patch"
    finishes "$patch"
    remove_unit m2 late
}

reboot_is_checked_before_and_afterwards() {
    local boot
    boot=$(boot_id m2)
    daemon checked 1
    install_shipped m2 checked
    on m2 systemctl --quiet enable --now checked
    answers 0 healthy adopt checked --nodes m2 --package checked --unit checked --yes --check true --validate 'test ! -e /mnt/invalid' \
        --drain 'echo drain >>/mnt/checked.m2'
    hurry checked
    add_unit m2 fragile 'ExecStartPre=/bin/test ! -e /mnt/no-boot' 'ExecStart=/bin/sleep infinity'
    add_unit m2 manual 'ExecStart=/bin/sleep infinity'
    on m2 systemctl --quiet disable manual
    pending_library libboot m2 'touch /mnt/invalid /mnt/no-boot'
    answers 0 "manual.service runs but is not enabled" patch --nodes m2 --reboot always --dry-run

    on m2 systemd-run --quiet --unit backup systemd-inhibit --what=shutdown --who=backup sleep infinity
    eventually expect '*backup*' on m2 systemd-inhibit --list
    start_patch --nodes m2 --reboot always --accept no-autostart
    eventually expect "*waits for the inhibitor lock of backup*" rollcall logs "$patch"
    eventually answers 0 "waits for the inhibitor lock of backup" explain "$patch"
    answers 4 "waits for the inhibitor lock of backup" rollout status "$patch" --watch --timeout 5s
    expect_hooks checked m2 ""
    on m2 systemctl stop backup
    answers 1 "checked.default would not start" rollout status "$patch" --watch --fail-on-pause
    expect "$boot" boot_id m2

    rm "$SITE/shared/invalid"
    answers 1 "fragile.service has failed" rollout retry "$patch" --watch --fail-on-pause
    has_rebooted m2 "$boot"
    rm "$SITE/shared/no-boot"
    answers 0 succeeded rollout retry "$patch" --watch --fail-on-pause
    expect inactive on m2 systemctl is-active manual
    remove_unit m2 fragile
}

lock_that_begins_during_the_installation_blocks_the_reboot() {
    local boot
    boot=$(boot_id m2)
    configure_agent m2 'inhibitor_timeout = "3s"'
    pending_library libinhibit m2 'systemd-run --unit backup systemd-inhibit --what=shutdown --who=backup sleep infinity
        until systemd-inhibit --list | grep -q backup; do sleep 0.1; done'
    start_patch --nodes m2 --reboot always
    answers 1 "backup*inhibitor_timeout" rollout status "$patch" --watch --fail-on-pause
    expect "$boot" boot_id m2
    on m2 systemctl stop backup
    rollcall rollout stop "$patch"
    configure_agent m2 ""
}

# store NAME VERSION [SYSTEMCTL]: a server that writes its data when it stops. Version 2 moves that file between a stop and a start.
store() {
    package "$1" "$2"
    printf '#!/bin/sh\ntrap "echo recent >/var/lib/%s.%s; exit" TERM\necho start >>/mnt/%s.starts\nsleep infinity &\nwait\n' "$1" "$2" "$1" |
        with_file "/usr/sbin/$1" 755
    printf '[Service]\nExecStart=/usr/sbin/%s\n[Install]\nWantedBy=multi-user.target\n' "$1" | with_file "/usr/lib/systemd/system/$1.service"
    [ "$2" = 1 ] || after_install="${3:-systemctl} stop $1 || true; mv /var/lib/$1.1 /var/lib/$1.moved || true
        ${3:-systemctl} start $1; systemctl is-active $1"
    ship
}

stop_and_start_of_a_script_happen() {
    local server
    for server in stored direct hidden; do store $server 1; done
    install_shipped m2 stored direct hidden
    on m2 systemctl --quiet enable --now stored direct hidden
    add_helper server-tool /bin/systemctl
    store stored 2 && index_packages
    answers 0 succeeded patch --yes
    expect_hooks stored starts "start start"
    store direct 2 /bin/systemctl && index_packages
    answers 0 succeeded patch --yes
    store hidden 2 server-tool && index_packages
    answers 0 succeeded patch --yes
    for server in stored direct hidden; do
        expect recent cat "$SITE/m2/var/lib/$server.moved"
        expect active on m2 systemctl is-active $server
    done
}

# add_helper NAME PROGRAM: a script on m2 that calls the program, and discards its output.
add_helper() {
    printf '#!/bin/sh\nexec %s "$@" >/dev/null 2>&1\n' "$2" | install /dev/stdin "$SITE/m2/usr/bin/$1"
}

# The group that is not drained makes direct calls do nothing.
stop_through_a_helper_happens_or_fails_the_step() {
    local server upgrade
    for server in helped obscure tied; do store $server 1; done
    daemon binder 1 : tied
    install_shipped m2 helped obscure binder
    on m2 systemctl --quiet enable --now helped obscure tied
    adopt_unit binder m2 binder binder
    start_with_library onlooker m2
    add_helper near-tool /bin/systemctl
    add_helper far-tool near-tool
    store helped 2 near-tool && index_packages
    answers 0 succeeded patch --yes
    expect recent cat "$SITE/m2/var/lib/helped.moved"

    store obscure 2 far-tool && index_packages
    start_patch
    answers 1 "a script has tried to stop a unit" rollout status "$patch" --watch --fail-on-pause
    answers 0 succeeded rollout retry "$patch" --watch --fail-on-pause

    store tied 2 far-tool
    daemon binder 2 : tied
    answers 1 "tied.service kept running" upgrade binder --yes
    upgrade=$(rollcall rollout list | grep -om 1 '^r[0-9]*')
    answers 0 succeeded rollout retry "$upgrade" --watch --fail-on-pause
}

restart_and_reload_by_the_full_path_are_not_lost() {
    local before
    add_unit m2 restarted 'ExecStart=/bin/sleep infinity'
    add_unit m2 reread 'ExecStart=/bin/sleep infinity' 'ExecReload=/bin/sh -c "echo reload >>/mnt/reread.m2"'
    before=$(process_of restarted m2)
    pending_library libdirect m2 '/bin/systemctl reload reread || true; /bin/systemctl restart restarted'
    answers 0 succeeded patch --yes
    expect_hooks reread m2 reload
    expect_not "$before" process_of restarted m2
    remove_unit m2 restarted reread
}

socket_gets_the_restart_that_its_script_asks_for() {
    local version
    for version in 1 2; do
        package greeter $version
        printf '[Socket]\nListenStream=127.0.0.1:990%s\n' $version | with_file /usr/lib/systemd/system/greeter.socket
        printf '[Service]\nExecStart=/bin/sleep infinity\n' | with_file /usr/lib/systemd/system/greeter.service
        after_install='systemctl daemon-reload; systemctl restart greeter.socket'
        ship && index_packages
        [ $version = 2 ] || { install_shipped m2 greeter; on m2 systemctl start greeter; }
    done
    answers 0 succeeded patch --yes
    on m2 bash -c ': </dev/tcp/127.0.0.1/9902'
    answers 0 "nothing to patch" patch --yes
}

# stubborn VERSION: a server that ignores its stop signal.
stubborn() {
    package stubborn "$1" && with_daemon
    printf '#!/bin/sh\necho %s >/run/stubborn.version\ntrap "" TERM\nexec sleep infinity\n' "$1" | with_file /usr/sbin/stubborn 755
    printf '[Service]\nExecStart=/usr/sbin/stubborn\nTimeoutStopSec=1\n[Install]\nWantedBy=multi-user.target\n' |
        with_file /usr/lib/systemd/system/stubborn.service
    ship
}

kill_of_a_neighbour_and_a_kill_by_the_shutdown_are_reported() {
    stubborn 1
    daemon front 1 : stubborn
    install_shipped m2 front
    adopt_unit stubborn m2 stubborn stubborn
    adopt_unit front m2 front front
    stubborn 2
    daemon front 2 : stubborn
    answers 0 "succeeded*m2: its service was killed" upgrade front --yes
    answers 0 "succeeded*its service was killed" patch --yes --nodes m2 --reboot always
    printf '[Service]\nKillSignal=SIGKILL\nSuccessExitStatus=SIGKILL\n' |
        install -D -m 644 /dev/stdin "$SITE/m2/etc/systemd/system/stubborn.service.d/quick.conf"
    on m2 systemctl daemon-reload
}

stop_of_a_group_that_is_not_drained_ends_the_installation() {
    local before
    daemon guarded 1
    install_shipped m2 guarded
    adopt_unit guarded m2 guarded guarded
    before=$(process_of guarded m2)
    pending_library libstopper m2 'systemctl stop guarded || true; systemctl is-active guarded >>/mnt/stopper.m2 || true; systemctl start guarded'
    start_patch
    answers 1 "must stop guarded.service" rollout status "$patch" --watch --fail-on-pause
    expect "$before" process_of guarded m2
    expect_hooks stopper m2 ""
    expect_hooks guarded m2 ""
    answers 0 succeeded rollout retry "$patch" --watch --fail-on-pause
    expect_hooks stopper m2 inactive
    expect_hooks guarded m2 "drain 1 undrain 1"
    expect_package m2 libstopper 2
    expect_running m2 guarded 1
    library libstopper 3 'unit=$(echo guarded); /bin/systemctl stop $unit'
    answers 0 succeeded patch --yes
    expect_hooks guarded m2 "drain 1 undrain 1 drain 1 undrain 1"
    expect_running m2 guarded 1
}

reload_of_a_groups_unit_is_not_lost() {
    daemon reloaded 1
    install_shipped m2 reloaded
    printf '[Service]\nExecReload=/bin/sh -c "echo reload >>/mnt/reloaded.m2"\n' |
        install -D -m 644 /dev/stdin "$SITE/m2/etc/systemd/system/reloaded.service.d/reload.conf"
    adopt_unit reloaded m2 reloaded reloaded
    pending_library librules m2 'systemctl reload reloaded'
    answers 0 succeeded patch --yes
    expect_hooks reloaded m2 reload
}

config_spares_a_unit_for_good() {
    local before
    daemon memory 1
    install_shipped m2 memory
    on m2 systemctl --quiet enable --now memory
    before=$(process_of memory m2)
    daemon memory 2 'systemctl stop memory; systemctl start memory'
    echo '$nrconf{override_rc}{qr(^memory)} = 0;' | install -D -m 644 /dev/stdin "$SITE/m2/etc/needrestart/conf.d/local.conf"
    answers 0 "needrestart's config spares memory.service" patch --dry-run
    configure_agent m2 'no_restart = ["memo*"]'
    answers 0 "memory.service is spared, but its own package is updated*succeeded" patch --yes
    expect "$before" process_of memory m2
    configure_agent m2 ""
    answers 0 succeeded patch --yes
    expect_running m2 memory 2
}

# The module's path decides, so any interpreter shows it.
interpreter_is_restarted_after_its_module_has_changed() {
    local version
    for version in 1 2 3; do
        package module $version && echo "\$loaded = $version;" | with_file /usr/share/perl5/Loaded.pm && ship
        case $version in
            1)
                install_shipped m2 module
                echo 'use Loaded; system "echo $loaded >/run/scripted.version"; sleep' >"$SITE/m2/usr/local/bin/scripted"
                add_unit m2 scripted 'ExecStart=/usr/bin/perl /usr/local/bin/scripted'
                ;;
            2) index_packages && answers 0 "scripted.service*succeeded" patch --yes ;;
            3) install_shipped m2 module && answers 0 "restarts scripted.service*succeeded" patch --yes ;;
        esac
        expect_running m2 scripted $version
    done
    answers 0 "nothing to patch" patch --yes
    remove_unit m2 scripted
}

deleted_file_counts_only_if_a_package_has_owned_it() {
    local version before
    for version in 1 2; do
        package vendor $version && with_file /opt/vendor-$version/lib.so <"$(echo "$SITE"/m1/usr/lib/*/liblzf.so.1)" && ship
        [ $version = 2 ] || install_shipped m2 vendor
    done
    add_unit m2 vendored "ExecStart=/bin/sh -c 'LD_PRELOAD=\$\$(echo /opt/vendor-*/lib.so) exec sleep infinity'"
    add_unit m2 unpacker "ExecStartPre=/bin/sh -c 'cp /opt/vendor-*/lib.so /opt/unpacked.so'" \
        "ExecStart=/bin/sh -c 'LD_PRELOAD=/opt/unpacked.so exec sleep infinity'"
    eventually on m2 grep -q unpacked.so "/proc/$(property m2 unpacker MainPID)/maps"
    rm "$SITE/m2/opt/unpacked.so"
    before=$(process_of unpacker m2)
    index_packages
    answers 0 "vendored.service*succeeded" patch --yes --no-restart vendored
    answers 0 "restarts vendored.service*succeeded" patch --yes
    on m2 grep -q vendor-2 "/proc/$(property m2 vendored MainPID)/maps"
    expect "$before" process_of unpacker m2
    remove_unit m2 vendored unpacker
}

server_of_an_init_script_is_restarted() {
    pending_library libsysv m2
    install /dev/stdin "$SITE/m2/etc/init.d/sysv" <<'END'
#!/bin/sh
case $1 in
    start) LD_PRELOAD=/usr/lib/libsysv.so setsid sleep infinity & echo $! >/run/sysv.pid; echo start >>/mnt/sysv.m2 ;;
    stop) kill "$(cat /run/sysv.pid)" ;;
esac
END
    on m2 sh -ec 'systemctl daemon-reload; systemctl start sysv'
    answers 0 "restarts sysv.service*succeeded" patch --yes
    expect_hooks sysv m2 "start start"
    library libsysv 3 'sed -i "s/sleep infinity/sleep 1/" /etc/init.d/sysv'
    start_patch
    answers 1 "sysv.service has lost its server" rollout status "$patch" --watch --fail-on-pause
    on m2 sh -c "systemctl stop sysv; systemctl reset-failed"
    answers 0 succeeded rollout retry "$patch" --watch --fail-on-pause
}

plan_foresees_a_reboot_that_a_script_asks_for() {
    library libasks 1 '[ -z "$2" ] || touch /run/reboot-required'
    install_shipped m2 libasks
    library libasks 2
    answers 0 "reboot yes: *libasks" patch --dry-run
    answers 0 succeeded patch --yes
}

# pair VERSION [SCRIPT]: two packages that need each other's version. The script runs before the second is unpacked.
pair() {
    package pair-base "$1" && ship
    package pair-top "$1" && before_install=${2:-} && ship
    dpkg-deb --raw-extract "$SITE/apt/pair-top_$1_all.deb" "$SITE/pair$1"
    echo "Pre-Depends: pair-base (= $1)" >>"$SITE/pair$1/DEBIAN/control"
    dpkg-deb -Znone --build "$SITE/pair$1" "$SITE/apt/pair-top_$1_all.deb" >/dev/null
    index_packages
}

interrupted_installation_with_unmet_dependencies_finishes_offline() {
    pair 1
    install_shipped m2 pair-top
    pair 2 'touch /mnt/unpacking; while [ -e /mnt/hold-script ]; do sleep 0.1; done; [ ! -e /mnt/fail-script ]'
    touch "$SITE/shared/"{hold,fail}-script
    start_patch
    eventually test -e "$SITE/shared/unpacking"
    cut_power m2
    rm "$SITE/shared/hold-script" "$SITE"/apt/pair-*
    boot m2
    eventually answers 1 "script failed" rollout status "$patch" --watch --fail-on-pause
    rm "$SITE/shared/fail-script"
    answers 0 succeeded rollout retry "$patch" --watch --fail-on-pause
    expect_package m2 pair-top 2
    index_packages
}

# repair_as_advised PATTERN: the patch is refused, and the command in its advice works under `run`.
repair_as_advised() {
    local advice
    answers 1 "$1" patch --yes
    advice=$({ rollcall patch --yes 2>&1 || true; } | tr -s ' \n`' ' ' | sed 's/.* run //')
    answers 0 succeeded run --nodes m2 --yes -- $advice
    answers 0 succeeded patch --yes
}

each_advised_repair_works_under_run() {
    pending_library libjournal m2
    echo '{"entries": [' | install -D /dev/stdin "$SITE/m2/var/lib/rollcall-node/tasks/packages/history.json"
    repair_as_advised "history.json is damaged"

    library libjournal 3
    package needy 1 absent && ship
    package absent 1 && ship && index_packages
    on m2 sh -c 'apt-get -qq update; dpkg --unpack /srv/apt/needy_1_all.deb'
    repair_as_advised "dpkg has not finished installing needy"
    expect_package m2 needy 1
}

UNIT_CASES="shorten_deadline unit_that_crashes_after_its_restart_fails_the_step
    unit_that_fails_later_pauses_the_patch_before_the_next_machine
    reboot_is_checked_before_and_afterwards lock_that_begins_during_the_installation_blocks_the_reboot
    config_spares_a_unit_for_good server_of_an_init_script_is_restarted shorten_deadline upgrade_that_breaks_another_unit_fails"
SCRIPT_CASES="stop_and_start_of_a_script_happen stop_of_a_group_that_is_not_drained_ends_the_installation
    interpreter_is_restarted_after_its_module_has_changed deleted_file_counts_only_if_a_package_has_owned_it
    old_kernels_are_removed_on_request"
HIDDEN_EFFECT_CASES="stop_through_a_helper_happens_or_fails_the_step restart_and_reload_by_the_full_path_are_not_lost
    socket_gets_the_restart_that_its_script_asks_for kill_of_a_neighbour_and_a_kill_by_the_shutdown_are_reported"
APT_CASES="reload_of_a_groups_unit_is_not_lost plan_foresees_a_reboot_that_a_script_asks_for
    interrupted_installation_with_unmet_dependencies_finishes_offline each_advised_repair_works_under_run
    planning_waits_for_the_lock_and_says_so phased_update_is_installed_as_the_plan_shows sources_of_the_next_release_are_refused"
