# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034,SC2086 # test-packages.sh reads these variables, and machines expand the quoted text.
# Rollcall's packages refuse a patch that would put them beside programs that are too old. Today's programs play those.
# m1 has the peer. m2 has an agent, a peer that belongs to no cluster, and no CLI.
# shellcheck source=/dev/null
. patches.sh
MEMBERS="m1 m2"
PACKAGES="rollcall rollcall-coordinator rollcall-node"

# pretend MACHINE PROGRAM VERSION [SED_SCRIPT]: the program tells this version, and the script edits its other answers.
pretend() {
    local real=/usr/lib/$2.real filter=${4:+" | sed -E '$4'"}
    [ "$(head -c 2 "$SITE/$1/usr/bin/$2")" = '#!' ] || mv "$SITE/$1/usr/bin/$2" "$SITE/$1$real"
    printf '#!/bin/sh\n[ "$1" != --version ] || exec echo %s %s\nexec %s "$@"%s\n' "$2" "$3" $real "$filter" |
        install /dev/stdin "$SITE/$1/usr/bin/$2"
}

# The test's own commands don't go through the program that pretends.
rollcall() {
    on m1 env ROLLCALL_TIMEOUT=3m /usr/lib/rollcall.real "$@"
}

# expect_revision MACHINE REVISION PACKAGE…
expect_revision() {
    local package
    for package in "${@:3}"; do
        if [ "$MANAGER" = apt ]; then
            expect_package "$1" "$package" "*-$2"
        else
            expect "$2" on "$1" rpm -q --qf '%{RELEASE}' "$package"
        fi
    done
}

install_and_offer_an_upgrade() {
    boot $MEMBERS
    if [ "$MANAGER" = apt ]; then
        build_packages deb 1 && build_packages deb 2
        on m1 sh -c 'apt-get install -qy /mnt/1/*.deb'
        on m2 sh -c 'apt-get install -qy /mnt/1/rollcall-*.deb'
        publish "$SITE"/shared/2/*.deb
    else
        build_packages rpm 1 && build_packages rpm 2
        use_dnf "$MEMBERS"
        provide_needs_of_rpms "$MEMBERS" "$SITE"/shared/1/*.rpm
        on m1 sh -c 'dnf -qy install /mnt/1/*.rpm'
        on m2 sh -c 'dnf -qy install /mnt/1/rollcall-[cn]*.rpm'
        on_each "$MEMBERS" systemctl --quiet enable --now rollcall-coordinator rollcall-node
        cp "$SITE"/shared/2/*.rpm "$SITE/shared/rpms"
        index_packages
    fi
    pretend m1 rollcall 0.7.0
    on m1 rollcall-coordinator init >"$SITE/invitations"
    grep rollcall-user- "$SITE/invitations" | on m1 bash -e
    on_each "$MEMBERS" bash -ec "$(grep rollcall-node- "$SITE/invitations")"
    expect_nodes 2
}

# retry_until STATUS
retry_until() {
    rollcall rollout retry "$patch"
    eventually expect "$1" eval "rollcall rollout status $patch -o json | jq -r .status"
}

# expect_refusal CAUSE: all packages stay as they are, whichever of them has that cause.
expect_refusal() {
    retry_until paused
    answers 1 "a patch can't upgrade Rollcall here: $1. Upgrade it by hand" status
    expect_revision m1 1 $PACKAGES
    expect $'active\nactive' on m1 systemctl is-active rollcall-coordinator rollcall-node
}

patch_replaces_no_older_program() {
    pretend m1 rollcall-node 0.6.0
    answers 1 "rollcall-node 0.6.0 is older than 0.7. Upgrade it by hand*first stop all peers" patch --nodes m1 --yes
    patch=$(rollcall rollout list --limit 1 -o json | jq -r '.items[0].rollout_id')
    expect_revision m1 1 $PACKAGES
    pretend m1 rollcall-node ''
    expect_refusal "/usr/bin/rollcall-node does not tell its version"
    pretend m1 rollcall-node 0.10.0
    pretend m1 rollcall 0.1.0
    expect_refusal "rollcall 0.1.0 is older than 0.7"
}

patch_replaces_a_peer_only_if_its_cluster_is_known_to_be_ready() {
    pretend m1 rollcall-coordinator 0.7.0
    pretend m1 rollcall 0.7.0 's/^(  "feature_level":) [0-9]+/\1 9/'
    expect_refusal "the cluster has feature level 9, so a peer is older than 0.7"
    stop_agent m2
    pretend m1 rollcall 0.7.0 '/"name": "m2"/,$s/("agent_version":) "[^"]*"/\1 "0.6.0"/'
    expect_refusal "the cluster has agents before 0.7: m2 (0.6.0)"
    pretend m1 rollcall 0.7.0 Q1
    expect_refusal "the peer in /var/lib/rollcall-coordinator does not answer*"
    rm "$SITE/m1/usr/bin/rollcall"
    expect_refusal "without the package rollcall*"

    cp "$SITE"/m1/usr/{lib/rollcall.real,bin/rollcall}
    retry_until succeeded
    expect_revision m1 2 $PACKAGES
    start_agent m2
}

patch_replaces_a_peer_without_a_cluster() {
    pretend m2 rollcall-coordinator 0.7.0
    answers 0 succeeded patch --nodes m2 --yes
    expect_revision m2 2 rollcall-coordinator rollcall-node
}

# reinstall_over_older_peer COMMAND…: the command runs the package manager on m2.
reinstall_over_older_peer() {
    local manager=${MANAGER/apt/apt-get}
    pretend m2 rollcall-coordinator 0.6.0
    "$@" $manager reinstall -y rollcall-coordinator
    expect "$("$PROGRAMS/rollcall-coordinator" --version)" on m2 rollcall-coordinator --version
}

person_is_never_refused() {
    reinstall_over_older_peer on m2
    reinstall_over_older_peer on m2 rollcall-node lock --
    reinstall_over_older_peer rollcall run --nodes m2 --yes --
}

# guard_patches MANAGER
guard_patches() {
    MANAGER=$1
    install_and_offer_an_upgrade
    patch_replaces_no_older_program
    patch_replaces_a_peer_only_if_its_cluster_is_known_to_be_ready
    patch_replaces_a_peer_without_a_cluster
    person_is_never_refused
}
