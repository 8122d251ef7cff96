//! Chooses the changes that take a patch back. The rest of a rollback is that of a patch.

mod choice;

use std::collections::BTreeSet;

use self::choice::Choice;
use super::kept::{KeptPatch, KeptPatches, MAX_KEPT_PATCHES};
use super::one_way::OneWay;
use super::selection::{Selection, without_architecture};
use super::usage::Breakage;
use super::wish::{PatchWish, RollbackWish};
use crate::error::{Error, Result};
use crate::history::History;
use crate::manager::Installed;
use crate::patterns::Patterns;
use crate::plan::{Change, Pin, Request};
use crate::transaction::Transactions;

/// What a rollback changes, and the packages that it was asked to take back. Others may have to follow those.
pub(super) struct WayBack {
    pub selection: Selection,
    pub withdrawn: BTreeSet<String>,
}

impl Transactions {
    /// `withdrawn` is that of the same rollback's earlier plan. Its evidence is gone once the installation has begun.
    pub(super) fn choose_way_back(
        &self,
        wish: &PatchWish,
        rollback: &RollbackWish,
        installed: &Installed,
        history: &History,
        withdrawn: Option<&BTreeSet<String>>,
    ) -> Result<WayBack> {
        let kept = KeptPatches::load(&self.folders)?;
        let mut patch = match kept.of(&rollback.patch) {
            Some(patch) => patch.clone(),
            // It may only have rebooted the machine.
            None if rollback.is_automatic => KeptPatch::default(),
            None => {
                return Err(Error::Failed(format!(
                    "it has no record of {}. A machine keeps its last {MAX_KEPT_PATCHES} patches that have installed \
                     anything, from agent 0.7 on",
                    rollback.patch
                )));
            }
        };
        if wish.repairs.as_ref() == Some(&rollback.patch) {
            kept.add_failed_fixes(&mut patch);
        }
        let breakage = rollback.breakage.with_real_names()?;
        if rollback.is_automatic {
            self.add_first_used(&mut patch, &kept, &breakage, installed, withdrawn)?;
        }
        let obtainable = self.obtainable(&patch.changes)?;
        let solve = |request: &Request| self.manager.solve(request, installed, &self.shelf);
        let choice = Choice {
            patch: &patch,
            installed,
            one_way: OneWay::on(installed)?,
            adopted: &wish.adopted,
            is_automatic: rollback.is_automatic,
            obtainable: &obtainable,
            unfinished: unfinished_in(history, &patch, installed),
            solve: &solve,
        };
        let withdrawn = match withdrawn {
            Some(earlier) => earlier.clone(),
            None if rollback.is_automatic => choice.by_evidence(&breakage, rollback.follows_evidence)?,
            None => named_by(&rollback.packages, &choice)?,
        };
        Ok(WayBack { selection: choice.select(&withdrawn)?, withdrawn })
    }

    /// Adds the packages of an earlier patch that a broken service has first used after this patch's reboot. A container
    /// runtime is such a package, because running containers don't need it.
    fn add_first_used(
        &self,
        patch: &mut KeptPatch,
        kept: &KeptPatches,
        breakage: &Breakage,
        installed: &Installed,
        withdrawn: Option<&BTreeSet<String>>,
    ) -> Result<()> {
        let Some(ended_boot) = self.folders.boot_ended_by_patch()? else { return Ok(()) };
        let earlier = kept.patches.iter().filter(|other| other.rollout != patch.rollout && other.boot == ended_boot);
        for other in earlier.collect::<Vec<_>>() {
            let units = breakage.units.iter().filter(|unit| other.unrestarted_units.contains(unit)).cloned().collect();
            let named = other.usage.packages_behind(&Breakage { units, ..*breakage });
            let sources: BTreeSet<&str> =
                withdrawn.unwrap_or(&named).iter().map(|name| installed.source_of(name)).collect();
            let is_named = |change: &&Change| sources.contains(installed.source_of(&change.name));
            for change in other.changes.iter().filter(is_named) {
                if !patch.changes.iter().any(|own| own.name == change.name) {
                    patch.changes.push(change.clone());
                }
            }
            patch.usage.add(&other.usage);
        }
        Ok(())
    }

    /// The earlier versions that the shelf or a source has.
    fn obtainable(&self, changes: &[Change]) -> Result<BTreeSet<Pin>> {
        let (mut found, others): (BTreeSet<Pin>, BTreeSet<Pin>) =
            changes.iter().filter_map(Change::old_pin).partition(|pin| self.has_copy(pin));
        let offers = self.manager.offers(&Vec::from_iter(others.iter().map(|pin| pin.name.clone())), &[])?;
        let is_offered = |pin: &Pin| offers.get(&pin.name).is_some_and(|it| it.versions().any(|v| *v == pin.version));
        found.extend(others.into_iter().filter(is_offered));
        Ok(found)
    }
}

/// The packages that an installation has left half installed. rpm calls them installed after a failed script.
fn unfinished_in(history: &History, patch: &KeptPatch, installed: &Installed) -> Vec<Pin> {
    let begun = history.unfinished().into_iter().flat_map(|entry| &entry.changes);
    let present = begun.filter_map(|change| Some(Pin::new(&change.name, installed.version_of(&change.name)?)));
    let has_failed = |pin: &Pin| {
        history.doubtful.contains(pin)
            && patch.blamed.contains(&pin.name)
            && patch.changes.iter().any(|change| change.new_pin().as_ref() == Some(pin))
    };
    present.filter(|pin| !installed.has(pin) || has_failed(pin)).collect()
}

/// The packages that a person has named, with those from the same sources. No pattern names all.
fn named_by(patterns: &[String], choice: &Choice<'_>) -> Result<BTreeSet<String>> {
    if patterns.is_empty() {
        return Ok(choice.all());
    }
    let patterns = Patterns::new(patterns)?;
    let names = choice.patch.changes.iter().map(|change| &change.name);
    let is_named = |name: &&String| {
        [name, without_architecture(name), choice.installed.source_of(name)].iter().any(|it| patterns.matches(it))
    };
    Ok(choice.with_siblings(&names.filter(is_named).cloned().collect()))
}
