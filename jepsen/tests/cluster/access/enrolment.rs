//! Invitations and their secrets.

use rollcall_proto::v1;
use rollcall_proto::v1::enrol_request::Applicant;
use rollcall_tls::{Invitation, InvitationKind, Secret};

use super::access_cluster::{AccessCluster, Holder, applicant, outcome, until};

#[tokio::test]
async fn bad_invitations_are_refused_without_a_log_entry() {
    let cluster = AccessCluster::secure(1).await;
    let node = |number| Applicant::Node(applicant(number));
    let invite = async |arguments| cluster.secret(InvitationKind::Node, arguments).await.secret;
    let (used, valid, limited) = (invite("").await, invite("").await, invite("--names db-*").await);
    let first = cluster.enrol(&Holder::unknown(), &used.0, node(1)).await.unwrap();
    let usable = cluster.items("invite list").await.len();
    let (expired, revoked) = (invite("--ttl 1s").await, invite("").await);
    cluster.admin(&format!("invite revoke {}", hex(&revoked.hash()[..8]))).await;
    until("the invitation expires", async || cluster.items("invite list").await.len() == usable).await;

    let foreign = Applicant::Node(v1::NodeApplicant { cluster_id: "ff".repeat(16), ..applicant(2) });
    let peer = Applicant::Peer(v1::PeerApplicant { address: "127.0.0.1:1".to_owned(), peer_id: 0 });
    let wrong = Secret::generate();
    let cases = [
        (&expired.0[..], node(2), "invitation_expired"),
        (&used.0, node(2), "invitation_used"),
        (&revoked.0, node(2), "unknown_invitation"),
        (&wrong.0, node(2), "unknown_invitation"),
        (&wrong.0, peer.clone(), "unknown_invitation"),
        (&[], node(2), "invitation_required"),
        (&valid.hash(), node(2), "invalid_argument"),
        (&valid.0, node(1), "node_exists"),
        (&valid.0, foreign, "other_cluster"),
        (&valid.0, peer, "wrong_invitation"),
        (&valid.0, Applicant::User(v1::UserApplicant {}), "wrong_invitation"),
        (&limited.0, node(2), "name_not_invited"),
    ];
    // A young cluster still writes a few entries of its own.
    until("a round of refusals leaves the log as it is", async || {
        let before = cluster.status().await.revision;
        for (secret, applicant, reason) in &cases {
            assert_eq!(outcome(cluster.enrol(&Holder::unknown(), secret, applicant.clone()).await), *reason);
        }
        cluster.enrol(&first, &used.0, node(1)).await.expect("the same key gets its answer again");
        cluster.status().await.revision == before
    })
    .await;
    cluster.enrol(&Holder::unknown(), &valid.0, node(2)).await.unwrap();
    cluster.admin("node remove node-1").await;
    assert_eq!(cluster.tls(0, Some(&first)).await.outcome("Access/WhoAmI", ()).await, "key_revoked");
}

#[tokio::test]
async fn lists_page_and_limits_are_never_ignored() {
    let cluster = AccessCluster::secure(1).await;
    cluster.node(1).await;
    let (mut kinds, mut request) = (Vec::new(), v1::ListAccessRequest { page_size: 1, ..Default::default() });
    for _ in 0..3 {
        let page: v1::ListKeysResponse = cluster.local().call("Access/ListKeys", request.clone()).await.unwrap();
        kinds.extend(page.keys.into_iter().map(|key| key.kind));
        request.page_token = page.next_page_token;
    }
    kinds.sort();
    assert_eq!((kinds.join(" ").as_str(), request.page_token.as_str()), ("node peer user", ""));

    let invite = v1::InviteRequest { kind: "peer".to_owned(), secret_hash: vec![1; 32], ..Default::default() };
    let limited = v1::InviteRequest { names: vec!["db-*".to_owned()], ..invite.clone() };
    assert_eq!(cluster.local().outcome("Access/Invite", limited).await, "invalid_argument");
    assert_eq!(cluster.local().outcome("Access/Invite", invite).await, "ok");
}

#[tokio::test]
async fn secrets_appear_in_no_log_event_error_or_data_file() {
    let cluster = AccessCluster::secure(1).await;
    let invitation = cluster.secret(InvitationKind::Node, "").await;
    let key = cluster.secret(InvitationKind::Key, "ci --role operator").await;
    cluster.enrol(&Holder::unknown(), &invitation.secret.0, Applicant::Node(applicant(1))).await.unwrap();
    let options = v1::WriteOptions { reason: format!("pasted {}", invitation.reveal()), ..Default::default() };
    let create = v1::CreateChannelRequest { name: "beta".to_owned(), options: Some(options) };
    assert_eq!(cluster.tls(0, None).await.with_key(&key.reveal()).outcome("Channel/Create", create).await, "ok");

    let mut seen = Vec::new();
    for text in [invitation.reveal(), key.reveal()] {
        // The first field of each request is a name or an id.
        for method in ["Access/RevokeKey", "Access/RevokeInvitation", "Access/RemoveUser", "Node/Get", "Group/Get"] {
            let refusal = cluster.local().call::<_, ()>(method, text.clone()).await.unwrap_err();
            seen.extend([refusal.message().as_bytes(), refusal.details()].concat());
        }
        for client in [cluster.plain(0).with_key(&text), cluster.tls(0, None).await.with_key(&text[..text.len() - 3])] {
            seen.extend(client.call::<_, ()>("Group/List", ()).await.unwrap_err().message().bytes());
        }
    }
    for list in ["events", "audit", "invite list", "key list"] {
        seen.extend(cluster.admin(&format!("-o json {list}")).await.bytes());
    }
    read_all(cluster.processes.peers[0].folder(), &mut seen);
    let contains = |part: &[u8]| seen.windows(part.len()).any(|window| window == part);
    assert!(contains(&key.secret.hash()) && contains(b"pasted rollcall-node-") && contains(b"listening"));
    for form in [invitation, key].iter().flat_map(forms) {
        assert!(!contains(&form), "found {}", String::from_utf8_lossy(&form));
    }
}

fn forms(invitation: &Invitation) -> [Vec<u8>; 4] {
    let secret = invitation.secret.0;
    // These characters of the text encode a part of the secret.
    [secret.to_vec(), hex(&secret).into(), format!("{secret:?}").into(), invitation.reveal()[73..85].into()]
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

fn read_all(path: &std::path::Path, content: &mut Vec<u8>) {
    match std::fs::read_dir(path) {
        Ok(entries) => entries.for_each(|entry| read_all(&entry.unwrap().path(), content)),
        Err(_) => content.extend(std::fs::read(path).unwrap_or_default()),
    }
}
