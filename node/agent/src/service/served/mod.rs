//! Notes what the machine serves before a patch or a package upgrade, and checks that all of it is back: its units, its
//! containers, its listeners and its sites. The sites of a group are judged by its health check, with the same rule.
//!
//! # Invariants
//! - The note is on disk after the drains and before the installation, so what a drain has ended does not count.
//! - What has not come back stays required in each retry of the rollout.
//! - Nothing connects to a port, unless a proxy's configuration declares it as HTTP.

mod listeners;
mod ports;
mod proxies;
mod record;

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use rollcall_ident::Millis;
use rollcall_packages::{Breakage, CheckTime, Containers, Folders, RunningUnit, Workload, has_quit_after_new_start};
use tokio::time::Instant;

use super::risks::{ConfigTest, test_configs};
use super::sites::{later_answers, make_first_answers_strict, strict_first_answers};
use crate::context::node::NodeContext;
use crate::host::backoff::Backoff;
use crate::host::process::Listeners;
use crate::host::systemd::{Bus, is_running, until_booted};
use crate::host::task::spawn_blocking;
use crate::tools::package_worker::{Question, ask};
use crate::tools::unit_check::{UnitsFailure, check_units};
use listeners::NotedListeners;
use record::{Proxy, Served, file_in};

/// BOUND: one look at the units and the containers.
const LOOK_LIMIT: Duration = Duration::from_secs(120);

/// BOUND: the wait for the containers of a finished machine, which may be restarting for another cause.
const LATER_LIMIT: Duration = Duration::from_secs(60);

/// BOUND: the wait for a container's first health checks.
const LONGEST_HEALTH_WAIT: Duration = Duration::from_secs(3600);

/// The kernel announces no new listener, and a site no recovery. So the agent looks again after these delays.
const FIRST_DELAY: Duration = Duration::from_millis(250);
const LONGEST_DELAY: Duration = Duration::from_secs(2);

/// BOUND: the missing things that a failure names.
const MAX_NAMED: usize = 3;

/// Notes what the machine serves now, without the `unchecked` units. Returns what stays unknown, and is thus not checked.
///
/// # Errors
/// systemd can't be asked, or the note can't be stored.
pub(crate) async fn note_served(
    node: &Arc<NodeContext>,
    folders: &Folders,
    rollout: String,
    unchecked: &[String],
) -> Result<Vec<String>, String> {
    let begun = Instant::now();
    make_first_answers_strict(node).await;
    if !is_running() {
        return Ok(Vec::new());
    }
    let failed = |why: String| format!("can't note what the machine serves: {why}");
    let mut served = Served { rollout, boot: node.boot_id.to_string(), ..Served::default() };
    let containers = ask::<Containers>(Question::Containers, LOOK_LIMIT);
    let (containers, mut unknown) =
        tokio::try_join!(containers, note_units(node, unchecked, &mut served)).map_err(failed)?;
    unknown.extend(containers.unknown);
    served.containers = containers.kept;
    served.containers.retain(|container| container.unit.as_ref().is_none_or(|unit| !unchecked.contains(unit)));
    let file = file_in(folders);
    // A damaged note has failed the earlier try, and this one replaces it.
    served.inherit(Served::load(&file).unwrap_or_default().unwrap_or_default());
    served.store(&file).map_err(failed)?;
    tracing::info!(rollout = served.rollout, took = ?begun.elapsed(), "noted what the machine serves");
    Ok(unknown)
}

/// Adds the units' configurations, listeners and sites to the note. Returns what stays unknown.
async fn note_units(node: &Arc<NodeContext>, unchecked: &[String], served: &mut Served) -> Result<Vec<String>, String> {
    let listeners = Listeners::read();
    let Workload { mut units, .. } = ask(Question::Workload, LOOK_LIMIT).await?;
    units.retain(|unit| !unchecked.contains(&unit.name));
    served.listeners = NotedListeners::of(&units, &listeners.still_open());
    let mut programs: BTreeMap<_, _> = units.iter().map(|unit| (unit.name.clone(), unit.program.clone())).collect();
    let (tests, unknown) = tokio::join!(test_configs(node, programs.clone()), note_sites(node, &units, served));
    programs.retain(|unit, _| tests.get(unit) == Some(&ConfigTest::Passed));
    served.valid_configs = programs;
    Ok(unknown)
}

/// Returns what stays unknown.
async fn note_sites(node: &NodeContext, units: &[RunningUnit], served: &mut Served) -> Vec<String> {
    let mut bus = Bus::default();
    let mut unknown = Vec::new();
    for unit in units.iter().filter(|unit| unit.is_steady) {
        served.invocations.insert(unit.name.clone(), unit.invocation.clone());
        match proxies::sites_of(node, &mut bus, unit).await {
            Ok(sites) if sites.is_empty() => {}
            Ok(mut sites) => {
                let first_answers = strict_first_answers(&mut sites).await;
                served.proxies.insert(unit.name.clone(), Proxy { sites, first_answers });
            }
            Err(why) => unknown.push(format!("the sites of {} are unknown: {why}", unit.name)),
        }
    }
    unknown
}

/// Fails if the installation has broken the configuration of a unit that still runs. Call it before any restart.
///
/// # Errors
/// The unit, and what its test says.
pub(crate) async fn check_configs(node: &Arc<NodeContext>, folders: &Folders, rollout: &str) -> Result<(), String> {
    let Some((unit, problem)) = broken_config(node, folders, rollout).await else { return Ok(()) };
    Err(format!(
        "the configuration of {unit} was valid before the installation, and now fails its test, so nothing is \
         restarted: {problem}"
    ))
}

/// The first unit whose configuration has passed its test before, and what that test says now.
async fn broken_config(node: &Arc<NodeContext>, folders: &Folders, rollout: &str) -> Option<(String, String)> {
    let served = Served::load(&file_in(folders)).unwrap_or_default().filter(|served| served.rollout == rollout)?;
    let begun = Instant::now();
    let tests = test_configs(node, served.valid_configs).await;
    tracing::info!(rollout, took = ?begun.elapsed(), "tested the configurations again");
    tests
        .into_iter()
        .find_map(|(unit, test)| if let ConfigTest::Failed(problem) = test { Some((unit, problem)) } else { None })
}

/// Makes the next note keep all of the last one. The machine may have broken after all of it was back.
///
/// # Errors
/// The note can't be stored.
pub(crate) fn require_served_again(folders: &Folders) -> Result<(), String> {
    let file = file_in(folders);
    let served = Served::load(&file).unwrap_or_default().filter(|served| served.was_back);
    served.map_or(Ok(()), |served| Served { was_back: false, ..served }.store(&file))
}

/// One check of a machine, after the restarts or the reboot of a rollout.
pub(crate) struct MachineCheck<'a> {
    pub node: &'a Arc<NodeContext>,
    pub folders: Folders,
    pub rollout: String,
    pub time: CheckTime,
    /// The units that have health checks. Their listeners and containers count all the same.
    pub units_of_groups: Vec<String>,
}

/// The part of the note that a wait is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Extent {
    All,
    Containers,
    Listeners,
}

impl MachineCheck<'_> {
    /// Waits up to `limit` until everything is back. A failed unit ends the wait at once.
    ///
    /// # Errors
    /// Something is not back, or the check has no result.
    pub async fn run(&self, limit: Duration) -> Result<(), UnitsFailure> {
        let deadline = Instant::now() + if self.time == CheckTime::Later { limit.min(LATER_LIMIT) } else { limit };
        // By a later check, somebody may have changed a listener or a site on purpose.
        let extent = if self.time == CheckTime::Later { Extent::Containers } else { Extent::All };
        let ((), has_waited) = tokio::try_join!(self.check_units(deadline), self.await_served(extent, deadline))?;
        if has_waited {
            // A unit may have crashed meanwhile.
            self.check_units(deadline).await?;
        }
        // A unit may have ended cleanly during its soak.
        if self.time == CheckTime::InTurn
            && let Err(lost) = self.await_served(Extent::Listeners, deadline).await
        {
            require_served_again(&self.folders).map_err(|why| failure(&why))?;
            return Err(lost);
        }
        Ok(())
    }

    async fn check_units(&self, deadline: Instant) -> Result<(), UnitsFailure> {
        check_units(self.folders.clone(), self.time, self.units_of_groups.clone(), deadline).await
    }

    /// What is broken now, without a wait for its return. What can't be checked is not in the answer.
    pub async fn breakage(&self) -> Breakage {
        let now = Instant::now();
        let (units, served) = tokio::join!(self.check_units(now), self.await_served(Extent::All, now));
        let mut breakage = served.err().map(|failure| failure.breakage).unwrap_or_default();
        breakage.units.extend(units.err().into_iter().flat_map(|failure| failure.breakage.units));
        breakage.units.extend(broken_config(self.node, &self.folders, &self.rollout).await.map(|(unit, _)| unit));
        breakage
    }

    /// Waits up to `limit` for the containers, listeners and sites, and leaves the verdict to a later [`Self::run`].
    pub async fn give_time(&self, limit: Duration) {
        if !limit.is_zero() {
            let _ = self.await_served(Extent::All, Instant::now() + limit).await;
        }
    }

    /// Waits while a runtime may take longer for its verdict on a container's health than a check with this `limit` waits.
    pub async fn await_slow_health_checks(&self, limit: Duration) {
        let served = Served::load(&file_in(&self.folders)).unwrap_or_default();
        let mut containers = served.filter(|it| it.rollout == self.rollout).unwrap_or_default().containers;
        containers.retain(|container| container.is_healthy);
        if containers.is_empty() {
            return;
        }
        until_booted().await;
        let mut deadline = Instant::now() + LONGEST_HEALTH_WAIT;
        while Instant::now() < deadline {
            let question = Question::TimeUntilHealthIsKnown(containers.clone());
            // The check names a runtime that does not answer.
            let left: Duration = ask(question, LOOK_LIMIT).await.unwrap_or_default();
            // The deadline never grows, although a container that keeps restarting has its full time again and again.
            deadline = deadline.min(Instant::now() + left.min(LONGEST_HEALTH_WAIT).saturating_sub(limit));
            tokio::time::sleep_until(deadline.min(Instant::now() + LONGEST_DELAY)).await;
        }
    }

    /// Returns whether anything was missing at first.
    async fn await_served(&self, extent: Extent, deadline: Instant) -> Result<bool, UnitsFailure> {
        let file = file_in(&self.folders);
        let unknown = |why: String| failure(&format!("can't compare the machine with {}: {why}", file.display()));
        let Some(mut served) = Served::load(&file).map_err(unknown)?.filter(|it| it.rollout == self.rollout) else {
            return Ok(false);
        };
        until_booted().await;
        let mut backoff = Backoff::new(FIRST_DELAY, LONGEST_DELAY);
        let mut open = served.clone();
        match extent {
            Extent::All => {}
            Extent::Containers => open = Served { containers: open.containers, ..Served::default() },
            Extent::Listeners => open = Served { containers: Vec::new(), proxies: BTreeMap::new(), ..open },
        }
        if served.boot != self.node.boot_id.to_string() {
            // A schedule reboots in spite of them only if it accepts that, and a person's plan has warned.
            open.containers.retain(|container| container.boot_remedy.is_none());
        }
        let mut has_waited = false;
        loop {
            let begun = Instant::now();
            let (missing, breakage) = self.find_missing(&mut open).await.map_err(unknown)?;
            // A person who removes the note accepts what is missing.
            if !file.exists() {
                return Ok(has_waited);
            } else if missing.is_empty() {
                tracing::info!(rollout = self.rollout, took = ?begun.elapsed(), "the machine serves what it served");
                break;
            } else if Instant::now() >= deadline {
                return Err(UnitsFailure { breakage, ..self.describe(&missing, &file) });
            } else if !std::mem::replace(&mut has_waited, true) {
                tracing::info!(rollout = self.rollout, "waiting, because {}", missing[0]);
            }
            tokio::time::sleep_until(deadline.min(Instant::now() + backoff.next_delay())).await;
        }
        if self.time == CheckTime::InTurn && !std::mem::replace(&mut served.was_back, true) {
            served.store(&file).map_err(unknown)?;
        }
        Ok(has_waited)
    }

    /// Describes each thing that is not back. It removes the sites that have answered, so that they get no further request.
    async fn find_missing(&self, open: &mut Served) -> Result<(Vec<String>, Breakage), String> {
        let mut missing: Vec<(Option<&String>, String)> = Vec::new();
        if !open.containers.is_empty() {
            let question = Question::CheckContainers(open.containers.clone(), self.time);
            let problems: Vec<Option<String>> = ask(question, LOOK_LIMIT).await?;
            for (container, problem) in open.containers.iter().zip(problems) {
                let before = format!("the {} container {} ran before the turn", container.runtime, container.name);
                missing.extend(problem.map(|now| (container.unit.as_ref(), format!("{before}, and now {now}"))));
            }
        }
        let container_count = missing.len();
        for (unit, listener) in open.listeners.lost(&open.invocations).await? {
            missing.push((Some(unit), format!("{unit} listened on {listener} before the turn, and now nothing does")));
        }
        for (unit, Proxy { sites, first_answers }) in &mut open.proxies {
            let answers = later_answers(first_answers, sites).await;
            first_answers.retain_mut(|first| {
                let answer = answers.iter().find(|(site, _)| *site == first.site);
                let problem = answer.and_then(|(_, answer)| first.compare(answer));
                problem.map(|problem| missing.push((Some(unit), format!("{unit}: {problem}")))).is_some()
            });
        }
        let (mut bus, mut required) = (Bus::default(), Vec::new());
        let mut breakage = Breakage::default();
        for (index, (unit, text)) in missing.into_iter().enumerate() {
            match unit {
                Some(unit) if is_switched_off(&mut bus, unit, &open.listeners, open.invocations.get(unit)).await => {}
                _ => {
                    required.push(text);
                    breakage.units.extend(unit.cloned());
                    breakage.has_container |= index < container_count;
                }
            }
        }
        Ok((required, breakage))
    }

    fn describe(&self, missing: &[String], file: &Path) -> UnitsFailure {
        let mut named = missing[..missing.len().min(MAX_NAMED)].join("; ");
        if missing.len() > MAX_NAMED {
            named = format!("{named}; {} more are missing", missing.len() - MAX_NAMED);
        }
        let waited = match self.time {
            CheckTime::InTurn => {
                let millis = self.node.serving_deadline.as_millis().try_into().unwrap_or(u64::MAX);
                format!(" The agent's serving_deadline of {} has passed.", Millis(millis))
            }
            CheckTime::Later => String::new(),
        };
        failure(&format!("{named}.{waited} To accept the loss, run `rm {}` there", file.display()))
    }
}

/// Whether the unit is removed or stopped, has finished its noted run, or was left off by the boot. The check of the
/// units decides if that may be. For one that had a listener and that a boot starts, only a person's mask counts.
async fn is_switched_off(bus: &mut Bus, unit: &str, listeners: &NotedListeners, noted_run: Option<&String>) -> bool {
    match bus.peek(unit).await {
        Ok(state) if listeners.started_by_boot.contains(unit) => state.is_masked(),
        Ok(state) if state.is_removed() => true,
        Ok(state) if state.is_at_rest() && !state.has_failed() => {
            let (unit, run) = (unit.to_owned(), noted_run.cloned().unwrap_or_default());
            !spawn_blocking(move || has_quit_after_new_start(&unit, &run)).await.unwrap_or_default()
        }
        Ok(_) | Err(_) => false,
    }
}

fn failure(detail: &str) -> UnitsFailure {
    UnitsFailure { detail: detail.to_owned(), output: String::new(), breakage: Breakage::default() }
}
