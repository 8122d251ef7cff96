//! Converts the machines' plans of a patch to the types with which its versions are chosen.

use rollcall_proto::v1;
use rollcall_upgrades::VersionSets;
use rollcall_upgrades::patch::{MachinePlan, Survey};

/// Converts the answers of `TaskService/Plan`.
pub fn survey_of(machines: &[v1::MachinePlan], keeps_going: bool) -> Survey {
    let mut survey = Survey { keeps_going, ..Survey::default() };
    for machine in machines {
        let name = machine.node_name.clone();
        match (machine.skipped.as_str(), &machine.patch) {
            ("", _) if !machine.problem.is_empty() => survey.answers.push((name, Err(machine.problem.clone()))),
            ("", Some(plan)) => survey.answers.push((name, Ok(plan_of(plan)))),
            ("", None) => survey.answers.push((name, Err("it has sent no plan".to_owned()))),
            ("offline", _) => survey.offline.push(name),
            ("agent_too_old", _) => survey.too_old.push(name),
            _ => {}
        }
    }
    survey
}

fn plan_of(plan: &v1::PatchPlan) -> MachinePlan {
    let not_offered = plan.left_out.iter().filter(|package| package.reason == "not_offered");
    MachinePlan {
        platform: plan.platform.clone(),
        updates: plan.changes.iter().map(|change| (change.name.clone(), change.to.clone())).collect(),
        left_out: plan.left_out.iter().map(|package| package.name.clone()).collect(),
        not_offered: not_offered.map(|package| (package.name.clone(), package.version.clone())).collect(),
        matched_patterns: plan.matched_patterns.clone(),
        has_dead_source: !plan.dead_sources.is_empty(),
        has_work: has_work(plan),
    }
}

/// Whether the machine would install, remove, restart or reboot something.
pub fn has_work(plan: &v1::PatchPlan) -> bool {
    let changes_packages = !plan.changes.is_empty() || plan.more_changes > 0 || !plan.removed.is_empty();
    changes_packages || !plan.groups.is_empty() || !plan.restarted_units.is_empty() || !plan.reboot.is_empty()
}

/// Converts the versions for a request.
pub fn sets_to_wire(sets: &VersionSets) -> Vec<v1::VersionSet> {
    let converted = sets.iter().map(|(platform, versions)| v1::VersionSet {
        platform: platform.to_owned(),
        versions: versions.clone().into_iter().collect(),
    });
    converted.collect()
}
