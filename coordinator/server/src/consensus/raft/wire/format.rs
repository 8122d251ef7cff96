//! The bytes of peer messages in format 1, which version 0.1.0 speaks. Peers of two releases talk to each other while one is
//! upgraded, so they never change.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::sync::Arc;

use bytes::Bytes;
use rollcall_ident::{ClusterId, ClusterTime, PeerId, Revision, WallTime};
use rollcall_rollout::{Actor, Command, Proof, Proposal, Rejection, Reply, Stamp};

use super::messages::*;
use crate::consensus::raft::api::{
    Checkup, KeyReport, MemberStatus, MembershipError, NotProposed, PeerProblem, ReadError, Unknown,
};
use crate::consensus::storage::types::{PeerNode, WriteOutcome};
use crate::consensus::storage::{DiskSpace, EntryV1, LogIdV1, MembershipV1, PayloadV1, StoredMembershipV1, VoteV1};

/// Each line holds a sample's name and its bytes.
const RECORDED: &str = include_str!("format_1.txt");

fn proposal() -> Proposal {
    Proposal {
        actor: Actor("ada".to_owned()),
        reason: Some("test".to_owned()),
        request_id: None,
        expected_revision: Some(Revision(299)),
        command: Command::AdvanceClock,
    }
}

fn samples() -> Vec<(&'static str, Bytes)> {
    let vote = VoteV1 { term: 7, node: 3, committed: true };
    let id = LogIdV1 { term: 6, index: 300 };
    let (cluster, peer) = (ClusterId([0xAB; 16]), PeerId(3));
    let origin = || OriginV1 { actor: Actor("ada".to_owned()), reason: None };
    let address = || "10.0.0.3:7400".to_owned();
    let membership = || MembershipV1 {
        configs: vec![BTreeSet::from([1, 3])],
        nodes: BTreeMap::from([(3, PeerNode { grpc_addr: address() })]),
    };
    let stored = StoredMembershipV1 { log_id: Some(id), membership: membership() };
    let vote_request = || VoteRequestV1 { vote, last_log_id: Some(id), leadership_transfer: true };
    let stamp = Stamp { cluster_time: ClusterTime(5_000), wall_time: WallTime(1_780_000_000_000) };
    let payloads = [
        PayloadV1::Blank,
        PayloadV1::Command(rollcall_rollout::LogEntry::new(stamp, proposal())),
        PayloadV1::Membership(membership()),
    ];
    let entries = payloads.into_iter().map(|payload| EntryV1 { log_id: id, payload }).collect();
    let checkup = Checkup {
        version: "0.1.0".to_owned(),
        wall_clock: WallTime(1_780_000_000_000),
        applied: Revision(300),
        disk: Ok(DiskSpace { free_bytes: 1 << 30, total_bytes: 1 << 33 }),
        slowest_sync_us: 20_000,
    };
    let member = MemberStatus {
        peer,
        address: address(),
        voter: true,
        leader: false,
        last_heard_ms: Some(120),
        matched: Some(Revision(300)),
        problem: Some(PeerProblem::SomebodyElse { found: PeerId(4), cluster }),
    };
    let bodies = [
        ("vote", BodyV1::Vote(vote_request())),
        ("pre-vote", BodyV1::PreVote(vote_request())),
        ("append", BodyV1::Append(AppendV1 { vote, prev_log_id: None, entries, leader_commit: Some(id) })),
        (
            "snapshot-head",
            BodyV1::SnapshotHead(SnapshotHeadV1 { vote, last_log_id: Some(id), membership: stored, bytes: 1 << 20 }),
        ),
        ("snapshot-chunk", BodyV1::SnapshotChunk(vec![1, 2, 3])),
        ("transfer-leader", BodyV1::TransferLeader(TransferLeaderV1 { from_leader: vote, to: 1, last_log_id: None })),
        ("identify", BodyV1::Identify),
        ("join", BodyV1::Join),
        ("propose", BodyV1::Propose { writes: vec![write(proposal())], timeout_ms: 250 }),
        ("read-index", BodyV1::ReadIndex { timeout_ms: 250 }),
        ("add-peer", BodyV1::Change(ChangeV1::AddPeer { address: address(), origin: origin() })),
        ("remove-peer", BodyV1::Change(ChangeV1::RemovePeer { peer, origin: origin() })),
        ("move-leader", BodyV1::Change(ChangeV1::MoveLeader { to: peer })),
        ("peer-moved", BodyV1::Change(ChangeV1::PeerMoved { peer, address: address() })),
        ("members", BodyV1::Members),
        ("checkup", BodyV1::Checkup),
        ("which-process", BodyV1::WhichProcess),
    ];
    let answer = |outcome| ProposedV1::Answered(WriteOutcome { revision: Revision(300), outcome });
    let replies = [
        ("refused-blank", ReplyV1::Refused(RefusalV1::Blank { addressed: peer })),
        ("refused-busy", ReplyV1::Refused(RefusalV1::Busy { what: "reads".to_owned() })),
        ("vote-reply", ReplyV1::Vote(VoteReplyV1 { vote, granted: true, last_log_id: None })),
        ("appended", ReplyV1::Appended(AppendedV1::Upto(Some(id)))),
        ("conflict", ReplyV1::Appended(AppendedV1::Conflict(id))),
        ("higher-vote", ReplyV1::Appended(AppendedV1::HigherVote(vote))),
        ("snapshot-installed", ReplyV1::SnapshotInstalled { vote }),
        ("takes-over", ReplyV1::TransferLeader(TransferLeaderReplyV1::Accepted)),
        (
            "not-flushed",
            ReplyV1::TransferLeader(TransferLeaderReplyV1::LogNotFlushed { expected: Some(id), actual: None }),
        ),
        ("identity", ReplyV1::Identity(IdentityV1 { known_as: Some((cluster, peer)), feature_level: 1 })),
        ("joined", ReplyV1::Joined),
        (
            "proposed",
            ReplyV1::Proposed(vec![
                answer(Ok(Reply::Done)),
                answer(Err(Box::new(Rejection::UnknownNode("redis-1".to_owned())))),
                ProposedV1::NotProposed(NotProposed::LeaderUnreachable { leader: peer, what: "refused".to_owned() }),
                ProposedV1::Unknown(Unknown::Stopped),
            ]),
        ),
        ("read-index-reply", ReplyV1::ReadIndex(Ok(Revision(300)))),
        ("read-error", ReplyV1::ReadIndex(Err(ReadError::Behind { applied: Revision(7), needed: Revision(300) }))),
        ("changed", ReplyV1::Changed(Ok(Some(peer)))),
        ("not-changed", ReplyV1::Changed(Err(MembershipError::AlreadyInitialised { cluster, peer }))),
        ("members-reply", ReplyV1::Members(Ok(vec![member]))),
        ("failed", ReplyV1::Failed("disk full".to_owned())),
        ("checkup-reply", ReplyV1::Checkup(Box::new(checkup))),
        ("process", ReplyV1::Process(7)),
    ];
    let requests = bodies.map(|(name, body)| (name, seal(&RequestV1 { cluster, from: PeerId(1), to: peer, body })));
    requests.into_iter().chain(replies.map(|(name, reply)| (name, seal(&reply)))).collect()
}

fn write(proposal: Proposal) -> ForwardedV1 {
    ForwardedV1 { proposal: Arc::new(proposal), reserved: false }
}

/// Each line is a sample's name and its bytes.
fn lines(samples: Vec<(&str, Bytes)>) -> String {
    let mut text = String::new();
    for (name, frame) in samples {
        let hex: String = frame.iter().map(|byte| format!("{byte:02x}")).collect();
        writeln!(text, "{name} {hex}").unwrap();
    }
    text
}

#[test]
fn peer_messages_of_format_1_are_written_as_before() {
    let written = lines(samples());
    if std::env::var_os("RECORD_FORMAT").is_some() {
        print!("{written}");
    }
    for (written, recorded) in written.lines().zip(RECORDED.lines()) {
        assert_eq!(written, recorded);
    }
    assert_eq!(written.lines().count(), RECORDED.lines().count());
}

#[test]
fn peer_messages_of_format_1_are_read() {
    for (line, (name, frame)) in RECORDED.lines().zip(samples()) {
        let hex = line.split_once(' ').unwrap().1;
        let byte = |at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap();
        let recorded: Vec<u8> = (0..hex.len()).step_by(2).map(byte).collect();
        let is_read = match open::<RequestV1>(&recorded) {
            Ok(request) => open(&frame) == Ok(request),
            Err(_) => open::<ReplyV1>(&recorded).is_ok_and(|reply| open(&frame) == Ok(reply)),
        };
        assert!(is_read, "{name}");
    }
}

fn body(value: impl bincode::Encode) -> Vec<u8> {
    seal(&value)[bincode::HEADER_BYTES..].to_vec()
}

#[test]
fn messages_of_secure_clusters_keep_their_bytes() {
    let (pin, text) = ([7; 32], || "a".to_owned());
    assert_eq!(body(BodyV1::KeyReport), [15]);
    assert_eq!(body(BodyV1::CaKey { pin }), [&[16][..], &pin].concat());
    assert_eq!(body(BodyV1::TakeCaKey { pin, revision: Revision(9) }), [&[17][..], &pin, &[9]].concat());
    assert_eq!(body(BodyV1::Promote { address: text() }), [18, 1, b'a']);
    let (peer, origin) = (PeerId(3), OriginV1 { actor: Actor(text()), reason: None });
    assert_eq!(body(ChangeV1::RemovePeerWithProof { peer, origin, proof: Proof::Local }), [4, 3, 1, b'a', 0, 2]);
    let report = KeyReport { has_ca_key: true, http_certificate_expires_at: Some(WallTime(9)) };
    assert_eq!(body(ReplyV1::KeyReport(report)), [15, 1, 1, 9]);
    assert_eq!(body(ReplyV1::CaKey(Some(KeyPemV1(text())))), [16, 1, 1, b'a']);
    assert_eq!(body(ReplyV1::CaKeyTaken(true)), [17, 1]);
    assert_eq!(body(RefusalV1::NotAdmitted { what: text() }), [7, 1, b'a']);
}

#[test]
fn messages_about_sealing_keys_keep_their_bytes() {
    let id = [7; 32];
    let keys = || vec![rollcall_rollout::SealingKeyId::File(rollcall_ident::KeyId(id))];
    assert_eq!(body(BodyV1::SealingKey { id }), [&[22][..], &id].concat());
    assert_eq!(body(BodyV1::TakeSealingKey { id, revision: Revision(9) }), [&[23][..], &id, &[9]].concat());
    assert_eq!(body(BodyV1::MissingSealingKeys(keys())), [&[24, 1, 1][..], &id].concat());
    assert_eq!(body(ReplyV1::MissingSealingKeys(keys())), [&[19, 1, 1][..], &id].concat());
}

#[test]
fn messages_about_files_keep_their_bytes() {
    let file = rollcall_rollout::StoredFile { digest: rollcall_ident::Digest([7; 32]), size_bytes: 9 };
    let around = |before: &[u8], after: &[u8]| [before, &[7; 32], &[9], after].concat();
    let query = |query| body(BodyV1::FileQuery(query));
    assert_eq!(query(FileQueryV1::Holds(vec![file])), around(&[19, 0, 1], &[]));
    assert_eq!(query(FileQueryV1::Room { size_bytes: 9 }), [19, 1, 9]);
    assert_eq!(query(FileQueryV1::Complete { file, holders: vec![PeerId(3)] }), around(&[19, 2], &[1, 3]));
    assert_eq!(body(BodyV1::PutFile(file)), around(&[20], &[]));
    assert_eq!(body(BodyV1::GetFile(file)), around(&[21], &[]));
    assert_eq!(body(ReplyV1::Files(Ok(vec![true]))), [18, 0, 1, 1]);
    assert_eq!(body(ReplyV1::Files(Err(crate::consensus::storage::CopyError::Busy))), [18, 1, 5]);
}
