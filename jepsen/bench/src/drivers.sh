# shellcheck shell=bash source-path=jepsen/tests/machines
# The measurements of drivers.rs. Runs in jepsen/tests/machines with the number of rollouts and the idle seconds.
# Prints one JSON value per result.
. common.sh
. one-node.sh
exec 3>&1 >&2

sleeper_release() {
    make_release "$1" "$2"
    hook run 'exec sleep infinity'
    hook install true
    hook health-check true
}

# The agent's unit with its hooks, and the scopes with the log writers. The services themselves only sleep.
cgroups='/sys/fs/cgroup/system.slice/rollcall-*'

cpu_us() {
    on m1 sh -c "cat $cgroups/cpu.stat" | awk '$1 == "usage_usec" { sum += $2 } END { printf "%d", sum }'
}

# The agent counts with its resident memory. The helpers share their code, so they count with their proportional share.
memory_kib() {
    # shellcheck disable=SC2016 # The machine expands it.
    on m1 sh -c "for pid in \$(cat $cgroups/cgroup.procs)"'; do
        case $(cat /proc/$pid/comm) in
            sleep) ;;
            rollcall-node) grep ^Rss: /proc/$pid/smaps_rollup ;;
            *) grep ^Pss: /proc/$pid/smaps_rollup || true ;;
        esac
    done' | awk '{ sum += $2 } END { print sum }'
}

start_one_node
for name in app{0..9}; do
    sleeper_release "$name" 0
    add_service "$name"
done
restart_agent app9
for name in app{0..9}; do
    roll "$name" 0
done
expect 10 on m1 pgrep -cx sleep
before=$(cpu_us)
sleep "$2"
echo "{\"cpu_us\": $(($(cpu_us) - before)), \"memory_kib\": $(memory_kib)}" >&3

unit sleeper 'ExecStart=sleep infinity'
on m1 systemctl start sleeper
add_service unit 'driver = "systemd"' 'unit = "sleeper"'
restart_agent unit
for version in $(seq "$1"); do
    for name in app0 unit; do
        sleeper_release "$name" "$version"
        roll "$name" "$version"
        rollcall rollout status "$rollout" -o json >&3
    done
done
