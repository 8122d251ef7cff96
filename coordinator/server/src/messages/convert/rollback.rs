//! The preview of a rollback.

use rollcall_ident::Revision;
use rollcall_proto::v1;
use rollcall_rollout::{Move, RollbackPreview, State};

/// Converts the preview that was made of `state`.
pub fn rollback_preview(state: &State, revision: Revision, preview: RollbackPreview) -> v1::PlanRollbackResponse {
    let as_move = |Move { from, to, nodes }| v1::RollbackMove {
        from: from.map(|from| from.to_string()).unwrap_or_default(),
        to: to.to_string(),
        node_names: nodes.named().iter().map(ToString::to_string).collect(),
        more_nodes: nodes.more(),
    };
    let later_tasks = preview.later_tasks.iter().map(|id| &state.tasks()[id]).map(|task| v1::LaterTask {
        rollout_id: task.id.to_string(),
        kind: task.kind.to_string(),
        summary: task.target.title(),
    });
    v1::PlanRollbackResponse {
        revision: revision.0,
        rollout_id: preview.update.map(|id| id.to_string()).unwrap_or_default(),
        replaced_rollout_ids: preview.replaced.iter().map(ToString::to_string).collect(),
        aborts: preview.aborts,
        continues: preview.continues,
        later_tasks: later_tasks.collect(),
        moves: preview.moves.into_iter().map(as_move).collect(),
    }
}
