//! The way back of an installation, for a patch, for a group's upgrade, and after a failed script.
//!
//! | Module | Job |
//! | --- | --- |
//! | `record` | What each installation has changed |
//! | `choice` | Which of its packages go back |
//! | `files` | The files that a downgrade alone would leave different |
//! | `of_group` | The choice for a group. `patch/rollback.rs` has that for a patch. |

mod choice;
mod files;
mod of_group;
mod one_way;
mod record;
mod usage;

use std::collections::BTreeSet;

pub(crate) use choice::{Asker, Choice};
pub(crate) use one_way::OneWay;
pub(crate) use record::{KeptInstallation, KeptInstallations, Undone};
pub use usage::Breakage;
pub(crate) use usage::Usage;

use crate::error::Result;
use crate::history::History;
use crate::manager::{Installed, Scripts};
use crate::plan::{Change, Pin, Plan};
use crate::transaction::Transactions;

impl Transactions {
    /// Runs the installation of a plan that takes earlier ones back, and then restores their files.
    pub(crate) fn run_way_back(
        &self,
        plan: &Plan,
        scripts: &Scripts<'_>,
        install: impl FnOnce() -> Result<()>,
    ) -> Result<()> {
        let before = self.manager.installed()?;
        self.restoring_files(plan, || install().inspect_err(|_| self.leave_packages_whole(plan, &before, scripts)))
    }

    /// dpkg stops at a refused downgrade, and leaves the other packages unpacked. This configures them, or else gives
    /// them the versions that they had. The caller reports the refusal, whatever comes of this.
    fn leave_packages_whole(&self, plan: &Plan, before: &Installed, scripts: &Scripts<'_>) {
        let was_whole = |name: &String| before.0.get(name).is_none_or(|package| package.is_complete);
        let if_damaged = || {
            let now = self.manager.installed().ok()?;
            now.0.iter().any(|(name, package)| !package.is_complete && was_whole(name)).then_some(now)
        };
        if if_damaged().is_some() {
            let _ = self.manager.install(&[], &[], &self.shelf, scripts);
        }
        let Some(now) = if_damaged() else { return };
        let forward = plan.changes.iter().filter(|change| was_whole(&change.name)).map(Change::reversed);
        let is_possible =
            |change: &Change| !now.is_done(change) && change.new_pin().is_none_or(|it| self.has_copy(&it));
        let _ = self.manager.install(&Vec::from_iter(forward.filter(is_possible)), &[], &self.shelf, scripts);
    }

    /// The earlier versions that the shelf or a source has.
    pub(crate) fn obtainable(&self, changes: &[Change]) -> Result<BTreeSet<Pin>> {
        let (mut found, others): (BTreeSet<Pin>, BTreeSet<Pin>) =
            changes.iter().filter_map(Change::old_pin).partition(|pin| self.has_copy(pin));
        let offers = self.manager.offers(&Vec::from_iter(others.iter().map(|pin| pin.name.clone())), &[])?;
        let is_offered = |pin: &Pin| offers.get(&pin.name).is_some_and(|it| it.versions().any(|v| *v == pin.version));
        found.extend(others.into_iter().filter(is_offered));
        Ok(found)
    }
}

/// The packages that an installation has left half installed. rpm calls them installed after a failed script.
pub(crate) fn unfinished_in(history: &History, kept: &KeptInstallation, installed: &Installed) -> Vec<Pin> {
    let begun = history.unfinished().into_iter().flat_map(|entry| &entry.changes);
    let present = begun.filter_map(|change| Some(Pin::new(&change.name, installed.version_of(&change.name)?)));
    let has_failed = |pin: &Pin| {
        history.doubtful.contains(pin)
            && kept.blamed.contains(&pin.name)
            && kept.changes.iter().any(|change| change.new_pin().as_ref() == Some(pin))
    };
    present.filter(|pin| !installed.has(pin) || has_failed(pin)).collect()
}
