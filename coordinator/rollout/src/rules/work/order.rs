//! The order of a rollout's queue.

use rollcall_ident::natural_key;

use crate::legacy;
use crate::model::placement::domain_of;
use crate::model::policy::Order;
use crate::model::state::{Rank, Way};
use crate::rules::cluster::quorum::{awaits_confirmation, hosts_leader};
use crate::rules::work::candidate::Candidate;

/// Sorts after the empty label of a step that goes first, and before every other label, which has two separators.
const RETRY_LABEL: &str = "\0";

impl Rank {
    /// The current rank of a step.
    pub(crate) fn of(candidate: &Candidate<'_>) -> Self {
        let (place, mut label) = place(candidate);
        if !legacy::sorts_by_bytes(candidate.rollout) {
            // The plain value keeps "rack-01" and "rack-1" apart, which have the same key.
            label = [&natural_key(&label), label.as_str(), &natural_key(candidate.node.name.as_str())].join("\0");
        }
        let node = candidate.node;
        // The node uses the budget already, and other members may be unhealthy only because of it.
        let goes_first = candidate.may_take_over()
            && candidate.state.disruptions[&node.id].has_disturbed(&candidate.group.name)
            && node.session().is_some()
            && (candidate.step.way == Way::Forward || candidate.is_repair());
        let is_forward = candidate.step.way == Way::Forward;
        let hosts_leader = is_forward && hosts_leader(candidate.state, node);
        let orders_retries_by_role = candidate.state.orders_retries_by_role();
        let (hosts_leader, place, label) = if goes_first {
            Default::default()
        } else if is_forward && orders_retries_by_role && candidate.step.failures > 0 {
            (false, 0, RETRY_LABEL.to_owned())
        } else if is_forward && !candidate.group.policy.failure_domain.is_empty() {
            let domain = domain_of(&candidate.group.policy, node).unwrap_or_default();
            (false, 0, format!("{}\0{domain}\0{}{place:016x}{label}", natural_key(domain), u8::from(hosts_leader)))
        } else {
            (hosts_leader, place, label)
        };
        let trouble = candidate.upgrade_terms().map(|_| candidate.step.machine());
        let is_passed_over = trouble.is_some_and(|machine| machine.passed_over_for.is_some());
        let set_back_at = trouble.and_then(|machine| machine.setback.as_ref()).map(|setback| setback.at.0);
        Self {
            is_held: node.hold.is_some()
                || is_passed_over
                || set_back_at.is_some()
                || candidate.is_set_aside()
                || awaits_confirmation(candidate.state, node)
                || candidate.can_be_drained().is_err(),
            is_new: (orders_retries_by_role || candidate.step.batch.is_none())
                && (is_passed_over || set_back_at.is_none()),
            urgency: candidate.urgency(),
            is_primary: candidate.is_held_back_as_primary(),
            hosts_leader,
            place: set_back_at.unwrap_or(place),
            label: label.into(),
            name: node.name.clone(),
            node: node.id,
            is_departed: node.is_departed(),
        }
    }
}

fn place(candidate: &Candidate<'_>) -> (u64, String) {
    if candidate.step.way == Way::Back {
        // A rollback reverses the order of the grants, so the failed step goes first.
        return (u64::MAX - candidate.step.fence.map_or(0, |fence| fence.0), String::new());
    }
    match &candidate.group.policy.order {
        Order::Name => (0, String::new()),
        Order::Inventory => {
            (candidate.group.places.get(&candidate.node.name.to_string()).copied().unwrap_or(u64::MAX), String::new())
        }
        Order::Label(key) => match candidate.node.labels.get(key) {
            Some(value) => (0, value.clone()),
            None => (1, String::new()),
        },
        Order::Priority => (candidate.service.priority.unwrap_or(u64::MAX), String::new()),
    }
}
