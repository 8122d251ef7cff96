# shellcheck shell=bash
# Installs the packages over programs in /usr/local/bin. Each machine is an open cluster of its own.
# Its argument is the folder of those programs.
programs_by_hand=$1
daemons=(rollcall-coordinator rollcall-node)

copy_programs() {
    install "$programs_by_hand"/rollcall{,-coordinator,-node} "$SITE/$1/usr/local/bin"
}

# set_up_by_hand MACHINE SED_SCRIPT: the script edits the units.
set_up_by_hand() {
    copy_programs "$1"
    mkdir "$SITE/$1/etc/rollcall"
    echo 'data_dir = "/var/lib/rollcall-coordinator"' >"$SITE/$1/etc/rollcall/coordinator.toml"
    printf 'name = "%s"\nendpoints = ["127.0.0.1:7400"]\ndata_dir = "/var/lib/rollcall-node"\n' "$1" >"$SITE/$1/etc/rollcall/node.toml"
    for name in "${daemons[@]}"; do
        sed "$2" "by-hand/$name.service" >"$SITE/$1/etc/systemd/system/$name.service"
    done
    on "$1" systemctl enable --now "${daemons[@]}"
    on "$1" rollcall cluster init --timeout 1m
    supervise_sleeper "$1"
}

# upgrade MACHINE UNIT_FOLDER
upgrade() {
    local pid
    pid=$(sleeper_pid "$1")
    on "$1" cp -R /etc/rollcall configs
    install_packages "$1" 1
    on "$1" diff -r /etc/rollcall configs
    # shellcheck disable=SC2016 # The machine expands it.
    expect /usr/bin/rollcall on "$1" sh -c 'realpath "$(command -v rollcall)"'
    for name in "${daemons[@]}"; do
        eventually expect "/usr/bin/$name" on "$1" readlink "/proc/$(property "$1" "$name" MainPID)/exe"
        expect "$2/$name.service" on "$1" realpath -e "/etc/systemd/system/multi-user.target.wants/$name.service"
        on "$1" test -x "/var/backups/rollcall/$name"
    done
    eventually expect "*$1*present* healthy*" on "$1" rollcall node list
    expect '*succeeded*' on "$1" rollcall rollout status sleeper.default
    on "$1" apt-get remove -qy rollcall "${daemons[@]}"
    expect "$pid" sleeper_pid "$1"
    expect '' on "$1" ls /usr/local/bin
}

boot_with_packages m1 m2 m3

echo "== the manual's units"
on m1 useradd --system --user-group rollcall
set_up_by_hand m1 ''
upgrade m1 /usr/lib/systemd/system

echo "== edited units: the peer runs as root, and stopping the agent would kill its services"
set_up_by_hand m2 '/^User=/d; /^KillMode=/d'
upgrade m2 /etc/systemd/system
install_packages m2 1
eventually on m2 rollcall group get sleeper.default

echo "== a peer that root started without the unit and without a config"
copy_programs m3
on m3 systemd-run --unit=own-peer /usr/local/bin/rollcall-coordinator
on m3 rollcall cluster init --timeout 1m
group_file kept | on m3 rollcall group apply -f -
expect '*that unit stays disabled*' install_packages m3 1
expect $'active\ninactive' on m3 systemctl is-active own-peer rollcall-coordinator
# The packaged config would put this open cluster on the network.
on m3 test ! -e /etc/rollcall/coordinator.toml
on m3 sh -ec ': >/etc/rollcall/coordinator.toml; systemctl stop own-peer; systemctl enable --now rollcall-coordinator'
eventually on m3 rollcall group get kept.default
expect '' on m3 find /var/lib/rollcall-coordinator ! -user rollcall
