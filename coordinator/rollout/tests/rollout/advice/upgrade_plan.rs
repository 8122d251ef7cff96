//! Asks the planner's own rules whether a peer would accept `rollcall upgrade GROUP`.

use rollcall_ident::{GroupName, Millis, ReleaseIdent};
use rollcall_rollout::{LeftReason, Rollout, RolloutKind, RolloutStatus, State};
use rollcall_upgrades::upgrade::{ChosenVersions, Group, History, Move, Record, Retry, Status};
use rollcall_upgrades::{Manager, NodeTexts, Pin, Pins};

use crate::support::release;

const PACKAGE: &str = "shop";

/// The target of the upgrade: the version that the last scans have found, or else that of the latest rollout.
pub fn plan_upgrade(state: &State, name: &GroupName) -> Result<ReleaseIdent, String> {
    let own = &state.groups()[name];
    let remainders = state
        .members(own)
        .flat_map(|(node, _)| state.schedules().values().flat_map(|schedule| schedule.remainders_of(node.id)));
    let mut adopted = remainders.filter(|remainder| matches!(remainder.reason, LeftReason::Adopted { .. }));
    let scanned = adopted.find_map(|remainder| Some(release(&remainder.updates.first()?.version)));
    let rollouts = state.rollouts_of(name);
    let target = scanned.unwrap_or_else(|| rollouts.last().unwrap().target.bare());

    let records = rollouts.into_iter().rev().filter(|rollout| !rollout.has_changed_nothing()).map(record_of);
    let history = History { records: records.collect(), ..History::default() };
    let group =
        Group { name: name.to_string(), target: own.target.as_ref().map(ReleaseIdent::bare), ..Group::default() };
    let version = target.version().to_owned();
    let retry = Retry { group: name.to_string(), version, quarantined: Vec::new(), is_suspect: false };
    history.check(&group, &choice_of(&group, &target), &target, retry).map_err(|refusal| refusal.to_string())?;
    Ok(target)
}

/// The scenarios' releases have one package, whose version is in their idents.
fn choice_of(group: &Group, target: &ReleaseIdent) -> ChosenVersions {
    let version = target.version().to_owned();
    let moved = Move { package: PACKAGE.to_owned(), platform: String::new(), version: version.clone() };
    ChosenVersions {
        pins: Pins { own: Pin { package: PACKAGE.to_owned(), version, platforms: [].into() }, extra: Vec::new() },
        moves: [moved].into(),
        keeps_release: group.target.as_ref() == Some(target),
        is_up_to_date: false,
        outdated: NodeTexts::default(),
        out_and_behind: Vec::new(),
        may_be_installed: false,
        doubts: NodeTexts::default(),
        phased: NodeTexts::default(),
        passed_over: NodeTexts::default(),
        manager: Manager::default(),
    }
}

/// It has what `History::check` reads of the group's own rollouts.
fn record_of(rollout: &Rollout) -> Record {
    let target = rollout.target.bare();
    let releases = rollout.steps.values().flat_map(|step| step.from.iter().chain([rollout.target_of(step)]));
    Record {
        id: rollout.id.to_string(),
        group: rollout.group.to_string(),
        origins: releases.map(ReleaseIdent::bare).filter(|other| *other != target).collect(),
        target,
        status: match rollout.status {
            RolloutStatus::Succeeded => Status::Succeeded,
            RolloutStatus::Stopped => Status::Stopped,
            status if rollout.is_active() => Status::Active(status.to_string()),
            status => Status::Ended(status.to_string()),
        },
        is_update: matches!(rollout.kind, RolloutKind::Update | RolloutKind::Rollback),
        has_failed: rollout.going_back.is_some(),
        age: Millis(0),
        reached_by: Vec::new(),
        failed_on: Vec::new(),
        left_count: 0,
    }
}
