# shellcheck shell=bash
# shellcheck disable=SC2154,SC2086 # definition.sh and site.sh set the variables, and lists are split into words.
# The faults of a release's trial. Each gets the member whose hook waits for it, and removes the file $held to let that hook go on.
# It ends the case unless it has seen its own effect.

PEERS='m9 m10 m11'

agent_pid() { property "$1" rollcall-node MainPID; }

# has_new_agent MACHINE OLD_PID: the unit may still be active just after the kill, so the pid comes first.
has_new_agent() { [ "$(agent_pid "$1")" != "$2" ] && on "$1" systemctl is-active rollcall-node; }

fault_agent() {
    local old
    old=$(agent_pid "$1")
    on "$1" systemctl kill --signal=KILL --kill-whom=main rollcall-node
    eventually has_new_agent "$1" "$old"
    rm "$held"
}

fault_power() {
    local old
    old=$(boot_id "$1")
    cut_power "$1"
    rm "$held"
    boot "$1"
    eventually has_rebooted "$1" "$old"
}

# cluster_status JQ_FILTER
cluster_status() { rollcall cluster status -o json | jq -er "$1"; }

leader_machine() { cluster_status '.peers[] | select(.leader).host'; }

# has_other_leader MACHINE
has_other_leader() { cluster_status "any(.peers[]; .leader and .host != \"$1\")"; }

add_peers() {
    local machine
    boot ${PEERS#m9}
    install_from_debian "${PEERS#m9}" rollcall-coordinator
    for machine in ${PEERS#m9}; do
        rollcall invite peer | grep -om 1 'rollcall-peer-[^ ]*' | on "$machine" rollcall-coordinator join
    done
}

# Starts the peer that the last fault has killed, and waits until the cluster can lose one.
start_peers() {
    on_each "$PEERS" systemctl start rollcall-coordinator
    eventually cluster_status '.quorum_margin == 1'
}

# The peer stays down for the rest of the rollout.
fault_leader() {
    local leader
    leader=$(leader_machine)
    on "$leader" sh -ec 'systemctl kill --signal=KILL --kill-whom=main rollcall-coordinator; systemctl stop rollcall-coordinator'
    rm "$held"
    eventually has_other_leader "$leader"
    expect 0 property "$leader" rollcall-coordinator MainPID
}

# peer_rules add|del MACHINE: the client shares the peer's machine, and still reaches the member.
peer_rules() {
    nsenter --net -t "$(init_of "$2")" ip rule "$1" to 10.0.0.9 ipproto tcp dport 7400 blackhole
    nsenter --net -t "$(init_of m9)" ip rule "$1" to "$(address_of "$2")" ipproto tcp sport 7400 blackhole
}

# reaches MACHINE OTHER: at the peers' port. A member refuses the connection, and that is an answer too.
reaches() {
    local reply
    reply=$(on "$1" timeout 2 bash -c ": </dev/tcp/$(address_of "$2")/7400" 2>&1) || [[ $reply = *refused* ]]
}

fault_partition() {
    local other others="m9 m$((${1#m} % member_count + 1))"
    for other in $others; do eventually reaches "$1" "$other"; done
    cut_off "$1"
    peer_rules add "$1"
    record "$1" isolated
    rm "$held"
    sleep $FAULT_SECONDS &
    for other in $others; do
        ! reaches "$1" "$other" || fail_case "the partition has not cut $1 off from $other"
    done
    wait $!
    # The agent's open connection must have failed too.
    eventually expect $((member_count - 1)) eval 'rollcall node list | grep -cw present'
    record "$1" reconnected
    peer_rules del "$1"
    reconnect "$1"
}
