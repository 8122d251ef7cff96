//! What a task does. Approvers read it on the page, in `rollout status` and in their message.

use super::notes::PlanNote;
use crate::derived::remarks::by_commonest_remark;
use crate::model::answer::NameList;
use crate::model::state::State;
use crate::model::task::{Job, PatchPlan, Task};

/// BOUND: the packages of one platform that a note names.
const MAX_PACKAGES: usize = 50;

/// The command of a run. For a patch: its versions, and what the plans of its machines restart.
#[must_use]
pub fn task_notes(state: &State, task: &Task) -> Vec<PlanNote> {
    let on_all = |kind, text| PlanNote { kind, nodes: NameList::default(), text };
    let patch = match &*task.target {
        Job::Patch(patch) => patch,
        Job::Run(run) | Job::RunNow(run) => {
            let kind = if run.reloads { "reloaded_groups" } else { "restarted_groups" };
            let restart =
                run.group.iter().filter(|_| run.restarts || run.reloads).map(|it| on_all(kind, it.to_string()));
            return [on_all("command", task.target.description())].into_iter().chain(restart).collect();
        }
        Job::Drain(_) => return Vec::new(),
    };
    let mut notes = Vec::new();
    for (platform, versions) in patch.sets.iter().filter(|(_, versions)| !versions.is_empty()) {
        let named = versions.iter().take(MAX_PACKAGES).map(|(name, version)| format!("{name} {version}"));
        let more = versions.len().checked_sub(MAX_PACKAGES + 1).map(|count| format!("and {} more", count + 1));
        notes.push(on_all("packages", format!("{} on {platform}", named.chain(more).collect::<Vec<_>>().join(", "))));
    }
    let mut add = |kind, text_of: fn(&PatchPlan) -> String| {
        let plans = task.steps.values().filter_map(|step| Some((step.machine().plan.as_ref()?, step.node)));
        let texts = plans.filter_map(|(plan, node)| Some((text_of(plan), &state.nodes.get(&node)?.name)));
        for (nodes, text) in by_commonest_remark(texts.filter(|(text, _)| !text.is_empty())) {
            notes.push(PlanNote {
                kind,
                nodes,
                text: text.unwrap_or_else(|| "other plans, which are not shown".to_owned()),
            });
        }
    };
    if patch.rollback.is_some() {
        add("packages", |plan| {
            Vec::from_iter(plan.changes.iter().map(|it| format!("{} {}", it.name, it.to))).join(", ")
        });
    }
    add("reboot", |plan| plan.reboot.clone());
    add("removed_packages", |plan| plan.removed.iter().map(|it| it.name.as_str()).collect::<Vec<_>>().join(", "));
    add("restarted_groups", |plan| plan.groups.iter().map(|group| group.as_str()).collect::<Vec<_>>().join(", "));
    add("restarted_units", |plan| plan.restarted_units.join(", "));
    add("stale_units", |plan| plan.listed_units.join(", "));
    add("patch_warnings", |plan| plan.warnings.join("; "));
    add("dead_sources", |plan| plan.dead_sources.join("; "));
    notes
}
