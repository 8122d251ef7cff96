//! `rollcall upgrade`: rolls groups to a newer version of their system packages.

mod hook_swap;
mod pack_change;
mod package_plans;
mod planner;
mod prepared;
mod series;
mod view;

use std::time::Duration;

use rollcall_ident::{GroupName, Millis};

use self::pack_change::PackChoice;
use self::prepared::Prepared;
use self::view::{Ending, NothingToTake, Summary, SummaryRow};
use crate::flows::guided::{Roll, SettingArgs};
use crate::flows::live::Patience;
use crate::input::args::{AcceptArgs, Format};
use crate::input::failure::{Exit, Failure, Outcome};
use crate::remote::app::App;

/// BOUND: how long the nodes may refuse one of several rollouts that go back together. They do so until they know of
/// the others, and try again at least once a minute.
const PREFETCH_PATIENCE: Duration = Duration::from_secs(75);

/// Roll an adopted service to the newest package version that all its members are offered
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  rollcall upgrade redis
  rollcall upgrade redis --to 7.0.15 --reason CVE-2026-1234
  rollcall upgrade web --from web.staging --min-age 24h
  rollcall upgrade --all --yes                   from a script

It refreshes the members' package lists, also in a dry run. The exit code is 0 if the rollout
succeeds or nothing is new, and 1 if it pauses or fails. Ctrl-C ends only the watching.

It obeys apt's pinning and phased updates, and dnf's excludes. It chooses the newest version for
each distribution and architecture. --to takes the beginning of a version, which may be an older
one.

It says that a group is up to date only if it has no doubt. It exits with 1 if a repository of the
group's packages can't be read, or if only some members are offered a newer version.

It goes ahead only with --to if the group has an active rollout to another release, if a member is
not connected, or if the newest version was stopped, was rolled back, or has failed in another group
of the same package.

A new --check, --drain or --undrain restarts nothing. Any other change of a setting starts a
rollout, which drains each member with the old settings.

--from needs the other group to be healthy now, and no member's latest try of those versions may
have failed. An outage of that group restarts --min-age. No member is downgraded.

--all takes the groups one after the other, followed groups first. It goes on after a failure, and
then exits with 1.

Groups that share a system package on one machine can only be downgraded together: name them all,
with --to.")]
pub struct UpgradeArgs {
    /// The group; redis stands for redis.default. Several go in turn, or together with --to
    #[arg(value_name = "GROUP", value_parser = crate::input::args::parse_group, required_unless_present = "all")]
    groups: Vec<GroupName>,
    /// Upgrade each adopted group in turn, followed groups first, and end with a summary
    #[arg(long, conflicts_with_all = ["groups", "to", "from"], conflicts_with_all = SettingArgs::IDS)]
    all: bool,
    /// The package version, or its beginning; it may be an older one
    #[arg(long, value_name = "VERSION")]
    to: Option<String>,
    /// Take the versions that have run in this group, and none of its settings [default: the policy's upgrade_from]
    #[arg(long, value_name = "GROUP", value_parser = crate::input::args::parse_group, conflicts_with = "to")]
    from: Option<GroupName>,
    /// With --from: how long the versions must have run there, like 24h [default: the policy's upgrade_min_age]
    #[arg(long, value_name = "DURATION", requires = "from")]
    min_age: Option<Millis>,
    /// Take the hooks from this pack: one that `rollcall pack` lists, auto for the detected one, or a folder like ./zookeeper
    #[arg(long, value_name = "PACK", value_parser = PackChoice::parse, conflicts_with = "all")]
    pack: Option<PackChoice>,
    #[command(flatten)]
    settings: SettingArgs,
    #[command(flatten)]
    accept: AcceptArgs,
    #[command(flatten)]
    roll: Roll,
}

/// Runs the command.
pub async fn run(mut args: UpgradeArgs, app: &App) -> Outcome {
    let named = std::mem::take(&mut args.groups);
    for name in named {
        if !args.groups.contains(&name) {
            args.groups.push(name);
        }
    }
    let is_single = args.groups.len() == 1;
    if !is_single && (args.roll.write.request_id.is_some() || args.roll.write.expected_revision.is_some()) {
        return Err(Failure::Usage("--request-id and --expected-revision need a single group".to_owned()));
    }
    if !is_single && args.to.is_none() {
        return series::upgrade_in_turn(&args, app).await;
    }
    let mut upgrades = Vec::new();
    for name in &args.groups {
        match Prepared::make(name, &args, app).await {
            Ok(upgrade) => upgrades.push(upgrade),
            Err(Failure::Postponed(why)) => {
                let row = SummaryRow::waiting(name, &why);
                return app.output.show_change(&NothingToTake::of(&row, &args), &row.detail).map(|()| Exit::Done);
            }
            Err(failure) => return Err(failure),
        }
    }
    let for_prefetch = if upgrades.len() > 1 { PREFETCH_PATIENCE } else { Duration::ZERO };
    let outcome = upgrade_together(&mut upgrades, &args, Patience { for_prefetch, ends_when_closed: false }, app).await;
    let has_rollout = upgrades.iter().any(|upgrade| upgrade.view.roll.rollout.is_some());
    if app.output.format() != Format::Table && (outcome.is_ok() || has_rollout) {
        if is_single {
            app.output.show_change(&upgrades[0].view, "")?;
        } else {
            app.output.show(&Summary { items: upgrades.into_iter().map(Prepared::into_row).collect() })?;
        }
    }
    outcome
}

/// Asks once, starts all rollouts, and then watches them.
async fn upgrade_together(upgrades: &mut [Prepared], args: &UpgradeArgs, patience: Patience, app: &App) -> Outcome {
    let questions: Vec<String> = upgrades.iter().filter_map(Prepared::question).collect();
    if !questions.is_empty() && args.roll.consent.ask(&questions.join(" "))? {
        for upgrade in upgrades.iter_mut() {
            upgrade.upload(&args.roll, app).await?;
        }
        let roll = args.roll.accepting(&args.accept);
        for upgrade in upgrades.iter_mut() {
            upgrade.start(&roll, app).await?;
        }
    }
    for upgrade in upgrades {
        match upgrade.finish(&args.roll, patience, app).await {
            Ok(Exit::Done) => {}
            Ok(exit) => return Ok(exit),
            Err(failure @ Failure::Postponed(_)) => return Err(failure),
            Err(failure) => {
                upgrade.ending = (Ending::Failed, failure.to_string());
                return Err(failure);
            }
        }
    }
    Ok(Exit::Done)
}
