//! What the members had last reported when the log let a turn pass a commit point.
//!
//! A peer may apply several entries at once, so the decision lies between two states. A report that changed between them
//! is not known for sure.

use std::collections::{BTreeMap, BTreeSet};

use rollcall_ident::{Fence, GroupName, NodeId, Revision, RolloutId};
use rollcall_rollout::{Health, Node, Scope, Stage, State, Work};

/// A member's last report, from the best to the worst.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Report {
    Healthy,
    Warning,
    Critical,
    /// It is stopped, has no session, or is held.
    Down,
}

/// Whether an operator had taken a node out.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Absence {
    /// It was not out.
    Counts,
    /// It was out, and its group and sets were promised a majority.
    KeepsMajority,
    /// It was out without that promise.
    Waived,
}

/// What Rollcall knew of one member when it decided.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Known {
    pub report: Report,
    pub absence: Absence,
    pub is_voter: bool,
    /// An operator has let its node go.
    pub is_let_go: bool,
}

/// One decision to drain or to stop.
#[derive(Debug, Clone, Default)]
pub(super) struct Permit {
    /// The log held everything up to this revision before it decided.
    pub knew_up_to: Revision,
    /// The turn is that of a drained node, for work that it has missed.
    pub is_return: bool,
    /// If the turn continues earlier ones, from which this group's member had not come back: the first one's fence.
    pub continues_turn: Option<Fence>,
    /// How many nodes without a group the operator has let this work take down, if the work is a task.
    pub ungrouped_parallel: Option<usize>,
    /// The members whose reports are known for sure, by name.
    pub members: BTreeMap<String, Known>,
    /// The members that an operator had taken out with `node drain`.
    pub drained: BTreeMap<String, Absence>,
}

/// The decisions of a run, as they concern one group or the nodes without a group.
pub(super) struct Permits {
    group: Option<GroupName>,
    latest: Option<State>,
    /// The turns of each node that were seen to involve the group.
    involved_under: BTreeMap<NodeId, BTreeSet<Fence>>,
    /// The group's rollouts that gave a step to a node while it was out.
    stepped_while_out: BTreeSet<(NodeId, RolloutId)>,
    permits: BTreeMap<(Fence, Stage), (Scope, Permit)>,
}

impl Permits {
    pub fn new(group: Option<GroupName>) -> Self {
        Self {
            group,
            latest: None,
            involved_under: BTreeMap::new(),
            stepped_while_out: BTreeSet::new(),
            permits: BTreeMap::new(),
        }
    }

    /// The decision that let the turn with this fence enter `stage`.
    pub fn get(&self, fence: Fence, stage: Stage) -> Option<&Permit> {
        self.permits.get(&(fence, stage)).map(|(_, permit)| permit)
    }

    /// Records the decisions that have led to `state`. Returns false if that state is not the newest.
    pub fn reached(&mut self, state: &State) -> bool {
        if self.latest.as_ref().is_some_and(|latest| latest.revision() >= state.revision()) {
            return false;
        }
        for (node, open) in state.disruptions().iter() {
            if self.group.as_ref().is_none_or(|group| open.covers(group)) {
                self.involved_under.entry(*node).or_default().insert(open.fence);
            }
            if let Work::Step(group, rollout) = &open.work
                && self.group.as_ref() == Some(group)
                && state.nodes()[node].out.is_some()
            {
                self.stepped_while_out.insert((*node, *rollout));
            }
        }
        let Some(before) = self.latest.replace(state.clone()) else { return true };
        for (id, open) in state.disruptions().iter().filter(|(_, open)| matches!(open.stage, Stage::Drain | Stage::Act))
        {
            let key = (open.fence, open.stage);
            // A step that needs an unannounced reboot passes the commit points again, for the whole machine.
            if self.permits.get(&key).is_some_and(|(scope, _)| *scope == open.scope) {
                continue;
            }
            let known = |node: &Node| Some((node.name.to_string(), self.known(node.id, [&before, state])?));
            let mut earlier_turns = self.involved_under.get(id).into_iter().flatten();
            let was_involved = earlier_turns.any(|fence| (open.first_fence..open.fence).contains(fence));
            let drained = [&before, state].into_iter().flat_map(|it| it.nodes().values());
            let drained = drained.filter(|node| node.is_drained());
            let task = if let Work::Task(task) = &open.work { state.tasks().get(task) } else { None };
            let permit = Permit {
                ungrouped_parallel: task.map(|task| task.target.ungrouped_parallel() as usize),
                drained: drained.map(|it| (it.name.to_string(), self.absence(it.id, [&before, state]))).collect(),
                is_return: [&before, state].iter().any(|it| it.nodes().get(id).is_some_and(Node::is_returning)),
                knew_up_to: before.revision(),
                continues_turn: was_involved.then_some(open.first_fence),
                members: state.nodes().values().filter_map(known).collect(),
            };
            self.permits.insert(key, (open.scope.clone(), permit));
        }
        true
    }

    /// What both states say of a member, if they agree and no operator overrides its health.
    fn known(&self, id: NodeId, states: [&State; 2]) -> Option<Known> {
        let [earlier, node] = [states[0].nodes().get(&id)?, states[1].nodes().get(&id)?];
        let Some(group) = &self.group else {
            return Some(Known {
                report: Report::Healthy,
                absence: Absence::Counts,
                is_voter: false,
                is_let_go: false,
            });
        };
        let [before, service] = [earlier.services.get(group)?, node.services.get(group)?];
        let is_away = node.session().is_none();
        let has_same_check = (before.health, before.health_since) == (service.health, service.health_since)
            && before.instance == service.instance;
        let is_steady = earlier.presence == node.presence && earlier.hold == node.hold && (is_away || has_same_check);
        let is_overridden = earlier.health_override.is_some() || node.health_override.is_some();
        if !is_steady || is_overridden || before.release.is_none() {
            return None;
        }
        let report = match service.health {
            _ if is_away || node.hold.is_some() => Report::Down,
            Health::Healthy => Report::Healthy,
            Health::Warning => Report::Warning,
            _ if service.instance.is_none() => Report::Down,
            _ => Report::Critical,
        };
        let absence = self.absence(id, states);
        let is_voter = before.facts.voters.is_some() && service.facts.voters.is_some();
        Some(Known { report, absence, is_voter, is_let_go: earlier.is_let_go || node.is_let_go })
    }

    fn absence(&self, id: NodeId, states: [&State; 2]) -> Absence {
        // `node out` promises a majority only once the node's last turn has ended.
        let is_in_turn = states.iter().any(|state| state.disruptions().contains_key(&id));
        // A member that the active rollout has updated counts as usual, so nobody has promised a majority beside it.
        let mut active = states.iter().filter_map(|state| state.active_rollout(self.group.as_ref()?));
        let counts_again = active.any(|rollout| self.stepped_while_out.contains(&(id, rollout.id)));
        match states.map(|state| state.nodes().get(&id).and_then(|node| node.out.as_ref())) {
            [None, None] => Absence::Counts,
            [Some(old), Some(new)] if old == new && !new.waives_majority && !is_in_turn && !counts_again => {
                Absence::KeepsMajority
            }
            _ => Absence::Waived,
        }
    }
}
