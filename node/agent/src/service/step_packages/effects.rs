//! Works out what a plan does to the machine's other services.

use std::collections::BTreeSet;
use std::sync::{Arc, PoisonError};

use rollcall_ident::GroupName;
use rollcall_packages::{GuardedUnits, Plan};
use rollcall_steps::{PackageChange, PackagePlan};

use crate::context::service::ServiceContext;
use crate::context::unit_record::UnitRecord;
use crate::host::disk::patch_records;
use crate::host::systemd::{Bus, BusError, Companions, UnitState};
use crate::service::risks::Search;
use crate::service::sample::has_own_guard;
use crate::tools::releases::Release;

/// The units that go down for a plan, beside the service's own.
#[derive(Default)]
struct Restarts {
    groups: BTreeSet<GroupName>,
    /// The units of those groups, and what stops with them.
    of_groups: BTreeSet<String>,
    /// The units that the packages' scripts may restart.
    by_scripts: BTreeSet<String>,
}

impl ServiceContext {
    fn is_own_unit(&self, unit: &UnitState) -> bool {
        self.unit.as_ref().is_some_and(|own| unit.is_called(own))
    }

    /// The service's unit, and those that stop with it.
    #[must_use]
    pub fn units_of_stop(&self) -> Vec<String> {
        self.unit.iter().map(ToString::to_string).chain(self.process.borrow().dependents.units.clone()).collect()
    }

    /// A search for the machine's risks, as a step of this service sees the services. `target` is its release afterwards.
    pub(crate) fn search_for_risks(&self, target: &Release) -> Search {
        let units = self.node.units.lock().unwrap_or_else(PoisonError::into_inner).clone();
        let members = self.node.sequencer.read(|sequence| sequence.members.clone());
        let (mut guarded_units, mut started_units) = (Vec::new(), Vec::new());
        for member in members {
            let record = UnitRecord::load(&self.layout.node().service(&member.group));
            let lender = record.hooks_from.as_ref().and_then(|ident| ident.parse().ok());
            let ident = member.state.current.and_then(|it| if it.is_placeholder() { lender } else { Some(it) });
            let is_guarded = ident.is_some_and(|ident| self.store.load(&ident).is_ok_and(|it| has_own_guard(&it)))
                || (member.group == self.group && has_own_guard(target));
            let own_units = units.iter().filter(|(_, group)| *group == member.group && is_guarded);
            guarded_units.extend(own_units.map(|(unit, _)| unit.to_string()));
            started_units.extend(record.started_units);
        }
        Search { node: Arc::clone(&self.node), guarded_units, started_units }
    }

    pub(super) fn units_of_neighbours(&self) -> Vec<(String, GroupName)> {
        let units = self.node.units.lock().unwrap_or_else(PoisonError::into_inner);
        let others = units.iter().filter(|(_, group)| *group != self.group);
        others.map(|(unit, group)| (unit.to_string(), group.clone())).collect()
    }

    /// Whether the last installation has killed the unit of another group. An error counts as a kill.
    pub async fn has_killed_a_neighbour(&self) -> bool {
        let Ok(effects) = self.package_folders().script_effects() else { return true };
        let bus = &mut Bus::default();
        for unit in &effects.killed {
            let is_harmed = |state| self.node.group_of(&state).is_some_and(|group| !self.is_kill_harmless_for(&group));
            if bus.peek(unit).await.map_or(true, is_harmed) {
                tracing::warn!(group = %self.group, unit, "the installation has killed the unit of another group");
                return true;
            }
        }
        false
    }

    async fn restarts_for(&self, plan: &Plan, bus: &mut Bus) -> Result<Restarts, BusError> {
        let mut restarts = Restarts::default();
        restarts.groups.extend(plan.moved_groups.iter().filter_map(|group| group.parse().ok()));
        for name in &plan.shipped_units {
            let unit = bus.peek(name).await?;
            if self.is_own_unit(&unit) {
                continue;
            }
            let companions = Companions::find(bus, &unit, &[]).await?;
            for unit in companions.running().chain([&unit]).filter(|unit| !self.is_own_unit(unit)) {
                restarts.by_scripts.insert(unit.id.clone());
                restarts.groups.extend(self.node.group_of(unit));
            }
        }
        let moved = self.units_of_neighbours().into_iter().filter(|(_, group)| restarts.groups.contains(group));
        for (name, _) in moved.collect::<Vec<_>>() {
            let unit = bus.peek(&name).await?;
            let companions = Companions::find(bus, &unit, &[]).await?;
            // The companions are complete, so the groups found here add no more.
            for unit in companions.running().chain([&unit]).filter(|unit| !self.is_own_unit(unit)) {
                restarts.of_groups.insert(unit.id.clone());
                restarts.groups.extend(self.node.group_of(unit));
            }
        }
        Ok(restarts)
    }

    /// The plan as the cluster is told.
    ///
    /// # Errors
    /// systemd can't be asked.
    pub async fn effects_of(&self, plan: &Plan) -> Result<PackagePlan, String> {
        let (Some(own), false) = (&self.unit, plan.changes.is_empty()) else { return Ok(PackagePlan::default()) };
        let bus = &mut Bus::default();
        let failed = |error: BusError| format!("{own}: {error}");
        let restarts = self.restarts_for(plan, bus).await.map_err(failed)?;
        let own = bus.peek(own.as_str()).await.map_err(failed)?.id;
        let dependents = self.process.borrow().dependents.units.clone();
        let restarted: BTreeSet<String> = restarts.of_groups.union(&restarts.by_scripts).cloned().collect();
        let stays = |unit: &&String| **unit != own && !restarted.contains(*unit) && !dependents.contains(unit);
        let change = |it: &rollcall_packages::Change| PackageChange {
            name: it.name.clone(),
            from: it.from.clone(),
            to: it.to.clone(),
        };
        Ok(PackagePlan {
            changes: plan.changes.iter().map(change).collect(),
            stale_units: plan.using_units.iter().filter(stays).cloned().collect(),
            restarted_units: restarted.into_iter().collect(),
            affected_groups: restarts.groups.into_iter().collect(),
            moved_groups: plan.moved_groups.iter().filter_map(|group| group.parse().ok()).collect(),
            held: plan.held.clone(),
        })
    }

    /// The units that the plan's scripts must leave alone, after the service's stop. Without an answer from systemd, every
    /// neighbour keeps running.
    pub async fn guarded_units(&self, plan: &Plan) -> GuardedUnits {
        let restarts = self.restarts_for(plan, &mut Bus::default()).await.unwrap_or_default();
        let mut held_down = UnitRecord::load(&self.layout).companions;
        held_down.extend(self.unit.iter().map(ToString::to_string));
        let others = self.units_of_neighbours().into_iter().filter(|(_, group)| !restarts.groups.contains(group));
        GuardedUnits {
            switched_later: self
                .unit
                .iter()
                .map(ToString::to_string)
                .find(|_| self.process.borrow().instance.is_some()),
            kept_running: others.map(|(unit, _)| unit).filter(|unit| !held_down.contains(unit)).collect(),
            restarted: restarts.of_groups.into_iter().filter(|unit| !held_down.contains(unit)).collect(),
            held_down,
            spared: self.node.spared_units.clone(),
            owed_in: Some(patch_records(self.layout.node().root())),
            defers_restarts: false,
        }
    }
}
