# shellcheck shell=bash source-path=jepsen/tests/machines
# The measurements of drivers.rs. Runs in jepsen/tests/machines with the number of rounds, the idle seconds and the folder
# of the downloads. Prints one JSON value per result.
. common.sh
. one-node.sh
. pages.sh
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

# Version 0.7 can't accept a loss. Only its memory is compared.
[[ $(rollcall run --help) = *--accept* ]] || exit 0

# The comparison finds a proxy with 20 sites, beside the eleven services.
publish_downloads "$3"
install_from_debian m1 nginx
seq -f 'server { listen 80; server_name site%g.example; return 200; }' 19 >"$SITE/m1/etc/nginx/sites-enabled/sites"
on m1 systemctl restart nginx
sed -i '1i managed = true' "$SITE/m1/etc/rollcall/node.toml"
restart_agent unit
# A unit that has just started must first run for five seconds.
sleep 6
for _ in $(seq "$1"); do
    for option in "" --accept=loss; do
        begun=$(date +%s%3N)
        rollcall run --yes ${option:+"$option"} -- true
        echo "{\"run_ms\": $(($(date +%s%3N) - begun))}" >&3
    done
done
