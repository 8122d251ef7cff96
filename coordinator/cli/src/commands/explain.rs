//! `rollcall explain`: why something moves or doesn't.

use clap::Args;
use rollcall_proto::v1;

use crate::display::view::{At, ExplainView};
use crate::input::args::{ReadArgs, parse_group};
use crate::input::failure::{Exit, Failure, Outcome};
use crate::remote::app::App;
use crate::remote::client::{read_options, rollouts};

/// Explain what a node, group or rollout is doing or waiting for
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  rollcall explain redis.default
  rollcall explain r42
  rollcall explain redis-3")]
pub struct ExplainArgs {
    /// A node's name or id, a group, or a rollout id
    #[arg(value_name = "NODE|GROUP|ROLLOUT")]
    pub subject: String,
    #[command(flatten)]
    pub read: ReadArgs,
}

/// Runs the command.
pub async fn run(args: ExplainArgs, app: &App) -> Outcome {
    let ask = async |subject| {
        let request = v1::ExplainRequest { subject, options: read_options(&args.read) };
        app.client.call(request, async |channel, request| rollouts(channel).explain(request).await).await
    };
    let response = match (ask(args.subject.clone()).await, parse_group(&args.subject)) {
        // A short name is a node's first, and a group's only if no node has it.
        (Err(refusal @ Failure::Refused { .. }), Ok(group)) if group.as_str() != args.subject => {
            ask(group.to_string()).await.map_err(|_| refusal)?
        }
        (response, _) => response?,
    };
    let revision = response.revision;
    app.output.show(&At { revision, item: ExplainView::from_wire(args.subject, response) })?;
    Ok(Exit::Done)
}
