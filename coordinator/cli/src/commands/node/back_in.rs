//! `rollcall node in`: ends `node out` and `node drain`.

use std::ops::ControlFlow;

use rollcall_proto::v1;
use rollcall_proto::v1::view::Content;
use rollcall_proto::v1::view_request::Query;

use crate::commands::node;
use crate::display::output::duration;
use crate::flows::effects::note_effects;
use crate::flows::live;
use crate::input::args::{Format, ReadArgs, WriteArgs};
use crate::input::failure::{Exit, Failure, Outcome};
use crate::remote::app::App;
use crate::remote::client::{WATCH_GRACE, nodes};
use crate::remote::nodes;

/// The arguments of `node in`.
#[derive(Debug, clap::Args)]
pub struct InArgs {
    /// The node's name or id
    #[arg(value_name = "NODE")]
    node: String,
    /// Do not wait until a drained node is verified and undrained
    #[arg(long)]
    no_watch: bool,
    /// Let a drained node serve without the rollback or the restart that it has missed
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    write: WriteArgs,
}

/// Runs the command.
pub async fn run(args: InArgs, app: &App) -> Outcome {
    let before = nodes::fetch(&args.node, &ReadArgs::default(), app).await?.item;
    let request = v1::BringNodeInRequest { node: args.node, options: Some(args.write.into_wire()), force: args.force };
    let call = app.client.call(request, async |channel, request| nodes(channel).bring_in(request).await);
    let response = call.await?;
    let is_returning = response.node.as_ref().is_some_and(|node| node.returning);
    if !before.drained && !before.returning {
        return node::show_changed(response, "is in again", app);
    }
    if args.no_watch && is_returning {
        return node::show_changed(response, "stays out until it has done the work that it has missed", app);
    }
    if args.no_watch {
        return node::show_changed(response, "is in again, and is undrained once its services are healthy", app);
    }
    let name = &before.name;
    let advice = format!("`rollcall explain {name}` says what it waits on");
    let stage = if is_returning { "first does the work that it has missed" } else { "is in" };
    app.output.note(&format!("{name} {stage}; waiting until its services are verified and undrained"));
    // A table names the effects now, and a document at the end.
    let mut effects = response.effects;
    if app.output.format() == Format::Table {
        note_effects(&effects.take().into(), &[], app);
    }
    let limit = app.config.watch_timeout;
    tokio::select! {
        biased;
        Ok(()) = tokio::signal::ctrl_c() => {
            app.output.note(&format!("stopped watching; the node goes on\n  {advice}"));
            Ok(Exit::Interrupted)
        }
        undrained = await_undrained(&before.node_id, response.revision, is_returning, app) => {
            let undrained = undrained?;
            let text = closing_words(&undrained);
            node::show_changed(v1::NodeVerbResponse { effects, ..undrained }, &text, app)
        }
        () = tokio::time::sleep(limit.unwrap_or_default() + WATCH_GRACE), if limit.is_some() => {
            let limit = duration(limit.unwrap_or_default());
            let stage = if is_returning { "is" } else { "is in, but" };
            Err(Failure::TimedOut(format!("{name} {stage} not undrained after {limit}\n  {advice}")))
        }
    }
}

/// An operator can waive the verification, which ends the wait too.
fn closing_words(response: &v1::NodeVerbResponse) -> String {
    let is_unwell = |member: &v1::Member| matches!(member.health(), v1::Health::Critical | v1::Health::Unknown);
    let mut services = response.node.iter().flat_map(|node| &node.services);
    match services.find(|service| service.member.as_ref().is_some_and(is_unwell)) {
        Some(service) => format!("is in again, but {} does not pass its health check", service.group),
        None => "is in again, verified and undrained".to_owned(),
    }
}

/// Follows the node from the revision that has brought it in, and prints each new reason for the wait.
async fn await_undrained(
    node_id: &str,
    since: u64,
    has_missed_work: bool,
    app: &App,
) -> Result<v1::NodeVerbResponse, Failure> {
    let query = Query::Node(v1::NodeQuery { node: node_id.to_owned() });
    let request = v1::ViewRequest { query: Some(query), ..Default::default() };
    let mut told = String::new();
    live::follow_view(&request, app, async |view| {
        let Some(view) = view.filter(|view| view.revision >= since) else { return Ok(ControlFlow::Continue(())) };
        let Some(Content::Node(v1::NodeView { node: Some(node), chain, .. })) = view.content else {
            return Err(Failure::incomplete_answer("the node"));
        };
        if !node.drained && !node.returning && !node.disruption_open {
            return Ok(ControlFlow::Break(v1::NodeVerbResponse {
                revision: view.revision,
                node: Some(node),
                effects: None,
            }));
        }
        if has_missed_work && node.drained && !node.returning {
            return Err(Failure::Failed(format!("{} was taken out again, and stays drained", node.name)));
        }
        let subject = format!("node {}", node.name);
        for blocked in chain.iter().filter(|link| link.subject == subject) {
            let outcome = match blocked.reason.as_str() {
                "missed_work" => "stays out",
                "undrain_unknown" => "is in, but may still be drained",
                _ => continue,
            };
            let advice: String = blocked.advice.iter().map(|advice| format!("\n  {}", advice.text)).collect();
            return Err(Failure::Failed(format!("{} {outcome}: {}{advice}", node.name, blocked.text)));
        }
        let is_open = |link: &&v1::Explanation| link.advice.iter().all(|advice| advice.action != "none");
        if let Some(cause) = chain.iter().rfind(is_open).filter(|cause| cause.text != told) {
            app.output.note(&format!("{}: {}", cause.subject, cause.text));
            told.clone_from(&cause.text);
        }
        Ok(ControlFlow::Continue(()))
    })
    .await
}
