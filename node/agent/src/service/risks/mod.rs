//! Finds what would not come back from a restart or a reboot. A schedule puts those off, and a person's plan warns.
//!
//! # Invariants
//! - Looking for risks changes nothing on the machine.
//! - Every risk forbids the reboot. One that is about running units also forbids their restart, and their own updates.

mod clusters;
mod configs;
mod databases;
mod record;

use std::time::Duration;

pub(crate) use configs::test_config;
pub(crate) use record::PutOff;
use rollcall_ident::Risk;
use rollcall_packages::{Container, OtherContainer, RunningUnit, Runtime, Workload};
use serde::{Deserialize, Serialize};

use crate::context::node::NodeContext;
use crate::host::process::listening_addresses;
use crate::host::systemd::{Bus, is_running};
use crate::tools::package_worker::{Question, ask};

/// BOUND: one question to the package worker.
const LIMIT: Duration = Duration::from_secs(120);

/// BOUND: the part of a program's message in a cause.
const MAX_QUOTED_CHARS: usize = 200;

/// A package is a unit's own if it has a program whose name begins with this many letters of the unit's. An interpreter does not.
const COMMON_LETTERS: usize = 3;

/// One risk of this machine.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FoundRisk {
    /// The name of its [`Risk`].
    pub kind: String,
    /// The unit, the container or the job.
    pub subject: String,
    pub cause: String,
    pub remedy: String,
    /// The units that must not restart.
    pub units: Vec<String>,
    /// Their groups.
    pub groups: Vec<String>,
    /// Their packages.
    pub packages: Vec<String>,
}

impl FoundRisk {
    fn new(kind: Risk, subject: &str, cause: String, remedy: String) -> Self {
        let (units, groups, packages) = Default::default();
        Self { kind: kind.name().to_owned(), subject: subject.to_owned(), cause, remedy, units, groups, packages }
    }
}

/// One look at the machine.
pub(crate) struct Search<'a> {
    node: &'a NodeContext,
    bus: Bus,
    /// The units of the groups that have a check or a drain of their own.
    guarded_units: Vec<String>,
    /// The units that a group's service starts itself.
    started_units: Vec<String>,
}

impl<'a> Search<'a> {
    pub fn new(node: &'a NodeContext, guarded_units: Vec<String>, started_units: Vec<String>) -> Self {
        Self { node, bus: Bus::default(), guarded_units, started_units }
    }

    /// The risks that are not `accepted`. Jobs count only when a reboot is due, so they are not among them.
    ///
    /// # Errors
    /// systemd can't be asked.
    pub async fn find(mut self, accepted: &[String]) -> Result<Vec<FoundRisk>, String> {
        if !is_running() {
            return Ok(Vec::new());
        }
        let workload: Result<Workload, String> = ask(Question::Workload, LIMIT).await;
        let Workload { units, containers, other_containers, guests, unknown } =
            workload.map_err(|why| format!("can't tell what runs on the machine: {why}"))?;
        let counts = |risk: Risk| !accepted.iter().any(|name| name == risk.name());
        let mut risks = Vec::new();
        if counts(Risk::UnguardedCluster) {
            risks.extend(self.unguarded_clusters(&units).await);
        }
        if counts(Risk::RunningGuests) {
            risks.extend(self.unguarded_guests(&Vec::from_iter(guests), &units).await);
        }
        for unit in &units {
            if counts(Risk::BrokenConfig) {
                risks.extend(self.broken_config(unit).await);
            }
            let is_own = !self.started_units.contains(&unit.name);
            if counts(Risk::UnguardedDatabase) && is_own && !self.is_left_to_pacemaker(unit).await {
                risks.extend(self.unguarded_database(unit).await);
            }
            if counts(Risk::NoAutostart) && is_own {
                risks.extend(self.disabled_unit(unit).await);
            }
        }
        if counts(Risk::NoAutostart) {
            let is_named = |container: &&Container| units.iter().any(|it| Some(&it.name) == container.unit.as_ref());
            risks.extend(containers.iter().filter(|it| !is_named(it)).filter_map(container_left_off));
            let remedy = || "repair the runtime, or install its command".to_owned();
            risks.extend(unknown.into_iter().map(|why| FoundRisk::new(Risk::NoAutostart, "containers", why, remedy())));
            risks.extend(other_containers.iter().filter_map(container_without_starter));
        }
        Ok(risks)
    }

    async fn is_left_to_pacemaker(&mut self, unit: &RunningUnit) -> bool {
        if !unit.is_left_off_by_boot {
            return false;
        }
        let Ok(state) = self.bus.peek(&unit.name).await else { return false };
        self.bus.is_left_to_pacemaker(&state).await
    }

    /// The agent starts the units of its groups itself.
    async fn disabled_unit(&mut self, unit: &RunningUnit) -> Option<FoundRisk> {
        if !unit.is_left_off_by_boot || self.is_left_to_pacemaker(unit).await {
            return None;
        }
        let state = self.bus.peek(&unit.name).await.ok()?;
        let cause = format!("{} runs but is not enabled, so a reboot leaves it off", unit.name);
        let remedy = format!("run `systemctl enable {}`", state.unit_to_enable());
        (state.is_disabled() && self.node.group_of(&state).is_none())
            .then(|| FoundRisk::new(Risk::NoAutostart, &unit.name, cause, remedy))
    }

    async fn broken_config(&mut self, unit: &RunningUnit) -> Option<FoundRisk> {
        let problem = test_config(self.node, &mut self.bus, &unit.name, &unit.program).await?.err()?;
        let cause = format!("the configuration of {} fails its test ({problem})", unit.name);
        let remedy = format!("correct it, and run `systemctl restart {}`", unit.name);
        Some(self.with_units(FoundRisk::new(Risk::BrokenConfig, &unit.name, cause, remedy), &[unit]).await)
    }

    async fn with_units(&mut self, mut risk: FoundRisk, units: &[&RunningUnit]) -> FoundRisk {
        for unit in units {
            risk.units.push(unit.name.clone());
            risk.packages.extend(owner_of(&unit.unit_file).await);
            let Ok(state) = self.bus.peek(&unit.name).await else { continue };
            risk.groups.extend(self.node.group_of(&state).map(|group| group.to_string()));
            let stem: String = unit.name.chars().take(COMMON_LETTERS).collect();
            let program = std::fs::read_link(format!("/proc/{}/exe", state.main_pid)).unwrap_or_default();
            if program.file_name().is_some_and(|name| name.to_string_lossy().starts_with(&stem)) {
                risk.packages.extend(owner_of(program.to_string_lossy().trim_end_matches(" (deleted)")).await);
            }
        }
        risk
    }

    /// The command that gives the unit a group with this option.
    async fn adoption_of(&self, unit: &RunningUnit, option: &str) -> String {
        let package = owner_of(&unit.unit_file).await.map(|name| format!(" --package {name}")).unwrap_or_default();
        let name =
            unit.name.split_once('@').map_or_else(|| unit.name.clone(), |(template, _)| format!("'{template}@*'"));
        format!("run `rollcall adopt GROUP --nodes NODES{package} --unit {name} {option}`")
    }
}

/// The unit stays spared if its package is unknown.
async fn owner_of(file: &str) -> Option<String> {
    ask(Question::OwnerOf(file.to_owned()), LIMIT).await.unwrap_or_default()
}

fn container_left_off(container: &Container) -> Option<FoundRisk> {
    let cause = format!("no boot starts the {} container {}", container.runtime, container.name);
    Some(FoundRisk::new(Risk::NoAutostart, &container.name, cause, container.boot_remedy.clone()?))
}

fn container_without_starter(container: &OtherContainer) -> Option<FoundRisk> {
    let OtherContainer { runtime, name, .. } = container;
    let listens = || container.pid_in_own_network.is_some_and(|pid| !listening_addresses(pid).is_empty());
    let remedy = match runtime {
        Runtime::Docker => format!("run `docker update --restart unless-stopped {name}`"),
        Runtime::Podman => "create it with `--restart always`, and run `systemctl enable podman-restart`".to_owned(),
    };
    let cause = format!("no boot starts the {runtime} container {name}");
    (container.is_lasting && (container.publishes_port || listens()))
        .then(|| FoundRisk::new(Risk::NoAutostart, name, cause, remedy))
}
