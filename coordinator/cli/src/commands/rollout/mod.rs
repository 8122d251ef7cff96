//! `rollcall rollout`: the subcommands.

mod pass_alert;
pub mod start;
pub mod status;
pub mod verb;

use clap::Subcommand;
use rollcall_ident::GroupName;

use self::start::{ReloadableRestartArgs, RestartArgs, UndoArgs, restart, restart_or_reload, start, undo};
use self::status::{StatusArgs, WatchArgs};
use self::verb::{Verb, VerbArgs};
use crate::commands::group::settings;
use crate::display::view::History;
use crate::input::args::{AcceptArgs, DigestArgs, ListArgs, ReadArgs, WriteArgs};
use crate::input::failure::{Exit, Outcome};
use crate::input::when::When;
use crate::remote::app::App;
use crate::remote::release_arg::TargetArgs;
use crate::remote::rollouts::{fetch_all, fetch_plan};

/// The `rollout` subcommands.
#[derive(Debug, Subcommand)]
pub enum RolloutCommand {
    /// Preview a rollout; exit code 10 if it would change something
    #[command(after_help = "\
Example:
  rollcall rollout plan redis.default --to acme/redis/7.2.1/20261130101500

The estimate is the group's typical step time for each wave, plus the policy's delays. It leaves out
waits for people. If some steps take longer than others, the waves can differ. The results of
`preflight` appear only after a rollout to that release has started.")]
    #[command(alias = "diff")]
    Plan {
        #[command(flatten)]
        target: TargetArgs,
        #[command(flatten)]
        read: ReadArgs,
    },
    /// Start a rollout and print its id
    #[command(after_help = "\
Examples:
  rollcall rollout start redis.default --to acme/redis/7.2.1/20261130101500 --watch
  rollcall rollout start redis.default --to acme/redis/7.2.1/20261130101500 \\
    --expected-revision 1042 --reason 'CVE-2026-1234'

It prints only the rollout's id on stdout. The new rollout replaces an active one. The group records
--digest at the first step, and uses it for later catch-ups and rollbacks. Without --digest, it
takes the one that the group has recorded, that of a promotion, or that of the store.

It can downgrade, and it ignores the pack's rules for versions and `rollback = false`. It warns of
each.")]
    Start {
        #[command(flatten)]
        target: TargetArgs,
        #[command(flatten)]
        digest: DigestArgs,
        #[command(flatten)]
        watch: WatchArgs,
        #[command(flatten)]
        accept: AcceptArgs,
        #[command(flatten)]
        write: WriteArgs,
    },
    /// Restart every member with the release that it runs, and print the rollout's id
    #[command(after_help = "\
Example:
  rollcall rollout restart redis.default --reason 'new libssl'

The group's whole policy applies. It is refused while the group has an active rollout, and a later
update replaces it. The hook `install` does not run, and nothing is fetched. A failure puts no
release in quarantine.")]
    Restart(ReloadableRestartArgs),
    /// Reboot every member's machine, and print the rollout's id
    #[command(after_help = "\
Example:
  rollcall rollout reboot redis.default --reason 'new kernel'

Each turn drains every service on the machine, so it needs the role operator for all their groups. A
step succeeds only if the machine has a new boot id, and those services are healthy again.")]
    Reboot(RestartArgs),
    Status(StatusArgs),
    /// Show all rollouts, newest first
    #[command(after_help = "Example:\n  rollcall rollout list --limit 20")]
    List {
        #[command(flatten)]
        list: ListArgs,
    },
    /// Show a group's rollouts, newest first
    #[command(after_help = "Example:\n  rollcall rollout history redis.default")]
    History {
        /// The group
        #[arg(value_name = "GROUP", value_parser = crate::input::args::parse_group)]
        group: GroupName,
        #[command(flatten)]
        list: ListArgs,
    },
    /// Start a rollout back to an earlier release of a group, and print its id
    #[command(after_help = "\
Examples:
  rollcall rollout undo redis.default --reason 'slower than before'
  rollcall rollout undo redis.default --to-revision r42")]
    #[command(alias = "revert")]
    Undo(UndoArgs),
    /// Start no new steps; a step past its commit point finishes
    #[command(after_help = "\
Examples:
  rollcall rollout pause r42 --reason 'latency alarm'
  rollcall rollout pause redis.default --until 2h")]
    Pause {
        /// Resume at this time: 2026-12-01T02:00:00Z, or a duration from now like 2h [default: never]
        #[arg(long, value_name = "T")]
        until: Option<When>,
        #[command(flatten)]
        verb: VerbArgs,
    },
    /// Resume a paused rollout
    #[command(after_help = "Example:\n  rollcall rollout resume r42")]
    Resume {
        /// Pause again at this time: 2026-12-01T02:00:00Z, or a duration from now like 2h [default: never]
        #[arg(long, value_name = "T")]
        until: Option<When>,
        #[command(flatten)]
        accept: AcceptArgs,
        #[command(flatten)]
        verb: VerbArgs,
    },
    /// End a rollout here and leave the nodes as they are
    #[command(after_help = "\
Example:
  rollcall rollout stop r42 --reason 'wrong release'

Each node keeps the release that it has. A step that has stopped its service finishes, and so do an
installation and a command that have begun.")]
    Stop(VerbArgs),
    /// Roll the updated nodes back in reverse order, with the same safety checks
    #[command(
        alias = "cancel",
        after_help = "\
Example:
  rollcall rollout abort r42 --watch --reason 'loses writes'

If the update has replaced an unfinished one, the members return only to what they ran before this
update. For a patch, a run, a drain, a restart or a reboot, it acts as `rollout stop`."
    )]
    Abort {
        #[command(flatten)]
        verb: VerbArgs,
        #[command(flatten)]
        watch: WatchArgs,
    },
    /// Let the next batch begin
    #[command(after_help = "Examples:\n  rollcall rollout promote r42\n  rollcall rollout promote r42 --full")]
    Promote {
        /// Also promote all later batches
        #[arg(long)]
        full: bool,
        #[command(flatten)]
        verb: VerbArgs,
    },
    /// Start one step of a group in manual mode
    #[command(after_help = "Example:\n  rollcall rollout next r42")]
    Next(VerbArgs),
    /// Approve a rollout that somebody else started
    #[command(after_help = "Example:\n  rollcall rollout approve r42 --reason 'read the diff'")]
    Approve(VerbArgs),
    /// Deny approval, which ends the rollout before it begins
    #[command(after_help = "Example:\n  rollcall rollout deny r42 --reason 'not on a Friday'")]
    Deny(VerbArgs),
    /// Try failed steps again
    #[command(after_help = "\
Example:
  rollcall rollout retry r42 --node redis-3 --watch
  rollcall rollout retry r42 --skip-drain --reason 'its drain hook is broken'

--skip-drain bypasses `ready-to-update` and `drain` for every service that the step takes down on
that node, also in a later rollback. Budgets, windows, freezes and `preflight` still apply.")]
    Retry {
        /// Retry only this node, by name or id
        #[arg(long, value_name = "NODE")]
        node: Option<String>,
        /// Skip the service's ready-to-update and drain hooks
        #[arg(long)]
        skip_drain: bool,
        /// Kill the process that the step is waiting for; unsaved data is lost
        #[arg(long)]
        kill: bool,
        #[command(flatten)]
        accept: AcceptArgs,
        #[command(flatten)]
        verb: VerbArgs,
        #[command(flatten)]
        watch: WatchArgs,
    },
    /// Skip a node in this rollout
    #[command(after_help = "Example:\n  rollcall rollout skip r42 --node redis-3 --reason 'waits for a disk'")]
    Skip {
        /// The node's name or id
        #[arg(long, value_name = "NODE")]
        node: String,
        #[command(flatten)]
        verb: VerbArgs,
    },
    /// Let a rollout go on although an alert fires, for example because its release is the fix
    #[command(
        after_help = "Example:\n  rollcall rollout pass-alert r42 RedisErrorRate --reason 'this release fixes it'"
    )]
    PassAlert {
        #[command(flatten)]
        verb: VerbArgs,
        /// The alert's name, as `rollcall explain` shows it
        #[arg(value_name = "ALERT")]
        alert: String,
    },
}

/// Runs a subcommand.
pub async fn run(command: RolloutCommand, app: &App) -> Outcome {
    match command {
        RolloutCommand::Plan { target, read } => plan(&target, &read, app).await,
        RolloutCommand::Start { target, digest, watch, accept, write } => {
            start(&target, digest, &watch, write.accepting(accept), app).await
        }
        RolloutCommand::Restart(args) => restart_or_reload(args, app).await,
        RolloutCommand::Reboot(args) => restart(args, true, app).await,
        RolloutCommand::Status(args) => status::run(args, app).await,
        RolloutCommand::List { list } => {
            let rollouts = fetch_all(None, &list, app).await?;
            app.output.show(&rollouts)?;
            Ok(Exit::Done)
        }
        RolloutCommand::History { group, list } => {
            let rollouts = fetch_all(Some(&group), &list, app).await?;
            app.output.show(&History(rollouts))?;
            Ok(Exit::Done)
        }
        RolloutCommand::Undo(args) => undo(args, app).await,
        RolloutCommand::Pause { until, verb } => Verb::Pause { until }.run(verb, app).await,
        RolloutCommand::Resume { until, accept, verb } => Verb::Resume { until }.run(verb.accepting(accept), app).await,
        RolloutCommand::Stop(verb) => Verb::Stop.run(verb, app).await,
        RolloutCommand::Abort { verb, watch } => Verb::Abort.run_and_watch(verb, Some(&watch), app).await,
        RolloutCommand::Promote { full, verb } => Verb::Promote { full }.run(verb, app).await,
        RolloutCommand::Next(verb) => Verb::Next.run(verb, app).await,
        RolloutCommand::Approve(verb) => Verb::Approve.run(verb, app).await,
        RolloutCommand::Deny(verb) => Verb::Deny.run(verb, app).await,
        RolloutCommand::Retry { node, skip_drain, kill, accept, verb, watch } => {
            Verb::Retry { node, skip_drain, kill }.run_and_watch(verb.accepting(accept), Some(&watch), app).await
        }
        RolloutCommand::Skip { node, verb } => Verb::Skip { node }.run(verb, app).await,
        RolloutCommand::PassAlert { verb, alert } => pass_alert::run(verb, alert, app).await,
    }
}

async fn plan(target: &TargetArgs, read: &ReadArgs, app: &App) -> Outcome {
    let view = fetch_plan(&target.group, target.to.resolve(Some(&target.group), app).await?, None, read, app).await?;
    if !read.stale {
        settings::show_replaced(&target.group, &view.item.target, app).await?;
    }
    app.output.show(&view)?;
    Ok(if view.item.changes { Exit::Changes } else { Exit::Done })
}
