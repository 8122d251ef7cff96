# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034,SC2086,SC2154 # test-packages.sh reads and sets these variables, and machines expand the quoted text.
# `patch`, `run` and `node drain`, as cases for `run_cases` on m1 and m2. m1 is the peer. No case leaves an update pending.
# shellcheck source=/dev/null
. transactions.sh

# library NAME VERSION [SCRIPT]: the script runs at the end of its installation.
library() {
    package "$1" "$2"
    with_file "/usr/lib/$1.so" <"$(echo "$SITE"/m1/usr/lib/*/liblzf.so.1)"
    after_install=${3:-:}
    ship
    index_packages
}

# start_user UNIT LIBRARY "MACHINE…": the unit loads the library, and notes its starts where its hooks note their calls.
start_user() {
    local machine
    for machine in $3; do
        printf '%s\n' '[Service]' "Environment=LD_PRELOAD=/usr/lib/$2.so" "ExecStartPre=/bin/sh -c 'echo start >>/mnt/$1.%H'" |
            install -D -m 644 /dev/stdin "$SITE/$machine/etc/systemd/system/$1.service.d/library.conf"
    done
    on_each "$3" sh -ec "systemctl daemon-reload; systemctl --quiet enable --now $1"
}

# start_with_library NAME "MACHINE…": a group of this name, whose service uses version 1 of libNAME.
start_with_library() {
    library "lib$1" 1
    daemon "$1" 1
    install_shipped "$2" "$1" "lib$1"
    start_user "$1" "lib$1" "$2"
    adopt_unit "$1" "$2" "$1" "$1"
}

# withdraw NAME VERSION
withdraw() {
    rm -f "$SITE/apt/$1_$2"_*.deb "$SITE/shared/rpms/noarch/$1-$2-1.noarch.rpm"
    index_packages
}

# start_patch ARGUMENT…: sets $patch to its id.
start_patch() {
    patch=$(rollcall patch --yes --no-watch "$@" -o json | jq -r .rollout.rollout_id)
}

library_update_restarts_its_users_once() {
    local machine unit
    start_with_library served "$MEMBERS"
    for unit in plain spared idle; do daemon $unit 1; done
    install_shipped "$MEMBERS" plain spared idle
    start_user plain libserved "$MEMBERS"
    start_user spared libserved "$MEMBERS"
    start_user idle libserved m1
    on m1 systemctl stop idle
    library libserved 2 'systemctl try-restart served plain spared; /bin/systemctl try-restart served plain'
    daemon served 2

    answers 0 "libserved*served: adopted*served.default*plain.service*reboot no" patch --dry-run
    expect_package m1 libserved 1
    answers 0 "succeeded*still on replaced files: spared.service" patch --yes --no-restart spared
    answers 0 "nothing to patch" patch --yes --no-restart spared
    for machine in $MEMBERS; do
        expect_package "$machine" libserved 2
        expect_package "$machine" served 1
        expect_hooks served "$machine" "start drain 1 start undrain 1"
        expect_hooks plain "$machine" "start start"
        expect_hooks spared "$machine" start
    done
    expect_hooks idle m1 start

    # This restart takes no service down.
    answers 0 succeeded patch --yes --parallel 2
    expect_hooks spared m2 "start start"
    expect_hooks served m2 "start drain 1 start undrain 1"
    expect "" on m2 sh -c 'grep -s "libserved.* (deleted)" /proc/[0-9]*/maps'
}

jailed_process_is_restarted() {
    library libjailed 1
    daemon jailed 1
    install_shipped m2 jailed libjailed
    mkdir -p "$SITE/m2/etc/systemd/system/jailed.service.d"
    printf '%s\n' '[Service]' ExecStart= "ExecStart=/usr/bin/perl -e 'chroot q(/srv) or die; sleep'" \
        >"$SITE/m2/etc/systemd/system/jailed.service.d/jail.conf"
    start_user jailed libjailed m2
    eventually expect /srv on m2 readlink "/proc/$(property m2 jailed MainPID)/root"
    library libjailed 2
    answers 0 "jailed.service*succeeded" patch --yes
    expect_hooks jailed m2 "start start"
}

script_reaches_no_group_through_an_umbrella_unit_or_a_start() {
    start_with_library covered m2
    printf '%s\n' '[Service]' Type=oneshot RemainAfterExit=yes ExecStart=/bin/true >"$SITE/m2/etc/systemd/system/umbrella.service"
    printf '%s\n' '[Unit]' PartOf=umbrella.service >"$SITE/m2/etc/systemd/system/covered.service.d/umbrella.conf"
    on m2 sh -ec 'systemctl daemon-reload; systemctl start umbrella'
    library libumbrella 1
    install_shipped m2 libumbrella
    library libumbrella 2 'systemctl restart umbrella'
    answers 0 succeeded patch --yes
    answers 0 "nothing to patch" patch --yes
    expect_hooks covered m2 start

    on m2 systemctl stop covered
    library libumbrella 3 'systemctl start covered'
    answers 0 succeeded patch --yes
    expect_hooks covered m2 start
    on m2 systemctl start covered
}

command_runs_drained_and_a_drained_machine_returns() {
    start_with_library busy "$MEMBERS"
    # The machines go in the order in which they have joined, and they join at the same time.
    answers 0 "@(m1 on m1*m2 on m2|m2 on m2*m1 on m1)*succeeded" run --group busy --restart --yes -- \
        sh -c 'echo command >>/mnt/busy.$ROLLCALL_NODE; echo on $ROLLCALL_NODE'
    expect_hooks busy m2 "start drain 1 command start undrain 1"

    : >"$SITE/shared/busy.m2"
    answers 0 "" node drain m2 --until 1h --reason "new disk" --yes
    expect_hooks busy m2 "drain 1"
    shut_down m2
    answers 0 "m2: not updated" patch --yes
    boot m2
    answers 0 "" node in m2
    eventually expect_hooks busy m2 "drain 1 start*undrain 1"
    eventually expect '*no tokens*' rollcall token list
}

# The package's other plugins lack their configs on Debian, and then fail.
add_needs_restarting() {
    [ ! -e "$SITE/$1/usr/bin/dnf5" ] || return 0
    free_localtime "$1"
    on "$1" apt -qqy --no-install-recommends install dnf-plugins-core &>"$SITE/install.log" || { cat "$SITE/install.log" >&2; return 1; }
    on "$1" find /usr/lib/python3/dist-packages/dnf-plugins -name '*.py' ! -name needs_restarting.py -delete
}

# With apt, the signal shows only after the installation. dnf has it for this package's name.
only_the_machine_with_the_signal_reboots() {
    local peer_boot boot signal='touch /run/reboot-required'
    [ "$MANAGER" = apt ] || add_needs_restarting m2
    start_with_library boots m2
    peer_boot=$(boot_id m1) boot=$(boot_id m2)
    library linux-firmware 1 "$signal"
    install_shipped m2 linux-firmware
    library linux-firmware 2 "$signal"
    answers 0 "succeeded*a reboot is due" patch --yes --reboot never
    expect_package m2 linux-firmware 2
    expect "$boot" boot_id m2
    expect_hooks boots m2 start

    answers 0 succeeded patch --yes
    has_rebooted m2 "$boot"
    expect_hooks boots m2 "start drain 1 start*undrain 1"

    boot=$(boot_id m2)
    library linux-firmware 3 "$signal"
    answers 0 "succeeded*m2: patched: 1 update*reboot" patch --yes
    has_rebooted m2 "$boot"
    expect_package m2 linux-firmware 3
    answers 0 "nothing to patch" patch --yes
    expect "$peer_boot" boot_id m1
    [ "$MANAGER" = apt ] || plan_foresees_the_reboots_that_dnf_asks_for
}

# dnf5 has a longer list than dnf 4, which takes further names from files.
plan_foresees_the_reboots_that_dnf_asks_for() {
    local boot core_package further=gnutls
    if ! on m2 test -x /usr/bin/dnf5; then
        further=gpu-driver
        echo $further | install -D -m 644 /dev/stdin "$SITE/m2/etc/dnf/plugins/needs-restarting.d/gpu.conf"
    fi
    library microcode_ctl 1
    library $further 1
    install_shipped m2 microcode_ctl $further
    # dnf asks for a reboot after the first installation too, and that must not count.
    shut_down m2
    boot m2
    for core_package in microcode_ctl $further; do
        eventually answers 0 "nothing to patch" patch --dry-run
        boot=$(boot_id m2)
        library $core_package 2
        answers 0 "reboot*$core_package" patch --dry-run
        answers 0 succeeded patch --yes
        has_rebooted m2 "$boot"
    done
}

mirror_that_is_down_stops_the_patch_before_it_begins() {
    local source=$SITE/m2/etc/apt/sources.list.d/down.list
    library libmirrored 1
    install_shipped "$MEMBERS" libmirrored
    library libmirrored 2
    if [ "$MANAGER" = apt ]; then
        echo 'deb [trusted=yes] http://127.0.0.1:9/ ./' >"$source"
    else
        source=$SITE/m2/etc/yum.repos.d/down.repo
        printf '[down]\nname=down\nbaseurl=http://127.0.0.1:9/\nskip_if_unavailable=1\n' >"$source"
    fi
    answers 1 "m2: $MANAGER can't refresh a repository" patch --yes
    expect_package m1 libmirrored 1
    rm "$source"
    answers 0 succeeded patch --yes
    expect_package m2 libmirrored 2
}

like_installs_the_same_versions_or_names_the_withdrawn_one() {
    library libstaged 1
    install_shipped "$MEMBERS" libstaged
    library libstaged 2
    start_patch --nodes m1
    finishes "$patch"
    library libstaged 3
    answers 1 "1h" patch --yes --like "$patch" --min-age 1h
    if [ "$MANAGER" = apt ]; then
        install_shipped m1 --allow-downgrades libstaged=1
        answers 1 "libstaged was downgraded from 2 to 1 on m1" patch --yes --like "$patch"
        expect_package m2 libstaged 1
        install_shipped m1 libstaged=2
    fi
    answers 0 succeeded patch --yes --like "$patch"
    expect_package m1 libstaged 2
    expect_package m2 libstaged 2

    start_patch --nodes m1
    finishes "$patch"
    library libstaged 4
    withdraw libstaged 3
    answers 1 "m2: no source of this machine offers libstaged*3* any more" patch --yes --like "$patch"
    expect_package m2 libstaged 2
    answers 0 succeeded patch --yes
}

# mark_as_security NAME VERSION: it holds until the next `index_packages`.
mark_as_security() {
    if [ "$MANAGER" = apt ]; then
        mkdir -p "$SITE/apt/test-security"
        sed -n "/^Package: $1\$/,/^\$/p" "$SITE/apt/Packages" >"$SITE/apt/test-security/Packages"
        echo 'deb [trusted=yes] file:/srv/apt test-security/' | tee "$SITE"/m{1,2}/etc/apt/sources.list.d/security.list >/dev/null
    else
        echo "<updates><update type='security'><id>TEST-1</id><title>fix</title><pkglist><collection>
            <package name='$1' epoch='0' version='$2' release='1' arch='noarch'/></collection></pkglist></update></updates>" \
            >"$SITE/shared/updateinfo.xml"
        on m1 modifyrepo_c /mnt/updateinfo.xml /mnt/rpms/repodata
    fi
}

security_patch_lists_what_it_leaves_out() {
    local version name
    for version in 1 2; do
        for name in libfixed libfeature; do library $name $version; done
        [ $version = 2 ] || install_shipped "$MEMBERS" libfixed libfeature
    done
    mark_as_security libfixed 2
    answers 0 "libfixed*(security)*libfeature: no*security update*succeeded" patch --yes --security
    expect_package m2 libfixed 2
    expect_package m2 libfeature 1
    answers 0 "libfeature: *exclude*nothing to patch" patch --yes --exclude 'libfeat*'
    answers 0 succeeded patch --yes
    expect_package m2 libfeature 2
}

# ship_kernel VERSION: sets $kernel to the package that one installs.
ship_kernel() {
    if [ "$MANAGER" = apt ]; then
        package "linux-image-$1.0-test" "$1" && ship
        kernel=linux-image-test && package $kernel "$1" "linux-image-$1.0-test" && ship
    else
        kernel="kernel-core" && package $kernel "$1" && ship
    fi
    index_packages
}

full_boot_folder_is_named_before_anything_is_installed() {
    ship_kernel 1
    install_shipped m2 $kernel
    ship_kernel 2
    on m2 mount -t tmpfs -o size=1m tmpfs /boot
    answers 1 "m2: /boot has 1 MiB free*remove an old kernel" patch --yes
    expect_package m2 $kernel 1
    on m2 umount /boot
    answers 0 succeeded patch --yes
    expect_package m2 $kernel 2
}

# Another installation begins while the service drains.
patch_waits_for_the_lock_and_plans_again() {
    start_with_library waits m2
    library libwaits 2
    library libother 1 'touch /mnt/locked; while [ -e /mnt/locked ]; do sleep 0.1; done'
    touch "$SITE/shared/hold"
    start_patch
    eventually expect_hooks waits m2 "start drain 1"
    install_shipped m2 libother &
    eventually test -e "$SITE/shared/locked"
    rm "$SITE/shared/hold"
    eventually expect "*$MANAGER is locked by process*" rollcall logs "$patch"
    expect_hooks waits m2 "start drain 1"
    rm "$SITE/shared/locked"
    wait $!
    finishes "$patch"
    expect_package m2 libwaits 2
    expect_hooks waits m2 "start drain 1 start undrain 1"
}

patch_survives_the_agent_and_a_power_cut() {
    local waits='echo begin >>/mnt/script; while [ -e /mnt/hold-script ]; do sleep 0.1; done; echo end >>/mnt/script'
    start_with_library outage m2
    library liboutage 2 "$waits"
    touch "$SITE/shared/hold-script"
    start_patch
    eventually expect begin cat "$SITE/shared/script"
    on m2 systemctl kill --kill-whom=main --signal=KILL rollcall-node
    rm "$SITE/shared/hold-script"
    finishes "$patch"
    expect $'begin\nend' cat "$SITE/shared/script"
    expect_hooks outage m2 "start drain 1 start undrain 1"

    library liboutage 3 "$waits"
    rm "$SITE/shared/script" && touch "$SITE/shared/hold-script"
    start_patch
    eventually expect begin cat "$SITE/shared/script"
    cut_power m2
    boot m2
    eventually expect $'begin\nbegin' cat "$SITE/shared/script"
    rm "$SITE/shared/hold-script"
    eventually finishes "$patch"
    expect_package m2 liboutage 3
    expect_running m2 outage 1
    answers 0 "nothing to patch" patch --yes
}

failure_pauses_before_the_next_machine() {
    library libfrail 1
    daemon frail 1
    install_shipped "$MEMBERS" frail libfrail
    start_user frail libfrail "$MEMBERS"
    on_each "$MEMBERS" sh -ec 'printf "[Service]\nExecStartPre=/bin/test ! -e /mnt/broken\n" >/etc/systemd/system/frail.service.d/z.conf
        systemctl daemon-reload'
    library libfrail 2 'echo the script has run; [ -e /mnt/repaired ]'
    touch "$SITE/shared/broken"
    start_patch
    answers 1 "install failed" rollout status "$patch" --watch --fail-on-pause
    answers 0 "the script has run" logs "$patch"
    touch "$SITE/shared/repaired"
    answers 1 "frail.service did not come back" rollout retry "$patch" --watch --fail-on-pause
    # Only one machine has tried the restart.
    expect 3 eval 'cat "$SITE"/shared/frail.m? | wc -l'
    rm "$SITE/shared/broken"
    answers 0 succeeded rollout retry "$patch" --watch --fail-on-pause
    expect_running m1 frail 1
    expect_running m2 frail 1
    expect_package m1 libfrail 2
    expect_package m2 libfrail 2
}

# With dnf, test packages take over the installed programs.
ship_rollcall() {
    local program
    [ "$MANAGER" != apt ] || { build_packages deb "$1" >/dev/null && publish "$SITE/shared/$1"/*.deb; return; }
    for program in rollcall-node rollcall-coordinator; do
        package $program "$1"
        with_file /usr/bin/$program 755 <"$SITE/m1/usr/bin/$program"
        after_install="systemctl try-restart $program"
        ship
    done
    index_packages
}

patch_upgrades_the_agent_the_peer_and_systemd() {
    local machine before
    start_with_library stays "$MEMBERS"
    if [ "$MANAGER" = dnf ]; then
        ship_rollcall 1
        install_shipped "$MEMBERS" rollcall-node rollcall-coordinator
        eventually answers 0 "nothing to patch" patch --yes
    fi
    before=$(process_of stays $MEMBERS)
    ship_rollcall 2
    on m2 sh -ec 'cd /usr/lib/systemd; cp -p systemd copy; mv copy systemd'
    answers 0 "rollcall-node*succeeded" patch --yes
    for machine in $MEMBERS; do
        on "$machine" test /usr/bin/rollcall-node -ef "/proc/$(property "$machine" rollcall-node MainPID)/exe"
    done
    on m1 test /usr/bin/rollcall-coordinator -ef "/proc/$(property m1 rollcall-coordinator MainPID)/exe"
    on m2 test /usr/lib/systemd/systemd -ef /proc/1/exe
    expect "$before" process_of stays $MEMBERS
    answers 0 "nothing to patch" patch --yes
}

# apt holds an inhibitor lock while it installs. From version 257 on, systemd then refuses even root's `shutdown`.
let_scripts_schedule_shutdowns() {
    echo 'DPkg::Inhibit-Shutdown "false";' >"$SITE/$1/etc/apt/apt.conf.d/no-inhibitor"
}

expect_no_scheduled_shutdown() {
    on "$1" test ! -e /run/systemd/shutdown/scheduled
}

patch_takes_over_the_reboot_of_a_script() {
    local boot
    let_scripts_schedule_shutdowns m2
    start_with_library timed m2
    library libfirmware 1
    install_shipped m2 libfirmware
    boot=$(boot_id m2)
    library libfirmware 2 'shutdown -r +1'
    answers 0 "succeeded*a reboot is due" patch --yes --reboot never
    expect_no_scheduled_shutdown m2
    expect "$boot" boot_id m2
    answers 0 succeeded patch --yes
    has_rebooted m2 "$boot"

    boot=$(boot_id m2)
    library libfirmware 3 'shutdown -r +1'
    answers 0 "succeeded*m2: patched: 1 update*reboot" patch --yes
    has_rebooted m2 "$boot"
    expect_hooks timed m2 "start drain 1 start*undrain 1 drain 1 start*undrain 1"
    answers 0 "nothing to patch" patch --yes
}

upgrade_takes_over_the_reboot_of_a_script() {
    local boot
    let_scripts_schedule_shutdowns m2
    daemon driver 1 '[ ! -e /mnt/going-back ] || shutdown -r +1'
    install_shipped m2 driver
    adopt_unit driver m2 driver driver
    boot=$(boot_id m2)
    daemon driver 2 'touch /mnt/going-back; exit 1'
    answers 1 "previous packages are restored" upgrade driver --yes
    expect_no_scheduled_shutdown m2
    expect "$boot" boot_id m2
    rollcall rollout stop driver

    daemon driver 3 'shutdown -r +1'
    answers 0 succeeded upgrade driver --yes
    has_rebooted m2 "$boot"
    expect_running m2 driver 3
}

SCHEDULED_REBOOT_CASES="patch_takes_over_the_reboot_of_a_script upgrade_takes_over_the_reboot_of_a_script"
RESTART_CASES="jailed_process_is_restarted script_reaches_no_group_through_an_umbrella_unit_or_a_start
    command_runs_drained_and_a_drained_machine_returns"
PLAN_CASES="only_the_machine_with_the_signal_reboots mirror_that_is_down_stops_the_patch_before_it_begins
    like_installs_the_same_versions_or_names_the_withdrawn_one security_patch_lists_what_it_leaves_out
    full_boot_folder_is_named_before_anything_is_installed"
FAULT_CASES="patch_waits_for_the_lock_and_plans_again patch_survives_the_agent_and_a_power_cut
    failure_pauses_before_the_next_machine patch_upgrades_the_agent_the_peer_and_systemd"
