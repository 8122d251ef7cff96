# shellcheck shell=bash
# shellcheck disable=SC2034,SC2086,SC2154 # test-packages.sh reads and sets these variables.
# What a patch does with the files of kernels, as cases for `run_cases` on m1 and m2. No case boots a kernel; kernels.sh does.
# shellcheck source=/dev/null
. whole-machine.sh

# ship_image NUMBER [SCRIPT]: sets $release. The script stands for the one that builds the initramfs.
ship_image() {
    if [ "$MANAGER" = apt ]; then
        release=99$1.0-boot kernel=linux-image-boot
        package "linux-image-$release" "$1" && with_file "/boot/vmlinuz-$release" <<<kernel
        after_install=${2:-:} && ship
        package $kernel "$1" "linux-image-$release" && ship
    else
        release=99$1-1.$(uname -m) kernel=kernel-core
        package $kernel "99$1" && with_file "/boot/vmlinuz-$release" <<<kernel
        provides='installonlypkg(kernel)' further_scripts=$'%posttrans\n'${2:-:} && ship
    fi
    index_packages
}

# The host's kernel then counts as m2's own, which has an initramfs.
give_m2_a_kernel() {
    on m2 sh -ec "rm -f /run/systemd/container; echo kernel | tee /boot/vmlinuz-$(uname -r) >/boot/initrd.img-$(uname -r)"
}

take_kernel_from_m2() {
    rollcall rollout stop "$patch" 2>/dev/null || true
    on m2 sh -ec "rm -f /boot/vmlinuz-$(uname -r) /etc/default/grub; echo systemd-nspawn >/run/systemd/container"
}

# patch_pauses PATTERN
patch_pauses() {
    local boot
    boot=$(boot_id m2)
    start_patch --nodes m2
    answers 1 "$1" rollout status "$patch" --watch --fail-on-pause
    answers 1 "$1" rollout retry "$patch" --watch --fail-on-pause
    expect "$boot" boot_id m2
}

kernel_without_an_initramfs_is_not_booted() {
    ship_image 3
    install_shipped m2 $kernel
    give_m2_a_kernel
    ship_image 4
    patch_pauses "kernel $release has no initramfs"
    rollcall rollout stop "$patch"
    daemon rebooted 1
    install_shipped m2 rebooted
    adopt_unit rebooted m2 rebooted rebooted
    answers 1 "has no initramfs" rollout reboot rebooted --watch --fail-on-pause
    expect_hooks rebooted m2 ""
    rollcall rollout stop rebooted
    take_kernel_from_m2
}

# The boot loader follows each installation, but that of this kernel has left its entry.
default_entry_that_stays_fails_the_patch() {
    ship_image 5
    install_shipped m2 $kernel
    give_m2_a_kernel
    printf '%s\n' GRUB_DEFAULT=saved UPDATEDEFAULT=yes "saved_entry=$(uname -r)" | install -D -m 644 /dev/stdin "$SITE/m2/etc/default/grub"
    ship_image 6
    patch_pauses "would start kernel $(uname -r), not $release"
    rollcall rollout stop "$patch"

    start_with_library unbooted m2
    library libunbooted 2
    ship_image 7
    start_patch --nodes m2 --reboot never
    answers 1 "would start kernel $(uname -r), not $release" rollout status "$patch" --watch --fail-on-pause
    expect_hooks unbooted m2 "start drain 1 start*"
    take_kernel_from_m2
}

failed_posttrans_fails_the_step() {
    library libscripted 1
    install_shipped m2 libscripted
    package libscripted 2 && further_scripts=$'%posttrans\ntest -e /mnt/repaired' && ship && index_packages
    start_patch --nodes m2
    answers 1 "posttrans" rollout status "$patch" --watch --fail-on-pause
    touch "$SITE/shared/repaired"
    answers 0 succeeded rollout retry "$patch" --watch --fail-on-pause
}

# rpm 6 itself fails the installation then.
other_failed_script_is_named() {
    package libwarned 1 && further_scripts=$'%postun\nexit 1' && ship
    install_shipped m2 libwarned
    library libwarned 2
    answers 0 "failed scripts: %postun of libwarned-1-1" patch --nodes m2 --yes
}

needed_kernel_stays_and_the_others_go() {
    local number stem=linux-image- suffix=.0-needed query='dpkg -s'
    [ "$MANAGER" = apt ] || stem=kernel-needed- suffix=-1 query='rpm -q'
    ship_image 1
    install_shipped m2 $kernel
    for number in 1 2 3 4 5; do
        if [ "$MANAGER" = apt ]; then
            package "$stem$number$suffix" $number && ship
            install_shipped m2 "$stem$number$suffix"
            on m2 apt-mark -qq auto "$stem$number$suffix"
        else
            package kernel-needed $number && provides="installonlypkg(kernel) interface-$number" && ship && index_packages
            on m2 dnf -qy --refresh --setopt=installonly_limit=0 install "$stem$number" >/dev/null
        fi
    done
    package driver 1
    if [ "$MANAGER" = apt ]; then dependencies=("${stem}1$suffix"); else further_fields='Requires: interface-1'; fi
    ship
    # Any installation by dnf5 would remove the kernels above its limit.
    if [ "$MANAGER" = apt ]; then install_shipped m2 driver; else install_shipped m2 --setopt=installonly_limit=0 driver; fi
    answers 0 "driver needs ${stem}1$suffix*succeeded" patch --nodes m2 --yes --remove-old-kernels
    fails 'is not installed' on m2 $query "${stem}2$suffix"
    on m2 $query "${stem}1$suffix" >/dev/null

    ship_image 2
    on m2 mount -t tmpfs -o size=1m tmpfs /boot
    answers 1 "/boot has 1 MiB free*make room by hand*driver needs" patch --nodes m2 --yes --remove-old-kernels
    on m2 umount /boot
}

BOOT_CASES="needed_kernel_stays_and_the_others_go kernel_without_an_initramfs_is_not_booted default_entry_that_stays_fails_the_patch"
RPM_BOOT_CASES="failed_posttrans_fails_the_step $BOOT_CASES"
