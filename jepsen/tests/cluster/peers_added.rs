//! A cluster grows from one peer after its nodes and people have joined, and then loses that peer.

use std::fs;

use rollcall_jepsen::agent::Agent;
use rollcall_tls::InvitationKind;

use crate::support::secured::assert_refused;
use crate::support::{Peers, done, eventually};

pub fn join_two_peers(peers: &mut Peers) {
    for _ in 0..2 {
        let index = peers.add_blank();
        done(&peers.join(index, &peers.invite(0, InvitationKind::Peer, &[])));
    }
}

fn await_stored_address(agent: &Agent, address: &str) {
    eventually("the agent stores the new peer's address", || {
        fs::read_to_string(agent.folder().join("data/session")).ok()?.contains(address).then_some(())
    });
}

#[test]
fn agent_reaches_peers_that_joined_after_it_also_after_its_restart() {
    let mut peers = Peers::secure(1);
    let mut agent = peers.start_joined_agent("node-1");
    let first = peers.await_session(0, "node-1", 0);
    join_two_peers(&mut peers);
    await_stored_address(&agent, &peers.machines[2].grpc);
    assert_eq!(peers.await_session(0, "node-1", 0), first);

    peers.machines[0].kill();
    let second = peers.await_session(1, "node-1", first);
    agent.kill().unwrap();
    agent.start().unwrap();
    peers.await_session(1, "node-1", second);
}

#[test]
fn login_learns_the_peers_with_any_command_also_a_refused_one() {
    let mut peers = Peers::secure(1);
    peers.log_in("other", &["bob", "--role", "viewer"]);
    join_two_peers(&mut peers);
    done(&peers.as_admin(&["node", "list"]));
    assert_refused(&peers.as_admin(&["--context", "other", "node", "get", "absent"]), &["unknown_node"]);

    peers.machines[0].kill();
    done(&peers.as_admin(&["channel", "create", "edge"]));
    assert!(done(&peers.as_admin(&["--context", "other", "channel", "list"])).contains("edge"));
}
