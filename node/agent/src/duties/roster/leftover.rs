//! Finds services that were removed from the agent's config, or unassigned. Their folders remain and their processes keep running, but
//! the agent no longer restarts, checks or updates them.

use rollcall_ident::{GroupName, is_machine_daemon, is_only_listed};
use rollcall_steps::Instance;

use crate::context::config::Config;
use crate::context::node::NodeContext;
use crate::context::unit_record::UnitRecord;
use crate::host::disk::{DiskError, Layout, ServiceLayout, read_state};
use crate::host::systemd::UnitName;
use crate::service::driver::{StartBlock, find_running};

/// Returns all services but the `managed` ones, marks them as unassigned, and logs each with advice.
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
        if let Err(error) =
            UnitRecord::update(&service, |record| record.is_unassigned = record.assigned_release.is_some())
        {
            tracing::warn!(%group, %error, "can't record that the service is unassigned");
        }
        if is_left_to_patches(&service) {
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

/// Whether it is a unit that needs no group, and that systemd may start.
fn is_left_to_patches(service: &ServiceLayout) -> bool {
    let name = UnitRecord::load(service).name;
    (is_machine_daemon(&name) || is_only_listed(&name))
        && name.parse::<UnitName>().is_ok_and(|unit| !StartBlock::of(&unit).is_set())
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
