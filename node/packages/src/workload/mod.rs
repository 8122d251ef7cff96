//! Finds the units and the containers that a machine keeps running. It changes nothing.

mod containers;

use std::time::Duration;

pub use containers::{Container, Runtime, container_problems};
use serde::{Deserialize, Serialize};

use crate::error::Result;
use crate::patch::RunningServices;
use crate::processes::{age_of, name_of, own_unit, processes_by_unit, started_after_boot};
use crate::systemd;
use crate::units::Units;

/// A process that starts this soon after its unit is one of the unit's servers.
const STARTS_WITH_UNIT: Duration = Duration::from_secs(120);

/// So is one that has run for this long, such as a worker after a reload.
const LASTING_AFTER: Duration = Duration::from_secs(3600);

/// BOUND: the processes of one unit. Servers open their listeners before they fork workers.
const MAX_PROCESSES: usize = 16;

/// What runs steadily on the machine. It is empty without systemd.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Workload {
    /// The services, without jobs, sessions, those that start on demand, and that of the caller.
    pub units: Vec<SteadyUnit>,
    /// The containers that a restart policy or a unit keeps running.
    pub containers: Vec<Container>,
    /// The names of the other running containers.
    pub other_containers: Vec<(Runtime, String)>,
    /// Why the containers of a runtime are unknown.
    pub unknown: Vec<String>,
}

/// A service that runs steadily.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SteadyUnit {
    /// Its real name.
    pub name: String,
    /// The id of its present run.
    pub invocation: String,
    /// The name of its main process, or empty.
    pub program: String,
    /// The processes that its next start would bring back.
    pub lasting_pids: Vec<u32>,
}

/// Looks at the machine.
///
/// # Errors
/// systemd or `/proc` can't be read. A container runtime that does not answer is no error.
pub fn workload() -> Result<Workload> {
    if !systemd::is_running() {
        return Ok(Workload::default());
    }
    let (running, processes, own) = (RunningServices::find()?, processes_by_unit()?, own_unit());
    let describe = |name: &String| {
        let main = running.details.main_pid(name);
        let pids = processes.get(name).map(Vec::as_slice).unwrap_or_default();
        let times = |pid| started_after_boot(pid).zip(age_of(pid));
        let lasting_pids = lasting_among(pids, &running.details, name, times);
        let invocation = running.details.get(name, "InvocationID").to_owned();
        SteadyUnit { name: name.clone(), invocation, program: main.and_then(name_of).unwrap_or_default(), lasting_pids }
    };
    let units = running.units.keys().filter(|name| Some(*name) != own.as_ref()).map(describe).collect();
    let mut workload = Workload { units, ..Workload::default() };
    for runtime in Runtime::in_use(&processes) {
        if let Err(error) = runtime.add_containers(&mut workload) {
            workload.unknown.push(format!("the containers of {runtime} are unknown: {error}"));
        }
    }
    Ok(workload)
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
    if main.is_some() && matches!(units.get(unit, "KillMode"), "process" | "none") {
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
