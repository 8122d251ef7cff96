//! What `adopt` prints.

use rollcall_upgrades::adopt::Effect;
use serde::Serialize;

use crate::display::output::{Page, Tone, cell, table, wrap};
use crate::display::view::GroupView;
use crate::flows::guided::SettingChangeView;

#[derive(Debug, Serialize)]
pub struct AdoptView {
    pub revision: u64,
    pub group: String,
    pub dry_run: bool,
    /// Whether the command has changed something, or would.
    pub changed: bool,
    /// Whether the group was created, or would be.
    pub created: bool,
    /// No node takes the service up until another person approves.
    pub awaits_approval: bool,
    pub nodes: Vec<NodeView>,
    pub setting_changes: Vec<SettingChangeView>,
}

/// One selected node. It has no unit if its own config declares the service.
#[derive(Debug, Default, Serialize)]
pub struct NodeView {
    pub node_id: String,
    pub node_name: String,
    pub unit: Option<String>,
    /// The system package, and its installed version.
    pub package: Option<String>,
    pub version: Option<String>,
    /// The release that describes it.
    pub release: Option<String>,
    /// `None` until it is a member.
    pub health: Option<String>,
    pub health_detail: Option<String>,
    pub primary: bool,
    /// What else an operator should know.
    pub note: Option<String>,
    /// What the group's catch-up does to it.
    #[serde(skip)]
    pub effect: Option<Effect>,
}

impl AdoptView {
    /// Adds what the members report.
    pub fn add_health(&mut self, group: &GroupView) {
        let members: std::collections::BTreeMap<_, _> = group.members.iter().map(|it| (&it.node_id, it)).collect();
        for node in &mut self.nodes {
            let Some(member) = members.get(&node.node_id) else { continue };
            (node.health, node.health_detail) = (Some(member.health.clone()), member.health_detail.clone());
            node.version = node.version.take().or(member.version.clone());
            node.primary = member.primary;
        }
    }

    /// What was found.
    pub fn findings_table(&self, page: &Page) -> String {
        let rows = self.nodes.iter().map(|node| {
            [
                Some(&node.node_name),
                node.unit.as_ref(),
                node.package.as_ref(),
                node.version.as_ref(),
                node.note.as_ref(),
            ]
            .map(|text| cell(text.map_or("", String::as_str), Tone::Plain))
        });
        table(page, ["NODE", "UNIT", "PACKAGE", "VERSION", "NOTE"], &["PACKAGE"], rows)
    }

    /// The result of the checks.
    pub fn health_table(&self, page: &Page) -> String {
        let rows = self.nodes.iter().map(|node| {
            let health = node.health.as_deref().unwrap_or_default();
            let detail = node.health_detail.as_deref().or(node.note.as_deref());
            [
                cell(&node.node_name, Tone::Plain),
                cell(node.unit.as_deref().unwrap_or_default(), Tone::Plain),
                cell(node.version.as_deref().unwrap_or_default(), Tone::Plain),
                cell(health, Tone::of(health)),
                cell(detail.unwrap_or(if node.primary { "primary" } else { "" }), Tone::Plain),
            ]
        });
        table(page, ["NODE", "UNIT", "VERSION", "HEALTH", "DETAIL"], &["UNIT"], rows)
    }
}

/// The keys that the pack sets, after an empty line.
pub fn policy_text(policy: &toml::Table, page: &Page) -> String {
    if policy.is_empty() {
        return String::new();
    }
    let keys: Vec<_> = policy.iter().map(|(key, value)| format!("{key} = {value}")).collect();
    let mut text = format!("policy: {}", keys.join(", "));
    if let Some(limit) = policy.get("max_unavailable_per_set") {
        text += &format!(
            "\nThe members report their replica sets, and at most {limit} of each set may be down. To update several sets, \
             such as shards, at once, raise max_parallel and max_unavailable with `rollcall group apply`."
        );
    }
    format!("\n\n{}", wrap(&text, page.width).join("\n"))
}
