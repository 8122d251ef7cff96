//! Finds the release that an upgrade builds on.

use rollcall_ident::ReleaseIdent;
use rollcall_proto::v1::{self, Health, UpgradeVerdict};
use rollcall_upgrades::upgrade::{Record, Status, UnfinishedTarget};

use super::{Subject, history};
use crate::{Cluster, PackRelease, bare_release};

/// A group, and the release whose hooks and settings its upgrade keeps.
#[derive(Debug)]
pub struct Base {
    /// The group.
    pub subject: Subject,
    /// The release.
    pub release: PackRelease,
    /// The rollout of the group's target, if the upgrade does not build on that target.
    pub abandoned_rollout: Option<String>,
    /// A rollout has left some members with other hooks or settings than those of the release.
    pub(super) changes_a_member: bool,
}

impl Base {
    /// Chooses the release, and unpacks it.
    pub async fn read<C: Cluster>(subject: Subject, is_version_named: bool, cluster: &C) -> Result<Self, C::Error> {
        let target = subject.release()?;
        let release = cluster.release(&target).await??;
        let mut base = Self { subject, release, abandoned_rollout: None, changes_a_member: false };
        let subject = &base.subject;
        let Some(earlier) = subject.stored.newest_of(subject.running().filter(|release| *release != target)) else {
            return Ok(base);
        };
        let Some(rollout) = unfinished_rollout(subject, &target, cluster).await? else { return Ok(base) };
        let Some(earlier) = subject.stored.pack_release(&earlier, cluster).await? else {
            return Ok(Self { changes_a_member: true, ..base });
        };
        let recipe = &base.release.recipe;
        let mut updated =
            subject.group.members.iter().filter(|member| bare_release(&member.release).as_ref() == Some(&target));
        let unfinished = UnfinishedTarget {
            is_active: matches!(rollout.status, Status::Active(_)),
            is_running: subject.running().any(|release| release == target),
            is_failing: updated.all(|member| member.health() == Health::Critical),
            has_other_hooks: recipe.has_other_hooks_than(&earlier.recipe),
            has_other_settings: recipe.has_other_settings_than(&earlier.recipe),
            has_other_versions: recipe.settings.manifest_pins() != earlier.recipe.settings.manifest_pins(),
        };
        base.changes_a_member = unfinished.changes_a_member(is_version_named);
        if unfinished.is_abandoned(is_version_named) {
            base.release = earlier;
            base.abandoned_rollout = Some(rollout.id);
        }
        Ok(base)
    }

    /// The whole plan, if no package ships the group's unit. It has no pins.
    pub fn plan_without_packages(&self) -> Option<v1::UpgradePlan> {
        self.release.ident.is_unpackaged().then(|| v1::UpgradePlan {
            revision: self.subject.revision,
            group: self.subject.name.to_string(),
            verdict: UpgradeVerdict::UpToDate.into(),
            target: self.release.ident.to_string(),
            summary: "no package ships its unit, so the group only guards it".to_owned(),
            ..v1::UpgradePlan::default()
        })
    }
}

/// The latest rollout that has made `target` the group's, unless it has succeeded.
async fn unfinished_rollout<C: Cluster>(
    subject: &Subject,
    target: &ReleaseIdent,
    cluster: &C,
) -> Result<Option<Record>, C::Error> {
    let rollouts = cluster.rollouts(&subject.name).await?;
    let mut records = rollouts.iter().filter_map(|rollout| history::record(rollout, 0));
    let latest = records.find(|record| record.is_update && record.target == *target);
    Ok(latest.filter(|record| record.status != Status::Succeeded))
}
