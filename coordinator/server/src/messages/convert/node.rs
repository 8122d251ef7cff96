//! Nodes and their services.

use rollcall_ident::GroupName;
use rollcall_proto::v1;
use rollcall_rollout::{
    Group, Health, HealthOverride, Hold, Instance, Node, Out, Phase, Presence, Redundancy, Service, State,
};

use super::facts::member_facts;
use super::updates::{last_patch, pending};
use super::{masked_reason, moment, timestamp};

/// A node.
pub fn node(state: &State, node: &Node) -> v1::Node {
    let session = node.session();
    let services = node.services.iter().map(|(group, service)| service_state(state, node, group, service));
    v1::Node {
        node_id: node.id.to_string(),
        name: node.name.to_string(),
        presence: presence(node).to_owned(),
        presence_since: Some(moment(match &node.presence {
            Presence::Present(session) => session.opened_at,
            Presence::Away { since } | Presence::Departed { since } => *since,
        })),
        host_peer_id: session.map_or(0, |session| session.host.0),
        session_epoch: session.map_or(0, |session| session.epoch.0),
        address: node.address.clone(),
        boot_id: node.boot_id.to_string(),
        machine_id: node.machine_id.clone(),
        agent_version: node.agent_version.clone(),
        labels: node.labels.clone().into_iter().collect(),
        services: services.collect(),
        highest_fence: node.highest_fence.0,
        hold: node.hold.as_ref().map(hold),
        out: node.out.as_ref().map(out),
        health_override: node.health_override.as_ref().map(health_override),
        lost_peer_id: node.lost_peer.map_or(0, |peer| peer.0),
        hosted_peer_ids: state.peers_on(node).into_iter().map(|peer| peer.0).collect(),
        pending: pending(state, node),
        last_patch: node.last_patch().map(last_patch),
        drained: node.is_drained(),
        drain_problem: node.drain_problem().unwrap_or_default(),
        returning: node.is_returning(),
        disruption_open: state.disruptions().contains_key(&node.id),
    }
}

fn service_state(state: &State, node: &Node, group: &GroupName, service: &Service) -> v1::NodeServiceState {
    let group_unknown = !state.groups().contains_key(group);
    let rollouts = state.rollouts_of(group).into_iter();
    let latest_grant = rollouts.filter_map(|rollout| rollout.steps.get(&node.id)).max_by_key(|step| step.fence);
    v1::NodeServiceState {
        group: group.to_string(),
        member: Some(member(state.groups().get(group), node, service)),
        group_unknown,
        similar_group: group_unknown.then(|| similar_group(state, group)).flatten().unwrap_or_default(),
        service_killed: latest_grant.is_some_and(|step| step.was_killed),
        discounted: state.groups().get(group).is_some_and(|group| group.discounted.contains_key(&node.id)),
    }
}

/// Finds the closest group name that is at most two typing errors away.
fn similar_group(state: &State, typed: &GroupName) -> Option<String> {
    let closest = state.groups().keys().map(|name| (strsim::osa_distance(name.as_str(), typed.as_str()), name)).min();
    closest.filter(|(distance, _)| *distance <= 2).map(|(_, name)| name.to_string())
}

fn hold(hold: &Hold) -> v1::Hold {
    let Hold { by, at, reason, until } = hold;
    v1::Hold {
        by: by.0.clone(),
        reason: masked_reason(reason.as_deref()),
        since: Some(moment(*at)),
        until: until.map(timestamp),
    }
}

fn out(out: &Out) -> v1::Out {
    let Out { by, at, reason, until, waives_majority } = out;
    v1::Out {
        by: by.0.clone(),
        reason: masked_reason(reason.as_deref()),
        since: Some(moment(*at)),
        until: until.map(timestamp),
        majority_waived: *waives_majority,
    }
}

/// What stays up of a group, a set, the voters or the peers.
pub fn redundancy(redundancy: Redundancy) -> v1::Redundancy {
    let Redundancy { kind, group, set, members, up, needed } = redundancy;
    let group = group.map(|group| group.to_string()).unwrap_or_default();
    v1::Redundancy { kind: kind.to_owned(), group, set: set.unwrap_or_default(), members, up, needed }
}

fn health_override(word: &HealthOverride) -> v1::HealthOverride {
    let HealthOverride { is_healthy, by, at, reason } = word;
    v1::HealthOverride {
        health: if *is_healthy { "healthy" } else { "unhealthy" }.to_owned(),
        by: by.0.clone(),
        reason: masked_reason(reason.as_deref()),
        since: Some(moment(*at)),
    }
}

/// Converts a node's membership in a group. An operator's health override takes precedence over the checks.
pub fn member(group: Option<&Group>, node: &Node, service: &Service) -> v1::Member {
    v1::Member {
        node_id: node.id.to_string(),
        node_name: node.name.to_string(),
        presence: presence(node).to_owned(),
        release: service.release.as_ref().map(ToString::to_string).unwrap_or_default(),
        health: health(node.shown_health_of(service)).into(),
        health_detail: health_detail(node, service),
        health_since: Some(moment(service.health_since)),
        primary: service.primary,
        priority: service.priority,
        instance: service.instance.as_ref().map(instance),
        facts: member_facts(service, group.and_then(|group| group.sets_of(node.id))),
    }
}

fn health_detail(node: &Node, service: &Service) -> String {
    let detail = &service.health_detail;
    match &node.health_override {
        Some(word) if node.shown_health_of(service) != service.health => {
            let colon = if detail.is_empty() { "" } else { ": " };
            format!("{} set this; its checks report {}{colon}{detail}", word.by.0, service.health)
        }
        _ => detail.to_string(),
    }
}

fn presence(node: &Node) -> &'static str {
    match node.presence {
        Presence::Present(_) => "present",
        Presence::Away { .. } => "away",
        Presence::Departed { .. } => "departed",
    }
}

fn instance(instance: &Instance) -> v1::Instance {
    v1::Instance {
        pid: instance.pid,
        start_time: instance.start_time,
        boot_id: instance.boot_id.to_string(),
        release: instance.release.to_string(),
    }
}

fn health(health: Health) -> v1::Health {
    match health {
        Health::Healthy => v1::Health::Healthy,
        Health::Warning => v1::Health::Warning,
        Health::Critical => v1::Health::Critical,
        Health::Unknown => v1::Health::Unknown,
        Health::Unprovisioned => v1::Health::Unprovisioned,
    }
}

/// A phase.
pub fn phase(phase: Phase) -> v1::Phase {
    match phase {
        Phase::Queued => v1::Phase::Queued,
        Phase::Granted => v1::Phase::Granted,
        Phase::Preparing => v1::Phase::Preparing,
        Phase::Draining => v1::Phase::Draining,
        Phase::Stopping => v1::Phase::Stopping,
        Phase::Installing => v1::Phase::Installing,
        Phase::Rebooting => v1::Phase::Rebooting,
        Phase::Starting => v1::Phase::Starting,
        Phase::Verifying => v1::Phase::Verifying,
        Phase::Succeeded => v1::Phase::Succeeded,
        Phase::Failed => v1::Phase::Failed,
        Phase::Skipped => v1::Phase::Skipped,
    }
}
