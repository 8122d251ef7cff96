//! What `deploy` checks before it uploads anything.

use rollcall_proto::v1;

use super::{DeployArgs, NewMembers};
use crate::commands::node::out;
use crate::display::view::GroupView;
use crate::flows::guided::{inspect, refuse_problems, warn_of};
use crate::input::args::ReadArgs;
use crate::input::failure::Failure;
use crate::remote::app::App;
use crate::remote::store::LocalRelease;

/// Refuses a release that the group's nodes could not run.
pub(super) fn check_fit(args: &DeployArgs, release: &LocalRelease, group: Option<&GroupView>) -> Result<(), Failure> {
    let (name, package) = (&args.group, release.ident().package().to_string());
    if let Some(own) = group.and_then(|group| group.package.as_ref()).filter(|own| **own != package) {
        return Err(Failure::Usage(format!("{name} runs the package {own}, but this release is of {package}")));
    }
    if group.is_none_or(|group| group.members.is_empty() && group.assignment.is_none()) && args.selector.is_empty() {
        let cause =
            if group.is_none() { format!("there is no group {name}") } else { format!("{name} has no members") };
        return Err(Failure::Usage(format!("{cause}; name its members with --nodes or --label")));
    }
    if let Some(problem) = release.draft.run_problem() {
        return Err(Failure::Usage(format!("{}: {problem}; has the build failed?", args.release.display())));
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

/// What to ask each node.
pub(super) fn query(args: &DeployArgs, group: Option<&GroupView>) -> v1::InventoryQuery {
    let assigned = || group?.assignment.as_ref()?.unit.clone();
    let unit = args.unit.as_ref().map(ToString::to_string).or_else(assigned).unwrap_or_default();
    v1::InventoryQuery { group: args.group.to_string(), deploy: Some(v1::DeployQuery { unit }), ..Default::default() }
}

/// Refuses a deploy that would only restart the old program on some node. It passes a node that is away or under repair,
/// whose agent checks the same before the stop.
pub(super) async fn check_members(
    args: &DeployArgs,
    release: &LocalRelease,
    group: Option<&GroupView>,
    new_members: Option<&NewMembers>,
    app: &App,
) -> Result<(), Failure> {
    let answers = match new_members {
        Some(members) => members.answers.clone(),
        None => inspect(v1::InspectRequest { query: Some(query(args, group)), ..Default::default() }, app).await?,
    };
    let needs_link = !release.draft.has_setup_hook();
    let has_unit = query(args, group).deploy.is_some_and(|query| !query.unit.is_empty());
    if needs_link && has_unit {
        let unchecked = answers.iter().filter(|node| node.problem().is_some() && !release.has_run_hook());
        warn_of(unchecked.map(|node| (node.name.as_str(), IS_UNCHECKED.to_owned())), app);
    }
    let checked = answers.iter().filter(|_| needs_link);
    let problems = checked.filter_map(|node| Some((node.name.as_str(), problem_of(node.inventory.deploy.as_ref()?)?)));
    let mut problems: Vec<_> = problems.collect();
    if !problems.is_empty() && group.is_some() {
        let out = out::fetch_members(&args.group, &ReadArgs::default(), app).await?;
        problems.retain(|(node, _)| !out.iter().any(|member| member.discounted && member.node_name == *node));
    }
    refuse_problems(
        &format!("{} would run nothing of this release; nothing was changed", args.group),
        problems.into_iter(),
    )
}

const IS_UNCHECKED: &str = "its unit can't be checked now, and may restart its old program; its agent checks that later \
                            only for a release with a hooks/run";

/// Why the node's unit would not run a release that has no hook to install it.
fn problem_of(check: &v1::DeployCheck) -> Option<String> {
    let v1::DeployCheck { release_path, unit, unit_problem, runs_release } = check;
    if !unit_problem.is_empty() {
        return Some(unit_problem.clone());
    }
    (!unit.is_empty() && !runs_release).then(|| {
        format!(
            "{unit} does not use {release_path}; name that folder in its ExecStart= or WorkingDirectory=, or add a \
             hooks/install that puts the files in place"
        )
    })
}
