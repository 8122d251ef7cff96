//! The one queue of steps and locks: repairs first, then steps, then locks, each by age.
//!
//! A waiter holds back a later one that would take what it needs, but only while nothing except running turns blocks it.
//! Those end, so later waiters can't starve it, and one that waits for a dead member or a window holds up nobody.

use rollcall_ident::{Feature, GroupName, NodeId};

use crate::model::answer::WaitingOn;
use crate::model::disruption::Cost;
use crate::model::map::Map;
use crate::model::placement::shared_domain_of;
use crate::model::state::{Group, Node, Seniority, State, member_count};
use crate::rules::candidate::Candidate;
use crate::rules::task_step::TaskStep;

/// BOUND: the earlier locks of each group that a waiter looks at. A lock behind them gains its priority as they leave.
const MAX_EARLIER_LOCKS: usize = 16;

/// BOUND: the kinds of machines of each task that a waiter looks at.
const MAX_EARLIER_KINDS: usize = 16;

/// A step or a lock that waits for its grant.
#[derive(Clone, Copy)]
pub(crate) struct Waiter<'a> {
    pub state: &'a State,
    pub node: &'a Node,
    /// The step of a group's rollout. Without it and `task`, the node's lock waits.
    pub step: Option<Candidate<'a>>,
    pub task: Option<TaskStep<'a>>,
}

/// How far a waiter is from its grant.
pub(crate) enum Prospect {
    /// It gets its grant when the running turns of these nodes have ended. There may be none.
    After(Vec<NodeId>),
    /// Something else blocks it.
    Blocked,
}

impl<'a> Waiter<'a> {
    /// Checks that no earlier waiter holds this one back. `prospect_of` asks the other gates.
    pub fn has_no_earlier(&self, prospect_of: impl Fn(&Waiter<'_>) -> Prospect) -> Result<(), WaitingOn> {
        let Some(own) = self.seniority().filter(|_| self.state.has(Feature::OneQueue)) else { return Ok(()) };
        let holds_back = |earlier: &Waiter<'_>| {
            self.may_take_from(earlier, &[])
                && matches!(prospect_of(earlier), Prospect::After(turns) if self.may_take_from(earlier, &turns))
        };
        match self.earlier_steps(own).chain(self.earlier_tasks(own)).chain(self.earlier_locks(own)).find(holds_back) {
            Some(Waiter { node, step, task, .. }) => {
                let rollout = step.map(|step| step.rollout.id).or(task.map(|step| step.task.id));
                Err(WaitingOn::EarlierWaiter { node: node.name.clone(), rollout })
            }
            None => Ok(()),
        }
    }

    fn seniority(&self) -> Option<Seniority> {
        if let Some(it) = self.task {
            return Some(Seniority {
                is_routine: !it.is_repair(),
                is_lock: false,
                age: it.task.id.0,
                node: self.node.id,
            });
        }
        let Some(step) = self.step else {
            return Some(self.state.locks.get(&self.node.id)?.place.as_ref()?.seniority());
        };
        Some(Seniority { is_routine: !step.is_repair(), is_lock: false, age: step.rollout.id.0, node: self.node.id })
    }

    /// The next steps of the rollouts in the node's groups, and of the reboots that wait for one of those groups.
    fn earlier_steps(&self, own: Seniority) -> impl Iterator<Item = Self> {
        let Self { state, node, step, .. } = *self;
        let of_groups = state.groups_of(node).filter_map(|(group, _)| group.active_rollout);
        let reboots = state.blocked_reboots.keys().copied();
        let others = of_groups.chain(reboots).filter(move |id| step.is_none_or(|step| step.rollout.id != *id));
        let moving = others.filter_map(|id| state.rollouts.get(&id)).filter(|rollout| rollout.status.is_moving());
        let steps = moving.filter_map(move |rollout| Candidate::first(state, rollout));
        let waiters = steps.map(move |step| Self { state, node: step.node, step: Some(step), task: None });
        waiters.filter(move |waiter| waiter.seniority() < Some(own))
    }

    /// The next steps of the other tasks that share a group with the node.
    fn earlier_tasks(&self, own: Seniority) -> impl Iterator<Item = Self> {
        let Self { state, node, task, .. } = *self;
        let others = state.open_tasks().filter(move |it| task.is_none_or(|own| own.task.id != it.id));
        let sharing = others
            .filter(|it| it.status.is_moving() && node.services.keys().any(|name| it.machines.groups.contains(name)));
        let steps = sharing.flat_map(move |it| {
            let firsts = it.machines.queue.first_of_each_kind().take(MAX_EARLIER_KINDS);
            firsts.filter_map(move |place| TaskStep::new(state, it, place.node))
        });
        let waiters = steps.map(move |step| Self { state, node: step.node, step: None, task: Some(step) });
        waiters.filter(move |waiter| waiter.seniority() < Some(own))
    }

    fn earlier_locks(&self, own: Seniority) -> impl Iterator<Item = Self> {
        let state = self.state;
        let of_group = move |group: &GroupName| {
            let earlier = (group.clone(), Seniority::default())..(group.clone(), own);
            state.locks_in_order.range(earlier).take(MAX_EARLIER_LOCKS)
        };
        let locks = self.node.services.keys().flat_map(of_group);
        locks.map(move |((_, lock), ())| Self { state, node: &state.nodes[&lock.node], step: None, task: None })
    }

    fn takes_down(&self, group: &GroupName) -> bool {
        self.node.services.get(group).is_some_and(|service| service.release.is_some())
            && self.step.is_none_or(|step| step.group.name == *group || step.takes_down(group))
            && self.task.is_none_or(|step| step.scope().contains(group))
    }

    /// Whether this waiter's turn could block `earlier`, once the turns of the nodes `ending` are over.
    fn may_take_from(&self, earlier: &Waiter<'_>, ending: &[NodeId]) -> bool {
        let is_shared = |group: &&Group| self.takes_down(&group.name) && earlier.takes_down(&group.name);
        let needs_room = |group: &&Group| Cost::of(self.state, group, earlier.node) != Cost::Free;
        let mut groups = self.state.groups_of(self.node).map(|(group, _)| group).filter(is_shared).filter(needs_room);
        self.node.id == earlier.node.id || groups.any(|group| competes_in(group, [self.node, earlier.node], ending))
    }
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
