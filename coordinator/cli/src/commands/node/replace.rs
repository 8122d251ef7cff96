//! `rollcall node replace`: gives a node's place to another machine or another key.

use clap::Args;
use rollcall_ident::NodeId;
use rollcall_proto::v1;
use rollcall_tls::InvitationKind;

use crate::commands::access::secret_output::{NewSecret, OutArgs};
use crate::commands::access::{grant, invite, pattern};
use crate::commands::node::replace_with_peer;
use crate::display::view::Changed;
use crate::flows::effects::{note_effects, show_with_effects};
use crate::input::args::{Format, WriteArgs};
use crate::input::failure::{Exit, Failure, Outcome};
use crate::remote::app::App;
use crate::remote::client::nodes;

/// The arguments of `node replace`.
#[derive(Debug, Args)]
pub struct ReplaceArgs {
    /// Name or id of the lost node
    #[arg(value_name = "OLD")]
    old: String,
    /// Name or id of the new node; if it has not joined yet, the id from its agent's log [default: in a secure cluster, the machine that uses the printed invitation]
    #[arg(value_name = "NEW", group = "replacement")]
    new: Option<String>,
    /// Replace it even if it holds a token past its commit point; its service may still start again
    #[arg(long, requires = "replacement")]
    force: bool,
    /// Also remove the peer on the lost machine, which must not answer, and invite a new one in the same line
    #[arg(long, group = "replacement")]
    with_peer: bool,
    /// Groups that the invited node may join; * matches any text [default: those of the old node]
    #[arg(long, value_name = "GROUP,…", value_delimiter = ',', value_parser = pattern)]
    groups: Vec<String>,
    #[command(flatten)]
    out: OutArgs,
    #[command(flatten)]
    write: WriteArgs,
}

/// Runs the command.
pub async fn run(args: ReplaceArgs, app: &App) -> Outcome {
    if args.with_peer {
        return replace_with_peer::run(args.old, args.force, args.groups, &args.out, args.write, app).await;
    }
    let old = args.old.clone();
    let is_invitation = args.new.is_none();
    let peers = replace_with_peer::peers_on(&old, app).await;
    let outcome = replace_node(args, app).await?;
    replace_with_peer::note_peers_left(&peers, is_invitation.then_some(&old), app);
    Ok(outcome)
}

async fn replace_node(ReplaceArgs { old, new, force, groups, out, write, .. }: ReplaceArgs, app: &App) -> Outcome {
    let Some(new) = new else {
        if app.client.is_plain() {
            return Err(Failure::Usage(
                "NEW is missing; without it, the command needs a secure cluster and `rollcall login`".to_owned(),
            ));
        }
        let request = v1::InviteRequest { replaces: old, grant: grant(&[], groups), ..Default::default() };
        return invite::create(NewSecret::prepare(InvitationKind::Node, &out, app)?, request, write, app).await;
    };
    let can_deliver = out.out.is_some() || app.output.format() == Format::Table;
    let invitation = if can_deliver { invitation_for(&old, &new, groups, app).await? } else { None };
    let secret = invitation.as_ref().map(|_| NewSecret::prepare(InvitationKind::Node, &out, app)).transpose()?;
    let line = format!("node {old} replaced by {new}");
    let request = v1::ReplaceNodeRequest { old, new, force, options: Some(write.clone().into_wire()) };
    let v1::ReplaceNodeResponse { revision, effects } =
        app.client.call(request, async |channel, request| nodes(channel).replace(request).await).await?;
    let line = format!("{line} at revision {revision}");
    if let Some((secret, request)) = secret.zip(invitation) {
        app.output.note(&line);
        note_effects(&effects.into(), &[], app);
        return invite::create(secret, request, write.for_follow_up(), app).await;
    }
    show_with_effects(&Changed { revision }, &line, &effects.into(), &[], app)?;
    Ok(Exit::Done)
}

/// The invitation that `new` needs if it has not joined a secure cluster yet.
async fn invitation_for(
    old: &str,
    new: &str,
    groups: Vec<String>,
    app: &App,
) -> Result<Option<v1::InviteRequest>, Failure> {
    if app.client.is_plain() || new.parse::<NodeId>().is_err() || find(new, app).await?.is_some() {
        return Ok(None);
    }
    let status = crate::remote::peers::fetch_status(&Default::default(), app).await?;
    let old = find(old, app).await?.filter(|_| matches!(status.security_mode.as_str(), "securing" | "secure"));
    Ok(old.map(|old| {
        let groups =
            if groups.is_empty() { old.services.into_iter().map(|service| service.group).collect() } else { groups };
        v1::InviteRequest { names: vec![old.name], grant: grant(&[], groups), ..Default::default() }
    }))
}

async fn find(node: &str, app: &App) -> Result<Option<v1::Node>, Failure> {
    let request = v1::GetNodeRequest { node: node.to_owned(), options: None };
    match app.client.call(request, async |channel, request| nodes(channel).get(request).await).await {
        Err(failure) if failure.is_refusal("unknown_node") => Ok(None),
        found => Ok(found?.node),
    }
}
