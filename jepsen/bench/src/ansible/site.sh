# shellcheck shell=bash
# shellcheck disable=SC2016,SC2086 # The machines expand the quoted text, and lists of machines are split into words.
# The machines of the patch benchmark, and both tools' commands. It runs in jepsen/tests/machines, after common.sh and pages.sh.
REDIS="m1 m2 m3 m4 m5 m6" WEB="m7 m8 m9" PEERS="m10 m11 m12"
SERVERS="$REDIS $WEB"
WORKSTATION=m10

rollcall() {
    on $WORKSTATION env ROLLCALL_TIMEOUT=3m rollcall "$@"
}

# set_up SOAK_SECONDS DOWNLOADS
set_up() {
    publish_downloads "$2"
    boot_with_packages $SERVERS $PEERS
    start_redis_cluster
    install_from_debian "$SERVERS" libssl3t64 openssh-server python3-apt needrestart
    install_from_debian "$WEB" nginx
    on_each "$WEB" systemctl start nginx
    set_up_ansible
    set_up_rollcall "$1"
    # The source has a newer Redis too, which only Ansible would install.
    on_each "$REDIS" apt-mark hold redis-server redis-tools
}

set_up_ansible() {
    local machine
    install_from_debian $WORKSTATION ansible-core openssh-client
    cp "$REPOSITORY"/jepsen/bench/src/ansible/playbook/* "$SITE/$WORKSTATION/root"
    on $WORKSTATION ssh-keygen -q -N '' -t ed25519 -f .ssh/id_ed25519
    on_each "$SERVERS" systemctl start ssh
    for machine in $SERVERS; do
        on $WORKSTATION cat .ssh/id_ed25519.pub | on "$machine" sh -c 'umask 077; mkdir -p .ssh; cat >.ssh/authorized_keys'
        # The scans take time and find nothing here, and a restart of networkd can cut the network.
        printf '$nrconf%s = 0;\n' '{interpscan}' '{kernelhints}' '{ucodehints}' '{override_rc}{qr(^systemd-networkd)}' \
            >"$SITE/$machine/etc/needrestart/conf.d/careful.conf"
        on $WORKSTATION sh -c "ssh-keyscan -t ed25519 10.0.0.${machine#m} >>.ssh/known_hosts"
    done
}

# set_up_rollcall SOAK_SECONDS
set_up_rollcall() {
    local machine invitations group
    on_each "$PEERS" sh -c 'apt-get install -qy ./rollcall_*.deb ./rollcall-coordinator_*.deb'
    on_each "$SERVERS" sh -c 'apt-get install -qy ./rollcall-node_*.deb'
    invitations=$(on $WORKSTATION rollcall-coordinator init)
    grep rollcall-user- <<<"$invitations" | on $WORKSTATION bash -e
    for machine in ${PEERS#* }; do
        grep rollcall-peer- <<<"$invitations" | on "$machine" bash -e
    done
    for machine in $SERVERS; do
        grep rollcall-node- <<<"$invitations" | on "$machine" bash -e
    done
    expect_nodes 9
    rollcall adopt redis --nodes 'm[1-6]' --pack redis-cluster --yes
    rollcall adopt web --nodes 'm[7-9]' --pack nginx --set check_url=http://localhost/ --yes
    for group in redis web; do
        printf '[group]\nname = "%s.default"\n[policy]\nmax_parallel = 3\nmax_unavailable = 3\nmin_healthy_time = "%ss"\n' $group "$1" |
            rollcall group apply -f -
    done
}

# prepare TOOL NUMBER: publishes the next libssl3t64, and notes which services run. The agents only run for Rollcall.
prepare() {
    local version machine
    version=$(installed_version m1 libssl3t64)
    publish_copies "${version%+copy*}+copy$2" : libssl3t64
    if [ "$1" = rollcall ]; then
        on_each "$SERVERS" systemctl start rollcall-node
        eventually expect 9 eval 'rollcall node list | grep -w present | grep -cw healthy'
    else
        on_each "$SERVERS" systemctl stop rollcall-node
    fi
    for machine in $SERVERS; do
        print_services "$machine" >"$SITE/state/$machine/services"
        on "$machine" journalctl --quiet --lines 0 --show-cursor | sed 's/^-- cursor: //' >"$SITE/state/$machine/cursor"
    done
}

# patch_with_rollcall PARALLEL
patch_with_rollcall() {
    rollcall patch --parallel "$1" --yes -o json >"$SITE/patch.json"
}

# patch_with_ansible SERIAL SOAK_SECONDS
patch_with_ansible() {
    on $WORKSTATION ansible-playbook patch.yml --extra-vars "{\"batches\": $1, \"soak_seconds\": $2}" | cat
}

# expect_patched NUMBER: without asking either tool.
expect_patched() {
    local machine
    for machine in $SERVERS; do
        expect "*+copy$1" installed_version "$machine" libssl3t64
        expect '' on "$machine" sh -c 'for pid in $(pgrep -x "redis-server|nginx") $(cat /run/sshd.pid); do
            grep -lE "lib(ssl|crypto).*deleted" /proc/$pid/maps; done'
    done
}

# Prints each running service of the machine, with the id of its present start.
print_services() {
    on "$1" systemctl show --state running --property Id,InvocationID '*.service' | awk -v RS= '{ print $1, $2 }' | sort
}

# Prints a line for each restart, since `prepare`, of a service that ran then. The journal shows repeated ones, but it
# loses entries while journald itself restarts.
print_restarts() {
    local machine unit count
    for machine in $SERVERS; do
        for unit in $(print_services "$machine" | comm -13 - "$SITE/state/$machine/services" | grep -oP '\bId=\K\S+'); do
            count=$(on "$machine" journalctl --after-cursor "$(<"$SITE/state/$machine/cursor")" --output cat UNIT="$unit" | grep -c ^Started || true)
            seq -f "$unit %g" $((count > 1 ? count : 1))
        done
    done
}
