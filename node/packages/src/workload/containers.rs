//! Asks Docker and root's Podman which containers they keep running, and whether those are back.

use std::collections::BTreeMap;
use std::fmt;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::Workload;
use crate::error::{Error, Result};
use crate::patch::{CheckTime, SOAK, STABLE_AFTER};
use crate::processes::{age_of, command_of, name_of, processes_by_unit};
use crate::systemd;
use crate::tool::{cannot_run, find_program, last_line, tool};
use crate::units::Units;

/// BOUND: the seconds for one question to a runtime.
const QUESTION_SECONDS: &str = "20";

/// The exit code of `timeout` when they have passed.
const TIMED_OUT: i32 = 124;

/// Root's Podman creates this folder when it first runs in a boot.
const PODMAN_STATE: &str = "/run/libpod";

/// With these variables, the commands would ask another machine.
const REMOTE_VARIABLES: [&str; 4] = ["DOCKER_HOST", "DOCKER_CONTEXT", "CONTAINER_HOST", "CONTAINER_CONNECTION"];

/// An orchestrator gives its containers one of these labels. It may start them elsewhere, or under another name.
const ORCHESTRATOR_LABELS: [&str; 4] = [
    "io.kubernetes.pod.name",
    "com.docker.swarm.task.id",
    "com.hashicorp.nomad.alloc_id",
    "com.amazonaws.ecs.task-arn",
];

/// A program that runs containers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Runtime {
    /// Docker's engine.
    Docker,
    /// Podman, as root.
    Podman,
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
    /// It has a health check, which passes.
    pub is_healthy: bool,
}

/// The part of `container inspect` that both runtimes print alike.
#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Inspected {
    name: String,
    restart_count: u32,
    /// It only holds the namespaces of a pod of Podman.
    is_infra: bool,
    state: State,
    config: Config,
    host_config: HostConfig,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct State {
    status: String,
    pid: u32,
    /// Why its last start has failed.
    error: String,
    health: Option<Health>,
    /// The same, up to Podman 4.2.
    healthcheck: Option<Health>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Health {
    status: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Config {
    labels: Option<BTreeMap<String, String>>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct HostConfig {
    restart_policy: Option<RestartPolicy>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct RestartPolicy {
    name: String,
}

/// An active unit that is no job, and that may have started a container.
struct Starter {
    unit: String,
    /// Those of its `ExecStart=`, and of its main process.
    words: Vec<String>,
    folder: String,
}

impl fmt::Display for Runtime {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.program())
    }
}

impl Runtime {
    /// Those that may have a running container. A question to an idle Docker would start it.
    pub(super) fn in_use(processes: &BTreeMap<String, Vec<u32>>) -> Vec<Self> {
        let has_podman = Path::new(PODMAN_STATE).exists() && find_program("podman").is_some();
        runs_docker(processes).then_some(Self::Docker).into_iter().chain(has_podman.then_some(Self::Podman)).collect()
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

    pub(super) fn add_containers(self, workload: &mut Workload) -> Result<()> {
        let ids = self.ask(self.command().args(["ps", "--quiet", "--no-trunc"]))?;
        let running = self.inspect(&ids.split_whitespace().collect::<Vec<_>>())?;
        let is_steady = |container: &&Inspected| container.is_steady(age_of(container.state.pid));
        let have_policies = running.iter().filter(is_steady).all(Inspected::has_policy);
        let starters = if have_policies { Vec::new() } else { starters()? };
        for container in running.iter().filter(|container| !container.is_infra) {
            match Some(container).filter(is_steady).and_then(|it| it.kept_by(self, &starters)) {
                Some(kept) => workload.containers.push(kept),
                None => workload.other_containers.push((self, container.name().to_owned())),
            }
        }
        Ok(())
    }

    /// Like [`Self::inspect`], but it never starts Docker.
    fn inspect_again(self, names: &[&str]) -> Result<Vec<Inspected>> {
        if self == Self::Docker && !names.is_empty() && !runs_docker(&processes_by_unit()?) {
            return Err(Error::Failed("dockerd does not run".to_owned()));
        }
        self.inspect(names)
    }
}

fn runs_docker(processes: &BTreeMap<String, Vec<u32>>) -> bool {
    processes.values().flatten().any(|pid| name_of(*pid).is_some_and(|name| name == "dockerd"))
}

fn starters() -> Result<Vec<Starter>> {
    let active = systemd::running_among(&["*.service".to_owned()])?;
    let units = Units::load_alone(&active)?;
    let starter = |mut properties: systemd::Properties| {
        let unit = properties.remove("Id").filter(|unit| !units.is_job(unit) && !units.is_session(unit))?;
        let main = units.main_pid(&unit).map(command_of).unwrap_or_default();
        let command = format!("{} {main}", properties.remove("ExecStart").unwrap_or_default());
        let words = command.split([' ', '=']).map(str::to_owned).collect();
        Some(Starter { unit, words, folder: properties.remove("WorkingDirectory").unwrap_or_default() })
    };
    Ok(systemd::show("Id,ExecStart,WorkingDirectory", &active)?.into_iter().filter_map(starter).collect())
}

impl Starter {
    fn runs(&self, programs: &[&str]) -> bool {
        self.words.iter().filter_map(|word| word.rsplit('/').next()).any(|name| programs.contains(&name))
    }

    fn starts(&self, container: &Inspected) -> bool {
        let is_of_project = |folder: &str| {
            self.folder.trim_start_matches(['-', '!']) == folder
                || self.words.iter().any(|word| Path::new(word).parent() == Some(Path::new(folder)))
        };
        container.label("PODMAN_SYSTEMD_UNIT") == Some(&self.unit)
            || (self.runs(&["docker", "podman"]) && self.words.iter().any(|word| word == container.name()))
            || (self.runs(&["compose", "docker-compose", "podman-compose"])
                && container.label("com.docker.compose.project.working_dir").is_some_and(is_of_project))
    }
}

impl Inspected {
    fn name(&self) -> &str {
        self.name.trim_start_matches('/')
    }

    fn label(&self, key: &str) -> Option<&str> {
        self.config.labels.as_ref()?.get(key).map(String::as_str)
    }

    fn health(&self) -> &str {
        self.state.health.as_ref().or(self.state.healthcheck.as_ref()).map_or("", |health| &health.status)
    }

    /// With `on-failure`, a container ends when its work is done, and no boot starts it.
    fn has_policy(&self) -> bool {
        self.host_config.restart_policy.as_ref().is_some_and(|it| matches!(&*it.name, "always" | "unless-stopped"))
    }

    fn is_steady(&self, age: Option<Duration>) -> bool {
        let keeps_ending = self.restart_count > 0 && age.is_none_or(|age| age < STABLE_AFTER);
        let is_of_orchestrator = ORCHESTRATOR_LABELS.iter().any(|key| self.label(key).is_some());
        let is_job = self.label("com.docker.compose.oneoff") == Some("True");
        self.state.status == "running" && !(keeps_ending || is_of_orchestrator || is_job)
    }

    fn kept_by(&self, runtime: Runtime, starters: &[Starter]) -> Option<Container> {
        let starter = if self.has_policy() { None } else { Some(starters.iter().find(|it| it.starts(self))?) };
        let unit = starter.map(|starter| starter.unit.clone());
        Some(Container { runtime, name: self.name().to_owned(), unit, is_healthy: self.health() == "healthy" })
    }

    /// The words that follow "and now", if it is not back.
    fn problem(&self, noted: &Container, time: CheckTime, age: Option<Duration>) -> Option<String> {
        let State { status, error, .. } = &self.state;
        match status.as_str() {
            "running" if age.is_none_or(|age| age < SOAK) => Some("keeps restarting".to_owned()),
            "running" if noted.is_healthy && !matches!(self.health(), "healthy" | "") => {
                Some(format!("its health is {}", self.health()))
            }
            "running" => None,
            "restarting" => Some("keeps restarting".to_owned()),
            _ if !error.is_empty() => Some(format!("can't start: {error}")),
            // Only a person's stop outlasts a restart policy, and a unit has its own check.
            _ if time == CheckTime::Later => None,
            _ => Some(format!("has the status {status}")),
        }
    }
}

/// For each container, the words that follow "and now" if it is not back. After the turn, a person may have stopped or
/// removed it, or its runtime.
#[must_use]
pub fn container_problems(noted: &[Container], time: CheckTime) -> Vec<Option<String>> {
    let inspected = [Runtime::Docker, Runtime::Podman].map(|runtime| {
        let names: Vec<&str> = noted.iter().filter(|it| it.runtime == runtime).map(|it| it.name.as_str()).collect();
        (runtime, runtime.inspect_again(&names))
    });
    let inspected = BTreeMap::from(inspected);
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

#[cfg(test)]
mod tests {
    use super::*;

    const OLD: Option<Duration> = Some(Duration::from_secs(900));
    const YOUNG: Option<Duration> = Some(Duration::from_secs(2));

    fn shop(policy: &str, labels: &str, state: &str) -> Inspected {
        let host = format!(r#"{{"RestartPolicy": {{"Name": "{policy}"}}}}"#);
        let fields = format!(r#""HostConfig": {host}, "Config": {{"Labels": {labels}}}, "State": {{{state}}}"#);
        serde_json::from_str(&format!(r#"{{"Name": "/shop", {fields}}}"#)).unwrap()
    }

    /// The unit that keeps it running, `policy`, or nothing.
    fn keeper(policy: &str, labels: &str, command: &str) -> Option<String> {
        let words = command.split([' ', '=']).map(str::to_owned).collect();
        let starters = [Starter { unit: "app.service".to_owned(), words, folder: "/srv/app".to_owned() }];
        let container = Some(shop(policy, labels, r#""Status": "running""#)).filter(|it| it.is_steady(OLD))?;
        Some(container.kept_by(Runtime::Docker, &starters)?.unit.unwrap_or_else(|| "policy".to_owned()))
    }

    #[test]
    fn container_counts_if_a_policy_or_a_unit_keeps_it_running() {
        let project = |folder| format!(r#"{{"com.docker.compose.project.working_dir": "{folder}"}}"#);
        for (policy, labels, command, expected) in [
            ("always", "null", "", Some("policy")),
            ("unless-stopped", "{}", "", Some("policy")),
            ("on-failure", "{}", "/usr/bin/server shop", None),
            ("always", r#"{"io.kubernetes.pod.name": "shop"}"#, "", None),
            ("always", r#"{"com.docker.compose.oneoff": "True"}"#, "", None),
            ("", r#"{"PODMAN_SYSTEMD_UNIT": "app.service"}"#, "", Some("app.service")),
            ("", r#"{"PODMAN_SYSTEMD_UNIT": "backup.service"}"#, "", None),
            ("no", "{}", "/usr/bin/docker run --name=shop image", Some("app.service")),
            ("no", "{}", "/usr/bin/docker start shop-2", None),
            ("no", &project("/srv/app"), "/usr/bin/docker compose up", Some("app.service")),
            ("no", &project("/opt/shop"), "docker-compose -f /opt/shop/compose.yml up", Some("app.service")),
            ("no", &project("/opt/shop"), "/usr/bin/docker compose up", None),
        ] {
            assert_eq!(keeper(policy, labels, command).as_deref(), expected, "{policy} {labels} {command}");
        }
    }

    #[test]
    fn container_that_keeps_ending_before_the_turn_does_not_count() {
        let container = Inspected { restart_count: 3, ..shop("always", "{}", r#""Status": "running""#) };
        assert_eq!([OLD, YOUNG].map(|age| container.is_steady(age)), [true, false]);
    }

    #[test]
    fn container_is_back_when_it_has_run_for_a_while_and_has_its_health() {
        let unhealthy = r#""Status": "running", "Health": {"Status": "unhealthy"}"#;
        let starting = r#""Status": "running", "Healthcheck": {"Status": "starting"}"#;
        for (state, age, is_healthy, expected) in [
            (r#""Status": "running""#, OLD, true, ["", ""]),
            (r#""Status": "running""#, YOUNG, false, ["keeps restarting"; 2]),
            (r#""Status": "restarting""#, None, false, ["keeps restarting"; 2]),
            (unhealthy, OLD, false, ["", ""]),
            (unhealthy, OLD, true, ["its health is unhealthy"; 2]),
            (starting, OLD, true, ["its health is starting"; 2]),
            (r#""Status": "exited""#, None, false, ["has the status exited", ""]),
            (r#""Status": "exited", "Error": "no runc""#, None, false, ["can't start: no runc"; 2]),
        ] {
            let noted = Container { runtime: Runtime::Podman, name: "shop".to_owned(), unit: None, is_healthy };
            let problem = |time| shop("always", "{}", state).problem(&noted, time, age).unwrap_or_default();
            assert_eq!([CheckTime::InTurn, CheckTime::Later].map(problem), expected, "{state}");
        }
    }
}
