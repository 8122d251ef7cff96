//! Reads the rollouts of groups, and the versions that their releases pin.

use std::collections::BTreeSet;

use rollcall_ident::{GroupName, Millis};
use rollcall_upgrades::upgrade::{History, Record, Status};

use crate::app::App;
use crate::args::{ListArgs, ReadArgs};
use crate::commands::pack::{Stored, bare_release};
use crate::commands::{cluster, rollout};
use crate::failure::Failure;
use crate::view::{RolloutView, StepView};

/// The phases in which a step has begun to install its target.
const PHASES_WITH_TARGET: [&str; 4] = ["installing", "rebooting", "starting", "verifying"];

/// Returns the history of groups that share a package, and the cluster's time. `package` is their usual system package.
pub(super) async fn fetch(
    groups: &[GroupName],
    stored: &Stored,
    package: &str,
    app: &App,
) -> Result<(History, u64), Failure> {
    let now_ms = cluster::fetch_status(&ReadArgs::default(), app).await?.now.map_or(0, |now| now.cluster_time_ms);
    let mut history = History::default();
    for group in groups {
        let rollouts = rollout::fetch_all(Some(group), &ListArgs::default(), app).await?.items;
        history.records.extend(rollouts.iter().filter_map(|rollout| record(rollout, now_ms)));
        let since_start = |it: &RolloutView| Some(Millis(now_ms.saturating_sub(it.started_at_cluster_ms?)));
        history.since_start.extend(rollouts.iter().filter_map(|it| Some((it.rollout_id.clone(), since_start(it)?))));
    }
    let updates = history.records.iter().filter(|record| record.is_update);
    let releases: BTreeSet<_> =
        updates.flat_map(|record| record.origins.iter().chain([&record.target])).cloned().collect();
    for release in releases {
        if let Some(found) = stored.pack_release(&release, app).await? {
            history.pins.insert(release, found.recipe.settings.pins(package));
        }
    }
    Ok((history, now_ms))
}

fn record(rollout: &RolloutView, now_ms: u64) -> Option<Record> {
    let target = bare_release(&rollout.target)?;
    // A step on its way back goes to its origin.
    let releases = rollout.steps.iter().flat_map(|step| step.from.iter().chain([&step.to]));
    let origins: BTreeSet<_> =
        releases.filter_map(|text| bare_release(text)).filter(|other| *other != target).collect();
    let has_failed = |step: &StepView| {
        step.failure.as_ref().is_some_and(|failure| PHASES_WITH_TARGET.contains(&failure.phase.as_str()))
    };
    let to_target = || rollout.steps.iter().filter(|step| bare_release(&step.to).as_ref() == Some(&target));
    let name = |step: &StepView| step.node_name.clone();
    let reached_by = to_target().filter(|step| step.phase == "succeeded").map(name);
    let reached_by = reached_by.chain(rollout.unchanged_nodes.iter().cloned()).collect();
    // A failure in a restart, or before the installation, says nothing about the versions.
    let installs = !matches!(rollout.kind.as_str(), "restart" | "reboot" | "reload" | "finalize");
    let failed_on =
        to_target().filter(|step| installs && step.phase != "succeeded" && has_failed(step)).map(name).collect();
    let is_unhealthy = rollout.pause_causes.iter().any(|cause| cause.contains("unhealthy"));
    let shown = rollout.shown_status().replace('_', " ");
    Some(Record {
        id: rollout.rollout_id.clone(),
        group: rollout.group.clone(),
        target,
        origins: origins.into_iter().collect(),
        status: match rollout.status.as_str() {
            "succeeded" => Status::Succeeded,
            "stopped" => Status::Stopped,
            _ if rollout.is_ended() => Status::Ended(shown),
            _ => Status::Active(shown),
        },
        is_update: matches!(rollout.kind.as_str(), "update" | "rollback"),
        has_failed: rollout.is_going_back() || is_unhealthy || rollout.steps.iter().any(has_failed),
        age: Millis(rollout.ended_at_cluster_ms.map_or(0, |ended_ms| now_ms.saturating_sub(ended_ms))),
        reached_by,
        failed_on,
    })
}
