//! Finds the sites of the web servers and proxies whose sites no health check names, and waits for their reloads.

use std::time::Duration;

use rollcall_release::recipes::Recipe;
use rollcall_steps::{Health, Member};
use tokio::time::Instant;

use crate::context::node::NodeContext;
use crate::host::process::{Exit, read_stat};
use crate::host::systemd::{Bus, UnitState};
use crate::service::built_in_script::run_as_server;
use crate::service::sites::DeclaredSites;
use crate::tools::site::Site;

const OF_NGINX: &str = include_str!("nginx-sites.sh");
const OF_HAPROXY: &str = include_str!("haproxy-sites.sh");
const OF_APACHE: &str = concat!(include_str!("../apache.sh"), include_str!("apache-sites.sh"));

/// By the name of the main process: the pack whose files the script needs, and the script that prints the sites.
const READERS: [(&str, &str, &str); 4] = [
    ("nginx", "nginx", OF_NGINX),
    ("haproxy", "haproxy", OF_HAPROXY),
    ("apache2", "nginx", OF_APACHE),
    ("httpd", "nginx", OF_APACHE),
];

/// How long a main process must rest until its reload counts as over. nginx ends its old workers 100 ms after it has
/// started the new ones.
const REST: Duration = Duration::from_millis(300);
const REST_INTERVAL: Duration = Duration::from_millis(30);

/// BOUND: the wait for that rest. A main process that serves requests itself may have none.
const LONGEST_RELOAD: Duration = Duration::from_secs(10);

pub(super) fn is_proxy(program: &str) -> bool {
    READERS.iter().any(|(known, ..)| *known == program)
}

/// A command's reload only sends a signal, and the old workers answer until the main process has read the configuration.
pub(super) async fn await_reloads(units: &[String]) {
    let (mut bus, begun) = (Bus::default(), Instant::now());
    let mut last_busy = begun;
    while !units.is_empty() && last_busy.elapsed() < REST && begun.elapsed() < LONGEST_RELOAD {
        tokio::time::sleep(REST_INTERVAL).await;
        for unit in units {
            let is_busy =
                |state: UnitState| state.is_reloading() || read_stat(state.main_pid).is_some_and(|it| it.is_busy);
            if bus.peek(unit).await.is_ok_and(is_busy) {
                last_busy = Instant::now();
            }
        }
    }
}

/// Finds none for another program, and if the unit's group decides on them.
pub(super) async fn sites_of(node: &NodeContext, bus: &mut Bus, unit: &str, program: &str) -> DeclaredSites {
    let unknown = |why| DeclaredSites { known: Vec::new(), why_incomplete: Some(why) };
    read_sites(node, bus, unit, program).await.unwrap_or_else(unknown)
}

async fn read_sites(node: &NodeContext, bus: &mut Bus, unit: &str, program: &str) -> Result<DeclaredSites, String> {
    let Some((_, pack, script)) = READERS.iter().find(|(known, ..)| *known == program) else {
        return Ok(DeclaredSites::default());
    };
    let state = bus.peek(unit).await.map_err(|error| error.to_string())?;
    if is_left_to_group(node, &state) {
        return Ok(DeclaredSites::default());
    }
    let end = run_as_server(node, pack, script, &state).await?;
    let printed = end.output.status_lines.get("sites").unwrap_or_default();
    let failure = || end.last_line().map_or_else(|| format!("the script that reads them {}", end.exit), str::to_owned);
    Ok(DeclaredSites {
        known: printed.split_whitespace().filter_map(Site::parse).collect(),
        why_incomplete: (end.exit != Exit::Code(0)).then(failure),
    })
}

/// Whether the health check of the unit's group judges its sites, or the group has `check_sites = false`. No turn waits
/// for a member that was unhealthy before.
fn is_left_to_group(node: &NodeContext, unit: &UnitState) -> bool {
    let Some(group) = node.group_of(unit) else { return false };
    let is_healthy = |member: &Member| member.group == group && member.health == Health::Healthy;
    let is_judged = node.sites.of(&group).is_some() && node.sequencer.read(|it| it.members.iter().any(is_healthy));
    let recipe = || Recipe::read(&node.sites.release_of(&group)?, "").ok();
    is_judged || recipe().is_some_and(|recipe| recipe.settings.get("check_sites") == "false")
}
