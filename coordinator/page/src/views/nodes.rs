//! The list of nodes.

use maud::{Markup, html};
use rollcall_proto::{ShortName as _, v1};

use super::{Drawn, Input};
use crate::parts::filters;
use crate::parts::timeline::phase_badge;
use crate::parts::words::{advice, badge, brief, counted, group_link, node_link, version};
use crate::route::ViewName;

/// BOUND: the services in one row. The node's own view has all.
const MAX_SERVICES: usize = 6;

const CONDITIONS: [(&str, &str); 5] =
    [("", "any"), ("away", "away"), ("unhealthy", "unhealthy"), ("held", "held"), ("out", "out")];

pub(super) fn draw(input: &Input<'_>, content: &v1::NodesView) -> Drawn {
    let route = input.route;
    let is_filtered = [&route.name, &route.group, &route.condition].iter().any(|filter| !filter.is_empty());
    let fields = html! {
        (filters::text("Name", "name", &route.name))
        (filters::text("Group", "group", &route.group))
        (filters::choice("Condition", "condition", &route.condition, &CONDITIONS))
    };
    let headline = counted(content.range.map_or(0, |range| range.total), "node");
    let list = html! {
        h1 { (headline) }
        (filters::form(ViewName::Nodes, "Nodes", &fields))
        @if content.nodes.is_empty() {
            p.empty { @if is_filtered { "No node matches." } @else { (advice("No node has joined. `rollcall invite node` adds one to a secure cluster.")) } }
        } @else {
            table {
                thead { tr { th { "Node" } th { "State" } th { "Services" } th { "Labels" } } }
                tbody { @for node in &content.nodes { (row(node, content.get_phases(&node.node_id))) } }
            }
        }
        (filters::pager(content.range, route))
    };
    Drawn { title: "Nodes".to_owned(), headline, parts: vec![("list", list)] }
}

fn row(node: &v1::Node, phase: Option<v1::Phase>) -> Markup {
    html! {
        tr id={ "node-" (node.node_id) } {
            td { (node_link(&node.name)) }
            td { (state(node)) @if let Some(phase) = phase { " " (phase_badge(phase)) } }
            td.main {
                @for service in node.services.iter().take(MAX_SERVICES) {
                    @let member = service.member.clone().unwrap_or_default();
                    div { (group_link(&service.group)) " " (version(&member.release)) " " (badge(&member.health().short_name())) }
                }
                @if node.services.len() > MAX_SERVICES { div.soft { "and " (node.services.len() - MAX_SERVICES) " more" } }
            }
            td.soft { (brief(&labels(node))) }
        }
    }
}

pub(super) fn state(node: &v1::Node) -> Markup {
    html! { (badge(&node.presence)) @if node.hold.is_some() { " " (badge("held")) } @if node.out.is_some() { " " (badge("out")) } }
}

pub(super) fn labels(node: &v1::Node) -> String {
    let mut labels: Vec<String> = node.labels.iter().map(|(key, value)| format!("{key}={value}")).collect();
    labels.sort();
    labels.join(", ")
}
