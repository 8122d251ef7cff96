//! The services that run on the machine, for `rollcall discover`.

use serde::{Deserialize, Serialize};

use crate::error::Result;
use crate::manager::detect_if_any;
use crate::systemd;

/// An active service with a main process.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunningService {
    /// Its unit.
    pub name: String,
    /// Its `User=`, or empty.
    pub user: String,
    /// The path of its unit file.
    pub unit_file: String,
}

/// Whether one of these shell patterns matches the unit's name.
#[must_use]
pub fn is_unit_among(unit: &str, patterns: &[impl AsRef<str>]) -> bool {
    patterns.iter().any(|pattern| glob::Pattern::new(pattern.as_ref()).is_ok_and(|it| it.matches(unit)))
}

/// Lists them. Without systemd there are none.
///
/// # Errors
/// systemd can't be asked.
pub fn running_services() -> Result<Vec<RunningService>> {
    if !systemd::is_running() {
        return Ok(Vec::new());
    }
    let names = systemd::loaded_among(&["*.service".to_owned()])?;
    let units = systemd::show("Id,MainPID,User,DynamicUser,FragmentPath", &names)?;
    let services = units.into_iter().filter_map(|mut unit| {
        let mut property = |name: &str| unit.remove(name).unwrap_or_default();
        let user = if property("DynamicUser") == "yes" { String::new() } else { property("User") };
        let service = RunningService { name: property("Id"), user, unit_file: property("FragmentPath") };
        (!["", "0"].contains(&property("MainPID").as_str())).then_some(service)
    });
    Ok(services.collect())
}

/// The package that has this file, if there is one.
///
/// # Errors
/// The package manager can't be asked.
pub fn owner_of_file(path: &str) -> Result<Option<String>> {
    detect_if_any()?.map_or(Ok(None), |manager| manager.owner_of(path))
}
