# The pack etcd with Debian's unit.
# shellcheck shell=bash
# shellcheck disable=SC2034,SC2154,SC2317 # on-machines and lib.sh share these variables.

test_etcd_with_a_wrong_endpoint_waits() {
    PACK=etcd
    install_on m1 etcd-server etcd-client
    on m1 systemctl start etcd
    pack 1 "version=$(dpkg-deb --field etcd-server_*.deb Version)"
    adopt etcd.service
    exits 75 "etcd.service runs, but nothing listens" hook_on_m1 1 drain ROLLCALL_CONFIG_ENDPOINT=http://127.0.0.1:1
}

# A second etcd beside Debian's, with another unit, flags, and a file that only root can read.
etcd_add_second_unit() {
    cat >"$SITE/m1/etc/systemd/system/events.service" <<'UNIT'
[Service]
User=etcd
StateDirectory=events
EnvironmentFile=/etc/events.env
ExecStart=/usr/bin/etcd --name events --data-dir=${STORE} $ARGUMENTS
UNIT
    install -m 600 /dev/stdin "$SITE/m1/etc/events.env" <<'CONFIG'
STORE=/var/lib/events
ETCD_LISTEN_PEER_URLS=http://127.0.0.1:2480
ARGUMENTS="--listen-client-urls http://127.0.0.1:2479 \
    --advertise-client-urls http://127.0.0.1:2479"
CONFIG
    on m1 systemctl daemon-reload
    on m1 systemctl start events
}

# etcd_hook RELEASE HOOK [VARIABLE=VALUE…]: runs the hook for events.service, as the agent does.
etcd_hook() {
    local user=(runuser -u etcd --) pid
    [ "$2" != preflight ] || user=()
    pid=$(on m1 systemctl show --value -p MainPID events)
    hook_on_m1 "$1" "$2" ROLLCALL_UNIT=events.service "ROLLCALL_PID=${pid#0}" \
        "ROLLCALL_LISTEN=$([ "$pid" = 0 ] || echo 127.0.0.1:2479 127.0.0.1:2480)" "${@:3}" "${user[@]}"
}

test_etcd_beside_another() {
    PACK=etcd
    install_on m1 etcd-server etcd-client
    etcd_add_second_unit
    eventually on m1 etcdctl --endpoints 127.0.0.1:2479 put owner events
    on m1 etcdctl put owner debian
    pack 1
    on m1 systemctl stop etcd
    prints version etcd_hook 1 health-check
    on m1 systemctl start etcd

    rm -r depot
    pack 1 accept=lost-majority
    pack 2 accept=lost-majority
    adopt events.service
    roll 2
    local snapshot=(m1/svc/db.default/data/snapshots/*.db)
    grep -qa ownerevents <(tr -cd '[:lower:]' <"${snapshot[0]}") || die "the snapshot is of the other etcd"

    etcd_check_file_that_the_user_can_replace
    etcd_check_force_new_cluster
    etcd_check_hidden_environment
    etcd_check_versions
}

etcd_check_force_new_cluster() {
    local file=$SITE/m1/etc/events.env drop_in=$SITE/m1/etc/systemd/system/events.service.d/recovery.conf
    cp -p "$file" events.env
    echo ETCD_FORCE_NEW_CLUSTER=true >>"$file"
    exits 1 "force-new-cluster is set in /etc/events.env" etcd_hook 2 preflight
    # A lock has no `preflight`, and `ready-to-update` can't read the file. The running process tells.
    on m1 systemctl restart events
    eventually exits 75 "was started with force-new-cluster" etcd_hook 2 ready-to-update ROLLCALL_REASON=lock
    sed 's/2479"$/2479 --force-new-cluster"/' events.env >"$file"
    exits 1 "force-new-cluster is set in /etc/events.env" etcd_hook 2 preflight
    cp -p events.env "$file"
    prints "" etcd_hook 2 preflight
    eventually prints "" etcd_hook 2 ready-to-update ROLLCALL_REASON=restart

    mkdir -p "${drop_in%/*}"
    printf '[Service]\nEnvironment="ETCD_FORCE_NEW_CLUSTER=true"\n' >"$drop_in"
    exits 1 "force-new-cluster is set in .*recovery.conf" etcd_hook 2 preflight
    on m1 systemctl daemon-reload
    exits 75 "force-new-cluster is set in events.service" etcd_hook 2 ready-to-update ROLLCALL_REASON=lock
    rm "$drop_in"
    on m1 systemctl daemon-reload
}

# Root must not follow the link, and would name the setting if it did.
etcd_check_file_that_the_user_can_replace() {
    local drop_in=$SITE/m1/etc/systemd/system/events.service.d/own.conf
    echo ETCD_FORCE_NEW_CLUSTER=true | install -m 600 /dev/stdin "$SITE/m1/etc/private.env"
    on m1 runuser -u etcd -- ln -s /etc/private.env /var/lib/events/own.env
    mkdir -p "${drop_in%/*}"
    printf '%s\n' '[Service]' EnvironmentFile=/var/lib/events/{own,'*'}.env >"$drop_in"
    on m1 systemctl daemon-reload
    prints "" etcd_hook 2 preflight
    on m1 chown etcd /etc/private.env
    exits 1 "force-new-cluster is set in /var/lib/events/own.env" etcd_hook 2 preflight
    on m1 chown root /etc/private.env
    printf '[Service]\nEnvironmentFile=/etc/priv*.env\n' >"$drop_in"
    on m1 systemctl daemon-reload
    exits 1 "force-new-cluster is set in /etc/private.env" etcd_hook 2 preflight
    rm "$drop_in"
    on m1 systemctl daemon-reload
}

# The hooks can read neither the environment of another user's process nor its file.
etcd_check_hidden_environment() {
    sed -i '/^User=/d; s/ .ARGUMENTS//' "$SITE/m1/etc/systemd/system/events.service"
    printf 'ETCD_%s_CLIENT_URLS=http://127.0.0.1:2479\n' LISTEN ADVERTISE >>"$SITE/m1/etc/events.env"
    on m1 sh -c 'systemctl daemon-reload && systemctl stop etcd && systemctl restart events'
    eventually prints "leader, version" etcd_hook 2 health-check
    sed -i 's/^\[Service]/&\nUser=etcd/' "$SITE/m1/etc/systemd/system/events.service"
    on m1 sh -c 'systemctl daemon-reload && systemctl restart events'
    eventually prints "leader, version" etcd_hook 2 health-check
}

etcd_check_versions() {
    pack 3 version=3.3.25-1
    pack 4 version=3.6.0-1
    prints "drift=etcd-server 3.4.* is installed, but the release has 3.3.25-1" etcd_hook 3 health-check
    on m1 systemctl stop events
    on m1 rm /tmp/last-version /tmp/members
    exits 1 "all members run 3.4.*downgrade guide" etcd_hook 3 preflight
    exits 1 "can't skip a minor version" etcd_hook 4 preflight
}
