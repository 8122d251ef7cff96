//! Checks of nodes and their agents.

use std::collections::{BTreeMap, BTreeSet};

use rollcall_ident::Accepted;

use super::{Context, Findings, Severity, because, few, of_node};
use crate::derived::advice::Advice;
use crate::derived::explain::{away_advice, clear_health, release};
use crate::model::concern::{ConcernKind, Subject};
use crate::model::state::{Health, Presence};
use crate::model::task::{Loss, PatchRollback, Task};
use crate::rules::concerns::problems::subject_of_loss;

/// A node has been disconnected for longer than `lost_after`. It is a warning while the node may be away for its step or lock,
/// or if another error, such as `group_down`, already covers it. Severity: error or warning.
pub(super) fn node_departed(context: &Context<'_>, found: &mut Findings) {
    // `node_out` reports the others.
    for node in context.state.nodes.values().filter(|node| node.out.is_none()) {
        let Presence::Departed { since } = node.presence else { continue };
        let text = format!("departed: no contact for {}", context.lasts(since));
        let advice = away_advice(context.state, node, None);
        found.add(context.severity_of(ConcernKind::AgentDead, Subject::Node(node.id)), of_node(node), text, advice);
    }
}

/// A hold has no end, and may have been forgotten. Severity: warning.
pub(super) fn node_held(context: &Context<'_>, found: &mut Findings) {
    for node in context.state.nodes.values() {
        let Some(hold) = node.hold.as_ref().filter(|hold| hold.until.is_none()) else { continue };
        let (by, lasts) = (&hold.by.0, context.lasts(hold.at));
        let text = format!("{by} has held it for {lasts}, without an end{}", because(hold.reason.as_deref()));
        let advice = release(&node.name).remark("; until then it isn't updated and uses the budget");
        found.add(Severity::Warning, of_node(node), text, advice);
    }
}

/// A person has overridden a node's health, and may have forgotten it. Severity: warning.
pub(super) fn health_overridden(context: &Context<'_>, found: &mut Findings) {
    for node in context.state.nodes.values() {
        let Some(word) = &node.health_override else { continue };
        let what = if word.is_healthy { "healthy" } else { "unhealthy" };
        let (by, lasts) = (&word.by.0, context.lasts(word.at));
        let text = format!("{by} set it to {what} {lasts} ago{}", because(word.reason.as_deref()));
        let advice = clear_health(node).remark(" to use its health checks again");
        found.add(Severity::Warning, of_node(node), text, advice);
    }
}

/// Agents run different versions. Severity: warning.
pub(super) fn agent_versions(context: &Context<'_>, found: &mut Findings) {
    let mut versions = BTreeMap::<&str, usize>::new();
    for node in context.state.nodes.values().filter(|node| node.session().is_some()) {
        *versions.entry(&node.agent_version).or_default() += 1;
    }
    if versions.len() > 1 {
        let counted: Vec<String> = versions.iter().map(|(version, count)| format!("{version} on {count}")).collect();
        let text = format!("agents of different versions are connected: {}", counted.join(", "));
        let advice = Advice::manual("finish the update of the agents")
            .or(Advice::shown_by("rollcall node list -o json", "who runs what"));
        found.add(Severity::Warning, "agents".to_owned(), text, advice);
    }
}

/// A lock's command has cost the machine a unit, a container, a listener or a site outside its groups. Or a unit that a patch
/// has restarted within a week has been failed for ten minutes. Severity: error.
pub(super) fn service_lost(context: &Context<'_>, found: &mut Findings) {
    let with_loss = context.state.nodes.values().filter(|node| subject_of_loss(node).is_some());
    for node in with_loss.filter(|node| context.asks_about(&of_node(node))) {
        let lasting = node.losses.iter().flat_map(|losses| losses.iter()).filter(|loss| loss.is_lasting);
        let (mut texts, mut advice) = (Vec::new(), Vec::new());
        for Loss { names, detail, patch, .. } in lasting {
            let Some(patch) = patch else {
                texts.push(detail.clone());
                let option = Accepted::losses_of(names).as_option();
                advice.push(format!("repair it, or run `rollcall run --nodes {} {option} -- true`", node.name));
                continue;
            };
            texts.push(format!("{detail}, and the patch {patch} has restarted it"));
            let units = names.join(" ");
            advice.push(format!("run `systemctl start {units}` on the machine, or `systemctl reset-failed {units}`"));
            let rollback = PatchRollback { patch: *patch, ..PatchRollback::default() };
            let is_changed = |(task, _): (&Task, _)| task.machines_with_packages().any(|id| id == node.id);
            if context.state.patch_to_take_back(&rollback).is_ok_and(is_changed) {
                advice.push(format!("`rollcall rollback {patch} --nodes {}` takes that patch back", node.name));
            }
        }
        found.add(Severity::Error, of_node(node), texts.join("; "), advice.join("; "));
    }
}

/// A service was unassigned or removed from its agent's config, but not retired. It may still run without checks or updates.
/// Severity: warning.
pub(super) fn service_left_behind(context: &Context<'_>, found: &mut Findings) {
    for node in context.state.nodes.values().filter(|node| node.session().is_some()) {
        for group in &node.left_behind {
            let text = format!(
                "{group} was unassigned or taken out of its agent's config: what still runs of it isn't started again, checked or updated"
            );
            let advice = format!(
                "assign it or put its [[service]] back, or stop the agent, run `rollcall-node --config FILE retire {group}` on the machine, \
                 and start the agent again"
            );
            found.add(Severity::Warning, of_node(node), text, advice);
        }
    }
}

/// The agent can't read something that a healthy service reports, such as its role, or can't undrain it. Severity: warning.
///
/// Finds healthy services for which the agent reports a problem, such as an unreadable role.
pub(super) fn service_remark(context: &Context<'_>, found: &mut Findings) {
    for node in context.state.nodes.values().filter(|node| node.session().is_some()) {
        for (group, service) in node.services.iter() {
            if service.health == Health::Healthy && !service.health_detail.is_empty() {
                let text = format!("{group} is healthy, but its agent says: {}", service.health_detail);
                found.add(Severity::Warning, of_node(node), text, "correct it on the machine".to_owned());
            }
        }
    }
}

/// Units of the node still use files that a package has replaced. A patch restarts them, or lists those that need a reboot.
/// Severity: warning.
///
/// Each service of a node reports the units of the whole machine, so they are merged.
pub(super) fn stale_units(context: &Context<'_>, found: &mut Findings) {
    for node in context.state.nodes.values().filter(|node| node.session().is_some()) {
        let units = node.services.values().flat_map(|service| &service.facts.stale_units);
        let Some(units) = few(units.map(String::as_str).collect::<BTreeSet<_>>()) else { continue };
        let text = format!("these units still use files that a package has replaced: {units}");
        let advice = "`rollcall patch` restarts those for which that is safe, and `rollcall patch --reboot always` also \
                      renews the others, such as dbus and logind";
        found.add(Severity::Warning, of_node(node), text, advice.to_owned());
    }
}

/// A program such as unattended-upgrades installs packages or restarts services outside the budgets. Severity: warning.
///
/// Programs that install or restart on their own schedule.
pub(super) fn other_updater(context: &Context<'_>, found: &mut Findings) {
    let mut nodes_of = BTreeMap::<&str, Vec<&str>>::new();
    for node in context.state.nodes_by_name(None) {
        for updater in node.pending.iter().flat_map(|pending| &pending.other_updaters) {
            nodes_of.entry(updater).or_default().push(node.name.as_str());
        }
    }
    for (updater, nodes) in nodes_of {
        let text = format!("{updater} is active on {}, and bypasses every budget", few(nodes).unwrap_or_default());
        let advice = Advice::manual(match updater {
            "snapd" => "run `snap refresh --hold` there, and refresh with `rollcall run -- snap refresh`".to_owned(),
            "unattended-upgrades" => format!(
                "use `rollcall schedule set` with `--exclusive` and unset `InstallOnShutdown`, or switch {updater} off there"
            ),
            "dnf-automatic" => {
                format!("use `rollcall schedule set` with `--exclusive`, or switch {updater} off there")
            }
            _ => format!("switch {updater} off there, and use `rollcall schedule set`"),
        });
        found.add(Severity::Warning, "machines".to_owned(), text, advice);
    }
}
