//! `rollcall node out` and `node let-go`: the exceptions to the budgets for a machine under repair.

use rollcall_ident::GroupName;
use rollcall_proto::v1;

use crate::commands::node;
use crate::display::output::View as _;
use crate::display::table::out::out_text;
use crate::display::view::{At, OutMemberView, TakenOutView};
use crate::flows::effects::show_with_effects;
use crate::input::args::{ListArgs, ReadArgs, WriteArgs};
use crate::input::failure::{Exit, Failure, Outcome};
use crate::input::when::When;
use crate::remote::app::App;
use crate::remote::client::nodes;
use crate::remote::nodes;

/// The arguments of `node out`.
#[derive(Debug, clap::Args)]
pub struct OutArgs {
    /// The node's name or id
    #[arg(value_name = "NODE")]
    node: String,
    /// Bring it in after a duration like 7d, or at a time like 2026-12-01T02:00:00Z [default: never]
    #[arg(long, value_name = "T")]
    until: Option<When>,
    /// Let other members go down even if no majority of their group or set stays up
    #[arg(long)]
    waive_majority: bool,
    #[command(flatten)]
    write: WriteArgs,
}

/// Runs `node out`.
pub async fn take_out(OutArgs { node, until, waive_majority, write }: OutArgs, app: &App) -> Outcome {
    let (until, options) = (until.map(When::into_wire), Some(write.into_wire()));
    let earlier = nodes::fetch(&node, &ReadArgs::default(), app).await?.item.out;
    let request = v1::TakeNodeOutRequest { node, until, waive_majority, options };
    let call = app.client.call(request, async |channel, request| nodes(channel).take_out(request).await);
    let v1::TakeNodeOutResponse { revision, node, remaining, more_sets, effects, .. } = call.await?;
    let node = node.ok_or_else(|| Failure::incomplete_answer("the node"))?.into();
    let item = TakenOutView { node, remaining: remaining.into_iter().map(Into::into).collect(), more_sets };
    if let Some(earlier) = earlier.filter(|earlier| Some(earlier) != item.node.out.as_ref()) {
        app.output.note(&format!("this replaces the earlier terms: {}", out_text(&earlier)));
    }
    let view = At { revision, item };
    show_with_effects(&view, &view.to_table(app.output.page()), &effects.into(), &[], app)?;
    Ok(Exit::Done)
}

/// Runs `node let-go`.
pub async fn let_go(node: String, write: WriteArgs, app: &App) -> Outcome {
    let request = v1::LetNodeGoRequest { node, options: Some(write.into_wire()) };
    let call = app.client.call(request, async |channel, request| nodes(channel).let_node_go(request).await);
    let answer = call.await?;
    node::show_changed(answer, "may go down in its next turn, although other members are worse off", app)
}

/// Fetches the members of a group whose nodes are out.
pub async fn fetch_members(group: &GroupName, read: &ReadArgs, app: &App) -> Result<Vec<OutMemberView>, Failure> {
    let nodes = nodes::fetch_all(Some(group), &ListArgs { read: read.clone(), limit: None }, app).await?;
    Ok(nodes.items.into_iter().filter_map(|node| OutMemberView::of(node, group.as_str())).collect())
}
