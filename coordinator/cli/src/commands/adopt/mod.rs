//! `rollcall adopt`: makes running systemd units the members of a group. It restarts nothing.

mod approval;
mod catch_up;
mod finding;
mod settings;
mod view;

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use clap::ArgGroup;
use rollcall_ident::{GroupName, PackageName, ReleaseIdent};
use rollcall_proto::v1;

use self::catch_up::{CatchUps, version_of_target, versions_of};
use self::finding::{Finding, Search};
pub use self::settings::SettingArgs;
use self::view::{AdoptView, NodeView, policy_text};
use crate::app::App;
use crate::args::{Format, WriteArgs};
use crate::commands::group;
use crate::commands::pack::{Draft, Pack, Pins};
use crate::failure::{Exit, Failure, Outcome};
use crate::guided::{ConsentArgs, Inspected, SelectorArgs, assign, await_members, declare_group, refuse_problems, say};
use crate::store::upload;
use crate::view::{AssignmentView, GroupView, MemberView};

/// The pack for `--package`.
const GENERIC: &str = "generic";

/// Make a service that runs as a systemd unit into a group, without restarting it
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  rollcall adopt redis --nodes 'm[1-6]' --pack redis-cluster
  rollcall adopt web --nodes 'web-*' --package nginx --check http://localhost/ --validate 'nginx -t'
  rollcall adopt redis --approve                 as the second person, if the group requires approvals

Run it again to add nodes. The exit code is 1 if a member's health check fails.")]
#[command(group(ArgGroup::new("service").args(["pack", "package", "approve"]).required(true).multiple(true)))]
pub struct AdoptArgs {
    /// The group; redis stands for redis.default
    #[arg(value_name = "GROUP", value_parser = crate::args::parse_group)]
    group: GroupName,
    #[command(flatten)]
    selector: SelectorArgs,
    /// The pack with the service's checks; `rollcall pack` lists them
    #[arg(long, value_name = "PACK", value_parser = Pack::find)]
    pack: Option<Pack>,
    /// The apt or dnf package, then any that must be upgraded with it [default: the pack's]
    #[arg(long, value_name = "PACKAGE,…", value_delimiter = ',')]
    package: Vec<String>,
    /// The systemd unit, or a pattern for it [default: the one that the package has]
    #[arg(long, value_name = "UNIT")]
    unit: Option<String>,
    #[command(flatten)]
    settings: SettingArgs,
    /// Approve another person's adoption
    #[arg(long, conflicts_with_all = ["pack", "package", "unit", "nodes", "label", "check", "validate", "drain", "undrain", "set"])]
    approve: bool,
    #[command(flatten)]
    consent: ConsentArgs,
    #[command(flatten)]
    write: WriteArgs,
}

/// A release for each combination of installed versions, with the ident that it has or would get.
type Drafts = BTreeMap<Pins, (Draft, ReleaseIdent)>;

/// Runs the command.
pub async fn run(args: AdoptArgs, app: &App) -> Outcome {
    let pack = args.pack.unwrap_or_else(|| Pack::find(GENERIC).expect("this pack is built in"));
    let assignments = args.settings.assignments(pack)?;
    let group = group::find(args.group.as_str(), app).await?;
    let mut view = AdoptView {
        revision: group.as_ref().map_or(0, |group| group.revision),
        group: args.group.to_string(),
        dry_run: args.consent.dry_run,
        changed: false,
        created: group.is_none(),
        awaits_approval: false,
        nodes: Vec::new(),
    };
    let group = group.as_ref().map(|group| &group.item);
    let exit = if args.approve {
        approval::approve(&args, group, &mut view, app).await?
    } else {
        adopt(&args, (pack, &assignments), group, &mut view, app).await?
    };
    if app.output.format() != Format::Table {
        app.output.show_change(&view, "")?;
    }
    Ok(exit)
}

async fn adopt(
    args: &AdoptArgs,
    (pack, assignments): (Pack, &[String]),
    group: Option<&GroupView>,
    view: &mut AdoptView,
    app: &App,
) -> Outcome {
    let (name, current) = (&args.group, group.and_then(|group| group.assignment.as_ref()));
    let package = package_of(name, group)?;
    let mut request = args.selector.added_to(name, current)?;
    let found = find_services(args, pack, &request, group, app).await?;
    let mut drafts = Drafts::new();
    for pins in found.iter().filter_map(|(_, finding)| Some(&finding.as_ref()?.pins)) {
        if let Entry::Vacant(entry) = drafts.entry(pins.clone()) {
            let draft = Draft::new(pack, &package, pins, assignments)?;
            let ident = upload(app, &draft.release, true, &args.write).await?.ident;
            entry.insert((draft, ident));
        }
    }
    let mut catch_ups = CatchUps::none();
    (view.nodes, request.adopted) = describe(&found, &drafts, group, &catch_ups);
    request.unit = current.and_then(|current| current.unit.clone()).or_else(|| most_common_unit(&request.adopted));
    if request.unit.is_none() {
        return Err(Failure::Failed(format!("each of these nodes has its own [[service]] for {name}, which wins")));
    }
    let target = target_of(group);
    let mut target_version = None;
    if let Some(target) = target.as_ref().filter(|_| !request.adopted.is_empty()) {
        target_version = version_of_target(target, &found, app).await;
        request.versions = versions_of(&found, &drafts).into_iter().chain(target_version.clone()).collect();
        catch_ups = CatchUps::of(&request, app).await;
        (view.nodes, _) = describe(&found, &drafts, group, &catch_ups);
    }
    let proposed = group.and_then(|group| group.proposed_assignment.as_ref());
    let is_needed = AssignmentView::is_changed_by(current, &request);
    view.changed = is_needed && AssignmentView::is_changed_by(proposed, &request);
    view.awaits_approval = is_needed && !view.changed;
    if view.changed {
        // An operator's later changes of the policy stay.
        let policy = if current.is_none() { pack.adoption_rules().policy } else { toml::Table::new() };
        let findings = view.findings_table(app.output.page());
        args.consent.show(&format!("{findings}{}", policy_text(&policy, app.output.page())), app)?;
        let effect = catch_ups.effect(&view.nodes, target.as_ref());
        if !args.consent.ask(&format!("Adopt these as {name}? {effect}"))? {
            return say(&format!("dry run: these nodes would be adopted as {name}"), app);
        }
        if group.is_none() || !policy.is_empty() {
            declare_group(name, &package, &policy, &args.write, app).await?;
        }
        for (draft, ident) in
            drafts.values_mut().filter(|(_, it)| request.adopted.iter().any(|one| one.release == it.to_string()))
        {
            let uploaded = upload(app, &draft.release, false, &args.write).await?.ident;
            catch_ups.rename(&std::mem::replace(ident, uploaded), ident);
        }
        (view.nodes, request.adopted) = describe(&found, &drafts, group, &catch_ups);
        request.versions = versions_of(&found, &drafts).into_iter().chain(target_version).collect();
        let assigned = assign(request, args.write.clone(), app).await?;
        (view.revision, view.awaits_approval) = (assigned.revision, assigned.group.proposed_assignment.is_some());
    }
    if view.awaits_approval {
        return say(
            &format!(
                "{name} requires approvals: no hook runs until another person runs `rollcall adopt {name} --approve`"
            ),
            app,
        );
    }
    check_members(name, view, app).await
}

fn package_of(name: &GroupName, group: Option<&GroupView>) -> Result<PackageName, Failure> {
    let service = name.as_str().split('.').next().unwrap_or_default();
    let package = group.and_then(|group| group.package.clone()).unwrap_or_else(|| format!("local/{service}"));
    package.parse().map_err(Failure::failed)
}

/// The selected nodes, each with its service unless the node's own config declares that. Members that can't be asked are
/// left out.
async fn find_services(
    args: &AdoptArgs,
    pack: Pack,
    request: &v1::AssignRequest,
    group: Option<&GroupView>,
    app: &App,
) -> Result<Vec<(Inspected, Option<Finding>)>, Failure> {
    let rules = pack.adoption_rules();
    let mut named: Vec<String> = args.package.iter().flat_map(|it| it.split_whitespace()).map(str::to_owned).collect();
    if let Some(package) = rules.package_setting.as_ref().map(|key| args.settings.value_of(key)).transpose()?.flatten()
    {
        named.insert(0, package);
    }
    let extra_packages = named.split_off(named.len().min(1));
    let units = args.unit.as_ref().map_or(rules.units, |unit| vec![unit.trim().to_owned()]);
    let search = Search {
        group: request.group.clone(),
        packages: if named.is_empty() { rules.packages } else { named },
        extra_packages,
        units,
    };
    if search.packages.is_empty() {
        return Err(Failure::Usage("name the service's apt or dnf package with --package".to_owned()));
    }
    let packages = [search.packages.clone(), search.extra_packages.clone()].concat();
    let query = v1::InventoryQuery { packages, units: search.units.clone(), ..v1::InventoryQuery::default() };
    let (mut found, mut problems) = (Vec::new(), Vec::new());
    for node in args.selector.inspect(request, query, app).await? {
        match node.obstacle_to_assignment() {
            Some(problem) if member_of(group, &node).is_some() => {
                app.output.note(&format!("warning: {}: {problem}", node.name))
            }
            Some(problem) => problems.push((node.name, problem)),
            None if node.inventory.own_service => found.push((node, None)),
            None => match search.find(&node.inventory) {
                Ok(finding) => found.push((node, Some(finding))),
                Err(problem) => problems.push((node.name, problem)),
            },
        }
    }
    let heading = format!("can't adopt these nodes as {}; nothing was changed", request.group);
    refuse_problems(&heading, problems.iter().map(|(node, problem)| (node.as_str(), problem.clone())))?;
    Ok(found)
}

fn target_of(group: Option<&GroupView>) -> Option<ReleaseIdent> {
    group?.target.as_ref()?.parse().ok()
}

fn member_of<'a>(group: Option<&'a GroupView>, node: &Inspected) -> Option<&'a MemberView> {
    group?.members.iter().find(|member| member.node_id == node.id)
}

/// The rows of the result, and the nodes to adopt. After a group's first rollout, its members keep their releases.
fn describe(
    found: &[(Inspected, Option<Finding>)],
    drafts: &Drafts,
    group: Option<&GroupView>,
    catch_ups: &CatchUps,
) -> (Vec<NodeView>, Vec<v1::Adoption>) {
    let (mut rows, mut adopted) = (Vec::new(), Vec::new());
    let target = target_of(group);
    for (node, finding) in found {
        let mut row = NodeView { node_id: node.id.clone(), node_name: node.name.clone(), ..NodeView::default() };
        if let Some(Finding { pins, unit }) = finding {
            let release = &drafts[pins].1;
            let own = member_of(group, node).and_then(|member| member.release.as_ref()?.parse::<ReleaseIdent>().ok());
            let kept = own.filter(|own| target.is_some() && own.package() == release.package());
            row.note = match (&kept, &target) {
                (Some(kept), _) => {
                    (kept.bare() != *release).then(|| "keeps its release; `upgrade` changes settings".to_owned())
                }
                (None, Some(target)) if target != release => Some(catch_ups.note(release, target)),
                (None, _) => None,
            };
            row.is_new = kept.is_none();
            if row.is_new {
                adopted.push(v1::Adoption {
                    node_id: node.id.clone(),
                    unit: unit.clone(),
                    release: release.to_string(),
                });
            }
            (row.unit, row.release) = (Some(unit.clone()), Some(kept.as_ref().unwrap_or(release).to_string()));
            (row.package, row.version) = (Some(pins.package.clone()), Some(pins.version.clone()));
        } else {
            row.note = Some("its own [[service]] wins".to_owned());
        }
        rows.push(row);
    }
    (rows, adopted)
}

/// The unit for nodes that match later.
fn most_common_unit(adopted: &[v1::Adoption]) -> Option<String> {
    let mut counts = BTreeMap::<&String, usize>::new();
    adopted.iter().for_each(|adoption| *counts.entry(&adoption.unit).or_default() += 1);
    counts.into_iter().max_by_key(|(_, count)| *count).map(|(unit, _)| unit.clone())
}

/// Waits for each adopted node's first health check, and shows the result.
async fn check_members(name: &GroupName, view: &mut AdoptView, app: &App) -> Outcome {
    let releases: BTreeMap<_, _> =
        view.nodes.iter().filter_map(|it| Some((it.node_name.clone(), it.release.clone()?))).collect();
    let is_checked = |member: &MemberView| member.release.as_ref() == releases.get(&member.node_name) || !view.changed;
    let names: Vec<String> = releases.keys().cloned().collect();
    let group = await_members(name, &names, is_checked, app).await?;
    view.add_health(&group);
    let passes = |health: &str| {
        health == "healthy" || (health == "warning" && group.policy.on_warning.as_deref() == Some("pass"))
    };
    let failing = view.nodes.iter().filter(|node| !node.health.as_deref().is_some_and(passes)).count();
    let short = name.as_str().trim_end_matches(".default");
    let verdict = match (failing, view.changed) {
        (0, true) => format!("{name} is adopted; `rollcall upgrade {short}` upgrades it"),
        (0, false) => format!("{name} is adopted already; nothing changed"),
        _ => format!(
            "{name} is adopted, but {failing} of {} are not healthy; repair them, or adopt again with other options",
            view.nodes.len()
        ),
    };
    say(&format!("{}\n\n{verdict}", view.health_table(app.output.page())), app)?;
    Ok(if failing == 0 { Exit::Done } else { Exit::ProblemFound })
}
