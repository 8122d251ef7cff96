//! Asks the chooser for the way back of a group's installation.

use std::collections::BTreeSet;

use rollcall_ident::StableSort as _;

use super::{Asker, Choice, KeptInstallation, KeptInstallations, OneWay, unfinished_in};
use crate::error::{Error, Result};
use crate::patch::{Adopted, Omission};
use crate::plan::{Change, Claim, Pin, Request};
use crate::planning::{Planner, Solved};

impl Planner<'_> {
    /// The changes that take `kept` back. `pins` are those of the release that the group returns to, if they are known.
    ///
    /// # Errors
    /// One of the group's own packages can't go back.
    pub fn way_back(&self, kept: &KeptInstallation, pins: &[Pin], claims: &[Claim]) -> Result<Vec<Change>> {
        let pinned = kept.pinned.iter().chain(pins.iter().map(|pin| &pin.name));
        let own: BTreeSet<&str> = pinned.map(|name| self.installed.source_of(name)).collect();
        let is_own = |name: &str| own.contains(self.installed.source_of(name));
        let mut adopted = Vec::new();
        for change in &kept.changes {
            let claim = self.claim_broken_by(claims, &change.reversed())?;
            adopted.extend(claim.map(|it| Adopted { group: it.group.clone(), names: it.package.names.clone() }));
        }
        let choice = Choice {
            kept,
            installed: self.installed,
            one_way: OneWay::on(self.installed)?,
            adopted: &adopted,
            asker: Asker::Group { own_sources: &own },
            obtainable: &(self.obtainable)(&kept.changes)?,
            unfinished: unfinished_in(self.history, kept, self.installed),
            solve: &|request| self.manager.solve(request, self.installed, self.shelf),
        };
        let mut selection = choice.select(&choice.all())?;
        let is_settled = |reason: &Omission| matches!(reason, Omission::AlreadyBack | Omission::ChangedSince(_));
        if let Some(stays) = selection.left_out.iter().find(|it| is_own(&it.name) && !is_settled(&it.reason)) {
            return Err(Error::Failed(format!("{} can't go back, because it is {}", stays.name, stays.reason)));
        }
        selection.changes.stable_sort_by_key(|it| (!pins.iter().any(|pin| pin.name == it.name), !is_own(&it.name)));
        Ok(selection.changes)
    }

    /// Plans the rollback of what the same rollout has installed.
    pub fn plan_rollback(&self, kept: &KeptInstallation, pins: &[Pin], claims: &[Claim]) -> Result<Solved> {
        let mut changes = self.way_back(kept, pins, claims)?;
        let mut undone = vec![self.kept.name_of(kept)];
        let mut with_others = kept.clone();
        for (other, partly_undone) in self.other_kept.iter().filter_map(|it| Some((it, it.partly_undone()?))) {
            let left = self.held_up_in(partly_undone, &with_others, claims);
            if !changes.is_empty() && !left.is_empty() {
                with_others.changes.extend(left);
                undone.push(other.name_of(partly_undone));
            }
        }
        if undone.len() > 1 {
            changes = self.way_back(&with_others, pins, claims)?;
        }
        Ok(Solved { request: Request::default().with(&changes), changes, undone })
    }

    /// The changes that another group's rollback could not take back, perhaps because this group needed them.
    fn held_up_in(&self, other: &KeptInstallation, own: &KeptInstallation, claims: &[Claim]) -> Vec<Change> {
        let is_left = |change: &&Change| {
            self.installed.is_done(change)
                && !own.changes.iter().any(|known| known.name == change.name)
                && !claims.iter().any(|claim| claim.package.names.contains(&change.name))
        };
        let left: Vec<Change> = other.changes.iter().filter(is_left).cloned().collect();
        let request = Request::default().with(&Vec::from_iter(left.iter().map(Change::reversed)));
        // A change that could go back without this rollback has stayed for another reason.
        let is_held_up = !left.is_empty() && self.manager.solve(&request, self.installed, self.shelf).is_err();
        if is_held_up { left } else { Vec::new() }
    }

    /// The installation, of any group on the machine, that has replaced one of these versions.
    pub fn installation_replacing(&self, pins: &[Pin]) -> Option<(&KeptInstallations, &KeptInstallation)> {
        let mut records = std::iter::once(self.kept).chain(self.other_kept);
        records.find_map(|record| Some((record, record.replacing(pins)?)))
    }

    /// The first of these changes that would take a package back which never goes back, in words.
    pub fn forbidden_downgrade(&self, changes: &[Change]) -> Result<Option<String>> {
        let one_way = OneWay::on(self.installed)?;
        let is_downgrade = |change: &&Change| {
            change.from.as_ref().zip(change.to.as_ref()).is_some_and(|(from, to)| self.manager.is_lower(to, from))
        };
        Ok(changes.iter().filter(is_downgrade).find_map(|Change { name, .. }| {
            Some(format!("{name} never goes back, because it is part of {}", one_way.part_of(name)?))
        }))
    }
}
