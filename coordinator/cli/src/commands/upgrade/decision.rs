//! Collects what the choice of versions depends on, and has the library make it.

use rollcall_ident::GroupName;
use rollcall_proto::v1;
use rollcall_release::recipes::Recipe;
use rollcall_upgrades::upgrade::{Choice, Group, Hops, Next, Request, Wish};
use rollcall_upgrades::{Form, NodeTexts, Refusal};

use super::hook_swap::Swap;
use super::view::UpgradeView;
use super::{UpgradeArgs, members, wish};
use crate::app::App;
use crate::args::ReadArgs;
use crate::commands::group;
use crate::commands::pack::{PackRelease, Stored, bare_release};
use crate::failure::Failure;
use crate::guided::{package_version, usable_form};
use crate::view::{At, GroupView};

/// The versions and settings that a group is to get.
pub(super) struct Decision {
    pub group: Group,
    pub choice: Choice,
    pub stored: Stored,
    /// The group's release.
    pub base: PackRelease,
    /// That release with the command's settings.
    pub recipe: Recipe,
    pub form: Form,
    /// The question to the members about the group's packages.
    pub query: v1::InventoryQuery,
    /// The chosen version, as the peers compare it.
    pub upgrade: v1::PackageUpgrade,
    /// What to say if no rollout is needed.
    pub verdict: String,
    /// The clauses for the members of which that may not be true.
    pub exceptions: String,
    /// A member takes a hop that has no way back.
    pub is_one_way: bool,
    /// What follows this upgrade, if the members are offered a later series.
    pub next: Option<Next>,
}

impl Decision {
    pub async fn make(
        name: &GroupName,
        args: &UpgradeArgs,
        swap: &Swap,
        app: &App,
    ) -> Result<(Self, UpgradeView), Failure> {
        let (found, stored, base) = read_group(name, args, app).await?;
        let settings = &base.recipe.settings;
        let mut recipe = base.recipe.with_pack(args.pack.as_ref().unwrap_or(&settings.pack))?;
        let has_new_hooks = *swap == Swap::None && recipe.pack().label() != settings.pack.label();
        let mut values = args.settings.values(recipe.pack())?;
        recipe.set(&values)?;
        let packages = args.settings.packages(&settings.pack, &settings.extra_packages())?;
        let query = query_for(name, &base.recipe, &packages);
        let (nodes, group) = members::refresh(name, &found.item, &query, args.to.is_some(), app).await?;
        let survey = group.survey(args.to.is_some())?;
        survey.notes.iter().for_each(|note| app.output.note(note));
        let current = settings.pins(survey.first_package_beside(&settings.extra_packages()));
        let package = packages.first().unwrap_or(&current.own.package);
        let origin = wish::Origin::of(args, &found.item, has_new_hooks || !values.is_empty());
        let wish = match wish::resolve(args, origin.as_ref(), &stored, package, survey.manager(), app).await? {
            // The followed group has not tried the newest versions.
            Wish::Newest if found.item.policy.upgrade_from.as_ref().is_some_and(|name| !name.is_empty()) => Wish::Kept,
            wish => wish,
        };
        values =
            wish::version_settings(&wish, &recipe, survey.manager(), app).await?.into_iter().chain(values).collect();
        recipe.set(&values)?;
        let form = recipe.form(usable_form(name, &nodes, app).await?);
        let hops = Hops {
            group: name.to_string(),
            package: package.clone(),
            rules: recipe.pack().adoption_rules().hops.into_iter().map(Into::into).collect(),
            tried_series: recipe.pack().adoption_rules().tried_series,
            finalized: found.item.finalized.as_deref().and_then(bare_release).map(|it| it.version().to_owned()),
            manager: survey.manager(),
        };
        let has_consent = args.to.is_some() || args.roll.consent.asks_a_person();
        let is_newest = matches!(wish, Wish::Newest);
        let reachable = if is_newest { hops.reachable(&group, has_consent) } else { group.clone() };
        let choice = Choice::make(&Request {
            group: &reachable,
            survey: &reachable.survey(args.to.is_some())?,
            current: &current,
            packages: &packages,
            wish: &wish,
            changes_settings: has_new_hooks || !values.is_empty(),
            form: &form,
        })?;
        let is_one_way = hops.check(&survey, &choice.pins.own, has_consent)?;
        hops.check_absent(&group, &choice.pins.own)?;
        recipe.set_one_way(is_one_way);
        let next = hops.next(&survey, &choice.pins.own);
        if let Some(Next(next)) = next.clone().filter(|_| is_newest && choice.is_up_to_date) {
            return Err(Refusal::HopWaits { group: name.to_string(), next }.into());
        }
        let view = UpgradeView::new(args.roll.view(name, found.revision), &survey, package, &choice.pins);
        let installed: Vec<_> = nodes.iter().filter_map(|node| node.package(package)).collect();
        // The versions of two packages have no order.
        let named = args.to.is_some() || choice.pins.own.package != current.own.package;
        let upgrade = v1::PackageUpgrade { version: package_version(&installed, &choice.pins.own.version), named };
        let verdict = verdict(&found.item, &choice, &wish);
        if let Some(untried) = hops.untried(&choice.pins.own).filter(|_| is_one_way) {
            app.output.note(&format!("warning: {untried}"));
        }
        warn_of(&choice.phased, "", app);
        warn_of(&choice.passed_over, "warning: ", app);
        warn_of(&found.item.unwell_members().collect(), "warning: ", app);
        Ok((
            Self {
                group,
                choice,
                stored,
                base,
                recipe,
                form,
                query,
                upgrade,
                verdict,
                exceptions: exceptions(&found.item),
                is_one_way,
                next,
            },
            view,
        ))
    }
}

/// Prints each line after `prefix`.
pub(super) fn warn_of(texts: &NodeTexts, prefix: &str, app: &App) {
    texts.lines().for_each(|line| app.output.note(&format!("{prefix}{line}")));
}

/// The group, its package's stored releases, and the one among them whose settings a new release keeps.
pub(super) async fn read_group(
    name: &GroupName,
    args: &UpgradeArgs,
    app: &App,
) -> Result<(At<GroupView>, Stored, PackRelease), Failure> {
    let found = group::find(name.as_str(), app).await?.ok_or_else(|| {
        Failure::Failed(format!(
            "there is no group {name}; `rollcall group list` lists them, and `rollcall adopt` makes one"
        ))
    })?;
    let group = &found.item;
    if group.members.is_empty() {
        let advice = match group.proposed_assignment {
            Some(_) => format!("its adoption waits for `rollcall adopt {name} --approve`"),
            None => "`rollcall adopt` adds some".to_owned(),
        };
        return Err(Failure::Failed(format!("{name} has no members; {advice}")));
    }
    let stored = Stored::list(group.package.as_deref(), &ReadArgs::default(), app).await?;
    let release = stored.release_of(group).ok_or_else(|| {
        Failure::Failed(format!(
            "the peers do not store the release of {name}, so its settings are unknown\n  `upgrade` is for groups that \
             `rollcall adopt` has made; for others, use `rollcall package upload` or `rollcall rollout start`"
        ))
    })?;
    args.roll.check_rights(name, release.package(), app).await?;
    let base = PackRelease::download(&release, app).await?;
    Ok((found, stored, base))
}

/// Asks for `packages`, or else for those of the release.
fn query_for(name: &GroupName, recipe: &Recipe, packages: &[String]) -> v1::InventoryQuery {
    let mut packages = packages.to_vec();
    if packages.is_empty() {
        let own = recipe.settings.own_package();
        packages = own.map_or_else(|| recipe.pack().adoption_rules().packages, |own| vec![own.to_owned()]);
        packages.extend(recipe.settings.extra_packages());
    }
    v1::InventoryQuery { group: name.to_string(), packages, ..v1::InventoryQuery::default() }
}

fn verdict(group: &GroupView, choice: &Choice, wish: &Wish) -> String {
    match wish {
        Wish::Proven(proven) => format!("{} needs nothing from {}: it has {}", group.name, proven.group, choice.text()),
        Wish::Newest | Wish::Named { .. } | Wish::Kept => format!("{} is up to date: {}", group.name, choice.text()),
    }
}

fn exceptions(group: &GroupView) -> String {
    let mut text = String::new();
    if !group.left_out_nodes.is_empty() {
        text += &format!(", except for {}, which an operator has skipped", group.left_out_nodes.join(", "));
    }
    let away = group.members.iter().filter(|member| member.presence != "present");
    let away: Vec<&str> = away.map(|member| member.node_name.as_str()).collect();
    if !away.is_empty() {
        text += &format!("; not asked: {}", away.join(", "));
    }
    text
}
