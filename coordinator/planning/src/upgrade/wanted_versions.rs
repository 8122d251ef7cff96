//! Finds the versions that a [`VersionOrigin`] stands for.

use std::collections::BTreeSet;

use rollcall_ident::{GroupName, Millis};
use rollcall_proto::v1::{self, Health};
use rollcall_release::recipes::{Recipe, VERSION, Values};
use rollcall_upgrades::upgrade::{Proven, Source, VersionOptions, VersionOrigin, WantedVersions};
use rollcall_upgrades::{Manager, Pins, Refusal, is_named};

use super::history::{self, age_of};
use super::subject::{Subject, is_present};
use crate::{Cluster, bare_release};

/// `package` is the group's own system package, and `present` has the versions of its release.
pub(super) async fn resolve<C: Cluster>(
    intent: &VersionOptions,
    subject: &Subject,
    changes_settings: bool,
    (package, present, manager): (&str, &Pins, Manager),
    cluster: &C,
) -> Result<WantedVersions, C::Error> {
    let Subject { policy, stored, .. } = subject;
    match intent.origin(policy.upgrade_from().parse().ok(), Millis(policy.upgrade_min_age_ms()), changes_settings) {
        VersionOrigin::Newest => Ok(WantedVersions::Newest),
        VersionOrigin::Kept => Ok(WantedVersions::Kept),
        VersionOrigin::ProvenIn(group, min_age) => {
            let waiver = intent.waives_age_after.map(|patience| (present, patience));
            match proven_in(&group, (min_age, waiver), package, manager, cluster).await? {
                Err(refusal) if intent.from.is_none() => Err(Refusal::NothingToTake(refusal.to_string()).into()),
                proven => Ok(WantedVersions::Proven(Box::new(proven?))),
            }
        }
        VersionOrigin::Named(version) => {
            let without_epoch = version.rsplit(':').next().unwrap_or(&version);
            let release = stored.idents().rfind(|release| is_named(release.version(), without_epoch));
            let Some(release) = release else { return Ok(WantedVersions::Named { version, earlier: None }) };
            let earlier = stored.pack_release(release, cluster).await?.map(|found| found.recipe.settings.pins(package));
            Ok(WantedVersions::Named { version, earlier: earlier.filter(|pins| !pins.own.version.is_empty()) })
        }
    }
}

async fn proven_in<C: Cluster>(
    name: &GroupName,
    (min_age, waiver): (Millis, Option<(&Pins, Millis)>),
    package: &str,
    manager: Manager,
    cluster: &C,
) -> Result<Result<Proven, Refusal>, C::Error> {
    let other = Subject::read(name, cluster).await?;
    let (mut history, now_ms) = history::fetch(std::slice::from_ref(name), &other.stored, package, cluster).await?;
    if let Ok(release) = other.release() {
        // Unlike the history, this names a missing right.
        let current = cluster.release(&release).await??;
        history.pins.insert(release, current.recipe.settings.pins(package));
    }
    let source = source_of(&other, now_ms);
    let proven = match waiver {
        Some(waiver) => history.proven_at_night(&source, min_age, waiver, manager),
        None => history.proven_in(&source, min_age, manager),
    };
    if let Ok(Proven { younger: Some((pins, age)), .. }) = &proven {
        let version = pins.own.versions_text();
        let age = Millis::from_secs(age.0 / 1000);
        cluster.note(&format!("{name} has run its latest packages, with {package} {version}, for only {age}"));
    }
    Ok(proven)
}

fn source_of(Subject { name, group, stored, .. }: &Subject, now_ms: u64) -> Source {
    let adoptions = group.assignment.iter().flat_map(|assignment| &assignment.adopted);
    let mut releases: BTreeSet<_> = adoptions.filter_map(|adoption| bare_release(&adoption.release)).collect();
    let adopted = releases.pop_first().filter(|_| releases.is_empty()).and_then(|release| {
        let age = age_of(stored.record(&release)?.uploaded_at, now_ms)?;
        Some((release, age))
    });
    let is_healthy =
        |member: &v1::Member| is_present(member) && matches!(member.health(), Health::Healthy | Health::Warning);
    let has_none = || (!group.members.iter().any(is_healthy)).then(|| "none of its members is healthy".to_owned());
    Source {
        group: name.to_string(),
        members: group.members.iter().map(|member| member.node_name.clone()).collect(),
        adopted,
        trouble: Some(group.trouble.clone()).filter(|trouble| !trouble.is_empty()).or_else(has_none),
        since_outage: age_of(group.outage_ended_at, now_ms),
    }
}

/// The other group's versions that are settings, such as that of PostgreSQL beside Patroni, where they are higher.
pub(super) async fn version_settings<C: Cluster>(
    wanted_versions: &WantedVersions,
    own: &Recipe,
    manager: Manager,
    cluster: &C,
) -> Result<Values, C::Error> {
    let mut keys: Vec<_> = own.pack().adoption_rules().pins.into_iter().map(|rule| rule.version_setting).collect();
    keys.retain(|key| key != VERSION && !own.settings.get(key).is_empty());
    let (WantedVersions::Proven(proven), false) = (wanted_versions, keys.is_empty()) else { return Ok(Values::new()) };
    let theirs = cluster.release(&proven.release).await??.recipe.settings;
    let higher = keys.into_iter().filter(|key| manager.compare(theirs.get(key), own.settings.get(key)).is_gt());
    Ok(higher.map(|key| (key.clone(), theirs.get(&key).to_owned())).collect())
}
