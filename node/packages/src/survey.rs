//! What the package manager and systemd know about a service. It changes nothing but the package lists.

use std::collections::BTreeSet;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::error::{Error, Result, retry_while_busy};
use crate::manager::{Installed, Manager, Offer, detect, detect_if_any};
use crate::processes::{START_TIME_ERROR, StaleUnit, mapped_by, stale_units, started_at, without_usr};
use crate::running_services::owner_of_unit_file;
use crate::systemd;

/// What to look for.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct SurveyRequest {
    /// Shell patterns of packages.
    pub packages: Vec<String>,
    /// Shell patterns of units. Without any, the units are those that the first package ships.
    pub units: Vec<String>,
    /// The service's unit, if it has one already.
    pub own_unit: Option<String>,
    /// Refresh the package lists first, and wait this long for their lock.
    pub refresh: Option<Duration>,
}

/// An installed package.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FoundPackage {
    /// Its name.
    pub name: String,
    /// The installed version.
    pub version: String,
    /// The versions in the sources.
    pub offer: Offer,
}

/// A systemd service.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FoundService {
    /// Its real name.
    pub name: String,
    /// Its `ActiveState`.
    pub state: String,
    /// Its `User=`, which is a name or a number, or else `root` if its server runs as that. Empty if it has none, or if
    /// that user exists only while it runs.
    pub user: String,
    /// The package with its unit file, or an empty name. `None` if one of the wanted packages is installed.
    pub owner: Option<String>,
}

/// What was found.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Survey {
    /// `apt` or `dnf`.
    pub manager: String,
    /// In the order of the patterns.
    pub packages: Vec<FoundPackage>,
    /// The packages with the service's unit or program, if the first package is a meta package.
    pub unit_packages: Vec<FoundPackage>,
    /// The services.
    pub units: Vec<FoundService>,
    /// The services with `Type=oneshot`, which `units` leaves out.
    pub oneshot_units: Vec<String>,
    /// What went wrong without ending the survey.
    pub warnings: Vec<String>,
}

/// The processes that still use replaced files.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Staleness {
    /// Why the service's own process does not run the installed version.
    pub outdated_process: Option<String>,
    /// The machine's services that use any replaced file.
    pub units: Vec<StaleUnit>,
}

/// Looks at the machine.
///
/// # Errors
/// The package manager can't be asked, or no source answers.
pub fn survey(request: &SurveyRequest) -> Result<Survey> {
    let manager = detect()?;
    let manager = manager.as_ref();
    let problems = request.refresh.map(|patience| refresh(manager, patience)).transpose()?.unwrap_or_default();
    let installed = manager.installed()?;
    let names = matching(&request.packages, &installed);
    let name = manager.name();
    let mut survey = Survey {
        manager: name.to_owned(),
        warnings: problems.iter().map(|problem| format!("{name} can't refresh a repository: {problem}")).collect(),
        ..Survey::default()
    };
    match names.first().filter(|_| request.units.is_empty()) {
        Some(first) => find_units(&shipped_units(manager, first, &installed)?, &mut survey)?,
        None => find_units(&request.units, &mut survey)?,
    }
    if names.is_empty() {
        find_owners(&mut survey.units)?;
        return Ok(survey);
    }
    // A service that is being adopted has no unit of its own yet.
    let only_unit = if let [unit] = &survey.units[..] { Some(&unit.name) } else { None };
    let unit = request.own_unit.as_ref().or(only_unit);
    let mut holders = names.first().map(|first| unit_holders(manager, first, unit)).transpose()?.unwrap_or_default();
    holders.retain(|name| !names.iter().any(|own| own == name || installed.siblings_of(own).any(|it| it == name)));
    let all = [&names[..], &holders].concat();
    let mut offers = retry_while_busy(request.refresh.unwrap_or_default(), || manager.offers(&all, &problems))?;
    let mut found = |names: &[String]| {
        let package = |name: &String| {
            let version = installed.version_of(name)?.clone();
            Some(FoundPackage { name: name.clone(), version, offer: offers.remove(name).unwrap_or_default() })
        };
        names.iter().filter_map(package).collect()
    };
    survey.packages = found(&names);
    survey.unit_packages = found(&holders);
    Ok(survey)
}

fn find_owners(units: &mut [FoundService]) -> Result<()> {
    for unit in units {
        let mut properties = systemd::show("FragmentPath", std::slice::from_ref(&unit.name))?.pop().unwrap_or_default();
        let file = properties.remove("FragmentPath").unwrap_or_default();
        unit.owner = Some(owner_of_unit_file(&file)?.unwrap_or_default());
    }
    Ok(())
}

fn refresh(manager: &dyn Manager, patience: Duration) -> Result<Vec<String>> {
    retry_while_busy(patience, || manager.refresh()).map_err(|error| match error {
        Error::Busy(holder) => Error::Busy(format!("after {} s, {holder}", patience.as_secs())),
        Error::Failed(cause) => Error::Failed(format!("{} can't refresh its package lists: {cause}", manager.name())),
    })
}

/// The highest name of a pattern comes first, such as that of the newest of several PostgreSQL packages.
fn matching(patterns: &[String], installed: &Installed) -> Vec<String> {
    let mut names = Vec::new();
    for pattern in patterns.iter().filter_map(|pattern| glob::Pattern::new(pattern).ok()) {
        let new: Vec<String> =
            installed.0.keys().rev().filter(|name| pattern.matches(name) && !names.contains(*name)).cloned().collect();
        names.extend(new);
    }
    names
}

/// If `package` has only documentation: the packages that have the service's unit file and its program.
fn unit_holders(manager: &dyn Manager, package: &String, unit: Option<&String>) -> Result<Vec<String>> {
    let is_content = |file: &String| !file.starts_with("/usr/share/") && std::path::Path::new(file).is_file();
    if manager.files_of(std::slice::from_ref(package))?.iter().any(is_content) {
        return Ok(Vec::new());
    }
    let units: Vec<String> = unit.into_iter().cloned().collect();
    let unit = systemd::show("FragmentPath,ExecStart", &units)?.pop().unwrap_or_default();
    let program = unit.get("ExecStart").and_then(|command| command.split_once("path=")?.1.split(" ;").next());
    // A shell or an interpreter in a packaged unit is not the service.
    let files = unit.get("FragmentPath").map(String::as_str).into_iter().chain(program);
    files.filter(|file| !file.is_empty()).filter_map(|file| manager.owner_of(file).transpose()).take(1).collect()
}

/// Another package from the same source package may hold the unit, as Debian's nginx-common does.
fn shipped_units(manager: &dyn Manager, package: &String, installed: &Installed) -> Result<Vec<String>> {
    let own = systemd::units_in(&manager.files_of(std::slice::from_ref(package))?);
    if !own.is_empty() {
        return Ok(own);
    }
    Ok(systemd::units_in(&manager.files_of(&installed.siblings_of(package).cloned().collect::<Vec<_>>())?))
}

/// Leaves out units without a server, such as Debian's postgresql.service.
fn find_units(patterns: &[String], survey: &mut Survey) -> Result<()> {
    let mut names = Vec::new();
    for pattern in patterns {
        let stem = pattern.strip_suffix(".service").unwrap_or(pattern);
        let pattern = if stem.ends_with('@') { format!("{stem}*.service") } else { format!("{stem}.service") };
        if !pattern.contains(['*', '?', '[']) {
            names.push(pattern);
            continue;
        }
        // A stopped unit may have left systemd's memory.
        names.extend(systemd::loaded_among(std::slice::from_ref(&pattern))?);
        names.extend(systemd::unit_files(&pattern)?);
    }
    let units = match systemd::show("Id,Type,LoadState,ActiveState,User,DynamicUser,MainPID", &names) {
        Err(error) if !systemd::is_running() => {
            survey.warnings.push(format!("systemd can't list the units: {error}"));
            return Ok(());
        }
        units => units?,
    };
    for mut unit in units {
        let mut property = |name: &str| unit.remove(name).unwrap_or_default();
        let id = property("Id");
        if property("Type") == "oneshot" {
            survey.oneshot_units.push(id);
        } else if property("LoadState") != "not-found" && !survey.units.iter().any(|known| known.name == id) {
            let user = if property("DynamicUser") == "yes" { String::new() } else { property("User") };
            let user = if user.is_empty() && is_root_process(&property("MainPID")) { "root".to_owned() } else { user };
            survey.units.push(FoundService { name: id, state: property("ActiveState"), user, owner: None });
        }
    }
    if let Some(id) = survey.oneshot_units.last().filter(|_| survey.units.is_empty()) {
        survey.warnings.push(format!("{id} has Type=oneshot: name the unit that runs the server"));
    }
    Ok(())
}

fn is_root_process(pid: &str) -> bool {
    pid.parse().ok().and_then(|pid| rollcall_os::proc::status_of(pid).ok()).is_some_and(|status| status.euid == 0)
}

/// Looks for replaced files in the machine's services. `packages` are the names that those of process `pid` may have.
///
/// # Errors
/// The package manager can't be asked.
pub fn find_stale(packages: &[String], pid: Option<u32>) -> Result<Staleness> {
    let Some(pid) = pid else {
        return Ok(Staleness { outdated_process: None, units: stale_units(detect_if_any()?.as_deref())? });
    };
    let manager = detect()?;
    let outdated_process = why_outdated(manager.as_ref(), packages, pid)?;
    Ok(Staleness { outdated_process, units: stale_units(Some(manager.as_ref()))? })
}

fn why_outdated(manager: &dyn Manager, packages: &[String], pid: u32) -> Result<Option<String>> {
    let installed = manager.installed()?;
    let own: Vec<&String> = packages.iter().filter(|name| installed.0.contains_key(*name)).collect();
    let with_siblings = own.iter().flat_map(|name| installed.siblings_of(name).chain([*name]));
    let files = manager.files_of(&with_siblings.cloned().collect::<Vec<_>>())?;
    let files: BTreeSet<&str> = files.iter().map(|file| without_usr(file)).collect();
    let mut mapped = mapped_by(pid)?;
    mapped.retain(|file| file.is_detached() || files.contains(without_usr(&file.path)));
    let outdated = match mapped.iter().find(|file| file.is_replaced) {
        Some(file) if file.is_detached() => Some("its program was replaced".to_owned()),
        Some(file) => Some(format!("{} was replaced", file.path)),
        // An interpreter runs the service, so only the times can tell.
        None if mapped.is_empty() => {
            let times = own.iter().map(|name| Ok((manager.installed_at(name)?, name))).collect::<Result<Vec<_>>>()?;
            let is_newer =
                |at: &Option<_>| at.zip(started_at(pid)).is_some_and(|(at, start)| at > start + START_TIME_ERROR);
            times.iter().find(|(at, _)| is_newer(at)).map(|(_, name)| format!("{name} was installed"))
        }
        None => None,
    };
    Ok(outdated.map(|what| format!("{what} after its start: restart the service")))
}
