//! Checks of nodes and their agents.

use std::collections::BTreeMap;

use super::{Findings, Severity, Ward, because, few, of_node};
use crate::explain::removal;
use crate::{Health, Presence};

pub(super) fn node_departed(ward: &Ward<'_>, found: &mut Findings) {
    for node in ward.state.nodes.values() {
        let Presence::Departed { since } = node.presence else { continue };
        let text = format!("departed: not heard of for {}", ward.lasts(since));
        let advice = format!("start its agent, or {} if the machine is gone for good", removal(ward.state, node));
        found.tell(Severity::Warning, of_node(node), text, advice);
    }
}

pub(super) fn node_held(ward: &Ward<'_>, found: &mut Findings) {
    for node in ward.state.nodes.values() {
        let Some(hold) = node.hold.as_ref().filter(|hold| hold.until.is_none()) else { continue };
        let (by, lasts) = (&hold.by.0, ward.lasts(hold.at));
        let text = format!("{by} has held it for {lasts}, without an end{}", because(hold.reason.as_deref()));
        let advice = format!("`rollcall node release {}`; until then it isn't updated and uses the budget", node.name);
        found.tell(Severity::Warning, of_node(node), text, advice);
    }
}

pub(super) fn health_overridden(ward: &Ward<'_>, found: &mut Findings) {
    for node in ward.state.nodes.values() {
        let Some(word) = &node.health_override else { continue };
        let what = if word.is_healthy { "healthy" } else { "unhealthy" };
        let (by, lasts) = (&word.by.0, ward.lasts(word.at));
        let text = format!("counts as {what} by the word of {by} for {lasts}{}", because(word.reason.as_deref()));
        let advice = format!("`rollcall node set-health {} auto` lets its checks count again", node.name);
        found.tell(Severity::Warning, of_node(node), text, advice);
    }
}

pub(super) fn agent_versions(ward: &Ward<'_>, found: &mut Findings) {
    let mut versions = BTreeMap::<&str, usize>::new();
    for node in ward.state.nodes.values().filter(|node| node.session().is_some()) {
        *versions.entry(&node.agent_version).or_default() += 1;
    }
    if versions.len() > 1 {
        let counted: Vec<String> = versions.iter().map(|(version, count)| format!("{version} on {count}")).collect();
        let text = format!("agents of different versions are connected: {}", counted.join(", "));
        let advice = "finish the update of the agents; `rollcall node list -o json` shows who runs what".to_owned();
        found.tell(Severity::Warning, "agents".to_owned(), text, advice);
    }
}

/// Agents of version 0.1.0.
pub(super) fn health_not_confirmed(ward: &Ward<'_>, found: &mut Findings) {
    let nodes = ward.state.added().unconfirmed.keys().filter_map(|node| ward.state.nodes.get(node));
    if let Some(names) = few(nodes.map(|node| node.name.as_str())) {
        let text = format!(
            "the agents of {names} don't check a service once more at the end of min_healthy_time: a step there succeeds by the \
             last sample before it"
        );
        found.tell(Severity::Warning, "agents".to_owned(), text, "upgrade these agents".to_owned());
    }
}

pub(super) fn service_left_behind(ward: &Ward<'_>, found: &mut Findings) {
    for (node, groups) in ward.state.added().left_behind.iter() {
        let Some(node) = ward.state.nodes.get(node).filter(|node| node.session().is_some()) else { continue };
        for group in groups {
            let text = format!(
                "{group} was taken out of its agent's config: what still runs of it isn't started again, checked or updated"
            );
            let advice = format!(
                "put its [[service]] back, or stop the agent, run `rollcall-node --config FILE retire {group}` on the machine, \
                 and start the agent again"
            );
            found.tell(Severity::Warning, of_node(node), text, advice);
        }
    }
}

/// A service that is well, and of which its agent has something to say all the same: a role that can't be read, say.
pub(super) fn service_remark(ward: &Ward<'_>, found: &mut Findings) {
    for node in ward.state.nodes.values().filter(|node| node.session().is_some()) {
        for (group, service) in node.services.iter() {
            if service.health == Health::Healthy && !service.health_detail.is_empty() {
                let text = format!("{group} is healthy, but its agent says: {}", service.health_detail);
                found.tell(Severity::Warning, of_node(node), text, "correct it on the machine".to_owned());
            }
        }
    }
}
