//! The copies of the packages that the last patches have replaced. They share the shelf with the next patch's downloads.
//!
//! INVARIANT: a copy never stops a patch or an upgrade. It is left out or removed instead.

use std::collections::BTreeSet;

use super::kept::KeptPatches;
use super::one_way::OneWay;
use super::outcome::PatchPlan;
use super::usage::Usage;
use super::warnings::{Matter, Warning};
use crate::error::{Error, Result};
use crate::history::History;
use crate::manager::Installed;
use crate::plan::{Change, Pin};
use crate::transaction::Transactions;

/// BOUND: all copies together.
const MAX_COPY_BYTES: u64 = 2 << 30;

/// The copies give way until this much is free, beside the room for the installation.
const LEAST_FREE_BYTES: u64 = 256 << 20;

/// How many times its download a package may take while it is unpacked.
const UNPACKED_RATIO: u64 = 4;

impl Transactions {
    /// Keeps what the downloaded patch replaces, and notes what uses it. A turn finds that done by the `earlier` plan.
    pub(super) fn keep_copies(&self, patch: &mut PatchPlan, earlier: Option<&PatchPlan>) -> Result<()> {
        let is_about_copy = |warning: &&Warning| warning.matter == Matter::NoCopy;
        if let Some(earlier) = earlier.filter(|earlier| earlier.plan.changes == patch.plan.changes) {
            patch.usage.clone_from(&earlier.usage);
            patch.warnings.extend(earlier.warnings.iter().filter(is_about_copy).cloned());
            return Ok(());
        }
        let installed = self.manager.installed()?;
        let replaced = replaced_by(&patch.plan.changes, &installed)?;
        patch.usage = Usage::of(replaced.iter().map(|pin| &pin.name), self.manager())?;
        let downloads = self.names_of(patch.plan.changes.iter().filter_map(Change::new_pin));
        let reserve = LEAST_FREE_BYTES + UNPACKED_RATIO * self.shelf.size_of(&downloads);
        // ORDER: the older copies give way first.
        self.trim_shelf(&patch.plan.changes, reserve + self.shelf.size_of(&downloads))?;
        let missing: Vec<Pin> = replaced.iter().filter(|pin| !self.has_copy(pin)).cloned().collect();
        let has_room = || self.shelf.free_bytes() > reserve;
        let failures = match has_room().then(|| self.manager.keep_installed(&missing, &installed, &self.shelf, reserve))
        {
            Some(Ok(failures)) => failures,
            Some(Err(error)) => missing.iter().map(|pin| (pin.clone(), error.to_string())).collect(),
            None => Vec::new(),
        };
        self.trim_shelf(&patch.plan.changes, reserve)?;
        for pin in replaced.iter().filter(|pin| !self.has_copy(pin)) {
            let cause = failures.iter().find(|(failed, _)| failed == pin).map(|(_, cause)| cause.as_str());
            patch.warnings.push(Warning::of_missing_copy(pin, cause.unwrap_or("there is no room for it")));
        }
        Ok(())
    }

    /// Names the packages for which a download will probably find no copy.
    pub(super) fn foresee_missing_copies(&self, changes: &[Change]) -> Result<Vec<Warning>> {
        let mut replaced = replaced_by(changes, &self.manager.installed()?)?;
        replaced.retain(|pin| !self.has_copy(pin));
        let doubtful = self.manager.needing_a_source(&replaced)?;
        let offers = self.manager.offers(&Vec::from_iter(doubtful.iter().map(|pin| pin.name.clone())), &[])?;
        let is_offered = |pin: &Pin| offers.get(&pin.name).is_some_and(|it| it.versions().any(|v| *v == pin.version));
        let lost = doubtful.iter().filter(|pin| !is_offered(pin));
        Ok(lost.map(|pin| Warning::of_missing_copy(pin, "no source offers it, and it can't be rebuilt")).collect())
    }

    pub(super) fn has_copy(&self, pin: &Pin) -> bool {
        self.shelf.find(&self.manager.file_names(pin)).is_some()
    }

    /// Runs a download, and again without the copies if the disk is too full for it.
    pub(super) fn with_room(&self, changes: &[Change], download: impl Fn() -> Result<()>) -> Result<()> {
        match download() {
            Err(Error::Failed(cause)) if tells_of_full_disk(&cause) || self.shelf.free_bytes() < LEAST_FREE_BYTES => {
                self.trim_shelf(changes, u64::MAX)?;
                download()
            }
            outcome => outcome,
        }
    }

    /// Removes copies if the disk is nearly full, so that a refresh has room. The prepared patch keeps its downloads.
    pub(super) fn make_room(&self) -> Result<()> {
        if self.shelf.free_bytes() >= LEAST_FREE_BYTES {
            return Ok(());
        }
        self.remove_copies_until(LEAST_FREE_BYTES)
    }

    /// Runs a step of a group's upgrade. The copies of the machine's patches give way to it, as they do to a patch.
    pub(crate) fn with_room_of_patches<T>(&self, step: impl Fn() -> Result<T>) -> Result<T> {
        // The step can tell better than this why the disk has no room.
        let free = |reserve| drop(self.folders.of_patches().map(|it| Self::open(it)?.remove_copies_until(reserve)));
        if self.shelf.free_bytes() < LEAST_FREE_BYTES {
            free(LEAST_FREE_BYTES);
        }
        match step() {
            Err(Error::Failed(cause)) if tells_of_full_disk(&cause) => {
                free(u64::MAX);
                step()
            }
            outcome => outcome,
        }
    }

    fn remove_copies_until(&self, reserve: u64) -> Result<()> {
        let prepared = self.folders.prepared_patch().unwrap_or_default().unwrap_or_default();
        // No installation may lose its files.
        self.manager.lock(None).map_or(Ok(()), |_lock| self.trim_shelf(&prepared.plan.changes, reserve))
    }

    /// Leaves the files for the `planned` changes, and the copies that fit.
    pub(super) fn tidy_shelf(&self, planned: &[Change]) -> Result<()> {
        self.trim_shelf(planned, LEAST_FREE_BYTES)
    }

    /// The oldest copies go until `reserve` bytes are free.
    fn trim_shelf(&self, planned: &[Change], reserve: u64) -> Result<()> {
        let history = History::load(&self.folders.records)?;
        let begun = history.unfinished().into_iter().flat_map(|entry| &entry.changes);
        let mut staying = self.names_of(planned.iter().chain(begun).filter_map(Change::new_pin));
        let mut copies: Vec<Pin> = planned.iter().filter_map(Change::old_pin).collect();
        let kept = KeptPatches::load_or_empty(&self.folders);
        copies.extend(kept.patches.iter().rev().flat_map(|patch| &patch.changes).filter_map(Change::old_pin));
        if !self.manager.can_rebuild() {
            let installed = self.manager.installed()?;
            let one_way = OneWay::on(&installed)?;
            let new = kept.patches.iter().rev().flat_map(|patch| &patch.changes).filter_map(Change::new_pin);
            copies.extend(new.filter(|pin| one_way.part_of(&pin.name).is_none()));
        }
        let mut copy_bytes = 0;
        let mut newest_first = Vec::new();
        for pin in copies {
            let names = &self.names_of([pin]) - &staying;
            let size = self.shelf.size_of(&names);
            if size > 0 && copy_bytes + size <= MAX_COPY_BYTES {
                copy_bytes += size;
                staying.extend(names.iter().cloned());
                newest_first.push(names);
            }
        }
        self.shelf.keep_only(&staying);
        while let Some(oldest) = newest_first.pop().filter(|_| self.shelf.free_bytes() < reserve) {
            self.shelf.remove(&oldest);
        }
        Ok(())
    }

    fn names_of(&self, pins: impl IntoIterator<Item = Pin>) -> BTreeSet<String> {
        pins.into_iter().flat_map(|pin| self.manager.file_names(&pin)).collect()
    }
}

/// The installed versions that a rollback of these changes could return to.
fn replaced_by(changes: &[Change], installed: &Installed) -> Result<Vec<Pin>> {
    let one_way = OneWay::on(installed)?;
    let replaced = changes.iter().filter(|change| change.from != change.to).filter_map(Change::old_pin);
    Ok(replaced.filter(|pin| installed.has(pin) && one_way.part_of(&pin.name).is_none()).collect())
}

/// The cause also lists the packages, and their names may have the word "space".
fn tells_of_full_disk(cause: &str) -> bool {
    ["No space left", "enough free space", "more space", "Not enough space"].iter().any(|words| cause.contains(words))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn name_of_a_package_is_no_full_disk() {
        assert!(tells_of_full_disk("can't download app=2: E: You don't have enough free space in /var/cache/apt"));
        assert!(!tells_of_full_disk("can't download userspace-rcu=2: E: Failed to fetch: 404 Not Found"));
    }
}
