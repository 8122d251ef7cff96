//! The outcomes of requests with an id, below feature level 3. `model/state/outcomes.rs` replaces this table from that level on.

use bincode::enc::Encoder;
use bincode::error::EncodeError;
use bincode::{Decode, Encode};
use rollcall_ident::{NodeId, RequestId, Revision};

use crate::model::answer::{Rejection, Reply};
use crate::model::log::{Command, Stamp};
use crate::model::map::Map;
use crate::model::state::Outcomes;
use crate::model::testing::planted::{Planted, is_planted};

/// BOUND: outcomes kept. The number is part of the behaviour of levels 1 and 2.
const MAX_REQUESTS: usize = 10_000;

/// The outcomes of requests that carried an id, the oldest forgotten first.
#[derive(Debug, Clone, PartialEq, Eq, Default, Decode)]
pub(crate) struct Requests {
    by_id: Map<RequestId, StoredRequest>,
    by_revision: Map<Revision, RequestId>,
}

impl Encode for Requests {
    fn encode<E: Encoder>(&self, to: &mut E) -> Result<(), EncodeError> {
        if is_planted(Planted::RequestsForgotten) {
            return (Map::<RequestId, StoredRequest>::default(), Map::<Revision, RequestId>::default()).encode(to);
        }
        let Self { by_id, by_revision } = self;
        (by_id, by_revision).encode(to)
    }
}

/// A request and its outcome.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
struct StoredRequest {
    /// The entry that applied it.
    pub revision: Revision,
    /// The command.
    pub command: Command,
    /// The outcome.
    pub outcome: Result<Reply, Rejection>,
}

impl Requests {
    /// The revision and the result of an earlier request. The result is `None` if the id was used for another command.
    pub fn first_result(
        &self,
        id: &RequestId,
        command: &Command,
    ) -> Option<(Revision, Option<Result<Reply, Rejection>>)> {
        self.by_id.get(id).map(|first| (first.revision, (first.command == *command).then(|| first.outcome.clone())))
    }

    /// See [`crate::State::node_removed_for`].
    pub fn removed_node(&self, id: &RequestId) -> Option<NodeId> {
        self.by_id.get(id)?.command.removed_node()
    }

    /// Lets retries work across the raise of the level.
    pub(super) fn move_into(self, outcomes: &mut Outcomes, now: Stamp) {
        for (id, first) in self.by_id.iter() {
            outcomes.insert(None, id, &first.command, &first.outcome, first.revision, now);
        }
    }

    /// Stores an outcome, and drops the oldest if the table is full.
    pub fn insert(&mut self, id: RequestId, command: &Command, outcome: &Result<Reply, Rejection>, revision: Revision) {
        let answered = StoredRequest { revision, command: command.clone(), outcome: outcome.clone() };
        self.by_revision.insert(answered.revision, id.clone());
        self.by_id.insert(id, answered);
        while self.by_id.len() > MAX_REQUESTS {
            let Some(oldest) = self.by_revision.keys().next().copied() else { return };
            if let Some(id) = self.by_revision.remove(&oldest) {
                self.by_id.remove(&id);
            }
        }
    }

    /// Whether both maps agree. Requests are added and removed only at the two ends, so checking those after each entry
    /// covers all.
    pub fn is_consistent(&self) -> bool {
        let is_known =
            |(at, id): (&Revision, &RequestId)| self.by_id.get(id).is_some_and(|known| known.revision == *at);
        self.by_id.len() == self.by_revision.len()
            && self.by_revision.first().is_none_or(is_known)
            && self.by_revision.iter().next_back().is_none_or(is_known)
    }
}
