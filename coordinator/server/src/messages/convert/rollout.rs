//! Rollouts and their steps.

use rollcall_ident::{ClusterTime, RolloutId};
use rollcall_proto::v1;
use rollcall_rollout::{
    AlarmKey, Phase, Presence, Rollout, RolloutOf, RolloutStatus, Source, State, Step, StepFailure, StepTimings,
    WaitingOn, changes, service_notes_of_rollout, turns,
};

use super::node::phase;
use super::preview::note;
use super::{masked_reason, member, moment, task, timestamp};

/// Converts the rollout or the task with this id.
pub fn rollout_or_task(state: &State, id: RolloutId, now: ClusterTime) -> Option<v1::Rollout> {
    let of_group = state.rollouts().get(&id).map(|found| rollout(state, found, now));
    of_group.or_else(|| state.tasks().get(&id).map(|found| task(state, found, now)))
}

/// Converts a rollout, with its steps in update order. `now` is used for soak progress.
pub fn rollout(state: &State, rollout: &Rollout, now: ClusterTime) -> v1::Rollout {
    v1::Rollout {
        steps: turns(state, rollout).into_iter().map(|(each, on)| step(state, rollout, each, on, now)).collect(),
        unchanged_nodes: unchanged_nodes(state, rollout),
        notes: rollout_notes(state, rollout),
        ..rollout_head(state, rollout)
    }
}

/// The names of the members that ran the target when the rollout started.
pub fn unchanged_nodes(state: &State, rollout: &Rollout) -> Vec<String> {
    rollout.unchanged.keys().filter_map(|id| Some(state.nodes().get(id)?.name.to_string())).collect()
}

/// What a rollout changes. That reads every step.
pub fn rollout_notes(state: &State, rollout: &Rollout) -> Vec<v1::PlanNote> {
    changes(state, rollout).into_iter().chain(service_notes_of_rollout(state, rollout)).map(note).collect()
}

/// Converts a rollout without the lists that grow with its group.
pub fn rollout_head(state: &State, rollout: &Rollout) -> v1::Rollout {
    v1::Rollout {
        group: rollout.group.to_string(),
        target: rollout.target.to_string(),
        kind: rollout.kind.to_string(),
        is_repair: rollout.is_repair(),
        left_count: rollout.left_count(),
        changed_nothing: rollout.has_changed_nothing(),
        ..any_head(state, rollout)
    }
}

/// The fields that don't depend on the subject.
pub(super) fn any_head(state: &State, rollout: &Rollout<impl RolloutOf>) -> v1::Rollout {
    let back = rollout.going_back.as_ref();
    let pause = rollout.paused_by.as_ref().filter(|_| rollout.status == RolloutStatus::Paused);
    let alarm = |key| state.alarm(&key).map(timestamp);
    v1::Rollout {
        rollout_id: rollout.id.to_string(),
        status: status(rollout.status).into(),
        pause_causes: rollout.pause_causes.iter().map(ToString::to_string).collect(),
        source: match &rollout.source {
            Source::Operator => "operator".to_owned(),
            Source::Channel(channel) => format!("channel {channel}"),
            Source::CatchUp => "catch_up".to_owned(),
            Source::Delay => "finalize_after".to_owned(),
        },
        started_by: rollout.started_by.0.clone(),
        reason: masked_reason(rollout.reason.as_deref()),
        started_at: Some(moment(rollout.started_at)),
        ended_at: rollout.ended.as_ref().map(|ended| moment(ended.at)),
        waiting_on: waiting_of(state, rollout),
        modified_revision: rollout.modified_revision.0,
        approved_by: rollout.approved_by.as_ref().map(|actor| actor.0.clone()).unwrap_or_default(),
        going_back_why: back.map(|back| back.why.without_secrets().to_string()).unwrap_or_default(),
        going_back_since: back.map(|back| moment(back.at)),
        batch: rollout.batch.number,
        one_way: rollout.is_one_way,
        accepted: rollout.guards.iter().flat_map(rollcall_ident::Accepted::names).collect(),
        resumes_at: alarm(AlarmKey::ResumeRollout(rollout.id)),
        pauses_at: alarm(AlarmKey::PauseRollout(rollout.id)),
        paused_by: pause.map(|pause| pause.by.0.clone()).unwrap_or_default(),
        pause_reason: masked_reason(pause.and_then(|pause| pause.reason.as_deref())),
        paused_for: rollout.pause_origins_in_words(),
        paused_at: pause.map(|pause| moment(pause.at)),
        ended_why: rollout.ended.as_ref().map(|ended| ended.why.without_secrets().to_string()).unwrap_or_default(),
        ended_by: rollout.end_request.as_ref().map(|request| request.by.0.clone()).unwrap_or_default(),
        awaited_approvals: rollout.awaited_groups.iter().map(ToString::to_string).collect(),
        ..v1::Rollout::default()
    }
}

/// What a rollout waits on, and since when.
pub(super) fn waiting_of(state: &State, rollout: &Rollout<impl RolloutOf>) -> Option<v1::WaitingOn> {
    let waiting = rollout.waiting.as_ref()?;
    Some(v1::WaitingOn {
        blocked: rollout.is_blocked(state),
        ..reason(state, &waiting.on, Some(moment(waiting.since)))
    })
}

/// A reason alone.
pub fn reason(state: &State, on: &WaitingOn, since: Option<v1::Moment>) -> v1::WaitingOn {
    v1::WaitingOn {
        reason: on.name().to_owned(),
        detail: on.to_string(),
        nodes: on.nodes().iter().map(ToString::to_string).collect(),
        since,
        blocked: state.is_blocked_by(on),
    }
}

/// Converts a step that waits for `on`.
pub fn step(state: &State, rollout: &Rollout, step: &Step, on: WaitingOn, now: ClusterTime) -> v1::Step {
    let node = state.nodes().get(&step.node);
    let service = node.and_then(|node| Some((node, node.services.get(&rollout.group)?)));
    let (soaked_ms, soak_needed_ms) = soak(state, rollout, step, now);
    v1::Step {
        to: rollout.target_of(step).to_string(),
        soaked_ms,
        soak_needed_ms,
        member: service.map(|(node, service)| member(state.groups().get(&rollout.group), node, service)),
        machine: left_step(step),
        ..any_step(state, step, &on)
    }
}

/// Why the step was left for later, if it was. A group that can't spare the machine gives its own reason.
pub(super) fn left_step(step: &Step) -> Option<v1::MachineStep> {
    let wait = step.machine().left_for.as_ref()?;
    let name = if let WaitingOn::MachineNeeded { on, .. } = wait { on.name() } else { wait.name() };
    Some(v1::MachineStep {
        left_reason: name.to_owned(),
        left_detail: step.left_reason()?,
        ..v1::MachineStep::default()
    })
}

/// The fields that don't depend on the rollout's subject.
pub(super) fn any_step(state: &State, step: &Step, on: &WaitingOn) -> v1::Step {
    let node = state.nodes().get(&step.node);
    let history = step.history.iter().map(|(entered, attempt, at)| v1::PhaseTime {
        phase: phase(*entered).into(),
        attempt: *attempt,
        entered_at: Some(moment(*at)),
    });
    let waits_since = match (on, node.map(|node| &node.presence)) {
        (WaitingOn::NodeAway { .. }, Some(Presence::Away { since })) if step.phase.holds_token() => *since,
        _ => step.phase_since,
    };
    v1::Step {
        node_id: step.node.to_string(),
        node_name: node.map_or_else(|| step.node.to_string(), |node| node.name.to_string()),
        phase: phase(step.phase).into(),
        phase_since: Some(moment(step.phase_since)),
        attempt: step.attempt,
        fence: step.fence.unwrap_or_default().0,
        from: step.from.as_ref().map(ToString::to_string).unwrap_or_default(),
        history: history.collect(),
        failure: step.failure.as_ref().map(failure),
        waiting_on: (!step.phase.is_settled()).then(|| reason(state, on, Some(moment(waits_since)))),
        reboots: step.reboots,
        timings: step.timings.map(timings),
        turning: step.turn.as_ref().map(ToString::to_string).unwrap_or_default(),
        holds_token: step.phase.holds_token(),
        way: step.way.to_string(),
        skipped: step.skipped.as_ref().map(ToString::to_string).unwrap_or_default(),
        batch: step.batch,
        service_killed: step.was_killed,
        hook_says: state.hook_message(step).to_owned(),
        ..v1::Step::default()
    }
}

/// Returns the elapsed and the required soak time. Both are 0 unless the step is verifying.
fn soak(state: &State, rollout: &Rollout, step: &Step, now: ClusterTime) -> (u64, u64) {
    let group = state.groups().get(&rollout.group).filter(|_| step.phase == Phase::Verifying);
    let Some(needed) = group.map(|group| group.policy.min_healthy_time) else { return (0, 0) };
    let soaked = match step.healthy_since {
        _ if step.is_soaked => needed,
        Some(since) => now.since(since.cluster_time).min(needed),
        None => Default::default(),
    };
    (soaked.0, needed.0)
}

fn failure(failure: &StepFailure) -> v1::StepFailure {
    v1::StepFailure {
        phase: phase(failure.phase).into(),
        reason: failure.reason.clone(),
        detail: failure.detail.to_string(),
        output: failure.output.clone(),
    }
}

fn timings(timings: StepTimings) -> v1::StepTimings {
    let StepTimings { total_us, hooks_us, service_us, soak_us } = timings;
    v1::StepTimings { total_us, hooks_us, service_us, soak_us }
}

fn status(status: RolloutStatus) -> v1::RolloutStatus {
    match status {
        RolloutStatus::AwaitingApproval => v1::RolloutStatus::AwaitingApproval,
        RolloutStatus::Running => v1::RolloutStatus::Running,
        RolloutStatus::AwaitingPromotion => v1::RolloutStatus::AwaitingPromotion,
        RolloutStatus::Paused => v1::RolloutStatus::Paused,
        RolloutStatus::RollingBack => v1::RolloutStatus::RollingBack,
        RolloutStatus::Succeeded => v1::RolloutStatus::Succeeded,
        RolloutStatus::Stopped => v1::RolloutStatus::Stopped,
        RolloutStatus::RolledBack => v1::RolloutStatus::RolledBack,
        RolloutStatus::Superseded => v1::RolloutStatus::Superseded,
        RolloutStatus::Denied => v1::RolloutStatus::Denied,
    }
}
