//! `rollcall schedule`: the times at which the cluster patches its machines by itself.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand};
use rollcall_ident::{Length, Risk, UserName};
use rollcall_proto::v1;

use crate::commands::notify::settings::read_if_named;
use crate::commands::task::{MachineArgs, RuleArgs, job_timeout_arg};
use crate::commands::window::WindowArgs;
use crate::display::output::View as _;
use crate::display::view::{At, Changed, ScheduleHistoryView, SchedulePreviewView, ScheduleView};
use crate::flows::guided::ConsentArgs;
use crate::input::args::{ReadArgs, WriteArgs};
use crate::input::failure::{Exit, Failure, Outcome};
use crate::input::maintenance::time_zone_warning;
use crate::remote::app::App;
use crate::remote::client::{SlowRead, schedules};

/// The further time for a preview, in which the peer asks the machines for their risks.
const RISKS_PATIENCE: Duration = Duration::from_secs(10);

/// The `schedule` subcommands.
#[derive(Debug, Subcommand)]
pub enum ScheduleCommand {
    /// Create or replace a schedule; it patches and upgrades with your rights
    #[command(after_help = "\
Examples:
  rollcall schedule set nightly --start 03:00 --length 3h --time-zone Europe/Berlin
  rollcall schedule set web --days sat --start 22:00 --length 4h --nodes 'web-*' --parallel 3
  rollcall schedule set monthly --days 2nd-tue --start 3am --length 3h --ping-url-file ping.txt

Setting a schedule again replaces all options except the ping. Work that has started goes on. A new
schedule waits for its next opening.

--exclusive adds the drop-in rollcall-exclusive.conf to the services of unattended-upgrades and
dnf-automatic. The block lasts through reboots, holds and freezes. It ends at once if the schedule
can no longer patch the machine, and within three days if the agent is stopped or cut off. The agent
cleans apt's cache in their place.

The leader retries a failed ping for an hour, and `doctor` then names the failure.")]
    Set(Box<SetArgs>),
    /// Show the schedules, or the recent nights of one
    #[command(after_help = "Example:\n  rollcall schedule list nightly")]
    List {
        /// Show this schedule in full
        name: Option<UserName>,
        #[command(flatten)]
        read: ReadArgs,
    },
    /// Begin a night now, with the length of the window
    #[command(after_help = "Example:\n  rollcall schedule start nightly")]
    Start(NameArgs),
    /// Remove a schedule; the work that it has started goes on
    #[command(after_help = "Example:\n  rollcall schedule remove nightly")]
    Remove(NameArgs),
}

#[derive(Debug, Args)]
pub struct NameArgs {
    /// The schedule
    name: UserName,
    #[command(flatten)]
    write: WriteArgs,
}

#[derive(Debug, Args)]
#[command(arg = job_timeout_arg("Time limit for the installation on one machine [default: 2h]"))]
pub struct SetArgs {
    /// The schedule
    name: UserName,
    #[command(flatten)]
    window: WindowArgs,
    #[command(flatten)]
    rules: RuleArgs,
    /// Do not remove old kernels
    #[arg(long)]
    keep_old_kernels: bool,
    /// The default, for a command line that was written for `rollcall patch`
    #[arg(long, hide = true, conflicts_with = "keep_old_kernels")]
    remove_old_kernels: bool,
    /// Restart and reboot in spite of this risk: no-autostart, broken-config, running-job, unguarded-cluster, running-guests, unguarded-database or blocked-boot
    #[arg(long, value_name = "KIND", value_delimiter = ',')]
    accept: Vec<Risk>,
    /// What follows if a package's script fails or a service breaks; rollback takes that machine back, and goes on with the others
    #[arg(long, value_name = "pause|rollback", default_value = "pause", hide_possible_values = true)]
    on_failure: OnFailure,
    /// How long a machine may have a security update pending, or be unknown, before that is a concern
    #[arg(long, value_name = "DURATION", default_value = "14d")]
    overdue_after: Length,
    /// Block unattended-upgrades and dnf-automatic while this schedule works; needs a run's rights
    #[arg(long)]
    exclusive: bool,
    /// Call the secret URL in this file (mode 0600) after each night that needs no help; needs an admin [default: keep it]
    #[arg(long, value_name = "FILE")]
    ping_url_file: Option<PathBuf>,
    /// Remove the ping
    #[arg(long, conflicts_with = "ping_url_file")]
    no_ping: bool,
    #[command(flatten)]
    machines: MachineArgs,
    #[command(flatten)]
    consent: ConsentArgs,
    #[command(flatten)]
    write: WriteArgs,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
enum OnFailure {
    Pause,
    Rollback,
}

impl NameArgs {
    fn to_request(&self) -> v1::ScheduleRequest {
        v1::ScheduleRequest { name: self.name.to_string(), options: Some(self.write.clone().into_wire()) }
    }
}

/// Runs a subcommand.
pub async fn run(command: ScheduleCommand, app: &App) -> Outcome {
    let done = match command {
        ScheduleCommand::Set(args) => set(*args, app).await,
        ScheduleCommand::List { name, read } => list(name, &read, app).await,
        ScheduleCommand::Start(args) => start(&args, app).await,
        ScheduleCommand::Remove(args) => remove(&args, app).await,
    };
    done.map(|()| Exit::Done)
}

async fn set(args: SetArgs, app: &App) -> Result<(), Failure> {
    let window = args.window.into_window()?;
    if let Some(warning) = window.time_zone.as_deref().and_then(time_zone_warning) {
        app.output.note(&warning);
    }
    if args.overdue_after.0.0 == 0 {
        return Err(Failure::Usage("--overdue-after 0s: expected a duration above zero, like 14d".to_owned()));
    }
    let (nodes, labels) = args.machines.selector.to_wire();
    let mut patch = args.rules.to_job(args.remove_old_kernels || !args.keep_old_kernels, app);
    patch.rules.get_or_insert_default().accept = args.accept.iter().map(ToString::to_string).collect();
    if args.on_failure == OnFailure::Rollback {
        "rollback".clone_into(&mut patch.rules.get_or_insert_default().on_failure);
    }
    let spec = Some(v1::ScheduleSpec {
        window: Some(window.into_wire()),
        nodes,
        labels,
        patch: Some(patch),
        parallel: args.machines.parallel.or(args.rules.ungrouped_parallel).unwrap_or(1),
        overdue_after_ms: args.overdue_after.0.0,
        exclusive: args.exclusive,
    });
    let name = args.name.to_string();
    let mut request = v1::SetScheduleRequest {
        name,
        spec,
        options: Some(args.write.for_follow_up().into_wire()),
        ping_url: read_if_named("ping URL", args.ping_url_file.as_deref())?,
        remove_ping: args.no_ping,
    };
    let client = app.with_more_time(RISKS_PATIENCE).client;
    let preview = client.call(SlowRead(request.clone()), async |channel, sent| {
        schedules(channel).preview(sent.map(|SlowRead(request)| request)).await
    });
    let preview = preview.await?;
    let mut view = SchedulePreviewView::from(preview);
    args.consent.show(&view.to_table(app.output.page()), app)?;
    if !args.consent.ask(&format!("Set the schedule {}?", args.name))? {
        return app.output.show_change(&view, "this was a dry run; nothing was changed");
    }
    request.options = Some(args.write.into_wire());
    let response = app.client.call(request, async |channel, it| schedules(channel).set(it).await).await?;
    view.revision = response.revision;
    view.dry_run = false;
    view.schedule = response.schedule.map_or(view.schedule, ScheduleView::from);
    app.output.show_change(&view, &format!("schedule {} set at revision {}", args.name, view.revision))
}

async fn list(name: Option<UserName>, read: &ReadArgs, app: &App) -> Result<(), Failure> {
    let list = crate::remote::schedules::fetch(name.as_ref(), read, app).await?;
    if name.is_some() { app.output.show(&ScheduleHistoryView(list)) } else { app.output.show(&list) }
}

async fn start(args: &NameArgs, app: &App) -> Result<(), Failure> {
    let response = app.client.call(args.to_request(), async |channel, it| schedules(channel).start(it).await).await?;
    let item = ScheduleView::from(response.schedule.ok_or_else(|| Failure::incomplete_answer("the schedule"))?);
    let doing = item.occurrences.first().map_or("has begun", |occurrence| &occurrence.summary);
    let line = format!("schedule {0} {doing}; see `rollcall schedule list {0}`", args.name);
    app.output.show_change(&At { revision: response.revision, item }, &line)
}

async fn remove(args: &NameArgs, app: &App) -> Result<(), Failure> {
    let response = app.client.call(args.to_request(), async |channel, it| schedules(channel).remove(it).await).await?;
    let line = format!(
        "schedule {} removed at revision {}; the work that it has started goes on",
        args.name, response.revision
    );
    app.output.show_change(&Changed { revision: response.revision }, &line)
}
