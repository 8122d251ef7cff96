//! `rollcall invite`: creates, lists and revokes invitations.

use clap::{Args, Subcommand};
use rollcall_ident::Millis;
use rollcall_proto::v1;
use rollcall_tls::InvitationKind;

use super::secret_output::{NewSecret, OutArgs};
use super::{Role, grant, lifetime, pattern, show_changed};
use crate::display::view::{InvitationView, List};
use crate::input::args::{ListArgs, WriteArgs};
use crate::input::failure::{Exit, Failure, Outcome};
use crate::remote::app::App;
use crate::remote::client::{access, read_options};
use crate::remote::pages::{OnePage, all_pages};

/// The `invite` subcommands.
#[derive(Debug, Subcommand)]
pub enum InviteCommand {
    /// Create an invitation for `rollcall-node join`
    #[command(after_help = "\
Examples:
  rollcall invite node | ssh redis-4 sudo rollcall-node join
  rollcall invite node --uses 500 --ttl 30d --names 'redis-*' --groups redis.default --out fleet

`join` takes an invitation as an argument only if it has a single use, because other users can see
arguments. Revoking an invitation does not affect those who have joined with it.")]
    Node {
        /// Names that may join; * matches any text [default: all]
        #[arg(long, value_name = "PATTERN,…", value_delimiter = ',', value_parser = pattern)]
        names: Vec<String>,
        /// Groups that the nodes may join; * matches any text [default: all]
        #[arg(long, value_name = "GROUP,…", value_delimiter = ',', value_parser = pattern)]
        groups: Vec<String>,
        #[command(flatten)]
        terms: Terms,
    },
    /// Create an invitation for `rollcall-coordinator join`; it gives full control of the cluster
    #[command(after_help = "Example:\n  rollcall invite peer --uses 2")]
    Peer(Terms),
    /// Create an invitation for `rollcall login`
    #[command(after_help = "\
Examples:
  rollcall invite user ben --role operator --groups 'redis.*'
  rollcall invite user ben                                      for ben's second machine")]
    User {
        /// The person's name
        #[arg(value_name = "USER")]
        name: String,
        /// The roles [default: those that the person has]
        #[arg(long, value_name = "ROLE,…", value_delimiter = ',', ignore_case = true)]
        role: Vec<Role>,
        /// Groups that the person may change; * matches any text [default: all]
        #[arg(long, value_name = "GROUP,…", value_delimiter = ',', value_parser = pattern, requires = "role")]
        groups: Vec<String>,
        #[command(flatten)]
        terms: Terms,
    },
    /// Show the invitations that can still be used
    #[command(after_help = "Example:\n  rollcall invite list")]
    List(ListArgs),
    /// Void an invitation; those who have joined with it stay
    #[command(after_help = "Example:\n  rollcall invite revoke 3f9a1c07")]
    Revoke {
        /// Its id or a unique prefix, as `invite list` shows it
        #[arg(value_name = "INVITATION-ID", value_parser = super::key::public_id)]
        id: String,
        #[command(flatten)]
        write: WriteArgs,
    },
}

/// The options of every invitation.
#[derive(Debug, Args)]
pub struct Terms {
    /// How many keys it admits
    #[arg(long, value_name = "N", default_value = "1", value_parser = clap::value_parser!(u32).range(1..))]
    uses: u32,
    /// How long it is valid
    #[arg(long, value_name = "DURATION", default_value = "1h", value_parser = lifetime)]
    ttl: Millis,
    #[command(flatten)]
    out: OutArgs,
    #[command(flatten)]
    write: WriteArgs,
}

/// Runs a subcommand.
pub async fn run(command: InviteCommand, app: &App) -> Outcome {
    let blank = v1::InviteRequest::default();
    let (kind, request, terms) = match command {
        InviteCommand::Node { names, groups, terms } => {
            (InvitationKind::Node, v1::InviteRequest { names, grant: grant(&[], groups), ..blank }, terms)
        }
        InviteCommand::Peer(terms) => (InvitationKind::Peer, blank, terms),
        InviteCommand::User { name, role, groups, terms } => {
            (InvitationKind::User, v1::InviteRequest { user: name, grant: grant(&role, groups), ..blank }, terms)
        }
        InviteCommand::List(list) => return app.output.show(&fetch_all(&list, app).await?).map(|()| Exit::Done),
        InviteCommand::Revoke { id, write } => {
            let request = v1::RevokeRequest { id: id.clone(), options: Some(write.into_wire()) };
            let call =
                app.client.call(request, async |channel, request| access(channel).revoke_invitation(request).await);
            return show_changed(call.await?, &format!("invitation {id} revoked"), app);
        }
    };
    let request = v1::InviteRequest { uses: terms.uses, ttl_ms: terms.ttl.0, ..request };
    create(NewSecret::prepare(kind, &terms.out, app)?, request, terms.write, app).await
}

/// Registers an invitation and hands it to the operator.
pub async fn create(secret: NewSecret, request: v1::InviteRequest, write: WriteArgs, app: &App) -> Outcome {
    let uses = request.uses.max(1);
    let answer = register(&secret, request, write, app).await?;
    secret.deliver(Some(uses), &answer, app)
}

/// Registers an invitation.
pub async fn register(
    secret: &NewSecret,
    request: v1::InviteRequest,
    write: WriteArgs,
    app: &App,
) -> Result<v1::SecretRegistered, Failure> {
    let kind = secret.kind.name().to_owned();
    let request = v1::InviteRequest { kind, secret_hash: secret.hash(), options: Some(write.into_wire()), ..request };
    let answer = app.client.call(request, async |channel, request| access(channel).invite(request).await).await?;
    super::user::note_revoked(&answer.revoked_key_ids, "this invitation admits a new one", app);
    Ok(answer)
}

pub async fn fetch_all(list: &ListArgs, app: &App) -> Result<List<InvitationView>, Failure> {
    all_pages(list.limit, async |page_size, page_token| {
        let request = v1::ListAccessRequest { options: read_options(&list.read), page_size, page_token };
        let page =
            app.client.call(request, async |channel, request| access(channel).list_invitations(request).await).await?;
        let items = page.invitations.into_iter().map(InvitationView::from).collect();
        Ok(OnePage { revision: page.revision, items, next_token: page.next_page_token })
    })
    .await
}
