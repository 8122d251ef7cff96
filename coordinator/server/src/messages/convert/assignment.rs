//! Assignments.

use std::collections::{BTreeMap, HashMap};

use rollcall_ident::{CveId, NodePattern, ReleaseIdent};
use rollcall_proto::v1;
use rollcall_rollout::{Adoption, AssignedService, Assignment, AssignmentPatch, Selector};

use super::agent::{at_most, short};
use super::patch::{parse_rules, parse_sets};
use super::upgrade::package_versions;
use super::{FieldError, required};

/// BOUND: the patterns or labels of one group. A peer matches them for each change of a node.
const MAX_SELECTORS: usize = 256;

/// BOUND: the nodes that one request adopts. It becomes one log entry.
const MAX_ADOPTED: usize = 5_000;

/// Parses the change that a request makes.
///
/// # Errors
/// Names the first invalid field.
pub fn assignment_patch(request: &v1::AssignRequest) -> Result<AssignmentPatch, FieldError> {
    at_most("adopted", request.adopted.len(), MAX_ADOPTED)?;
    let adopted = request.adopted.iter().map(|adoption| {
        let release = required::<ReleaseIdent>("adopted.release", &adoption.release)?.bare();
        Ok((required("adopted.node_id", &adoption.node_id)?, Adoption { unit: unit(&adoption.unit)?, release }))
    });
    let is_systemd = request.driver.as_deref().map(|driver| match driver {
        "systemd" | "supervise" => Ok(driver == "systemd"),
        _ => Err(FieldError::new("driver", "is neither supervise nor systemd")),
    });
    Ok(AssignmentPatch {
        names: request.nodes.as_ref().map(|nodes| patterns(&nodes.values)).transpose()?,
        labels: request.labels.as_ref().map(|given| labels(&given.values)).transpose()?,
        is_systemd: is_systemd.transpose()?,
        unit: request.unit.as_deref().map(unit).transpose()?,
        adopted: adopted.collect::<Result<_, FieldError>>()?,
        versions: package_versions(&request.versions)?,
    })
}

/// Parses the nodes that a request names.
///
/// # Errors
/// Names the first invalid field.
pub fn selector(nodes: &[String], with_labels: &HashMap<String, String>) -> Result<Selector, FieldError> {
    Ok(Selector { names: patterns(nodes)?, labels: labels(with_labels)? })
}

/// Checks the size of a query, which is sent to every agent.
///
/// # Errors
/// Names the first invalid field.
pub fn check_inventory_query(query: &v1::InventoryQuery) -> Result<(), FieldError> {
    query.deploy.iter().filter(|deploy| !deploy.unit.is_empty()).try_for_each(|deploy| unit(&deploy.unit).map(drop))?;
    if let Some(patch) = &query.patch {
        parse_rules(patch.rules.as_ref())?;
        parse_sets(&patch.sets)?;
    }
    if let Some(updates) = query.updates.as_ref().filter(|updates| !updates.cve.is_empty()) {
        updates.cve.parse::<CveId>().map_err(|problem| FieldError::new("cve", problem))?;
        if updates.security || !updates.packages.is_empty() {
            return Err(FieldError::new("cve", "takes the place of `packages` and `security`"));
        }
    }
    let of_updates = query.updates.iter().map(|updates| ("packages", &updates.packages));
    [("packages", &query.packages), ("units", &query.units)].into_iter().chain(of_updates).try_for_each(
        |(field, patterns)| {
            at_most(field, patterns.len(), MAX_SELECTORS)?;
            patterns.iter().try_for_each(|pattern| short(field, pattern).map(drop))
        },
    )
}

fn patterns(texts: &[String]) -> Result<Vec<NodePattern>, FieldError> {
    at_most("nodes", texts.len(), MAX_SELECTORS)?;
    texts.iter().map(|text| required("nodes", text)).collect()
}

fn labels(given: &HashMap<String, String>) -> Result<BTreeMap<String, String>, FieldError> {
    at_most("labels", given.len(), MAX_SELECTORS)?;
    given.iter().map(|(key, value)| Ok((short("labels", key)?, short("labels", value)?))).collect()
}

fn unit(text: &str) -> Result<String, FieldError> {
    text.parse::<rollcall_ident::UnitName>().map(|unit| unit.to_string()).map_err(|why| FieldError::new("unit", why))
}

/// Converts a group's assignment.
pub(super) fn assignment(assignment: &Assignment) -> v1::Assignment {
    let Assignment { selector, unit, adopted, assigned_by } = assignment;
    let adopted = adopted.iter().map(|(node, Adoption { unit, release })| v1::Adoption {
        node_id: node.to_string(),
        unit: unit.clone(),
        release: release.to_string(),
    });
    v1::Assignment {
        nodes: selector.names.iter().map(ToString::to_string).collect(),
        labels: selector.labels.clone().into_iter().collect(),
        driver: if unit.is_some() { "systemd" } else { "supervise" }.to_owned(),
        unit: unit.clone().unwrap_or_default(),
        adopted: adopted.collect(),
        assigned_by: assigned_by.0.clone(),
    }
}

/// Converts the services that are assigned to a node.
pub(super) fn assignment_orders(services: &[AssignedService]) -> v1::AssignmentOrders {
    let services = services.iter().map(|AssignedService { group, unit, adopt }| v1::AssignedService {
        group: group.to_string(),
        unit: unit.clone().unwrap_or_default(),
        adopt: adopt.as_ref().map(ToString::to_string).unwrap_or_default(),
    });
    v1::AssignmentOrders { services: services.collect() }
}
