//! Finds the units, containers, guests and jobs that run on a machine. It changes nothing.

mod containers;
mod inspected;
mod jobs;
mod next_boot;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

pub use containers::{
    Container, Containers, OtherContainer, Runtime, container_problems, running_containers, time_until_health_is_known,
};
pub use jobs::{RunningJob, running_jobs};
pub use next_boot::{BootObstacle, boot_obstacles};
use serde::{Deserialize, Serialize};

use crate::error::Result;
use crate::patch::RunningServices;
use crate::processes::{
    age_of, all_pids, command_of, is_of_machine, name_of, own_unit, processes_by_unit, started_after_boot,
};
use crate::systemd;
use crate::units::Units;

/// A process that starts this soon after its unit is one of the unit's servers.
const STARTS_WITH_UNIT: Duration = Duration::from_secs(120);

/// So is one that has run for this long, such as a worker after a reload.
const LASTING_AFTER: Duration = Duration::from_secs(3600);

/// BOUND: the processes of one unit. Servers open their listeners before they fork workers.
const MAX_PROCESSES: usize = 16;

/// What runs on the machine, apart from its [`Containers`]. It is empty without systemd.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Workload {
    /// The services, without jobs, sessions and that of the caller.
    pub units: Vec<RunningUnit>,
    /// The virtual machines and the system containers. Those that are alike have one entry.
    pub guests: BTreeSet<Guest>,
}

/// A virtual machine or a system container that runs.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Guest {
    /// Such as `QEMU`.
    pub kind: String,
    /// The path of the program that runs it, or empty.
    pub program: String,
    /// The service whose restart would end it.
    pub unit: Option<String>,
}

/// A service that runs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunningUnit {
    /// Its real name.
    pub name: String,
    /// The path of its unit file.
    pub unit_file: String,
    /// The id of its present run.
    pub invocation: String,
    /// The name of its main process, or empty.
    pub program: String,
    /// The processes that its next start would bring back.
    pub lasting_pids: Vec<u32>,
    /// For each of them, its name and its first argument, such as `vault server`.
    pub commands: BTreeMap<u32, String>,
    /// It neither starts on demand nor keeps crashing.
    pub is_steady: bool,
    /// It is steady, and the default target does not lead to it.
    pub is_left_off_by_boot: bool,
    /// Somebody has enabled it with `--runtime`.
    pub is_enabled_until_boot: bool,
}

/// Looks at the machine.
///
/// # Errors
/// systemd or `/proc` can't be read.
pub fn workload() -> Result<Workload> {
    if !systemd::is_running() {
        return Ok(Workload::default());
    }
    let (running, processes, own) = (RunningServices::find()?, processes_by_unit()?, own_unit());
    let details = &running.details;
    let describe = |name: &String| {
        let pids = processes.get(name).map(Vec::as_slice).unwrap_or_default();
        let lasting_pids = lasting_among(pids, details, name, |pid| started_after_boot(pid).zip(age_of(pid)));
        RunningUnit {
            name: name.clone(),
            unit_file: details.get(name, "FragmentPath").to_owned(),
            invocation: details.get(name, "InvocationID").to_owned(),
            program: details.main_pid(name).and_then(name_of).unwrap_or_default(),
            commands: lasting_pids.iter().filter_map(|pid| Some((*pid, short_command_of(*pid)?))).collect(),
            lasting_pids,
            is_steady: running.units.contains_key(name),
            is_left_off_by_boot: running.not_enabled.contains(name),
            is_enabled_until_boot: details.is_enabled_until_boot(name),
        }
    };
    let is_service = |name: &&String| Some(*name) != own.as_ref() && !details.is_job(name) && !details.is_session(name);
    let units: Vec<RunningUnit> = details.names().filter(is_service).map(describe).collect();
    let guest = |pid: u32| {
        let kind = kind_of_guest(pid)?.to_owned();
        let program = program_of(pid).unwrap_or_default();
        let unit = units.iter().map(|unit| &unit.name).find(|unit| ends_with_unit(pid, unit, details, &processes));
        Some(Guest { kind, program, unit: unit.cloned() })
    };
    let guests = all_pids()?.into_iter().filter_map(guest).collect();
    Ok(Workload { units, guests })
}

/// The path of the process's program, even if an update has replaced that file.
#[must_use]
pub fn program_of(pid: u32) -> Option<String> {
    let link = std::fs::read_link(format!("/proc/{pid}/exe")).ok()?;
    Some(link.to_string_lossy().trim_end_matches(" (deleted)").to_owned())
}

/// The process's name and its first argument, such as `vault server`. `None` if it has ended.
#[must_use]
pub fn short_command_of(pid: u32) -> Option<String> {
    Some(format!("{} {}", name_of(pid)?, command_of(pid).split_whitespace().nth(1).unwrap_or_default()))
}

fn ends_with_unit(pid: u32, unit: &str, units: &Units, processes: &BTreeMap<String, Vec<u32>>) -> bool {
    let is_member = processes.get(unit).is_some_and(|pids| pids.contains(&pid));
    is_member && (units.main_pid(unit) == Some(pid) || !units.stops_only_its_main_process(unit))
}

/// The kernel's own threads have no arguments.
fn kind_of_guest(pid: u32) -> Option<&'static str> {
    let kind = match name_of(pid)?.as_str() {
        name if name.starts_with("qemu-system") || ["qemu-kvm", "kvm"].contains(&name) => "QEMU",
        "lxc-start" | "libvirt_lxc" => "LXC",
        // The monitor keeps the name of whatever has started the guest, such as `lxc-autostart` or `incusd`.
        _ if command_of(pid).starts_with("[lxc monitor]") => "LXC",
        _ => return None,
    };
    (is_of_machine(pid) && !command_of(pid).is_empty()).then_some(kind)
}

/// `times` gives a process's start after the boot, and its age.
fn lasting_among(
    pids: &[u32],
    units: &Units,
    unit: &str,
    times: impl Fn(u32) -> Option<(Duration, Duration)>,
) -> Vec<u32> {
    let main = units.main_pid(unit);
    // Its other processes are work that it has started for others, as those of cron, Docker and Pacemaker are.
    if main.is_some() && units.stops_only_its_main_process(unit) {
        return Vec::from_iter(main);
    }
    let latest_start = units.time_of(unit, "InactiveExit") + STARTS_WITH_UNIT;
    let lasts = |pid: &u32| times(*pid).is_some_and(|(start, age)| start <= latest_start || age >= LASTING_AFTER);
    let others = pids.iter().copied().filter(|pid| Some(*pid) != main).filter(lasts);
    main.into_iter().chain(others).take(MAX_PROCESSES).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::units::tests::units;

    #[test]
    fn late_and_young_processes_and_the_work_of_others_do_not_last() {
        // A process's id is its start, and it is second 5,000.
        let times = |pid: u32| Some((Duration::from_secs(pid.into()), Duration::from_secs(5_000 - u64::from(pid))));
        let lasting = |properties: &str| {
            let units = units(&[&format!("app InactiveExitTimestampMonotonic=10000000 {properties}")], &[]);
            lasting_among(&[11, 100, 900, 4_000, 4_990], &units, "app", times)
        };
        assert_eq!(lasting("MainPID=4990 KillMode=mixed"), [4_990, 11, 100, 900]);
        assert_eq!(lasting("MainPID=11 KillMode=process"), [11]);
        assert_eq!(lasting("MainPID=0 KillMode=process"), [11, 100, 900]);
    }
}
