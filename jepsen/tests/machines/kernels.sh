# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034,SC2086 # test-packages.sh reads these variables, and lists are split into words.
# Patches the kernel of emulated machines, because a container has its host's. It needs pages.sh.
# m1 is the peer. GRUB takes the newest kernel on m2, and has a menu that nobody updates on m3.
# shellcheck source=/dev/null
. transactions.sh
MANAGER=apt GUESTS="m2 m3"

rollcall() {
    on m1 env ROLLCALL_TIMEOUT=10m rollcall "$@"
}

# ship_kernel VERSION RELEASE: like Debian's own package, `kernel` gets its updates under new names.
ship_kernel() {
    package kernel "$1" "linux-image-$2" && ship && index_packages
}

# menu FILE: GRUB's configuration for this kernel, which has the drivers for its disk built in.
menu() {
    printf '%s\n' "linux $1 root=/dev/nvme0n1 rw console=ttyS0 quiet net.ifnames=0 mitigations=off" boot
}

# Sets the guests up as containers. Their service writes each start to the serial port, with the running kernel.
prepare_guests() {
    local machine
    boot_with_packages m1 $GUESTS
    install_packages m1 1
    on_each "$GUESTS" sh -c 'apt-get install -qy ./rollcall-node_*.deb >/dev/null'
    package app 1 && with_daemon
    printf '#!/bin/sh\necho "event: start on $(uname -r)" >/dev/ttyS0\nexec sleep infinity\n' | with_file /usr/sbin/app 755
    ship
    ship_kernel 1 "$OLD"
    install_from_debian m1 grub-pc-bin
    install_from_debian "$GUESTS" udev tiny-initramfs app
    for machine in $GUESTS; do
        echo AUTO_MODULES=no MICROCODE=no | install -D -m 644 /dev/stdin "$SITE/$machine/etc/tiny-initramfs/tiny-initramfs.conf"
        sed -i s/host0/eth0/ "$SITE/$machine/etc/systemd/network/10-host0.network"
    done
    install_from_debian "$GUESTS" kernel
    on_each "$GUESTS" sh -ec 'systemctl -q enable app; systemctl -q mask serial-getty@ttyS0.service'
    on m1 rollcall-coordinator init >"$SITE/invitations"
    grep rollcall-user- "$SITE/invitations" | on m1 bash -e
    on_each "$GUESTS" bash -ec "$(grep rollcall-node- "$SITE/invitations")"
    menu /vmlinuz | install -D /dev/stdin "$SITE/m2/boot/grub/grub.cfg"
    menu "/boot/vmlinuz-$OLD" | install -D /dev/stdin "$SITE/m3/boot/grub/grub.cfg"
    on m1 grub-mkimage -O i386-pc -o /mnt/grub -p '(hd0)/boot/grub' biosdisk ext2 normal linux boot
    ship_kernel 2 "$NEW"
}

# emulate MACHINE: shuts the container down, and boots a disk with its files under QEMU, at the same address.
emulate() {
    local disk=$SITE/$1.disk
    shut_down "$1"
    cp -a "$SITE/apt/." "$SITE/$1/srv/apt"
    mkfs.ext4 -q -d "$SITE/$1" "$disk" 2G
    ip tuntap add "tap-$1" mode tap
    ip link set "tap-$1" master br0 up
    # The emulator has a high priority. Beside other tests, its agent would otherwise miss heartbeats and lose its session.
    nice -n -10 qemu-system-x86_64 -accel tcg -m 512 -nodefaults -display none -serial "file:$SITE/$1.serial" \
        -kernel "$SITE/shared/grub" -pidfile "$SITE/$1.emulator" \
        -drive "file=$disk,format=raw,if=none,id=disk,cache=unsafe" -device nvme,drive=disk,serial=1 \
        -netdev "tap,id=net,ifname=tap-$1,script=no,downscript=no" -device virtio-net,netdev=net,romfile= -daemonize
    # A kernel with autogroups shares the CPU between sessions first, and the daemon has its own session.
    [ ! -e /proc/self/autogroup ] || echo -10 >"/proc/$(<"$SITE/$1.emulator")/autogroup"
}

# expect_events MACHINE TEXT: all that its service and hooks have written so far.
expect_events() {
    expect "$2" sh -c "grep -ao 'event: [[:print:]]*' $SITE/$1.serial | cut -d' ' -f2- | paste -sd,"
}

# expect_pending MACHINE "UPDATES REBOOT"
expect_pending() {
    eventually expect "$2" eval "rollcall node get $1 -o json | jq -r '.pending | \"\\(.updates) \\(.reboot)\"'"
}

boot_of() {
    rollcall node get "$1" -o json | jq -er .boot_id
}

new_kernel_runs_after_one_reboot() {
    answers 0 "linux-image-$NEW*reboot yes" patch --nodes m2 --dry-run
    expect_pending m2 "1 null"
    answers 0 succeeded patch --nodes m2 --yes
    expect_events m2 "start on $OLD,drain,start on $NEW,undrain"
    expect_pending m2 "0 null"
    answers 0 "nothing to do" patch --nodes m2 --yes
}

old_kernel_pauses_the_patch_without_a_second_reboot() {
    local patch boot
    answers 0 succeeded patch --nodes m3 --reboot never --yes
    expect_pending m3 "0 *$NEW*"
    expect_events m3 "start on $OLD"
    answers 1 "$NEW*paused" patch --nodes m3 --yes
    eventually expect_events m3 "start on $OLD,drain,start on $OLD,undrain"
    boot=$(boot_of m3)
    patch=$(rollcall rollout list -o json | jq -er '.items[] | select(.status == "paused") | .rollout_id')
    answers 1 "$NEW" rollout retry "$patch" --watch --fail-on-pause
    expect "$boot" boot_of m3

    answers 0 succeeded run --nodes m3 --yes -- sed -i "s/$OLD/$NEW/" /boot/grub/grub.cfg
    answers 0 "" rollout abort "$patch"
    answers 0 succeeded patch --nodes m3 --reboot always --yes
    expect_events m3 "*,drain,start on $NEW,undrain"
}

# patch_kernels OLD_RELEASE NEW_RELEASE
patch_kernels() {
    local machine case
    OLD=$1 NEW=$2
    trap '[ $? = 0 ] || tail -n 20 "$SITE"/*.serial' EXIT
    prepare_guests
    for machine in $GUESTS; do emulate $machine; done
    for machine in $GUESTS; do eventually expect_events $machine "start on $OLD"; done
    expect_nodes 2
    answers 0 healthy adopt app --nodes m2,m3 --package app --check true --yes \
        --drain 'echo event: drain >/dev/ttyS0' --undrain 'echo event: undrain >/dev/ttyS0'
    hurry app
    for case in new_kernel_runs_after_one_reboot old_kernel_pauses_the_patch_without_a_second_reboot; do
        echo "== $case, after $SECONDS s"
        "$case"
    done
}
