//! The events that the author of a write must hear of.

use rollcall_ident::{ReleaseIdent, escape_controls};
use rollcall_proto::v1;
use rollcall_rollout::{Event, Rollout, State, TaskChange};

/// The effects that one event stands for. Most events have none.
pub fn effects(state: &State, event: &Event) -> Vec<v1::Effect> {
    let effect = |kind: &str, release: Option<&ReleaseIdent>, code: String| v1::Effect {
        kind: kind.to_owned(),
        rollout_id: event.rollout().map(|id| id.to_string()).unwrap_or_default(),
        group: event.group().map(ToString::to_string).unwrap_or_default(),
        release: release.map(ToString::to_string).unwrap_or_default(),
        code,
        text: escape_controls(&event.to_string()).into_owned(),
    };
    match event {
        Event::RolloutStarted { target, .. } => vec![effect("started", Some(target), String::new())],
        Event::RolloutEnded { status, .. } => vec![effect("ended", None, status.to_string())],
        Event::RolloutPaused { cause, .. } => vec![effect("paused", None, cause.to_string())],
        Event::RollbackBegun { .. } => vec![effect("rolls_back", None, String::new())],
        Event::StartRefused { target, refusal, .. } => {
            vec![effect("not_started", Some(target), refusal.name().to_owned())]
        }
        Event::ReleaseQuarantined { release, .. } => {
            let blocked = rollouts_to(state, release).filter(|rollout| is_quarantined(state, rollout));
            let blocked = blocked.map(|rollout| of_quarantine("blocked", rollout, "starts no more steps"));
            [effect("quarantined", Some(release), String::new())].into_iter().chain(blocked).collect()
        }
        Event::QuarantineLifted { release } => rollouts_to(state, release)
            .filter(|rollout| !is_quarantined(state, rollout))
            .map(|rollout| of_quarantine("unblocked", rollout, "no longer waits for the quarantine"))
            .collect(),
        Event::Task(task) => match &task.change {
            TaskChange::Started { .. } => vec![effect("started", None, String::new())],
            TaskChange::Ended(status) => vec![effect("ended", None, status.to_string())],
            TaskChange::Paused(cause) => vec![effect("paused", None, cause.to_string())],
            _ => Vec::new(),
        },
        _ => Vec::new(),
    }
}

/// The active rollouts that move members forward to `release`.
fn rollouts_to<'a>(state: &'a State, release: &'a ReleaseIdent) -> impl Iterator<Item = &'a Rollout> {
    let active = state.groups().keys().filter_map(|group| state.active_rollout(group));
    active
        .filter(|rollout| !rollout.kind.is_restart() && rollout.going_back.is_none())
        .filter(move |rollout| rollout.target == *release || rollout.target.bare() == *release)
}

fn is_quarantined(state: &State, rollout: &Rollout) -> bool {
    state.quarantined(&rollout.group, &rollout.target).is_some()
}

fn of_quarantine(kind: &str, rollout: &Rollout, words: &str) -> v1::Effect {
    v1::Effect {
        kind: kind.to_owned(),
        rollout_id: rollout.id.to_string(),
        group: rollout.group.to_string(),
        release: rollout.target.to_string(),
        code: String::new(),
        text: format!("{} of {} {words}", rollout.id, rollout.group),
    }
}
