//! The services that run on the machine, for `rollcall discover`.

use serde::{Deserialize, Serialize};

use crate::error::Result;
use crate::manager::detect_if_any;
use crate::systemd;
use crate::units::Units;

/// An active service with a main process.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunningService {
    /// Its unit.
    pub name: String,
    /// Its `User=`, or empty.
    pub user: String,
    /// The path of its unit file.
    pub unit_file: String,
    /// A patch would not restart it.
    pub is_only_listed: bool,
}

/// Whether one of these shell patterns matches the unit's name.
#[must_use]
pub fn is_unit_among(unit: &str, patterns: &[impl AsRef<str>]) -> bool {
    patterns.iter().any(|pattern| glob::Pattern::new(pattern.as_ref()).is_ok_and(|it| it.matches(unit)))
}

/// Lists them. Without systemd there are none. `spared` are the patterns of the machine's `no_restart`.
///
/// # Errors
/// systemd can't be asked.
pub fn running_services(spared: &[String]) -> Result<Vec<RunningService>> {
    if !systemd::is_running() {
        return Ok(Vec::new());
    }
    let names = systemd::loaded_among(&["*.service".to_owned()])?;
    let units = systemd::show("Id,MainPID,User,DynamicUser,FragmentPath", &names)?;
    let services = units.into_iter().filter_map(|mut unit| {
        let mut property = |name: &str| unit.remove(name).unwrap_or_default();
        let user = if property("DynamicUser") == "yes" { String::new() } else { property("User") };
        let service =
            RunningService { name: property("Id"), user, unit_file: property("FragmentPath"), is_only_listed: false };
        (!["", "0"].contains(&property("MainPID").as_str())).then_some(service)
    });
    let mut services: Vec<RunningService> = services.collect();
    let known = Units::load(services.iter().map(|service| &service.name), spared)?;
    services.iter_mut().for_each(|service| service.is_only_listed = known.is_only_listed(&service.name, &[]));
    Ok(services)
}

/// The package that has this unit file, or else the one that ships a unit of that name.
///
/// # Errors
/// The package manager can't be asked.
pub fn owner_of_unit_file(path: &str) -> Result<Option<String>> {
    let Some((manager, (_, name))) = detect_if_any()?.zip(path.rsplit_once('/')) else { return Ok(None) };
    let template = name.split_once('@').map(|(stem, _)| format!("{stem}@.service"));
    let shipped = [name.to_owned()].into_iter().chain(template).map(|name| format!("/usr/lib/systemd/system/{name}"));
    [path.to_owned()].into_iter().chain(shipped).find_map(|file| manager.owner_of(&file).transpose()).transpose()
}
