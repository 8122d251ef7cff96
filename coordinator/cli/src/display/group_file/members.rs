//! The `[members]` table.

use std::collections::BTreeMap;

use rollcall_ident::{NodePattern, UnitName};
use rollcall_proto::v1;
use serde::Deserialize;
use toml::Value;

use crate::display::view::AssignmentView;
use crate::input::config::FromText;

/// The table `[members]` of a group file assigns nodes to the group. Changing it needs an admin.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MembersTable {
    /// Up to 256 name patterns, such as `["web-*", "m[1-12]", "db-[a,c]"]`. Case is ignored.
    nodes: Option<Vec<FromText<NodePattern>>>,
    /// Labels from the agents' configs, such as `{ role = "web" }`. If you set both `nodes` and `labels`, a node must match
    /// both.
    labels: Option<BTreeMap<String, String>>,
    /// With `"supervise"`, the agent runs the process itself. With `"systemd"`, it controls an existing unit. Default:
    /// `"supervise"`.
    driver: Option<Driver>,
    /// The systemd unit. Setting it selects the driver `"systemd"`.
    unit: Option<FromText<UnitName>>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Driver {
    Supervise,
    Systemd,
}

impl MembersTable {
    pub fn into_wire(self, group: &str) -> v1::AssignRequest {
        let patterns = |nodes: Vec<FromText<NodePattern>>| nodes.iter().map(|it| it.0.to_string()).collect();
        v1::AssignRequest {
            group: group.to_owned(),
            nodes: self.nodes.map(|nodes| v1::StringList { values: patterns(nodes) }),
            labels: self.labels.map(|labels| v1::Labels { values: labels.into_iter().collect() }),
            driver: self
                .driver
                .map(|driver| if driver == Driver::Systemd { "systemd" } else { "supervise" }.to_owned()),
            unit: self.unit.map(|unit| unit.0.to_string()),
            ..v1::AssignRequest::default()
        }
    }
}

/// The table after an empty line, or nothing for a group that assigns no node.
pub fn to_members_lines(assignment: Option<&AssignmentView>) -> Vec<String> {
    let Some(assignment) = assignment else { return Vec::new() };
    let mut lines = vec![
        String::new(),
        "[members]".to_owned(),
        format!("nodes = {}", Value::from(assignment.nodes.clone())),
        format!("labels = {}", Value::from(assignment.labels.clone())),
        format!("driver = {}", Value::from(assignment.driver.as_str())),
    ];
    lines.extend(assignment.unit.as_deref().map(|unit| format!("unit = {}", Value::from(unit))));
    lines
}
