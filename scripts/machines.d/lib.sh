# shellcheck shell=bash
# Functions for commands that scripts/machines runs. Machine mN has the address 10.0.0.N, and the command has 10.0.0.254.
#
#   $SITE/mN       the machine's root file system, without its /run and /tmp
#   $SITE/shared   /mnt on every machine
#   $SITE/apt      /srv/apt on every machine: its only apt source
SITE=/run/site

# set_up_site IMAGE CGROUP
set_up_site() {
    [ $$ = 1 ] || { echo "set_up_site changes mounts: only scripts/machines may call it" >&2; return 1; }
    mount -t tmpfs -o mode=755 tmpfs /run
    mkdir -p $SITE/{shared,state}
    # systemd-nspawn needs the host's id, which a container may lack.
    if [ -e /etc/machine-id ] && [ ! -s /etc/machine-id ]; then
        tr -d - </proc/sys/kernel/random/uuid >$SITE/machine-id
        mount --bind $SITE/machine-id /etc/machine-id
    fi
    ln -s "$1" $SITE/image
    ln -s "$2" $SITE/cgroup
    cp -a "$1/apt" $SITE/apt
    ip link set lo up
    # Without a fixed address, the bridge's would change when a machine reboots.
    ip link add br0 address 02:00:00:00:00:fe up type bridge
    ip address add 10.0.0.254/24 dev br0
}

# mount_root MACHINE: its changes to the image are in $SITE/state/MACHINE/upper.
mount_root() {
    local state=$SITE/state/$1
    mkdir -p "$SITE/$1" "$state"/{upper,work}
    mount -t overlay overlay -o "lowerdir=$SITE/image/root,upperdir=$state/upper,workdir=$state/work" "$SITE/$1"
}

# create MACHINE: makes its file system, unless it exists.
create() {
    local root=$SITE/$1
    [ ! -d "$root" ] || return 0
    mount_root "$1"
    tr -d - </proc/sys/kernel/random/uuid >"$root/etc/machine-id"
    echo "$1" >"$root/etc/hostname"
    printf '127.0.0.1 localhost\n127.0.1.1 %s\n' "$1" >"$root/etc/hosts"
    printf '[Match]\nName=host0\n[Link]\nMACAddress=02:00:00:00:00:%02x\n[Network]\nAddress=10.0.0.%d/24\nLinkLocalAddressing=no\n' \
        "${1#m}" "${1#m}" >"$root/etc/systemd/network/10-host0.network"
}

# boot MACHINE…: switches the machines on, and waits until they have started.
boot() {
    local machine
    for machine; do
        create "$machine"
        # shellcheck disable=SC2016 # The inner shell expands it.
        setsid -f flock -n "$SITE/state/$machine" bash -c 'run_machine "$0"' "$machine" </dev/null >>"$SITE/state/$machine/console" 2>&1
    done
    for machine; do
        eventually is_up "$machine" || { tail "$SITE/state/$machine/console" >&2; return 1; }
    done
}

# With --keep-unit, systemd-nspawn exits with 133 instead of rebooting.
run_machine() {
    local code=133 cgroup
    while [ $code = 133 ]; do
        cgroup=$(mktemp -d "$SITE/cgroup/$1.XXXXXX")
        chmod 755 "$cgroup"
        (
            echo 0 >"$cgroup/cgroup.procs"
            echo $BASHPID >"$SITE/state/$1/nspawn.pid"
            SYSTEMD_NSPAWN_UNIFIED_HIERARCHY=1 exec systemd-nspawn --quiet --boot --register=no --keep-unit \
                --machine="$1" --directory="$SITE/$1" --network-bridge=br0 --link-journal=no --resolv-conf=off \
                --bind=$SITE/shared:/mnt --bind-ro=$SITE/apt:/srv/apt
        )
        code=$?
    done
}

# init_of MACHINE: the process id of its systemd.
init_of() {
    pgrep -xP "$(<"$SITE/state/$1/nspawn.pid")" systemd || { echo "$1 is not running" >&2; return 1; }
}

# on MACHINE COMMAND…: runs the command there as root, in /root.
on() (
    init=$(init_of "$1") || exit
    # systemd must find the command in the machine's cgroup tree.
    root=/proc/$init/root
    echo 0 >"$root/sys/fs/cgroup/init.scope/cgroup.procs" || exit
    # A shutdown stops all processes for a moment. If nsenter were the parent, it would stop too, and never reap the
    # command, so the machine could not end. `timeout 0` only waits.
    exec nsenter --all --no-fork -t "$init" /usr/bin/timeout --foreground 0 \
        env -iC /root HOME=/root USER=root LANG=C.UTF-8 DEBIAN_FRONTEND=noninteractive \
        PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin "${@:2}"
)

# on_each "MACHINE…" COMMAND…: runs it on all of them at once, and fails if it fails on any.
on_each() {
    local machine job jobs=() code=0
    for machine in $1; do
        on "$machine" "${@:2}" &
        jobs+=($!)
    done
    for job in "${jobs[@]}"; do
        wait "$job" || code=$?
    done
    return $code
}

is_up() {
    [[ $(on "$1" timeout 60 systemctl is-system-running --wait || true) =~ ^(running|degraded)$ ]]
}

is_off() {
    flock -n "$SITE/state/$1" true
}

boot_id() {
    on "$1" cat /proc/sys/kernel/random/boot_id
}

# shut_down MACHINE: an orderly shutdown. `boot` starts the machine again.
shut_down() {
    kill -RTMIN+4 "$(init_of "$1")" && eventually is_off "$1"
}

# cut_power MACHINE: kills all its processes at once. Unsynced writes survive.
cut_power() {
    kill -KILL "$(init_of "$1")" && eventually is_off "$1"
}

# publish FILE.deb…: adds packages to the apt source. Machines see them after `apt-get update`.
publish() {
    cp "$@" $SITE/apt && env -C $SITE/apt dpkg-scanpackages --multiversion . >$SITE/apt/Packages 2>/dev/null
}

# The two versions of redis-server in the apt source, the older first.
redis_versions() {
    sed -n '/^Package: redis-server$/,/^$/s/^Version: //p' $SITE/apt/Packages | sort -V
}

# eventually COMMAND…: repeats the command until it succeeds, for up to two minutes or $EVENTUALLY_SECONDS.
eventually() {
    local deadline=$((SECONDS + ${EVENTUALLY_SECONDS:-120})) output
    until output=$("$@" 2>&1); do
        [ $SECONDS -lt $deadline ] || { printf 'timed out: %s\n%s\n' "$*" "$output" >&2; return 1; }
        sleep 0.2
    done
}
