//! Knows where in the history the events of a node, a group or a rollout are.
//!
//! The index is only in memory, so the files of every release serve as they are. New records enter it as they are appended.
//! After a start, the history thread adds the stored ones while it has nothing else to do.
//!
//! # Invariants
//! - It may name revisions that have no such event, and never passes over one that has. Readers apply their own filter.

use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash, Hasher as _};

use rollcall_ident::{GroupName, NodeId, Revision, RolloutId};
use rollcall_rollout::HistoryRecord;

use super::history::HistoryPage;

/// BOUND: the revisions that one entry of the index stands for. That is about one pack.
pub(super) const BLOCK_REVISIONS: u64 = 32;

/// What an event is about, as a hash.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Topic(u64);

impl Topic {
    /// The node with this id, or with this name in any case.
    pub fn node(name_or_id: &str) -> Self {
        let of_name = |_| Self::hash(&("name", name_or_id.to_ascii_lowercase()));
        name_or_id.parse().map_or_else(of_name, Self::node_id)
    }

    /// The group with this name.
    pub fn group(name: &GroupName) -> Self {
        Self::hash(&("group", name.as_str()))
    }

    /// The rollout or the task with this id.
    pub fn rollout(id: RolloutId) -> Self {
        Self::hash(&("rollout", id.0))
    }

    fn node_id(id: NodeId) -> Self {
        Self::hash(&("node", id.0))
    }

    fn hash(value: &impl Hash) -> Self {
        let mut hasher = DefaultHasher::new();
        value.hash(&mut hasher);
        Self(hasher.finish())
    }

    /// The topics of a record's events. They may repeat.
    pub(super) fn all_of(record: &HistoryRecord) -> Vec<Self> {
        let mut topics = Vec::new();
        for event in &record.events {
            topics
                .extend(event.node().into_iter().flat_map(|(id, name)| [Self::node_id(id), Self::node(name.as_str())]));
            topics.extend(event.group().map(Self::group));
            topics.extend(event.rollout().map(Self::rollout));
        }
        topics
    }
}

/// The blocks of revisions in which each topic occurs.
pub(super) struct TopicIndex {
    blocks: BTreeSet<(Topic, u64)>,
    /// The number of entries after the last removal.
    kept_count: usize,
    /// The first and the last stored revision that it lacks.
    lacking: (Revision, Revision),
}

impl TopicIndex {
    /// An empty index for a history that ends at `last`.
    pub fn lacking_up_to(last: Revision) -> Self {
        Self { blocks: BTreeSet::new(), kept_count: 0, lacking: (Revision(0), last) }
    }

    /// The first revision after `floor` that it lacks. While there is one, searches can't use the index.
    pub fn first_lacking(&self, floor: Revision) -> Option<Revision> {
        Some(self.lacking.0.max(Revision(floor.0 + 1))).filter(|first| *first <= self.lacking.1)
    }

    /// Adds a page that begins with the first lacking revision.
    pub fn add_stored(&mut self, page: &HistoryPage) {
        for chained in &page.records {
            self.add(chained.record.revision, &Topic::all_of(&chained.record));
        }
        self.lacking.0 = page.next;
    }

    pub fn add(&mut self, revision: Revision, topics: &[Topic]) {
        self.blocks.extend(topics.iter().map(|topic| (*topic, revision.0 / BLOCK_REVISIONS)));
    }

    /// Removes the blocks before `floor`. That visits all entries, so it waits until they have grown by a quarter.
    pub fn trim(&mut self, floor: Revision) {
        if self.blocks.len() > self.kept_count + self.kept_count / 4 {
            self.blocks.retain(|(_, block)| *block >= floor.0 / BLOCK_REVISIONS);
            self.kept_count = self.blocks.len();
        }
    }

    /// The first revision from `from` on that may have an event with all these topics.
    pub fn first(&self, topics: &[Topic], from: Revision) -> Option<Revision> {
        let next = |topic, block| self.blocks.range((topic, block)..=(topic, u64::MAX)).next();
        let block = common_block(topics, from, &next)?;
        Some(from.max(Revision(block * BLOCK_REVISIONS)))
    }

    /// The last such revision up to `up_to`.
    pub fn last(&self, topics: &[Topic], up_to: Revision) -> Option<Revision> {
        let previous = |topic, block| self.blocks.range((topic, 0)..=(topic, block)).next_back();
        let block = common_block(topics, up_to, &previous)?;
        Some(up_to.min(Revision(block * BLOCK_REVISIONS + (BLOCK_REVISIONS - 1))))
    }
}

/// Moves from the block of `start` to each topic's `nearest` block, until all topics agree on one.
fn common_block<'a>(
    topics: &[Topic],
    start: Revision,
    nearest: &dyn Fn(Topic, u64) -> Option<&'a (Topic, u64)>,
) -> Option<u64> {
    let mut block = start.0 / BLOCK_REVISIONS;
    loop {
        let moved = topics.iter().try_fold(block, |block, topic| Some(nearest(*topic, block)?.1))?;
        if moved == block {
            return Some(block);
        }
        block = moved;
    }
}
