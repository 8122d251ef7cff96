# shellcheck shell=bash
# shellcheck disable=SC2016,SC2153 # The guest and GRUB expand the quoted text, and kernels.sh sets the variables.
# Turns the container m2 into a guest of QEMU, at the same address. $FIRMWARE is bios or secure-boot.
DISK=$SITE/disk SERIAL=$SITE/serial ROOT_UUID=0b007000-0000-4000-8000-000000000002

put() { install -D -m "${2:-644}" /dev/stdin "$SITE/m2$1"; }

# The guest runs one command line for each connection to port 7000. `hold STAGE` hangs once if /hold-STAGE exists.
prepare_guest() {
    local machine
    for machine in m2 m3; do
        install /dev/stdin "$SITE/$machine/usr/bin/hold" <<<$'#!/bin/sh
[ -e "/hold-$1" ] || exit 0
rm "/hold-$1" && sync / && echo "event: held at $1" >/dev/ttyS0 && exec sleep infinity'
    done
    printf '[Socket]\nListenStream=7000\nAccept=yes\n[Install]\nWantedBy=sockets.target\n' | put /etc/systemd/system/shell.socket
    printf '%s\n' '[Service]' StandardInput=socket "ExecStart=-/bin/sh -c 'read -r line; eval \"\$\$line\"'" | put /etc/systemd/system/shell@.service
    on m2 sh -ec 'systemctl -q enable shell.socket; systemctl -q mask serial-getty@ttyS0.service; rm /etc/dpkg/dpkg.cfg.d/99mmdebstrap'
    sed -i s/host0/eth0/ "$SITE/m2/etc/systemd/network/10-host0.network"
    echo 'deb [trusted=yes] http://10.0.0.254:8000 ./' | put /etc/apt/sources.list
    setsid -f python3 -m http.server --bind 10.0.0.254 --directory "$SITE/apt" 8000 &>/dev/null
    eventually curl -fsI --noproxy "*" http://10.0.0.254:8000/Packages
    printf '%s\n' "UUID=$ROOT_UUID / $ROOT_FS defaults 0 0" '/dev/vda1 /boot/efi vfat defaults 0 0' | put /etc/fstab
    put /etc/default/grub <"$SITE/m2/usr/share/grub/default/grub"
    printf '%s\n' GRUB_TIMEOUT=0 GRUB_TERMINAL=console "GRUB_CMDLINE_LINUX='$PARAMETERS'" | put /etc/default/grub.d/test.cfg
    mkdir -p "$SITE/m2/boot/"{efi,grub}
    on m2 grub-editenv /boot/grub/grubenv create
}
# With random addresses, QEMU translates each program again at each start, which makes it ten times slower.
PARAMETERS='console=ttyS0 net.ifnames=0 mitigations=off norandmaps cryptomgr.notests'

# make_disk RELEASE: update-grub needs a real disk, so the first boot has a menu of two lines.
make_disk() {
    local root=$SITE/root.disk
    shut_down m2
    printf '%s\n' "linux /boot/vmlinuz-$1 root=/dev/vda2 quiet $PARAMETERS" "initrd /boot/initrd.img-$1" boot | put /boot/grub/grub.cfg
    truncate -s 1500M "$root" && truncate -s 1600M "$DISK"
    printf '%s\n' 1MiB,63MiB,ef 64MiB,1500MiB,83 | sfdisk -q "$DISK"
    mformat -i "$DISK@@1M" -T $((63 << 11)) -h 64 -s 32 ::
    if [ "$FIRMWARE" = bios ]; then cp -a "$SITE/m2/usr/lib/grub/i386-pc" "$SITE/m2/boot/grub"; else install_signed_grub; fi
    case $ROOT_FS in
        ext4) mkfs.ext4 -q -U $ROOT_UUID -d "$SITE/m2" "$root" ;;
        # It takes the files of an overlay's layers for one another if their inodes have the same number.
        btrfs) cp -a "$SITE/m2" "$SITE/copy" && mkfs.btrfs -q -U $ROOT_UUID -m single --rootdir "$SITE/copy" "$root" >/dev/null ;;
    esac
    dd if="$root" of="$DISK" bs=1M seek=64 conv=notrunc,sparse status=none && rm "$root"
    ip tuntap add tap0 mode tap
    ip link set tap0 master br0 up
}

# The files that grub-install puts on the EFI partition.
install_signed_grub() {
    local package signed=$SITE/signed
    for package in shim-signed grub-efi-amd64-signed; do dpkg-deb --extract "$SITE/apt/$package"_*.deb "$signed"; done
    install -D "$signed/usr/lib/shim/shimx64.efi.signed" "$signed/EFI/BOOT/BOOTX64.EFI"
    cp "$signed/usr/lib/grub/x86_64-efi-signed/grubx64.efi.signed" "$signed/EFI/BOOT/grubx64.efi"
    printf '%s\n' "search.fs_uuid $ROOT_UUID root" "set prefix=(\$root)/boot/grub" 'configfile $prefix/grub.cfg' |
        install -D /dev/stdin "$signed/EFI/debian/grub.cfg"
    mcopy -s -i "$DISK@@1M" "$signed/EFI" ::
    cp /usr/share/OVMF/OVMF_VARS_4M.ms.fd "$SITE/firmware-variables"
}

switch_on() {
    local firmware=(-kernel "$SITE/shared/grub")
    [ "$FIRMWARE" = bios ] || firmware=(-machine "q35,smm=on" -global "driver=cfi.pflash01,property=secure,value=on"
        -drive "if=pflash,format=raw,readonly=on,file=/usr/share/OVMF/OVMF_CODE_4M.ms.fd" -drive "if=pflash,format=raw,file=$SITE/firmware-variables")
    # The emulator has a high priority. Beside other tests, its agent would otherwise miss heartbeats and lose its session.
    nice -n -10 qemu-system-x86_64 -accel tcg -m 768 -nodefaults -display none "${firmware[@]}" -pidfile "$SITE/emulator" \
        -chardev "file,id=serial,path=$SERIAL,append=on" -serial chardev:serial -drive "file=$DISK,format=raw,if=virtio,cache=unsafe" \
        -netdev tap,id=net,ifname=tap0,script=no,downscript=no -device virtio-net,netdev=net,romfile= -daemonize
    # A kernel with autogroups shares the CPU between sessions first, and the daemon has its own session.
    [ ! -e /proc/self/autogroup ] || echo -10 >"/proc/$(<"$SITE/emulator")/autogroup"
}

# The guest loses what it has not written to its disk, and boots again.
cut_power_of_guest() {
    kill -KILL "$(<"$SITE/emulator")"
    eventually switch_on
}

# in_guest LINE
in_guest() (
    exec 3<>/dev/tcp/10.0.0.2/7000 && echo "$1" >&3 && cat <&3
)

# All that the guest has said on its serial port since `forget_events`. GRUB's line about a kernel is no part of that.
events() {
    tr -d '\r\0' <"$SERIAL" | sed -nE 's/.*event: ([[:print:]]*).*/\1/p; s/.*\] Kernel panic - .*/panic/p
        s/.*Gave up waiting for root.*/no root/p; s/.*You are in emergency mode.*/emergency/p' | paste -sd,
}

forget_events() {
    : >"$SERIAL"
}
