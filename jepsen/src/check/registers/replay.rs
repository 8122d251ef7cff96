//! The changes of each register in revision order, and the writes whose outcome is still unknown.

use std::collections::{BTreeMap, HashSet};
use std::ops::RangeInclusive;

use super::Operation;
use crate::ops::Kind;

/// A write or delete that took effect.
#[derive(Debug, Clone, Copy)]
pub struct Change {
    /// Its revision. 0 stands for the time before the register's first write.
    pub revision: u64,
    /// Whether the register exists afterwards.
    pub exists: bool,
}

/// An unacknowledged write that no read and no audit trail shows.
struct OpenWrite<'a> {
    key: &'a str,
    is_delete: bool,
    invoked_at: u64,
    /// It can only take effect after this revision.
    floor: u64,
    /// Whether it already explains a revision that a refusal named.
    is_assigned: bool,
}

/// What is known about all registers.
pub struct Replay<'a> {
    /// Whether the register exists, by key and revision of the change.
    changes: BTreeMap<(&'a str, u64), bool>,
    used_revisions: HashSet<u64>,
    /// In the order of invocation.
    open_writes: Vec<OpenWrite<'a>>,
    /// An open write cannot have this revision or a later one, because the audit trails would show it.
    first_audited: u64,
}

impl<'a> Replay<'a> {
    /// Collects the writes whose revision is known.
    pub fn new(operations: &'a [Operation], first_audited: u64) -> Self {
        let writes = operations.iter().filter(|it| it.is_write());
        let changes: BTreeMap<_, _> =
            writes.filter_map(|it| Some(((it.access.key.as_str(), it.revision?), !it.is_delete()))).collect();
        let used_revisions = changes.keys().map(|(_, revision)| *revision).collect();
        Self { changes, used_revisions, open_writes: Vec::new(), first_audited }
    }

    /// Records an operation if it is an open write. `floor` is the highest revision seen before its invocation.
    pub fn add_if_open(&mut self, operation: &'a Operation, floor: u64) {
        if operation.is_write() && operation.pair.kind() == Kind::Info && operation.revision.is_none() {
            let (key, invoked_at) = (operation.access.key.as_str(), operation.pair.invoked.index);
            self.open_writes.push(OpenWrite {
                key,
                is_delete: operation.is_delete(),
                invoked_at,
                floor,
                is_assigned: false,
            });
        }
    }

    /// The latest change of `key` at or before `revision`.
    pub fn latest(&self, key: &str, revision: u64) -> Change {
        let found = self.changes.range((key, 0)..=(key, revision)).next_back();
        found.map_or(Change { revision: 0, exists: false }, |(&(_, revision), &exists)| Change { revision, exists })
    }

    /// The earliest change that leaves `key` absent at some revision in `window`.
    pub fn first_absence(&self, key: &str, window: &RangeInclusive<u64>) -> Option<u64> {
        let current = self.latest(key, *window.start());
        let mut later = self.changes.range((key, *window.start())..=(key, *window.end()));
        if current.exists {
            later.find(|(_, exists)| !**exists).map(|((_, at), _)| *at)
        } else {
            Some(current.revision)
        }
    }

    /// Whether an open write may have created or deleted `key` between `known` and the end of `observer`.
    pub fn may_have_toggled(&self, key: &str, known: Change, observer: &Operation) -> bool {
        self.open_writes.iter().any(|open| {
            (open.key, open.is_delete) == (key, known.exists)
                && open.invoked_at < observer.pair.ends_at()
                && open.floor.max(known.revision) < self.first_audited
        })
    }

    /// Assumes that an open write to `key` took effect at `revision`. Returns false if none can have.
    ///
    /// One write explains one revision. This uses up the latest candidate, because an earlier one fits wherever it does.
    pub fn assign_open_write(&mut self, key: &'a str, revision: u64) -> bool {
        let fits = |open: &OpenWrite| open.key == key && !open.is_assigned && open.floor < revision;
        let Some(index) = self.open_writes.iter().rposition(fits) else { return false };
        if revision >= self.first_audited || !self.used_revisions.insert(revision) {
            return false;
        }
        self.open_writes[index].is_assigned = true;
        // If it was a delete, `may_have_toggled` still accepts an absent register.
        self.changes.insert((key, revision), true);
        true
    }
}
