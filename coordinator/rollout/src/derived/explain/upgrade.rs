//! Advice on the upgrades of adopted groups. A peer plans `rollcall upgrade` before `apply` sees it, and refuses more.

use rollcall_ident::ReleaseIdent;

use super::member::away_advice;
use super::undo_advice;
use crate::derived::advice::{Advice, AdviceList};
use crate::derived::schedule::is_database_group;
use crate::model::policy::{FailureAction, OfflinePolicy};
use crate::model::state::{Group, Rollout, RolloutKind, RolloutStatus, State};
use crate::rules::releases::hops::package_version_of;
use crate::rules::schedule::way_back::{NoWayBack, obstacle_to_going_back};
use crate::rules::work::repairs::is_for_damage;

/// `rollcall upgrade`, whose advice `plain` completes, or else what is in its way. `offered` are versions that members lack.
pub(crate) fn upgrade_advice(
    state: &State,
    group: &Group,
    offered: &[&str],
    plain: impl FnOnce(Advice) -> Advice,
) -> AdviceList {
    let name = &group.name;
    if let Some(active) = state.active_rollout(name) {
        return Advice::shown_by(format!("rollcall explain {}", active.id), "the rollout that must end first").into();
    }
    let skips_away = group.policy.offline_policy == OfflinePolicy::Skip;
    let mut members = state.members(group).map(|(node, _)| node);
    if let Some(away) = members.find(|node| node.session().is_none() && node.out.is_none() && !skips_away) {
        return away_advice(state, away, None);
    }
    let is_wanted = |release: &ReleaseIdent| match offered {
        [] => group.target.as_ref().is_some_and(|target| target.is_same_release(release)),
        _ => *release.package() == group.package && offered.iter().any(|version| version.ends_with(release.version())),
    };
    if state.quarantine().keys().any(|release| is_wanted(release) && state.quarantined(name, release).is_some()) {
        return Advice::wait(format!("wait for a newer version of {name}"))
            .or(Advice::shown_by("rollcall quarantine list", "why this one may not start"));
    }
    let upgrade = format!("rollcall upgrade {name}");
    let is_chosen = |rollout: &&Rollout| {
        matches!(rollout.kind, RolloutKind::Update | RolloutKind::Rollback)
            && !rollout.is_repair()
            && !rollout.has_changed_nothing()
    };
    let last = state.rollouts_of(name).into_iter().rfind(is_chosen);
    let given_up = last.and_then(|last| match last.kind {
        RolloutKind::Rollback => last.previous.as_ref(),
        _ => (last.status != RolloutStatus::Succeeded).then_some(&last.target),
    });
    let Some((last, release)) = last.zip(given_up) else { return plain(Advice::run_line(upgrade)).into() };
    let Some(version) = package_version_of(state, group, release) else {
        return Advice::shown_by(format!("rollcall explain {name}"), "how its last rollout has ended").into();
    };
    // A scan's version may begin with an epoch.
    if !offered.is_empty() && !offered.iter().any(|other| other.ends_with(version)) {
        return plain(Advice::run_line(upgrade)).into();
    }
    let is_stopped = last.kind == RolloutKind::Update && last.status == RolloutStatus::Stopped;
    let condition =
        if is_stopped { "to finish the upgrade,".to_owned() } else { format!("if {version} is not at fault,") };
    let again = state.check_start(group, release, None).is_ok();
    let again = again.then(|| Advice::run_line(format!("{upgrade} --to {version}")).when(condition));
    let undo = undo_advice(state, group, last).filter(|undo| undo.action.is_accepted_by(state));
    let wait = Advice::wait(format!("wait for a version of {name} that is newer than {version}"));
    AdviceList::from(undo.map(|undo| undo.when("to undo the upgrade,")))
        .or((!is_stopped || again.is_none()).then_some(wait))
        .or(again)
}

/// Why a night's upgrade is paused, although its schedule takes bad updates back.
pub(crate) fn why_nothing_went_back(state: &State, upgrade: &Rollout) -> Option<String> {
    let was_expected = upgrade.upgrade_terms.as_ref()?.spec.patch.rules.rolls_back_on_failure
        && upgrade.status == RolloutStatus::Paused
        && upgrade.going_back.is_none()
        && upgrade.pause_causes.iter().any(|cause| is_for_damage(*cause));
    let group = state.groups.get(&upgrade.group).filter(|_| was_expected)?;
    if group.policy.failure_action != FailureAction::Pause {
        return None;
    }
    let why = match obstacle_to_going_back(state, upgrade)? {
        NoWayBack::NothingChanged => return None,
        NoWayBack::Policy if is_database_group(state, group) => {
            format!("{} is a database, and a downgrade restores no data", group.name)
        }
        NoWayBack::Policy => format!("{} has scheduled_rollbacks = false", group.name),
        NoWayBack::BrokenBefore(node) => format!("an earlier upgrade had broken {}", state.name_of(node)),
        NoWayBack::Killed(node) => {
            format!("the service on {} was killed, which may harm its data", state.name_of(node))
        }
        NoWayBack::OtherSeries => "the version is of another series, which may have changed the data".to_owned(),
        NoWayBack::UnableAgent(node) => format!("the agent of {} is away or too old", state.name_of(node)),
        NoWayBack::RunsWell(node) => format!("{} runs the new version well", state.name_of(node)),
    };
    Some(format!("nothing went back, because {why}"))
}
