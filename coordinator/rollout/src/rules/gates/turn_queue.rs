//! The one queue of steps and locks: repairs first, then steps, then locks, each by age.
//!
//! A waiter holds back a later one that would take what it needs, but only while nothing except running turns blocks it.
//! Those end, so later waiters can't starve it, and one that waits for a dead member or a window holds up nobody.

use rollcall_ident::{Feature, GroupName, NodeId};

use crate::model::answer::WaitingOn;
use crate::model::disruption::Cost;
use crate::model::map::Map;
use crate::model::placement::shared_domain_of;
use crate::model::state::{Group, Node, Rollout, RolloutOf, Seniority, Step, member_count};
use crate::rules::gates::task_step::TaskStep;
use crate::rules::gates::waiter::Waiter;
use crate::rules::work::candidate::Candidate;

/// BOUND: the earlier locks of each group that a waiter looks at. A lock behind them gains its priority as they leave.
const MAX_EARLIER_LOCKS: usize = 16;

/// BOUND: the kinds of machines of each task that a waiter looks at.
const MAX_EARLIER_KINDS: usize = 16;

/// How far a waiter is from its grant.
pub(crate) enum Prospect {
    /// It gets its grant when the running turns of these nodes have ended. There may be none.
    After(Vec<NodeId>),
    /// Something else blocks it.
    Blocked,
}

/// Checks that no earlier waiter holds this one back. `prospect_of` asks the other gates.
pub(crate) fn has_no_earlier(
    waiter: &Waiter<'_>,
    prospect_of: impl Fn(&Waiter<'_>) -> Prospect,
) -> Result<(), WaitingOn> {
    let Some(own) = seniority_of(waiter).filter(|_| waiter.state().has(Feature::OneQueue)) else { return Ok(()) };
    let holds_back = |earlier: &Waiter<'_>| {
        may_take_from(waiter, earlier, &[])
            && matches!(prospect_of(earlier), Prospect::After(turns) if may_take_from(waiter, earlier, &turns))
    };
    let steps = next_steps(*waiter).chain(next_task_steps(*waiter)).filter(|other| seniority_of(other) < Some(own));
    match steps.chain(earlier_locks(*waiter, own)).find(holds_back) {
        Some(earlier) => {
            Err(WaitingOn::EarlierWaiter { node: earlier.node().name.clone(), rollout: earlier.rollout() })
        }
        None => Ok(()),
    }
}

fn seniority_of(waiter: &Waiter<'_>) -> Option<Seniority> {
    let (is_repair, age) = match waiter {
        Waiter::Step(step) => (step.is_repair(), age_of(step.rollout, step.step)),
        Waiter::Task(step) => (step.is_repair(), age_of(step.task, step.step)),
        Waiter::Lock(state, node) => return Some(state.locks.get(&node.id)?.place.as_ref()?.seniority()),
    };
    Some(Seniority { is_routine: !is_repair, is_lock: false, age, node: waiter.node().id })
}

/// The work of a schedule queues again after each grant, so that its patch and its upgrades can't starve each other.
fn age_of(work: &Rollout<impl RolloutOf>, step: &Step) -> u64 {
    match work.queued_since {
        Some(_) if step.machine().setback.is_some() => u64::MAX,
        Some(revision) => revision.0,
        None => work.id.0,
    }
}

/// The next steps of the other rollouts in the node's groups, and of the reboots that wait for one of those groups.
fn next_steps(waiter: Waiter<'_>) -> impl Iterator<Item = Waiter<'_>> {
    let state = waiter.state();
    let of_groups = state.groups_of(waiter.node()).filter_map(|(group, _)| group.active_rollout);
    let reboots = state.blocked_reboots.keys().copied();
    let others = of_groups.chain(reboots).filter(move |id| waiter.rollout() != Some(*id));
    let moving = others.filter_map(|id| state.rollouts.get(&id)).filter(|rollout| rollout.status.is_moving());
    moving.filter_map(move |rollout| Candidate::first(state, rollout)).map(Waiter::Step)
}

/// The next steps of the other tasks that share a group with the node.
fn next_task_steps(waiter: Waiter<'_>) -> impl Iterator<Item = Waiter<'_>> {
    let (state, node) = (waiter.state(), waiter.node());
    let others = state.open_tasks().filter(move |task| waiter.rollout() != Some(task.id) && task.is_moving());
    let sharing = others
        .filter(|task| task.kind.takes_turns() && node.services.keys().any(|name| task.machines.groups.contains(name)));
    sharing.flat_map(move |task| {
        let firsts = task.machines.queue.first_of_each_kind().take(MAX_EARLIER_KINDS);
        firsts.filter_map(move |place| TaskStep::new(state, task, place.node)).map(Waiter::Task)
    })
}

fn earlier_locks(waiter: Waiter<'_>, own: Seniority) -> impl Iterator<Item = Waiter<'_>> {
    let state = waiter.state();
    let of_group = move |group: &GroupName| {
        let earlier = (group.clone(), Seniority::default())..(group.clone(), own);
        state.locks_in_order.range(earlier).take(MAX_EARLIER_LOCKS)
    };
    let locks = waiter.node().services.keys().flat_map(of_group);
    locks.map(move |((_, lock), ())| Waiter::Lock(state, &state.nodes[&lock.node]))
}

fn is_counted_in(waiter: &Waiter<'_>, group: &GroupName) -> bool {
    waiter.node().services.get(group).is_some_and(|service| service.release.is_some()) && waiter.uses_budget_of(group)
}

/// Whether the turn of `waiter` could block `earlier`, once the turns of the nodes `ending` are over.
fn may_take_from(waiter: &Waiter<'_>, earlier: &Waiter<'_>, ending: &[NodeId]) -> bool {
    let (state, nodes) = (waiter.state(), [waiter.node(), earlier.node()]);
    let is_shared = |group: &&Group| is_counted_in(waiter, &group.name) && is_counted_in(earlier, &group.name);
    let needs_room = |group: &&Group| Cost::of(state, group, earlier.node()) != Cost::Free;
    let mut groups = state.groups_of(waiter.node()).map(|(group, _)| group).filter(is_shared).filter(needs_room);
    waiter.node().id == earlier.node().id || groups.any(|group| competes_in(group, nodes, ending))
}

/// Whether two members compete for one of the group's budgets.
fn competes_in(group: &Group, nodes: [&Node; 2], ending: &[NodeId]) -> bool {
    let policy = &group.policy;
    let may_share_a_set = || match nodes.map(|node| group.layout.sets_of(node.id)) {
        [Some(first), Some(second)] => first.as_slice().iter().any(|set| second.contains(set)),
        _ => true,
    };
    let are_in_two_domains = || {
        let [first, second] = nodes.map(|node| shared_domain_of(group, node));
        first.is_none() || first != second
    };
    // The end of a member's turn makes room in the budgets of the whole group.
    let gains_room = |members: &Map<NodeId, ()>| ending.iter().any(|id| members.contains_key(id));
    let is_last_place = group.disrupted.len() + 1 >= policy.max_unavailable.of(member_count(group)) as usize;
    let are_voters = nodes.iter().all(|node| group.voters.contains_key(&node.id));
    (policy.limits_sets() && may_share_a_set())
        || (!policy.failure_domain.is_empty() && are_in_two_domains())
        || (is_last_place && !gains_room(&group.open))
        || (are_voters && !gains_room(&group.voters))
}
