//! `rollcall node`: the machines that run the agent.

mod back_in;
pub mod out;
mod replace;
mod replace_with_peer;

use clap::{Subcommand, ValueEnum};
use rollcall_ident::GroupName;
use rollcall_proto::v1;

use crate::commands::task::drain;
use crate::display::view::{At, Changed, NodeView};
use crate::flows::effects::show_with_effects;
use crate::input::args::{Format, ListArgs, ReadArgs, WriteArgs};
use crate::input::failure::{Exit, Failure, Outcome};
use crate::input::when::When;
use crate::remote::app::App;
use crate::remote::client::{access, nodes};
use crate::remote::nodes::{fetch, fetch_all};

/// The `node` subcommands.
#[derive(Debug, Subcommand)]
pub enum NodeCommand {
    /// Show all nodes and what runs on them
    #[command(after_help = "Example:\n  rollcall node list --group redis.default")]
    List {
        /// Only members of this group
        #[arg(long, value_name = "GROUP", value_parser = crate::input::args::parse_group)]
        group: Option<GroupName>,
        #[command(flatten)]
        list: ListArgs,
    },
    /// Show one node
    #[command(after_help = "Example:\n  rollcall node get redis-1")]
    Get {
        /// The node's name or id
        #[arg(value_name = "NODE")]
        node: String,
        #[command(flatten)]
        read: ReadArgs,
    },
    /// Remove a node that is gone; nodes are never removed automatically
    #[command(after_help = "Example:\n  rollcall node remove redis-7 --reason 'hardware returned'")]
    Remove {
        /// The node's name or id
        #[arg(value_name = "NODE")]
        node: String,
        /// Remove it even if it holds a token past its commit point; its service may still start again
        #[arg(long)]
        force: bool,
        #[command(flatten)]
        write: WriteArgs,
    },
    /// Give the name or inventory position of a lost node to a new machine
    #[command(after_help = "\
Examples:
  rollcall node replace redis-3      in a secure cluster: prints an invitation that takes it over
  rollcall node replace redis-3 --with-peer      also replaces the peer that ran there
  rollcall node replace redis-3 5f0c1d2e-8a6b-4c3d-9e1f-0a2b4c6d8e0f --reason 'new disk'
  rollcall node replace redis-3 redis-7

The new node joins the old one's groups, also under another name. Labels and [[service]] tables come
from the agent's own config, so set them again.

--with-peer refuses a peer that answers, and repeating it voids the earlier line. If the machine was
lost during its turn, make sure that it is off, and add --force. That revokes the turn, and pauses
its rollout.")]
    Replace(replace::ReplaceArgs),
    /// Let a downgraded agent connect without its key until `cluster secure --finish`
    #[command(after_help = "Example:\n  rollcall node allow-clear redis-3")]
    AllowClear {
        /// The node's name or id
        #[arg(value_name = "NODE")]
        node: String,
        #[command(flatten)]
        write: WriteArgs,
    },
    /// Confirm that the peer which a node's `hosts_peer` names runs on its machine
    #[command(after_help = "Example:\n  rollcall node confirm-peer redis-3")]
    ConfirmPeer {
        /// The node's name or id
        #[arg(value_name = "NODE")]
        node: String,
        #[command(flatten)]
        write: WriteArgs,
    },
    /// Keep a node from starting another update; a held node counts against max_unavailable
    #[command(after_help = "\
Examples:
  rollcall node hold redis-3 --reason 'memory is being replaced'
  rollcall node hold redis-3 --until 2h")]
    #[command(alias = "cordon")]
    Hold {
        /// The node's name or id
        #[arg(value_name = "NODE")]
        node: String,
        /// Release it at this time: 2026-12-01T02:00:00Z, or a duration from now like 2h [default: never]
        #[arg(long, value_name = "T")]
        until: Option<When>,
        #[command(flatten)]
        write: WriteArgs,
    },
    /// Let a held node be updated again
    #[command(after_help = "Example:\n  rollcall node release redis-3")]
    #[command(alias = "uncordon")]
    Release {
        /// The node's name or id
        #[arg(value_name = "NODE")]
        node: String,
        #[command(flatten)]
        write: WriteArgs,
    },
    /// Let rollouts go on without a node under repair; it catches up when it returns
    #[command(after_help = "\
Examples:
  rollcall node out redis-3 --until 7d --reason 'waits for a new disk'
  rollcall node out redis-3 --until 7d --reason 'no spare' --waive-majority

While the node is unavailable, it does not count against max_unavailable or the limits of sets and
failure domains. A majority of its group and of each of its sets, counted with it, still stays up.
The command shows what remains.

If several nodes are out, each needs --waive-majority. The waiver does not lift the majority of a
service's voters, or the peers' quorum. Repeating the command replaces --until and the waiver.

A member still counts while it has an unfinished turn, or if the running rollout has updated it
since. Repeat the command to go on without that member.")]
    Out(out::OutArgs),
    /// Drain a machine in its turn and take it out, so that it can be switched off
    #[command(after_help = "\
Example:
  rollcall node drain m6 --until 7d --reason 'new disk'

It waits until the budgets, windows and freezes of the machine's groups allow it, and runs their
drain hooks. The services stay drained, also through a reboot, until `rollcall node in`. On a
drained machine, it runs the hooks again. Ctrl-C ends only the watching.

It says so if a service is still a primary after its drain. A failover can also make a drained
member serve again, which is the concern drain_mismatch. Repeat the command then.")]
    Drain(drain::DrainArgs),
    /// Count a node that was taken out against the budgets again; verify and undrain a drained one
    #[command(after_help = "\
Example:
  rollcall node in redis-3

A drained node first does a rollback, a restart or a reboot that it has missed. If that can't begin,
the node stays out, and the exit code is 1.

That work obeys windows, freezes and pauses, and begins once they allow it. --force undrains the
node without it.")]
    In(back_in::InArgs),
    /// Let an unhealthy member take its next turn although other members are worse off
    #[command(after_help = "\
Example:
  rollcall node let-go redis-2 --reason 'the fix needs a restart; the outage is agreed'

An unhealthy member may still serve, so its step or lock waits for the members that are worse off.
This command gives up that protection, and the service may stop. It ends with that turn, or when the
node's services are healthy.")]
    LetGo {
        /// The node's name or id
        #[arg(value_name = "NODE")]
        node: String,
        #[command(flatten)]
        write: WriteArgs,
    },
    /// Override the health of a node's services
    #[command(after_help = "\
Examples:
  rollcall node set-health redis-3 unhealthy --reason 'answers, but with old data'
  rollcall node set-health redis-3 auto")]
    SetHealth {
        /// The node's name or id
        #[arg(value_name = "NODE")]
        node: String,
        /// The health to assume; auto uses the health checks again
        #[arg(value_name = "healthy|unhealthy|auto", hide_possible_values = true)]
        health: HealthChoice,
        #[command(flatten)]
        write: WriteArgs,
    },
}

/// The values of `node set-health`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum HealthChoice {
    /// Treat the services as healthy.
    Healthy,
    /// Treat the services as unhealthy.
    Unhealthy,
    /// Use the health checks.
    Auto,
}

impl HealthChoice {
    fn as_wire(self) -> &'static str {
        match self {
            Self::Healthy => "healthy",
            Self::Unhealthy => "unhealthy",
            Self::Auto => "auto",
        }
    }
}

/// Runs a subcommand.
pub async fn run(command: NodeCommand, app: &App) -> Outcome {
    match command {
        NodeCommand::List { group, list } => {
            let nodes = fetch_all(group.as_ref(), &list, app).await?;
            match group.filter(|_| nodes.items.is_empty() && app.output.format() == Format::Table) {
                Some(group) => app.output.line(&format!("no nodes: none is a member of {group}"))?,
                None => app.output.show(&nodes)?,
            }
            Ok(Exit::Done)
        }
        NodeCommand::Get { node, read } => app.output.show(&fetch(&node, &read, app).await?).map(|()| Exit::Done),
        NodeCommand::Remove { node, force, write } => remove(node, force, write, app).await,
        NodeCommand::Replace(args) => replace::run(args, app).await,
        NodeCommand::AllowClear { node, write } => allow_clear(node, write, app).await,
        NodeCommand::ConfirmPeer { node, write } => confirm_peer(node, write, app).await,
        NodeCommand::Hold { node, until, write } => hold(node, until, write, app).await,
        NodeCommand::Release { node, write } => release(node, write, app).await,
        NodeCommand::Out(args) => out::take_out(args, app).await,
        NodeCommand::Drain(args) => drain::run(args, app).await,
        NodeCommand::In(args) => back_in::run(args, app).await,
        NodeCommand::LetGo { node, write } => out::let_go(node, write, app).await,
        NodeCommand::SetHealth { node, health, write } => set_health(node, health, write, app).await,
    }
}

async fn allow_clear(node: String, write: WriteArgs, app: &App) -> Outcome {
    let request = v1::AllowClearRequest { node: node.clone(), options: Some(write.into_wire()) };
    let call = app.client.call(request, async |channel, request| access(channel).allow_clear(request).await);
    crate::commands::access::show_changed(call.await?, &format!("node {node} may connect without TLS"), app)
}

async fn confirm_peer(node: String, write: WriteArgs, app: &App) -> Outcome {
    let request = v1::ConfirmPeerRequest { node, options: Some(write.into_wire()) };
    let call = app.client.call(request, async |channel, request| nodes(channel).confirm_peer(request).await);
    show_changed(call.await?, "is confirmed as the host of its `hosts_peer`", app)
}

async fn remove(node: String, force: bool, write: WriteArgs, app: &App) -> Outcome {
    let peers = replace_with_peer::peers_on(&node, app).await;
    let request = v1::RemoveNodeRequest { node: node.clone(), force, options: Some(write.into_wire()) };
    let response = app.client.call(request, async |channel, request| nodes(channel).remove(request).await).await?;
    let line = format!("node {node} removed at revision {}", response.revision);
    show_with_effects(&Changed { revision: response.revision }, &line, &response.effects.into(), &[], app)?;
    replace_with_peer::note_peers_left(&peers, None, app);
    Ok(Exit::Done)
}

async fn hold(node: String, until: Option<When>, write: WriteArgs, app: &App) -> Outcome {
    let request = v1::HoldNodeRequest { node, until: until.map(When::into_wire), options: Some(write.into_wire()) };
    let response = app.client.call(request, async |channel, request| nodes(channel).hold(request).await).await?;
    let until = until.map_or("it is released".to_owned(), When::in_words);
    show_changed(response, &format!("is held until {until}"), app)
}

async fn release(node: String, write: WriteArgs, app: &App) -> Outcome {
    let request = v1::ReleaseNodeRequest { node, options: Some(write.into_wire()) };
    let response = app.client.call(request, async |channel, request| nodes(channel).release(request).await).await?;
    show_changed(response, "is released", app)
}

async fn set_health(node: String, health: HealthChoice, write: WriteArgs, app: &App) -> Outcome {
    let request = v1::SetHealthRequest { node, health: health.as_wire().to_owned(), options: Some(write.into_wire()) };
    let response = app.client.call(request, async |channel, request| nodes(channel).set_health(request).await).await?;
    let done = match health {
        HealthChoice::Auto => "uses its health checks again".to_owned(),
        health => format!("is {} regardless of its health checks", health.as_wire()),
    };
    show_changed(response, &done, app)
}

/// Prints the node after a write; `done` says what happened to it.
pub fn show_changed(response: v1::NodeVerbResponse, done: &str, app: &App) -> Outcome {
    let node = response.node.ok_or_else(|| Failure::incomplete_answer("the node"))?;
    let view = At { revision: response.revision, item: NodeView::from(node) };
    let line = format!("node {} {done}, at revision {}", view.item.name, view.revision);
    show_with_effects(&view, &line, &response.effects.into(), &[], app)?;
    Ok(Exit::Done)
}
