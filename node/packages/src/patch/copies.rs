//! The copies of the packages that the kept patches have replaced. They share the shelf with the next patch's downloads.
//!
//! INVARIANT: a copy gives way only to a download that then fits. A plan removes none.

use std::collections::BTreeSet;

use super::outcome::PatchPlan;
use super::warnings::{Matter, Warning};
use crate::error::{Error, Result};
use crate::history::History;
use crate::manager::Installed;
use crate::plan::{Change, Pin};
use crate::transaction::Transactions;
use crate::way_back::{KeptInstallations, OneWay, Usage};

/// BOUND: all copies together.
const MAX_COPY_BYTES: u64 = 2 << 30;

/// A new copy leaves this much free, beside the room for the installation.
const LEAST_FREE_BYTES: u64 = 256 << 20;

/// How many times its download a package may take while it is unpacked.
const UNPACKED_RATIO: u64 = 4;

/// The names of the files that belong on the shelf.
struct ShelfContents {
    all: BTreeSet<String>,
    /// Those of each copy, the newest first.
    copies: Vec<BTreeSet<String>>,
}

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
        self.prepare_file_record(&patch.plan.changes, &installed);
        let new: Vec<Pin> = patch.plan.changes.iter().filter_map(Change::new_pin).collect();
        let download_bytes = self.shelf.size_of(&self.names_of(new.iter().cloned()));
        let reserve = LEAST_FREE_BYTES + UNPACKED_RATIO * download_bytes;
        let missing: Vec<Pin> = replaced.iter().filter(|pin| !self.has_copy(pin)).cloned().collect();
        if !missing.is_empty() {
            // The old versions are about as large as the new ones.
            self.make_room(reserve + download_bytes, &[new, replaced.clone()].concat());
        }
        let has_room = || self.shelf.free_bytes() > reserve;
        let failures = match has_room().then(|| self.manager.keep_installed(&missing, &installed, &self.shelf, reserve))
        {
            Some(Ok(failures)) => failures,
            Some(Err(error)) => missing.iter().map(|pin| (pin.clone(), error.to_string())).collect(),
            None => Vec::new(),
        };
        self.tidy_shelf(&patch.plan.changes)?;
        for pin in replaced.iter().filter(|pin| !self.has_copy(pin)) {
            let cause = failures.iter().find(|(failed, _)| failed == pin).map(|(_, cause)| cause.as_str());
            patch.warnings.push(Warning::of_missing_copy(pin, cause.unwrap_or("there is no room for it")));
        }
        Ok(())
    }

    /// Keeps the present versions for a rollback of several packages. If one refuses its downgrade, the others may have to
    /// return. A missing copy stops no rollback.
    pub(super) fn keep_way_forward(&self, changes: &[Change]) -> Result<()> {
        let installed = self.manager.installed()?;
        let mut present = replaced_by(changes, &installed)?;
        present.retain(|pin| changes.len() > 1 && !self.has_copy(pin));
        if !present.is_empty() && self.shelf.free_bytes() > LEAST_FREE_BYTES {
            let _ = self.manager.keep_installed(&present, &installed, &self.shelf, LEAST_FREE_BYTES);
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

    pub(crate) fn has_copy(&self, pin: &Pin) -> bool {
        self.shelf.find(&self.manager.file_names(pin)).is_some()
    }

    /// Runs the download of the `missing` ones of these `pins`. The copies give way to it, and to their installation.
    pub(crate) fn download_with_room(
        &self,
        missing: &[Pin],
        pins: &[Pin],
        download: impl Fn() -> Result<()>,
    ) -> Result<()> {
        let is_full = |cause: &str| tells_of_full_disk(cause) || self.shelf.free_bytes() < LEAST_FREE_BYTES;
        // ORDER: what the failed download has left must not count as used.
        let needed_bytes = || self.shelf.scratch().and_then(|_| self.manager.download_bytes(missing));
        let has_made_room = || needed_bytes().is_ok_and(|bytes| self.make_room(bytes, pins));
        match download() {
            Err(Error::Failed(cause)) if is_full(&cause) && has_made_room() => download()?,
            outcome => outcome?,
        }
        self.make_room(UNPACKED_RATIO * self.shelf.size_of(&self.names_of(pins.iter().cloned())), pins);
        Ok(())
    }

    /// Removes the oldest copies of the machine's patches until `bytes` are free, and none if that can't be reached.
    /// Returns whether it has removed any.
    fn make_room(&self, bytes: u64, spared: &[Pin]) -> bool {
        if self.shelf.free_bytes() >= bytes {
            return false;
        }
        // The work itself can tell better than this why the disk has no room.
        let removed = match self.folders.of_patches().filter(|_| !self.folders.is_of_patches()) {
            Some(folders) => Self::open(folders).and_then(|patches| patches.remove_copies_until(bytes, spared)),
            None => self.remove_copies_until(bytes, spared),
        };
        removed.unwrap_or_default()
    }

    fn remove_copies_until(&self, bytes: u64, spared: &[Pin]) -> Result<bool> {
        // No installation may lose its files.
        let _lock = self.manager.lock(None)?;
        let prepared = self.folders.prepared_patch().unwrap_or_default().unwrap_or_default();
        let spared = self.names_of(spared.iter().cloned());
        let mut copies = self.contents_for(&prepared.plan.changes)?.copies;
        copies.retain(|names| names.is_disjoint(&spared));
        let copy_bytes: u64 = copies.iter().map(|names| self.shelf.size_of(names)).sum();
        if self.shelf.free_bytes().saturating_add(copy_bytes) < bytes {
            return Ok(false);
        }
        while let Some(oldest) = copies.pop().filter(|_| self.shelf.free_bytes() < bytes) {
            self.shelf.remove(&oldest);
        }
        Ok(true)
    }

    /// Leaves the files for the `planned` changes, and the copies up to their limit.
    pub(super) fn tidy_shelf(&self, planned: &[Change]) -> Result<()> {
        self.contents_for(planned).map(|contents| self.shelf.keep_only(&contents.all))
    }

    fn contents_for(&self, planned: &[Change]) -> Result<ShelfContents> {
        let history = History::load(&self.folders.records)?;
        let begun = history.unfinished().into_iter().flat_map(|entry| &entry.changes);
        let all = self.names_of(planned.iter().chain(begun).filter_map(Change::new_pin));
        let mut copies: Vec<Pin> = planned.iter().filter_map(Change::old_pin).collect();
        let kept = KeptInstallations::load_or_empty(&self.folders.records);
        copies.extend(kept.all.iter().rev().flat_map(|patch| &patch.changes).filter_map(Change::old_pin));
        if !self.manager.can_rebuild() {
            let installed = self.manager.installed()?;
            let one_way = OneWay::on(&installed)?;
            let new = kept.all.iter().rev().flat_map(|patch| &patch.changes).filter_map(Change::new_pin);
            copies.extend(new.filter(|pin| one_way.part_of(&pin.name).is_none()));
        }
        let (mut contents, mut copy_bytes) = (ShelfContents { all, copies: Vec::new() }, 0);
        for pin in copies {
            let names = &self.names_of([pin]) - &contents.all;
            let size = self.shelf.size_of(&names);
            if size > 0 && copy_bytes + size <= MAX_COPY_BYTES {
                copy_bytes += size;
                contents.all.extend(names.iter().cloned());
                contents.copies.push(names);
            }
        }
        Ok(contents)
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
