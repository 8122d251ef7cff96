//! Finds services that were removed from the agent's config, or unassigned. Their folders remain and their processes keep running, but
//! the agent no longer restarts, checks or updates them.

use rollcall_ident::GroupName;
use rollcall_steps::Instance;

use crate::context::config::Config;
use crate::context::node::NodeContext;
use crate::host::disk::{DiskError, Layout, read_state};
use crate::service::driver::find_running;

/// Returns all services but the `managed` ones, and logs each with advice.
///
/// # Errors
/// [`DiskError`] if the services folder can't be read.
pub fn find_all(
    config: &Config,
    managed: &[GroupName],
    layout: &Layout,
    node: &NodeContext,
) -> Result<Vec<GroupName>, DiskError> {
    let mut found = Vec::new();
    // If this data folder is a copy, the processes may belong to the original's agent.
    if !*node.is_confirmed.borrow() {
        return Ok(found);
    }
    for group in layout.groups()? {
        let service = layout.service(&group);
        // A retired service has no journal, although its data may remain.
        if managed.contains(&group) || !service.journal().exists() {
            continue;
        }
        let running = find_running(&service, node.node_id, &group, node.boot_id, None);
        // A service that never had a release has left nothing behind.
        if running.is_none() && read_state(&service).is_ok_and(|state| state.current.is_none() && state.step.is_none())
        {
            continue;
        }
        name(config, &group, running.map(|found| found.instance).as_ref());
        found.push(group);
    }
    Ok(found)
}

fn name(config: &Config, group: &GroupName, running: Option<&Instance>) {
    let file = config.file.display();
    let way_out = format!(
        "put its [[service]] back or assign it again, or stop this agent, run `rollcall-node --config {file} retire {group}`, and start it again"
    );
    match running {
        Some(Instance { pid, release, .. }) => tracing::error!(
            %group, pid, %release,
            "this service isn't in the config any more, but still runs unsupervised: {way_out}"
        ),
        None => {
            tracing::warn!(%group, "this service isn't in the config any more, and its folder is still here: {way_out}")
        }
    }
}
