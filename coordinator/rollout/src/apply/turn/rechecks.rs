//! The fresh checks of other members before each commit point. `rules/gates/recheck.rs` chooses the members.
//!
//! INVARIANT I-62: a turn passes a commit point only after each of them has passed a check, or counts as unavailable.
//! One that fails or does not answer is unavailable until its next good check. Its health stays what it was.

use rollcall_ident::{GroupName, NodeId, Revision};

use super::{Outcome, Owner};
use crate::apply::Transition;
use crate::model::history::Event;
use crate::model::state::DeadlineKey;
use crate::rules::gates::recheck::{answers_rechecks, can_be_rechecked, members_to_recheck};
use crate::rules::gates::waiter::Waiter;
use crate::rules::work::turn_rules::TurnRule;

impl Transition<'_> {
    /// Whether the commit point that the node's turn has reached must wait. The first call asks for the checks.
    pub(super) fn awaits_rechecks(&mut self, node: NodeId) -> bool {
        if let Some(awaited) = &self.state.disruptions[&node].awaited_rechecks {
            return !awaited.is_empty();
        }
        let waiter =
            Waiter::in_turn(self.state, node).filter(|it| self.state.follows(it.kind(), TurnRule::RechecksOthers));
        let members = waiter.map(|waiter| members_to_recheck(&waiter, self.is_widening(node))).unwrap_or_default();
        // A silent machine loses its session long before this. A shorter limit would starve a group with slow checks.
        let limit = members.iter().map(|(_, group)| self.state.groups[group].policy.healthy_deadline).max();
        let Some(limit) = limit else { return false };
        for (id, group) in &members {
            let revision = self.revision;
            let service = self.service_mut(*id, group);
            service.recheck_askers.insert(node, revision);
            if service.facts.has_failed_recheck {
                self.touch_step(group, *id);
            }
        }
        self.disruption_mut(node).awaited_rechecks = Some(members);
        self.state.deadlines.set(DeadlineKey::Rechecks(node), self.clock() + limit);
        self.touched.extend(self.state.nodes[&node].services.keys().cloned());
        true
    }

    /// Handles a status whose good check has answered the requests up to `confirmed`.
    pub(super) fn note_recheck_answer(&mut self, id: NodeId, group: &GroupName, confirmed: Revision) {
        let service = &self.state.nodes[&id].services[group];
        let has_recovered = service.missed_recheck.is_some_and(|asked| asked <= confirmed);
        let answered = service.recheck_askers.iter().filter(|(_, asked)| **asked <= confirmed);
        for asker in answered.map(|(asker, _)| *asker).collect::<Vec<NodeId>>() {
            self.end_recheck(asker, id, group);
        }
        if has_recovered {
            self.forget_missed_recheck(id, group);
        }
    }

    /// Brings the checks of a member that has changed up to date, and lets its node's turn go on once it has its answers.
    pub(in crate::apply) fn follow_rechecks(&mut self, id: NodeId, name: &GroupName) {
        self.follow_rechecked_member(id, name);
        let is_answered = |this: &Self| {
            this.state
                .disruptions
                .get(&id)
                .and_then(|open| open.awaited_rechecks.as_ref())
                .is_some_and(|it| it.is_empty())
        };
        if !is_answered(self) {
            return;
        }
        // The answers have woken the lanes, where a blocked replica would look like one that a primary must wait for.
        if let Some((group, _)) = self.state.step_of(id) {
            self.sort_lanes(&group.clone());
        }
        match self.owner_of(id) {
            // It would pass the commit point whenever it returns.
            Some(owner) if self.state.nodes[&id].session().is_none() => self.end_turn(owner, id, Outcome::GivenBack),
            _ => self.repeat_commit_point(id),
        }
        if is_answered(self) {
            // A hook has begun meanwhile. The turn asks again after it.
            self.cancel_rechecks(id);
            self.set_hook_deadline(id);
        }
    }

    fn follow_rechecked_member(&mut self, id: NodeId, name: &GroupName) {
        let Some((node, service)) = self.state.nodes.get(&id).and_then(|it| Some((it, it.services.get(name)?))) else {
            return;
        };
        if service.recheck_request().is_none() {
            return;
        }
        let group = self.state.groups.get(name);
        let is_unhealthy = group.is_none_or(|group| node.is_broken(name, group.policy.on_warning));
        if is_unhealthy {
            return self.end_rechecks_of_unhealthy(id, name);
        }
        let asks_itself =
            service.recheck_askers.contains_key(&id) && node.session().is_some() && answers_rechecks(node);
        if service.missed_recheck.is_some() && !answers_rechecks(node) {
            self.forget_missed_recheck(id, name);
        } else if !asks_itself && !group.is_some_and(|group| can_be_rechecked(self.state, group, id)) {
            self.end_rechecks_of(id, name);
        } else if service.facts.has_failed_recheck {
            self.miss_recheck(id, name, true);
        }
    }

    /// From here on, the member's health says when it is available again.
    fn end_rechecks_of_unhealthy(&mut self, id: NodeId, name: &GroupName) {
        let service = &self.state.nodes[&id].services[name];
        let has_missed = service.missed_recheck.is_some();
        let askers: Vec<NodeId> = service.recheck_askers.keys().copied().collect();
        self.end_rechecks_of(id, name);
        if has_missed {
            self.forget_missed_recheck(id, name);
        }
        // ORDER: a task that has finished with the member pauses before its turn passes the commit point.
        for asker in askers {
            if let Some(Owner::Task(task)) = self.owner_of(asker) {
                self.watch_finished_machines(task, &[id].into());
            }
        }
    }

    pub(in crate::apply) fn time_out_rechecks(&mut self, node: NodeId) {
        for (id, group) in self.state.disruptions[&node].awaited_rechecks.clone().unwrap_or_default() {
            self.miss_recheck(id, &group, false);
        }
    }

    fn miss_recheck(&mut self, id: NodeId, group: &GroupName, has_failed: bool) {
        let service = self.service_mut(id, group);
        service.missed_recheck = service.recheck_request();
        self.emit(Event::RecheckMissed { node: id, name: self.state.name_of(id), group: group.clone(), has_failed });
        self.end_rechecks_of(id, group);
        self.touch_member(group, id);
    }

    fn forget_missed_recheck(&mut self, id: NodeId, group: &GroupName) {
        self.service_mut(id, group).missed_recheck = None;
        self.touch_member(group, id);
    }

    /// Lets no turn wait for the member any longer.
    pub(in crate::apply) fn end_rechecks_of(&mut self, id: NodeId, group: &GroupName) {
        let service = self.state.nodes.get(&id).and_then(|node| node.services.get(group));
        let askers: Vec<NodeId> = service.into_iter().flat_map(|it| it.recheck_askers.keys()).copied().collect();
        askers.into_iter().for_each(|asker| self.end_recheck(asker, id, group));
    }

    fn end_recheck(&mut self, asker: NodeId, id: NodeId, group: &GroupName) {
        self.service_mut(id, group).recheck_askers.remove(&asker);
        let awaited = self.disruption_mut(asker).awaited_rechecks.get_or_insert_default();
        awaited.remove(&(id, group.clone()));
        self.touched_members.insert((group.clone(), asker));
        self.touched.extend(self.state.nodes[&asker].services.keys().chain([group]).cloned());
    }

    /// Withdraws the requests of the node's turn, which leaves its stage.
    pub(super) fn cancel_rechecks(&mut self, node: NodeId) {
        if self.state.disruptions.get(&node).is_none_or(|open| open.awaited_rechecks.is_none()) {
            return;
        }
        for (id, group) in self.disruption_mut(node).awaited_rechecks.take().unwrap_or_default() {
            self.service_mut(id, &group).recheck_askers.remove(&node);
        }
        self.state.deadlines.clear(&DeadlineKey::Rechecks(node));
    }
}
