//! The part of an inventory that the package manager and systemd give.

use std::time::Duration;

use rollcall_packages::{FoundPackage, FoundService, Plan, Survey, SurveyRequest};
use rollcall_proto::v1::{
    FoundUnit, InstalledPackage, Inventory, InventoryQuery, MachineRisks, PackagePlan, PatchQuery, PlanQuery,
};
use tokio::time::Instant;

use crate::context::service::ServiceContext;
use crate::duties::task::Planner;
use crate::host::process::Account;
use crate::service::risks::Findings;
use crate::tools::package_worker::{Question, ask, wanted_by_wire};

/// BOUND: the time for a query, without and with a refresh. The peer waits a little longer.
const QUERY_LIMIT: Duration = Duration::from_secs(60);
const REFRESH_LIMIT: Duration = Duration::from_secs(300);

/// BOUND: how long another program may hold the lock of the package lists. A daily refresh takes less.
const LOCK_PATIENCE: Duration = Duration::from_secs(60);

/// BOUND: the items of a list and the length of a text, so that the answer fits into one message.
const MAX_ITEMS: usize = 1_000;
const MAX_TEXT_CHARS: usize = 500;

/// `service` is that of the group that asks, if the node has it.
pub(super) async fn add_packages(query: &InventoryQuery, service: Option<&ServiceContext>, inventory: &mut Inventory) {
    let request = SurveyRequest {
        packages: query.packages.clone(),
        units: query.units.clone(),
        own_unit: service.and_then(|service| Some(service.unit.as_ref()?.to_string())),
        refresh: query.refresh.then_some(LOCK_PATIENCE),
    };
    let limit = if query.refresh { REFRESH_LIMIT } else { QUERY_LIMIT };
    match ask(Question::Survey(request), limit).await {
        Ok(survey) => add_survey(survey, inventory),
        Err(problem) => return inventory.problem = short(&problem),
    }
    inventory.lacks_user = !query.user.is_empty() && Account::find(&query.user).is_err();
    let Some(service) = service.filter(|service| service.unit.is_some()) else { return };
    let stale = service.look_for_stale_units().await;
    inventory.outdated_process =
        stale.outdated(service.process.borrow().instance.as_ref()).cloned().unwrap_or_default();
    inventory.stale_units = stale.units();
    if let Some(asked) = &query.plan {
        match plan(asked, service).await {
            Ok(plan) => inventory.plan = plan,
            Err(problem) => inventory.plan_problem = short(&problem),
        }
    }
}

pub(super) async fn add_patch(asked: &PatchQuery, planner: &Planner, inventory: &mut Inventory) {
    let planned = async {
        let rules = rollcall_wire::patch_rules(asked).map_err(|error| error.to_string())?;
        if !inventory.managed {
            return Err("the node is not managed, so it accepts no patch".to_owned());
        }
        planner.plan(&rules, &rollcall_wire::version_sets(&asked.sets)).await
    };
    match planned.await {
        Ok(plan) => inventory.patch = Some(rollcall_wire::patch_plan(plan)),
        Err(problem) => inventory.problem = short(&problem),
    }
}

/// With a `group`, only the risks of its unit. The `problem` names what may have further ones.
pub(super) async fn add_risks(group: &str, deadline: Option<Instant>, planner: &Planner, inventory: &mut Inventory) {
    let Findings { risks, unknown } = planner.risks(&Default::default(), deadline).await;
    let wanted = risks.iter().filter(|risk| group.is_empty() || risk.groups.iter().any(|own| own == group));
    inventory.risks = Some(MachineRisks { values: wanted.take(MAX_ITEMS).map(|risk| risk.to_wire()).collect() });
    if !unknown.is_empty() {
        inventory.problem = short(&unknown.join(", "));
    }
}

async fn plan(asked: &PlanQuery, service: &ServiceContext) -> Result<Option<PackagePlan>, String> {
    let going_back: Vec<_> = asked.groups_going_back.iter().filter_map(|group| group.parse().ok()).collect();
    let wish = service.wish_for(wanted_by_wire(&asked.pins)?, Default::default(), &going_back);
    let plan: Plan = ask(Question::Plan(service.package_folders(), wish), QUERY_LIMIT).await?;
    Ok(rollcall_wire::package_plan(service.effects_of(&plan).await?))
}

fn short(text: &str) -> String {
    text.chars().take(MAX_TEXT_CHARS).collect()
}

fn add_survey(survey: Survey, inventory: &mut Inventory) {
    // Repositories can hold any number of old versions.
    let mut room = MAX_ITEMS;
    let mut convert = |packages: Vec<FoundPackage>| {
        let package = |FoundPackage { name, version, mut offer }| {
            offer.available.truncate(room);
            room -= offer.available.len();
            InstalledPackage {
                name,
                version,
                manager: survey.manager.clone(),
                offered: offer.offered,
                available: offer.available,
                epochs: offer.epochs.into_iter().take(MAX_ITEMS).collect(),
                source_problem: short(&offer.source_problem.unwrap_or_default()),
                phased: offer.phased.unwrap_or_default(),
                successor_version: offer.successor.as_ref().map(|pin| pin.version.clone()).unwrap_or_default(),
                successor: offer.successor.map(|pin| pin.name).unwrap_or_default(),
            }
        };
        packages.into_iter().take(MAX_ITEMS).map(package).collect()
    };
    inventory.packages = convert(survey.packages);
    inventory.unit_packages = convert(survey.unit_packages);
    let unit = |FoundService { name, state, user, owner }| {
        let user = Account::find_by_name_or_id(&user).map(|account| account.name).unwrap_or_default();
        let unpackaged = owner.as_ref().is_some_and(String::is_empty);
        FoundUnit { name, state, user, group: String::new(), unpackaged, package: owner.unwrap_or_default() }
    };
    inventory.units = survey.units.into_iter().take(MAX_ITEMS).map(unit).collect();
    inventory.oneshot_units = survey.oneshot_units.into_iter().take(MAX_ITEMS).collect();
    inventory.warnings.extend(survey.warnings.iter().take(MAX_ITEMS).map(|warning| short(warning)));
}
