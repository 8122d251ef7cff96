//! The rules, versions and plans of patches.

use std::collections::{BTreeMap, BTreeSet};

use prost::Message as _;
use rollcall_ident::{Acceptance, Accepted, GroupName, Risk};
use rollcall_proto::v1;
use rollcall_rollout::{
    GuardsOrder, KeepGoingOrder, LeftOutPackage, Loss, MachineRepair, PatchChange, PatchPlan, PatchRollback,
    PatchRules, RebootRule, VersionSets,
};

use super::agent::{MAX_DETAIL_BYTES, MAX_NAME_BYTES, MAX_SERVICES, at_most, short};
use super::facts::{MAX_PLAN_ITEMS, count_beyond, first_units};
use super::{FieldError, required};
use crate::messages::field::{Keep, clipped, masked};

/// BOUND: the patterns of packages, and those of units. The description of a patch has them all.
const MAX_PATTERNS: usize = 64;

/// BOUND: the platforms of one patch, and the versions of each.
const MAX_SETS: usize = 16;
const MAX_VERSIONS: usize = 5_000;

/// BOUND: the packages that a failed unit has used.
const MAX_PACKAGES_OF_LOSS: usize = 100;

/// BOUND: the bytes of one set. An agent must accept orders with one for each active task.
const MAX_SET_BYTES: usize = 512 << 10;

/// BOUND: the units, the updaters and the warnings that the state keeps for each node.
pub(super) const MAX_PENDING_ITEMS: usize = 20;

pub(super) fn parse_rules(rules: Option<&v1::PatchRules>) -> Result<PatchRules, FieldError> {
    let Some(v1::PatchRules {
        security,
        exclude,
        reboot,
        no_restart,
        remove_old_kernels,
        ungrouped_parallel,
        accept,
        on_failure,
        packages,
    }) = rules
    else {
        return Ok(PatchRules::default());
    };
    let reboot = match reboot.as_str() {
        "" => RebootRule::default(),
        word => word.parse().map_err(|_| FieldError::new("reboot", "is none of if-needed, never and always"))?,
    };
    let patterns = |field, given: &[String]| {
        at_most(field, given.len(), MAX_PATTERNS)?;
        given.iter().map(|pattern| word(field, pattern)).collect::<Result<_, _>>()
    };
    Ok(PatchRules {
        is_security_only: *security,
        packages: patterns("packages", packages)?,
        excluded: patterns("exclude", exclude)?,
        reboot,
        not_restarted: patterns("no_restart", no_restart)?,
        removes_old_kernels: *remove_old_kernels,
        accepted_risks: parse_risks(accept)?,
        rolls_back_on_failure: match on_failure.as_str() {
            "" | "pause" => false,
            "rollback" => true,
            _ => return Err(FieldError::new("on_failure", "is neither pause nor rollback")),
        },
        // One is the default, which is not stored.
        ungrouped_parallel: if *ungrouped_parallel > 1 { *ungrouped_parallel } else { 0 },
    })
}

fn parse_risks(names: &[String]) -> Result<Vec<String>, FieldError> {
    let risks: Result<BTreeSet<Risk>, String> = names.iter().map(|name| name.parse()).collect();
    let risks = risks.map_err(|problem| FieldError::new("accept", format!("has an unknown risk: {problem}")))?;
    Ok(risks.iter().map(ToString::to_string).collect())
}

/// Parses what a caller accepts.
///
/// # Errors
/// The values are too many, or one is unknown.
pub fn parse_accepted(names: &[String]) -> Result<Accepted, FieldError> {
    at_most("accept", names.len(), MAX_PATTERNS)?;
    let accepted: Result<Accepted, String> = names.iter().map(|name| name.parse::<Acceptance>()).collect();
    accepted.map_err(|problem| FieldError::new("accept", format!("has an unknown value: {problem}")))
}

pub(super) fn rules(rules: &PatchRules) -> v1::PatchRules {
    let PatchRules {
        is_security_only,
        excluded,
        reboot,
        not_restarted,
        removes_old_kernels,
        ungrouped_parallel,
        accepted_risks,
        rolls_back_on_failure,
        packages,
    } = rules;
    v1::PatchRules {
        security: *is_security_only,
        packages: packages.clone(),
        exclude: excluded.clone(),
        reboot: reboot.to_string(),
        no_restart: not_restarted.clone(),
        remove_old_kernels: *removes_old_kernels,
        ungrouped_parallel: *ungrouped_parallel,
        accept: accepted_risks.clone(),
        on_failure: if *rolls_back_on_failure { "rollback" } else { "" }.to_owned(),
    }
}

/// Parses the versions of a patch.
///
/// # Errors
/// They are too many, or one is not a word.
pub fn parse_sets(given: &[v1::VersionSet]) -> Result<VersionSets, FieldError> {
    at_most("sets", given.len(), MAX_SETS)?;
    let mut sets = VersionSets::new();
    for set in given {
        let v1::VersionSet { platform, versions } = set;
        if set.encoded_len() > MAX_SET_BYTES {
            return Err(FieldError::new("sets", format!("has more than {} KiB for one platform", MAX_SET_BYTES >> 10)));
        }
        at_most("sets.versions", versions.len(), MAX_VERSIONS)?;
        let versions =
            versions.iter().map(|(name, version)| Ok((word("sets.versions", name)?, word("sets.versions", version)?)));
        if sets.insert(word("sets.platform", platform)?, versions.collect::<Result<_, FieldError>>()?).is_some() {
            return Err(FieldError::new("sets", format!("has the platform {platform} twice")));
        }
    }
    Ok(sets)
}

/// Parses the names of packages.
///
/// # Errors
/// They are too many, or one is not a word.
pub fn parse_package_names(names: &[String]) -> Result<Vec<String>, FieldError> {
    at_most("packages", names.len(), MAX_VERSIONS)?;
    names.iter().map(|name| word("packages", name)).collect()
}

/// The versions of one platform.
pub fn version_set(platform: &str, versions: &BTreeMap<String, String>) -> v1::VersionSet {
    v1::VersionSet { platform: platform.to_owned(), versions: versions.clone().into_iter().collect() }
}

/// The question how a machine would be patched.
pub fn patch_query(
    given: &PatchRules,
    sets: &VersionSets,
    leaves_out_phased: bool,
    order: Option<&KeepGoingOrder>,
) -> v1::PatchQuery {
    let sets: Vec<_> = sets.iter().map(|(platform, versions)| version_set(platform, versions)).collect();
    let keep_going = order.map(keep_going);
    v1::PatchQuery { rules: Some(rules(given)), sets, leaves_out_phased, keep_going, ..v1::PatchQuery::default() }
}

/// The question how a machine would be taken back.
pub fn rollback_query(given: &PatchRules, wanted: &PatchRollback, repair: Option<MachineRepair>) -> v1::PatchQuery {
    let (rollback, repair) = (Some(rollback(wanted)), repair.map(machine_repair));
    v1::PatchQuery { rules: Some(rules(given)), rollback, repair, ..v1::PatchQuery::default() }
}

pub(super) fn parse_rollback(given: Option<v1::PatchRollback>) -> Result<PatchRollback, FieldError> {
    let v1::PatchRollback { rollout_id, packages, automatic, follows_evidence } = given.unwrap_or_default();
    if automatic || follows_evidence {
        return Err(FieldError::new("rollback", "can't be automatic; only a schedule starts such a rollback"));
    }
    at_most("packages", packages.len(), MAX_PATTERNS)?;
    let packages = packages.iter().map(|pattern| word("packages", pattern)).collect::<Result<_, _>>()?;
    Ok(PatchRollback { patch: required("rollout_id", &rollout_id)?, packages, ..PatchRollback::default() })
}

pub(super) fn rollback(rollback: &PatchRollback) -> v1::PatchRollback {
    v1::PatchRollback {
        rollout_id: rollback.patch.to_string(),
        packages: rollback.packages.clone(),
        automatic: rollback.is_automatic,
        follows_evidence: rollback.follows_evidence,
    }
}

pub(super) fn machine_repair(MachineRepair { patch, reboots }: MachineRepair) -> v1::MachineRepair {
    v1::MachineRepair { rollout_id: patch.to_string(), reboots }
}

pub(super) fn keep_going(order: &KeepGoingOrder) -> v1::KeepGoing {
    let suspects = versions(&order.barred);
    let KeepGoingOrder { takes_unlisted, puts_off_risks, lists_all, .. } = *order;
    v1::KeepGoing { suspects, takes_unlisted, puts_off_risks, lists_all, keeps_lists: false }
}

/// The guards of a task's turn, for an agent.
pub fn guards(order: &GuardsOrder) -> v1::TurnGuards {
    v1::TurnGuards { accept: order.accepted.names(), suspects: versions(&order.barred) }
}

pub(super) fn versions(by_package: &BTreeMap<String, BTreeSet<String>>) -> Vec<v1::SuspectVersion> {
    let pairs = by_package.iter().flat_map(|(name, versions)| versions.iter().map(move |version| (name, version)));
    pairs.map(|(name, version)| v1::SuspectVersion { name: name.clone(), version: version.clone() }).collect()
}

pub(super) fn parse_losses(losses: v1::MachineLosses) -> Result<Vec<Loss>, FieldError> {
    let parse = |v1::MachineLoss { names, detail, patch_id, lasting, mut packages }| {
        let (detail, patch) = (masked(&detail, MAX_DETAIL_BYTES, Keep::Begin), super::optional("patch_id", &patch_id)?);
        let is_whole = packages.len() <= MAX_PACKAGES_OF_LOSS;
        // A part of the list would leave the other packages unsuspected.
        packages.retain(|_| is_whole);
        Ok(Loss {
            names: first_units(names),
            detail,
            patch,
            is_lasting: lasting,
            packages: packages.into_iter().map(cut).collect(),
        })
    };
    losses.values.into_iter().take(MAX_PENDING_ITEMS).map(parse).collect()
}

/// Approvers read these texts, so none may hide a part of itself or look like two.
fn word(field: &str, text: &str) -> Result<String, FieldError> {
    let word = short(field, text)?;
    if word.is_empty() || !word.chars().all(|it| it.is_ascii_graphic()) {
        return Err(FieldError::new(field, format!("{word:?} is not one word of visible ASCII characters")));
    }
    Ok(word)
}

/// Parses a plan. What is only shown is cut, but no group is left out, because the groups decide the scope of a step.
pub fn parse_plan(plan: v1::PatchPlan) -> Result<PatchPlan, FieldError> {
    let v1::PatchPlan {
        platform,
        changes,
        more_changes,
        left_out,
        more_left_out,
        groups,
        restarted_units,
        listed_units,
        reboot,
        reboot_left_out,
        removed,
        warnings,
        new_config_files,
        dead_sources,
        failed_scripts,
        put_off,
        differences,
        unchecked,
        matched_patterns: _,
    } = plan;
    at_most("groups", groups.len(), MAX_SERVICES)?;
    let groups = groups.iter().map(|name| required("groups", name)).collect::<Result<BTreeSet<GroupName>, _>>()?;
    Ok(PatchPlan {
        platform: short("platform", &platform)?,
        more_change_count: more_changes.saturating_add(count_beyond(&changes, MAX_PLAN_ITEMS)),
        changes: changes.into_iter().take(MAX_PLAN_ITEMS).map(parse_change).collect(),
        more_left_out_count: more_left_out.saturating_add(count_beyond(&left_out, MAX_PLAN_ITEMS)),
        left_out: left_out.into_iter().take(MAX_PLAN_ITEMS).map(parse_left_out).collect(),
        groups: groups.into_iter().collect(),
        restarted_units: first_units(restarted_units),
        listed_units: first_units(listed_units),
        reboot: cut(reboot),
        reboot_left_out: cut(reboot_left_out),
        removed: removed.into_iter().take(MAX_PLAN_ITEMS).map(parse_change).collect(),
        failed_scripts: first_units(failed_scripts),
        new_config_files: first_units(new_config_files),
        dead_sources: sentences(&dead_sources),
        put_off: sentences(&put_off),
        differences: sentences(&differences),
        unchecked: sentences(&unchecked),
        warnings: warnings
            .into_iter()
            .take(MAX_PENDING_ITEMS)
            .map(|text| clipped(text, MAX_DETAIL_BYTES, Keep::Begin))
            .collect(),
    })
}

pub(super) fn sentences(texts: &[String]) -> Vec<String> {
    texts.iter().take(MAX_PENDING_ITEMS).map(|text| masked(text, MAX_DETAIL_BYTES, Keep::Begin)).collect()
}

fn parse_change(v1::PatchChange { name, from, to, class }: v1::PatchChange) -> PatchChange {
    PatchChange { name: cut(name), from: cut(from), to: cut(to), class: cut(class) }
}

fn parse_left_out(v1::LeftOutPackage { name, version, reason, detail }: v1::LeftOutPackage) -> LeftOutPackage {
    let detail = masked(&detail, MAX_NAME_BYTES, Keep::Begin);
    LeftOutPackage { name: cut(name), version: cut(version), reason: cut(reason).as_str().into(), detail }
}

pub(super) fn cut(text: String) -> String {
    clipped(text, MAX_NAME_BYTES, Keep::Begin)
}

pub(super) fn plan(plan: &PatchPlan) -> v1::PatchPlan {
    let plan = plan.clone();
    let change = |PatchChange { name, from, to, class }| v1::PatchChange { name, from, to, class };
    let left_out = |LeftOutPackage { name, version, reason, detail }| v1::LeftOutPackage {
        name,
        version,
        reason: reason.to_string(),
        detail,
    };
    v1::PatchPlan {
        platform: plan.platform,
        changes: plan.changes.into_iter().map(change).collect(),
        more_changes: plan.more_change_count,
        left_out: plan.left_out.into_iter().map(left_out).collect(),
        more_left_out: plan.more_left_out_count,
        groups: plan.groups.iter().map(ToString::to_string).collect(),
        restarted_units: plan.restarted_units,
        listed_units: plan.listed_units,
        reboot: plan.reboot,
        reboot_left_out: plan.reboot_left_out,
        removed: plan.removed.into_iter().map(change).collect(),
        warnings: plan.warnings,
        new_config_files: plan.new_config_files,
        dead_sources: plan.dead_sources,
        failed_scripts: plan.failed_scripts,
        put_off: plan.put_off,
        differences: plan.differences,
        unchecked: plan.unchecked,
        matched_patterns: Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_that_are_too_large_repeated_or_unreadable_are_refused() {
        let set = |count, version: &str| v1::VersionSet {
            platform: "debian-12/amd64".to_owned(),
            versions: (0..count).map(|number| (format!("lib{number}"), version.to_owned())).collect(),
        };
        assert_eq!(parse_sets(&[set(MAX_VERSIONS, "1:3.0.17-1~deb12u2")]).unwrap().len(), 1);
        for (sets, words) in [
            (vec![set(MAX_VERSIONS + 1, "1")], "too many"),
            (vec![set(MAX_VERSIONS, &"1".repeat(200))], "512 KiB"),
            (vec![set(1, "1"), set(1, "2")], "twice"),
            (vec![set(1, "1, openssh-server 2")], "not one word"),
        ] {
            let error = parse_sets(&sets).unwrap_err();
            assert!(error.problem.contains(words), "{error}");
        }
    }

    #[test]
    fn long_plan_is_cut_and_keeps_its_counts_and_groups() {
        let change = v1::PatchChange { name: "x".repeat(10_000), ..Default::default() };
        let sent = v1::PatchPlan {
            changes: vec![change; 60],
            more_changes: 5,
            left_out: vec![v1::LeftOutPackage::default(); 51],
            groups: ["web.main", "redis.main", "web.main"].map(str::to_owned).into(),
            ..Default::default()
        };
        let shown = plan(&parse_plan(sent).unwrap());
        assert_eq!((shown.changes.len(), shown.more_changes), (50, 15));
        assert_eq!((shown.left_out.len(), shown.more_left_out), (50, 1));
        assert_eq!(shown.changes[0].name.len(), MAX_NAME_BYTES);
        assert_eq!(shown.groups, ["redis.main", "web.main"]);
    }
}
