//! The callers that have no key yet, or have not taken the current CA.

use rollcall_ident::StableSort as _;

use super::is_same_person;
use crate::model::access::{KeyHolder, SecurityMode};
use crate::model::log::Stamp;
use crate::model::state::{Node, State};

/// A caller that needs an operator's attention.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PendingCaller {
    /// `peer`, `node`, `user` or `bearer`.
    pub kind: &'static str,
    /// Its name or id.
    pub name: String,
    /// What to do about it.
    pub advice: String,
}

impl State {
    /// The peers, nodes and recent writers that a secure cluster refuses. Empty in an open cluster.
    #[must_use]
    pub fn callers_without_key(&self, now: Stamp) -> Vec<PendingCaller> {
        let access = self.access();
        if access.mode == SecurityMode::Open {
            return Vec::new();
        }
        let peers = self.peers.values().filter(|peer| !access.peer_keys.contains_key(&peer.id)).map(|peer| {
            let advice = format!("`rollcall invite peer`, then `sudo rollcall-coordinator join` at {}", peer.address);
            PendingCaller { kind: "peer", name: peer.id.to_string(), advice }
        });
        let nodes = self.nodes_by_name(None).filter_map(|node| {
            Some(PendingCaller { kind: "node", advice: self.advice_on_key(node)?, name: node.name.to_string() })
        });
        let has_key = |writer: &str| {
            let people = access.users.iter().filter(|(_, user)| !user.keys.is_empty()).map(|(name, _)| name);
            people.chain(access.bearer_keys.keys()).any(|name| is_same_person(name.as_str(), writer))
        };
        let writers = access.clear_writers.iter().filter(|(name, active)| !active.has_passed(now) && !has_key(name));
        let advice = "`rollcall invite user NAME --role ROLE`, or for a program `rollcall key create NAME --role ROLE`";
        let writers =
            writers.map(|(name, _)| PendingCaller { kind: "user", name: name.clone(), advice: advice.to_owned() });
        peers.chain(nodes).chain(writers).collect()
    }

    /// What to do so that the node connects with a key of its own. `None` if it does.
    pub(crate) fn advice_on_key(&self, node: &Node) -> Option<String> {
        let (access, name) = (self.access(), &node.name);
        let join = || format!("`rollcall node replace {name}`, then `sudo rollcall-node join` on its machine");
        let upgrade =
            || format!("upgrade and start its agent, or `rollcall node remove {name}` if the machine is gone");
        match access.nodes.get(&node.id) {
            Some(enrolled) if enrolled.must_rejoin => {
                Some(format!("`sudo rollcall-node join` with the invitation from the restore, or {}", join()))
            }
            Some(enrolled) if enrolled.second_key.is_some() => Some(format!("two keys claim it: {}", join())),
            Some(enrolled) if enrolled.key.is_some() => enrolled.is_clear.then(upgrade),
            None if access.migrating_nodes.contains_key(&node.id) => Some(upgrade()),
            _ => Some(join()),
        }
    }

    /// The holders of keys that still trust an earlier CA.
    #[must_use]
    pub fn callers_on_old_ca(&self) -> Vec<PendingCaller> {
        let access = self.access();
        let behind = access.keys.iter().filter(|(_, key)| access.ca.as_ref().is_some_and(|ca| ca.pin != key.ca_pin));
        let pending = behind.map(|(id, key)| {
            let name = access.name_of(&key.holder);
            let advice = match key.holder {
                KeyHolder::Peer(_) => "start the peer; it fetches the CA from the others".to_owned(),
                KeyHolder::Node(_) => "start or upgrade its agent; it takes the CA in its next session".to_owned(),
                KeyHolder::User(_) => format!("run `rollcall whoami` with that login, or `rollcall key revoke {id}`"),
                KeyHolder::Bearer { .. } => {
                    format!("its text holds the old pin: `rollcall key revoke {name}`, then `rollcall key create {name} --role ROLE`")
                }
            };
            PendingCaller { kind: key.holder.kind(), name, advice }
        });
        let mut pending: Vec<_> = pending.collect();
        pending.stable_sort_by(|one, other| (one.kind, &one.name).cmp(&(other.kind, &other.name)));
        pending
    }
}
