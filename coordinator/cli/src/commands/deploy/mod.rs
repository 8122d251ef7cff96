//! `rollcall deploy`: uploads a release of one's own, and rolls it out.

mod checks;
mod start;

use std::path::PathBuf;

use rollcall_ident::{GroupName, UnitName};
use rollcall_planning::Inspected;
use rollcall_proto::v1;
use rollcall_upgrades::NodeTexts;
use serde::Serialize;

use self::checks::{check_fit, check_members};
use self::start::{Planned, later_target, start_or_join};
use crate::display::view::{AssignmentView, GroupView};
use crate::flows::guided::{Roll, RollView, SelectorArgs, assign, await_members, declare_group, refuse_problems, say};
use crate::input::args::Format;
use crate::input::failure::{Failure, Outcome};
use crate::remote::app::App;
use crate::remote::groups;
use crate::remote::store::{LocalRelease, upload};

/// Check and upload a release of your own program, and roll it out
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  rollcall deploy app ./build --nodes 'app-*'    the first time, which creates the group
  rollcall deploy app ./build --yes              from CI

`rollcall package init` turns a folder into a release. The exit code is 0 if the rollout succeeds or
is not needed, and 1 if it pauses or fails. Ctrl-C ends only the watching.

It needs the roles operator and publisher, and admin for --nodes and --label. It refuses a release
that is in quarantine, and a build that lacks the program which its `run` hook starts. Two commands
for one build share a rollout. An older build is rolled out with a warning.

With --unit, the unit's ExecStart= or WorkingDirectory= must lead through the link svc/GROUP/release
in the agent's data folder, unless the release has an `install` or `init` hook. Keep the `run` hook:
without it, an agent does not check this.")]
pub struct DeployArgs {
    /// The group; app stands for app.default
    #[arg(value_name = "GROUP", value_parser = crate::input::args::parse_group)]
    group: GroupName,
    /// The release: a folder, a .tar.zst or a .tar.gz
    #[arg(value_name = "FOLDER|ARCHIVE", value_hint = clap::ValueHint::AnyPath)]
    release: PathBuf,
    #[command(flatten)]
    selector: SelectorArgs,
    /// The systemd unit that runs the program from /var/lib/rollcall-node/svc/GROUP/release [default: the agent runs the release's `run` hook]
    #[arg(long, value_name = "UNIT")]
    unit: Option<UnitName>,
    #[command(flatten)]
    roll: Roll,
}

#[derive(Debug, Serialize)]
struct DeployView {
    #[serde(flatten)]
    roll: RollView,
    /// Whether the group was created, or would be.
    created: bool,
    /// Whether the release was uploaded, or would be.
    uploaded: bool,
    /// The nodes that were assigned, or would be.
    new_nodes: Vec<String>,
}

/// A change of the group's members.
struct NewMembers {
    request: v1::AssignRequest,
    /// The selected nodes that are not members yet.
    names: Vec<String>,
    /// The answers of all selected nodes.
    answers: Vec<Inspected>,
}

/// Runs the command.
pub async fn run(args: DeployArgs, app: &App) -> Outcome {
    let release = LocalRelease::open(&args.release)?;
    let group = groups::find(args.group.as_str(), app).await?;
    let roll = args.roll.view(&args.group, group.as_ref().map_or(0, |group| group.revision));
    let mut view = DeployView { roll, created: group.is_none(), uploaded: false, new_nodes: Vec::new() };
    let outcome = deploy(&args, &release, group.map(|group| group.item), &mut view, app).await;
    if app.output.format() != Format::Table && (outcome.is_ok() || view.roll.rollout.is_some()) {
        app.output.show_change(&view, "")?;
    }
    outcome
}

async fn deploy(
    args: &DeployArgs,
    release: &LocalRelease,
    group: Option<GroupView>,
    view: &mut DeployView,
    app: &App,
) -> Outcome {
    let (name, roll, package) = (&args.group, &args.roll, release.ident().package());
    check_fit(args, release, group.as_ref())?;
    roll.check_rights(name, package, app).await?;
    let members = new_members(args, group.as_ref(), app).await?;
    check_members(args, release, group.as_ref(), members.as_ref(), app).await?;
    let offer = upload(app, release, true, &roll.write).await?;
    view.new_nodes = members.as_ref().map(|members| members.names.clone()).unwrap_or_default();
    (view.uploaded, view.roll.target) = (offer.is_new, Some(offer.ident.to_string()));
    let mut planned = match group {
        Some(_) => Some(Planned::fetch(args, release, &offer, app).await?),
        None => None,
    };
    if let Some(planned) = planned.take_if(|planned| members.is_none() && !planned.needs_start()) {
        let unwell: NodeTexts = group.iter().flat_map(GroupView::unwell_members).collect();
        unwell.lines().for_each(|line| app.output.note(&format!("warning: {line}")));
        return planned.follow(None, "already runs", args, &mut view.roll, app).await;
    }
    if members.is_some() && !args.selector.is_empty() {
        let verb = if group.is_none() { "create the group with" } else { "the rollout also covers the new members" };
        let nodes = if view.new_nodes.is_empty() { "that match later".to_owned() } else { view.new_nodes.join(", ") };
        roll.consent.show(&format!("{name}: {verb} {nodes}"), app)?;
    } else if let (Some(_), Some(unit)) = (&members, &args.unit) {
        roll.consent.show(&format!("{name}: change the members' unit to {unit}"), app)?;
    }
    if let Some(group) = &group
        && let Some(later) = later_target(group, &offer, app).await?
    {
        app.output.note(&format!("warning: this goes back to a build that was uploaded before {later}"));
    }
    view.roll.changed = true;
    let downgrades = planned.as_ref().is_some_and(|planned| planned.plan.item.downgrades());
    let as_what = if downgrades { " as a downgrade" } else { "" };
    if !roll.consent.ask(&format!("Deploy {} to {name}{as_what}?", offer.ident))? {
        view.roll.plan = planned.map(|planned| planned.plan.item);
        return say(&format!("dry run: {} would be deployed{as_what}", offer.ident), app);
    }
    if group.is_none() {
        declare_group(name, package, &toml::Table::new(), &roll.write, app).await?;
    }
    let stored = upload(app, release, false, &roll.write).await?;
    view.roll.target = Some(stored.ident.to_string());
    if let Some(NewMembers { request, names, .. }) = members {
        if AssignmentView::is_changed_by(group.as_ref().and_then(|group| group.assignment.as_ref()), &request) {
            assign(request, roll.write.for_follow_up(), app).await?;
        }
        await_members(name, &names, |_| true, app).await?;
        planned = None;
    }
    let (planned, started) = start_or_join(args, release, &stored, planned, app).await?;
    planned.follow(started, "runs", args, &mut view.roll, app).await
}

/// Returns `None` if the group has the selected members already. That case needs no admin.
async fn new_members(args: &DeployArgs, group: Option<&GroupView>, app: &App) -> Result<Option<NewMembers>, Failure> {
    let name: &GroupName = &args.group;
    let (current, has_members) =
        (group.and_then(|it| it.assignment.as_ref()), group.is_some_and(|it| !it.members.is_empty()));
    if args.selector.is_empty() && args.unit.is_none() && has_members {
        return Ok(None);
    }
    let request = v1::AssignRequest {
        unit: args.unit.as_ref().map(ToString::to_string),
        ..args.selector.added_to(name, current)?
    };
    if has_members && !AssignmentView::is_changed_by(current, &request) {
        return Ok(None);
    }
    let answers = args.selector.inspect(&request, checks::query(args, group), app).await?;
    let is_new = |node: &&Inspected| group.is_none_or(|group| group.members.iter().all(|it| it.node_id != node.id));
    let problems =
        answers.iter().filter(is_new).filter_map(|node| Some((node.name.as_str(), node.obstacle_to_assignment()?)));
    refuse_problems(&format!("can't assign these nodes to {name}; nothing was changed"), problems)?;
    let names = answers.iter().filter(is_new).map(|node| node.name.clone()).collect();
    Ok(Some(NewMembers { request, names, answers }))
}
