//! Finds the service on the selected nodes.

use std::collections::{BTreeMap, BTreeSet};

use rollcall_ident::{ReleaseIdent, StableSort as _};
use rollcall_planning::{Inspected, PackRelease};
use rollcall_proto::v1;
use rollcall_release::recipes::Recipe;
use rollcall_upgrades::adopt::{Adoptee, Finding, Search};
use rollcall_upgrades::{Inventory, Refusal};

use super::detection::ADVICE;
use super::{AdoptArgs, USER_SETTING};
use crate::display::view::{GroupView, MemberView};
use crate::input::failure::Failure;
use crate::remote::app::App;

/// A selected node.
pub(super) struct Found {
    pub node: Inspected,
    /// `None` if the node's own config declares the service.
    pub finding: Option<Finding>,
    /// Its answer, if it has given one.
    inventory: Option<Inventory>,
    /// Its release, if it is a member.
    pub running: Option<ReleaseIdent>,
}

/// The nodes on which the service was found.
pub(super) fn adoptees(found: &[Found]) -> Vec<Adoptee<'_>> {
    let adoptees = found.iter().filter_map(|found| {
        Some(Adoptee { name: &found.node.name, inventory: found.inventory.as_ref()?, finding: found.finding.as_ref()? })
    });
    adoptees.collect()
}

/// Returns the nodes with their services. Members that can't be asked are not among those.
pub(super) async fn find_services(
    args: &AdoptArgs,
    (recipe, earlier): (&Recipe, Option<&PackRelease>),
    request: &v1::AssignRequest,
    group: Option<&GroupView>,
    app: &App,
) -> Result<Vec<Found>, Failure> {
    let search = search_for(args, recipe, earlier, group)?;
    let packages = [search.packages.clone(), search.extra_packages.clone()].concat();
    let user = recipe.values().remove(USER_SETTING).unwrap_or_default();
    let query = v1::InventoryQuery { packages, units: search.units.clone(), user, ..v1::InventoryQuery::default() };
    let mut answers = args.selector.inspect(request, query.clone(), app).await?;
    keep_units_of_other_members(&mut answers, args, (request, query), group, app).await?;
    let mut nodes = Vec::new();
    for node in &answers {
        match node.obstacle_to_assignment().filter(|_| member_of(group, node).is_some()) {
            Some(problem) => app.output.note(&format!("warning: {}: {problem}", node.name)),
            None => nodes.push(node),
        }
    }
    let is_assigned = |node: &Inspected| !node.inventory.own_service || node.problem().is_some();
    let assigned = nodes.iter().filter(|node| is_assigned(node));
    let inventories: Vec<_> =
        assigned.map(|node| (&node.name, node.obstacle_to_assignment().map_or_else(|| node.answer(), Err))).collect();
    let inventories = inventories.iter().map(|(name, answer)| (name.as_str(), answer.as_ref().map_err(String::clone)));
    let is_unnamed =
        search.packages.is_empty() && earlier.is_none() && answers.iter().any(|node| !node.inventory.units.is_empty());
    let refuse = |refusal: Refusal| {
        if is_unnamed { Failure::Usage(format!("{ADVICE}: {refusal}")) } else { Failure::from(refusal) }
    };
    let mut findings = search.find_on(inventories).map_err(refuse)?.into_iter();
    let found = nodes.into_iter().map(|node| Found {
        node: node.clone(),
        inventory: node.answer().ok(),
        finding: is_assigned(node).then(|| findings.next()).flatten(),
        running: member_of(group, node).and_then(|member| member.release.as_ref()?.parse().ok()),
    });
    Ok(found.collect())
}

/// With `--nodes`, the option `--unit` is only for the nodes that the command names. The others answer for their own unit.
async fn keep_units_of_other_members(
    answers: &mut [Inspected],
    args: &AdoptArgs,
    (request, query): (&v1::AssignRequest, v1::InventoryQuery),
    group: Option<&GroupView>,
    app: &App,
) -> Result<(), Failure> {
    let assignment = group.and_then(|group| group.proposed_assignment.as_ref().or(group.assignment.as_ref()));
    let names_nodes = args.selector.patterns().next().is_some();
    let Some(assignment) = assignment.filter(|_| args.unit.is_some() && names_nodes) else { return Ok(()) };
    let kept_unit = |node: &Inspected| {
        let own = assignment.adopted.get(&node.id).map(|adoption| &adoption.unit);
        let is_named = args.selector.patterns().any(|pattern| pattern.matches(&node.name));
        own.or(assignment.unit.as_ref()).filter(|_| !is_named)
    };
    let units: BTreeSet<String> = answers.iter().filter_map(kept_unit).cloned().collect();
    if units.is_empty() {
        return Ok(());
    }
    let query = v1::InventoryQuery { units: units.into_iter().collect(), ..query };
    let again = args.selector.inspect(request, query, app).await?;
    let mut by_id: BTreeMap<String, Inspected> = again.into_iter().map(|node| (node.id.clone(), node)).collect();
    for node in answers {
        let Some(unit) = kept_unit(node) else { continue };
        if let Some(answer) = by_id.remove(&node.id) {
            *node = answer;
        }
        node.inventory.units.retain(|found| found.name == *unit);
    }
    Ok(())
}

/// What the options omit comes from the group, and then from the pack.
fn search_for(
    args: &AdoptArgs,
    recipe: &Recipe,
    earlier: Option<&PackRelease>,
    group: Option<&GroupView>,
) -> Result<Search, Failure> {
    let rules = recipe.pack().adoption_rules();
    let mut extra_packages = recipe.settings.extra_packages();
    let mut packages = args.settings.packages(recipe.pack(), &extra_packages)?;
    let was_unpackaged = earlier.map(|earlier| earlier.ident.is_unpackaged());
    let takes_unpackaged = packages.is_empty() && was_unpackaged != Some(false);
    if !packages.is_empty() {
        extra_packages = packages.split_off(1);
    } else if was_unpackaged != Some(true) {
        packages = recipe.settings.own_package().map(str::to_owned).into_iter().chain(rules.packages).collect();
    }
    let assignment = group.and_then(|group| group.proposed_assignment.as_ref().or(group.assignment.as_ref()));
    let assignment = assignment.filter(|assignment| args.unit.is_none() && !assignment.adopted.is_empty());
    let mut units = args.unit.as_ref().map_or(rules.units, |unit| vec![unit.trim().to_owned()]);
    units.extend(
        assignment.iter().flat_map(|assignment| assignment.adopted.values()).map(|adopted| adopted.unit.clone()),
    );
    units.stable_sort();
    units.dedup();
    if packages.is_empty() && (units.is_empty() || !takes_unpackaged) {
        return Err(Failure::Usage(ADVICE.to_owned()));
    }
    let usual_unit = assignment.and_then(|assignment| assignment.unit.clone());
    Ok(Search { group: args.group.to_string(), packages, extra_packages, units, usual_unit, takes_unpackaged })
}

fn member_of<'a>(group: Option<&'a GroupView>, node: &Inspected) -> Option<&'a MemberView> {
    group?.members.iter().find(|member| member.node_id == node.id)
}
