//! The `rollcall cluster` subcommands that secure a cluster and manage its CA.

use std::path::{Path, PathBuf};

use clap::Subcommand;
use rollcall_ident::UserName;
use rollcall_proto::v1;
use rollcall_tls::InvitationKind;
use serde_json::json;

use super::secret_output::{NewSecret, OutArgs, SecretFile};
use super::{Role, grant, invite, show_changed};
use crate::display::view::SecurityView;
use crate::input::args::{Format, ReadArgs, WriteArgs};
use crate::input::failure::{Exit, Failure, Outcome};
use crate::input::transport::Transport;
use crate::remote::app::App;
use crate::remote::client::{access, authority, read_options};

/// The subcommands.
#[derive(Debug, Subcommand)]
pub enum AuthorityCommand {
    /// Move an open cluster to TLS and keys without downtime; start it on a peer's machine
    #[command(after_help = "\
Examples:
  sudo rollcall cluster secure --admin anna    prints the next commands
  rollcall cluster secure --finish

--finish is refused while `cluster status` lists a node, a person or a scraper without a key. A
caller that only reads leaves that list after an hour without a call, or when a key is used from its
address. --force locks the listed callers out.")]
    Secure {
        /// The first admin [default: the user who ran sudo, or admin]
        #[arg(long, value_name = "NAME", conflicts_with = "finish")]
        admin: Option<UserName>,
        /// Refuse all callers without a key from now on
        #[arg(long)]
        finish: bool,
        /// Finish even if this locks out the callers that `cluster status` lists
        #[arg(long, requires = "finish")]
        force: bool,
        #[command(flatten)]
        write: WriteArgs,
    },
    /// Replace the CA key, and list who has not taken the new one yet
    #[command(after_help = "\
Example:
  rollcall cluster rotate-ca --reason 'a backup of the key was lost'

Agents and people get the new CA by themselves. Create bearer keys and invitations again, and
restart each `rollcall dashboard`. An old key or invitation keeps working for 30 rotations, and an
old ca.pem for nine. `cluster status` lists those that still trust an old CA.")]
    RotateCa(WriteArgs),
    /// Save the CA's private key for `snapshot restore`; keep it apart from snapshots
    #[command(after_help = "Example:\n  rollcall cluster export-ca-key /media/safe/rollcall-ca.key")]
    ExportCaKey {
        /// The file to create; it must not exist
        #[arg(value_name = "FILE")]
        file: PathBuf,
        #[command(flatten)]
        write: WriteArgs,
    },
    /// Print the CA certificate, for other TLS clients
    #[command(after_help = "Example:\n  rollcall cluster ca > ca.pem")]
    Ca(ReadArgs),
}

/// Runs a subcommand.
pub async fn run(command: AuthorityCommand, app: &App) -> Outcome {
    match command {
        AuthorityCommand::Secure { finish: false, admin, write, .. } => {
            secure(admin, write, &app.local_by_default()).await
        }
        AuthorityCommand::Secure { force, write, .. } => match app.config.transport {
            Transport::Plain => finish(force, write, &app.local_by_default()).await,
            _ => finish(force, write, app).await,
        },
        AuthorityCommand::RotateCa(write) => rotate(write, app).await,
        AuthorityCommand::ExportCaKey { file, write } => export_key(&file, write, app).await,
        AuthorityCommand::Ca(read) => {
            let view = fetch_status(&read, app).await?;
            let open =
                || Failure::Failed("an open cluster has no CA; `rollcall cluster secure` creates one".to_owned());
            app.output.show_change(&view, view.ca_certificate.as_deref().ok_or_else(open)?.trim_end())?;
            Ok(Exit::Done)
        }
    }
}

pub async fn fetch_status(read: &ReadArgs, app: &App) -> Result<SecurityView, Failure> {
    let request = v1::SecurityStatusRequest { options: read_options(read) };
    Ok(app.client.call(request, async |channel, request| access(channel).status(request).await).await?.into())
}

/// Repeating it prints new invitations, so an interrupted run can be resumed.
async fn secure(admin: Option<UserName>, write: WriteArgs, app: &App) -> Outcome {
    let request = v1::AuthorityRequest { options: Some(write.clone().into_wire()) };
    app.client.call(request, async |channel, request| authority(channel).secure(request).await).await?;
    let view = fetch_status(&ReadArgs::default(), app).await?;
    if view.mode == "secure" {
        return app.output.show_change(&view, "the cluster is already secure").map(|()| Exit::Done);
    }
    app.output.show_change(&view, "The cluster has a CA. Agents enrol by themselves once every peer has joined.")?;
    if app.output.format() != Format::Table {
        app.output.note("next: `rollcall --local invite peer` and `rollcall --local invite user NAME --role admin`");
        return Ok(Exit::Done);
    }
    let invite = async |heading: &str, kind, request| {
        app.output.line(heading)?;
        invite::create(NewSecret::prepare(kind, &OutArgs { out: None }, app)?, request, write.for_follow_up(), app)
            .await
    };
    let uses = view.without_key.iter().filter(|caller| caller.kind == "peer").map(|_| 1).sum();
    if uses > 0 {
        invite("\nRun now on each other peer:", InvitationKind::Peer, v1::InviteRequest { uses, ..Default::default() })
            .await?;
    }
    let user = admin.or_else(|| std::env::var("SUDO_USER").ok()?.parse().ok());
    let user = user.map_or("admin".to_owned(), |user| user.to_string());
    let request = v1::InviteRequest { user, grant: grant(&[Role::Admin], Vec::new()), ..Default::default() };
    invite("\nRun on your own machine:", InvitationKind::User, request).await?;
    app.output
        .line("\nWhen `rollcall cluster status` lists nobody without a key:\nrollcall cluster secure --finish")?;
    Ok(Exit::Done)
}

async fn finish(force: bool, write: WriteArgs, app: &App) -> Outcome {
    let request = v1::FinishSecuringRequest { force, options: Some(write.into_wire()) };
    let call = app.client.call(request, async |channel, request| access(channel).finish_securing(request).await);
    show_changed(call.await?, "the cluster is secure", app)
}

async fn rotate(write: WriteArgs, app: &App) -> Outcome {
    let request = v1::AuthorityRequest { options: Some(write.into_wire()) };
    app.client.call(request, async |channel, request| authority(channel).rotate(request).await).await?;
    app.client.renew().await;
    let done = "the CA key was replaced; save the new one with `rollcall cluster export-ca-key FILE`";
    let view = fetch_status(&ReadArgs::default(), app).await.inspect_err(|_| app.output.note(done))?;
    app.output.show_change(&view, &format!("{done}{}", view.pending_sections(app.output.page())))?;
    Ok(Exit::Done)
}

async fn export_key(path: &Path, write: WriteArgs, app: &App) -> Outcome {
    let file = SecretFile::reserve(path)?;
    let request = v1::AuthorityRequest { options: Some(write.into_wire()) };
    let call = app.client.call(request, async |channel, request| authority(channel).export_key(request).await);
    let v1::ExportKeyResponse { key, certificates } = call.await?;
    let file = file.write(&(key + &certificates))?;
    app.output.show_change(
        &json!({ "file": file }),
        &format!("the CA key is in {file}; keep it offline and apart from snapshots"),
    )?;
    Ok(Exit::Done)
}
