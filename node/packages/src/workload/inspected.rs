//! Judges what `container inspect` prints about one container.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use serde::Deserialize;

use super::{Container, OtherContainer, Runtime};
use crate::patch::{CheckTime, SOAK, STABLE_AFTER};

/// A container that has run for this long is no experiment.
const LASTING_AFTER: SignedDuration = SignedDuration::from_hours(24);

/// Both runtimes have these defaults for a health check's interval and time limit, and for its tries.
const DEFAULT_CHECK_TIME: Duration = Duration::from_secs(30);
const DEFAULT_CHECK_TRIES: u32 = 3;

/// BOUND: no turn waits for a health check that runs more rarely.
const LONGEST_CHECK_INTERVAL: Duration = Duration::from_secs(1800);

/// An orchestrator gives its containers one of these labels. It may start them elsewhere, or under another name.
const ORCHESTRATOR_LABELS: [&str; 4] = [
    "io.kubernetes.pod.name",
    "com.docker.swarm.task.id",
    "com.hashicorp.nomad.alloc_id",
    "com.amazonaws.ecs.task-arn",
];

/// The part of `container inspect` that both runtimes print alike.
#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(super) struct Inspected {
    name: String,
    restart_count: u32,
    /// It only holds the namespaces of a pod of Podman.
    pub is_infra: bool,
    pub state: State,
    config: Config,
    host_config: HostConfig,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(super) struct State {
    status: String,
    pub pid: u32,
    started_at: String,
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
    healthcheck: Option<HealthCheck>,
}

/// The times are in nanoseconds. Zero stands for the default.
#[derive(Debug, Clone, Copy, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct HealthCheck {
    interval: u64,
    timeout: u64,
    start_period: u64,
    retries: u32,
}

impl HealthCheck {
    /// The age up to which a container's health may be `starting`.
    fn longest_start(self) -> Duration {
        let or_default = |nanos: u64| if nanos == 0 { DEFAULT_CHECK_TIME } else { Duration::from_nanos(nanos) };
        let try_count = if self.retries == 0 { DEFAULT_CHECK_TRIES } else { self.retries };
        let tries = (or_default(self.interval) + or_default(self.timeout)).saturating_mul(try_count);
        tries.saturating_add(Duration::from_nanos(self.start_period))
    }
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct HostConfig {
    restart_policy: Option<RestartPolicy>,
    network_mode: String,
    publish_all_ports: bool,
    port_bindings: Option<BTreeMap<String, serde::de::IgnoredAny>>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct RestartPolicy {
    name: String,
}

/// An active unit that is no job, and that may have started a container.
pub(super) struct Starter {
    pub unit: String,
    /// Those of its `ExecStart=`, and of its main process.
    pub words: Vec<String>,
    pub folder: String,
    pub is_started_by_boot: bool,
}

/// The unit that applies a runtime's restart policies after a boot.
pub(super) struct PolicyStarter {
    pub unit: String,
    pub is_started_by_boot: bool,
    /// It also starts the containers with the policy `unless-stopped`.
    pub takes_all: bool,
}

impl Starter {
    fn runs(&self, programs: &[&str]) -> bool {
        self.words.iter().filter_map(|word| word.rsplit('/').next()).any(|name| programs.contains(&name))
    }

    pub fn starts(&self, container: &Inspected) -> bool {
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
    pub fn name(&self) -> &str {
        self.name.trim_start_matches('/')
    }

    fn label(&self, key: &str) -> Option<&str> {
        self.config.labels.as_ref()?.get(key).map(String::as_str)
    }

    fn health(&self) -> &str {
        self.state.health.as_ref().or(self.state.healthcheck.as_ref()).map_or("", |health| &health.status)
    }

    /// How long the runtime may still take for its verdict.
    pub fn time_until_health_is_known(&self, age: Option<Duration>) -> Duration {
        let check = self.config.healthcheck.filter(|_| self.state.status == "running" && self.health() == "starting");
        check.zip(age).map_or(Duration::ZERO, |(check, age)| check.longest_start().saturating_sub(age))
    }

    fn policy(&self) -> &str {
        self.host_config.restart_policy.as_ref().map_or("", |policy| &policy.name)
    }

    /// With `on-failure`, a container ends when its work is done, and no boot starts it.
    pub fn has_policy(&self) -> bool {
        matches!(self.policy(), "always" | "unless-stopped")
    }

    /// Whether it is nobody's job, belongs to no orchestrator, and does not keep ending.
    pub fn is_steady(&self, age: Option<Duration>) -> bool {
        let keeps_ending = self.restart_count > 0 && age.is_none_or(|age| age < STABLE_AFTER);
        let is_of_orchestrator = ORCHESTRATOR_LABELS.iter().any(|key| self.label(key).is_some());
        let is_job = self.label("com.docker.compose.oneoff") == Some("True");
        self.state.status == "running" && !(keeps_ending || is_of_orchestrator || is_job)
    }

    /// Whether only its policy would start it, and no boot applies that.
    pub fn needs_starter(&self, by_policy: &PolicyStarter) -> bool {
        !self.has_policy() || !by_policy.is_started_by_boot || (self.policy() != "always" && !by_policy.takes_all)
    }

    pub fn kept_by(&self, runtime: Runtime, by_policy: &PolicyStarter, starters: &[Starter]) -> Option<Container> {
        let starter = starters.iter().find(|starter| starter.starts(self)).filter(|_| self.needs_starter(by_policy));
        let boot_remedy = match starter {
            Some(starter) => (!starter.is_started_by_boot).then(|| format!("run `systemctl enable {}`", starter.unit)),
            None if !self.has_policy() => return None,
            None if !self.needs_starter(by_policy) => None,
            None if self.policy() == "always" || by_policy.takes_all => {
                Some(format!("run `systemctl enable {}`", by_policy.unit))
            }
            None => Some(format!("create it with `--restart always`, and enable {}", by_policy.unit)),
        };
        let (name, unit) = (self.name().to_owned(), starter.map(|starter| starter.unit.clone()));
        let interval = Duration::from_nanos(self.config.healthcheck.unwrap_or_default().interval);
        let is_healthy = self.health() == "healthy" && interval <= LONGEST_CHECK_INTERVAL;
        Some(Container { runtime, name, unit, is_healthy, boot_remedy })
    }

    /// For one that nothing keeps running.
    pub fn as_other(&self, runtime: Runtime, is_steady: bool, now: Timestamp) -> OtherContainer {
        let HostConfig { network_mode, publish_all_ports, port_bindings, .. } = &self.host_config;
        let started_at = self.state.started_at.parse::<Timestamp>();
        OtherContainer {
            runtime,
            name: self.name().to_owned(),
            is_lasting: is_steady && started_at.is_ok_and(|start| now.duration_since(start) >= LASTING_AFTER),
            publishes_port: *publish_all_ports || port_bindings.as_ref().is_some_and(|ports| !ports.is_empty()),
            pid_in_own_network: (network_mode == "host").then_some(self.state.pid),
        }
    }

    /// The words that follow "and now", if it is not back.
    pub fn problem(&self, noted: &Container, time: CheckTime, age: Option<Duration>) -> Option<String> {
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

    fn by_policy(is_started_by_boot: bool, takes_all: bool) -> PolicyStarter {
        PolicyStarter { unit: "starter.service".to_owned(), is_started_by_boot, takes_all }
    }

    #[test]
    fn boot_applies_a_policy_only_through_an_enabled_unit_that_knows_it() {
        for (policy, is_enabled, takes_all, expected) in [
            ("always", true, false, ""),
            ("unless-stopped", true, true, ""),
            ("always", false, false, "run `systemctl enable starter.service`"),
            ("unless-stopped", true, false, "create it with `--restart always`, and enable starter.service"),
        ] {
            let kept = shop(policy, "{}", "").kept_by(Runtime::Podman, &by_policy(is_enabled, takes_all), &[]);
            assert_eq!(kept.unwrap().boot_remedy.unwrap_or_default(), expected, "{policy}");
        }
    }

    #[test]
    fn runtime_gets_the_time_of_its_health_check_only_while_it_has_no_verdict() {
        let seconds_left = |check: &str, health: &str| {
            let labels = format!(r#"null, "Healthcheck": {check}"#);
            let container =
                shop("always", &labels, &format!(r#""Status": "running", "Health": {{"Status": "{health}"}}"#));
            container.time_until_health_is_known(YOUNG).as_secs()
        };
        let slow = r#"{"Interval": 300000000000, "Timeout": 3000000000, "StartPeriod": 10000000000, "Retries": 1}"#;
        assert_eq!(seconds_left(slow, "starting"), 311);
        assert_eq!(seconds_left(r#"{"Test": ["CMD", "true"]}"#, "starting"), 178);
        assert_eq!(seconds_left(slow, "unhealthy"), 0);
    }

    #[test]
    fn container_lasts_after_a_day() {
        let container = shop("no", "{}", r#""StartedAt": "2027-01-01T13:00:00.5+01:00""#);
        let lasts = |now: &str| container.as_other(Runtime::Docker, true, now.parse().unwrap()).is_lasting;
        assert_eq!(["2027-01-02T11:59:00Z", "2027-01-02T12:01:00Z"].map(lasts), [false, true]);
    }

    /// The unit that keeps it running, `policy`, or nothing.
    fn keeper(policy: &str, labels: &str, command: &str) -> Option<String> {
        let words = command.split([' ', '=']).map(str::to_owned).collect();
        let starters = [Starter {
            unit: "app.service".to_owned(),
            words,
            folder: "/srv/app".to_owned(),
            is_started_by_boot: true,
        }];
        let container = Some(shop(policy, labels, r#""Status": "running""#)).filter(|it| it.is_steady(OLD))?;
        Some(
            container
                .kept_by(Runtime::Docker, &by_policy(true, true), &starters)?
                .unit
                .unwrap_or_else(|| "policy".to_owned()),
        )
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
            let noted = Container {
                runtime: Runtime::Podman,
                name: "shop".to_owned(),
                unit: None,
                is_healthy,
                boot_remedy: None,
            };
            let problem = |time| shop("always", "{}", state).problem(&noted, time, age).unwrap_or_default();
            assert_eq!([CheckTime::InTurn, CheckTime::Later].map(problem), expected, "{state}");
        }
    }
}
