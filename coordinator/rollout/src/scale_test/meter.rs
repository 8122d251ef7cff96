//! Counts what a peer does for each entry.

use crate::derived::plan::plan_ahead;
use crate::model::log::{Command, LogEntry};
use crate::model::state::State;
use crate::model::testing::counter::{Operation, count_of};

const OPERATIONS: [Operation; 4] = [Operation::Read, Operation::Write, Operation::Diff, Operation::Clone];

/// The operations on maps, and the allocations. The allocated bytes show when the copied records grow.
#[derive(Clone, Copy, Default)]
pub(super) struct Work {
    reads: u64,
    writes: u64,
    diffs: u64,
    clones: u64,
    allocations: u64,
    bytes: u64,
}

impl Work {
    /// Runs `action`, and returns its result with its work.
    pub fn measure<T>(action: impl FnOnce() -> T) -> (T, Self) {
        let before = OPERATIONS.map(count_of);
        let mut result = None;
        let allocated = allocation_counter::measure(|| result = Some(action()));
        let [reads, writes, diffs, clones] = std::array::from_fn(|index| count_of(OPERATIONS[index]) - before[index]);
        let allocations = allocated.count_total;
        (result.unwrap(), Self { reads, writes, diffs, clones, allocations, bytes: allocated.bytes_total })
    }

    /// One number that grows with any scan or copy of the members.
    pub fn cost(self) -> u64 {
        self.reads + self.allocations
    }

    fn counts(self) -> [(&'static str, u64); 6] {
        let Self { reads, writes, diffs, clones, allocations, bytes } = self;
        [
            ("reads", reads),
            ("writes", writes),
            ("diffs", diffs),
            ("clones", clones),
            ("allocations", allocations),
            ("bytes", bytes),
        ]
    }
}

/// The entries for each member, and the mean of each count for an entry. Each has a name such as `apply.reads`.
pub(super) type Means = Vec<(String, f64)>;

/// The work for some entries. It leaves out what the test does to make them.
#[derive(Default)]
pub(super) struct Meter(Vec<EntryWork>);

struct EntryWork {
    log_bytes: u64,
    apply: Work,
    orders: Work,
    plan: Work,
}

impl Meter {
    /// Records an entry that has led to `state`, and runs the planner as the leader then does.
    pub fn record(&mut self, entry: &LogEntry, state: &State, apply: Work, orders: Work) {
        // The leader proposes its grants together, and does not plan between them.
        let is_grant = matches!(entry.proposal.command, Command::GrantToken { .. });
        let plan = if is_grant { Work::default() } else { Work::measure(|| plan_ahead(state)).1 };
        self.0.push(EntryWork { log_bytes: bincode::sealed_len(entry) as u64, apply, orders, plan });
    }

    pub fn means(&self, member_count: usize) -> Means {
        assert!(!self.0.is_empty(), "there is no entry to measure");
        let mut means = vec![
            ("entries".to_owned(), self.0.len() as f64 / member_count as f64),
            ("log.bytes".to_owned(), self.mean(|entry| entry.log_bytes)),
        ];
        means.extend(self.means_of("apply", |entry| entry.apply));
        means.extend(self.means_of("orders", |entry| entry.orders));
        means.extend(self.means_of("plan", |entry| entry.plan));
        means
    }

    fn means_of(&self, part: &str, work: fn(&EntryWork) -> Work) -> Means {
        let kinds = Work::default().counts().into_iter().enumerate();
        let mean = |index: usize| self.mean(|entry| work(entry).counts()[index].1);
        kinds.map(|(index, (kind, _))| (format!("{part}.{kind}"), mean(index))).collect()
    }

    fn mean(&self, count: impl Fn(&EntryWork) -> u64) -> f64 {
        self.0.iter().map(count).sum::<u64>() as f64 / self.0.len() as f64
    }
}
