//! `rollcall schedule`: the times at which the cluster patches its machines by itself.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand};
use rollcall_ident::{Feature, Length, Millis, Risk, ScheduleName};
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
use crate::remote::peers;

/// The further time for a preview, in which the peer asks the machines for their risks.
const RISKS_PATIENCE: Duration = Duration::from_secs(10);

const WEEKDAYS: [&str; 7] = ["mon", "tue", "wed", "thu", "fri", "sat", "sun"];

/// The `schedule` subcommands.
#[derive(Debug, Subcommand)]
pub enum ScheduleCommand {
    /// Create or replace a schedule; it patches and upgrades with your rights
    #[command(after_help = "\
Examples:
  rollcall schedule set nightly --start 03:00 --length 3h --time-zone Europe/Berlin
  rollcall schedule set web --days sat --start 22:00 --length 4h --nodes 'web-*' --parallel 3
  rollcall schedule set monthly --days 2nd-tue --start 3am --length 3h --ping-url-file ping.txt
  rollcall schedule set prod --start 03:00 --length 3h --follow staging --min-age 20h

A new schedule takes a bad update back. It is exclusive too, if it runs daily, excludes nothing, and
you have a run's rights. It waits for its next opening.

Setting a schedule again replaces all options, but keeps the ping, --follow, --on-failure and
--exclusive unless you name them. Work that has started goes on.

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
        name: Option<ScheduleName>,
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
    name: ScheduleName,
    #[command(flatten)]
    write: WriteArgs,
}

#[derive(Debug, Args)]
#[command(arg = job_timeout_arg("Time limit for the installation on one machine [default: 2h]"))]
pub struct SetArgs {
    /// The schedule
    name: ScheduleName,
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
    /// What follows if a package's script fails or a service breaks; rollback takes that machine back, and goes on with the others [default: rollback]
    #[arg(long, value_name = "pause|rollback", hide_possible_values = true)]
    on_failure: Option<OnFailure>,
    /// How long a machine may have a security update pending, or be unknown, before that is a concern
    #[arg(long, value_name = "DURATION", default_value = "14d")]
    overdue_after: Length,
    /// Install only the versions that this other schedule's machines run, and leave those machines out [default: keep it]
    #[arg(long, value_name = "SCHEDULE")]
    follow: Option<ScheduleName>,
    /// How long a version must have run well there [default: 20h]
    #[arg(long, value_name = "DURATION")]
    min_age: Option<Millis>,
    /// Follow no other schedule any more
    #[arg(long, conflicts_with_all = ["follow", "min_age"])]
    no_follow: bool,
    /// Block unattended-upgrades and dnf-automatic while this schedule works; needs a run's rights [default: see below]
    #[arg(long)]
    exclusive: bool,
    /// Leave unattended-upgrades and dnf-automatic alone
    #[arg(long, conflicts_with = "exclusive")]
    no_exclusive: bool,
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

/// What a night does about a bad update.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum OnFailure {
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
    let stored = stored_spec(&args.name, app).await?;
    let on_failure = match (args.on_failure, &stored) {
        (None, Some(stored)) => rules_of(stored).on_failure,
        (Some(OnFailure::Pause), _) => String::new(),
        // Below this level, the peers would also let an agent of 0.7 go back, which may downgrade a database.
        (None, None)
            if !Feature::OneWayBack.is_in(peers::fetch_status(&ReadArgs::default(), app).await?.feature_level) =>
        {
            app.output.note("a failed night pauses, because the cluster has not yet been upgraded to 0.8");
            String::new()
        }
        (Some(OnFailure::Rollback) | None, _) => "rollback".to_owned(),
    };
    patch.rules.get_or_insert_default().on_failure = on_failure;
    let followed = stored.as_ref().filter(|stored| !args.no_follow && !stored.follow.is_empty());
    let follow = args.follow.as_ref().map(ToString::to_string).or(followed.map(|stored| stored.follow.clone()));
    if follow.is_none() && args.min_age.is_some() {
        return Err(Failure::Usage("--min-age needs --follow, with the schedule whose machines go first".to_owned()));
    }
    let mut spec = v1::ScheduleSpec {
        follow: follow.clone().unwrap_or_default(),
        min_age_ms: args.min_age.map(|age| age.0).or(followed.and_then(|stored| stored.min_age_ms)),
        window: Some(window.into_wire()),
        nodes,
        labels,
        patch: Some(patch),
        parallel: args.machines.parallel.or(args.rules.ungrouped_parallel).unwrap_or(1),
        overdue_after_ms: args.overdue_after.0.0,
        exclusive: args.exclusive,
    };
    let is_implied = !args.exclusive && !args.no_exclusive;
    let mut why_not_exclusive = obstacle_to_exclusive(&spec).filter(|_| is_implied && stored.is_none());
    if is_implied {
        spec.exclusive = stored.map_or(why_not_exclusive.is_none(), |stored| stored.exclusive);
    }
    let may_drop_exclusive = is_implied && spec.exclusive;
    let name = args.name.to_string();
    let mut request = v1::SetScheduleRequest {
        name,
        spec: Some(spec),
        options: Some(args.write.for_follow_up().into_wire()),
        ping_url: read_if_named("ping URL", args.ping_url_file.as_deref())?,
        remove_ping: args.no_ping,
    };
    let preview = match preview(&request, app).await {
        // The second call is refused alike, unless only the rights for an exclusive schedule are missing.
        Err(Failure::Refused { .. }) if may_drop_exclusive => {
            request.spec.get_or_insert_default().exclusive = false;
            why_not_exclusive = Some("that needs a run's rights on all its machines");
            preview(&request, app).await?
        }
        answer => answer?,
    };
    let mut view = SchedulePreviewView::from(preview);
    if view.schedule.follow != follow {
        return Err(Failure::Usage("--follow needs peers of version 0.8; this one would ignore it".to_owned()));
    }
    view.effects.extend(why_not_exclusive.map(|why| {
        format!(
            "it does not block unattended-upgrades or dnf-automatic, because {why}; they may install what it takes back"
        )
    }));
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

async fn preview(request: &v1::SetScheduleRequest, app: &App) -> Result<v1::PreviewScheduleResponse, Failure> {
    let client = app.with_more_time(RISKS_PATIENCE).client;
    let preview = client.call(SlowRead(request.clone()), async |channel, sent| {
        schedules(channel).preview(sent.map(|SlowRead(request)| request)).await
    });
    preview.await
}

async fn stored_spec(name: &ScheduleName, app: &App) -> Result<Option<v1::ScheduleSpec>, Failure> {
    let request = v1::ListSchedulesRequest::default();
    let all = app.client.call(request, async |channel, it| schedules(channel).list(it).await).await?.schedules;
    Ok(all.into_iter().find(|schedule| schedule.name == name.as_str()).and_then(|schedule| schedule.spec))
}

fn rules_of(spec: &v1::ScheduleSpec) -> v1::PatchRules {
    spec.patch.clone().and_then(|patch| patch.rules).unwrap_or_default()
}

/// Why blocking the other updaters could leave a machine with fewer security updates than before.
fn obstacle_to_exclusive(spec: &v1::ScheduleSpec) -> Option<&'static str> {
    let days = spec.window.as_ref().map(|window| &window.days[..]).unwrap_or_default();
    let is_daily = days.is_empty() || WEEKDAYS.iter().all(|day| days.iter().any(|named| named == day));
    if !is_daily {
        return Some("it does not run daily, and has no --exclusive");
    }
    (!rules_of(spec).exclude.is_empty()).then_some("it excludes packages, and has no --exclusive")
}

async fn list(name: Option<ScheduleName>, read: &ReadArgs, app: &App) -> Result<(), Failure> {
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
