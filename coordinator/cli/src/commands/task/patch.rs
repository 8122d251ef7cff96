//! `rollcall patch`: installs the pending updates of whole machines.

use std::collections::BTreeSet;

use rollcall_ident::{CveId, Feature, Millis, RolloutId, escape_controls};
use rollcall_planning::patch::sets_to_wire;
use rollcall_proto::v1;
use rollcall_proto::v1::job::Kind;
use rollcall_upgrades::Refusal;

use super::{MachineArgs, RuleArgs, Task, job_timeout_arg};
use crate::commands::updates::parse_package;
use crate::display::output::{Page, wrap};
use crate::display::table::patch::{plan_blocks, unfixed_lines, withheld_lines};
use crate::display::table::task::{approval_line, machine_lines, pace_text, skipped_lines};
use crate::display::view::{MachinePlanView, PatchPlanView};
use crate::flows::guided::{Roll, say};
use crate::input::args::AcceptArgs;
use crate::input::failure::{Exit, Failure, Outcome};
use crate::input::when::When;
use crate::remote::app::App;
use crate::remote::peers::expect_feature;

/// Install the pending updates on machine after machine, and restart or reboot only what needs it
#[derive(Debug, clap::Args)]
#[command(arg = job_timeout_arg("Time limit for the installation on one machine [default: 2h]"))]
#[command(after_help = "\
Examples:
  rollcall patch --dry-run
  rollcall patch openssl 'linux-image-*'
  rollcall patch --security --nodes 'web-*' --parallel 3
  rollcall patch --keep-going --until 3h --yes
  rollcall patch --like r412 --min-age 24h --label env=prod

It refreshes the package lists, also in a dry run. It leaves adopted packages to `rollcall upgrade`.
`rollcall rollback ID` takes it back. The exit code is 0 if it succeeds or nothing is pending, and 1
if it pauses, or if a machine is not updated or is offline. Ctrl-C ends only the watching.

A PACKAGE must match something that is installed. The exit code is 1 if one of its updates is left
out, other than by --exclude or --security. The restarts and reboots that were due before still happen.

It puts off a restart or a reboot from which something would not come back, and leaves suspect
versions out. It then exits with 1, and names the value for --accept. --yes accepts nothing.

A machine is in one patch at a time, so a plain patch does not start beside a paused one. A patch
refuses to start if apt's sources point to another release of the distribution. A machine that is
out, not managed or skipped does not change the exit code.

After --until, no installation begins. Those that have begun finish with their restarts and reboots,
so leave time for one turn. Without --until, --keep-going ends when no machine has been at work for
the groups' longest progress_deadline.

--like installs only what the other patch has installed, also a phased update. It refuses a patch
whose machines are not healthy now, or have downgraded one of its packages. An outage of their
groups restarts --min-age.

--remove-old-kernels also keeps the kernel that the boot loader takes, and one that is held,
excluded or needed by another package.")]
pub struct PatchArgs {
    /// Only the packages that match, like 'libssl*', or whose source package does, like openssl; and what they need
    #[arg(value_name = "PACKAGE", value_delimiter = ',', value_parser = parse_package, conflicts_with = "like")]
    packages: Vec<glob::Pattern>,
    #[command(flatten)]
    rules: RuleArgs,
    /// Also remove the kernels that the distribution's own tools would, but never the running one or the one before it
    #[arg(long)]
    remove_old_kernels: bool,
    /// Go on with the other machines if one can't take its turn
    #[arg(long)]
    keep_going: bool,
    /// Begin no installation after a duration like 3h, or after a time like 2026-12-01T06:00:00Z
    #[arg(long, value_name = "T")]
    until: Option<When>,
    /// Install exactly the versions of this earlier patch
    #[arg(long, value_name = "ROLLOUT", conflicts_with = "security")]
    like: Option<RolloutId>,
    /// With --like: how long ago that patch must have succeeded, like 24h
    #[arg(long, value_name = "DURATION", requires = "like")]
    min_age: Option<Millis>,
    #[command(flatten)]
    machines: MachineArgs,
    #[command(flatten)]
    accept: AcceptArgs,
    #[command(flatten)]
    roll: Roll,
}

/// Runs the command.
pub async fn run(mut args: PatchArgs, app: &App) -> Outcome {
    args.roll.write.accepted = std::mem::take(&mut args.accept.accept);
    args.machines.parallel = args.machines.parallel.or(args.rules.ungrouped_parallel);
    if let Some(id) = args.packages.iter().find_map(|pattern| pattern.as_str().parse::<CveId>().ok()) {
        return Err(Failure::Usage(format!("{id} is no package; `rollcall updates {id}` names those that fix it")));
    }
    if !args.packages.is_empty() {
        expect_feature(Feature::UrgentFixes, "a patch of named packages", app).await?;
    }
    let mut task = plan(&args, app).await?;
    let page = app.output.page();
    let busy_count = task.survey.busy_count();
    args.roll.consent.show(&plan_text(&task, busy_count > 0, page), app)?;
    let outcome = if busy_count > 0 {
        let question = format!("Patch {}?", pace_text(busy_count, task.request.parallel));
        task.roll(&question, &args.roll, app).await
    } else {
        without_work(&task, app)
    };
    let outcome = if args.packages.is_empty() { outcome } else { outcome.map(|exit| note_unfixed(&task, exit, app)) };
    task.conclude(&task, outcome, app)
}

/// Whoever names a package wants its fix, so an update that stays pending is a failure.
fn note_unfixed(task: &Task, exit: Exit, app: &App) -> Exit {
    let lines = unfixed_lines(app.output.page(), plans_of(task));
    lines.iter().for_each(|line| app.output.note(line));
    if lines.is_empty() || exit != Exit::Done { exit } else { Exit::ProblemFound }
}

fn warn_of_unclassified(task: &Task, app: &App) {
    let left_out = plans_of(task).flat_map(|(_, plan)| &plan.left_out).filter(|package| package.is_unclassified());
    let names = Vec::from_iter(left_out.map(|package| package.name.as_str()).collect::<BTreeSet<_>>());
    if !names.is_empty() {
        app.output.note(&format!(
            "warning: --security leaves out {}, whose sources don't say which updates are for security; patch without \
             it to install them",
            crate::display::table::some_names(app.output.page(), &names)
        ));
    }
}

/// Plans the patch, and fixes its versions.
async fn plan(args: &PatchArgs, app: &App) -> Result<Task, Failure> {
    let mut request = v1::TaskRequest {
        like: args.like.map(|id| id.to_string()).unwrap_or_default(),
        min_age_ms: args.min_age.map_or(0, |age| age.0),
        ..args.machines.request(Kind::Patch(job(args, Vec::new(), app)))
    };
    if args.keep_going || args.until.is_some() {
        let terms = Some(v1::PatchTerms { keep_going: args.keep_going, until_ms: args.until.map(When::epoch_ms) });
        let patch = Some(job(args, Vec::new(), app));
        request.job = None;
        request.unattended_patch = Some(v1::UnattendedPatch { patch, terms, unplanned_node_ids: Vec::new() });
    }
    let mut task = plan_everywhere(request, args, app).await?;
    // A plan for fixed versions gives another reason for these.
    warn_of_unclassified(&task, app);
    if args.like.is_some() {
        task.survey.check_offered()?;
        return Ok(task);
    }
    let sets = task.survey.highest_versions();
    let patch = job(args, sets_to_wire(&sets), app);
    if let Some(unattended) = &mut task.request.unattended_patch {
        let unplanned = task.machines.iter().filter(|machine| machine.patch.is_none());
        unattended.unplanned_node_ids = unplanned.map(|machine| machine.node_id.clone()).collect();
        unattended.patch = Some(patch);
    } else {
        task.request.job = Some(v1::Job { kind: Some(Kind::Patch(patch)) });
    }
    if !sets.disputed().is_empty() {
        let disputed = crate::display::table::some_of(app.output.page(), &sets.disputed(), ", ");
        app.output.note(&format!(
            "warning: the machines are offered different versions of {disputed}; the patch takes the highest"
        ));
    }
    // The plan that is shown must be the one for the chosen versions.
    if task.survey.is_outdated_by(&sets) { plan_everywhere(task.request, args, app).await } else { Ok(task) }
}

async fn plan_everywhere(request: v1::TaskRequest, args: &PatchArgs, app: &App) -> Result<Task, Failure> {
    let task = Task::plan(request, &args.roll, app).await?;
    task.survey.check_planned()?;
    task.survey.check_matched(&patterns_of(args))?;
    Ok(task)
}

fn problem_of(machine: &MachinePlanView) -> Option<String> {
    machine.problem.clone().or_else(|| machine.patch.is_none().then(|| "it has sent no plan".to_owned()))
}

/// The machines without a plan for which a patch that keeps going waits, each with its reason.
fn postponed(task: &Task) -> impl Iterator<Item = (&MachinePlanView, String)> {
    task.machines.iter().filter(|_| task.survey.keeps_going).filter_map(|machine| match machine.skipped.as_deref() {
        None => Some((machine, problem_of(machine)?)),
        Some(skipped) => (skipped == "offline").then(|| (machine, "it is offline".to_owned())),
    })
}

fn job(args: &PatchArgs, sets: Vec<v1::VersionSet>, app: &App) -> v1::PatchJob {
    let mut job = args.rules.to_job(args.remove_old_kernels, app);
    job.rules.get_or_insert_default().packages = patterns_of(args);
    v1::PatchJob { sets, ..job }
}

fn patterns_of(args: &PatchArgs) -> Vec<String> {
    args.packages.iter().map(ToString::to_string).collect()
}

fn plans_of(task: &Task) -> impl Iterator<Item = (&str, &PatchPlanView)> {
    task.participants().filter_map(|machine| Some((machine.node_name.as_str(), machine.patch.as_ref()?)))
}

fn plan_text(task: &Task, has_work: bool, page: &Page) -> String {
    let plans = task.participants().filter_map(|machine| {
        Some((machine.node_name.as_str(), (machine.patch.as_ref()?, machine.service_effects.as_slice())))
    });
    let mut blocks = plan_blocks(page, plans);
    blocks.push(withheld_lines(page, plans_of(task)).join("\n"));
    let awaited: BTreeSet<&String> = postponed(task).map(|(machine, _)| &machine.node_id).collect();
    let skipped =
        task.machines.iter().filter(|machine| machine.skipped.is_some() && !awaited.contains(&machine.node_id));
    blocks.push(skipped_lines(page, &Vec::from_iter(skipped.cloned()), "not updated").join("\n"));
    let reasons = postponed(task)
        .map(|(machine, why)| (machine.node_name.as_str(), format!("not updated, unless this ends in time: {why}")));
    blocks.push(machine_lines(page, reasons).join("\n"));
    if has_work {
        let warning =
            "`rollcall rollback` can take this back, except kernels, libc and other parts of the base system."
                .to_owned();
        let subject = if task.survey.keeps_going { "The turn of a member" } else { "It" };
        let sentences: Vec<_> = approval_line(page, &task.machines, subject).into_iter().chain([warning]).collect();
        blocks.push(wrap(&sentences.join("\n"), page.width).join("\n"));
    }
    blocks.retain(|block| !block.is_empty());
    blocks.join("\n\n")
}

/// What the patch leaves to other commands, as the end of a line.
fn still_pending(task: &Task, page: &Page) -> String {
    let left_out = || plans_of(task).flat_map(|(_, plan)| &plan.left_out);
    let names_of = |is_wanted: fn(&str) -> bool| {
        let packages = left_out().filter(|package| is_wanted(&package.reason));
        let names = Vec::from_iter(packages.map(|package| package.name.as_str()).collect::<BTreeSet<_>>());
        (!names.is_empty()).then(|| crate::display::table::some_names(page, &names))
    };
    let groups =
        left_out().filter(|package| package.reason == "adopted").filter_map(|package| package.detail.as_deref());
    let groups = Vec::from_iter(groups.collect::<BTreeSet<_>>()).join(" ");
    let unbooted = plans_of(task).filter(|(_, plan)| plan.reboot_left_out.is_some());
    let unbooted: Vec<&str> = unbooted.map(|(node, _)| node).collect();
    let parts = [
        names_of(|reason| reason == "adopted").map(|names| format!("{names} (run `rollcall upgrade {groups}`)")),
        names_of(|reason| reason == "suspect")
            .map(|names| format!("{names} (suspect; see `rollcall quarantine list`)")),
        names_of(|reason| !matches!(reason, "adopted" | "suspect"))
            .map(|names| format!("{names} (see `rollcall updates`)")),
        (!unbooted.is_empty()).then(|| {
            format!(
                "a reboot of {} (run `rollcall patch --reboot always` with their --nodes)",
                crate::display::table::some_names(page, &unbooted)
            )
        }),
    ];
    let parts = Vec::from_iter(parts.into_iter().flatten()).join("; ");
    if parts.is_empty() { parts } else { format!("; still pending: {}", escape_controls(&parts)) }
}

/// A machine that could not be asked may have updates pending.
fn without_work(task: &Task, app: &App) -> Outcome {
    let missed = if let Err(Refusal::MachinesMissed(names)) = task.survey.check_work() { names } else { Vec::new() };
    if missed.is_empty() || task.dry_run {
        let asked_count = task.participants().count();
        let text = match (asked_count, task.machines.len() - asked_count) {
            _ if plans_of(task).any(|(_, plan)| !plan.put_off.is_empty()) => "all that is due is put off".to_owned(),
            // Without work, the only warnings are about updates that the machine's sources hide.
            (_, 0) if plans_of(task).any(|(_, plan)| !plan.warnings.is_empty()) => {
                "no update can be installed; see the warnings above".to_owned()
            }
            (_, 0) if plans_of(task).any(|(_, plan)| !plan.dead_sources.is_empty()) => {
                "no update can be installed; those of the sources above are unknown".to_owned()
            }
            (_, 0) => "nothing to patch".to_owned(),
            (0, _) => "no machine takes part, so their updates are unknown".to_owned(),
            (_, others) => format!(
                "nothing to patch on {}; unknown for {others} more",
                crate::display::table::counted(asked_count, "machine")
            ),
        };
        let exit = say(&format!("{text}{}", still_pending(task, app.output.page())), app)?;
        let is_withheld = !task.dry_run && !withheld_lines(app.output.page(), plans_of(task)).is_empty();
        return Ok(if is_withheld { Exit::ProblemFound } else { exit });
    }
    app.output.note(&format!(
        "failed: the patch has missed {}",
        crate::display::table::some_of(app.output.page(), &missed, ", ")
    ));
    Ok(Exit::ProblemFound)
}
