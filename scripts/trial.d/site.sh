# shellcheck shell=bash
# shellcheck disable=SC2154,SC2086 # definition.sh sets the variables, and lists are split into words.
# The machines of a trial: the members from m1 on, and m9 for the peer, the CLI and the client.

GROUP=trial
MEMBERS=$(seq -s ' ' -f 'm%g' "$member_count")
ADDRESSES=$(seq -s ' ' -f '10.0.0.%g' "$member_count")

rollcall() { on m9 env ROLLCALL_TIMEOUT=10m rollcall "$@"; }
address_of() { echo "10.0.0.${1#m}"; }

# client FUNCTION ARGUMENT…: runs a function of trial.bash on the client's machine.
client() {
    local name variables=("PACK_FOLDER=/mnt/packs/${PACK_FOLDER##*/}" "RELEASE_FOLDER=$RELEASE_FOLDER" "ROLLCALL_SUITE=${ROLLCALL_SUITE:-}")
    for name in "${!TRIAL_@}"; do variables+=("$name=${!name}"); done
    on m9 env "${variables[@]}" bash /mnt/trial/client.sh "$@"
}

# Writes ca.crt, and tls.crt with tls.key for all machines, into /mnt/tls.
make_certificates() (
    mkdir "$SITE/shared/tls" && cd "$SITE/shared/tls" || exit
    request=(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc)
    "${request[@]}" -subj /CN=trial-ca -keyout ca.key -out ca.crt
    "${request[@]}" -subj /CN=trial -keyout tls.key -out tls.crt -CA ca.crt -CAkey ca.key -addext basicConstraints=CA:FALSE \
        -addext "subjectAltName=DNS:localhost,IP:127.0.0.1$(printf ',IP:%s' $ADDRESSES)"
    chmod 644 tls.key
)

# publish_update VERSION: a package that belongs to no service, for the patch.
publish_update() {
    printf 'Package: trial-update\nVersion: %s\nArchitecture: all\nMaintainer: Trial <root@localhost>\nDescription: empty\n' "$1" |
        install -D -m 644 /dev/stdin "$SITE/update/DEBIAN/control"
    dpkg-deb --build "$SITE/update" "$SITE/trial-update_$1_all.deb"
    publish "$SITE/trial-update_$1_all.deb"
}

start_machines() {
    local machine
    install -D -t "$SITE/shared/trial" "$REPOSITORY"/scripts/trial.d/{client,definition}.sh
    mkdir "$SITE/shared/packs" && cp -RL "$PACK_FOLDER" "$SITE/shared/packs"
    # The image offers two versions of Redis, and its sentinel fits only one.
    rm "$SITE"/apt/redis*.deb
    [ -z "$DOWNLOADS" ] || publish_downloads "$DOWNLOADS"
    publish_update 1
    ! declare -F before_boot >/dev/null || before_boot
    boot_with_packages $MEMBERS m9
    for machine in $MEMBERS m9; do
        { echo 127.0.0.1 localhost; seq 9 | sed 's/.*/10.0.0.& m&/'; } >"$SITE/$machine/etc/hosts"
    done
    publish "$SITE"/shared/1/*.deb
    make_certificates
    install_from_debian m9 rollcall rollcall-coordinator $client_packages
    install_from_debian "$MEMBERS" trial-update $packages
}

join_members() {
    [ -z "$config_file" ] || on_each "$MEMBERS" cp "$config_file" /var/tmp/first-config
    on_each "$MEMBERS" apt-get install -qy rollcall-node
    on m9 rollcall-coordinator init >"$SITE/invitations"
    grep rollcall-user- "$SITE/invitations" | on m9 bash -e
    on_each "$MEMBERS" bash -ec "$(grep rollcall-node- "$SITE/invitations")"
    expect_nodes "$member_count"
}

adopt_members() {
    if [ ${#adopt_options[@]} = 0 ]; then
        [[ $PACK = /* ]] || expect "*rollcall adopt * --pack $PACK*" rollcall discover
        adopt_options=(--pack "$PACK")
    fi
    rollcall adopt $GROUP --nodes 'm*' "${adopt_options[@]}" --yes
    set_policy 'min_healthy_time = "1s"'
}

# set_policy LINE
set_policy() {
    printf '[group]\nname = "%s.default"\n[policy]\n%s\n' "$GROUP" "$1" | rollcall group apply -f -
}

# drop_traffic MACHINE OTHER: frames go to an address that nobody has, so no error tells the sender.
drop_traffic() {
    nsenter --net -t "$(init_of "$1")" ip neighbour replace "$(address_of "$2")" lladdr 02:00:00:00:ff:ff dev host0 nud permanent
}

allow_traffic() {
    nsenter --net -t "$(init_of "$1")" ip neighbour del "$(address_of "$2")" dev host0
}

# both_ways FUNCTION MACHINE: between that member and each other one. It still reaches the peer and the client.
both_ways() {
    local other
    for other in $MEMBERS; do
        [ "$other" = "$2" ] || { "$1" "$2" "$other" && "$1" "$other" "$2"; }
    done
}

declare -F set_up >/dev/null || set_up() { :; }
declare -F cut_off >/dev/null || cut_off() { both_ways drop_traffic "$1"; }
declare -F reconnect >/dev/null || reconnect() { both_ways allow_traffic "$1"; }
