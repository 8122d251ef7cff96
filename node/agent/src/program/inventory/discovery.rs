//! The part of an inventory that `rollcall discover` asks for.

use std::time::Duration;

use rollcall_packages::{Containers, Runtime};
use rollcall_proto::v1::{DiscoveredContainer, DiscoveredService, Discovery};

use crate::context::node::NodeContext;
use crate::service::discovery::{Discovered, discover};
use crate::tools::package_worker::{Question, ask};

/// BOUND: the wait for the container runtimes, and the containers that fit into the answer.
const LIMIT: Duration = Duration::from_secs(30);
const MAX_CONTAINERS: usize = 1_000;

pub(super) async fn discovery_of(node: &NodeContext) -> Result<Discovery, String> {
    let (services, containers) = tokio::join!(discover(node, |_| true), ask(Question::Containers, LIMIT));
    let unknown =
        |why| Containers { unknown: vec![format!("its containers are unknown: {why}")], ..Containers::default() };
    let Containers { kept, others, unknown } = containers.unwrap_or_else(unknown);
    let container =
        |runtime: Runtime, name, checked| DiscoveredContainer { runtime: runtime.to_string(), name, checked };
    let checked = kept.into_iter().map(|kept| container(kept.runtime, kept.name, true));
    let others = others.into_iter().map(|other| container(other.runtime, other.name, false));
    Ok(Discovery {
        services: services?.into_iter().map(to_wire).collect(),
        has_links: true,
        containers: checked.chain(others).take(MAX_CONTAINERS).collect(),
        container_problems: unknown,
    })
}

fn to_wire(found: Discovered) -> DiscoveredService {
    let Discovered {
        unit,
        group,
        package,
        pack,
        detection,
        problem,
        missing_settings,
        ports,
        is_only_listed,
        is_left_to_pacemaker,
        is_enabled,
    } = found;
    DiscoveredService {
        unit,
        group,
        package,
        pack,
        cluster: detection.cluster,
        links: detection.links,
        needed_units: detection.needed_units,
        started_units: detection.started_units,
        only_listed: is_only_listed || is_left_to_pacemaker,
        left_to_pacemaker: is_left_to_pacemaker,
        enabled: is_enabled,
        problem,
        missing_settings,
        ports: ports.into_iter().map(u32::from).collect(),
    }
}
