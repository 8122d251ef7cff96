# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034,SC2154 # test-packages.sh reads and sets these variables, and machines expand the quoted text.
# Repacks Debian's signed kernels with a few modules and a ready initramfs, because an emulator takes minutes to build one.

# unpack_kernel RELEASE: while m2 is a container. It leaves the files in $SITE/shared/RELEASE.
unpack_kernel() {
    dpkg-deb --extract "$SITE/apt/linux-image-$1"_*.deb "$SITE/shared/$1"
    rm "$SITE/apt/linux-image-$1"_*.deb
    on m2 bash -eo pipefail -s "$1" "$ROOT_FS" <<'END'
cd "/mnt/$1"
[ -d usr/lib/modules ] || { mkdir -p usr && mv lib usr; }
rm -rf usr/share
mkdir -p /usr/lib/modules
mv "usr/lib/modules/$1" /usr/lib/modules
cp "boot/config-$1" /boot
depmod "$1"
for_root="virtio_pci virtio_blk crc32c $2"
needed=$(modprobe -aS "$1" --show-depends $for_root virtio_net vfat nls_cp437 nls_ascii nls_utf8 loop | awk '/^insmod/ { print $2 }' | xargs realpath)
find "/usr/lib/modules/$1" -name '*.ko*' | grep -vxF "$needed" | xargs rm
depmod "$1"
printf 'MODULES=list\nCOMPRESS=zstd\nCOMPRESSLEVEL=1\nRESUME=none\n' >/etc/initramfs-tools/conf.d/small
: >/etc/initramfs-tools/modules
mkinitramfs -o initrd-without-disk "$1" 2>/dev/null
printf '%s\n' $for_root >/etc/initramfs-tools/modules
mkinitramfs -o "boot/initrd.img-$1" "$1" 2>/dev/null
mv "/usr/lib/modules/$1" usr/lib/modules
rm "/boot/config-$1"
END
}

# ship_kernel RELEASE [DEFECT]: as in Debian, a package without a release in its name depends on the newest image.
ship_kernel() {
    local build=$(($(cat "$SITE/last-build" 2>/dev/null || echo 0) + 1))
    echo $build >"$SITE/last-build"
    package "linux-image-$1" $build
    cp -a "$SITE/shared/$1"/{boot,usr} "$files"
    after_install="INITRD=No DEB_MAINT_PARAMS=configure run-parts --exit-on-error --arg=$1 --arg=/boot/vmlinuz-$1 /etc/kernel/postinst.d; hold installed"
    case ${2:-} in
        panic) head -c 4096 /dev/zero >"$files/boot/initrd.img-$1" ;;
        no-root-driver) cp "$SITE/shared/$1/initrd-without-disk" "$files/boot/initrd.img-$1" ;;
        no-network) find "$files" -name 'virtio_net.ko*' -delete ;;
        no-service) find "$files" -name 'loop.ko*' -delete ;;
        no-agent) printf '[Unit]\nConditionKernelVersion=!=%s\n' "$1" | with_file /usr/lib/systemd/system/rollcall-node.service.d/dead.conf ;;
        emergency) find "$files" -name 'vfat.ko*' -delete && with_long_fsck "$1" ;;
    esac
    ship
    package "$KERNEL" $build "linux-image-$1" && ship
    index_packages
}

# with_long_fsck RELEASE: a boot of that kernel checks a disk for longer than the trial's deadline.
with_long_fsck() {
    printf '#!/bin/sh\nsleep %s\necho event: checked >/dev/ttyS0\n' $((DEADLINE + 15)) | with_file /usr/sbin/fsck.slow 755
    printf '%s\n' '[Unit]' "ConditionKernelVersion=$1" DefaultDependencies=no '[Service]' ExecStart=/usr/sbin/fsck.slow |
        with_file /usr/lib/systemd/system/slow-check.service
    mkdir "$files/usr/lib/systemd/system/sysinit.target.wants"
    ln -s ../slow-check.service "$files/usr/lib/systemd/system/sysinit.target.wants"
}
