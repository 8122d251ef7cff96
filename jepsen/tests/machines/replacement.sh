# shellcheck shell=bash
# Replaces a lost machine that ran a peer and an agent. It runs after adoption.sh, whose functions it uses.

peer_on() {
    rollcall cluster status -o json | jq -r --arg host "$1" '.peers[] | select(.host == $host) | .peer_id'
}

start_three_peers() {
    local invitations machine
    boot_with_packages m1 m2 m3 m4
    on_each "m1 m2 m3 m4" sh -c 'apt-get install -qy ./rollcall*.deb'
    invitations=$(on m1 rollcall-coordinator init)
    grep rollcall-user- <<<"$invitations" | on m1 bash -e
    for machine in m2 m3; do
        grep rollcall-peer- <<<"$invitations" | on $machine bash -e
    done
    # Without an agent on its machine, a peer has its own host name.
    eventually expect '[0-9]*' peer_on m3
    for machine in m1 m2 m3; do
        grep rollcall-node- <<<"$invitations" | on $machine bash -e
    done
    expect_nodes 3
}

replace_machine_with_peer() {
    local lost old_ca earlier_line line
    start_three_peers
    publish_sleeper 1:2.0-1
    install_from_debian "m1 m2 m3 m4" sleeper
    on_each "m1 m2 m3 m4" systemctl start sleeper
    answers 0 healthy adopt sleeper --nodes m1,m2,m3 --package sleeper --check true --yes
    lost=$(peer_on m3)
    expect "$lost" eval "rollcall node list | awk '\$1 == \"m3\" { print \$7 }'"
    old_ca=$(on m1 sh -c 'cat .config/rollcall/*/*/ca.pem')

    answers 1 "peer $lost on m3 answers" node replace m3 --with-peer
    rollcall run --nodes m3 --no-watch --yes -- sh -c 'touch /run/begun; sleep infinity'
    eventually on m3 test -e /run/begun
    cut_power m3
    eventually expect '*unreachable*' rollcall cluster status
    eventually expect '*away*' rollcall node get m3
    answers 0 "peer $lost of that machine stays*--with-peer" node replace m3
    answers 1 "node replace m3 --with-peer" doctor
    answers 1 "may only be rebooting*--force" node replace m3 --with-peer
    answers 0 "Peer $lost on m3 is removed*export-ca-key*turn of m3 is revoked" node replace m3 --with-peer --force
    rollcall rollout stop "$(rollcall rollout list --limit 1 -o json | jq -r '.items[0].rollout_id')"
    # The operator asks again, which voids each earlier line.
    earlier_line=$(rollcall node replace m3 --with-peer)
    line=$(rollcall node replace m3 --with-peer)
    fails invitation on m4 bash -e <<<"$earlier_line"
    expect '' peer_on m4
    expect 1 grep -c '' <<<"$line"
    on m4 bash -e <<<"$line"

    eventually expect 'm1 m2 m4' eval "rollcall cluster status -o json | jq -r '[.peers[] | select(.voter and .reachable).host] | sort | join(\" \")'"
    eventually expect 'm1 m2 m4' eval "rollcall group get sleeper -o json | jq -r '[.members[] | select(.health == \"healthy\").node_name] | join(\" \")'"
    [ "$old_ca" != "$(on m1 sh -c 'cat .config/rollcall/*/*/ca.pem')" ]
    answers 0 "" cluster export-ca-key new-ca.key
    answers 0 "all is well" doctor

    # The old machine returns, and gets nowhere.
    boot m3
    eventually expect '*key was revoked*' on m3 journalctl -u rollcall-node -b
    expect '' peer_on m3

    on m4 systemctl stop rollcall-node
    eventually expect '*away*' rollcall node get m4
    answers 0 "peer $(peer_on m4) of that machine stays*remove-peer" node remove m4
}
