//! Turns `--to` and `--from` into the versions that they ask for.

use std::collections::BTreeSet;

use rollcall_ident::{GroupName, Millis};
use rollcall_release::recipes::{Recipe, VERSION, Values};
use rollcall_upgrades::upgrade::{Proven, Source, Wish};
use rollcall_upgrades::{Manager, is_named};

use super::{UpgradeArgs, history};
use crate::app::App;
use crate::args::ReadArgs;
use crate::commands::group;
use crate::commands::pack::{PackRelease, Stored, bare_release};
use crate::failure::Failure;
use crate::output::millis;
use crate::view::{GroupView, MemberView};

/// The group whose versions an upgrade takes.
pub(super) struct Origin {
    name: GroupName,
    min_age: Millis,
    /// The policy names it, and no `--from`.
    is_remembered: bool,
}

impl Origin {
    /// A named version and a change of settings don't wait for the followed group.
    pub fn of(args: &UpgradeArgs, group: &GroupView, changes_settings: bool) -> Option<Self> {
        let followed = group.policy.upgrade_from.as_ref().and_then(|name| name.parse::<GroupName>().ok());
        let followed = followed.filter(|_| args.to.is_none() && !changes_settings);
        let min_age = args.min_age.or(group.policy.upgrade_min_age_ms.map(Millis)).unwrap_or_default();
        Some(Self { name: args.from.clone().or(followed)?, min_age, is_remembered: args.from.is_none() })
    }
}

/// `package` is the group's own system package.
pub(super) async fn resolve(
    args: &UpgradeArgs,
    origin: Option<&Origin>,
    stored: &Stored,
    package: &str,
    manager: Manager,
    app: &App,
) -> Result<Wish, Failure> {
    if let Some(origin) = origin {
        return proven_in(origin, package, manager, app).await.map(Box::new).map(Wish::Proven);
    }
    let Some(version) = args.to.as_deref().map(str::trim) else { return Ok(Wish::Newest) };
    let without_epoch = version.rsplit(':').next().unwrap_or(version);
    let mut earlier = None;
    if let Some(release) = stored.idents().rev().find(|release| is_named(release.version(), without_epoch)) {
        earlier = stored.pack_release(release, app).await?.map(|found| found.recipe.settings.pins(package));
    }
    Ok(Wish::Named { version: version.to_owned(), earlier: earlier.filter(|pins| !pins.own.version.is_empty()) })
}

async fn proven_in(origin: &Origin, package: &str, manager: Manager, app: &App) -> Result<Proven, Failure> {
    let name = &origin.name;
    let group = group::fetch(name.as_str(), &ReadArgs::default(), app).await?.item;
    let stored = Stored::list(group.package.as_deref(), &ReadArgs::default(), app).await?;
    let (mut history, now_ms) = history::fetch(std::slice::from_ref(name), &stored, package, app).await?;
    if let Some(release) = stored.release_of(&group) {
        // Unlike the history, this names a missing right.
        let current = PackRelease::download(&release, app).await?;
        history.pins.insert(release, current.recipe.settings.pins(package));
    }
    let adoptions = group.assignment.iter().flat_map(|assignment| assignment.adopted.values());
    let mut releases: BTreeSet<_> = adoptions.filter_map(|adoption| bare_release(&adoption.release)).collect();
    let adopted = releases.pop_first().filter(|_| releases.is_empty()).and_then(|release| {
        let uploaded_ms = stored.record(&release)?.uploaded_at.as_ref()?.cluster_time_ms;
        Some((release, Millis(now_ms.saturating_sub(uploaded_ms))))
    });
    let is_healthy =
        |member: &MemberView| member.presence == "present" && matches!(&*member.health, "healthy" | "warning");
    let has_none = || (!group.members.iter().any(is_healthy)).then(|| "none of its members is healthy".to_owned());
    let source = Source {
        group: name.to_string(),
        members: group.members.iter().map(|member| member.node_name.clone()).collect(),
        adopted,
        trouble: group.trouble.clone().or_else(has_none),
        since_outage: group.outage_ended_at_cluster_ms.map(|ended_ms| Millis(now_ms.saturating_sub(ended_ms))),
    };
    let proven = history.proven_in(&source, origin.min_age, manager).map_err(|refusal| {
        if origin.is_remembered { Failure::Postponed(refusal.to_string()) } else { refusal.into() }
    })?;
    if let Some((pins, age)) = &proven.younger {
        let version = pins.own.versions_text();
        app.output
            .note(&format!("{name} has run its latest packages, with {package} {version}, for only {}", millis(age.0)));
    }
    Ok(proven)
}

/// The other group's versions that are settings, such as that of PostgreSQL beside Patroni, where they are higher.
pub(super) async fn version_settings(
    wish: &Wish,
    own: &Recipe,
    manager: Manager,
    app: &App,
) -> Result<Values, Failure> {
    let keys = own.pack().adoption_rules().pins.into_iter().map(|rule| rule.version_setting);
    let keys: Vec<_> = keys.filter(|key| key != VERSION && !own.settings.get(key).is_empty()).collect();
    let (Wish::Proven(proven), false) = (wish, keys.is_empty()) else { return Ok(Values::new()) };
    let theirs = PackRelease::download(&proven.release, app).await?.recipe.settings;
    let higher = keys.into_iter().filter(|key| manager.compare(theirs.get(key), own.settings.get(key)).is_gt());
    Ok(higher.map(|key| (key.clone(), theirs.get(&key).to_owned())).collect())
}
