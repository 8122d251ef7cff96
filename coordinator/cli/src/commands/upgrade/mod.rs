//! `rollcall upgrade`: rolls a group to a newer version of its system packages.

mod choice;
mod versions;

use rollcall_ident::{GroupName, ReleaseIdent};
use rollcall_proto::v1;
use serde::Serialize;

use self::versions::{MemberVersions, Versions};
use crate::app::App;
use crate::args::{Format, ListArgs, ReadArgs};
use crate::commands::adopt::SettingArgs;
use crate::commands::pack::{PackRelease, ident_version};
use crate::commands::{group, node_out, rollout};
use crate::failure::{Failure, Outcome};
use crate::guided::{Roll, RollView, say};
use crate::store::{list_stored, upload};
use crate::view::GroupView;

/// Roll an adopted service to the newest package version that all its members are offered
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  rollcall upgrade redis
  rollcall upgrade redis --to 7.0.15 --reason CVE-2026-1234
  rollcall upgrade web --yes                     from a timer

It refreshes the members' package lists, also in a dry run. The exit code is 0 if the rollout succeeds or nothing is new,
and 1 if it pauses or fails. Ctrl-C ends only the watching.")]
pub struct UpgradeArgs {
    /// The group; redis stands for redis.default
    #[arg(value_name = "GROUP", value_parser = crate::args::parse_group)]
    group: GroupName,
    /// The package version, or its beginning; it may be an older one
    #[arg(long, value_name = "VERSION")]
    to: Option<String>,
    #[command(flatten)]
    settings: SettingArgs,
    #[command(flatten)]
    roll: Roll,
}

#[derive(Debug, Serialize)]
struct UpgradeView {
    #[serde(flatten)]
    roll: RollView,
    /// The system package.
    package: String,
    /// The chosen version.
    version: String,
    nodes: Vec<MemberVersions>,
}

/// Runs the command.
pub async fn run(args: UpgradeArgs, app: &App) -> Outcome {
    let name = &args.group;
    let group = group::find(name.as_str(), app).await?.ok_or_else(|| {
        Failure::Failed(format!(
            "there is no group {name}; `rollcall group list` lists them, and `rollcall adopt` makes one"
        ))
    })?;
    let stored = stored_releases(&group.item, app).await?;
    let base = PackRelease::download(&base_release(&group.item, &stored)?, app).await?;
    args.roll.check_rights(name, base.ident.package(), app).await?;
    let assignments = args.settings.assignments(base.pack)?;
    let out = node_out::fetch_members(name, &ReadArgs::default(), app).await?;
    let versions =
        Versions::choose((&group.item, &out), &base, args.to.as_deref().map(str::trim), &stored, app).await?;
    args.roll.consent.show(&versions.to_table(app.output.page()), app)?;
    let (package, version) = (versions.pins.package.clone(), versions.pins.version.clone());
    let mut view =
        UpgradeView { roll: args.roll.view(name, group.revision), package, version, nodes: versions.members.clone() };
    let outcome = upgrade(&args, &group.item, (&base, &assignments), &versions, &mut view.roll, app).await;
    if app.output.format() != Format::Table && (outcome.is_ok() || view.roll.rollout.is_some()) {
        app.output.show_change(&view, "")?;
    }
    outcome
}

async fn upgrade(
    args: &UpgradeArgs,
    group: &GroupView,
    (base, assignments): (&PackRelease, &[String]),
    versions: &Versions,
    view: &mut RollView,
    app: &App,
) -> Outcome {
    let (name, roll, pins) = (&args.group, &args.roll, &versions.pins);
    let mut up_to_date = format!("{name} is up to date: {} {}", pins.package, pins.version);
    if !group.left_out_nodes.is_empty() {
        up_to_date += &format!(", except for {}, which an operator has skipped", group.left_out_nodes.join(", "));
    }
    // The release that the group has is kept, although a newer pack would give another.
    let is_base = assignments.is_empty()
        && base.setting("version") == Some(pins.version.as_str())
        && base.extra_pins() == pins.extra;
    let draft = if is_base { None } else { Some(base.renewed(pins, assignments)?) };
    let target = match &draft {
        Some(draft) => upload(app, &draft.release, true, &roll.write).await?.ident,
        None => base.ident.clone(),
    };
    view.target = Some(target.to_string());
    if is_base && group.active_rollout_id.is_none() && all_run_version(group, &target) {
        return say(&up_to_date, app);
    }
    if args.to.is_none() {
        refuse_unattended(name, group, (&target, &pins.version), !assignments.is_empty(), app).await?;
    }
    let upgrade = v1::PackageUpgrade { version: versions.package_version.clone(), named: args.to.is_some() };
    let plan = roll.plan(name, &target, Some(&upgrade), app).await?;
    let (verb, participle) = if plan.item.downgrades() { ("Downgrade", "downgraded") } else { ("Roll", "rolled") };
    let mut id = plan.item.active_rollout_id.clone();
    view.changed = plan.item.changes && id.is_none();
    if view.changed && roll.consent.ask(&format!("{verb} {name} to {} {}?", pins.package, pins.version))? {
        let (target, digest) = match &draft {
            Some(draft) => {
                upload(app, &draft.release, false, &roll.write).await.map(|stored| (stored.ident, stored.digest))?
            }
            None => (target, String::new()),
        };
        view.target = Some(target.to_string());
        id = Some(roll.start(&plan, &target, &digest, Some(&upgrade), app).await?);
    }
    up_to_date += &plan.item.except_out();
    up_to_date += &plan.item.except_kept();
    view.plan = Some(plan.item);
    match id {
        Some(id) => roll.follow(&id, view, app).await,
        None if view.changed => {
            say(&format!("dry run: {name} would be {participle} to {} {}", pins.package, pins.version), app)
        }
        None => say(&up_to_date, app),
    }
}

fn parse_release(text: Option<&String>) -> Option<ReleaseIdent> {
    text?.parse::<ReleaseIdent>().ok().map(|release| release.bare())
}

/// Whether each member runs the target's version without drift. Members that were adopted at different times can have
/// different releases of it.
fn all_run_version(group: &GroupView, target: &ReleaseIdent) -> bool {
    let is_meant = |release: ReleaseIdent| {
        if group.target.is_some() { release == *target } else { release.version() == target.version() }
    };
    let members = group.members.iter().filter(|member| !group.left_out_nodes.contains(&member.node_name));
    members.into_iter().all(|it| it.drift.is_none() && parse_release(it.release.as_ref()).is_some_and(&is_meant))
}

async fn stored_releases(group: &GroupView, app: &App) -> Result<Vec<ReleaseIdent>, Failure> {
    let package = group.package.as_ref().and_then(|package| package.parse().ok());
    let stored =
        list_stored(app, Some(&package.ok_or_else(|| Failure::incomplete_answer("the group's package"))?)).await?;
    Ok(stored.iter().filter_map(|release| release.ident.parse().ok()).collect())
}

/// The release whose settings the new one keeps: the group's target, or else the newest that a member runs.
fn base_release(group: &GroupView, stored: &[ReleaseIdent]) -> Result<ReleaseIdent, Failure> {
    let name = &group.name;
    if group.members.is_empty() {
        let advice = match group.proposed_assignment {
            Some(_) => format!("its adoption waits for `rollcall adopt {name} --approve`"),
            None => "`rollcall adopt` adds some".to_owned(),
        };
        return Err(Failure::Failed(format!("{name} has no members; {advice}")));
    }
    let running = group.members.iter().filter_map(|member| parse_release(member.release.as_ref()));
    let newest = running.filter(|release| stored.contains(release)).max_by(ReleaseIdent::cmp_by_version);
    parse_release(group.target.as_ref()).or(newest).filter(|release| stored.contains(release)).ok_or_else(|| {
        Failure::Failed(format!(
            "the peers do not store the release of {name}, so its settings are unknown\n  `upgrade` is for groups that \
             `rollcall adopt` has made; for others, use `rollcall package upload` or `rollcall rollout start`"
        ))
    })
}

/// Refuses what a timer must not decide: to replace a rollout, or to try a version again that somebody went back from.
async fn refuse_unattended(
    name: &GroupName,
    group: &GroupView,
    (target, version): (&ReleaseIdent, &str),
    changes_settings: bool,
    app: &App,
) -> Result<(), Failure> {
    let history = rollout::fetch_all(Some(name), &ListArgs::default(), app).await?.items;
    let goes_to_target = |text: &String| parse_release(Some(text)).as_ref() == Some(target);
    let anyway = format!("`rollcall upgrade {name} --to {version}`");
    if let Some(active) = history.iter().find(|rollout| !rollout.is_ended()) {
        if goes_to_target(&active.target) {
            return Ok(());
        }
        let (id, status) = (&active.rollout_id, active.shown_status().replace('_', " "));
        return Err(Failure::Failed(format!(
            "{name} has the rollout {id}, which is {status}\n  wait for its end, or replace it with {anyway}"
        )));
    }
    let current = parse_release(group.target.as_ref());
    let is_other_version = current.as_ref().is_none_or(|current| current.version() != ident_version(version));
    let has_version = |text: &String| parse_release(Some(text)).is_some_and(|it| it.version() == target.version());
    let earlier = history
        .iter()
        .find(|it| (goes_to_target(&it.target) && !changes_settings) || (is_other_version && has_version(&it.target)));
    match earlier {
        Some(earlier) if earlier.status != "succeeded" || current.as_ref() != Some(target) => {
            let fate = if earlier.status == "succeeded" {
                "was undone".to_owned()
            } else {
                format!("ended as {}", earlier.status.replace('_', " "))
            };
            Err(Failure::Failed(format!(
                "{version} is the newest version, but its rollout {} {fate}\n  wait for a newer one, try again with {anyway}, or name the installed version with --to",
                earlier.rollout_id
            )))
        }
        _ => Ok(()),
    }
}
