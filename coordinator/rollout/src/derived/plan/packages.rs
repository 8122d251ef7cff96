//! What the members' package plans change and restart, as notes.

use rollcall_ident::{GroupName, NodeName, ReleaseIdent};

use super::notes::PlanNote;
use crate::derived::remarks::by_commonest_remark;
use crate::model::state::{Group, PackageChange, PackagePlan, Phase, Rollout, State, Step, Way};
use crate::rules::work::candidate::Candidate;

/// The notes on the steps of an active rollout that have not ended.
#[must_use]
pub fn package_notes(state: &State, rollout: &Rollout) -> Vec<PlanNote> {
    let open = rollout.steps.values().take_while(|_| rollout.is_active()).filter(|step| !step.phase.is_settled());
    // Reading a node costs much more than reading its step, and the index knows most queued steps.
    let is_indexed = |step: &Step| {
        step.phase == Phase::Queued && step.way == Way::Forward && step.rank.as_ref().is_some_and(|it| !it.goes_last())
    };
    let may_have_plan = |step: &&Step| !is_indexed(step) || rollout.plans.has_plan_of(step.node);
    let steps = open.filter(may_have_plan).filter_map(|step| Candidate::with_step(state, rollout, step));
    notes_on(&steps.filter_map(|step| Some((&**step.plan()?, &step.node.name))).collect::<Vec<_>>())
}

/// The notes on the last known plans for `target`, whichever rollout has ordered them.
pub(super) fn on_known_plans(state: &State, group: &Group, target: &ReleaseIdent) -> Vec<PlanNote> {
    let behind = state.members(group).filter(|(_, service)| service.release.as_ref() != Some(target));
    notes_on(&behind.filter_map(|(node, service)| Some((&**service.plan_for(target)?, &node.name))).collect::<Vec<_>>())
}

/// What other groups' approvers must know comes first, because a message may be cut.
fn notes_on(plans: &[(&PackagePlan, &NodeName)]) -> Vec<PlanNote> {
    let groups = |groups: &&[GroupName]| groups.iter().map(GroupName::as_str).collect::<Vec<_>>().join(", ");
    let units = |units: &&[String]| units.join(", ");
    [
        of_kind(plans, "moved_groups", |plan| unless_empty(&plan.moved_groups), groups),
        of_kind(plans, "affected_groups", |plan| unless_empty(&plan.affected_groups), groups),
        of_kind(plans, "restarted_units", |plan| unless_empty(&plan.restarted_units), units),
        of_kind(plans, "packages", |plan| Some((&plan.changes[..], plan.more_change_count)), changes),
        of_kind(plans, "stale_units", |plan| unless_empty(&plan.stale_units), units),
    ]
    .concat()
}

fn unless_empty<T>(list: &[T]) -> Option<&[T]> {
    Some(list).filter(|list| !list.is_empty())
}

/// Groups the members by one part of their plans. Only the parts that are shown become text.
fn of_kind<'a, P: Ord>(
    plans: &[(&'a PackagePlan, &'a NodeName)],
    kind: &'static str,
    part_of: impl Fn(&'a PackagePlan) -> Option<P>,
    text_of: impl Fn(&P) -> String,
) -> Vec<PlanNote> {
    let parts = plans.iter().filter_map(|(plan, name)| Some((part_of(plan)?, *name)));
    let text = |part: Option<P>| part.map_or_else(|| "other plans, which are not shown".to_owned(), |it| text_of(&it));
    by_commonest_remark(parts).into_iter().map(|(nodes, part)| PlanNote { kind, nodes, text: text(part) }).collect()
}

fn changes((changes, more_count): &(&[PackageChange], u32)) -> String {
    let words = changes.iter().map(|PackageChange { name, from, to }| match (from, to) {
        (Some(from), Some(to)) => format!("{name} {from} → {to}"),
        (None, Some(to)) => format!("{name} {to} (new)"),
        (Some(from), None) => format!("{name} {from} (removed)"),
        (None, None) => name.clone(),
    });
    let more = (*more_count > 0).then(|| format!("and {more_count} more"));
    words.chain(more).collect::<Vec<_>>().join(", ")
}
