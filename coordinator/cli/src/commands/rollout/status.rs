//! `rollcall rollout status`: show rollouts, once or live.

use clap::Args;

use crate::commands::status;
use crate::display::output::{Page, View};
use crate::display::view::{At, List, RolloutView};
use crate::flows::live;
use crate::input::args::{ListArgs, ReadArgs, RolloutSubject};
use crate::input::failure::{Exit, Failure, Outcome};
use crate::remote::app::App;
use crate::remote::groups;
use crate::remote::rollouts::fetch;

/// Show a rollout node by node; by default, each group's active or latest rollout, and the active tasks
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  rollcall rollout status
  rollcall rollout status redis.default --watch
  rollcall rollout status r42 --watch --fail-on-pause --timeout 30m && echo rolled out

--watch exits with 0 only if the rollout succeeds. It keeps waiting while the rollout is paused or
blocked, unless you pass --fail-on-pause. Waiting for an approval, a promotion or a window is no
pause, so a pipeline should also pass --timeout.")]
pub struct StatusArgs {
    /// A rollout, or a group for its active or latest rollout
    #[arg(value_name = "ID|GROUP")]
    pub subject: Option<RolloutSubject>,
    #[command(flatten)]
    pub watch: WatchArgs,
    #[command(flatten)]
    pub read: ReadArgs,
}

/// The options that follow a rollout.
#[derive(Debug, Args)]
pub struct WatchArgs {
    /// Watch until it ends; exit code 0 only on success, 4 after --timeout
    #[arg(long, short)]
    pub watch: bool,

    /// With --watch: exit with 1 and print the cause when the rollout pauses or is blocked
    #[arg(long, requires = "watch")]
    pub fail_on_pause: bool,
}

/// Runs the command.
pub async fn run(args: StatusArgs, app: &App) -> Outcome {
    match (args.subject, args.watch.watch) {
        (Some(subject), true) => live::watch(&subject, args.watch.fail_on_pause, app).await,
        (Some(subject), false) => {
            let view = fetch(&subject, &args.read, app).await?;
            app.output.show(&view)?;
            Ok(Exit::Done)
        }
        (None, false) => {
            let overview = fetch_overview(args.read, app).await?;
            app.output.show(&overview)?;
            Ok(Exit::Done)
        }
        (None, true) => {
            let overview = fetch_overview(args.read, app).await?;
            live::watch(&only_active(&overview.0)?, args.watch.fail_on_pause, app).await
        }
    }
}

/// Each group's active or else latest rollout, and the active tasks, in full.
#[derive(Debug, serde::Serialize)]
#[serde(transparent)]
struct Overview(List<RolloutView>);

impl View for Overview {
    fn to_table(&self, page: &Page) -> String {
        if self.0.items.is_empty() {
            return crate::display::table::NO_ROLLOUTS.to_owned();
        }
        let each = self.0.items.iter().map(|item| At { revision: self.0.revision, item: item.clone() }.to_table(page));
        each.collect::<Vec<_>>().join("\n\n\n")
    }
}

async fn fetch_overview(read: ReadArgs, app: &App) -> Result<Overview, Failure> {
    let groups = groups::fetch_all(&ListArgs { read: read.clone(), limit: None }, app).await?;
    let mut list = List { revision: groups.revision, items: Vec::new() };
    for group in groups.items {
        let name = group.name.parse().map_err(|_| Failure::incomplete_answer("a group's name"))?;
        match fetch(&RolloutSubject::Group(name), &read, app).await {
            Ok(view) => {
                list.revision = list.revision.max(view.revision);
                list.items.push(view.item);
            }
            // The group has never had a rollout.
            Err(Failure::Refused { .. }) if group.active_rollout_id.is_none() => {}
            Err(failure) => return Err(failure),
        }
    }
    for id in status::active_task_ids(app).await? {
        let task: RolloutSubject = id.parse().map_err(|_| Failure::incomplete_answer("the rollout's id"))?;
        list.items.push(fetch(&task, &read, app).await?.item);
    }
    Ok(Overview(list))
}

fn only_active(overview: &List<RolloutView>) -> Result<RolloutSubject, Failure> {
    let active: Vec<_> = overview.items.iter().filter(|rollout| !rollout.is_ended()).collect();
    match active[..] {
        [rollout] => rollout.rollout_id.parse().map_err(|_| Failure::incomplete_answer("the rollout's id")),
        [] => {
            Err(Failure::Usage("--watch: no rollout is active; name one, as `rollcall rollout list` shows them".into()))
        }
        _ => {
            let ids: Vec<_> = active.iter().map(|rollout| rollout.rollout_id.as_str()).collect();
            Err(Failure::Usage(format!("--watch: several rollouts are active; name one of {}", ids.join(", "))))
        }
    }
}
