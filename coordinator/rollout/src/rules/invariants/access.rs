//! The linter's checks of keys and sessions.

use super::Findings;
use crate::model::access::{Access, KeyHolder, SecurityMode};
use crate::model::state::State;

pub(super) fn check_access(state: &State, found: &mut Findings) {
    let access = state.access();
    if access.mode == SecurityMode::Open {
        return found.require("I-26", *access == Access::default(), || "an open cluster has credentials".to_owned());
    }
    check_keys(state, found);
    for (id, node) in access.nodes.iter() {
        let has_name = access.node_names.get(&node.name) == Some(id)
            && state.node_names.get(&node.name).is_none_or(|owner| owner == id);
        found.require("I-12", has_name, || format!("the enrolled name {} isn't {id}'s", node.name));
    }
    found.require("I-12", access.nodes.len() == access.node_names.len(), || {
        "an enrolled name without a node".to_owned()
    });
    for id in state.sessions.values() {
        let is_lawful = match access.nodes.get(id) {
            Some(node) if !node.is_clear => node.key.is_some(),
            _ => access.mode == SecurityMode::Securing,
        };
        found.require("I-27", is_lawful, || format!("{} has a session without a key", state.name_of(*id)));
    }
}

fn check_keys(state: &State, found: &mut Findings) {
    let access = state.access();
    for (id, key) in access.keys.iter() {
        let is_listed = match &key.holder {
            KeyHolder::Peer(peer) => access.peer_keys.get(peer) == Some(id) && state.peers.contains_key(peer),
            KeyHolder::Node(node) => {
                access.nodes.get(node).is_some_and(|node| node.key == Some(*id))
                    && !state.removed_nodes.contains_key(node)
            }
            KeyHolder::User(name) => access.users.get(name).is_some_and(|user| user.keys.contains(id)),
            KeyHolder::Bearer { name, .. } => access.bearer_keys.get(name) == Some(id),
        };
        found.require("I-26", is_listed, || format!("key {id} has no holder"));
        found.require("I-26", !access.revoked.contains_key(id), || format!("key {id} is registered and revoked"));
    }
    let of_nodes = access.nodes.values().filter(|node| node.key.is_some()).count();
    let of_users: usize = access.users.values().map(|user| user.keys.len()).sum();
    let listed = access.peer_keys.len() + access.bearer_keys.len() + of_nodes + of_users;
    found.require("I-26", listed == access.keys.len(), || "a holder lists a key that is not registered".to_owned());
}
