//! Compares the machine with the note from before its turn.

use std::sync::Arc;
use std::time::Duration;

use rollcall_ident::{Accepted, Millis};
use rollcall_packages::{Breakage, CheckTime, Container, Folders, has_quit_by_itself};
use tokio::time::Instant;

use super::record::{Served, file_in};
use super::{LOOK_LIMIT, broken_config, proxies, require_served_again};
use crate::context::node::NodeContext;
use crate::host::backoff::Backoff;
use crate::host::systemd::{Bus, until_booted};
use crate::host::task::spawn_blocking;
use crate::service::sites::{AwaitedSites, DeclaredSites};
use crate::tools::package_worker::{Question, ask};
use crate::tools::unit_check::{UnitsFailure, begin_soak, check_units};

/// BOUND: the wait for the containers of a finished machine, which may be restarting for another cause.
const LATER_LIMIT: Duration = Duration::from_secs(60);

/// BOUND: the wait for a container's first health checks.
const LONGEST_HEALTH_WAIT: Duration = Duration::from_secs(3600);

/// The kernel announces no new listener, and a site no recovery. So the agent looks again after these delays.
const FIRST_DELAY: Duration = Duration::from_millis(250);
const LONGEST_DELAY: Duration = Duration::from_secs(2);

/// The age up to which a site's answer counts at the end of a comparison.
const FRESH_FOR: Duration = Duration::from_secs(1);

/// BOUND: the missing things that a failure names.
const MAX_NAMED: usize = 3;

/// One check of a machine, after the work, the restarts or the reboot of a turn.
pub(crate) struct MachineCheck<'a> {
    pub node: &'a Arc<NodeContext>,
    pub folders: Folders,
    pub rollout: String,
    pub time: CheckTime,
    /// The units that have health checks. Their listeners and containers count all the same.
    pub units_of_groups: Vec<String>,
    pub accepted: Accepted,
    /// The command that takes `--accept`, for the advice of a failure. `None` gives no advice.
    pub accepting_command: Option<String>,
}

/// The part of the note that a wait is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Extent {
    All,
    Containers,
    Listeners,
    ListenersAndSites,
}

impl MachineCheck<'_> {
    /// The whole comparison at the end of a turn that has called [`note_machine`].
    ///
    /// # Errors
    /// As for [`Self::run`].
    pub async fn end_turn(&self) -> Result<(), UnitsFailure> {
        if self.accepted.has_any_loss() || !self.folders.has_running_units_of(&self.rollout) {
            return Ok(());
        }
        begin_soak(self.folders.clone(), self.rollout.clone()).await?;
        self.await_slow_health_checks(self.node.serving_deadline).await;
        self.run(self.node.serving_deadline).await
    }

    /// Waits up to `limit` until everything is back. A failed unit ends the wait at once.
    ///
    /// # Errors
    /// Something is not back, or the check has no result.
    pub async fn run(&self, limit: Duration) -> Result<(), UnitsFailure> {
        if self.accepted.has_any_loss() {
            return Ok(());
        }
        self.compare(limit).await.map_err(|failure| match &self.accepting_command {
            Some(command) if !failure.lost.is_empty() => {
                let advice =
                    format!("If that is meant, run `{command} {}`", Accepted::losses_of(&failure.lost).as_option());
                UnitsFailure { detail: format!("{}. {advice}", failure.detail), ..failure }
            }
            _ => failure,
        })
    }

    /// A check ends at its first finding. This adds what else is not back within `limit`.
    pub async fn with_further_findings(mut self, mut found: UnitsFailure, limit: Duration) -> UnitsFailure {
        let deadline = Instant::now() + limit;
        loop {
            self.accepted.add(&Accepted::losses_of(&found.lost));
            match self.compare(deadline.saturating_duration_since(Instant::now())).await {
                Err(further) if !further.lost.is_subset(&found.lost) => {
                    found.detail = format!("{}; {}", found.detail, further.detail);
                    found.lost.extend(further.lost);
                }
                _ => return found,
            }
        }
    }

    async fn compare(&self, limit: Duration) -> Result<(), UnitsFailure> {
        let deadline = Instant::now() + if self.time == CheckTime::Later { limit.min(LATER_LIMIT) } else { limit };
        // By a later check, somebody may have changed a listener or a site on purpose.
        let extent = if self.time == CheckTime::Later { Extent::Containers } else { Extent::All };
        let begun = Instant::now();
        let ((), has_waited) = tokio::try_join!(self.check_units(deadline), self.await_served(extent, deadline))?;
        if has_waited {
            // A unit may have crashed meanwhile.
            self.check_units(deadline).await?;
        }
        // A unit may have ended cleanly during its soak, or a site may have broken.
        let again = if begun.elapsed() > FRESH_FOR { Extent::ListenersAndSites } else { Extent::Listeners };
        if self.time == CheckTime::InTurn
            && let Err(lost) = self.await_served(again, deadline).await
        {
            require_served_again(&self.folders).map_err(|why| failure(&why))?;
            return Err(lost);
        }
        Ok(())
    }

    async fn check_units(&self, deadline: Instant) -> Result<(), UnitsFailure> {
        let unchecked = [self.units_of_groups.clone(), self.accepted.named_losses()].concat();
        check_units(self.folders.clone(), self.time, unchecked, deadline).await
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
        if !limit.is_zero() && !self.accepted.has_any_loss() {
            let _ = self.await_served(Extent::All, Instant::now() + limit).await;
        }
    }

    /// Waits while a runtime may take longer for its verdict on a container's health than a check with this `limit` waits.
    pub async fn await_slow_health_checks(&self, limit: Duration) {
        let served = Served::load(&file_in(&self.folders)).unwrap_or_default();
        let mut containers = served.filter(|it| it.rollout == self.rollout).unwrap_or_default().containers;
        containers.retain(|container| container.is_healthy && !self.accepted.has_loss(&container.name));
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
        served.move_sites_to_their_record(self.node, &file).map_err(unknown)?;
        let mut open = served.clone();
        match extent {
            Extent::All => {}
            Extent::Containers => open = Served { containers: open.containers, ..Served::default() },
            Extent::Listeners | Extent::ListenersAndSites => open.containers.clear(),
        }
        let mut sites = AwaitedSites::default();
        if matches!(extent, Extent::All | Extent::ListenersAndSites) {
            sites = AwaitedSites::of_work(self.node, &self.rollout).map_err(|why| failure(&why))?;
        }
        if served.boot != self.node.boot_id.to_string() {
            // Only a turn that accepts the risk, or a person's own command, reboots in spite of them.
            open.containers.retain(|container| container.boot_remedy.is_none());
        }
        if extent == Extent::All {
            // The health check of a proxy's group follows this comparison.
            let is_proxy = |unit: &&String| {
                sites.has_unit(unit) || served.valid_configs.get(*unit).is_some_and(|it| proxies::is_proxy(it))
            };
            proxies::await_reloads(&Vec::from_iter(served.invocations.keys().filter(is_proxy).cloned())).await;
        }
        let mut has_waited = false;
        loop {
            let begun = Instant::now();
            let (missing, found) = self.find_missing(&open, &mut sites).await.map_err(unknown)?;
            if missing.is_empty() {
                tracing::info!(rollout = self.rollout, took = ?begun.elapsed(), "the machine serves what it served");
                break;
            } else if Instant::now() >= deadline {
                return Err(UnitsFailure { detail: self.describe(&missing), ..found });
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

    /// Describes each thing that is not back, and names them all in a failure without words.
    async fn find_missing(
        &self,
        open: &Served,
        sites: &mut AwaitedSites,
    ) -> Result<(Vec<String>, UnitsFailure), String> {
        let mut missing: Vec<Missing<'_>> = Vec::new();
        if !open.containers.is_empty() {
            let question = Question::CheckContainers(open.containers.clone(), self.time);
            let problems: Vec<Option<String>> = ask(question, LOOK_LIMIT).await?;
            for (container, problem) in open.containers.iter().zip(problems) {
                let Container { name, unit, runtime, .. } = container;
                let words = |now| format!("the {runtime} container {name} ran before the turn, and now {now}");
                missing.extend(problem.map(|now| Missing { name, unit: unit.as_ref(), text: words(now) }));
            }
        }
        let container_count = missing.len();
        for (unit, listener) in open.listeners.lost(&open.invocations).await? {
            let text = format!("{unit} listened on {listener} before the turn, and now nothing does");
            missing.push(Missing { name: unit, unit: Some(unit), text });
        }
        let (mut bus, first_site) = (Bus::default(), missing.len());
        let mut failed_sites = sites.find_failures().await;
        for (unit, problems) in &mut failed_sites {
            if let Some(program) = open.valid_configs.get(unit).filter(|_| open.excuses_stops)
                && let DeclaredSites { known: declared, why_incomplete: None } =
                    proxies::sites_of(self.node, &mut bus, unit, program).await
            {
                // A command may remove a site on purpose.
                problems.retain(|(site, _)| declared.iter().any(|it| it == site || it.with_tls() == *site));
            }
            let of_site = |(_, problem): &(_, String)| Missing {
                name: unit,
                unit: Some(unit),
                text: format!("{unit}: {problem}"),
            };
            missing.extend(problems.iter().map(of_site));
        }
        let (mut required, mut found) = (Vec::new(), UnitsFailure::default());
        for (index, Missing { name, unit, text }) in missing.into_iter().enumerate() {
            let excuse = |unit: &String| match (open.listeners.started_by_boot.contains(unit), open.excuses_stops) {
                (true, false) => Excuse::Mask,
                (true, true) => Excuse::Stop(None),
                (false, _) => Excuse::Stop(Some(open.invocations.get(unit).cloned().unwrap_or_default())),
            };
            match unit {
                _ if self.accepted.has_loss(name) => {}
                Some(unit) if self.accepted.has_loss(unit) || is_switched_off(&mut bus, unit, excuse(unit)).await => {}
                _ => {
                    required.push(text);
                    found.lost.insert(name.clone());
                    let Breakage { units, proxies, .. } = &mut found.breakage;
                    if index < first_site { units } else { proxies }.extend(unit.cloned());
                    found.breakage.has_container |= index < container_count;
                }
            }
        }
        Ok((required, found))
    }

    fn describe(&self, missing: &[String]) -> String {
        let mut named = missing[..missing.len().min(MAX_NAMED)].join("; ");
        if missing.len() > MAX_NAMED {
            named = format!("{named}; {} more are missing", missing.len() - MAX_NAMED);
        }
        if self.time == CheckTime::Later || self.accepting_command.is_none() {
            return named;
        }
        let millis = self.node.serving_deadline.as_millis().try_into().unwrap_or(u64::MAX);
        format!("{named}. The agent's serving_deadline of {} has passed", Millis(millis))
    }
}

/// A container, a listener or a site that is not back.
struct Missing<'a> {
    /// That of the container, or else of the unit.
    name: &'a String,
    unit: Option<&'a String>,
    text: String,
}

/// What lets a unit stay down. The check of the units decides if it may have failed.
enum Excuse {
    /// Only a person's mask.
    Mask,
    /// Its removal or a stop, and also the clean end of this run.
    Stop(Option<String>),
}

async fn is_switched_off(bus: &mut Bus, unit: &str, excuse: Excuse) -> bool {
    match (bus.peek(unit).await, excuse) {
        (Ok(state), Excuse::Mask) => state.is_masked(),
        (Ok(state), _) if state.is_removed() => true,
        (Ok(state), Excuse::Stop(run)) if state.is_at_rest() && !state.has_failed() => {
            let unit = unit.to_owned();
            !spawn_blocking(move || has_quit_by_itself(&unit, run.as_deref())).await.unwrap_or_default()
        }
        (Ok(_) | Err(_), _) => false,
    }
}

fn failure(detail: &str) -> UnitsFailure {
    UnitsFailure { detail: detail.to_owned(), ..UnitsFailure::default() }
}
