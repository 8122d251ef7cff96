//! The containers that `discover` shows. They get no group.

use std::collections::BTreeMap;

use rollcall_ident::escape_controls;
use rollcall_planning::Inspected;
use serde::Serialize;

/// The running containers of one name.
#[derive(Serialize)]
pub(super) struct ContainerView {
    runtime: String,
    name: String,
    nodes: Vec<String>,
    /// A patch waits until it runs again.
    checked: bool,
}

pub(super) fn containers_on(answers: &[Inspected]) -> Vec<ContainerView> {
    let mut nodes_by_container: BTreeMap<_, Vec<String>> = BTreeMap::new();
    for node in answers {
        for found in node.inventory.discovery.iter().flat_map(|discovery| &discovery.containers) {
            let key = (found.name.clone(), found.runtime.clone(), found.checked);
            nodes_by_container.entry(key).or_default().push(node.name.clone());
        }
    }
    let view = |((name, runtime, checked), nodes)| ContainerView { runtime, name, nodes, checked };
    nodes_by_container.into_iter().map(view).collect()
}

/// One block of text for the containers that a patch checks, and one for the others.
pub(super) fn listing_of(containers: &[ContainerView]) -> Vec<String> {
    let headings = [
        (true, "A patch waits until these containers run again:"),
        (
            false,
            "A patch does not check these containers, because they belong to an orchestrator, keep ending, or have no restart policy or unit:",
        ),
    ];
    let line = |it: &ContainerView| format!("{} ({}) on {}", it.name, it.runtime, it.nodes.join(", "));
    let block = |(checked, heading): (bool, &str)| {
        let lines = containers.iter().filter(|it| it.checked == checked).map(line);
        let lines: String = lines.map(|line| format!("\n  {}", escape_controls(&line))).collect();
        (!lines.is_empty()).then(|| format!("{heading}{lines}"))
    };
    headings.into_iter().filter_map(block).collect()
}
