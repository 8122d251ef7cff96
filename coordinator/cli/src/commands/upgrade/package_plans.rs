//! Asks the members what the installation would do to their machines.

use rollcall_proto::v1;
use rollcall_release::recipes::Recipe;
use rollcall_upgrades::upgrade::Move;
use rollcall_upgrades::{NodeTexts, Refusal};
use serde::Serialize;

use super::members;
use crate::app::App;
use crate::failure::Failure;
use crate::output::{Page, key_values};
use crate::view::PlanView;

/// What an installation does to the members that have the same plan.
#[derive(Debug, Serialize)]
pub(super) struct PackagePlanView {
    nodes: Vec<String>,
    changes: Vec<PackageChangeView>,
    more_changes: u32,
    restarted_units: Vec<String>,
    affected_groups: Vec<String>,
    moved_groups: Vec<String>,
    stale_units: Vec<String>,
}

#[derive(Debug, Serialize)]
struct PackageChangeView {
    name: String,
    /// `None` for a new package.
    from: Option<String>,
    /// `None` for a removal.
    to: Option<String>,
}

/// The plans of the members that get a step. Fails if one of them would refuse the packages of `recipe`.
pub(super) async fn fetch(
    query: &v1::InventoryQuery,
    recipe: &Recipe,
    steps: &PlanView,
    groups_going_back: Vec<String>,
    app: &App,
) -> Result<Vec<PackagePlanView>, Failure> {
    // The author's own code may choose packages that can't be named here.
    let Ok(pins) = recipe.settings.manifest_pins() else { return Ok(Vec::new()) };
    let pins = pins.iter().map(|pin| v1::PackagePin {
        names: pin.names().to_vec(),
        version: pin.version().to_owned(),
        platforms: pin.platforms().clone().into_iter().collect(),
    });
    let plan = Some(v1::PlanQuery { pins: pins.collect(), groups_going_back });
    let mut nodes = members::ask(v1::InventoryQuery { plan, ..query.clone() }, app).await?;
    nodes.retain(|node| steps.rounds.iter().flat_map(|round| &round.steps).any(|step| step.node_name == node.name));
    let refusing = nodes.iter().filter(|node| !node.inventory.plan_problem.is_empty());
    let problems: NodeTexts = refusing.map(|node| (node.name.as_str(), node.inventory.plan_problem.clone())).collect();
    if !problems.is_empty() {
        return Err(Refusal::PlanRefused { group: query.group.clone(), problems }.into());
    }
    let unknown = nodes.iter().filter_map(|node| Some((node.name.as_str(), format!("no plan: {}", node.problem()?))));
    crate::guided::warn_of(unknown, app);
    let mut plans: Vec<(v1::PackagePlan, Vec<String>)> = Vec::new();
    for (name, plan) in nodes.into_iter().filter_map(|node| Some((node.name, node.inventory.plan?))) {
        match plans.iter_mut().find(|(other, _)| *other == plan) {
            Some((_, names)) => names.push(name),
            None => plans.push((plan, vec![name])),
        }
    }
    Ok(plans.into_iter().map(|(plan, nodes)| PackagePlanView::of(plan, nodes)).collect())
}

impl PackagePlanView {
    fn of(plan: v1::PackagePlan, nodes: Vec<String>) -> Self {
        let v1::PackagePlan { changes, more_changes, restarted_units, affected_groups, moved_groups, stale_units } =
            plan;
        let changes = changes.into_iter().map(|change| {
            let [from, to] = [change.from, change.to].map(|version| Some(version).filter(|text| !text.is_empty()));
            PackageChangeView { name: change.name, from, to }
        });
        Self {
            nodes,
            changes: changes.collect(),
            more_changes,
            restarted_units,
            affected_groups,
            moved_groups,
            stale_units,
        }
    }

    /// The other groups whose own packages change.
    pub fn moved_groups(&self) -> &[String] {
        &self.moved_groups
    }

    /// The versions that it installs.
    pub fn moves(&self) -> impl Iterator<Item = Move> {
        self.changes.iter().filter_map(|change| {
            Some(Move { package: change.name.clone(), platform: String::new(), version: change.to.clone()? })
        })
    }

    pub fn to_text(&self, page: &Page) -> String {
        let changes = self.changes.iter().map(|PackageChangeView { name, from, to }| match (from, to) {
            (Some(from), Some(to)) => format!("{name} {from} → {to}"),
            (None, Some(to)) => format!("{name} {to} (new)"),
            (from, None) => format!("{name} {} (removed)", from.as_deref().unwrap_or_default()),
        });
        let more = (self.more_changes > 0).then(|| format!("and {} more", self.more_changes));
        let rows = [
            ("on", crate::table::some_of(page, &self.nodes, " ")),
            ("packages", changes.chain(more).collect::<Vec<_>>().join("\n")),
            ("also restarts", self.restarted_units.join(", ")),
            ("also drains", self.affected_groups.join(", ")),
            ("also moves", self.moved_groups.join(", ")),
            ("on old files", self.stale_units.join(", ")),
        ];
        key_values(page, rows)
    }
}
