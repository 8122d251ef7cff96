# The addresses that `detect` may print as links. It leaves out those that unrelated machines share.
# shellcheck shell=sh

# The networks of a machine's own containers and guests have the same addresses on every machine.
local_devices='lo|br-[0-9a-f]{12}|(docker|virbr|lxcbr|lxdbr|incusbr|podman|cni|kube-|nodelocal)[^ ]*'

# QEMU and VirtualBox give each guest 10.0.2.15.
print_own_addresses() {
    if command -v ip >/dev/null; then
        ip -o address show scope global | grep -vE "^[0-9]+: ($local_devices) " | awk '{ sub("/.*", "", $4); print $4 }'
    else
        hostname -I | tr ' ' '\n'
    fi | grep -vE '^(169\.254\.|10\.0\.2\.15$|$)'
}

# print_remote_addresses HOST…
print_remote_addresses() {
    for name; do
        timeout 5 getent ahosts -- "${name#::ffff:}" | awk '$2 == "STREAM" { print $1 }' | while read -r address; do
            ip -o route get "$address" 2>/dev/null | grep -qE " dev ($local_devices) " || echo "$address"
        done
    done | grep -vE '^(127\.|169\.254\.|::1$)'
}
