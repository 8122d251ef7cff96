//! Reads the rollouts of groups, and the versions that their releases pin.

use std::collections::BTreeSet;

use rollcall_ident::{GroupName, Millis, ReleaseIdent};
use rollcall_proto::v1::{self, Phase, RolloutStatus};
use rollcall_upgrades::upgrade::{History, Record, Status};

use crate::{Cluster, Stored, bare_release};

/// The phases in which a step has begun to install its target.
const PHASES_WITH_TARGET: [Phase; 4] = [Phase::Installing, Phase::Rebooting, Phase::Starting, Phase::Verifying];

/// The API's code for a pause because an updated member is not healthy any more.
const MEMBER_UNHEALTHY: &str = "member_unhealthy";

/// Returns the history of groups that share a package, and the cluster's time. `package` is their usual system package.
pub(super) async fn fetch<C: Cluster>(
    groups: &[GroupName],
    stored: &Stored,
    package: &str,
    cluster: &C,
) -> Result<(History, u64), C::Error> {
    let now_ms = cluster.time_ms().await?;
    let mut history = History::default();
    for group in groups {
        for rollout in cluster.rollouts(group).await? {
            history.records.extend(record(&rollout, now_ms));
            history.since_start.extend(age_of(rollout.started_at, now_ms).map(|age| (rollout.rollout_id, age)));
        }
    }
    for release in releases_in(&history) {
        if let Some(found) = stored.pack_release(&release, cluster).await? {
            history.pins.insert(release, found.recipe.settings.pins(package));
        }
    }
    Ok((history, now_ms))
}

pub(super) fn age_of(moment: Option<v1::Moment>, now_ms: u64) -> Option<Millis> {
    Some(Millis(now_ms.saturating_sub(moment?.cluster_time_ms)))
}

fn releases_in(history: &History) -> BTreeSet<ReleaseIdent> {
    let updates = history.records.iter().filter(|record| record.is_update);
    updates.flat_map(|record| record.origins.iter().chain([&record.target])).cloned().collect()
}

pub(super) fn record(rollout: &v1::Rollout, now_ms: u64) -> Option<Record> {
    let target = bare_release(&rollout.target).filter(|_| !rollout.changed_nothing)?;
    // A step on its way back goes to its origin.
    let releases = rollout.steps.iter().flat_map(|step| [&step.from, &step.to]);
    let origins: BTreeSet<_> =
        releases.filter_map(|text| bare_release(text)).filter(|other| *other != target).collect();
    let has_failed =
        |step: &v1::Step| step.failure.as_ref().is_some_and(|failure| PHASES_WITH_TARGET.contains(&failure.phase()));
    let to_target = || rollout.steps.iter().filter(|step| bare_release(&step.to).as_ref() == Some(&target));
    let name = |step: &v1::Step| step.node_name.clone();
    let reached_by = to_target().filter(|step| step.phase() == Phase::Succeeded).map(name);
    let reached_by = reached_by.chain(rollout.unchanged_nodes.iter().cloned()).collect();
    // A failure in a restart, or before the installation, says nothing about the versions.
    let installs = !matches!(rollout.kind.as_str(), "restart" | "reboot" | "reload" | "finalize");
    let failed_on =
        to_target().filter(|step| installs && step.phase() != Phase::Succeeded && has_failed(step)).map(name).collect();
    let is_unhealthy = rollout.pause_causes.iter().any(|cause| cause == MEMBER_UNHEALTHY);
    let is_going_back = rollout.going_back_since.is_some()
        || matches!(rollout.status(), RolloutStatus::RollingBack | RolloutStatus::RolledBack);
    Some(Record {
        id: rollout.rollout_id.clone(),
        group: rollout.group.clone(),
        target,
        origins: origins.into_iter().collect(),
        status: status_of(rollout),
        is_update: matches!(rollout.kind.as_str(), "update" | "rollback"),
        has_failed: is_going_back || is_unhealthy || rollout.steps.iter().any(has_failed),
        age: age_of(rollout.ended_at, now_ms).unwrap_or_default(),
        reached_by,
        failed_on,
        left_count: rollout.left_count as usize,
    })
}

fn status_of(rollout: &v1::Rollout) -> Status {
    let words =
        rollout.status().as_str_name().trim_start_matches("ROLLOUT_STATUS_").to_ascii_lowercase().replace('_', " ");
    match rollout.status() {
        RolloutStatus::Succeeded => Status::Succeeded,
        RolloutStatus::Stopped => Status::Stopped,
        RolloutStatus::RolledBack | RolloutStatus::Superseded | RolloutStatus::Denied => Status::Ended(words),
        _ if rollout.waiting_on.as_ref().is_some_and(|waiting| waiting.blocked) => Status::Active("blocked".to_owned()),
        _ => Status::Active(words),
    }
}
