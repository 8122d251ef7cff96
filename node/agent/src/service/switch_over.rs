//! Replaces the processes of a running unit, or reloads it. Steps and tasks share this.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use crate::context::service::ServiceContext;
use crate::host::backoff::Backoff;
use crate::host::process::{children_of, listens};
use crate::host::systemd::{Bus, reload_and_wait};
use crate::service::driver::prepare_unit;
use crate::tools::releases::Release;

/// BOUND: the time for the old processes to close their listening sockets, after `switch-over` has ended.
const SWITCH_LIMIT: Duration = Duration::from_secs(30);

/// BOUND: a worker that can't bind its ports has ended after this time.
const WORKER_INTERVAL: Duration = Duration::from_millis(1500);

/// BOUND: a reload, even if the unit's own limit is endless.
const RELOAD_LIMIT: Duration = Duration::from_secs(600);

/// The processes of a unit that use replaced files.
pub struct OldProcesses {
    /// They still take work: the main one, and those that listen.
    pub accepting: Vec<u32>,
    /// They only finish their requests.
    pub finishing: Vec<u32>,
}

impl ServiceContext {
    /// `release` is the one that they should run.
    ///
    /// # Errors
    /// Why they are unknown.
    pub async fn old_processes(&self, release: &Release) -> Result<OldProcesses, String> {
        let stale = self.find_stale_units_of(release).await?.ok_or("the release pins no system package")?;
        let Some(main) = stale.instance.as_ref().map(|instance| instance.pid) else {
            return Err("the service has no main process".to_owned());
        };
        let unit = self.real_unit_name().await?;
        let own = stale.found.units.iter().filter(|stale| stale.unit == unit);
        let pids = own.flat_map(|stale| [stale.pid].into_iter().chain(stale.further_pids.iter().copied()));
        let (mut accepting, finishing): (Vec<u32>, _) = pids.filter(|pid| *pid != main).partition(|pid| listens(*pid));
        let has_old_main = stale.found.units.iter().any(|it| it.pid == main || it.further_pids.contains(&main));
        accepting.extend((has_old_main || stale.found.outdated_process.is_some()).then_some(main));
        Ok(OldProcesses { accepting, finishing })
    }

    /// The unit's name, with aliases resolved.
    ///
    /// # Errors
    /// systemd can't be asked.
    pub async fn real_unit_name(&self) -> Result<String, String> {
        let unit = self.unit.as_ref().ok_or("this needs driver = \"systemd\"")?;
        let state = Bus::default().peek(unit.as_str()).await;
        state.map(|state| state.id).map_err(|error| format!("{unit}: {error}"))
    }

    /// INVARIANT I-70: a switch-over succeeds only if no process that accepts requests runs the old files.
    ///
    /// # Errors
    /// One still does, or that is unknown.
    pub async fn await_switch(&self, release: &Release) -> Result<(), String> {
        let deadline = Instant::now() + SWITCH_LIMIT;
        // No event tells that a process has closed a socket.
        let mut backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(2));
        loop {
            let problem = match self.old_processes(release).await.map(|old| old.accepting) {
                Ok(old) if old.is_empty() => return Ok(()),
                Ok(old) => format!("these processes still accept requests and run the old files: {old:?}"),
                Err(why) => format!("the agent can't tell what runs the old files: {why}"),
            };
            if Instant::now() >= deadline {
                return Err(format!("{} s after switch-over, {problem}", SWITCH_LIMIT.as_secs()));
            }
            sleep(backoff.next_delay()).await;
        }
    }

    /// Whether the unit knows how to reload.
    ///
    /// # Errors
    /// Why it can't be reloaded.
    pub async fn check_reload(&self) -> Result<(), String> {
        let unit = self.unit.as_ref().ok_or("a reload needs driver = \"systemd\"")?;
        let state = Bus::default().peek(unit.as_str()).await.map_err(|error| format!("{unit}: {error}"))?;
        if state.can_reload {
            Ok(())
        } else {
            Err(format!("{unit} can't be reloaded, because it has no ExecReload=; restart it instead"))
        }
    }

    /// Has systemd reload the unit, and waits for the result. A server that switches in place only gets a signal, and
    /// keeps its workers if it rejects its configuration. So it must start a new one.
    ///
    /// # Errors
    /// What systemd says.
    pub async fn reload_unit(&self, switches_in_place: bool) -> Result<(), String> {
        let unit = self.unit.as_ref().ok_or("a reload needs driver = \"systemd\"")?;
        // A command may have changed the unit's files.
        prepare_unit(unit).await?;
        let main = self.process.borrow().instance.as_ref().map(|instance| instance.pid).filter(|_| switches_in_place);
        let before = main.map(children_of).unwrap_or_default();
        reload_and_wait(unit.as_str(), RELOAD_LIMIT).await?;
        match main {
            Some(main) if !before.is_empty() && !has_new_worker(main, &before).await => {
                Err(format!("{unit} has started no new worker, so it keeps its old configuration; its log says why"))
            }
            _ => Ok(()),
        }
    }
}

/// Waits for a child that is not among `before`, and outlasts one interval. No event tells of it.
async fn has_new_worker(main: u32, before: &[u32]) -> bool {
    let (deadline, mut seen) = (Instant::now() + SWITCH_LIMIT, Vec::new());
    while Instant::now() < deadline {
        let new: Vec<u32> = children_of(main).into_iter().filter(|child| !before.contains(child)).collect();
        if new.iter().any(|child| seen.contains(child)) {
            return true;
        }
        seen = new;
        sleep(WORKER_INTERVAL).await;
    }
    false
}
