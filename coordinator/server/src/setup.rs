//! `rollcall-coordinator init` and `join`. Both ask the running peer through its local socket.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rollcall_proto::v1;
use rollcall_proto::v1::access_service_client::AccessServiceClient;
use rollcall_proto::v1::authority_service_client::AuthorityServiceClient;
use rollcall_tls::{Invitation, InvitationKind, Secret, files, local_channel};
use tokio::net::UnixStream;
use tokio::time::{Instant, sleep};
use tonic::Status;
use tonic::transport::Channel;

use crate::config::InitArgs;

/// BOUND: the wait for a peer that is still starting.
const STARTUP_WAIT: Duration = Duration::from_secs(5);
const RETRY_PAUSE: Duration = Duration::from_millis(50);

/// Why a command failed. Repeating it is safe.
#[derive(Debug, thiserror::Error)]
pub enum SetupError {
    /// Nothing listens on the socket.
    #[error(
        "no peer is running at {}; start it with `systemctl start rollcall-coordinator`, or name its folder with `--config` \
         or `--data-dir`",
        .0.display()
    )]
    NotRunning(PathBuf),
    /// The caller is neither root nor the peer's user.
    #[error("no permission to open {}; run the command with `sudo`", .0.display())]
    NotAllowed(PathBuf),
    /// The connection to the peer broke.
    #[error("the peer stopped before it answered; start it and repeat the command")]
    Interrupted,
    /// The peer's refusal.
    #[error("{0}")]
    Refused(String),
}

impl From<Status> for SetupError {
    fn from(status: Status) -> Self {
        match std::error::Error::source(&status) {
            Some(_) => Self::Interrupted,
            None => Self::Refused(status.message().to_owned()),
        }
    }
}

/// Creates a secure cluster. Returns the text to print, which holds three invitations.
///
/// # Errors
/// [`SetupError`] names the cause and the remedy.
pub async fn init(data_dir: &Path, args: &InitArgs) -> Result<String, SetupError> {
    let InitArgs { admin, peers, nodes, origin } = args;
    let channel = connect(data_dir).await?;
    let (actor, reason) = (origin.actor.clone(), origin.reason.clone().unwrap_or_default());
    let options = Some(v1::WriteOptions { actor, reason, ..Default::default() });
    let request = v1::AuthorityRequest { options: options.clone() };
    let v1::AuthorityResponse { cluster_id, peer_id, .. } =
        AuthorityServiceClient::new(channel.clone()).init(request).await?.into_inner();

    let with_uses = |uses| v1::InviteRequest { uses, options: options.clone(), ..Default::default() };
    let peer = invite(&channel, InvitationKind::Peer, with_uses(*peers)).await?;
    let node = invite(&channel, InvitationKind::Node, with_uses(*nodes)).await?;
    let grant = Some(v1::Grant { roles: vec![String::from("admin")], groups: Vec::new() });
    let user =
        invite(&channel, InvitationKind::User, v1::InviteRequest { user: admin.to_string(), grant, ..with_uses(1) })
            .await?;
    Ok(format!(
        "This is peer {peer_id} of the secure cluster {cluster_id}.\n\
         These invitations are secret and expire in one hour.\n\n\
         On each other peer (up to {peers}):\n  echo {peer} | sudo rollcall-coordinator join\n\n\
         On each node (up to {nodes}):\n  echo {node} | sudo rollcall-node join\n\n\
         On your own machine, to log in as {admin}:\n  rollcall login {user}"
    ))
}

/// Makes the peer a voter of the invitation's cluster. Returns the text to print.
///
/// # Errors
/// [`SetupError`] names the cause and the remedy.
pub async fn join(data_dir: &Path, invitation: &Invitation) -> Result<String, SetupError> {
    let mut client = AuthorityServiceClient::new(connect(data_dir).await?);
    let joined = client.join(v1::JoinRequest { invitation: invitation.reveal() }).await?.into_inner();
    Ok(format!("This is peer {} of cluster {}. It votes and has the CA key.", joined.peer_id, joined.cluster_id))
}

async fn invite(channel: &Channel, kind: InvitationKind, request: v1::InviteRequest) -> Result<String, SetupError> {
    let (secret, uses) = (Secret::generate(), request.uses);
    let request = v1::InviteRequest { kind: kind.name().to_owned(), secret_hash: secret.hash().to_vec(), ..request };
    let answer = AccessServiceClient::new(channel.clone()).invite(request).await?.into_inner();
    let invitation = Invitation::new(kind, uses, secret, &answer);
    Ok(invitation.ok_or_else(|| SetupError::Refused(String::from("the peer's answer names no CA")))?.reveal())
}

async fn connect(data_dir: &Path) -> Result<Channel, SetupError> {
    let deadline = Instant::now() + STARTUP_WAIT;
    loop {
        let socket = files::local_socket(data_dir);
        match UnixStream::connect(&socket).await {
            Ok(_) => return Ok(local_channel(socket)),
            Err(error) if error.kind() == ErrorKind::PermissionDenied => return Err(SetupError::NotAllowed(socket)),
            Err(_) if Instant::now() >= deadline => return Err(SetupError::NotRunning(socket)),
            Err(_) => sleep(RETRY_PAUSE).await,
        }
    }
}
