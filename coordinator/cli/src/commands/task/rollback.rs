//! `rollcall rollback ID`: takes a patch back.

use rollcall_ident::RolloutId;
use rollcall_proto::v1;
use rollcall_proto::v1::job::Kind;

use super::{MachineArgs, Task};
use crate::display::output::{Page, wrap};
use crate::display::table::patch::plan_blocks;
use crate::display::table::task::{approval_line, machine_lines, pace_text, skipped_lines};
use crate::display::view::{MachinePlanView, is_missed};
use crate::flows::guided::{Roll, say};
use crate::input::failure::{Exit, Outcome};
use crate::remote::app::App;

/// The options of `rollback` that only a patch has.
#[derive(Debug, clap::Args)]
#[command(next_help_heading = "Options for a patch")]
pub struct PatchRollbackArgs {
    /// Only these packages, with the others of their source packages and those that need them, like 'libssl*'; repeat it for more
    #[arg(long, value_name = "PATTERN", value_delimiter = ',', value_parser = crate::commands::access::pattern)]
    package: Vec<String>,
    #[command(flatten)]
    machines: MachineArgs,
    /// Start the rollback, and do not wait for its end
    #[arg(long, conflicts_with = "watch")]
    pub no_watch: bool,
}

impl PatchRollbackArgs {
    /// Whether the command line has any of them, except `--no-watch`.
    pub fn are_given(&self) -> bool {
        !self.package.is_empty() || !self.machines.selector.is_empty() || self.machines.parallel.is_some()
    }
}

/// Runs the command.
pub async fn run(patch: RolloutId, args: PatchRollbackArgs, roll: &Roll, app: &App) -> Outcome {
    let rollback = v1::PatchRollback { rollout_id: patch.to_string(), packages: args.package, ..Default::default() };
    let request =
        args.machines.request(Kind::Rollback(v1::RollbackJob { rollback: Some(rollback), ..Default::default() }));
    let mut task = Task::plan(request, roll, app).await?;
    let busy_count = task.survey.busy_count();
    let unplanned_count = task.participants().filter(|machine| machine.patch.is_none()).count();
    roll.consent.show(&plan_text(&task, busy_count > 0 && unplanned_count == 0, app.output.page()), app)?;
    let outcome = match task.survey.check_planned() {
        Err(refusal) if app.output.format() != crate::input::args::Format::Table => Err(refusal.into()),
        Err(_) => {
            app.output.note("failed: some machines can't go back; name the others with --nodes");
            Ok(Exit::ProblemFound)
        }
        Ok(()) if busy_count == 0 => without_work(&task, app),
        Ok(()) => {
            let question = format!("Take {patch} back on {}?", pace_text(busy_count, task.request.parallel));
            task.roll(&question, roll, app).await
        }
    };
    task.conclude(&task, outcome, app)
}

fn plan_text(task: &Task, has_work: bool, page: &Page) -> String {
    let plans = task.participants().filter_map(|machine| {
        Some((machine.node_name.as_str(), (machine.patch.as_ref()?, machine.service_effects.as_slice())))
    });
    let mut blocks = plan_blocks(page, plans);
    let skipped: Vec<MachinePlanView> = task.machines.iter().filter(|it| it.skipped.is_some()).cloned().collect();
    blocks.push(skipped_lines(page, &skipped, "as it is").join("\n"));
    let problems = task.participants().filter_map(|it| Some((it.node_name.as_str(), it.problem.clone()?)));
    blocks.push(machine_lines(page, problems).join("\n"));
    if has_work {
        let warning = "A downgrade restores no data. The versions that go back become suspect.".to_owned();
        let sentences: Vec<_> = approval_line(page, &task.machines, "It").into_iter().chain([warning]).collect();
        blocks.push(wrap(&sentences.join("\n"), page.width).join("\n"));
    }
    blocks.retain(|block| !block.is_empty());
    blocks.join("\n\n")
}

/// A script must not take it for a success if the bad version is still there.
fn without_work(task: &Task, app: &App) -> Outcome {
    let mut left_out =
        task.participants().flat_map(|machine| &machine.patch).flat_map(|plan| &plan.left_out).peekable();
    let is_any_missed = task.machines.iter().flat_map(|it| &it.skipped).any(|cause| is_missed("patch", cause));
    let problem = if is_any_missed {
        "nothing can go back on the machines that have answered"
    } else if left_out.peek().is_none() {
        "the patch has changed no such package"
    } else if left_out.any(|package| package.reason != "already_back") {
        "nothing more can go back"
    } else {
        return say("nothing to take back; the packages have their earlier versions", app);
    };
    app.output.note(&format!("failed: {problem}"));
    Ok(Exit::ProblemFound)
}
