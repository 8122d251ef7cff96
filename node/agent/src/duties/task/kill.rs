//! Records that a task's stop has killed a service. The report of the job's end then names it.

use rollcall_ident::GroupName;
use rollcall_steps::TaskId;

use super::{TaskRunner, until_stored};
use crate::duties::roster::KillRecord;
use crate::host::disk::DiskError;

/// The kill of one service by one try, should it come to that.
#[derive(Clone)]
pub(super) struct Kill {
    pub runner: TaskRunner,
    pub id: TaskId,
    pub group: GroupName,
}

impl TaskRunner {
    pub(super) fn is_kill_harmless_for(&self, group: &GroupName) -> bool {
        let service = self.services.borrow().managed.get(group).cloned();
        service.is_some_and(|service| service.context().is_kill_harmless_for(group))
    }
}

impl Kill {
    fn store_if_new(&self) -> Result<(), DiskError> {
        let Self { runner, id, group } = self;
        let sequencer = &runner.node.sequencer;
        if sequencer.read(|sequence| sequence.tasks.killed_groups(*id).contains(group)) {
            return Ok(());
        }
        let kills = sequencer.read(|sequence| sequence.tasks.record_kill(*id, group.clone()));
        runner.folder.store_kills(&kills)?;
        sequencer.change(|sequence| sequence.tasks.kills = kills);
        runner.say(*id, &format!("{group} did not stop cleanly: it was killed, or crashed while it stopped"));
        Ok(())
    }
}

impl KillRecord for Kill {
    fn try_store(&self) {
        // `store` follows, and logs a lasting error.
        let _ = self.store_if_new();
    }

    async fn store(&self) {
        until_stored(self.id, || self.store_if_new()).await;
    }
}
