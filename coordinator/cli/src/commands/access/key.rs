//! `rollcall key`: creates bearer keys, and lists and revokes all keys.

use clap::Subcommand;
use rollcall_ident::Millis;
use rollcall_proto::v1;
use rollcall_tls::{Invitation, InvitationKind, KeyId};

use super::secret_output::{NewSecret, OutArgs};
use super::{lifetime, pattern, show_changed};
use crate::display::view::{KeyView, List};
use crate::flows::halted_schedules::naming_halted;
use crate::input::args::{ListArgs, WriteArgs};
use crate::input::failure::{Exit, Failure, Outcome};
use crate::remote::app::App;
use crate::remote::client::{access, read_options};
use crate::remote::pages::{OnePage, all_pages, in_natural_order};

/// The `key` subcommands.
#[derive(Debug, Subcommand)]
pub enum KeyCommand {
    /// Create a bearer key for CI or monitoring; the CLI takes it from ROLLCALL_KEY
    #[command(after_help = "\
Examples:
  rollcall key create ci --role operator,publisher --groups 'redis.*' --ttl 90d
  rollcall key create nightly --role operator,patcher --out nightly.key
  rollcall key create prometheus --role viewer --out prometheus.key")]
    Create {
        /// A unique name, for the audit trail
        #[arg(value_name = "NAME")]
        name: String,
        /// What the key may do
        #[arg(long, value_name = "ROLE,…", required = true, value_delimiter = ',', ignore_case = true)]
        #[arg(value_parser = ["viewer", "operator", "publisher", "patcher"])]
        role: Vec<String>,
        /// Groups that the key may change; * matches any text [default: all]
        #[arg(long, value_name = "GROUP,…", value_delimiter = ',', value_parser = pattern)]
        groups: Vec<String>,
        /// How long it is valid [default: until it is revoked]
        #[arg(long, value_name = "DURATION", value_parser = lifetime)]
        ttl: Option<Millis>,
        #[command(flatten)]
        out: OutArgs,
        #[command(flatten)]
        write: WriteArgs,
    },
    /// Show the keys of people, programs, nodes and peers
    #[command(after_help = "Example:\n  rollcall key list --kind bearer")]
    List {
        /// Only keys of this kind
        #[arg(long, value_name = "KIND", value_parser = ["user", "bearer", "node", "peer"])]
        kind: Option<String>,
        #[command(flatten)]
        list: ListArgs,
    },
    /// Revoke a key and close its connections
    #[command(after_help = "Example:\n  rollcall key revoke 3f9a1c07 --reason 'laptop stolen'")]
    Revoke {
        /// Its id or a unique prefix, or the name of a bearer key
        #[arg(value_name = "KEY", value_parser = public_id)]
        id: String,
        #[command(flatten)]
        write: WriteArgs,
    },
}

/// Replaces a pasted secret with its id, so that the secret is neither sent nor printed.
pub(super) fn public_id(text: &str) -> Result<String, rollcall_tls::InvitationError> {
    if rollcall_tls::secret_input::redact(text) == text {
        return Ok(text.trim().to_owned());
    }
    Ok(KeyId(text.parse::<Invitation>()?.secret.hash()).to_string())
}

/// Runs a subcommand.
pub async fn run(command: KeyCommand, app: &App) -> Outcome {
    match command {
        KeyCommand::Create { name, role, groups, ttl, out, write } => {
            let secret = NewSecret::prepare(InvitationKind::Key, &out, app)?;
            let request = v1::CreateKeyRequest {
                name,
                secret_hash: secret.hash(),
                grant: Some(v1::Grant { roles: role.iter().map(|role| role.to_ascii_lowercase()).collect(), groups }),
                ttl_ms: ttl.map_or(0, |ttl| ttl.0),
                options: Some(write.into_wire()),
            };
            let call = app.client.call(request, async |channel, request| access(channel).create_key(request).await);
            secret.deliver(None, &call.await?, app)
        }
        KeyCommand::List { kind, list } => {
            app.output.show(&fetch_all(kind.as_deref(), &list, app).await?).map(|()| Exit::Done)
        }
        KeyCommand::Revoke { id, write } => {
            let request = v1::RevokeRequest { id: id.clone(), options: Some(write.into_wire()) };
            let call = app.client.call(request, async |channel, request| access(channel).revoke_key(request).await);
            show_changed(naming_halted(call, app).await?, &format!("key {id} revoked"), app)
        }
    }
}

pub async fn fetch_all(kind: Option<&str>, list: &ListArgs, app: &App) -> Result<List<KeyView>, Failure> {
    let all = all_pages(None, async |page_size, page_token| {
        let request = v1::ListAccessRequest { options: read_options(&list.read), page_size, page_token };
        let page = app.client.call(request, async |channel, request| access(channel).list_keys(request).await).await?;
        let items =
            page.keys.into_iter().filter(|key| kind.is_none_or(|kind| key.kind == kind)).map(KeyView::from).collect();
        Ok(OnePage { revision: page.revision, items, next_token: page.next_page_token })
    });
    Ok(in_natural_order(all.await?, list.limit, |key| &key.name))
}
