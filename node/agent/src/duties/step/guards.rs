//! The check of the machine's risks before a step, and the comparison of the machine after it.
//!
//! | Step | Risks | Comparison |
//! | --- | --- | --- |
//! | An upgrade, a restart, or any step that reboots | Yes | Yes |
//! | A reload, or the rollback of an upgrade or of a release that reboots | No | Yes |
//! | Any other step of a user's own release, or a finalization | No | No |

use rollcall_ident::Accepted;
use rollcall_packages::{CheckTime, StopsAtRisk};
use rollcall_steps::{Failure, FailureReason, Reason, order_for};

use super::engine::{Engine, failure};
use crate::service::risks::Disturbance;
use crate::service::served::{
    Leeway, MachineCheck, begin_unverified_work, end_unverified_work, forget_accepted_losses, note_machine,
    revive_required_units,
};
use crate::tools::releases::Release;
use crate::tools::unit_check::UnitsFailure;

impl Engine {
    /// What a person has accepted. `None` if the rollout has begun below feature level 11. A step that goes on without
    /// orders counts as guarded.
    fn guards(&self) -> Option<Accepted> {
        let orders = self.orders.borrow();
        order_for(&self.step(), orders.as_ref()).map_or_else(|| Some(Accepted::default()), |order| order.guards.clone())
    }

    fn installs_packages(&self) -> bool {
        self.package_plan().is_some_and(|plan| !plan.changes.is_empty())
    }

    /// Whether the step changes a release that neither a pack nor a system package makes.
    fn is_of_own_release(&self, target: &Release) -> bool {
        matches!(self.step().opened.reason, Reason::Update | Reason::CatchUp | Reason::Rollback)
            && target.pack().is_none()
            && !target.ident.is_placeholder()
            && !self.installs_packages()
    }

    /// Whether it is known before `install` that the step reboots.
    pub(super) fn plans_reboot(&self, target: &Release) -> bool {
        let step = self.step();
        step.opened.reason == Reason::Reboot || (target.manifest.reboots && super::install::installs(&step))
    }

    /// Fails if a risk that nobody has accepted forbids the step's restarts, its updates or its reboot.
    pub(super) async fn check_risks(&self, target: &Release, reboots: bool) -> Result<(), Failure> {
        let opened = self.step().opened;
        let is_checked = matches!(opened.reason, Reason::Update | Reason::CatchUp | Reason::Restart | Reason::Reboot)
            && (reboots || !self.is_of_own_release(target));
        let Some(accepted) = self.guards().filter(|_| is_checked) else { return Ok(()) };
        let effects = self.effects().await?;
        let turn = Disturbance {
            reboots,
            units: [self.context.units_of_stop(), effects.restarted_units].concat(),
            packages: effects.changes.into_iter().map(|change| change.name).collect(),
        };
        let refusal = self.context.search_for_risks(target).refusal(turn, &accepted, opened.rollout).await;
        refusal.map_or(Ok(()), |why| Err(failure(FailureReason::Risk, why)))
    }

    fn name_of_note(&self) -> String {
        let opened = self.step().opened;
        format!("{}{}", opened.rollout, if opened.reason == Reason::Rollback { " back" } else { "" })
    }

    /// The work whose note counts too: the one that the step takes back, or else an upgrade that has left the machine broken.
    fn earlier_work(&self, is_upgrade: bool) -> Result<Option<String>, String> {
        let opened = self.step().opened;
        let undone = self.package_plan().and_then(|plan| plan.undone_rollout().map(str::to_owned));
        match undone.or((opened.reason == Reason::Rollback).then(|| opened.rollout.to_string())) {
            None if is_upgrade => begin_unverified_work(&self.context.package_folders(), &self.name_of_note()),
            taken_back => Ok(taken_back),
        }
    }

    /// Notes what the machine serves, if the step is to compare it. Call it after the drains.
    pub(super) async fn note_served(&self, target: &Release, reboots: bool) -> Result<(), Failure> {
        let (opened, context, guards) = (self.step().opened, &self.context, self.guards());
        let is_own_release = self.is_of_own_release(target);
        let is_upgrade = self.installs_packages() && opened.reason != Reason::Rollback;
        let is_guarded = guards.is_some() && opened.reason != Reason::Finalize && (reboots || !is_own_release);
        let accepted = guards.unwrap_or_default();
        if !is_upgrade && !is_guarded {
            forget_accepted_losses(&context.node, &accepted).await;
            return Ok(());
        }
        // Only an upgrade that brings nothing but new versions has no cause to move the service's listeners.
        let keeps_listeners =
            is_upgrade && opened.from.as_ref().is_some_and(|from| from.config() == opened.to.config());
        let leeway = Leeway {
            unchecked_units: context.started_units(),
            changed_units: context.unit.iter().filter(|_| !keeps_listeners).map(ToString::to_string).collect(),
            excuses_stops: opened.reason == Reason::Rollback,
            is_own_release,
            accepted,
            has_way_back: matches!(opened.reason, Reason::Update | Reason::CatchUp),
            earlier_work: self.earlier_work(is_upgrade).map_err(|why| failure(FailureReason::UnitFailed, why))?,
        };
        let noted = note_machine(&context.node, &context.package_folders(), self.name_of_note(), &leeway).await;
        for unknown in noted.map_err(|why| failure(FailureReason::UnitFailed, why))? {
            tracing::warn!(group = %context.group, "{unknown}");
        }
        Ok(())
    }

    /// Compares the machine with the note of this rollout, if it has one. A retry does so too, although it installs nothing.
    pub(super) async fn compare_machine(&self) -> Result<(), Failure> {
        let (opened, folders, note) = (self.step().opened, self.context.package_folders(), self.name_of_note());
        if self.package_plan().is_some() && opened.reason != Reason::Rollback && folders.has_running_units_of(&note) {
            let stops = folders.expect_no_ignored_stop(StopsAtRisk::OfChangedPackages);
            stops.map_err(|error| failure(FailureReason::UnitFailed, error))?;
        }
        let node = &self.context.node;
        let check = MachineCheck {
            node,
            folders,
            rollout: note,
            time: CheckTime::InTurn,
            units_of_groups: [node.units_of_groups(), self.context.started_units()].concat(),
            accepted: self.guards().unwrap_or_default(),
            accepting_command: Some(format!("rollcall rollout retry {}", opened.rollout)),
        };
        let reason = FailureReason::UnitFailed;
        revive_required_units(&check).await;
        check.end_turn().await.map_err(|UnitsFailure { detail, output, .. }| Failure { reason, detail, output })?;
        if self.package_plan().is_some() {
            end_unverified_work(&check.folders);
        }
        Ok(())
    }
}
