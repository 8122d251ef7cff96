# shellcheck shell=bash disable=SC2034,SC2154
packages='zookeeper zookeeperd'
client_packages=python3-kazoo
config_file=/etc/zookeeper/conf/zoo.cfg
set_up() {
    for machine in $MEMBERS; do on "$machine" sh -c "echo ${machine#m} >/var/lib/zookeeper/myid"; done
    on_each "$MEMBERS" sed -i -e '/^dataDir=/c dataDir=/var/lib/zookeeper' \
        -e '/^clientPort=/a server.1=m1:2888:3888\nserver.2=m2:2888:3888\nserver.3=m3:2888:3888' /etc/zookeeper/conf/zoo.cfg
    # Debian has only an init script, and Rollcall needs to know the unit's main process.
    printf '%s\n' '[Service]' PIDFile=/run/zookeeper/zookeeper.pid RemainAfterExit=no SuccessExitStatus=143 >"$SITE/shared/pid"
    on_each "$MEMBERS" install -Dm644 /mnt/pid /etc/systemd/system/zookeeper.service.d/pid.conf
    on_each "$MEMBERS" sh -c 'systemctl daemon-reload && systemctl restart zookeeper'
    for address in $ADDRESSES; do eventually client read_all "$address"; done
}
zk() { python3 -c "from kazoo.client import KazooClient; zk = KazooClient('$1'); zk.start(3); $2; zk.stop()"; }
write() { zk "$1" "zk.create('/trial/$2', makepath=True)"; }
read_all() { zk "$1" "zk.ensure_path('/trial'); zk.sync('/trial'); print(*zk.get_children('/trial'), sep='\n')"; }
is_primary() { zk "$1" "print(zk.command(b'srvr'))" | grep -x 'Mode: leader'; }
stay_connected() { zk "$1" "[print(zk.create('/trial/' + line.strip())[7:], flush=True) for line in open(0)]"; }
