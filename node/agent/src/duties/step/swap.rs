//! Makes a release that changes only the hooks the current one, between steps. The service keeps running.

use rollcall_steps::{CheckedSwap, Event};

use super::engine::{Engine, lock};
use crate::context::unit_record::{Installation, UnitRecord};
use crate::host::disk::JournalError;

impl Engine {
    /// Returns whether a swap was due.
    pub(super) async fn swap_if_due(&mut self) -> Result<bool, JournalError> {
        let Some(CheckedSwap { from, to }) = self.due_swap() else { return Ok(false) };
        self.append(&[Event::HooksSwapped(to.clone())]).await?;
        // CRASH: without this record, a later step to this release runs `install` again.
        let kept = UnitRecord::update(&self.context.layout, |record| {
            if from.is_placeholder() || record.installation == Some(Installation::complete(&from)) {
                record.installation = Some(Installation::complete(&to));
            }
        });
        let relabelled = self.supervisor.relabel(to.clone()).await;
        for problem in kept.err().map(|error| error.to_string()).into_iter().chain(relabelled.err()) {
            tracing::warn!(group = %self.context.group, problem, "the swap of hooks is not recorded everywhere");
        }
        tracing::info!(group = %self.context.group, %from, %to, "swapped the hooks");
        Ok(true)
    }

    fn due_swap(&self) -> Option<CheckedSwap> {
        let checked = self.context.packages.checked_swap.borrow().clone()?;
        let orders = self.orders.borrow().clone()?;
        let is_in_turn = self.context.node.sequencer.is_in_turn(&self.context.group);
        checked.is_due(lock(&self.journal).state(), &orders, is_in_turn).then_some(checked)
    }
}
