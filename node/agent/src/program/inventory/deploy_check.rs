//! Answers what `rollcall deploy` asks before it uploads: would the unit run a new release, and would files stay behind?

use std::sync::{Arc, PoisonError};

use rollcall_ident::GroupName;
use rollcall_proto::v1::{DeployCheck, DeployQuery};

use crate::context::service::ServiceContext;
use crate::host::disk::Layout;
use crate::host::systemd::{Bus, UnitName, check_with_companions};
use crate::host::task::spawn_blocking;
use crate::service::unit_link::UnitLink;

/// `service` is that of `group`, if the node is a member already.
pub(super) async fn check(
    query: &DeployQuery,
    group: &GroupName,
    service: Option<&ServiceContext>,
    layout: &Layout,
) -> DeployCheck {
    let link = UnitLink::new(group, &layout.service(group));
    let release_path = link.path.display().to_string();
    let mut check = DeployCheck { release_path, ..DeployCheck::default() };
    let own_unit = service.and_then(|service| service.unit.clone());
    let Some(unit) = query.unit.parse::<UnitName>().ok().or(own_unit) else { return check };
    check.unit = unit.to_string();
    match check_with_companions(&mut Bus::default(), &unit).await {
        Ok((state, _)) if link.is_used_by(&state.command) => {
            check.runs_release = true;
            check.unit_problem = link.check_own().err().unwrap_or_default();
        }
        // The unit's files may use the link already, but systemd can only say what it has read.
        Ok((state, _)) if state.needs_reload => {
            check.unit_problem = format!("the files of {unit} have changed; run `systemctl daemon-reload`");
        }
        Ok(_) => {}
        Err(problem) => check.unit_problem = problem,
    }
    check
}

/// Warns of the files that the service has written into its releases.
pub(super) async fn warnings(service: Arc<ServiceContext>) -> Vec<String> {
    let in_use = service.node.in_use.lock().unwrap_or_else(PoisonError::into_inner).get(&service.group).cloned();
    let Some(current) = in_use.and_then(|releases| releases.into_iter().next()) else { return Vec::new() };
    spawn_blocking(move || service.store.warnings_about_added_files(&current)).await.unwrap_or_default()
}
