//! Which members use a budget. The answer depends on the [`Cost`] of the member that asks, and is the same for every rule.

use rollcall_ident::{Feature, NodeId};

use crate::legacy;
use crate::model::answer::NameList;
use crate::model::disruption::Cost;
use crate::model::map::Map;
use crate::model::placement::Waiters;
use crate::model::state::{Group, Node, State};
use crate::model::testing::planted::{Planted, is_planted};
use crate::rules::budget::members::Condition;

/// A member that asks to go down.
#[derive(Clone, Copy)]
pub(crate) struct Member<'a> {
    pub(super) state: &'a State,
    pub(super) group: &'a Group,
    pub(super) node: &'a Node,
    pub(super) cost: Cost,
    /// It asks what the answer will be when the running turns have ended well.
    ignores_running_turns: bool,
}

/// One limit on the members that are down together.
pub(super) struct Budget<'a> {
    /// How many may be down, counted with the member that asks.
    pub limit: u32,
    pub sharers: Sharers<'a>,
    /// The indexes that hold the sharers that are not known to be healthy. A refusal names them in this order.
    pub not_healthy: &'a [&'a Map<NodeId, ()>],
    /// Their number, without the member that asks. It comes from the indexes' sizes, and is exact only if that member is
    /// healthy or away. Otherwise it is an upper bound.
    pub not_healthy_count: &'a dyn Fn() -> usize,
    pub overdraft: Overdraft,
}

/// The members that use a budget when they are down.
pub(super) enum Sharers<'a> {
    All,
    Only(&'a dyn Fn(NodeId) -> bool),
}

/// When more disruptions are open than a budget allows. A repair then waits only for work that still runs.
pub(super) enum Overdraft {
    /// The open disruptions of the whole group exceed the limit.
    InGroup,
    /// Those of the other sharers reach the limit.
    AmongSharers,
}

/// The other members that have used a budget up.
pub(super) struct Users<'a> {
    /// The first few.
    pub named: Vec<&'a Node>,
    count: usize,
}

impl Cost {
    pub fn of(state: &State, group: &Group, node: &Node) -> Self {
        if !state.has(Feature::Disruptions) {
            legacy::cost(group, node)
        } else if node.services[&group.name].release.is_none() {
            Self::Unprovisioned
        } else if node.returns_drained(&group.name) {
            // The others have counted on its being switched off.
            Self::Free
        } else if !state.needs_repair(group, node) {
            Self::Healthy
        } else if node.is_down(&group.name) || is_planted(Planted::UnhealthyIsFree) {
            Self::Free
        } else if state.disruptions.get(&node.id).is_some_and(|open| open.has_disturbed(&group.name)) {
            Self::Repair
        } else {
            Self::of_running_unhealthy(state, group, node)
        }
    }

    fn of_running_unhealthy(state: &State, group: &Group, node: &Node) -> Self {
        if counts_only_turns(state, group, node) {
            Self::Unhealthy
        } else if Condition::of(group, node) == Condition::Warning {
            Self::Warning
        } else {
            Self::Critical
        }
    }
}

/// Whether an unhealthy member that runs ignores the members that are worse off.
fn counts_only_turns(state: &State, group: &Group, node: &Node) -> bool {
    !state.has(Feature::OrderedHealth)
        || node.is_let_go
        || (node.out.is_some() && !group.updated_while_out.contains_key(&node.id))
        || is_planted(Planted::UnhealthyCountsOnlyTurns)
}

impl<'a> Member<'a> {
    pub fn new(state: &'a State, group: &'a Group, node: &'a Node) -> Self {
        Self { state, group, node, cost: Cost::of(state, group, node), ignores_running_turns: false }
    }

    pub fn after_running_turns(self) -> Self {
        Self { ignores_running_turns: true, ..self }
    }

    /// For an unannounced reboot, which repairs no other service. One that a power cut has hit in this turn may serve
    /// again before it passes a check.
    pub fn without_repair(self) -> Self {
        if self.cost != Cost::Repair || !self.state.has(Feature::OrderedHealth) {
            return self;
        }
        Self { cost: Cost::of_running_unhealthy(self.state, self.group, self.node), ..self }
    }

    /// For a member that warns or is critical: those in an open disruption or worse off, without the discounted ones.
    fn worse_off(&self) -> Option<&'a Map<NodeId, ()>> {
        match self.cost {
            Cost::Warning => Some(&self.group.worse_than_warning),
            Cost::Critical => Some(&self.group.worse_than_critical),
            Cost::Free | Cost::Healthy | Cost::Unhealthy | Cost::Repair | Cost::Unprovisioned => None,
        }
    }

    /// The members to which each set's budgets give the same answer as to this one.
    pub(crate) fn waiters(&self) -> Waiters {
        let id = self.node.id;
        if self.group.discounted.contains_key(&id) {
            return Waiters::Only(id);
        }
        if !self.group.disrupted.contains_key(&id) {
            return Waiters::Healthy;
        }
        match self.cost {
            _ if self.worse_off().is_some_and(|worse_off| worse_off.contains_key(&id)) => Waiters::Only(id),
            Cost::Warning => Waiters::Warning,
            Cost::Critical => Waiters::Critical,
            Cost::Free | Cost::Healthy | Cost::Unhealthy | Cost::Repair | Cost::Unprovisioned => Waiters::Only(id),
        }
    }

    /// Whether another member is missing from a majority, for this one.
    pub(crate) fn misses(&self, other: NodeId) -> bool {
        self.worse_off().unwrap_or(&self.group.disrupted).contains_key(&other)
            || self.group.discounted.contains_key(&other)
    }

    /// The number of other members in an index.
    pub(super) fn others_in(&self, index: &Map<NodeId, ()>) -> usize {
        index.len() - usize::from(!index.is_empty() && index.contains_key(&self.node.id))
    }
}

impl Budget<'_> {
    /// Checks that the budget has room for `member`.
    pub fn check<'m>(&self, member: &Member<'m>) -> Result<(), Users<'m>> {
        if is_planted(Planted::NoBudget) {
            return Ok(());
        }
        match member.cost {
            Cost::Free | Cost::Unprovisioned => Ok(()),
            Cost::Healthy => self.check_not_healthy(member),
            Cost::Warning => self.check_worse_off(member, &member.group.worse_than_warning),
            Cost::Critical => self.check_worse_off(member, &member.group.worse_than_critical),
            Cost::Repair if self.is_overdrawn(member) => self.check_at_work(member),
            Cost::Repair | Cost::Unhealthy => self.check_open(member),
        }
    }

    /// Counts the sharers that are not known to be healthy.
    fn check_not_healthy<'m>(&self, member: &Member<'m>) -> Result<(), Users<'m>> {
        let users = self.not_healthy.iter().flat_map(|index| self.other_sharers_in(index, member));
        self.check_limit(member, (self.not_healthy_count)(), users)
    }

    /// Counts the sharers that are in an open disruption, out, or worse off than the member.
    fn check_worse_off<'m>(&self, member: &Member<'m>, worse_off: &Map<NodeId, ()>) -> Result<(), Users<'m>> {
        let missing = [&member.group.discounted, worse_off];
        let users = || {
            let pairs = self.not_healthy.iter().flat_map(|index| missing.map(|missing| (*index, missing)));
            pairs.flat_map(|(index, missing)| {
                // Either can hold the whole group.
                let (smaller, larger) = if index.len() < missing.len() { (index, missing) } else { (missing, index) };
                self.other_sharers_in(smaller, member).filter(|id| larger.contains_key(id))
            })
        };
        let count = match self.sharers {
            Sharers::All => member.others_in(worse_off),
            Sharers::Only(_) => users().take((self.not_healthy_count)()).count(),
        };
        self.check_limit(member, count, users())
    }

    /// Counts the sharers with an open disruption.
    fn check_open<'m>(&self, member: &Member<'m>) -> Result<(), Users<'m>> {
        self.check_limit(member, self.open_count(member), self.other_sharers_in(&member.group.open, member))
    }

    /// Counts the sharers whose disruption is still at work.
    fn check_at_work<'m>(&self, member: &Member<'m>) -> Result<(), Users<'m>> {
        let is_at_work = |id: &NodeId| !member.state.disruptions[id].is_work_over();
        let users = || self.other_sharers_in(&member.group.open, member).filter(is_at_work);
        self.check_limit(member, users().count(), users())
    }

    /// Reads `users` only for a refusal, and only as many as it names.
    fn check_limit<'m>(
        &self,
        member: &Member<'m>,
        count: usize,
        users: impl Iterator<Item = NodeId>,
    ) -> Result<(), Users<'m>> {
        if count < self.limit as usize {
            return Ok(());
        }
        if member.ignores_running_turns {
            let lasting = users.filter(|id| !member.state.has_running_turn(*id)).take(self.limit as usize).count();
            return if lasting < self.limit as usize { Ok(()) } else { Err(Users { named: Vec::new(), count }) };
        }
        let named = users.take(count.min(NameList::MAX_NAMED)).map(|id| &member.state.nodes[&id]).collect();
        Err(Users { named, count })
    }

    fn is_overdrawn(&self, member: &Member<'_>) -> bool {
        match self.overdraft {
            Overdraft::InGroup => member.group.open.len() > self.limit as usize,
            Overdraft::AmongSharers => self.open_count(member) >= self.limit as usize,
        }
    }

    fn open_count(&self, member: &Member<'_>) -> usize {
        match self.sharers {
            Sharers::All => member.others_in(&member.group.open),
            Sharers::Only(_) => self.other_sharers_in(&member.group.open, member).count(),
        }
    }

    fn other_sharers_in(&self, index: &Map<NodeId, ()>, member: &Member<'_>) -> impl Iterator<Item = NodeId> {
        index.keys().copied().filter(move |id| *id != member.node.id && self.sharers.contain(*id))
    }
}

impl Sharers<'_> {
    fn contain(&self, id: NodeId) -> bool {
        match self {
            Self::All => true,
            Self::Only(is_sharer) => is_sharer(id),
        }
    }
}

impl Users<'_> {
    pub fn names(&self) -> NameList {
        NameList::of(self.named.iter().map(|user| &user.name), self.count)
    }
}
