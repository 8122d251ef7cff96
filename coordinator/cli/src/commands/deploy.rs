//! `rollcall deploy`: uploads a release of one's own, and rolls it out.

use std::path::PathBuf;

use rollcall_ident::{GroupName, UnitName};
use rollcall_proto::v1;
use serde::Serialize;

use crate::app::App;
use crate::args::Format;
use crate::commands::group;
use crate::failure::{Failure, Outcome};
use crate::guided::{Roll, RollView, SelectorArgs, assign, await_members, declare_group, refuse_problems, say};
use crate::store::{LocalRelease, upload};
use crate::view::{AssignmentView, GroupView};

/// Check and upload a release of your own program, and roll it out
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  rollcall deploy app ./build --nodes 'app-*'    the first time, which creates the group
  rollcall deploy app ./build --yes              from CI

`rollcall package init` turns a folder into a release. The exit code is 0 if the rollout succeeds or is not needed, and 1
if it pauses or fails. Ctrl-C ends only the watching.")]
pub struct DeployArgs {
    /// The group; app stands for app.default
    #[arg(value_name = "GROUP", value_parser = crate::args::parse_group)]
    group: GroupName,
    /// The release: a folder, a .tar.zst or a .tar.gz
    #[arg(value_name = "FOLDER|ARCHIVE", value_hint = clap::ValueHint::AnyPath)]
    release: PathBuf,
    #[command(flatten)]
    selector: SelectorArgs,
    /// The systemd unit that runs the program [default: the agent runs the release's `run` hook]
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
}

/// Runs the command.
pub async fn run(args: DeployArgs, app: &App) -> Outcome {
    let release = LocalRelease::open(&args.release)?;
    let group = group::find(args.group.as_str(), app).await?;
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
    let offer = upload(app, release, true, &roll.write).await?;
    view.new_nodes = members.as_ref().map(|members| members.names.clone()).unwrap_or_default();
    (view.uploaded, view.roll.target) = (offer.is_new, Some(offer.ident.to_string()));
    let mut plan = if group.is_some() { Some(roll.plan(name, &offer.ident, None, app).await?) } else { None };
    if let Some(plan) =
        plan.take_if(|plan| members.is_none() && (!plan.item.changes || plan.item.active_rollout_id.is_some()))
    {
        let plan = view.roll.plan.insert(plan.item);
        let (active, except) = (plan.active_rollout_id.clone(), plan.except_out());
        return match active {
            Some(id) => roll.follow(&id, &mut view.roll, app).await,
            None => say(&format!("{name} already runs {}{except}", offer.ident), app),
        };
    }
    if members.is_some() {
        let verb = if group.is_none() { "create the group with" } else { "the rollout also covers the new members" };
        let nodes = if view.new_nodes.is_empty() { "that match later".to_owned() } else { view.new_nodes.join(", ") };
        roll.consent.show(&format!("{name}: {verb} {nodes}"), app)?;
    }
    view.roll.changed = true;
    let downgrades = plan.as_ref().is_some_and(|plan| plan.item.downgrades());
    let as_what = if downgrades { " as a downgrade" } else { "" };
    if !roll.consent.ask(&format!("Deploy {} to {name}{as_what}?", offer.ident))? {
        view.roll.plan = plan.map(|plan| plan.item);
        return say(&format!("dry run: {} would be deployed{as_what}", offer.ident), app);
    }
    if group.is_none() {
        declare_group(name, package, &toml::Table::new(), &roll.write, app).await?;
    }
    let stored = upload(app, release, false, &roll.write).await?;
    view.roll.target = Some(stored.ident.to_string());
    if let Some(NewMembers { request, names }) = members {
        if AssignmentView::is_changed_by(group.as_ref().and_then(|group| group.assignment.as_ref()), &request) {
            assign(request, roll.write.for_follow_up(), app).await?;
        }
        await_members(name, &names, |_| true, app).await?;
        plan = None;
    }
    let plan = match plan {
        Some(plan) => plan,
        None => roll.plan(name, &stored.ident, None, app).await?,
    };
    // A catch-up may have begun to bring the new members to the same release.
    let id = match plan.item.active_rollout_id.clone() {
        None if plan.item.changes => Some(roll.start(&plan, &stored.ident, &stored.digest, None, app).await?),
        active => active,
    };
    view.roll.plan = Some(plan.item);
    match id {
        Some(id) => roll.follow(&id, &mut view.roll, app).await,
        None => say(&format!("{name} runs {}", stored.ident), app),
    }
}

/// Refuses a release that the group's nodes could not run.
fn check_fit(args: &DeployArgs, release: &LocalRelease, group: Option<&GroupView>) -> Result<(), Failure> {
    let (name, package) = (&args.group, release.ident().package().to_string());
    if let Some(own) = group.and_then(|group| group.package.as_ref()).filter(|own| **own != package) {
        return Err(Failure::Usage(format!("{name} runs the package {own}, but this release is of {package}")));
    }
    if group.is_none_or(|group| group.members.is_empty() && group.assignment.is_none()) && args.selector.is_empty() {
        let cause =
            if group.is_none() { format!("there is no group {name}") } else { format!("{name} has no members") };
        return Err(Failure::Usage(format!("{cause}; name its members with --nodes or --label")));
    }
    let assignment = group.and_then(|group| group.assignment.as_ref());
    let is_supervised = args.unit.is_none() && assignment.map_or(!args.selector.is_empty(), |it| it.unit.is_none());
    if is_supervised && !release.has_run_hook() {
        return Err(Failure::Usage(format!(
            "{} has no hooks/run; add one, or name the systemd unit that runs the program with --unit",
            args.release.display()
        )));
    }
    Ok(())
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
    let mut nodes = args.selector.inspect(&request, v1::InventoryQuery::default(), app).await?;
    nodes.retain(|node| group.is_none_or(|group| group.members.iter().all(|member| member.node_id != node.id)));
    let problems = nodes.iter().filter_map(|node| Some((node.name.as_str(), node.obstacle_to_assignment()?)));
    refuse_problems(&format!("can't assign these nodes to {name}; nothing was changed"), problems)?;
    Ok(Some(NewMembers { request, names: nodes.into_iter().map(|node| node.name).collect() }))
}
