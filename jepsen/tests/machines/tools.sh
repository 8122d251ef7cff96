# shellcheck shell=bash
# The scripts install their tools without harm to a machine that runs systemd.
boot m1
mkdir -m 777 "$SITE/shared/checkout"
cp -a "$REPOSITORY/scripts" "$SITE/shared/checkout"
needs='set -euo pipefail; cd /mnt/checkout; . scripts/needs.sh'
old=$(redis_versions | sed -n 1p)

expect_redis_disabled() {
    expect disabled property m1 redis-server UnitFileState
    expect inactive property m1 redis-server ActiveState
    is_false compgen -G "$SITE/m1/etc/rc?.d/S*redis-server"
    test ! -e "$SITE/m1/usr/sbin/policy-rc.d"
}

# answer TEXT SCRIPT: runs the script on a terminal.
answer() {
    echo "$1" | on m1 env SHELL=/bin/bash script -qec "$needs; $2" /dev/null
}

echo "== any user gets Redis for the demo, inside the checkout"
# apt uses the packages of a file: source in place, and downloads none.
on m1 sed -i s/file:/copy:/ /etc/apt/sources.list
expect '*Redis server v=*redis-cli *' on m1 runuser -u nobody -- \
    bash -c "$needs; need_redis; install_needs; redis-server --version; redis-cli --version" </dev/null

echo "== nothing is installed if a need can't be met, or without consent"
expect '*nothing was installed*Install Rust*' answer y 'need_packages redis-server; need_rust; install_needs'
expect '*disabled: redis-server*Continue?*Nothing was installed*' answer '' 'need_packages redis-server; install_needs'
test ! -e "$SITE/m1/usr/bin/redis-cli"

echo "== a failed installation leaves nothing behind"
fails 'Unable to locate package no-such-package' answer y 'need_packages no-such-package; install_needs'
test ! -e "$SITE/m1/usr/sbin/policy-rc.d"

echo "== an installed server stays off, also after an upgrade and a boot"
answer y "need_packages redis-server=$old redis-tools=$old; install_needs"
expect_redis_disabled
on m1 apt-get install -qy redis-server
expect_redis_disabled
shut_down m1
boot m1
expect_redis_disabled

echo "== a server that was installed before stays enabled"
on m1 systemctl enable --now redis-server
on m1 bash -c "$needs; install_without_services --reinstall redis-server"
expect enabled property m1 redis-server UnitFileState
expect active property m1 redis-server ActiveState
