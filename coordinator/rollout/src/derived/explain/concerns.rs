//! The links for a group's own concerns, and the opening of a chain whose subject is in trouble.

use rollcall_ident::{Millis, NodeId};

use super::degraded::Degradation;
use super::drain::out_advice;
use super::logs::log_advice;
use super::member::{away_advice, health_advice, repair, start_advice};
use super::{Chain, MAX_STEPS, adoption_advice, recovery_advice, undo_advice};
use crate::derived::advice::{Action, Advice, AdviceList};
use crate::model::concern::{Concern, ConcernKind, Subject};
use crate::model::log::Stamp;
use crate::model::problem::ProblemKey;
use crate::model::state::{Group, RolloutKind, State};
use crate::rules::concerns::Assessment;
use crate::rules::concerns::notices::{group_facts, outage_facts};
use crate::rules::concerns::outage::fails_undrain;
use crate::rules::concerns::problems::severity_of;

/// An update is the likely cause if a member fails within this time after it.
const SOON_AFTER_UPDATE: Millis = Millis::from_secs(24 * 3600);

/// What to do about a group's members that are down. `None` if there are none.
pub(crate) fn down_advice(state: &State, group: &Group) -> Option<AdviceList> {
    let node = state.node_named(&group_facts(state, group)?.node)?;
    if node.is_departed() {
        return Some(away_advice(state, node, None));
    }
    let undo = undo_of_recent_update(state, group, node.services[&group.name].health_since);
    let log = log_advice(&group.name, &node.name, None);
    // Waiting is no advice for a group that is down, and taking one member out does not help it.
    let repair = health_advice(state, group, node).without(|it| matches!(it, Action::Wait | Action::Out { .. }));
    Some(log.or(undo).or(repair).or(start_advice(state, group, node)).accepted_by(state))
}

/// What brings the lost part of a group back. `None` if it has lost none.
pub(crate) fn outage_advice(state: &State, group: &Group) -> Option<AdviceList> {
    let facts = outage_facts(state, group)?;
    let drained = facts.drained.named().first().map(|name| out_advice(state, name)).unwrap_or_default();
    let failed = facts.failed.named().first().and_then(|name| state.node_named(name)).map(|node| {
        match state.disruptions.get(&node.id) {
            _ if node.session().is_none() => away_advice(state, node, None),
            Some(open) if fails_undrain(state, group, node) => recovery_advice(state, node, open),
            _ => repair(group, node, "").or(start_advice(state, group, node)),
        }
    });
    // Taking one more member out does not help.
    let failed = failed.unwrap_or_default().without(|it| matches!(it, Action::Wait | Action::Out { .. }));
    Some(failed.or(drained).accepted_by(state))
}

fn undo_of_recent_update(state: &State, group: &Group, failed_at: Stamp) -> Option<Advice> {
    let mut own = state.rollouts_of(&group.name).into_iter().rev();
    let update = own.find(|it| {
        it.kind != RolloutKind::CatchUp && !it.kind.is_restart() && !it.is_repair() && !it.has_changed_nothing()
    });
    let update = update.filter(|it| it.kind == RolloutKind::Update)?;
    let is_soon = failed_at.cluster_time.since(update.ended.as_ref()?.at.cluster_time) <= SOON_AFTER_UPDATE;
    let undo = undo_advice(state, group, update).filter(|undo| is_soon && undo.action.is_accepted_by(state))?;
    Some(undo.when(format!("if the update {} is the cause,", update.id)))
}

impl Chain<'_> {
    /// Opens a group's chain if the group is down.
    pub(super) fn group_down(&mut self, group: &Group) {
        let state = self.state;
        if !Assessment::new(state, state.clock()).is_down(group) {
            return self.outage(group);
        }
        let Some((facts, advice)) = group_facts(state, group).zip(down_advice(state, group)) else { return };
        let text = format!("{} are down; {}", facts.share(), facts.cause());
        let since = self.opened_at(group, ConcernKind::GroupDown);
        self.link(0, format!("group {}", group.name), "group_down", text, since, advice);
    }

    /// Opens a group's chain if the group has lost a part.
    fn outage(&mut self, group: &Group) {
        let Some((facts, advice)) = outage_facts(self.state, group).zip(outage_advice(self.state, group)) else {
            return;
        };
        let kind = if facts.failed.named().is_empty() { ConcernKind::GroupDrained } else { ConcernKind::GroupDown };
        let text = format!("it {}; {}", facts.loss(), facts.cause());
        self.link(0, format!("group {}", group.name), kind.into(), text, self.opened_at(group, kind), advice);
    }

    /// Adds the group's open problems.
    pub(super) fn problems_of(&mut self, group: &Group, depth: u32) {
        let state = self.state;
        for (subject, _) in state.concerns.keys() {
            if let Subject::Problem(key) = subject
                && state.groups_behind(subject).contains(&group.name)
            {
                self.problem(key, depth);
            }
        }
    }

    /// Adds an open problem.
    pub(super) fn problem(&mut self, key: &ProblemKey, depth: u32) {
        let concern = Concern { severity: severity_of(key), kind: ConcernKind::Problem, subject: key.clone().into() };
        let since = self.state.concerns.get(&concern.key()).map_or(self.state.now, |record| record.opened_at);
        let (text, advice) = match Degradation::behind(self.state, key) {
            Some(present) => {
                // The link of an unhealthy member has the same advice.
                let best = present.advice.as_slice().first();
                let is_given =
                    best.is_some_and(|best| self.links.iter().any(|link| link.advice.as_slice().contains(best)));
                let advice = if is_given { Advice::new("see above", Action::None).into() } else { present.advice };
                (format!("it is degraded: {}", present.text), advice)
            }
            None => {
                let message = concern.text(self.state).message;
                (message.cause, message.advice)
            }
        };
        self.link(depth, key.subject.to_string(), "problem", text, since, advice);
        self.has_trouble = true;
    }

    /// Adds an adoption that waits for its approval.
    pub(super) fn adoption(&mut self, group: &Group, depth: u32) {
        let Some(proposed) = &group.proposed_assignment else { return };
        let text = format!("its adoption by {} waits for an approval", proposed.assigned_by.0);
        let since = self.opened_at(group, ConcernKind::Adoption);
        self.link(depth, format!("group {}", group.name), "adoption", text, since, adoption_advice(&group.name));
        self.has_trouble = true;
    }

    /// Adds the tasks on the group's machines that need a person.
    pub(super) fn tasks_in_trouble(&mut self, group: &Group, depth: u32) {
        let state = self.state;
        let assessment = Assessment::new(state, state.clock());
        for task in state.open_tasks().filter(|task| task.machines.groups.contains(&group.name)) {
            let concerns = assessment.open_of(&Subject::Rollout(task.id));
            if concerns.iter().any(|concern| state.groups_marked_by(concern).contains(&group.name)) {
                self.task(task, depth);
                self.has_trouble = true;
            }
        }
    }

    /// Adds the members that are down or have a dead agent, unless the chain has them already.
    pub(super) fn members_in_trouble(&mut self, group: &Group, depth: u32) {
        let state = self.state;
        let assessment = Assessment::new(state, state.clock());
        let has_concern = |id: &&NodeId| !assessment.open_of(&Subject::Node(**id)).is_empty();
        let down = state.down_members(group);
        let others = group.unprovisioned.keys().filter(has_concern);
        for node in down.keys().chain(others).take(MAX_STEPS).map(|id| &state.nodes[id]) {
            let subject = format!("node {}", node.name);
            if self.links.iter().any(|link| link.subject == subject) {
                continue;
            }
            if down.contains_key(&node.id) {
                self.health_of(node, &group.name, depth);
            } else {
                self.presence_of(node, depth);
                self.disruption_of(node, depth + 1);
            }
            self.has_trouble = true;
        }
    }

    /// Keeps the first link from saying that no action is needed, if a later one shows trouble.
    pub(super) fn point_to_trouble(&mut self) {
        if let Some(first) = self.links.first_mut().filter(|it| self.has_trouble && it.advice == Advice::none().into())
        {
            first.advice = Advice::new("see below", Action::None).into();
        }
    }

    fn opened_at(&self, group: &Group, kind: ConcernKind) -> Stamp {
        let record = self.state.concerns.get(&(Subject::Group(group.name.clone()), kind));
        record.map_or(self.state.now, |record| record.opened_at)
    }
}
