//! Asks Docker and root's Podman which containers they keep running, and whether those are back.

use std::collections::BTreeMap;
use std::fmt;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::inspected::{Inspected, PolicyStarter, Starter};
use crate::error::{Error, Result};
use crate::patch::CheckTime;
use crate::processes::{age_of, command_of, is_of_machine, name_of, processes_by_unit};
use crate::systemd;
use crate::tool::{cannot_run, find_program, last_line, tool};
use crate::units::Units;

/// BOUND: the seconds for one question to a runtime.
const QUESTION_SECONDS: &str = "20";

/// The exit code of `timeout` when they have passed.
const TIMED_OUT: i32 = 124;

/// Root's Podman creates this folder when it first runs in a boot.
const PODMAN_STATE: &str = "/run/libpod";

/// It applies the restart policies of Podman after a boot.
const PODMAN_STARTER: &str = "podman-restart.service";

/// With these variables, the commands would ask another machine.
const REMOTE_VARIABLES: [&str; 4] = ["DOCKER_HOST", "DOCKER_CONTEXT", "CONTAINER_HOST", "CONTAINER_CONNECTION"];

/// A program that runs containers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Runtime {
    /// Docker's engine.
    Docker,
    /// Podman, as root.
    Podman,
}

/// The containers that run on the machine.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Containers {
    /// Those that a restart policy or a unit keeps running.
    pub kept: Vec<Container>,
    /// The others.
    pub others: Vec<OtherContainer>,
    /// Why the containers of a runtime are unknown.
    pub unknown: Vec<String>,
}

/// A container that a restart policy or a unit keeps running.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Container {
    /// What runs it.
    pub runtime: Runtime,
    /// Its name, which it keeps when it is created again.
    pub name: String,
    /// The unit that starts it, if no restart policy does.
    pub unit: Option<String>,
    /// It has a health check, which passes, and which runs often enough for a turn to wait for it.
    pub is_healthy: bool,
    /// What would make a boot start it, if none does.
    pub boot_remedy: Option<String>,
}

/// A running container that nothing on the machine keeps running.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OtherContainer {
    /// What runs it.
    pub runtime: Runtime,
    /// Its name.
    pub name: String,
    /// It has run for a day, and no orchestrator would replace it.
    pub is_lasting: bool,
    /// The runtime forwards a port to it.
    pub publishes_port: bool,
    /// Its first process, if it uses the machine's own network.
    pub pid_in_own_network: Option<u32>,
}

/// Asks the runtimes that are in use. Without systemd, it asks none.
///
/// # Errors
/// `/proc` can't be read. A runtime that does not answer is no error.
pub fn running_containers() -> Result<Containers> {
    let mut found = Containers::default();
    if !systemd::is_running() {
        return Ok(found);
    }
    let processes = processes_by_unit()?;
    for runtime in Runtime::in_use(&processes) {
        if let Err(error) = runtime.add_containers(&processes, &mut found) {
            found.unknown.push(format!("the containers of {runtime} are unknown: {error}"));
        }
    }
    Ok(found)
}

impl fmt::Display for Runtime {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.program())
    }
}

impl Runtime {
    /// Those that may have a running container. A question to an idle Docker would start it.
    fn in_use(processes: &BTreeMap<String, Vec<u32>>) -> Vec<Self> {
        let has_podman = Path::new(PODMAN_STATE).exists() && find_program("podman").is_some();
        unit_of_docker(processes).map(|_| Self::Docker).into_iter().chain(has_podman.then_some(Self::Podman)).collect()
    }

    fn program(self) -> &'static str {
        match self {
            Self::Docker => "docker",
            Self::Podman => "podman",
        }
    }

    fn command(self) -> Command {
        let mut command = tool("timeout", ["--kill-after=2", QUESTION_SECONDS, self.program()]);
        for variable in REMOTE_VARIABLES {
            command.env_remove(variable);
        }
        if self == Self::Docker {
            command.args(["--context", "default"]);
        }
        command
    }

    /// The output of a question. It has not failed if all its errors are about containers that don't exist.
    fn ask(self, command: &mut Command) -> Result<String> {
        let output = command.output().map_err(|error| cannot_run(command, &error))?;
        let errors = String::from_utf8_lossy(&output.stderr);
        let cause = last_line(&errors);
        if output.status.success() || cause.to_lowercase().contains("no such container") {
            Ok(String::from_utf8_lossy(&output.stdout).into_owned())
        } else if output.status.code() == Some(TIMED_OUT) {
            Err(Error::Failed(format!("{self} has not answered within {QUESTION_SECONDS} s")))
        } else {
            Err(Error::Failed(format!("{self} fails: {}", if cause.is_empty() { "it gives no cause" } else { cause })))
        }
    }

    /// Leaves out those that don't exist.
    fn inspect(self, names: &[&str]) -> Result<Vec<Inspected>> {
        if names.is_empty() {
            return Ok(Vec::new());
        }
        let text = self.ask(self.command().args(["container", "inspect", "--"]).args(names))?;
        let parsed: serde_json::Result<Option<Vec<Inspected>>> = serde_json::from_str(&text);
        parsed.map(Option::unwrap_or_default).map_err(|error| Error::Failed(format!("{self} prints no list: {error}")))
    }

    fn add_containers(self, processes: &BTreeMap<String, Vec<u32>>, found: &mut Containers) -> Result<()> {
        let ids = self.ask(self.command().args(["ps", "--quiet", "--no-trunc"]))?;
        let mut running = self.inspect(&ids.split_whitespace().collect::<Vec<_>>())?;
        running.retain(|container| !container.is_infra);
        if running.is_empty() {
            return Ok(());
        }
        let by_policy = self.policy_starter(processes)?;
        let is_steady = |container: &&Inspected| container.is_steady(age_of(container.state.pid));
        let without_policy = running.iter().filter(is_steady).filter(|container| container.needs_starter(&by_policy));
        let starters = starters_of(&Vec::from_iter(without_policy))?;
        for container in &running {
            let steady = Some(container).filter(is_steady);
            match steady.and_then(|container| container.kept_by(self, &by_policy, &starters)) {
                Some(kept) => found.kept.push(kept),
                None => found.others.push(container.as_other(self, steady.is_some(), Timestamp::now())),
            }
        }
        Ok(())
    }

    fn policy_starter(self, processes: &BTreeMap<String, Vec<u32>>) -> Result<PolicyStarter> {
        let unit = match self {
            Self::Docker => unit_of_docker(processes).cloned().unwrap_or_default(),
            Self::Podman => PODMAN_STARTER.to_owned(),
        };
        let names = std::slice::from_ref(&unit);
        let is_started_by_boot = !Units::load_alone(names)?.started_by_boot(names)?.is_empty();
        let command = systemd::show("ExecStart", names)?.pop().and_then(|mut it| it.remove("ExecStart"));
        let names_all =
            |command: String| ["unless-stopped", "should-start-on-boot"].iter().any(|it| command.contains(it));
        Ok(PolicyStarter {
            unit,
            is_started_by_boot,
            takes_all: self == Self::Docker || command.is_some_and(names_all),
        })
    }

    /// Like [`Self::inspect`], but it never starts Docker.
    fn inspect_again(self, names: &[&str]) -> Result<Vec<Inspected>> {
        if self == Self::Docker && !names.is_empty() && unit_of_docker(&processes_by_unit()?).is_none() {
            return Err(Error::Failed("dockerd does not run".to_owned()));
        }
        self.inspect(names)
    }
}

fn unit_of_docker(processes: &BTreeMap<String, Vec<u32>>) -> Option<&String> {
    let is_docker = |pid: &u32| name_of(*pid).is_some_and(|name| name == "dockerd") && is_of_machine(*pid);
    processes.iter().find(|(_, pids)| pids.iter().any(is_docker)).map(|(unit, _)| unit)
}

/// The units that start any of these containers. It loads only those, because systemd is slow to describe a unit.
fn starters_of(containers: &[&Inspected]) -> Result<Vec<Starter>> {
    if containers.is_empty() {
        return Ok(Vec::new());
    }
    let active = systemd::running_among(&["*.service".to_owned()])?;
    let starter = |mut properties: systemd::Properties| {
        let unit = properties.remove("Id")?;
        let main = properties.remove("MainPID").and_then(|pid| pid.parse().ok()).map(command_of).unwrap_or_default();
        let command = format!("{} {main}", properties.remove("ExecStart").unwrap_or_default());
        let words = command.split([' ', '=']).map(str::to_owned).collect();
        let folder = properties.remove("WorkingDirectory").unwrap_or_default();
        let starter = Starter { is_started_by_boot: false, unit, words, folder };
        containers.iter().any(|container| starter.starts(container)).then_some(starter)
    };
    let described = systemd::show("Id,MainPID,ExecStart,WorkingDirectory", &active)?;
    let mut starters: Vec<Starter> = described.into_iter().filter_map(starter).collect();
    let names: Vec<String> = starters.iter().map(|starter| starter.unit.clone()).collect();
    let units = Units::load_alone(&names)?;
    let booted = units.started_by_boot(&names)?;
    starters.retain(|starter| !units.is_job(&starter.unit) && !units.is_session(&starter.unit));
    starters.iter_mut().for_each(|starter| starter.is_started_by_boot = booted.contains(&starter.unit));
    Ok(starters)
}

/// For each container, the words that follow "and now" if it is not back. After the turn, a person may have stopped or
/// removed it, or its runtime.
#[must_use]
pub fn container_problems(noted: &[Container], time: CheckTime) -> Vec<Option<String>> {
    let inspected = inspect_noted(noted);
    let problem = |container: &Container| {
        let absence = match &inspected[&container.runtime] {
            Ok(all) => match all.iter().find(|it| it.name() == container.name) {
                Some(found) => return found.problem(container, time, age_of(found.state.pid)),
                None => "does not exist".to_owned(),
            },
            Err(error) => error.to_string(),
        };
        (time == CheckTime::InTurn).then_some(absence)
    };
    noted.iter().map(problem).collect()
}

/// The longest time that the runtimes may still take for their verdict on the health of these containers.
#[must_use]
pub fn time_until_health_is_known(noted: &[Container]) -> Duration {
    let inspected = inspect_noted(noted).into_values().flatten().flatten();
    inspected
        .map(|container| container.time_until_health_is_known(age_of(container.state.pid)))
        .max()
        .unwrap_or_default()
}

fn inspect_noted(noted: &[Container]) -> BTreeMap<Runtime, Result<Vec<Inspected>>> {
    BTreeMap::from([Runtime::Docker, Runtime::Podman].map(|runtime| {
        let names: Vec<&str> = noted.iter().filter(|it| it.runtime == runtime).map(|it| it.name.as_str()).collect();
        (runtime, runtime.inspect_again(&names))
    }))
}
