//! Writes carry the proof of their caller into the log.

use rollcall_proto::v1;
use rollcall_tls::InvitationKind;
use serde_json::Value;

use super::access_cluster::AccessCluster;

pub fn group(name: &str, policy: v1::Policy) -> v1::ApplyGroupRequest {
    let package = Some("acme/db".to_owned());
    let spec = v1::GroupSpec { name: name.to_owned(), package, policy: Some(policy), ..Default::default() };
    v1::ApplyGroupRequest { spec: Some(spec), options: None }
}

#[tokio::test]
async fn approval_needs_another_person_and_not_another_key_or_claim() {
    let cluster = AccessCluster::secure(1).await;
    let policy = v1::Policy { approval_required: Some(true), ..Default::default() };
    assert_eq!(cluster.local().outcome("Group/Apply", group("db.main", policy)).await, "ok");
    let desk = cluster.tls(0, Some(&cluster.person("ann --role admin").await)).await;
    let (laptop, bob) = (cluster.login("laptop", "ann").await, cluster.login("bob", "bob --role approver").await);
    let target = "acme/db/1.0.0/20260101000000".to_owned();
    let start = v1::StartRolloutRequest { group: "db.main".to_owned(), target, ..Default::default() };
    let id =
        desk.call::<_, v1::StartRolloutResponse>("Rollout/Start", start).await.unwrap().rollout.unwrap().rollout_id;
    let refusal = laptop.run(&["rollout", "approve", &id, "--actor", "bob"]).await.unwrap_err().to_string();
    assert!(refusal.contains("ann started"), "{refusal}");
    bob.run(&["rollout", "approve", &id]).await.unwrap();
}

#[tokio::test]
async fn group_limit_holds_for_writes_and_previews() {
    let cluster = AccessCluster::secure(1).await;
    let ann = cluster.tls(0, Some(&cluster.person("ann --role operator --groups db.*").await)).await;
    for (name, expected) in [("web.main", "group_not_allowed"), ("db.main", "ok")] {
        for method in ["Group/Preview", "Group/Apply"] {
            assert_eq!(ann.outcome(method, group(name, v1::Policy::default())).await, expected, "{method}");
        }
    }
}

#[tokio::test]
async fn audit_shows_the_proved_actor_and_the_proof() {
    let cluster = AccessCluster::secure(2).await;
    let ann = cluster.person("ann --role admin").await;
    let key = cluster.secret(InvitationKind::Key, "ci --role operator").await;
    let options = |reason: &str| {
        let (actor, request_id) = ("eve".to_owned(), "shared".to_owned());
        Some(v1::WriteOptions { actor, request_id, reason: reason.to_owned(), ..Default::default() })
    };
    let bearer = cluster.tls(1, None).await.with_key(&key.reveal());
    for (name, client) in [("person", cluster.tls(1, Some(&ann)).await), ("program", bearer), ("root", cluster.local())]
    {
        let create = v1::CreateChannelRequest { name: name.to_owned(), options: options(name) };
        assert_eq!(client.outcome("Channel/Create", create).await, "ok");
    }
    let peer_id = cluster.status().await.peers[1].peer_id;
    let remove = v1::RemovePeerRequest { peer_id, options: options("membership"), abandon_releases: false };
    assert_eq!(cluster.tls(0, Some(&ann)).await.outcome("Cluster/RemovePeer", remove).await, "ok");

    let records = cluster.items("audit").await;
    let ann_proof = format!("key {:.16}", ann.key.id().to_string());
    let bearer_proof = format!("bearer key {:.16}", rollcall_tls::KeyId(key.secret.hash()).to_string());
    for (reason, actor, proof) in [
        ("person", "ann", ann_proof.as_str()),
        ("membership", "ann", &ann_proof),
        ("program", "key:ci", &bearer_proof),
        ("root", "local:eve", "local socket"),
    ] {
        let record = records.iter().find(|record| record["reason"] == reason).unwrap_or(&Value::Null);
        assert_eq!([&record["actor"], &record["proof"]], [actor, proof], "{reason}");
    }
    assert!(cluster.admin("audit").await.contains(&format!("ann ({ann_proof})")));
    cluster.admin("audit --verify").await;
}
