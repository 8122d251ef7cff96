//! What `rollback` shows before it changes anything.

use rollcall_ident::GroupName;
use rollcall_proto::v1;
use serde::Serialize;

use crate::display::output::{Page, View, escape_lines};

/// What a rollback would do.
#[derive(Debug, Serialize)]
pub(super) struct RollbackView {
    pub revision: u64,
    pub group: String,
    /// The update that goes back, or the stopped rollback that continues. `None` with `--to-revision`.
    pub rollout_id: Option<String>,
    /// The unfinished updates that go back with it.
    pub replaced_rollout_ids: Vec<String>,
    pub aborts: bool,
    pub continues: bool,
    pub moves: Vec<MoveView>,
    pub later_tasks: Vec<LaterTaskView>,
}

/// The members that go from one release to another.
#[derive(Debug, Serialize)]
pub(super) struct MoveView {
    from: Option<String>,
    to: String,
    /// The first few of them.
    node_names: Vec<String>,
    more_nodes: u32,
}

/// A patch or a run that nothing takes back.
#[derive(Debug, Serialize)]
pub(super) struct LaterTaskView {
    rollout_id: String,
    kind: String,
    summary: String,
}

impl RollbackView {
    pub fn of(group: &GroupName, plan: v1::PlanRollbackResponse) -> Self {
        let as_move = |v1::RollbackMove { from, to, node_names, more_nodes }| MoveView {
            from: Some(from).filter(|from| !from.is_empty()),
            to,
            node_names,
            more_nodes,
        };
        let as_task = |v1::LaterTask { rollout_id, kind, summary }| LaterTaskView { rollout_id, kind, summary };
        Self {
            revision: plan.revision,
            group: group.to_string(),
            rollout_id: Some(plan.rollout_id).filter(|id| !id.is_empty()),
            replaced_rollout_ids: plan.replaced_rollout_ids,
            aborts: plan.aborts,
            continues: plan.continues,
            moves: plan.moves.into_iter().map(as_move).collect(),
            later_tasks: plan.later_tasks.into_iter().map(as_task).collect(),
        }
    }

    fn heading(&self) -> String {
        let group = &self.group;
        match (&self.rollout_id, self.replaced_rollout_ids.join(", ")) {
            (None, _) => format!("{group} goes back to an earlier release"),
            (Some(id), _) if self.continues => format!("the stopped rollback {id} of {group} continues"),
            (Some(id), replaced) if replaced.is_empty() => format!("the update {id} of {group} goes back"),
            (Some(id), replaced) => {
                format!("the update {id} of {group} goes back, and so does the unfinished {replaced}")
            }
        }
    }
}

impl View for RollbackView {
    fn to_table(&self, _: &Page) -> String {
        let line_of = |moved: &MoveView| {
            let more = if moved.more_nodes > 0 { format!(" and {} more", moved.more_nodes) } else { String::new() };
            format!(
                "  {}{more}: {} → {}",
                moved.node_names.join(", "),
                moved.from.as_deref().unwrap_or("nothing"),
                moved.to
            )
        };
        let mut lines = vec![self.heading()];
        if self.moves.is_empty() {
            lines.push("  no member has to change".to_owned());
        }
        lines.extend(self.moves.iter().map(line_of));
        lines.extend((!self.moves.is_empty()).then(|| "A rollback restores no data.".to_owned()));
        lines.extend(self.later_tasks.iter().map(|LaterTaskView { rollout_id, kind, summary }| {
            format!("warning: the later {kind} {rollout_id} ({summary}) can't be taken back, and stays")
        }));
        escape_lines(&lines.join("\n"))
    }
}
