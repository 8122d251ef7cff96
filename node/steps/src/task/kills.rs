//! The services that were killed when a task stopped them.

use std::collections::BTreeSet;

use rollcall_ident::GroupName;

use super::{TaskId, Tasks};

/// Each kill, by its try and its group. They are stored beside the journal.
pub type TaskKills = BTreeSet<(TaskId, GroupName)>;

impl Tasks {
    /// The kills after this one, without those of tries that the journal has forgotten. Store them before the job goes
    /// on, and then put them into [`Self::kills`].
    #[must_use]
    pub fn record_kill(&self, id: TaskId, group: GroupName) -> TaskKills {
        let kept = self.kills.iter().filter(|(earlier, _)| self.journal.get(*earlier).is_some());
        kept.cloned().chain([(id, group)]).collect()
    }

    /// The groups whose service this try has killed, in any of its turns.
    #[must_use]
    pub fn killed_groups(&self, id: TaskId) -> Vec<GroupName> {
        self.kills.iter().filter(|(killer, _)| *killer == id).map(|(_, group)| group.clone()).collect()
    }
}
