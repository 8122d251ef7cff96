# shellcheck shell=bash
# Sets up a machine, and boots its files under emulation, because containers may lack the memory controller.
kernel=/var/cache/rollcall-machines/vmlinuz
[ -f $kernel ] || { echo "the kernel is missing: scripts/test --full installs it"; exit 1; }

boot_with_packages m1
install_packages m1 1
# The emulated machine has no network.
on m1 sh -ec 'sed -i s/\"auto\"/\"127.0.0.1:7400\"/ /etc/rollcall/coordinator.toml; systemctl restart rollcall-coordinator'
create_cluster
make_web_release 1
add_web_unit m1
supervise_sleeper m1
on m1 systemctl mask systemd-networkd-wait-online.service serial-getty@ttyS0.service
shut_down m1

cp -R "$SITE/shared/depot" common.sh oom-guest.sh "$REPOSITORY/scripts/machines.d/lib.sh" "$SITE/m1/mnt"
cat >"$SITE/m1/etc/systemd/system/test.service" <<'END'
[Unit]
Wants=multi-user.target
After=multi-user.target
SuccessAction=poweroff-immediate
FailureAction=poweroff-immediate

[Service]
User=root
WorkingDirectory=/mnt
ExecStart=bash oom-guest.sh
StandardOutput=file:/dev/ttyS0
END
(cd "$SITE/m1" && find . | cpio --quiet -o -H newc) >"$SITE/initrd"
qemu-system-x86_64 -accel tcg -m 2048 -nodefaults -display none -serial stdio -no-reboot -nic none \
    -kernel $kernel -initrd "$SITE/initrd" -append 'console=ttyS0 quiet panic=-1 rdinit=/sbin/init systemd.unit=test.service' |
    tee "$SITE/console"
grep -q 'the services survived' "$SITE/console"
