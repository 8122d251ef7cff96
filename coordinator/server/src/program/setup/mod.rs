//! `rollcall-coordinator init` and `join`. Both ask the running peer through its local socket.

mod invitation_folder;
mod invitations;
mod own_machine;

use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rollcall_daemon::output::Output;
use rollcall_proto::v1;
use rollcall_proto::v1::access_service_client::AccessServiceClient;
use rollcall_proto::v1::authority_service_client::AuthorityServiceClient;
use rollcall_proto::v1::cluster_service_client::ClusterServiceClient;
use rollcall_tls::{Invitation, files, local_channel};
use serde_json::json;
use tokio::net::UnixStream;
use tokio::time::{Instant, sleep};
use tonic::Status;
use tonic::transport::Channel;

use crate::program::config::InitArgs;
use invitation_folder::InvitationFolder;
use invitations::Invitations;
use own_machine::OwnMachine;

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
    /// The folder of `--out` can't be used.
    #[error(transparent)]
    Folder(#[from] rollcall_tls::Error),
    /// The folder of `--out` was filled for another cluster.
    #[error(
        "{} has the invitations of another cluster, or of this one before a restore; add this peer with `join`, or choose \
         another --out",
        .0.display()
    )]
    OtherCluster(PathBuf),
    /// `--join-agent` lacks a program.
    #[error("--join-agent needs the program {0}; install the package of that name")]
    NotInstalled(&'static str),
    /// `SUDO_UID` names no user.
    #[error("sudo's caller has the id {0}, which belongs to no user; run `init` without --join-agent")]
    UnknownCaller(u32),
    /// A command of `--join-agent` has failed.
    #[error("the cluster exists, but `{command}` has failed: {why}\n  remove that cause, and repeat this command")]
    Unfinished {
        /// The program and its subcommand.
        command: String,
        /// What it has said.
        why: String,
    },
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

/// Creates a secure cluster, and returns the text to print. The invitations go to the folder `out`, or else into that
/// text. JSON holds no secret, so without `out` it makes none. `--join-agent` uses them itself.
///
/// # Errors
/// [`SetupError`] names the cause and the remedy.
pub async fn init(data_dir: &Path, args: &InitArgs) -> Result<String, SetupError> {
    let (out, output) = (args.out.as_deref(), args.output);
    let channel = connect(data_dir).await?;
    let own_machine = args.join_agent.then(OwnMachine::find).transpose()?;
    let admin = args.admin.clone().or_else(|| own_machine.as_ref()?.caller_name());
    let admin = admin.unwrap_or_else(|| "admin".parse().expect("this is a person's name"));
    let folder = out.map(InvitationFolder::open).transpose()?;
    let was_member = is_member(&channel).await;
    // A peer with a new disk must join the folder's cluster, and not found another.
    if let Some(out) = out.filter(|_| !was_member && folder.as_ref().is_some_and(InvitationFolder::is_filled)) {
        return Err(SetupError::OtherCluster(out.to_owned()));
    }
    let (actor, reason) = (args.origin.actor.clone(), args.origin.reason.clone().unwrap_or_default());
    let options = v1::WriteOptions { actor, reason, ..Default::default() };
    let request = v1::AuthorityRequest { options: Some(options.clone()) };
    let v1::AuthorityResponse { cluster_id, peer_id, .. } =
        AuthorityServiceClient::new(channel.clone()).init(request).await?.into_inner();

    let needs_invitations = match &folder {
        Some(folder) => !folder.is_filled_for(&cluster_id)?,
        None => output == Output::Text || args.join_agent,
    };
    let mut created = None;
    if needs_invitations {
        created = Some(Invitations::create(channel.clone(), args, &admin, &options).await?);
    }
    if let (Some(folder), Some(created)) = (&folder, &created) {
        folder.fill(&cluster_id, created)?;
    }
    let mut joined = None;
    if let (Some(own_machine), Some(created)) = (&own_machine, &created) {
        let outcome = own_machine.join(channel.clone(), &cluster_id, &admin, created).await;
        let revocation = created.revoke(channel, &options).await;
        joined = Some(outcome?);
        revocation?;
    }
    if output == Output::Json {
        let files = folder.as_ref().map(InvitationFolder::to_json);
        let changed = !was_member || joined.as_ref().map_or(created.is_some(), |joined| joined.changed);
        let revoked_key_ids = created.map(|created| created.revoked_keys).unwrap_or_default();
        let mut result = json!({
            "changed": changed,
            "cluster_id": cluster_id,
            "peer_id": peer_id.to_string(),
            "files": files,
            "revoked_key_ids": revoked_key_ids,
        });
        if let Some(joined) = &joined {
            result["joined"] = joined.to_json();
        }
        return Ok(format!("{result:#}"));
    }
    let invitations = match (out.map(Path::display), &created) {
        (None, Some(created)) => joined.map_or_else(|| created.lines_to_paste(args, &admin), |joined| joined.to_text()),
        (Some(out), Some(_)) => format!("The invitations in {out} are secret and expire in one hour."),
        (_, None) => "An earlier run has made the invitations. `rollcall invite` makes more.".to_owned(),
    };
    let revoked = match created.filter(|created| !created.revoked_keys.is_empty()) {
        Some(_) => format!("{admin} was suspended, and their earlier keys are now revoked.\n"),
        None => String::new(),
    };
    Ok(format!("This is peer {peer_id} of the secure cluster {cluster_id}.\n{revoked}{invitations}"))
}

/// Makes the peer a voter of the invitation's cluster. Returns the text to print.
///
/// # Errors
/// [`SetupError`] names the cause and the remedy.
pub async fn join(data_dir: &Path, invitation: &Invitation, output: Output) -> Result<String, SetupError> {
    let channel = connect(data_dir).await?;
    let changed = !is_member(&channel).await;
    let request = v1::JoinRequest { invitation: invitation.reveal() };
    let v1::AuthorityResponse { cluster_id, peer_id, .. } =
        AuthorityServiceClient::new(channel).join(request).await?.into_inner();
    Ok(match output {
        Output::Text => format!("This is peer {peer_id} of cluster {cluster_id}. It votes and has the CA key."),
        Output::Json => {
            format!("{:#}", json!({ "changed": changed, "cluster_id": cluster_id, "peer_id": peer_id.to_string() }))
        }
    })
}

/// Whether the peer already votes and has a registered key. A peer that can't tell has not finished its setup.
async fn is_member(channel: &Channel) -> bool {
    let options = Some(v1::ReadOptions { stale: true });
    let mut clusters = ClusterServiceClient::new(channel.clone());
    let Ok(status) = clusters.status(v1::ClusterStatusRequest { options }).await else { return false };
    let v1::ClusterStatusResponse { peers, answering_peer_id, security_mode, .. } = status.into_inner();
    let has_key = match security_mode.as_str() {
        "secure" => true,
        "securing" => {
            let is_own =
                |caller: &v1::PendingCaller| caller.kind == "peer" && caller.name == answering_peer_id.to_string();
            let status = AccessServiceClient::new(channel.clone()).status(v1::SecurityStatusRequest { options }).await;
            status.is_ok_and(|status| !status.get_ref().without_key.iter().any(is_own))
        }
        _ => false,
    };
    has_key && peers.iter().any(|peer| peer.peer_id == answering_peer_id && peer.voter)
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
