//! The parsers of messages between peers, and of an agent's session.

use prost::Message as _;
use rollcall_codec::{Decode, Encode, Kind, open, seal};
use rollcall_coordinator::raft::for_tests::{ReplyV1, RequestV1};
use rollcall_ident::{NodeId, SessionEpoch};
use rollcall_proto::v1;

use crate::decodes;

pub fn peer_frame(input: &[u8]) -> bool {
    decodes::<RequestV1>(input) | decodes::<ReplyV1>(input)
}

pub fn session_message(input: &[u8]) -> bool {
    agent_message(input) | peer_message(input)
}

/// What a peer accepts from an agent enters the log, so every peer must be able to decode it again.
fn agent_message(input: &[u8]) -> bool {
    fn is_stored<T: Decode<()> + Encode>(value: &T) -> bool {
        open::<T>(Kind::LOG_ENTRY, &seal(Kind::LOG_ENTRY, value)).map(|_| true).expect("an accepted message decodes")
    }
    match v1::AgentMessage::decode(input).ok().and_then(|message| message.kind) {
        Some(v1::agent_message::Kind::Hello(hello)) => {
            rollcall_coordinator::greeting(hello, String::new()).is_ok_and(|greeting| is_stored(&greeting.hello))
        }
        Some(v1::agent_message::Kind::Report(report)) => {
            let report = rollcall_coordinator::node_report(NodeId([1; 16]), SessionEpoch(1), report.kind);
            report.is_ok_and(|report| is_stored(&report))
        }
        _ => false,
    }
}

fn peer_message(input: &[u8]) -> bool {
    match v1::PeerMessage::decode(input).ok().and_then(|message| message.kind) {
        Some(v1::peer_message::Kind::Orders(orders)) => {
            orders.groups.iter().all(|group| rollcall_wire::group_orders(group).is_ok())
        }
        _ => false,
    }
}
