//! `rollcall adopt`: makes running systemd units the members of a group. It restarts nothing.

mod approval;
mod catch_up;
mod detection;
mod releases;
mod search;
mod view;

use std::collections::BTreeMap;

use rollcall_ident::{Feature, GroupName, PackageName, ReleaseIdent, UnitName, is_database};
use rollcall_planning::PackRelease;
use rollcall_proto::v1;
use rollcall_release::recipes::{GENERIC, Pack, Recipe};
use rollcall_upgrades::SettingChange;
use rollcall_upgrades::adopt::{Effect, Placement, Proposed};

use self::catch_up::CatchUps;
use self::releases::{Releases, earlier_release};
use self::search::{Found, adoptees, find_services};
pub(super) use self::view::policy_text;
use self::view::{AdoptView, NodeView};
use crate::commands::pack::parse_pack;
use crate::commands::schedule::OnFailure;
use crate::display::view::{AssignmentView, GroupView, MemberView};
use crate::flows::guided::{
    ConsentArgs, SelectorArgs, SettingArgs, assign, await_first_checks, await_members, changes_text, declare_group, say,
};
use crate::input::args::{Format, ReadArgs, WriteArgs};
use crate::input::failure::{Exit, Failure, Outcome};
use crate::remote::app::App;
use crate::remote::{groups, peers};

/// The setting with the user of a pack's hooks.
pub(super) const USER_SETTING: &str = "user";

const NEEDED_UNITS: &str = "needed_units";
pub(super) const SCHEDULED_ROLLBACKS: &str = "scheduled_rollbacks";

/// Make a service that runs as a systemd unit into a group, without restarting it
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  rollcall adopt redis --nodes 'm[1-6]'
  rollcall adopt cache --nodes 'cache-*' --package memcached --check 11211
  rollcall adopt vault --nodes 'vault-*' --unit vault.service    a unit that no package ships
  rollcall adopt redis --approve                 as the second person, if the group requires approvals

Run it again to add nodes; omitted options keep their values. The exit code is 1 if a member's
health check fails.

It needs the role admin. It changes nothing if a selected node is not connected, is not managed, or
lacks the package. It makes one release for each version that it finds installed.

Before the group's first rollout, an option changes the setting for all members, and an empty value
removes it. Afterwards, only `rollcall upgrade` changes settings.

A node that matches --nodes or --label only later can't go back to its installed version until you
repeat this command.

With --unit and no package, the group only guards the unit, and has nothing to upgrade. It can't
also have members with a package.

The hooks of a database pack run as the unit's user. `--set user=NAME` chooses another one.")]
pub struct AdoptArgs {
    /// The group; redis stands for redis.default
    #[arg(value_name = "GROUP", value_parser = crate::input::args::parse_group)]
    group: GroupName,
    #[command(flatten)]
    selector: SelectorArgs,
    /// The pack with the service's checks; one that `rollcall pack` lists, or a folder like ./zookeeper [default: detected]
    #[arg(long, value_name = "PACK", value_parser = parse_pack)]
    pack: Option<Pack>,
    /// The systemd unit on the named nodes, or a pattern for it [default: the one that the package has]
    #[arg(long, value_name = "UNIT")]
    unit: Option<String>,
    /// Add other units of the machine that the service needs to the policy key needed_units
    #[arg(long, value_name = "UNIT,…", value_delimiter = ',')]
    needs: Vec<UnitName>,
    /// What a night does if its upgrade of this group fails; sets the policy key scheduled_rollbacks [default: rollback, but pause for a database]
    #[arg(long, value_name = "pause|rollback", hide_possible_values = true)]
    on_failure: Option<OnFailure>,
    #[command(flatten)]
    settings: SettingArgs,
    /// Approve another person's adoption
    #[arg(long, conflicts_with_all = ["pack", "unit", "needs", "on_failure", "nodes", "label"], conflicts_with_all = SettingArgs::IDS)]
    approve: bool,
    #[command(flatten)]
    consent: ConsentArgs,
    #[command(flatten)]
    write: WriteArgs,
    /// The consent holds only if nothing is restarted.
    #[arg(skip)]
    must_not_restart: bool,
}

/// Runs the command.
pub async fn run(args: AdoptArgs, app: &App) -> Outcome {
    let (exit, view) = carry_out(&args, app).await?;
    if app.output.format() != Format::Table {
        app.output.show_change(&view, "")?;
    }
    Ok(exit)
}

/// Runs the command with these arguments, for a person who has agreed to it and expects no restart.
pub async fn run_without_restart(arguments: &[String], app: &App) -> Outcome {
    let words = ["adopt", "--yes"].into_iter().chain(arguments.iter().map(String::as_str));
    let matches = <AdoptArgs as clap::Args>::augment_args(clap::Command::new("adopt")).try_get_matches_from(words);
    let args =
        matches.and_then(|it| <AdoptArgs as clap::FromArgMatches>::from_arg_matches(&it)).map_err(Failure::failed)?;
    Ok(carry_out(&AdoptArgs { must_not_restart: true, ..args }, app).await?.0)
}

async fn carry_out(args: &AdoptArgs, app: &App) -> Result<(Exit, AdoptView), Failure> {
    let group = groups::find(args.group.as_str(), app).await?;
    let mut view = AdoptView {
        revision: group.as_ref().map_or(0, |group| group.revision),
        group: args.group.to_string(),
        dry_run: args.consent.dry_run,
        changed: false,
        created: group.is_none(),
        awaits_approval: false,
        nodes: Vec::new(),
        setting_changes: Vec::new(),
    };
    let group = group.as_ref().map(|group| &group.item);
    let exit = if args.approve {
        approval::approve(args, group, &mut view, app).await?
    } else {
        adopt(args, group, &mut view, app).await?
    };
    Ok((exit, view))
}

async fn adopt(args: &AdoptArgs, group: Option<&GroupView>, view: &mut AdoptView, app: &App) -> Outcome {
    let name = &args.group;
    let current = group.and_then(|group| group.assignment.as_ref());
    let package = package_of(name, group)?;
    let earlier = earlier_release(group, app).await?;
    let mut request = args.selector.added_to(name, current)?;
    let is_first = earlier.is_none() && args.pack.is_none();
    let is_unnamed = is_first && args.settings.packages(&Pack::generic(), &[])?.is_empty();
    let pack = if is_unnamed { Some(detection::choose_pack(args, &request, app).await?) } else { args.pack.clone() };
    let mut recipe = recipe_for(args, pack.as_ref(), earlier.as_ref())?;
    let found = find_services(args, (&recipe, earlier.as_ref()), &request, group, app).await?;
    if is_first && recipe.pack().name == GENERIC {
        detection::warn_of_better_pack(args, &request, &found, app).await;
    }
    choose_user(args, earlier.as_ref(), &found, &mut recipe)?;
    let target: Option<ReleaseIdent> = group.and_then(|group| group.target.as_ref()?.parse().ok());
    let target_release = earlier.as_ref().filter(|_| target.is_some());
    let mut releases = Releases::make(&found, (&recipe, &package), target_release, &args.write, app).await?;
    let mut catch_ups = CatchUps::default();
    (view.nodes, request.adopted) = describe(&found, &releases, target.as_ref(), &catch_ups);
    request.unit = current.and_then(|current| current.unit.clone()).or_else(|| most_common_unit(&request.adopted));
    if request.unit.is_none() {
        return Err(Failure::Failed(format!("each of these nodes has its own [[service]] for {name}, which wins")));
    }
    if let Some(group) = group.filter(|_| target.is_some() && !request.adopted.is_empty()) {
        request.versions = releases.versions(&found, target_release);
        catch_ups = CatchUps::fetch(&request, group, app).await?;
        (view.nodes, _) = describe(&found, &releases, target.as_ref(), &catch_ups);
    }
    let changes = earlier.as_ref().map(|earlier| releases.changes_of(earlier)).unwrap_or_default();
    show_changes(args, changes, target.is_some(), view, app)?;
    let proposed = group.and_then(|group| group.proposed_assignment.as_ref());
    let is_needed = AssignmentView::is_changed_by(current, &request);
    view.changed = is_needed && AssignmentView::is_changed_by(proposed, &request);
    view.awaits_approval = is_needed && !view.changed;
    let mut policy = policy_changes(args, group, recipe.pack(), earlier.as_ref().filter(|_| target.is_none()));
    if let Some(goes_back) = change_of_rollbacks(args, group, recipe.pack(), view, app).await? {
        policy.insert(SCHEDULED_ROLLBACKS.to_owned(), goes_back.into());
    }
    if view.changed {
        if !confirm(args, &policy, view, app)? {
            return Ok(Exit::Done);
        }
        if group.is_none() || !policy.is_empty() {
            declare_group(name, &package, &policy, &args.write, app).await?;
        }
        releases.upload(&request.adopted, &mut catch_ups, &args.write, app).await?;
        (view.nodes, request.adopted) = describe(&found, &releases, target.as_ref(), &catch_ups);
        request.versions = releases.versions(&found, target_release);
        let assigned = assign(request, args.write.clone(), app).await?;
        view.revision = assigned.revision;
        view.awaits_approval = assigned.group.proposed_assignment.is_some();
    } else if !is_needed && !policy.is_empty() {
        view.changed = true;
        if !confirm(args, &policy, view, app)? {
            return Ok(Exit::Done);
        }
        declare_group(name, &package, &policy, &args.write, app).await?;
    }
    if view.awaits_approval {
        let approval = format!("another person runs `rollcall adopt {name} --approve`");
        return say(&format!("{name} requires approvals: no hook runs until {approval}"), app);
    }
    check_members(name, view, app).await
}

/// The pack's policy for a first adoption or if the `replaced` release has another pack, and further needed units.
/// An operator's later changes stay.
fn policy_changes(
    args: &AdoptArgs,
    group: Option<&GroupView>,
    pack: &Pack,
    replaced: Option<&PackRelease>,
) -> toml::Table {
    let is_first = group.is_none_or(|group| group.assignment.is_none());
    let is_other_pack = replaced.is_some_and(|release| release.recipe.pack().name != pack.name);
    let mut policy = if is_first || is_other_pack { pack.adoption_rules().policy } else { toml::Table::new() };
    let of_pack: Option<Vec<String>> = policy.get(NEEDED_UNITS).and_then(|units| units.clone().try_into().ok());
    let mut needed = of_pack.or_else(|| group?.policy.needed_units.clone()).unwrap_or_default();
    for unit in &args.needs {
        if !needed.iter().any(|known| known.parse().as_ref() == Ok(unit)) {
            needed.push(unit.to_string());
            policy.insert(NEEDED_UNITS.to_owned(), needed.clone().into());
        }
    }
    policy
}

/// The new value of `scheduled_rollbacks`. A first adoption turns it on, except for a database. A database's pack turns it off.
async fn change_of_rollbacks(
    args: &AdoptArgs,
    group: Option<&GroupView>,
    pack: &Pack,
    view: &AdoptView,
    app: &App,
) -> Result<Option<bool>, Failure> {
    let names = || view.nodes.iter().flat_map(|node| node.unit.iter().chain(&node.package));
    let holds_data = pack.adoption_rules().holds_data || names().any(|name| is_database(name));
    let is_first = group.is_none_or(|group| group.assignment.is_none());
    let has_package = view.nodes.iter().any(|node| node.package.is_some());
    let wanted = match args.on_failure {
        Some(named) => named == OnFailure::Rollback,
        None if holds_data && args.pack.is_some() && !is_first => false,
        None if is_first && has_package && !holds_data => {
            let level = peers::fetch_status(&ReadArgs::default(), app).await?.feature_level;
            if !Feature::OneWayBack.is_in(level) {
                return Ok(None);
            }
            true
        }
        None => return Ok(None),
    };
    Ok((wanted != group.and_then(|group| group.policy.scheduled_rollbacks).unwrap_or_default()).then_some(wanted))
}

/// The group's pack and settings, with those that the options change. Another pack begins with its defaults.
fn recipe_for(args: &AdoptArgs, named: Option<&Pack>, earlier: Option<&PackRelease>) -> Result<Recipe, Failure> {
    let kept = earlier.filter(|earlier| named.is_none_or(|pack| pack.name == earlier.recipe.pack().name));
    let mut recipe = match kept {
        Some(earlier) => earlier.recipe.with_pack(named.unwrap_or(earlier.recipe.pack()))?,
        None => Recipe::of(named.unwrap_or(&Pack::generic())),
    };
    recipe.set(&args.settings.values(recipe.pack())?)?;
    Ok(recipe)
}

/// The hooks of a pack that names a user run as the server does.
fn choose_user(
    args: &AdoptArgs,
    earlier: Option<&PackRelease>,
    found: &[Found],
    recipe: &mut Recipe,
) -> Result<(), Failure> {
    let Some(user) = recipe.values().remove(USER_SETTING) else { return Ok(()) };
    let proposed = if args.settings.values(recipe.pack())?.contains_key(USER_SETTING) {
        Proposed::Named(&user)
    } else if earlier.is_some_and(|earlier| earlier.recipe.pack().name == recipe.pack().name) {
        Proposed::Earlier(&user)
    } else {
        Proposed::Default(&user)
    };
    let chosen = proposed.choose(args.group.as_str(), &adoptees(found))?;
    Ok(recipe.set(&[(USER_SETTING.to_owned(), chosen.to_owned())].into())?)
}

/// After a group's first rollout, only another rollout changes its settings.
fn show_changes(
    args: &AdoptArgs,
    changes: Vec<SettingChange>,
    has_target: bool,
    view: &mut AdoptView,
    app: &App,
) -> Result<(), Failure> {
    let name = &args.group;
    if changes.is_empty() {
        return Ok(());
    }
    if has_target {
        let heading =
            format!("warning: {name} keeps its settings; `rollcall upgrade {name}` with these options changes them:");
        app.output.note(&changes_text(&heading, &changes));
        return Ok(());
    }
    args.consent.show(&changes_text("These settings change for the whole group:", &changes), app)?;
    view.setting_changes = changes.into_iter().map(Into::into).collect();
    Ok(())
}

/// Shows the nodes and the policy, and returns whether to go on.
fn confirm(args: &AdoptArgs, policy: &toml::Table, view: &AdoptView, app: &App) -> Result<bool, Failure> {
    let name = &args.group;
    let page = app.output.page();
    args.consent.show(&format!("{}{}", view.findings_table(page), policy_text(policy, page)), app)?;
    let effect = view.nodes.iter().filter_map(|node| node.effect).max().unwrap_or(Effect::Nothing);
    if args.must_not_restart && effect != Effect::Nothing {
        return Err(Failure::Failed(format!("not adopted: {effect} Run this command yourself to agree to that.")));
    }
    let is_confirmed = args.consent.ask(&format!("Adopt these as {name}? {effect}"))?;
    if !is_confirmed {
        say(&format!("dry run: these nodes would be adopted as {name}. {effect}"), app)?;
    }
    Ok(is_confirmed)
}

fn package_of(name: &GroupName, group: Option<&GroupView>) -> Result<PackageName, Failure> {
    let service = name.as_str().split('.').next().unwrap_or_default();
    let package = group.and_then(|group| group.package.clone()).unwrap_or_else(|| format!("local/{service}"));
    package.parse().map_err(Failure::failed)
}

/// The rows of the result, and the nodes to adopt.
fn describe(
    found: &[Found],
    releases: &Releases<'_>,
    target: Option<&ReleaseIdent>,
    catch_ups: &CatchUps,
) -> (Vec<NodeView>, Vec<v1::Adoption>) {
    let mut rows = Vec::new();
    let mut adopted = Vec::new();
    for found in found {
        let node_id = found.node.id.clone();
        let row = NodeView { node_id: node_id.clone(), node_name: found.node.name.clone(), ..NodeView::default() };
        let Some((finding, release)) = found.finding.as_ref().zip(releases.of(found)) else {
            rows.push(NodeView { note: Some("its own [[service]] wins".to_owned()), ..row });
            continue;
        };
        let placement = Placement::of(release, found.running.as_ref(), target, catch_ups.of(release));
        let runs = match &placement {
            Placement::Stays(own) => own,
            Placement::Joins | Placement::JoinsBeside(..) => {
                adopted.push(v1::Adoption { node_id, unit: finding.unit.clone(), release: release.to_string() });
                release
            }
        };
        rows.push(NodeView {
            unit: Some(finding.unit.clone()),
            package: finding.pins.as_ref().map(|pins| pins.own.package.clone()),
            version: finding.pins.as_ref().map(|pins| pins.own.version.clone()),
            release: Some(runs.to_string()),
            note: placement.note(release),
            effect: Some(placement.effect()),
            ..row
        });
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
    let group = await_first_checks(group, &names, app).await?;
    view.add_health(&group);
    let passes = |health: &str| {
        health == "healthy" || (health == "warning" && group.policy.on_warning.as_deref() == Some("pass"))
    };
    let failing = view.nodes.iter().filter(|node| !node.health.as_deref().is_some_and(passes)).count();
    let short = name.as_str().trim_end_matches(".default");
    let is_unpackaged = |release: &String| release.parse::<ReleaseIdent>().is_ok_and(|it| it.is_unpackaged());
    let updates = if releases.values().any(is_unpackaged) {
        "no package ships its unit, so the group only guards it in patches, restarts and reboots".to_owned()
    } else {
        format!("`rollcall upgrade {short}` or a schedule now updates its packages, and `rollcall patch` does not")
    };
    let verdict = match (failing, view.changed) {
        (0, true) => format!("{name} is adopted; {updates}"),
        (0, false) => format!("{name} is adopted already; nothing changed"),
        _ => format!(
            "{name} is adopted, but {failing} of {} are not healthy; repair them, or adopt again with other options\n{updates}",
            view.nodes.len()
        ),
    };
    say(&format!("{}\n\n{verdict}", view.health_table(app.output.page())), app)?;
    Ok(if failing == 0 { Exit::Done } else { Exit::ProblemFound })
}
