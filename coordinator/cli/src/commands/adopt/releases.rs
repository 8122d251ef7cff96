//! The releases that describe what the nodes run.

use std::collections::{BTreeMap, HashMap};

use rollcall_ident::{PackageName, ReleaseIdent};
use rollcall_planning::upgrade::{Base, Subject};
use rollcall_planning::{PackRelease, bare_release, package_version};
use rollcall_proto::v1;
use rollcall_release::recipes::{PackDraft, Recipe};
use rollcall_upgrades::adopt::pins_across_platforms;
use rollcall_upgrades::{Pin, Pins, SettingChange};

use super::catch_up::CatchUps;
use super::search::{Found, adoptees};
use crate::display::view::GroupView;
use crate::flows::guided::stored_releases;
use crate::input::args::{ReadArgs, WriteArgs};
use crate::input::failure::Failure;
use crate::remote::app::App;
use crate::remote::store::{Draft, upload};

/// The release whose settings an adoption keeps: the one that an upgrade builds on, or else the newest that was adopted.
pub(super) async fn earlier_release(group: Option<&GroupView>, app: &App) -> Result<Option<PackRelease>, Failure> {
    let Some(group) = group else { return Ok(None) };
    // A new member must not get the hooks of a swap that was stopped.
    if let (Some(_), Ok(name)) = (&group.target, group.name.parse())
        && let Ok(base) = Base::read(Subject::read(&name, app).await?, false, app).await
    {
        return Ok(Some(base.release));
    }
    let assignment = group.proposed_assignment.as_ref().or(group.assignment.as_ref());
    let adopted = assignment.into_iter().flat_map(|assignment| assignment.adopted.values());
    let newest = adopted.filter_map(|adopted| bare_release(&adopted.release)).max_by(ReleaseIdent::cmp_by_version);
    let Some(release) = group.target.as_deref().and_then(bare_release).or(newest) else { return Ok(None) };
    stored_releases(group.package.as_deref(), &ReadArgs::default(), app).await?.pack_release(&release, app).await
}

/// A release for each combination of installed versions.
pub(super) struct Releases<'a> {
    /// Each with the ident that it has or would get. A unit that no package ships has no pins.
    drafts: BTreeMap<Option<Pins>, (Draft, ReleaseIdent)>,
    /// The group's target, if it can describe a node. That node then needs no restart, although the pack may be newer.
    target: Option<&'a PackRelease>,
    /// Before the group's first rollout: the pins that describe all nodes, if there are such.
    common_pins: Option<Pins>,
}

impl<'a> Releases<'a> {
    /// Makes the releases, and uploads none.
    pub async fn make(
        found: &[Found],
        (recipe, package): (&Recipe, &PackageName),
        target: Option<&'a PackRelease>,
        write: &WriteArgs,
        app: &App,
    ) -> Result<Self, Failure> {
        let common_pins = pins_across_platforms(&adoptees(found)).filter(|_| target.is_none());
        let target = target.filter(|target| target.recipe.changes_in(recipe).is_empty());
        let mut releases = Self { drafts: BTreeMap::new(), target, common_pins };
        for found in found {
            if let Some(finding) = found.finding.as_ref().filter(|_| releases.of(found).is_none()) {
                let pins = releases.common_pins.clone().or_else(|| finding.pins.clone());
                let draft = Draft::open(match &pins {
                    Some(pins) => PackDraft::new(recipe, package, pins)?,
                    None => PackDraft::without_packages(recipe, package)?,
                })?;
                let ident = upload(app, &draft.release, true, write).await?.ident;
                releases.drafts.insert(pins, (draft, ident));
            }
        }
        Ok(releases)
    }

    /// The release that describes a node.
    pub fn of(&self, found: &Found) -> Option<&ReleaseIdent> {
        let pins = &found.finding.as_ref()?.pins;
        let on_node = |pin: &Pin| Pin::new(&pin.package, pin.version_on(&found.node.inventory.platform));
        let describes = |target: &&PackRelease| match pins {
            Some(pins) => target.recipe.settings.pins(&pins.own.package).all().map(on_node).eq(pins.all().cloned()),
            None => target.ident.is_unpackaged(),
        };
        let draft = || Some(&self.drafts.get(&self.common_pins.clone().or_else(|| pins.clone()))?.1);
        self.target.filter(describes).map(|target| &target.ident).or_else(draft)
    }

    /// What they change of the earlier settings. Distributions name a package differently, so the closest one counts.
    pub fn changes_of(&self, earlier: &PackRelease) -> Vec<SettingChange> {
        let changes = self.drafts.values().map(|(draft, _)| earlier.recipe.changes_in(&draft.written.recipe));
        changes.min_by_key(Vec::len).unwrap_or_default()
    }

    /// Uploads those that are adopted. An upload may give a release another timestamp.
    pub async fn upload(
        &mut self,
        adopted: &[v1::Adoption],
        catch_ups: &mut CatchUps,
        write: &WriteArgs,
        app: &App,
    ) -> Result<(), Failure> {
        for (draft, ident) in self.drafts.values_mut() {
            if adopted.iter().any(|adoption| adoption.release == ident.to_string()) {
                let uploaded = upload(app, &draft.release, false, write).await?.ident;
                catch_ups.rename(&std::mem::replace(ident, uploaded), ident);
            }
        }
        Ok(())
    }

    /// The package versions of the new releases and of the group's target, by ident. The peers don't know that of a
    /// target whose rollout version 0.3 has started.
    pub fn versions(&self, found: &[Found], target: Option<&PackRelease>) -> HashMap<String, v1::PackageVersion> {
        let packages: Vec<_> = found
            .iter()
            .filter_map(|found| found.node.package(&found.finding.as_ref()?.pins.as_ref()?.own.package))
            .collect();
        let drafts =
            self.drafts.iter().filter_map(|(pins, (_, ident))| Some((ident, pins.as_ref()?.own.version.clone())));
        let target = target.map(|target| (&target.ident, target.recipe.settings.pins("").own.version));
        let pinned = drafts.chain(target).filter(|(_, version)| !version.is_empty());
        pinned.filter_map(|(ident, version)| Some((ident.to_string(), package_version(&packages, &version)?))).collect()
    }
}
