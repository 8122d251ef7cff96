//! Makes a secure cluster of the peers, with an admin's key and an invitation for the agents.
//!
//! It does what `init`, `join` and `login` do, through the peers' local sockets. A kept folder skips what it has already.

use std::path::Path;

use rollcall_proto::v1;
use rollcall_proto::v1::enrol_request::Applicant;
use rollcall_tls::{CredentialFolder, Enrolment, Invitation, InvitationKind, Secret, UnixTime, files};
use tokio::net::UnixStream;

use super::CALL_TIMEOUT;
use super::bring_up::{await_leader, options, until};
use super::folder::{Folder, Process, write_file};
use crate::input::failure::Failure;
use crate::input::transport::Transport;
use crate::remote::client::{Client, access, authority};

/// Returns how the admin connects.
pub async fn form_cluster(folder: &Folder) -> Result<Transport, Failure> {
    let admin = CredentialFolder::new(folder.admin_folder(), "delete its folder");
    let certificate = admin.load().map_err(Failure::failed)?.and_then(|credentials| credentials.chain);
    let first = local_client(folder, &folder.peers[0]).await?;
    // ORDER: the admin's certificate comes last, so it shows that the peers have joined.
    if certificate.is_none() {
        let request = v1::AuthorityRequest { options: options("make the cluster") };
        first.call(request, async |channel, request| authority(channel).init(request).await).await?;
        for peer in &folder.peers[1..] {
            let invitation = invite(&first, InvitationKind::Peer, v1::InviteRequest::default()).await?;
            let request = v1::JoinRequest { invitation: invitation.reveal() };
            let client = local_client(folder, peer).await?;
            client.call(request, async |channel, request| authority(channel).join(request).await).await?;
        }
    }
    await_leader(&first).await?;
    if certificate.is_none_or(|chain| chain.first().renew_at() <= UnixTime::now()) {
        enrol_admin(&first, &admin).await?;
    }
    let new_count = folder.nodes.iter().filter(|node| !has_certificate(&node.data)).count();
    if new_count > 0 {
        let request =
            v1::InviteRequest { uses: u32::try_from(new_count).map_err(Failure::failed)?, ..Default::default() };
        write_file(
            &folder.node_invitation(),
            invite(&first, InvitationKind::Node, request).await?.reveal().as_bytes(),
        )?;
    }
    let credentials =
        admin.load().map_err(Failure::failed)?.ok_or_else(|| Failure::Failed("the admin's key is gone".to_owned()))?;
    Ok(Transport::Key(credentials.connector()?, None))
}

fn has_certificate(node_data: &Path) -> bool {
    node_data.join("tls/cert.pem").exists()
}

/// Waits until the peer listens.
async fn local_client(folder: &Folder, peer: &Process) -> Result<Client, Failure> {
    let socket = files::local_socket(&peer.data);
    let what = format!("{} has not opened {}", peer.name, socket.display());
    until(&what, async || Ok(UnixStream::connect(&socket).await.ok())).await?;
    Ok(Client::with_endpoints(&folder.endpoints()[..1], CALL_TIMEOUT).through(Transport::Local(socket)))
}

async fn enrol_admin(client: &Client, admin: &CredentialFolder) -> Result<(), Failure> {
    let grant = Some(v1::Grant { roles: vec!["admin".to_owned()], groups: Vec::new() });
    let request = v1::InviteRequest { user: "admin".to_owned(), grant, ..Default::default() };
    let enrolment = Enrolment::from(invite(client, InvitationKind::User, request).await?);
    let staging = CredentialFolder::new(admin.path().with_extension("new"), "delete its folder");
    staging.stage(&enrolment, Applicant::User(v1::UserApplicant {})).await.map_err(Failure::failed)?;
    admin.replace_with(&staging).map_err(Failure::failed)
}

async fn invite(client: &Client, kind: InvitationKind, terms: v1::InviteRequest) -> Result<Invitation, Failure> {
    let secret = Secret::generate();
    let uses = terms.uses.max(1);
    let request = v1::InviteRequest {
        kind: kind.name().to_owned(),
        secret_hash: secret.hash().to_vec(),
        options: options("admit its own processes"),
        ..terms
    };
    let answer = client.call(request, async |channel, request| access(channel).invite(request).await).await?;
    Invitation::new(kind, uses, secret, &answer).ok_or_else(|| Failure::incomplete_answer("the cluster's CA"))
}
