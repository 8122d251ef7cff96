//! Nodes.

use rollcall_ident::escape_controls;

use crate::display::output::{Page, Tone, View, cell, key_values, table, table_with_optional};
use crate::display::table::out::out_text;
use crate::display::table::patch::{pending_cells, pending_lines};
use crate::display::table::{NONE, attribution, minute_utc, or_none, short_time};
use crate::display::view::{
    At, HealthOverrideView, HoldView, List, MemberView, NodeServiceView, NodeView, SetsView, short_release,
};

impl View for List<NodeView> {
    fn to_table(&self, page: &Page) -> String {
        if self.items.is_empty() {
            return "no nodes: no agent (rollcall-node) has connected yet".to_owned();
        }
        if page.is_brief() {
            return machines_table(page, &self.items);
        }
        let has_versions = self.items.iter().flat_map(members).any(|member| member.version.is_some());
        let rows = self.items.iter().flat_map(|node| {
            let services = node.services.iter().map(|service| {
                let member = service.member.as_ref();
                let health = member.map_or(NONE, |member| member.health.as_str());
                let release = or_none(member.and_then(|member| member.release.as_deref()));
                let version = or_none(member.and_then(|member| member.version.as_deref()));
                let note = short_note(node, member.is_some_and(|member| member.drift.is_some()));
                let sets = SetsView::short_text(member.and_then(|member| member.sets.as_ref()));
                (service.group.as_str(), health, short_release(release), version, sets, note)
            });
            let services: Vec<_> = services.collect();
            let rows = if services.is_empty() {
                vec![(NONE, NONE, NONE, NONE, String::new(), short_note(node, false))]
            } else {
                services
            };
            rows.into_iter().map(move |(group, health, release, version, sets, note)| {
                let [updates, security, restart, lists] = pending_cells(node.pending.as_ref());
                [
                    cell(&node.name, Tone::Plain),
                    cell(&node.presence, Tone::of(&node.presence)),
                    cell(group, Tone::Plain),
                    cell(health, Tone::of(health)),
                    cell(release, Tone::Plain),
                    cell(version, Tone::Plain),
                    cell(peers_text(node), Tone::Plain),
                    cell(&sets, Tone::Plain),
                    cell(updates, Tone::Plain),
                    cell(&security, if security == "0" { Tone::Plain } else { Tone::Warning }),
                    cell(&restart, if restart == "0" { Tone::Plain } else { Tone::Warning }),
                    cell(lists, Tone::Dim),
                    cell(&note, Tone::Warning),
                ]
            })
        });
        table_with_optional(
            page,
            [
                "NODE", "PRESENCE", "GROUP", "HEALTH", "RELEASE", "VERSION", "PEER", "SETS", "UPDATES", "SECURITY",
                "RESTART", "LISTS", "NOTE",
            ],
            &["SETS", "UPDATES", "SECURITY", "RESTART", "LISTS"],
            &[
                "PEER",
                if has_versions { "PEER" } else { "VERSION" },
                "SETS",
                "RELEASE",
                "LISTS",
                "RESTART",
                "SECURITY",
                "UPDATES",
                "GROUP",
            ],
            rows,
        )
    }
}

/// One row for each machine.
fn machines_table(page: &Page, nodes: &[NodeView]) -> String {
    let rows = nodes.iter().map(|node| {
        let [updates, security, restart, lists] = pending_cells(node.pending.as_ref());
        let has_drift = members(node).any(|member| member.drift.is_some());
        let notes = [troubles_text(node), short_note(node, has_drift)];
        let note = notes.into_iter().filter(|note| !note.is_empty()).collect::<Vec<_>>().join(", ");
        let health = worst_health(node);
        [
            cell(&node.name, Tone::Plain),
            cell(&node.presence, Tone::of(&node.presence)),
            cell(health, Tone::of(health)),
            cell(node.hosted_peer_ids.join(","), Tone::Plain),
            cell(updates, Tone::Plain),
            cell(&security, if security == "0" { Tone::Plain } else { Tone::Warning }),
            cell(&restart, if restart == "0" { Tone::Plain } else { Tone::Warning }),
            cell(lists, Tone::Dim),
            cell(services_text(node, note.as_str()), if note.is_empty() { Tone::Plain } else { Tone::Warning }),
        ]
    });
    let header = ["NODE", "PRESENCE", "HEALTH", "PEER", "UPDATES", "SECURITY", "RESTART", "LISTS", "GROUPS"];
    let optional = ["PEER", "UPDATES", "SECURITY", "RESTART", "LISTS"];
    table_with_optional(page, header, &optional, &["LISTS", "RESTART", "PEER", "SECURITY", "UPDATES"], rows)
}

/// A service without a report counts as unknown.
fn health_of(service: &NodeServiceView) -> &str {
    service.member.as_ref().map_or("unknown", |member| member.health.as_str())
}

fn worst_health(node: &NodeView) -> &str {
    let rank =
        |health: &&str| ["healthy", "unprovisioned", "warning", "unknown"].iter().position(|known| known == health);
    node.services.iter().map(health_of).max_by_key(|health| rank(health).unwrap_or(usize::MAX)).unwrap_or(NONE)
}

/// Says which of several services are not healthy.
fn troubles_text(node: &NodeView) -> String {
    let is_mixed = node.services.iter().any(|service| health_of(service) != worst_health(node));
    let unwell = node.services.iter().filter(|service| is_mixed && health_of(service) != "healthy");
    unwell
        .map(|service| format!("{} is {}", short_group(&service.group), health_of(service)))
        .collect::<Vec<_>>()
        .join(", ")
}

/// `db, web (held)`
fn services_text(node: &NodeView, note: &str) -> String {
    let groups: Vec<_> = node.services.iter().map(|service| short_group(&service.group)).collect();
    let groups = if groups.is_empty() { NONE.to_owned() } else { groups.join(", ") };
    if note.is_empty() { groups } else { format!("{groups} ({note})") }
}

fn short_group(name: &str) -> &str {
    name.strip_suffix(".default").unwrap_or(name)
}

/// The peers that run on the node's machine.
fn peers_text(node: &NodeView) -> String {
    if node.hosted_peer_ids.is_empty() { NONE.to_owned() } else { node.hosted_peer_ids.join(",") }
}

impl View for At<NodeView> {
    fn to_table(&self, page: &Page) -> String {
        let node = &self.item;
        let labels: Vec<_> = node.labels.iter().map(|(key, value)| format!("{key}={value}")).collect();
        let since = short_time(node.presence_since_at.as_deref());
        let session = node.host_peer_id.as_ref().map(|peer| {
            format!("with peer {peer}, epoch {}", node.session_epoch.map_or(NONE.to_owned(), |epoch| epoch.to_string()))
        });
        let head = key_values(
            page,
            [
                ("node", node.name.clone()),
                ("id", node.node_id.clone()),
                ("presence", format!("{} since {since} UTC", Tone::of(&node.presence).paint(&node.presence))),
                ("held", node.hold.as_ref().map(hold_text).unwrap_or_default()),
                ("out", out_lines(node)),
                ("health set", node.health_override.as_ref().map(override_text).unwrap_or_default()),
                ("warning", warnings(node).join("\n")),
                ("pending", node.pending.as_ref().map(pending_lines).unwrap_or_default()),
                ("last patch", node.last_patch.as_ref().map(super::updates::last_patch_text).unwrap_or_default()),
                ("session", session.unwrap_or_else(|| NONE.to_owned())),
                ("address", node.address.clone().unwrap_or_default()),
                ("agent", node.agent_version.clone().unwrap_or_default()),
                ("boot", node.boot_id.clone().unwrap_or_default()),
                ("machine", node.machine_id.clone().unwrap_or_default()),
                ("peers on it", node.hosted_peer_ids.join(", ")),
                ("labels", escape_controls(&labels.join(" ")).into_owned()),
                ("sets", sets_lines(node)),
                ("fence", node.highest_fence.map(|fence| fence.to_string()).unwrap_or_default()),
                ("revision", self.revision.to_string()),
            ],
        );
        if node.services.is_empty() {
            return head;
        }
        let rows = node.services.iter().map(|service| {
            let member = service.member.as_ref();
            let health = member.map_or(NONE, |member| member.health.as_str());
            let pid = member.and_then(|member| member.instance.as_ref()).map(|instance| instance.pid.to_string());
            let detail = member.and_then(|member| member.health_detail.as_deref()).unwrap_or_default();
            [
                cell(&service.group, Tone::Plain),
                cell(health, Tone::of(health)),
                cell(if member.is_some_and(|member| member.primary) { "primary" } else { "" }, Tone::Plain),
                cell(short_release(or_none(member.and_then(|member| member.release.as_deref()))), Tone::Plain),
                cell(or_none(member.and_then(|member| member.version.as_deref())), Tone::Plain),
                cell(or_none(pid.as_deref()), Tone::Plain),
                cell(detail, Tone::Plain),
            ]
        });
        format!(
            "{head}\n\n{}",
            table(
                page,
                ["GROUP", "HEALTH", "ROLE", "RELEASE", "VERSION", "PID", "DETAIL"],
                &["PID", "VERSION", "ROLE", "RELEASE"],
                rows
            )
        )
    }
}

fn members(node: &NodeView) -> impl Iterator<Item = &MemberView> {
    node.services.iter().filter_map(|service| service.member.as_ref())
}

/// Summarises what operators have set on a node, its unknown groups, and the drift of one service.
fn short_note(node: &NodeView, has_drift: bool) -> String {
    let held = node.hold.as_ref().map(|_| "held".to_owned());
    let health = node.health_override.as_ref().map(|health| format!("set {}", health.health));
    let unknown = node.services.iter().any(|service| service.group_unknown).then(|| "unknown group".to_owned());
    let drift = has_drift.then(|| "drift".to_owned());
    let out = if node.drain_problem.is_some() {
        "out, not drained"
    } else if node.drained {
        "drained"
    } else {
        "out"
    };
    let out = node.out.as_ref().map(|_| if node.returning { "returning" } else { out }.to_owned());
    out.into_iter().chain(held).chain(health).chain(drift).chain(unknown).collect::<Vec<_>>().join(", ")
}

fn out_lines(node: &NodeView) -> String {
    let discounted = node.services.iter().filter(|service| service.discounted);
    let effects = discounted.map(|service| format!("it does not use the budgets of {}", service.group));
    let drained = node.drained.then(|| match &node.drain_problem {
        Some(problem) => format!("it may still serve: {problem}"),
        None => format!("its services stay drained until `rollcall node in {}`", node.name),
    });
    let returning = node.returning.then(|| "it is in once it has done the work that it has missed".to_owned());
    node.out.iter().map(out_text).chain(returning.or(drained)).chain(effects).collect::<Vec<_>>().join("\n")
}

fn sets_lines(node: &NodeView) -> String {
    let lines = node.services.iter().filter_map(|service| {
        let sets = service.member.as_ref()?.sets.as_ref()?;
        Some(format!("{}: {}", service.group, escape_controls(&sets.text())))
    });
    lines.collect::<Vec<_>>().join("\n")
}

fn warnings(node: &NodeView) -> Vec<String> {
    let mut warnings = Vec::new();
    for service in &node.services {
        let group = &service.group;
        if service.group_unknown {
            let guess =
                service.similar_group.as_ref().map(|name| format!(" (did you mean {name}?)")).unwrap_or_default();
            warnings.push(format!(
                "unknown group {group}{guess}: correct the agent's config, or run `rollcall group apply`"
            ));
        }
        if let Some(drift) = service.member.as_ref().and_then(|member| member.drift.as_deref()) {
            warnings.push(format!("{group} has drifted: {}", escape_controls(drift)));
        }
        if let Some(why) = service.member.as_ref().and_then(|member| member.cannot_drain.as_deref()) {
            warnings.push(format!("{group} can't be drained: {}", escape_controls(why)));
        }
        if service.service_killed {
            warnings.push(format!("{group} was killed in its last update, and may have lost unsaved data"));
        }
    }
    for updater in node.pending.iter().flat_map(|pending| &pending.other_updaters) {
        warnings.push(format!("{} updates or restarts outside the budgets", escape_controls(updater)));
    }
    warnings
}

fn hold_text(hold: &HoldView) -> String {
    let until =
        hold.until_at.as_deref().map_or("until it is released".to_owned(), |at| format!("until {}", minute_utc(at)));
    format!("{until}, {}", attribution(&hold.by, hold.since_at.as_deref(), hold.reason.as_deref()))
}

fn override_text(health: &HealthOverrideView) -> String {
    let attribution = attribution(&health.by, health.since_at.as_deref(), health.reason.as_deref());
    format!("{} {attribution}", Tone::of(&health.health).paint(&health.health))
}
