//! Rollout plans.

use rollcall_ident::{GroupName, ReleaseIdent, Revision};
use rollcall_proto::v1;
use rollcall_rollout::{PlanNote, PlannedRound, PlannedStep, Preview, State, WindowFit};

use super::facts::set_list;
use super::rollout::reason;
use super::timestamp;

/// What a rollout of `group` to `target` would do, by `state`, which is that at `revision`.
pub fn preview(
    state: &State,
    revision: Revision,
    group: &GroupName,
    target: &ReleaseIdent,
    preview: Preview,
) -> v1::PlanRolloutResponse {
    let Preview { rounds, unchanged, blockers, notes, active, takes, window, other_groups: _ } = preview;
    v1::PlanRolloutResponse {
        revision: revision.0,
        group: group.to_string(),
        target: target.to_string(),
        rounds: rounds.into_iter().map(|each| round(each, target)).collect(),
        unchanged_nodes: unchanged.iter().map(ToString::to_string).collect(),
        blockers: blockers.iter().map(|on| reason(state, on, None)).collect(),
        takes_ms: takes.map(|takes| takes.0),
        window: window.map(window_fit),
        notes: notes.into_iter().map(note).collect(),
        active_rollout_id: active.map(|id| id.to_string()).unwrap_or_default(),
    }
}

pub(super) fn note(note: PlanNote) -> v1::PlanNote {
    let nodes = note.nodes.named().iter().map(ToString::to_string).collect();
    v1::PlanNote { kind: note.kind.to_owned(), nodes, more_nodes: note.nodes.more(), text: note.text }
}

fn round(round: PlannedRound, target: &ReleaseIdent) -> v1::PlannedRound {
    let PlannedRound { batch, awaits_promotion, steps } = round;
    let planned = |step: PlannedStep| v1::PlannedStep {
        node_name: step.node.to_string(),
        from: step.from.map(|from| from.to_string()).unwrap_or_default(),
        to: target.to_string(),
        placed_by: step.placed_by.to_owned(),
        domain: step.domain.unwrap_or_default(),
        sets: step.sets.as_ref().map(set_list),
    };
    v1::PlannedRound { steps: steps.into_iter().map(planned).collect(), batch, awaits_promotion }
}

fn window_fit(fit: WindowFit) -> v1::WindowFit {
    let WindowFit { opens_at, closes_at, fits } = fit;
    v1::WindowFit { opens_at: Some(timestamp(opens_at)), closes_at: closes_at.map(timestamp), fits }
}
