//! Valid inputs from which mutations start.

use prost::Message as _;
use rollcall_codec::HEADER_BYTES;
use rollcall_proto::v1;
use rollcall_tls::{Chain, Invitation, InvitationKind, KeyId, Secret};
use tar::{EntryType, Header};

use crate::Parser;

const PEER_MESSAGES: &str = include_str!("../../../coordinator/server/src/consensus/raft/wire/format_1.txt");
const STORED_VALUES: &str = include_str!("../../../coordinator/rollout/tests/format_1/values.txt");
const JOURNAL_RECORDS: &str = include_str!("../../../node/steps/tests/format_1.txt");
const GROUP_FILE: &str = include_str!("../../../coordinator/cli/src/display/group_file/documented.toml");
/// A node's certificate and its CA. Their keys no longer exist.
const CHAIN: &str = include_str!("chain.pem");

const RELEASE: &str = "acme/redis/7.2.1/20260101000000";
const GROUP: &str = "redis.default";
const UUID: &str = "00000000-0000-4000-8000-0000000000b0";

const MANIFEST: &str = r#"ident = "acme/redis/7.2.1/20260101000000"
reboot_exit_codes = [194]
rollback = false
[service]
user = "redis"
stop_signal = "INT"
stop_timeout = "1h30m"
[hooks.install]
timeout = "600s"
retries = 2
rerun = "probe"
"#;

impl Parser {
    /// Inputs that the parser accepts.
    #[must_use]
    pub fn seeds(self) -> Vec<Vec<u8>> {
        let body = |envelope: Vec<u8>| envelope[HEADER_BYTES..].to_vec();
        match self {
            Self::PeerFrame => envelopes(PEER_MESSAGES, "").map(body).collect(),
            Self::Envelope => {
                let sources = [(STORED_VALUES, "command"), (STORED_VALUES, "event"), (JOURNAL_RECORDS, "")];
                let bodies = sources.into_iter().flat_map(|(text, label)| envelopes(text, label)).map(body);
                bodies.chain(envelopes(JOURNAL_RECORDS, "")).collect()
            }
            Self::SessionMessage => session_messages(),
            Self::Invitation => [InvitationKind::Node, InvitationKind::Key].map(invitation).into(),
            Self::Certificate => Chain::from_pem(CHAIN).expect("the seed is PEM").to_der(),
            Self::GroupFile => vec![GROUP_FILE.into()],
            Self::Archive => vec![archive().expect("writing to memory succeeds")],
            Self::Manifest => vec![MANIFEST.into()],
            Self::SetList => vec!["shard-1,orders-0; orders-10\r\n".into(), r#"["é", 'b' ]"#.into()],
        }
    }
}

/// The envelopes on those lines of a golden file that start with `label`.
fn envelopes(golden: &str, label: &str) -> impl Iterator<Item = Vec<u8>> {
    let lines = golden.lines().filter(move |line| line.starts_with(label));
    let words = lines.filter_map(|line| line.split(' ').find(|word| word.starts_with("c5")));
    words.map(|word| data_encoding::HEXLOWER.decode(word.as_bytes()).expect("golden bytes are hexadecimal"))
}

fn invitation(kind: InvitationKind) -> Vec<u8> {
    let endpoints = vec!["peer-1:7400".to_owned(), "[::1]:7400".to_owned()];
    Invitation { kind, is_single_use: false, endpoints, pin: KeyId([7; 32]), secret: Secret([9; 16]) }.reveal().into()
}

fn session_messages() -> Vec<Vec<u8>> {
    use v1::agent_message::Kind::{Hello, Report};
    use v1::report::Kind::{Prefetch, Status, Step};
    let (group, release) = (|| GROUP.to_owned(), || RELEASE.to_owned());
    let instance = v1::Instance { pid: 7, start_time: 9, boot_id: UUID.into(), release: release() };
    let health = v1::Health::Healthy.into();
    let status = v1::ServiceStatus {
        group: group(),
        release: release(),
        instance: Some(instance),
        health,
        ..Default::default()
    };
    let hello = v1::Hello {
        node_id: UUID.into(),
        node_name: "redis-1".into(),
        identity_locus: "disk".into(),
        boot_id: UUID.into(),
        labels: [("zone".into(), "a".into())].into(),
        services: vec![status.clone()],
        ..Default::default()
    };
    let phase = v1::Phase::Installing.into();
    let failed = v1::Failed { phase, reason: "hook_failed".into(), detail: "exit 1".into(), output: "é".repeat(40) };
    let event = Some(v1::step_report::Event::Failed(failed));
    let step = v1::StepReport { group: group(), rollout_id: "r7".into(), fence: 9, attempt: 1, event };
    let fetched =
        v1::PrefetchReport { group: group(), release: release(), digest: "ab".repeat(32), ..Default::default() };
    let reports =
        [Status(status), Step(step), Prefetch(fetched)].map(|kind| Report(v1::Report { number: 1, kind: Some(kind) }));
    let order = v1::StepOrder {
        rollout_id: "r7".into(),
        to: release(),
        go: v1::Go::Drain.into(),
        reason: "update".into(),
        phase,
        ..Default::default()
    };
    let orders = v1::GroupOrders {
        group: group(),
        package: "acme/redis".into(),
        prefetch: release(),
        step: Some(order),
        on_warning: "pass".into(),
        known: true,
        ..Default::default()
    };
    let orders = v1::peer_message::Kind::Orders(v1::Orders { groups: vec![orders], ..Default::default() });
    let from_agent =
        reports.into_iter().chain([Hello(hello)]).map(|kind| v1::AgentMessage { kind: Some(kind) }.encode_to_vec());
    from_agent.chain([v1::PeerMessage { kind: Some(orders) }.encode_to_vec()]).collect()
}

pub(crate) fn header(kind: EntryType, size: u64) -> Header {
    let mut header = Header::new_gnu();
    header.set_entry_type(kind);
    header.set_size(size);
    header.set_cksum();
    header
}

/// A release in a top folder, with a long name, both kinds of link and two kinds of sparse file.
fn archive() -> std::io::Result<Vec<u8>> {
    let mut archive = tar::Builder::new(Vec::new());
    let file = |archive: &mut tar::Builder<_>, name: &str, content: &str| {
        archive.append_data(
            &mut header(EntryType::Regular, content.len() as u64),
            format!("top/{name}"),
            content.as_bytes(),
        )
    };
    file(&mut archive, "rollcall.toml", MANIFEST)?;
    file(&mut archive, &"long".repeat(30), "")?;
    archive.append_link(&mut header(EntryType::Symlink, 0), "top/hooks/link", "../rollcall.toml")?;
    archive.append_link(&mut header(EntryType::Link, 0), "top/copy", "top/rollcall.toml")?;
    archive.append_pax_extensions([("GNU.sparse.size", &b"900"[..]), ("GNU.sparse.map", b"10,2,500,2")])?;
    file(&mut archive, "map-in-header", "abcd")?;
    archive.append_pax_extensions([("GNU.sparse.realsize", &b"900"[..]), ("GNU.sparse.major", b"1")])?;
    file(&mut archive, "map-in-front", &format!("{:\0<512}ab", "1\n10\n2\n"))?;
    archive.into_inner()
}
