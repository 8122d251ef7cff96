//! Decides what the node does next for its tasks.

use rollcall_ident::{BootId, Fence};

use super::{JobKind, Progress, TaskFailure, TaskFault, TaskId, TaskLane, TaskOrder, TaskRecord, TaskTurn, Tasks};
use crate::{Fences, Stage};

/// The next piece of work. `Plan`, `Replan`, `Reboot`, `AwaitReboot` and a wait within `Start` end early if another
/// action becomes due.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TaskAction {
    /// Plan and download a patch without a turn.
    Plan(TaskId),
    /// Record `Accepted` without a plan.
    Accept(TaskId, Fence),
    /// Plan the patch again, and record `Accepted` with the plan, or `Refused`.
    Replan(TaskId, Fence),
    /// Record `Refused` with this failure.
    Refuse(TaskId, Fence, TaskFailure),
    /// Record `Begun`, and then start the command or the installation. A patch that has outgrown the turn ends instead.
    Start(TaskId),
    /// Wait for that process, and record its outcome. A process of an earlier boot may have left one too.
    Await(TaskId),
    /// Record `Begun`, and start the interrupted installation again.
    Resume(TaskId),
    /// Restart what is owed, check the machine, and end the job or order its reboot.
    Finish(TaskId),
    /// Reboot the machine for a patch. The cluster has heard of it.
    Reboot(TaskId),
    /// Record `RebootCancelled` once no shutdown is pending.
    AwaitReboot(TaskId),
    /// The machine has rebooted. Check it, and end the job.
    Confirm(TaskId),
}

impl TaskAction {
    /// The try that it is for.
    #[must_use]
    pub fn id(&self) -> TaskId {
        match *self {
            Self::Plan(id)
            | Self::Accept(id, _)
            | Self::Replan(id, _)
            | Self::Refuse(id, ..)
            | Self::Start(id)
            | Self::Await(id)
            | Self::Resume(id)
            | Self::Finish(id)
            | Self::Reboot(id)
            | Self::AwaitReboot(id)
            | Self::Confirm(id) => id,
        }
    }
}

impl Tasks {
    /// `None` while there is nothing to do.
    pub(crate) fn action(&self, boot_id: BootId, fences: Fences) -> Option<TaskAction> {
        let turn = self.turn().filter(|(_, turn)| turn.fence >= fences.highest());
        let mut records = self.journal.records.iter();
        if let Some(action) = records.find_map(|record| self.action_of_running(record, boot_id, fences)) {
            return Some(action);
        }
        match turn.filter(|(_, turn)| turn.stage <= Stage::Act) {
            Some((order, turn)) => self.action_under_grant(order, turn, boot_id, fences.lost()),
            None => {
                let unplanned = self.orders.iter().find(|order| order.lacks_plan() && self.plan_of(order.id).is_none());
                unplanned.map(|order| TaskAction::Plan(order.id))
            }
        }
    }

    /// The next action of each command without a turn. The caller performs them side by side.
    ///
    /// If the data folder is an older copy, `doubted` is the highest fence that [`Self::now_journal`] had in it. Commands
    /// may then have started under the grants up to that one. Otherwise it is zero.
    #[must_use]
    pub fn actions_now(&self, boot_id: BootId, doubted: Fence) -> Vec<TaskAction> {
        let working =
            self.now_journal.records.iter().filter(|record| matches!(record.progress, Progress::Working { .. }));
        let mut actions: Vec<TaskAction> = working.map(|record| TaskAction::Await(record.id)).collect();
        for (order, grant) in self.grants(TaskLane::Now).filter(|(_, grant)| grant.stage <= Stage::Act) {
            if !actions.contains(&TaskAction::Await(order.id)) {
                actions.extend(self.action_under_grant(order, grant, boot_id, doubted));
            }
        }
        actions
    }

    /// The work that goes on without an order for it.
    fn action_of_running(&self, record: &TaskRecord, boot_id: BootId, fences: Fences) -> Option<TaskAction> {
        let own_turn = self.turn().filter(|(order, turn)| order.id == record.id && turn.fence == record.fence);
        let is_acting = own_turn.is_some_and(|(_, turn)| turn.stage == Stage::Act);
        let keeps_turn = record.fence >= fences.highest() && (is_acting || !self.has_heard_of(record.fence));
        match record.progress {
            Progress::Working { .. } => Some(TaskAction::Await(record.id)),
            Progress::Interrupted { .. } => keeps_turn.then_some(TaskAction::Resume(record.id)),
            Progress::Rebooting { from, .. } if from == boot_id => {
                (record.kind == JobKind::Run || !keeps_turn).then_some(TaskAction::AwaitReboot(record.id))
            }
            Progress::Open | Progress::Worked(_) | Progress::Rebooting { .. } | Progress::Ended(_) => None,
        }
    }

    fn action_under_grant(
        &self,
        order: &TaskOrder,
        turn: &TaskTurn,
        boot_id: BootId,
        lost: Fence,
    ) -> Option<TaskAction> {
        let id = order.id;
        let record = self.journal_of(order.job.lane()).get(id);
        if record.is_none_or(|record| record.progress == Progress::Open)
            && let Some(failure) = lost_work(order.job.kind(), turn, record, lost)
        {
            return Some(TaskAction::Refuse(id, turn.fence, failure));
        }
        let Some(record) = record.filter(|record| record.fence == turn.fence) else {
            let plans = record.map_or(order.job.kind() == JobKind::Patch, TaskRecord::begins_anew);
            return Some(if plans { TaskAction::Replan(id, turn.fence) } else { TaskAction::Accept(id, turn.fence) });
        };
        if turn.stage != Stage::Act || record.kind == JobKind::Drain {
            return None;
        }
        match record.progress {
            Progress::Open => Some(TaskAction::Start(id)),
            Progress::Worked(_) => Some(TaskAction::Finish(id)),
            Progress::Rebooting { from, .. } if from != boot_id => Some(TaskAction::Confirm(id)),
            Progress::Rebooting { .. } => turn.is_rebooting.then_some(TaskAction::Reboot(id)),
            Progress::Working { .. } | Progress::Interrupted { .. } | Progress::Ended(_) => None,
        }
    }
}

/// Fails a job that the journal has not begun, if an older copy of the journal may hide that it has.
fn lost_work(kind: JobKind, turn: &TaskTurn, record: Option<&TaskRecord>, lost: Fence) -> Option<TaskFailure> {
    let lacks_grant = turn.is_accepted && record.is_none_or(|record| record.fence != turn.fence);
    let is_lost = turn.is_rebooting || (kind == JobKind::Run && (lacks_grant || turn.fence <= lost));
    let detail = "the node's data folder is older than this turn, so the job may have run already";
    is_lost.then(|| TaskFailure::new(TaskFault::UnknownOutcome, detail))
}
