//! Stops a unit's companions with it, and starts them again, as `systemctl restart` would.
//!
//! CRASH: the record names them before the stop, and owes their starts until these are queued.

use super::actor::UnitError;
use crate::context::process_view::Dependents;
use crate::context::service::ServiceContext;
use crate::context::unit_record::UnitRecord;
use crate::host::systemd::{Bus, BusError, Companions, UnitState, is_trigger};

/// Manages the companions of one service's unit.
pub(super) struct CompanionKeeper<'a> {
    pub context: &'a ServiceContext,
    pub bus: &'a mut Bus,
}

impl CompanionKeeper<'_> {
    fn record(&self) -> UnitRecord {
        UnitRecord::load(&self.context.layout)
    }

    fn owed(&self) -> Vec<String> {
        Some(self.record()).filter(|record| record.owes_companions).map(|it| it.companions).unwrap_or_default()
    }

    /// The dependents of `unit`. That of another group counts even while it is down, because it may start at any time.
    pub async fn dependents(&mut self, unit: &UnitState) -> Result<Dependents, BusError> {
        let (owed, node) = (self.owed(), &self.context.node);
        let all = Companions::find(self.bus, unit, &owed).await?;
        let counts = |it: &&UnitState| !it.is_at_rest() || owed.contains(&it.id) || node.group_of(it).is_some();
        let counted = || all.all().iter().filter(counts);
        let groups = counted().filter_map(|it| node.group_of(it)).collect();
        Ok(Dependents { units: counted().map(|it| it.id.clone()).collect(), groups })
    }

    /// Records the companions that run, and stops the triggers. systemd stops the others with the unit.
    pub async fn stop(&mut self, unit: &UnitState) -> Result<(), UnitError> {
        let all = Companions::find(self.bus, unit, &[]).await?;
        let mut names: Vec<String> = all.running().map(|it| it.id.clone()).collect();
        // Keep those that an earlier attempt has left down.
        let earlier = self.record();
        for name in earlier.companions {
            if !names.contains(&name) && (earlier.owes_companions || self.bus.peek(&name).await?.has_failed()) {
                names.push(name);
            }
        }
        let disabled = all.all().iter().filter(|it| it.is_disabled()).map(|it| it.id.clone()).collect();
        UnitRecord::update(&self.context.layout, |record| {
            if !record.owes_companions {
                record.disabled_companions = disabled;
            }
            (record.owes_companions, record.companions) = (!names.is_empty(), names.clone());
        })?;
        for trigger in names.iter().filter(|name| is_trigger(name)) {
            self.request("StopUnit", trigger).await?;
        }
        Ok(())
    }

    /// Waits until the units of other groups are down, and returns whether one of them has ended uncleanly.
    pub async fn await_stops(&mut self) -> Result<bool, BusError> {
        let mut is_unclean = false;
        for name in self.record().companions {
            let mut state = self.bus.read(&name).await?;
            let Some(group) = self.context.node.group_of(&state) else { continue };
            while state.is_stopping() || (state.job.is_some() && state.is_active()) {
                self.bus.changed().await;
                state = self.bus.read(&name).await?;
            }
            if state.is_at_rest() && state.has_stopped_uncleanly() && !self.context.is_kill_harmless_for(&group) {
                tracing::warn!(group = %self.context.group, "the stop of a dependent unit was not clean: {state}");
                is_unclean = true;
            }
        }
        Ok(is_unclean)
    }

    /// Queues the starts of the triggers. ORDER: before the unit's, because a socket does not start beside its service.
    pub async fn start_triggers(&mut self) -> Result<(), BusError> {
        for trigger in self.owed().iter().filter(|name| is_trigger(name)) {
            self.start(trigger).await?;
        }
        Ok(())
    }

    /// Queues the starts that are owed. Call it once the unit is up.
    pub async fn start_all(&mut self) -> Result<(), UnitError> {
        for name in self.owed() {
            tracing::info!(group = %self.context.group, unit = name, "starting a unit that stopped with the service");
            self.start(&name).await?;
        }
        Ok(UnitRecord::update(&self.context.layout, |record| record.owes_companions = false)?)
    }

    /// Waits for the companions' start jobs, and fails if one of them has failed. A oneshot, such as a backup, may take hours.
    pub async fn await_starts(&mut self) -> Result<(), UnitError> {
        for name in self.record().companions {
            let mut state = self.bus.read(&name).await?;
            if state.is_oneshot() {
                continue;
            }
            while state.job.is_some() && !state.awaits_restart() {
                self.bus.changed().await;
                state = self.bus.read(&name).await?;
            }
            if state.has_failed() {
                return Err(UnitError::Failed(format!(
                    "a unit that stopped with the service did not start again: {state}. Repair it, or leave it down with \
                     `systemctl reset-failed {name}`"
                )));
            }
        }
        Ok(())
    }

    async fn start(&mut self, name: &str) -> Result<(), BusError> {
        if self.bus.peek(name).await?.is_disabled() && !self.record().disabled_companions.iter().any(|it| it == name) {
            tracing::info!(group = %self.context.group, unit = name, "not starting a unit that was disabled during the step");
            return Ok(());
        }
        // Resets the start and trigger limits. The call fails for a unit that is not in memory.
        let _ = self.bus.call("ResetFailedUnit", &name).await;
        self.request("StartUnit", name).await
    }

    /// A unit that was removed or masked meanwhile is only logged.
    async fn request(&mut self, method: &str, name: &str) -> Result<(), BusError> {
        match self.bus.call(method, &(name, "replace")).await {
            Err(BusError::Refused(why)) => tracing::warn!(group = %self.context.group, unit = name, method, "{why}"),
            answer => drop(answer?),
        }
        Ok(())
    }
}
