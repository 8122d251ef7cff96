# shellcheck shell=bash
# Light machines for a page: each has its own network, host name, machine id, home and Rollcall folders. They have no
# systemd and no sshd, so functions stand for `systemctl`, `ssh` and `sudo`.
export HOSTS=$HOME
host_count=0
ip link add lan type bridge
ip address add 10.0.0.254/24 dev lan
ip link set lan up
mkdir -p /etc/rollcall
touch /etc/machine-id

# start_hosts NAME…: gives each the next address from 10.0.0.1 on. peer-N and node-N run their program with the package's config.
start_hosts() {
    local name
    for name; do
        host_count=$((host_count + 1))
        mkdir "$HOSTS/$name"
        printf '%032x\n' $host_count >"$HOSTS/$name/machine-id"
        unshare --mount --net --uts tail -f /dev/null &
        echo $! >"$HOSTS/$name/pid"
        eventually grep -qx tail /proc/$!/comm
        ip link add "port$host_count" master lan up type veth peer name eth0 netns $!
        on "$name" "hostname $name
            ip address add 10.0.0.$host_count/24 dev eth0; ip link set eth0 up; ip link set lo up
            mount --bind machine-id /etc/machine-id
            mount_own_folders
            cp $HOSTS/scripts/package.d/{coordinator,node}.toml /etc/rollcall" || return
        case $name in
            peer-*) on "$name" systemctl restart rollcall-coordinator ;;
            node-*) on "$name" systemctl restart rollcall-node ;;
        esac
    done
}

# Runs on a host. The checkout and cargo's target folder stay visible, also if they are below one of these folders.
mount_own_folders() (
    checkout=$(realpath "$HOSTS/scripts/..")
    target=$(realpath "$HOSTS/target/debug/..")
    exec 3<"$checkout" 4<"$target"
    for folder in /etc/rollcall /srv /var/lib; do mount -t tmpfs -o mode=755 tmpfs $folder; done
    [ -d "$checkout/scripts" ] || { mkdir -p "$checkout" && mount --no-canonicalize --bind /proc/self/fd/3 "$checkout"; }
    [ -d "$HOSTS/target/debug" ] || { mkdir -p "$target" && mount --no-canonicalize --bind /proc/self/fd/4 "$target"; }
)

# on NAME COMMAND…
on() {
    HOME=$HOSTS/$1 nsenter --target "$(cat "$HOSTS/$1/pid")" --mount --net --uts bash -eo pipefail -c "cd; ${*:2}"
}

# start_receiver: accepts every message from the machines, and writes its URL to url.txt.
start_receiver() {
    python3 "$MANUAL/receiver.py" 10.0.0.254 >url.txt &
    eventually test -s url.txt
}

ssh() { on "$@"; }

sudo() { "$@"; }

# systemctl stop|restart PROGRAM
systemctl() {
    if [ -e "$2.pid" ]; then
        kill "$(cat "$2.pid")"
        eventually test ! -e "/proc/$(cat "$2.pid")"
        rm "$2.pid"
    fi
    [ "$1" != stop ] || return 0
    "$2" --config "/etc/rollcall/${2#rollcall-}.toml" >>"$HOSTS/$(hostname).log" 2>&1 </dev/null &
    echo $! >"$2.pid"
}

export -f eventually mount_own_folders sudo systemctl
