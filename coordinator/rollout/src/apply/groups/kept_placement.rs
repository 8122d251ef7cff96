//! A member that is unhealthy or in a turn keeps its earlier sets and failure domain beside any new ones. Its service may
//! have forgotten some, and a member that left a set on paper would free a budget whose data it still holds.

use rollcall_ident::{Feature, GroupName, NodeId, SetNames};

use crate::apply::Transition;
use crate::model::placement::{SetReport, domain_of, label_of};
use crate::model::policy::WarningPolicy;
use crate::model::state::{Health, Node, Service, State};

/// How far a member's word on its placement counts.
pub(in crate::apply) struct Trust {
    is_in_turn: bool,
    on_warning: WarningPolicy,
    /// Below level 7, a warning always passes, and a healthy member may stop naming its sets during a turn.
    is_strict: bool,
}

impl Trust {
    pub fn of(state: &State, id: NodeId, group: &GroupName) -> Self {
        let is_strict = state.has(Feature::KeptPlacement);
        let policy = state.groups.get(group).filter(|_| is_strict).map(|group| &group.policy);
        let on_warning = policy.map_or(WarningPolicy::Pass, |policy| policy.on_warning);
        // The turn of `node drain` has ended, but its services stay out of service.
        let is_drained = state.nodes.get(&id).is_some_and(Node::is_drained);
        Self { is_in_turn: is_drained || state.is_disrupted(id, group), on_warning, is_strict }
    }

    /// Stores the sets that a check with this result has reported.
    pub fn store_sets(&self, service: &mut Service, report: &SetReport, health: Health) {
        let passes = health.is_good(self.on_warning);
        let is_complete = match report {
            SetReport::Missing => health == Health::Healthy && !(self.is_strict && self.is_in_turn),
            // A process that has just started may not have joined all its sets again.
            _ => passes && !self.is_in_turn,
        };
        service.has_doubtful_sets = *report != SetReport::Missing && !passes;
        service.sets = report.known(service.sets.as_ref().filter(|_| !is_complete));
    }

    /// Forgets the member's earlier labels if a check with this result allows it.
    pub fn store_labels(&self, service: &mut Service, health: Health) {
        if health.is_good(self.on_warning) && !self.is_in_turn {
            service.formerly_labelled_sets = None;
            service.former_domain = None;
        }
    }
}

impl Transition<'_> {
    /// Remembers where the labels of a node's last session placed its members, if the new ones differ.
    pub(in crate::apply) fn keep_labelled_placement(&mut self, before: &Node) {
        if !self.state.has(Feature::KeptPlacement) {
            return;
        }
        let now = self.state.nodes[&before.id].clone();
        for (name, _) in before.services.iter().filter(|(_, service)| service.release.is_some()) {
            let Some(policy) = self.state.groups.get(name).map(|group| group.policy.clone()) else { continue };
            let service = self.service_mut(before.id, name);
            let left_sets =
                label_of(before, &policy.set_label).filter(|sets| Some(*sets) != label_of(&now, &policy.set_label));
            if let Some(Ok(left)) = left_sets.map(SetNames::from_list) {
                // BOUND: past the limit of sets, the latest ones are kept.
                let all = service.formerly_labelled_sets.as_ref().and_then(|earlier| earlier.union(&left).ok());
                service.formerly_labelled_sets = all.or(Some(left));
            }
            if let Some(left) = domain_of(&policy, before).filter(|domain| Some(*domain) != domain_of(&policy, &now)) {
                service.former_domain.get_or_insert_with(|| left.to_owned());
            }
        }
    }

    /// Drops what a member with a passing check has kept only because of a turn, which has ended.
    pub(in crate::apply) fn drop_kept_placement(&mut self, id: NodeId, group: &GroupName) {
        let Some(service) = self.state.nodes.get(&id).and_then(|node| node.services.get(group)) else { return };
        let trust = Trust::of(self.state, id, group);
        let health = service.health;
        if !health.is_good(trust.on_warning) || self.state.nodes[&id].is_drained() {
            return;
        }
        let sets = match &service.facts.sets {
            SetReport::Named(named) if !service.has_doubtful_sets => Some(named.clone()),
            SetReport::Missing if trust.is_strict && health == Health::Healthy => None,
            _ => service.sets.clone(),
        };
        if sets != service.sets || service.formerly_labelled_sets.is_some() || service.former_domain.is_some() {
            let service = self.service_mut(id, group);
            service.sets = sets;
            trust.store_labels(service, health);
        }
    }
}
