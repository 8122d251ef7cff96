//! Answers what `rollcall deploy` asks before it uploads: would the unit run a new release, and would files stay behind?

use std::fs;
use std::path::Path;
use std::sync::{Arc, PoisonError};

use rollcall_ident::GroupName;
use rollcall_proto::v1::{DeployCheck, DeployQuery};

use crate::disk::Layout;
use crate::service::ServiceContext;
use crate::systemd::{Bus, UnitCommand, UnitName, check_with_companions};

/// `service` is that of `group`, if the node is a member already.
pub(super) async fn check(
    query: &DeployQuery,
    group: &GroupName,
    service: Option<&ServiceContext>,
    layout: &Layout,
) -> DeployCheck {
    let release_path = layout.service(group).release_link().display().to_string();
    let mut check = DeployCheck { release_path, ..DeployCheck::default() };
    let own_unit = service.and_then(|service| service.unit.clone());
    let Some(unit) = query.unit.parse::<UnitName>().ok().or(own_unit) else { return check };
    check.unit = unit.to_string();
    match check_with_companions(&mut Bus::default(), &unit).await {
        Ok((state, _)) if uses_release(&state.command, group) => check.runs_release = true,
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
    tokio::task::spawn_blocking(move || service.store.warnings_about_added_files(&current)).await.unwrap_or_default()
}

/// Whether the command or its folder names the group's link, directly or through one other link.
fn uses_release(command: &UnitCommand, group: &GroupName) -> bool {
    // The data folder may have several names, so only the path below it counts.
    let link = format!("/svc/{group}/release");
    let names_link = |path: &Path| path.to_string_lossy().contains(&link);
    let leads_to_link = |path: &Path| path.is_absolute() && fs::read_link(path).is_ok_and(|target| names_link(&target));
    let mut paths = command.words.iter().chain([&command.folder]).map(Path::new);
    paths.any(|path| names_link(path) || path.ancestors().any(leads_to_link))
}

#[cfg(test)]
mod tests {
    use super::*;

    const LINK: &str = "/var/lib/rollcall-node/svc/app.default/release";

    fn uses(command: &str, folder: &str) -> bool {
        let words = command.split(' ').map(str::to_owned).collect();
        let command = UnitCommand { words, folder: folder.to_owned(), ..UnitCommand::default() };
        uses_release(&command, &"app.default".parse().unwrap())
    }

    #[test]
    fn unit_uses_the_release_through_its_command_its_folder_or_a_link() {
        assert!(uses(&format!("{LINK}/server"), ""));
        assert!(uses(&format!("/usr/bin/node --script={LINK}/app.js"), ""));
        assert!(uses("/usr/bin/node app.js", LINK));
        let opt = tempfile::tempdir().unwrap();
        let through_link = format!("{}/app/server", opt.path().display());
        assert!(!uses(&through_link, "/srv"));
        std::os::unix::fs::symlink(LINK, opt.path().join("app")).unwrap();
        assert!(uses(&through_link, ""));
        assert!(!uses(&format!("{}/server", LINK.replace("app.", "web.")), ""));
    }
}
