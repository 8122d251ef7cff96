//! `rollcall run`: runs a command on machine after machine.

use std::ffi::OsString;
use std::path::PathBuf;

use rollcall_ident::GroupName;
use rollcall_proto::v1;
use serde::Serialize;

use super::{MachineArgs, Task, job_timeout_arg, script};
use crate::display::output::Page;
use crate::display::table::counted;
use crate::display::table::task::{approval_line, command_text, machine_lines, pace_text, skipped_lines};
use crate::display::view::{LogEntryView, MachinePlanView, RolloutView, RunJobView};
use crate::flows::guided::Roll;
use crate::input::args::{AcceptArgs, Format};
use crate::input::failure::{Failure, Outcome};
use crate::remote::app::App;
use crate::remote::log_stream;

/// Run a command as root on machine after machine, with its services drained
#[derive(Debug, clap::Args)]
#[command(arg = job_timeout_arg("Time limit for the command on one machine [default: 1h]"))]
#[command(after_help = "\
Examples:
  rollcall run --nodes 'db-*' -- fstrim -a
  rollcall run --group web --restart --script ./set-workers.sh -- 8
  rollcall run --now --label zone=a -- sh -c 'df -h | tail -n +2'

No shell reads the arguments. The command runs at most once on each machine. Viewers, receivers and
events get it with its passwords masked. The exit code is 0 if it succeeds on all selected machines,
and otherwise 1. Ctrl-C ends only the watching.

The command has no input. Its environment has only PATH, LANG, HOME, USER, LOGNAME, ROLLCALL_NODE,
ROLLCALL_ROLLOUT and ROLLCALL_FENCE. If it begins a reboot, the machine keeps its turn until it is
back.

A script may have 64 KiB. Without a #! line, /bin/sh runs it. A byte order mark and CRLF line ends
are removed.

--now still needs a run's rights and approvals. It waits during a freeze, and skips a node that is
held. A failure does not keep the command from the other machines.

The node keeps the last 16 MiB of the output. `rollcall logs ID NODE` shows all of it.")]
pub struct RunArgs {
    /// The program and its arguments; with --script, only the arguments
    #[arg(last = true, value_name = "PROGRAM", required_unless_present = "script")]
    command: Vec<OsString>,
    /// Send this file of up to 64 KiB and run it; without a #! line, /bin/sh runs it
    #[arg(long, value_name = "FILE")]
    script: Option<PathBuf>,
    /// Run it on this group's members, and drain only that service
    #[arg(long, value_name = "GROUP", value_parser = crate::input::args::parse_group)]
    group: Option<GroupName>,
    /// With --group: restart the service after the command has succeeded
    #[arg(long, requires = "group")]
    restart: bool,
    /// With --group: reload the service's unit after the command has succeeded
    #[arg(long, requires = "group", conflicts_with_all = ["restart", "now"])]
    reload: bool,
    /// Run it at once on all machines, or --parallel of them: no budget, drain or verification
    #[arg(long)]
    now: bool,
    /// A guess for --now, which only leads to a hint
    #[arg(long, hide = true, alias = "skip-drain")]
    no_drain: bool,
    #[command(flatten)]
    machines: MachineArgs,
    #[command(flatten)]
    accept: AcceptArgs,
    #[command(flatten)]
    roll: Roll,
}

/// The document for programs.
#[derive(Serialize)]
struct RunView<'a> {
    #[serde(flatten)]
    task: &'a Task,
    /// What the commands have printed, if the run was watched.
    output: Vec<LogEntryView>,
}

/// Runs the command.
pub async fn run(mut args: RunArgs, app: &App) -> Outcome {
    args.roll.write.accepted = std::mem::take(&mut args.accept.accept);
    refuse_contradictions(&args)?;
    let job = job(&args, app)?;
    let kind = if args.now { v1::job::Kind::RunNow(job.clone()) } else { v1::job::Kind::Run(job.clone()) };
    let mut task = Task::plan(args.machines.request(kind), &args.roll, app).await?;
    let page = app.output.page();
    let machine_count = task.participants().count();
    if machine_count == 0 {
        let reasons = skipped_lines(page, &task.machines, "not run").join("\n  ");
        return Err(Failure::Failed(format!("none of the machines can run the command\n  {reasons}")));
    }
    if !args.now || args.roll.consent.is_read_first() {
        args.roll.consent.show(&plan_text(&task, &RunJobView { now: args.now, ..job.into() }, page), app)?;
    }
    let question = match task.request.parallel {
        parallel if !args.now => format!("Run it on {}?", pace_text(machine_count, parallel)),
        0 => format!("Run it on {} at once?", counted(machine_count, "machine")),
        parallel => format!("Run it on {}, up to {parallel} at a time?", counted(machine_count, "machine")),
    };
    let outcome = task.roll(&question, &args.roll, app).await;
    let output = match &task.rollout {
        Some(rollout) if app.output.format() != Format::Table && args.roll.is_watched() => {
            output_of(rollout, app).await
        }
        _ => Vec::new(),
    };
    task.conclude(&RunView { task: &task, output }, outcome, app)
}

fn refuse_contradictions(args: &RunArgs) -> Result<(), Failure> {
    let problem = if args.no_drain {
        "`rollcall run` has no such option; --now runs the command at once, without a turn or a drain"
    } else if args.now && args.restart {
        "--restart needs a turn, which --now does not take; leave one of them out"
    } else {
        return Ok(());
    };
    Err(Failure::Usage(problem.to_owned()))
}

fn job(args: &RunArgs, app: &App) -> Result<v1::RunJob, Failure> {
    let as_text = |argument: &OsString| {
        argument.to_str().map(str::to_owned).ok_or_else(|| {
            Failure::Usage(format!("the argument {argument:?} is not UTF-8; put such a command in a --script"))
        })
    };
    let program = args.command.first().filter(|_| args.script.is_none()).map(|it| it.to_string_lossy());
    if let Some(line) = program.filter(|it| it.split('/').next().is_some_and(|start| start.contains(' '))) {
        let advice = "give each word as an argument, or write `-- sh -c 'LINE'`";
        return Err(Failure::Usage(format!("no program is called {line:?}, and no shell reads the command; {advice}")));
    }
    let script_name = args.script.as_deref().and_then(|path| path.file_name()).unwrap_or_default();
    Ok(v1::RunJob {
        arguments: args.command.iter().map(as_text).collect::<Result<_, _>>()?,
        script: args.script.as_deref().map(script::read).transpose()?.unwrap_or_default(),
        script_name: script_name.to_string_lossy().into_owned(),
        group: args.group.as_ref().map(ToString::to_string).unwrap_or_default(),
        restart: args.restart,
        reload: args.reload,
        timeout_ms: app.config.job_timeout.map_or(0, |limit| limit.0),
    })
}

fn plan_text(task: &Task, job: &RunJobView, page: &Page) -> String {
    let verb = if job.reload { "reload" } else { "restart" };
    let restart = job.group.iter().filter(|_| job.restart || job.reload).map(|group| format!(", {verb} {group}"));
    let restart: String = restart.collect();
    let turn_of = |machine: &MachinePlanView| match machine.drained_groups.len() {
        _ if job.now => "run it now, without a turn, a drain or a verification".to_owned(),
        0 => "run it; there is no service to drain".to_owned(),
        _ => format!("run it{restart}"),
    };
    let mut lines = vec![format!("as root: {}", command_text(job))];
    lines
        .extend(machine_lines(page, task.participants().map(|machine| (machine.node_name.as_str(), turn_of(machine)))));
    let effects = task
        .participants()
        .flat_map(|machine| machine.service_effects.iter().map(|effect| (machine.node_name.as_str(), effect.clone())));
    lines.extend(machine_lines(page, effects));
    lines.extend(skipped_lines(page, &task.machines, "not run"));
    lines.extend(approval_line(page, &task.machines, "It"));
    lines.join("\n")
}

/// The run has happened, so output that can't be read is only a warning.
async fn output_of(rollout: &RolloutView, app: &App) -> Vec<LogEntryView> {
    let mut entries = Vec::new();
    for step in rollout.steps.iter().filter(|step| step.has_begun_job()) {
        match log_stream::read_all(log_stream::last_output_of(&rollout.rollout_id), &step.node_id, app).await {
            Ok(read) => {
                if read.len() >= log_stream::LAST_OUTPUT_LINES as usize {
                    app.output.note(&log_stream::more_output_text(&rollout.rollout_id, &step.node_name));
                }
                entries.extend(read);
            }
            Err(failure) => app.output.note(&format!("warning: {}: no output: {failure}", step.node_name)),
        }
    }
    entries
}
