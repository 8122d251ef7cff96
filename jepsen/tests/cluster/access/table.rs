//! Calls every gRPC method as every kind of caller, and compares the result with the manual's column "Who".

use prost::Message as _;
use prost_types::FileDescriptorSet;
use rollcall_proto::v1;
use rollcall_tls::{Authority, InvitationKind, UnixTime};
use tonic::Code;

use super::access_cluster::{AccessCluster, Client, Holder, outcome};

const MANUAL: &str = include_str!("../../../../proto/README.md");
const HEALTH_WATCH: &str = "/grpc.health.v1.Health/Watch";

/// Every method and who may call it.
fn rows() -> Vec<(String, &'static str)> {
    let mut rows = [
        ("/grpc.health.v1.Health/Check", "anyone"),
        (HEALTH_WATCH, "anyone"),
        ("/grpc.reflection.v1.ServerReflection/ServerReflectionInfo", "any key"),
        ("/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo", "any key"),
        ("/rollcall.peer.v1.Peer/Call", "peer"),
        ("/rollcall.peer.v1.Peer/Append", "peer"),
        ("/rollcall.peer.v1.Peer/Snapshot", "peer"),
        ("/rollcall.peer.v1.Peer/File", "peer"),
    ]
    .map(|(path, who)| (path.to_owned(), who))
    .to_vec();
    let files = FileDescriptorSet::decode(rollcall_proto::DESCRIPTOR_SET).unwrap().file;
    for service in files.iter().flat_map(|file| &file.service) {
        let section = MANUAL.split("\n## ").find(|section| section.starts_with(service.name())).unwrap_or_default();
        for method in &service.method {
            let name = format!("{}/{}", service.name().trim_end_matches("Service"), method.name());
            let row = section.lines().find(|line| line.starts_with(&format!("| `{}` |", method.name())));
            let who = row.and_then(|row| row.split('|').nth(3)).unwrap_or_else(|| panic!("{name} has no row"));
            rows.push((name, who.trim()));
        }
    }
    rows
}

/// An allowed call sends no message, so it changes nothing. A refused call never ends its body, so the refusal can't
/// depend on it.
async fn assert_access(caller: &str, client: &Client, method: &str, is_allowed: bool) {
    if is_allowed {
        if let Err(status) = client.stream::<(), ()>(method, tokio_stream::empty()).await {
            assert_eq!(status.message(), "Missing request message.", "{caller} calls {method}");
        }
    } else {
        let refusal = client.stream::<(), ()>(method, tokio_stream::pending()).await.err();
        let refusal = refusal.unwrap_or_else(|| panic!("{caller} may call {method}"));
        let is_refusal = matches!(refusal.code(), Code::Unauthenticated | Code::PermissionDenied);
        let names_command = refusal.message().contains("rollcall") || method.contains("peer.v1");
        assert!(is_refusal && names_command, "{caller} calls {method}: {refusal}");
    }
}

#[tokio::test]
async fn each_method_admits_only_the_documented_callers() {
    let cluster = AccessCluster::secure(1).await;
    let person =
        async |role: &str| cluster.tls(0, Some(&cluster.person(&format!("{role}-1 --role {role}")).await)).await;
    let bearer = async |role: &str| {
        let key = cluster.secret(InvitationKind::Key, &format!("{role}-key --role {role}")).await;
        cluster.tls(0, None).await.with_key(&key.reveal())
    };
    let revoked = cluster.person("former --role admin").await;
    cluster.admin("user remove former").await;
    let foreign = Holder { key: Holder::unknown().key, ..revoked.clone() }
        .reissued(&Authority::generate(UnixTime::now()).unwrap(), std::time::Duration::ZERO);
    for (caller, client, rights, identified) in [
        ("no TLS", cluster.plain(0), "", "unauthenticated"),
        ("no key", cluster.tls(0, None).await, "", "unauthenticated"),
        ("unknown key", cluster.tls(0, Some(&Holder::unknown())).await, "", "unknown_key"),
        ("another cluster", cluster.tls(0, Some(&foreign)).await, "", "other_cluster"),
        ("removed admin", cluster.tls(0, Some(&revoked)).await, "", "key_revoked"),
        ("node", cluster.tls(0, Some(&cluster.node(1).await)).await, "any key, node", "ok"),
        ("viewer key", bearer("viewer").await, "any key, viewer", "ok"),
        ("operator key", bearer("operator").await, "any key, viewer, operator", "ok"),
        ("publisher key", bearer("publisher").await, "any key, viewer, publisher", "ok"),
        ("viewer", person("viewer").await, "any key, person, viewer", "ok"),
        ("operator", person("operator").await, "any key, person, viewer, operator", "ok"),
        ("publisher", person("publisher").await, "any key, person, viewer, publisher", "ok"),
        ("approver", person("approver").await, "any key, person, viewer, approver", "ok"),
        ("admin", person("admin").await, "any key, person, viewer, operator, publisher, approver, admin", "ok"),
        ("local socket", cluster.local(), "any key, viewer, operator, publisher, approver, admin, local socket", "ok"),
    ] {
        assert_eq!(client.outcome("Access/WhoAmI", ()).await, identified, "{caller}");
        for (method, who) in rows() {
            let is_allowed = who == "anyone" || who.split(", ").any(|who| rights.split(", ").any(|right| right == who));
            assert_access(caller, &client, &method, is_allowed).await;
        }
        assert_eq!(client.call::<_, ()>("Group/Unlisted", ()).await.unwrap_err().code(), Code::Unimplemented);
    }
}

#[tokio::test]
async fn caller_without_a_key_never_manages_credentials_or_peers_while_securing() {
    let cluster = AccessCluster::open(1).await;
    let client = cluster.plain(0);
    assert_eq!(client.outcome("Authority/Secure", ()).await, "local_only");
    assert_eq!(client.outcome("Access/Invite", ()).await, "cluster_open");
    assert_eq!(cluster.local().outcome("Access/Invite", ()).await, "cluster_open");
    assert_eq!(cluster.status().await.security_mode, "open");
    cluster.admin("cluster secure").await;
    assert_eq!(cluster.status().await.security_mode, "securing");
    for (method, who) in rows() {
        let needs_key = match method.split_once('/').unwrap() {
            ("Access" | "Authority" | "Schedule" | "Store", _) => !matches!(who, "viewer" | "any key"),
            ("Alert", name) => name != "Pass",
            ("Assignment" | "Log" | "Notification" | "Task" | "Upgrade", _)
            | ("Cluster", "Init" | "AddPeer" | "RemovePeer" | "SetProfile") => true,
            _ => who == "peer",
        };
        assert_access("no TLS", &client, &method, !needs_key).await;
    }
}

#[tokio::test]
async fn caller_without_a_key_gets_few_calls_and_small_messages() {
    let cluster = AccessCluster::secure(1).await;
    let large = v1::EnrolRequest { secret: vec![0; 5_000], applicant: None };
    let refusal =
        cluster.tls(0, Some(&Holder::unknown())).await.call::<_, ()>("Enrolment/Enrol", large).await.unwrap_err();
    assert!(refusal.message().contains("limit"), "{refusal}");

    let client = cluster.plain(0);
    let watch = async || client.stream::<(), ()>(HEALTH_WATCH, tokio_stream::once(())).await;
    let mut open = Vec::new();
    for _ in 0..8 {
        open.push(watch().await.unwrap());
    }
    assert_eq!(outcome(watch().await), "too_many_calls");
    open.pop();
    super::access_cluster::until("a slot is free", async || watch().await.is_ok()).await;
}
