//! Chooses the changes that take a patch back. The rest of a rollback is that of a patch.

use std::collections::BTreeSet;

use super::outcome::PatchPlan;
use super::selection::{Selection, without_architecture};
use super::wish::{PatchWish, RollbackWish};
use crate::error::{Error, Result};
use crate::history::History;
use crate::manager::Installed;
use crate::patterns::Patterns;
use crate::plan::{Change, Request};
use crate::systemd;
use crate::transaction::Transactions;
use crate::way_back::{Asker, Breakage, Choice, KeptInstallation, KeptInstallations, OneWay, Undone, unfinished_in};

/// What the first plan of a rollback decides. Its evidence is gone once the installation has begun.
#[derive(Clone, Default)]
pub(super) struct Decision {
    /// The packages that it was asked to take back. Others may have to follow those.
    pub withdrawn: BTreeSet<String>,
    pub breakage: Breakage,
    pub undone: Vec<Undone>,
}

impl Decision {
    pub fn of(plan: &PatchPlan) -> Option<Self> {
        let withdrawn = plan.withdrawn.clone()?;
        Some(Self { withdrawn, breakage: plan.breakage.clone(), undone: plan.plan.undone.clone() })
    }
}

impl Transactions {
    /// `earlier` is the decision of the same rollback's earlier plan.
    pub(super) fn choose_way_back(
        &self,
        wish: &PatchWish,
        rollback: &RollbackWish,
        installed: &Installed,
        history: &History,
        earlier: Option<&Decision>,
    ) -> Result<(Selection, Decision)> {
        let kept = KeptInstallations::load(&self.folders.records)?;
        let mut patch = match kept.of(&rollback.patch) {
            Some(patch) => patch.clone(),
            // It may only have rebooted the machine.
            None if rollback.is_automatic => KeptInstallation::default(),
            None => {
                return Err(Error::Failed(format!(
                    "it has no record of {}. A machine keeps its patches for two weeks, from agent 0.7 on",
                    rollback.patch
                )));
            }
        };
        let is_repair = wish.repairs.as_ref() == Some(&rollback.patch);
        let fixes = kept.all.iter().filter(|later| is_repair && later.repairs.as_ref() == Some(&rollback.patch));
        let mut undone = Vec::from_iter(fixes.clone().rev().chain(kept.of(&rollback.patch)).map(|it| kept.name_of(it)));
        // The changes end at the newer versions that have failed to repair the patch.
        for fix in fixes.flat_map(|later| &later.changes) {
            if let Some(change) = patch.changes.iter_mut().find(|change| change.name == fix.name) {
                change.to.clone_from(&fix.to);
            }
        }
        let breakage = earlier.map_or_else(|| rollback.breakage.with_real_names(), |it| Ok(it.breakage.clone()))?;
        let mut running_units = Vec::new();
        if rollback.is_automatic {
            let withdrawn = earlier.map(|earlier| &earlier.withdrawn);
            undone.extend(self.add_first_used(&mut patch, &kept, &breakage, installed, withdrawn)?);
            running_units = systemd::serving_services()?;
        }
        let by_schedule = Asker::Schedule { breakage: &breakage, running_units: &running_units };
        let choice = Choice {
            kept: &patch,
            installed,
            one_way: OneWay::on(installed)?,
            adopted: &wish.adopted,
            asker: if rollback.is_automatic { by_schedule } else { Asker::Person },
            obtainable: &self.obtainable(&patch.changes)?,
            unfinished: unfinished_in(history, &patch, installed),
            solve: &|request: &Request| self.manager.solve(request, installed, &self.shelf),
        };
        let withdrawn = match earlier {
            Some(earlier) => earlier.withdrawn.clone(),
            None if rollback.is_automatic => choice.by_evidence(&breakage, rollback.follows_evidence)?,
            None => named_by(&rollback.packages, &choice)?,
        };
        Ok((choice.select(&withdrawn)?, Decision { withdrawn, breakage: breakage.clone(), undone }))
    }

    /// Adds the packages of an earlier patch that a broken service has first used after this patch's reboot. A container
    /// runtime is such a package, because running containers don't need it. Returns those patches, the newest first.
    fn add_first_used(
        &self,
        patch: &mut KeptInstallation,
        kept: &KeptInstallations,
        breakage: &Breakage,
        installed: &Installed,
        withdrawn: Option<&BTreeSet<String>>,
    ) -> Result<Vec<Undone>> {
        let Some(ended_boot) = self.folders.boot_ended_by_patch()? else { return Ok(Vec::new()) };
        let earlier = kept.all.iter().rev().filter(|other| other.rollout != patch.rollout && other.boot == ended_boot);
        let mut undone = Vec::new();
        for other in earlier.collect::<Vec<_>>() {
            let mut unrestarted = breakage.clone();
            for units in [&mut unrestarted.units, &mut unrestarted.unhealthy_units, &mut unrestarted.proxies] {
                units.retain(|unit| other.unrestarted_units.contains(unit));
            }
            let named = other.usage.packages_behind(&unrestarted);
            let sources: BTreeSet<&str> =
                withdrawn.unwrap_or(&named).iter().map(|name| installed.source_of(name)).collect();
            let is_added = |change: &&Change| {
                sources.contains(installed.source_of(&change.name))
                    && !patch.changes.iter().any(|own| own.name == change.name)
            };
            let added = Vec::from_iter(other.changes.iter().filter(is_added).cloned());
            undone.extend((!added.is_empty()).then(|| kept.name_of(other)));
            patch.changes.extend(added);
            patch.usage.add(&other.usage);
        }
        Ok(undone)
    }
}

/// The packages that a person has named, with those from the same source packages. No pattern names all.
fn named_by(patterns: &[String], choice: &Choice<'_>) -> Result<BTreeSet<String>> {
    if patterns.is_empty() {
        return Ok(choice.all());
    }
    let patterns = Patterns::new(patterns)?;
    let names = choice.kept.changes.iter().map(|change| &change.name);
    let is_named = |name: &&String| {
        [name, without_architecture(name), choice.installed.source_of(name)].iter().any(|it| patterns.matches(it))
    };
    Ok(choice.with_siblings(&names.filter(is_named).cloned().collect()))
}
