//! Group membership, and the status of each member's service.

use rollcall_ident::{Feature, GroupName, NodeId};

use crate::apply::Transition;
use crate::apply::groups::kept_placement::Trust;
use crate::model::answer::{Cause, Reason, Rejection};
use crate::model::history::Event;
use crate::model::log::ServiceStatus;
use crate::model::state::{Health, Service, ServiceFacts};
use crate::rules::gates::hooks::release_with_hooks;

impl Transition<'_> {
    /// Makes the node a member of the group, whether or not the group is declared yet.
    pub(in crate::apply) fn ensure_member(&mut self, id: NodeId, group: &GroupName) {
        let now = self.now;
        let Some(node) = self.state.nodes.get_mut(&id) else { return };
        if node.services.contains_key(group) {
            return;
        }
        node.services.insert(group.clone(), Service::unprovisioned(now));
        let name = node.name.clone();
        if let Some(group) = self.state.groups.get_mut(group) {
            group.members.insert(id, ());
        }
        self.touch_member(group, id);
        self.emit(Event::MemberJoined { node: id, name, group: group.clone() });
    }

    /// Keeps the release that lends its hooks, before a new rollout unsettles the group.
    pub(in crate::apply) fn remember_hooks(&mut self, name: &GroupName) {
        let lender = release_with_hooks(self.state, &self.state.groups[name]).cloned();
        if self.state.has(Feature::DrainFacts)
            && let Some(group) = self.state.groups.get_mut(name)
        {
            group.former_hooks = lender;
        }
    }

    /// Removes the node from the group. Reconciliation then skips its step.
    pub(in crate::apply) fn remove_member(&mut self, id: NodeId, group: &GroupName) {
        self.drop_primary_claim(id, group);
        self.end_rechecks_of(id, group);
        let Some(node) = self.state.nodes.get_mut(&id) else { return };
        if node.services.remove(group).is_none() {
            return;
        }
        let name = node.name.clone();
        if let Some(found) = self.state.groups.get_mut(group) {
            found.members.remove(&id);
            found.left_out.remove(&id);
            found.updated_while_out.remove(&id);
            found.releases.chosen.remove(&id);
            found.broken_by_packages.remove(&id);
        }
        self.touch_member(group, id);
        self.emit(Event::MemberLeft { node: id, name, group: group.clone() });
    }

    /// Stores a status report for one service of a node. A hello has no `facts`.
    pub(in crate::apply) fn update_service(
        &mut self,
        id: NodeId,
        status: &ServiceStatus,
        facts: Option<&ServiceFacts>,
    ) -> Result<(), Rejection> {
        let not_a_member = || Rejection::NotAMember { node: id, group: status.group.clone() };
        let trust = Trust::of(self.state, id, &status.group);
        let node = self.state.nodes.get_mut(&id).ok_or_else(not_a_member)?;
        let (name, group) = (node.name.clone(), &status.group);
        let service = node.services.get_mut(group).ok_or_else(not_a_member)?;
        let health = match (&status.release, status.health) {
            (None, _) => Health::Unprovisioned,
            // A service that has a release counts against the budget, whatever the agent reports.
            (Some(_), Health::Unprovisioned) => Health::Unknown,
            (Some(_), health) => health,
        };
        let is_hello = facts.is_none();
        let is_first_check = service.instance != status.instance || service.health == Health::Unknown;
        let is_one_way = facts.is_some_and(|facts| facts.is_one_way);
        let mut facts = match facts {
            Some(facts) if health == Health::Healthy => facts.clone(),
            Some(facts) => facts.or_last_known(&service.facts),
            None if service.instance == status.instance => service.facts.clone(),
            None => service.facts.without_process(),
        };
        if !is_hello {
            facts.sets = facts.sets.resolved(&service.facts.sets);
            trust.store_sets(service, &facts.sets, health);
        }
        trust.store_labels(service, health);
        let from = std::mem::replace(&mut service.release, status.release.clone());
        let was_primary = std::mem::replace(&mut service.primary, status.primary);
        service.instance.clone_from(&status.instance);
        service.priority = status.priority;
        if from != status.release {
            service.fetched.no_way_back.clear();
            let (name, group, to) = (name.clone(), group.clone(), status.release.clone());
            self.emit(Event::ReleaseChanged { node: id, name, group, from: from.clone(), to });
        }
        self.note_reported_release(id, group, from.as_ref(), is_one_way);
        let reports_drain =
            !(facts.cannot_drain.is_empty() && self.service_mut(id, group).facts.cannot_drain.is_empty());
        let has_progressed = !facts.progress.is_empty() && facts.progress != self.service_mut(id, group).facts.progress;
        self.store_facts(id, group, facts);
        if has_progressed {
            self.note_progress(id, group);
        }
        self.store_health(id, group, health, status.health_detail.as_str().into());
        if was_primary != status.primary {
            self.emit(Event::RoleChanged { node: id, name, group: group.clone(), primary: status.primary });
            if status.primary {
                self.note_promotion(id, group, is_first_check);
            }
        }
        self.follow_drained_service(id, group, status.primary && !was_primary);
        self.on_service_changed(id, group);
        if reports_drain {
            // The node's steps in other groups may take this service down.
            self.touch_services(id);
        }
        Ok(())
    }

    /// Stores the result of a health check. A second primary overrules it.
    pub(in crate::apply) fn store_health(&mut self, id: NodeId, group: &GroupName, health: Health, detail: Reason) {
        let (now, has_rival, service) = (self.now, self.state.has_rival(id, group), self.service_mut(id, group));
        service.overruled = has_rival.then(|| Box::new((health, detail.clone())));
        let (to, detail) = if has_rival { (Health::Critical, Cause::TwoPrimaries.into()) } else { (health, detail) };
        let from = std::mem::replace(&mut service.health, to);
        service.health_detail.clone_from(&detail);
        if from != to {
            service.health_since = now;
            let (name, group) = (self.state.name_of(id), group.clone());
            self.emit(Event::HealthChanged { node: id, name, group, from, to, detail });
        }
    }

    /// # Panics
    /// If the node is not a member of the group.
    pub(in crate::apply) fn service_mut(&mut self, id: NodeId, group: &GroupName) -> &mut Service {
        let service = self.state.nodes.get_mut(&id).and_then(|node| node.services.get_mut(group));
        service.expect("the caller looked the service up")
    }

    /// Sets the health of a node's services to unknown after `stale_after`.
    pub(in crate::apply) fn forget_health(&mut self, id: NodeId) {
        for group in self.state.group_names_of(id) {
            self.drop_primary_claim(id, &group);
            if !matches!(self.state.nodes[&id].services[&group].health, Health::Unknown | Health::Unprovisioned) {
                self.store_health(id, &group, Health::Unknown, self.stored(Cause::NoHeartbeat.into()));
                self.on_service_changed(id, &group);
            }
        }
    }

    /// Updates the indexes and the soak after a service's status, hold or health override has changed.
    pub(in crate::apply) fn on_service_changed(&mut self, id: NodeId, group: &GroupName) {
        self.clear_left_out_if_on_target(id, group);
        self.end_let_go_if_recovered(id);
        self.touch_member(group, id);
        match self.state.step_of(id) {
            Some((own, rollout)) if own == group => self.observe_health(rollout, id),
            _ => self.verify(id),
        }
    }

    /// Removes a skipped member from `left_out` once it runs the target anyway.
    fn clear_left_out_if_on_target(&mut self, id: NodeId, name: &GroupName) {
        let Some(group) = self.state.groups.get(name).filter(|group| group.left_out.contains_key(&id)) else { return };
        let service = self.state.nodes.get(&id).and_then(|node| node.services.get(name));
        if service.and_then(|service| service.release.as_ref()) == group.target.as_ref()
            && let Some(group) = self.state.groups.get_mut(name)
        {
            group.left_out.remove(&id);
        }
    }
}
