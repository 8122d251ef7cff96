//! Takes the names of updates out of a view that people share. They would tell every reader where a machine is weak.
//!
//! A schedule loses them earlier, in `Schedule::without_update_names`.
//!
//! # Deliberately absent
//! Events, and the errors of machines. They are free text, and a failure means nothing without its error.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use rollcall_ident::StableSort as _;
use rollcall_proto::v1;
use rollcall_proto::v1::view::Content;
use rollcall_rollout::{Concern, Job, RolloutStatus, State, Subject, Suspects, task_notes};

use super::count;

/// The checks whose findings and concerns name what a machine lacks.
const CHECKS_WITH_NAMES: [&str; 4] = ["night_needs_person", "machines_overdue", "updates_held", "machines_out"];

pub(super) fn remove_update_names(content: &mut Content, state: &State) {
    let lists = VersionLists::of(state);
    match content {
        Content::Overview(overview) => {
            let summaries = overview.needing.iter_mut().chain(&mut overview.groups).chain(&mut overview.tasks);
            summaries.for_each(|summary| unname_summary(summary, state, &lists));
            overview.concerns.iter_mut().for_each(|concern| unname_concern(concern, &lists));
            for finding in overview.doctor.iter_mut().flat_map(|doctor| &mut doctor.findings) {
                lists.remove_from(&mut finding.text);
                if CHECKS_WITH_NAMES.contains(&finding.check.as_str()) {
                    finding.text = only_machines(&finding.text);
                }
            }
            overview.restrictions.iter_mut().for_each(|restriction| lists.remove_from(&mut restriction.subject));
        }
        Content::Rollout(view) => {
            view.group.iter_mut().for_each(|summary| unname_summary(summary, state, &lists));
            let steps = view.machines.iter_mut().chain(&mut view.failures).chain(&mut view.timeline);
            steps.chain(&mut view.step).for_each(unname_step);
        }
        Content::Node(view) => {
            view.chain.iter_mut().for_each(|link| lists.remove_from(&mut link.text));
            view.rollouts.iter_mut().flat_map(|rollout| &mut rollout.steps).for_each(unname_step);
        }
        Content::Nodes(_) | Content::History(_) | Content::Schedule(_) => {}
    }
}

/// The lists of versions that sentences quote: the suspect ones, those that were taken back, and those that need an approval.
struct VersionLists(BTreeSet<String>);

impl VersionLists {
    fn of(state: &State) -> Self {
        let mut lists = BTreeSet::from_iter(state.suspects().values().map(Suspects::summary));
        let taken_back = state.tasks().values().flat_map(|task| task.machines.taken_back.values());
        lists.extend(taken_back.map(|machine| machine.versions.clone()));
        let awaiting = state.open_tasks().filter(|task| task.status == RolloutStatus::AwaitingApproval);
        let notes = awaiting.flat_map(|task| task_notes(state, task));
        lists.extend(notes.filter(|note| matches!(note.kind, "packages" | "patch_warnings")).map(|note| note.text));
        lists.remove("");
        Self(lists)
    }

    fn remove_from(&self, text: &mut String) {
        // ORDER: one list may contain another.
        let mut quoted = Vec::from_iter(self.0.iter().filter(|list| text.contains(*list)));
        quoted.stable_sort_by_key(|list| Reverse(list.len()));
        for list in quoted {
            *text = text.replace(list, "[not shown]");
        }
    }
}

/// Keeps only the number of a plan's packages.
pub(super) fn count_packages(plan: &mut v1::PatchPlan) {
    plan.more_changes = plan.more_changes.saturating_add(count(std::mem::take(&mut plan.changes).len()));
    plan.more_left_out = plan.more_left_out.saturating_add(count(std::mem::take(&mut plan.left_out).len()));
}

fn unname_step(step: &mut v1::Step) {
    let Some(plan) = step.machine.as_mut().and_then(|machine| machine.plan.as_mut()) else { return };
    count_packages(plan);
    for sentences in [&mut plan.put_off, &mut plan.warnings].into_iter().filter(|sentences| !sentences.is_empty()) {
        *sentences = vec![format!("{}, which `rollcall rollout status` shows", sentences.len())];
    }
}

fn unname_summary(summary: &mut v1::GroupSummary, state: &State, lists: &VersionLists) {
    summary.chain.iter_mut().for_each(|link| lists.remove_from(&mut link.text));
    summary.concerns.iter_mut().for_each(|concern| unname_concern(concern, lists));
    let Some(rollout) = summary.rollout.as_mut().filter(|rollout| !rollout.notes.is_empty()) else { return };
    let task = rollout.rollout_id.parse().ok().and_then(|id| state.tasks().get(&id));
    let Some(Job::Patch(patch)) = task.map(|task| &*task.target) else { return };
    let counted =
        patch.sets.iter().filter(|(_, versions)| !versions.is_empty()).map(|(platform, versions)| v1::PlanNote {
            kind: "packages".to_owned(),
            text: format!(
                "{} {} on {platform}",
                versions.len(),
                if versions.len() == 1 { "package" } else { "packages" }
            ),
            ..v1::PlanNote::default()
        });
    rollout.notes.retain(|note| note.kind != "packages");
    rollout.notes.splice(0..0, counted);
    for note in rollout.notes.iter_mut().filter(|note| note.kind == "patch_warnings") {
        note.text = format!("see `rollcall rollout status {}`", rollout.rollout_id);
    }
}

fn unname_concern(concern: &mut v1::Concern, lists: &VersionLists) {
    lists.remove_from(&mut concern.summary);
    lists.remove_from(&mut concern.cause);
}

/// Shortens the cause of a concern about what a schedule's machines lack.
pub(super) fn without_lacked_updates(concern: &Concern, shown: v1::Concern) -> v1::Concern {
    match &concern.subject {
        Subject::Problem(key) if CHECKS_WITH_NAMES.contains(&key.check.as_str()) => {
            v1::Concern { cause: only_machines(&shown.cause), ..shown }
        }
        _ => shown,
    }
}

/// The text of those checks names the machines in its first clause, and their updates in later ones.
fn only_machines(text: &str) -> String {
    text.split_once("; ").map_or_else(|| text.to_owned(), |(first, _)| format!("{first}; `rollcall doctor` says more"))
}
