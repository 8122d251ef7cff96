# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034,SC2086,SC2154 # test-packages.sh reads and sets these variables, and lists are split into words.
# Patches the kernel of an emulated machine, because a container has its host's. It needs pages.sh.
# m1 has the CLI, m2 is the guest, and the container m3 gets each update after it. The cases follow each other on that guest.
# shellcheck source=/dev/null
. schedules.sh
. kernels/guest.sh
. kernels/packages.sh
MANAGER=apt KERNEL=linux-image-cloud-amd64 DEADLINE=90
export EVENTUALLY_SECONDS=1200

rollcall() {
    on m1 env ROLLCALL_TIMEOUT=20m rollcall "$@"
}

# prepare_site PEER: the service needs a module of the kernel, and writes each start to the serial port.
prepare_site() {
    local release
    boot_with_packages m1 m2 m3
    on m1 sh -c 'apt-get install -qy ./rollcall_*.deb >/dev/null'
    on "$1" sh -c 'apt-get install -qy ./rollcall-coordinator_*.deb >/dev/null'
    on_each "m2 m3" sh -c 'apt-get install -qy ./rollcall-node_*.deb >/dev/null; mkdir -p /etc/kernel/postinst.d'
    install_from_debian m2 udev initramfs-tools zstd grub2-common
    [ "$FIRMWARE" != bios ] || install_from_debian m2 grub-pc-bin
    [ "$FIRMWARE" != bios ] || on m2 grub-mkimage -O i386-pc -o /mnt/grub -p '(hd0,msdos2)/boot/grub' biosdisk part_msdos ext2
    for release in "${RELEASES[@]}"; do unpack_kernel "$release"; done
    package app 1 && with_daemon
    printf '%s\n' '#!/bin/sh -e' '[ -e /run/systemd/container ] || modprobe loop' 'hold "$(uname -r)"' \
        'echo "event: start on $(uname -r)" >/dev/ttyS0' 'exec sleep infinity' | with_file /usr/sbin/app 755
    ship
    package tool 0 && ship
    ship_kernel "${RELEASES[0]}"
    prepare_guest
    install_from_debian "m2 m3" app tool $KERNEL
    on m2 sh -ec 'apt-get clean; systemctl -q enable app'
    sed -i "1i serving_deadline = \"${DEADLINE}s\"\nreboot_command = [\"sh\", \"-c\", \"hold armed; systemctl reboot\"]" "$SITE/m2/etc/rollcall/node.toml"
    on "$1" rollcall-coordinator init >"$SITE/invitations"
    grep rollcall-user- "$SITE/invitations" | on m1 bash -e
    on_each "m2 m3" bash -ec "$(grep rollcall-node- "$SITE/invitations")"
    make_disk "${RELEASES[0]}"
}

start_guest() {
    switch_on
    eventually expect "*done*" in_guest update-grub
    expect_nodes 2
    answers 0 healthy adopt app --nodes m2 --package app --check true --yes \
        --drain 'echo event: drain >/dev/ttyS0' --undrain 'hold undrain; echo event: undrain >/dev/ttyS0'
    set_policy app 'min_healthy_time = "1s"' 'healthy_deadline = "1m"' 'stale_after = "1m"'
    setsid -f python3 nights/inbox.py 10.0.0.254 9099 >>"$SITE/messages" 2>/dev/null
    echo http://10.0.0.254:9099/ | rollcall notify add chat
    set_schedule --nodes "$PATCHED"
}

# Waits for the end of the night that runs.
await_night() {
    until [[ $(occurrences status 2>&1) =~ ^(complete|incomplete|paused|stopped) ]]; do sleep 2; done
    expect "$1*" occurrences status || { rollcall schedule list nightly; return 1; }
}

# night OUTCOME: m3 is held until the guest's turn has begun, because it plans sooner and would go first.
night() {
    rollcall node hold m3 >/dev/null
    rollcall schedule start nightly >/dev/null
    eventually expect "drain*" events
    rollcall node release m3 >/dev/null
    await_night "$1"
}

running_kernel() {
    in_guest 'uname -r'
}

# The release after the one that runs.
next_release() {
    printf '%s\n' "${RELEASES[@]}" | grep -xFA1 "$(running_kernel)" | sed -n 2p
}

# reboot_guest RELEASE: a person reboots it, and that kernel runs afterwards.
reboot_guest() {
    local boot query='cat /proc/sys/kernel/random/boot_id'
    boot=$(in_guest "$query")
    in_guest 'systemctl reboot'
    eventually expect "!($boot|*[!0-9a-f-]*|)" in_guest "$query"
    expect "$1" running_kernel
}

# own_default RELEASE: without one, GRUB has its stock default again.
own_default() {
    local setting=${1:+"GRUB_DEFAULT='gnulinux-advanced-$ROOT_UUID>gnulinux-$1-advanced-$ROOT_UUID'"}
    expect "*done*" in_guest "echo \"$setting\" >/etc/default/grub.d/own.cfg; update-grub"
}

suspects() {
    rollcall quarantine list -o json | jq -r '.suspects[].versions[] | "\(.name)=\(.version)"' | sort
}

expect_nothing_of_ours() {
    expect "" in_guest 'find /boot /etc/apt /etc/kernel /etc/systemd/system -name "*rollcall-[kpt]*" -o -name zzz-rollcall -o -name custom.cfg'
}

# falls_back DEFECT FAILURE [EVENTS]: a new build of the next release comes with another update. Earlier builds stay suspect.
falls_back() {
    local old new build on_second earlier
    mapfile -t earlier < <(suspects)
    old=$(running_kernel) new=$(next_release)
    on_second=$(installed_version m3 $KERNEL)
    ship_kernel "$new" "$1"
    build=$(<"$SITE/last-build")
    package tool "$build" && ship && index_packages
    night incomplete
    expect "drain,${3:+$3,}start on $old,undrain" events
    expect "$(printf '%s\n' "${earlier[@]}" "linux-image-$new=$build" "$KERNEL=$build" | sort)" suspects
    expect "$build" in_guest "dpkg-query -Wf '\${Version}' tool"
    if [[ $PATCHED = *m3* ]]; then
        expect_package m3 tool "$build"
        expect_package m3 $KERNEL "$on_second"
    fi
    expect "*ii*" in_guest "dpkg -l linux-image-$old"
    expect "*linux-image-6*" in_guest 'apt-config dump APT::NeverAutoRemove'
    answers 0 "no concerns" status
    eventually expect "*m2: it $2 with kernel $new, and has fallen back*" cat "$SITE/messages"
    expect 1 grep -c . "$SITE/messages"
}

kernel_that_panics_falls_back() {
    expect "*a new kernel that fails falls back*" in_guest 'rollcall-node survey'
    falls_back panic "did not boot" panic
}

kernel_without_its_root_driver_falls_back() {
    falls_back no-root-driver "did not boot" "no root"
}

# systemd waits for the network for longer than this deadline, so the agent does not start.
kernel_without_a_network_falls_back() {
    falls_back no-network "did not get its network back" "start on $(next_release)"
}

kernel_without_the_agent_falls_back() {
    falls_back no-agent "did not boot" "start on $(next_release)"
}

emergency_mode_falls_back_after_the_check_of_a_disk() {
    falls_back emergency "did not boot" emergency,checked
}

kernel_without_the_service_falls_back() {
    falls_back no-service "did not get its services back"
}

# The service fails there, so the agent does not keep that kernel.
grub_reboot_goes_before_the_pin_once() {
    expect "" in_guest 'grub-reboot 0'
    reboot_guest "${RELEASES[1]}"
    expect_not "*rollcall.trial*" in_guest 'cat /proc/cmdline'
    eventually expect '*"reachable"*' in_guest 'cat /var/lib/rollcall-node/tasks/packages/kernel-trial.json'
    reboot_guest "${RELEASES[0]}"
    eventually expect "start on ${RELEASES[0]}" events
    eventually answers 0 "no concerns" status
}

# The distribution's signal asks for the reboot. Another tool has replaced the file that includes the pin.
pinned_machine_gets_other_updates_and_reboots_into_its_old_kernel() {
    in_guest ': >/boot/grub/custom.cfg'
    package tool "$(<"$SITE/last-build").1" && after_install='touch /run/reboot-required' && ship && index_packages
    night incomplete
    expect "drain,start on ${RELEASES[0]},undrain" events
    expect "$version" in_guest "dpkg-query -Wf '\${Version}' tool"
    answers 0 "m2: it * with kernel ${RELEASES[1]}, and has fallen back" schedule list nightly
}

failed_kernel_is_missing_across_boots_and_becomes_overdue() {
    eventually answers 0 "linux-image-${RELEASES[1]} * m2" updates
    set_schedule --nodes "$PATCHED" --overdue-after 1s
    eventually answers 1 "has been due on m2*for 1s or more" status
    set_schedule --nodes "$PATCHED"
    eventually answers 0 "no concerns" status
}

# With only two releases, it is a new build of the second.
next_kernel_is_kept() {
    local next=${RELEASES[2]:-${RELEASES[1]}}
    ship_kernel "$next"
    night complete
    expect "drain,start on $next,undrain" events
    expect_nothing_of_ours
    expect "inactive 0" in_guest 'systemctl start sysinit.target; echo $(systemctl is-active rollcall-kernel-trial) $(cat /proc/sys/kernel/panic)'
    expect "" suspects
    [[ $PATCHED != *m3* ]] || expect_package m3 $KERNEL "$(<"$SITE/last-build")"
    [ "$FIRMWARE" = bios ] || expect "*Secure boot enabled*" in_guest dmesg
}

cut_power_at() {
    eventually expect "*held at $1" events
    cut_power_of_guest
}

# A cut during the trial looks like a kernel that hangs.
power_cut_at_each_stage_leaves_a_machine_that_boots() {
    local old new stage
    old=$(running_kernel) new=$(next_release)
    set_schedule --nodes m2
    in_guest "touch /hold-installed /hold-armed /hold-$new; sync"
    ship_kernel "$new"
    rollcall schedule start nightly >/dev/null
    for stage in installed armed "$new"; do cut_power_at "$stage"; done
    await_night incomplete
    expect "drain,held at installed,start on $old,*held at armed,held at $new,start on $old,undrain" events

    forget_events
    in_guest "touch /hold-undrain; sync"
    answers 0 "" quarantine remove "$(last_rollout)"
    rollcall schedule start nightly >/dev/null
    cut_power_at undrain
    await_night complete
    expect "drain,start on $new,held at undrain,start on $new,undrain" events
    expect_nothing_of_ours
}

plan_and_survey_name_what_prevents_a_fallback() {
    local new own="no fallback, because GRUB has a default of your own"
    new=$(next_release)
    ship_kernel "$new"
    own_default "$(running_kernel)"
    expect "*$own*" in_guest 'rollcall-node survey'
    answers 0 "linux-image-$new*reboot no" patch --nodes m2 --dry-run
    own_default ""
    in_guest 'echo "set default=0" >/boot/grub/custom.cfg'
    answers 0 "linux-image-$new*reboot yes*$own" patch --nodes m2 --dry-run
    in_guest 'echo "set superusers=" >/boot/grub/custom.cfg'
    answers 0 "linux-image-$new*reboot yes*no fallback, because GRUB has a password" patch --nodes m2 --dry-run
    in_guest 'rm /boot/grub/custom.cfg'
}

# Nothing updates the menu, so there is no trial.
old_kernel_pauses_the_patch_without_a_second_reboot() {
    local old new patch boot
    old=$(running_kernel) new=$(next_release)
    in_guest 'chmod -x /etc/kernel/postinst.d/zz-update-grub'
    answers 0 succeeded patch --nodes m2 --reboot never --yes
    expect_pending m2 "0 *$new*"
    expect_nothing_of_ours
    answers 1 "$new*paused" patch --nodes m2 --yes
    eventually expect "drain,start on $old,undrain" events
    expect_nothing_of_ours
    boot=$(boot_of m2)
    patch=$(last_rollout)
    answers 1 "$new" rollout retry "$patch" --watch --fail-on-pause
    expect "$boot" boot_of m2

    expect "*done*" in_guest 'chmod +x /etc/kernel/postinst.d/zz-update-grub; update-grub'
    answers 0 "" rollout abort "$patch"
    answers 0 succeeded rollout reboot app.default --watch
    expect "*,drain,start on $new,undrain" events
    expect "*rollcall.trial*" in_guest 'cat /proc/cmdline'
    eventually expect_nothing_of_ours
}

pin_outlasts_rollcall_and_a_reinstallation_of_the_failed_kernel() {
    local failed
    failed=$(next_release)
    apt_in_guest purge rollcall-node
    apt_in_guest install --reinstall "linux-image-$failed"
    reboot_guest "$(running_kernel)"
}

own_default_goes_before_the_pin() {
    local failed
    failed=$(next_release)
    own_default "$failed"
    reboot_guest "$failed"
    own_default ""
    expect "*set default=*" in_guest 'cat /boot/grub/rollcall-pin.cfg'
}

newer_kernel_by_plain_apt_ends_the_pin() {
    ship_kernel "${RELEASES[-1]}"
    apt_in_guest update
    apt_in_guest install $KERNEL
    expect_nothing_of_ours
    reboot_guest "${RELEASES[-1]}"
}

apt_in_guest() {
    expect "*exit code 0" in_guest "DEBIAN_FRONTEND=noninteractive apt-get -qy $* </dev/null; echo exit code \$?"
}

# expect_pending MACHINE "UPDATES REBOOT"
expect_pending() {
    eventually expect "$2" eval "rollcall node get $1 -o json | jq -r '.pending | \"\\(.updates) \\(.reboot)\"'"
}

boot_of() {
    rollcall node get "$1" -o json | jq -er .boot_id
}

run_kernel_cases() {
    local case
    trap '[ $? = 0 ] || tail -n 20 "$SERIAL"' EXIT
    for case; do
        echo "== $case, after $SECONDS s"
        forget_events
        : >"$SITE/messages"
        "$case"
    done
}

# with_bios "CASE…" RELEASE…: the oldest release comes first. m1 is the peer.
with_bios() {
    RELEASES=("${@:2}") FIRMWARE=bios ROOT_FS=ext4 PATCHED=${PATCHED:-m2,m3}
    prepare_site m1
    start_guest
    run_kernel_cases $1
}

# It needs four releases.
with_bad_kernels() {
    with_bios "kernel_that_panics_falls_back kernel_without_a_network_falls_back kernel_without_its_root_driver_falls_back
        next_kernel_is_kept power_cut_at_each_stage_leaves_a_machine_that_boots" "$@"
}

# It needs two.
with_pinned_machine() {
    with_bios "emergency_mode_falls_back_after_the_check_of_a_disk pinned_machine_gets_other_updates_and_reboots_into_its_old_kernel
        kernel_without_the_service_falls_back grub_reboot_goes_before_the_pin_once
        failed_kernel_is_missing_across_boots_and_becomes_overdue" "$@"
}

# It needs four.
with_a_persons_changes() {
    PATCHED=m2
    with_bios "plan_and_survey_name_what_prevents_a_fallback old_kernel_pauses_the_patch_without_a_second_reboot
        kernel_without_the_agent_falls_back pin_outlasts_rollcall_and_a_reinstallation_of_the_failed_kernel
        own_default_goes_before_the_pin newer_kernel_by_plain_apt_ends_the_pin" "$@"
}

# with_secure_boot OLD NEW: the guest is the only peer. GRUB can't write to btrfs, so it needs the EFI partition.
with_secure_boot() {
    RELEASES=("$@") FIRMWARE=secure-boot ROOT_FS=btrfs PATCHED=m2
    prepare_site m2
    start_guest
    run_kernel_cases kernel_without_a_network_falls_back next_kernel_is_kept
}
