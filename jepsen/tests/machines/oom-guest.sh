# shellcheck shell=bash
# Runs inside the emulated machine of oom.sh.
# shellcheck source=/dev/null # oom.sh copies it from scripts/machines.d.
. ./lib.sh
. ./common.sh
# Gives the serial port time to send everything before the power goes off.
trap 'stty -F /dev/ttyS0 drain -echo' EXIT

service_pids() {
    pgrep -fx 'sleep 86400' && pgrep -x web
}

eventually service_pids
pids=$(service_pids) agent=$(systemctl show -P MainPID rollcall-node)

systemctl set-property --runtime rollcall-node MemoryMax=64K
eventually expect "*out of memory: Killed process $agent (rollcall-node)*" dmesg
systemctl set-property --runtime rollcall-node MemoryMax=infinity
eventually systemctl is-active rollcall-node
eventually expect '*m1*present* healthy*' command rollcall node list
expect "$pids" service_pids

# The new agent supervises the service that it found.
kill "$(pgrep -fx 'sleep 86400')"
# shellcheck disable=SC2016 # eval expands it.
eventually eval 'service_pids && [ "$(service_pids)" != "$pids" ]'
echo "the services survived"
