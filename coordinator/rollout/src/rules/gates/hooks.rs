//! No turn takes a running member down without hooks, if its group has a release with some.
//!
//! A unit that was adopted without a release has none of its own, and borrows those of its group.

use rollcall_ident::{Feature, ReleaseIdent};

use crate::model::answer::WaitingOn;
use crate::model::state::{Group, Node, Phase, Service, State};
use crate::rules::gates::waiter::Waiter;
use crate::rules::work::turn_rules::TurnRule;

/// The release whose hooks a member without one borrows. A member has run it, so it needs no approval.
pub(crate) fn release_with_hooks<'a>(state: &'a State, group: &'a Group) -> Option<&'a ReleaseIdent> {
    let reached = group.target.as_ref().filter(|_| group.settled);
    let latest = state.latest_rollout(&group.name);
    let reached_earlier = latest.filter(|latest| latest.was_settled).and_then(|latest| latest.previous.as_ref());
    let adopted = group.assignment.as_ref().and_then(|it| Some(&it.adopted.values().next()?.release));
    let begun = latest.filter(|it| it.going_back.is_none() && it.tally.of(Phase::Succeeded) > 0).map(|it| &it.target);
    let candidates = [reached, reached_earlier, group.former_hooks.as_ref(), adopted, begun];
    candidates.into_iter().flatten().find(|release| !release.is_placeholder())
}

/// Whether the member has no release of its own, and is not known to have borrowed hooks.
pub(crate) fn lacks_hooks(node: &Node, service: &Service) -> bool {
    // An older agent borrows those of each release that it fetches for an approved rollout, and does not say so.
    let has_fetched = || {
        let prefetch = service.prefetch.as_ref().filter(|_| !service.fetched.is_before_approval);
        prefetch.is_some_and(|it| it.outcome.is_ok() && !it.release.is_placeholder())
    };
    service.release.as_ref().is_some_and(ReleaseIdent::is_placeholder)
        && !service.facts.has_borrowed_hooks
        && (node.knows(Feature::DrainFacts) || !has_fetched())
}

/// INVARIANT I-63: every running service that the turn takes down has hooks, unless an operator skips them.
pub(crate) fn services_have_hooks(waiter: &Waiter<'_>) -> Result<(), WaitingOn> {
    let (state, node) = (waiter.state(), waiter.node());
    // The step of an update waits for its release, whose hooks the member then borrows.
    let fetches_hooks = |group: &Group| matches!(waiter, Waiter::Step(step) if step.group.name == group.name && !step.rollout.kind.is_restart());
    let lacking = state.groups_of(node).filter(|(_, service)| lacks_hooks(node, service) && service.instance.is_some());
    let mut lacking = lacking.filter(|(group, _)| waiter.takes_down(&group.name) && !fetches_hooks(group));
    match lacking.find_map(|(group, _)| Some((group, release_with_hooks(state, group)?))) {
        Some((group, release)) if !waiter.skips_drain() && state.follows(waiter.kind(), TurnRule::NeedsHooks) => {
            Err(WaitingOn::HooksMissing {
                node: node.name.clone(),
                group: group.name.clone(),
                release: release.clone(),
            })
        }
        _ => Ok(()),
    }
}
