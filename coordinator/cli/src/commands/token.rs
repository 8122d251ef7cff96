//! `rollcall token`: lists and revokes tokens.

use clap::Subcommand;
use rollcall_proto::v1;

use crate::display::view::{At, List, RevokedView, TokenView};
use crate::input::args::{ListArgs, ReadArgs, WriteArgs};
use crate::input::failure::{Exit, Failure, Outcome};
use crate::remote::app::App;
use crate::remote::client::{read_options, tokens};
use crate::remote::pages::in_natural_order;

/// The refusal reason for a revocation without `--force`.
const NEEDS_FORCE: &str = "revoke_needs_force";

/// The `token` subcommands.
#[derive(Debug, Subcommand)]
pub enum TokenCommand {
    /// Show which nodes may be down, for how long, and their next deadlines
    #[command(after_help = "Example:\n  rollcall token list")]
    List {
        #[command(flatten)]
        list: ListArgs,
    },
    /// Revoke a node's token or lock; without --force, only explain the risk
    #[command(after_help = "\
Examples:
  rollcall token revoke redis-3
  rollcall token revoke redis-3 --force --reason 'its disk is dead'

The budget then no longer protects you from that turn: a node that had begun to stop its service
completes the stop when it returns. Revoking a lock undrains the services, and does not end its
command.")]
    Revoke {
        /// The node's name or id
        #[arg(value_name = "NODE")]
        node: String,
        /// Confirm that you have checked the node, or that it is gone for good
        #[arg(long)]
        force: bool,
        #[command(flatten)]
        write: WriteArgs,
    },
}

/// Runs a subcommand.
pub async fn run(command: TokenCommand, app: &App) -> Outcome {
    match command {
        TokenCommand::List { list } => show_all(&list, app).await,
        TokenCommand::Revoke { node, force, write } => revoke(node, force, write, app).await,
    }
}

async fn show_all(list: &ListArgs, app: &App) -> Outcome {
    app.output.show(&in_natural_order(fetch_all(&list.read, app).await?, list.limit, |token| &token.node_name))?;
    Ok(Exit::Done)
}

/// Fetches the tokens of steps, and the locks.
pub async fn fetch_all(read: &ReadArgs, app: &App) -> Result<List<TokenView>, Failure> {
    let request = v1::ListTokensRequest { options: read_options(read) };
    let response = app.client.call(request, async |channel, request| tokens(channel).list(request).await).await?;
    let items = response.tokens.into_iter().map(|token| TokenView::from_wire(token, response.now.as_ref()));
    let items = items.chain(response.locks.into_iter().map(|lock| TokenView::of_lock(lock, response.now.as_ref())));
    Ok(List { revision: response.revision, items: items.collect() })
}

async fn revoke(node: String, force: bool, write: WriteArgs, app: &App) -> Outcome {
    app.output.show(&request_revocation(node, force, write, app).await?)?;
    Ok(Exit::Done)
}

/// Takes a node's token or lock away.
pub async fn request_revocation(
    node: String,
    force: bool,
    write: WriteArgs,
    app: &App,
) -> Result<At<RevokedView>, Failure> {
    let request = v1::RevokeTokenRequest { node: node.clone(), force, options: Some(write.into_wire()) };
    let answer = app.client.call(request, async |channel, request| tokens(channel).revoke(request).await).await;
    let response = answer.map_err(|failure| with_explain_hint(failure, &node))?;
    let rollout_id = Some(response.rollout_id).filter(|id| !id.is_empty());
    Ok(At { revision: response.revision, item: RevokedView { node, rollout_id } })
}

/// Adds a hint to check the node with `explain` before forcing.
fn with_explain_hint(failure: Failure, node: &str) -> Failure {
    match failure {
        Failure::Refused { reason, message, .. } if reason == NEEDS_FORCE => {
            let hint = format!("look first: `rollcall explain {node}`; then: `rollcall token revoke {node} --force`");
            Failure::Refused { reason, message, hint: Some(hint) }
        }
        other => other,
    }
}
