//! `rollcall node drain`: drains a machine in its turn, and takes it out.

use rollcall_proto::v1;

use super::Task;
use crate::display::output::wrap;
use crate::display::table::out::out_text;
use crate::display::table::task::{approval_line, drain_terms, skip_reason};
use crate::display::view::MachinePlanView;
use crate::flows::guided::{Roll, say};
use crate::input::args::ReadArgs;
use crate::input::failure::{Failure, Outcome};
use crate::input::when::When;
use crate::remote::app::App;
use crate::remote::nodes;

/// The arguments of `node drain`.
#[derive(Debug, clap::Args)]
pub struct DrainArgs {
    /// The node's name or id
    #[arg(value_name = "NODE")]
    node: String,
    /// Bring it in after a duration like 7d, or at a time like 2026-12-01T02:00:00Z [default: never]
    #[arg(long, value_name = "T")]
    until: Option<When>,
    /// While it is out, let other members go down even if no majority of their group or set stays up
    #[arg(long)]
    waive_majority: bool,
    #[command(flatten)]
    roll: Roll,
}

/// Runs the command.
pub async fn run(args: DrainArgs, app: &App) -> Outcome {
    let node = nodes::fetch(&args.node, &ReadArgs::default(), app).await?.item;
    let name = &node.name;
    // A repeated drain keeps the terms that it does not name.
    let terms = node.out.as_ref().filter(|_| node.drained);
    let until = args.until.or_else(|| terms?.until_at.as_deref()?.parse().ok());
    let waive_majority = args.waive_majority || terms.is_some_and(|out| out.majority_waived);
    let job = v1::DrainJob { until_ms: until.map(When::epoch_ms), waive_majority };
    let request = v1::TaskRequest {
        job: Some(v1::Job { kind: Some(v1::job::Kind::Drain(job)) }),
        node_ids: vec![node.node_id.clone()],
        ..Default::default()
    };
    let planned = Task::plan(request, &args.roll, app).await;
    if node.drained && node.presence != "present" {
        return Err(Failure::Failed(format!(
            "{name} was drained, but its agent is not connected to confirm that it still is"
        )));
    }
    if let Some(out) = node.out.as_ref().filter(|_| node.drained && cannot_drain_again(&planned)) {
        let outcome =
            say(&format!("{name} is drained already, {}\n`rollcall node out` changes these terms", out_text(out)), app);
        let task = Task::unplanned(&args.roll);
        return task.conclude(&task, outcome, app);
    }
    let mut task = planned?;
    task.machines.iter().try_for_each(refuse_skipped)?;
    let page = app.output.page();
    let mut lines = vec![format!("In its turn, {name} goes out {}.", drain_terms(&job.into()))];
    lines.extend(task.machines.iter().flat_map(|machine| machine.service_effects.clone()));
    lines.extend(approval_line(page, &task.machines, "It"));
    args.roll.consent.show(&wrap(&lines.join("\n"), page.width).join("\n"), app)?;
    let outcome = task.roll(&format!("Drain {name}?"), &args.roll, app).await;
    task.conclude(&task, outcome, app)
}

/// A drain that was logged below feature level 8 has left no facts to compare the machine with.
fn cannot_drain_again(planned: &Result<Task, Failure>) -> bool {
    match planned {
        Ok(task) => task.machines.iter().any(|machine| machine.skipped.as_deref() == Some("out")),
        Err(failure) => failure.is_refusal("already_so"),
    }
}

fn refuse_skipped(machine: &MachinePlanView) -> Result<(), Failure> {
    let Some(skipped) = machine.skipped.as_deref() else { return Ok(()) };
    let name = &machine.node_name;
    let advice = match skipped {
        "out" => format!("run `rollcall node in {name}` first"),
        _ => format!("`rollcall node out {name}` takes it out without a drain"),
    };
    Err(Failure::Failed(format!("{name} can't be drained: {}\n  {advice}", skip_reason(skipped))))
}
