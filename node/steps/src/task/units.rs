//! The cluster's requests to check the units that ran before a patch. An answer is not journalled, so a restarted agent
//! checks again.

use rollcall_ident::Revision;

use super::{TaskFailure, TaskId, TaskNews, TaskOrder, Tasks};

/// One request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct UnitCheck {
    /// The patch.
    pub id: TaskId,
    /// The revision that identifies it.
    pub request: Revision,
    /// It ends the machine's turn. Otherwise the machine has had its turn.
    pub is_in_turn: bool,
}

/// If the units pass: the packages that are not installed in the versions that the order asks about.
pub type UnitAnswer = Result<Vec<String>, TaskFailure>;

impl TaskOrder {
    pub(super) fn unit_check(&self) -> Option<UnitCheck> {
        self.unit_request.map(|request| UnitCheck { id: self.id, request, is_in_turn: self.turn.is_some() })
    }
}

impl Tasks {
    /// The first request without an answer.
    #[must_use]
    pub fn due_unit_check(&self) -> Option<UnitCheck> {
        self.orders.iter().filter(|order| self.unit_news(order).is_none()).find_map(TaskOrder::unit_check)
    }

    /// Keeps the answer until the orders withdraw its request.
    pub fn note_unit_check(&mut self, check: UnitCheck, result: UnitAnswer) {
        if self.due_unit_check() == Some(check) {
            self.unit_answers.push((check, result));
        }
    }

    pub(super) fn unit_news(&self, order: &TaskOrder) -> Option<TaskNews> {
        let (check, result) = self.unit_answers.iter().find(|(check, _)| Some(*check) == order.unit_check())?;
        Some(TaskNews::UnitsChecked(check.request, result.clone()))
    }
}
