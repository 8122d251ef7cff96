//! Request ids and expected revisions: the two conditions that a client can put on any write.

use rollcall_ident::{Feature, RequestId, Revision};

use crate::apply::Transition;
use crate::model::access::AccessCommand;
use crate::model::answer::{Rejection, Reply};
use crate::model::log::{Actor, Command, Proposal, RolloutVerb};
use crate::model::state::Deletable;

/// An outcome and the revision of the entry that produced it.
type Decided = (Revision, Result<Reply, Rejection>);

impl Transition<'_> {
    /// Runs the proposal's command. A retry gets the first outcome instead.
    pub(in crate::apply) fn run_once(&mut self, proposal: &Proposal) -> Decided {
        let (command, revision, now) = (proposal.command.without_proof(), self.revision, self.now);
        self.state.outcomes.remove_expired(now.cluster_time);
        self.forget_clear_writer(proposal);
        let owner = self.is_proved().then_some(self.actor);
        let Some(id) = &proposal.request_id else { return (revision, self.run_or_undo(command)) };
        if let Some(first) = self.first_outcome(owner, id, command) {
            return first;
        }
        let is_urgent = self.state.has(Feature::UrgentCommands) && is_urgent(command);
        if self.state.has(Feature::TimedOutcomes)
            && let Err(rejection) = self.state.outcomes.admit(id, now, is_urgent)
        {
            // If even the reserve is full, running the command matters more than recognising its retry.
            if is_urgent && matches!(rejection, Rejection::Busy { .. }) {
                return (revision, self.run_or_undo(command));
            }
            return (revision, Err(rejection));
        }
        let outcome = self.run_or_undo(command);
        if self.state.has(Feature::TimedOutcomes) {
            self.state.outcomes.insert(owner, id, command, &outcome, revision, now);
        } else {
            self.state.legacy.requests.insert(id.clone(), command, &outcome, revision);
        }
        (revision, outcome)
    }

    fn first_outcome(&self, owner: Option<&Actor>, id: &RequestId, command: &Command) -> Option<Decided> {
        let first =
            self.state.outcomes.get(owner, id, self.clock()).map(|first| (first.revision, first.result_of(command)));
        let (revision, outcome) = first.or_else(|| self.state.legacy.requests.first_result(id, command))?;
        Some((revision, outcome.unwrap_or_else(|| Err(Rejection::RequestIdReused(id.to_string())))))
    }

    /// Rejects the write if its object changed after the expected revision.
    pub(in crate::apply) fn expect_unchanged_since(&self, modified: Revision) -> Result<(), Rejection> {
        match self.expected_revision {
            Some(expected) if modified > expected => Err(Rejection::RevisionMoved { expected, actual: modified }),
            _ => Ok(()),
        }
    }

    /// Rejects the creation of `object` if it was deleted after the expected revision.
    pub(in crate::apply) fn expect_not_deleted(&self, object: &Deletable) -> Result<(), Rejection> {
        self.expect_unchanged_since(self.state.deletions.latest(object))
    }

    pub(in crate::apply) fn note_deleted(&mut self, object: Deletable) {
        if self.state.has(Feature::ExactRevisions) {
            self.state.deletions.insert(object, self.revision);
        }
    }

    /// Drops the expected revision once the write's own object has passed the check. It must not also apply to the rollouts that
    /// the write starts.
    pub(in crate::apply) fn drop_expected_revision(&mut self) {
        if self.state.has(Feature::ExactRevisions) {
            self.expected_revision = None;
        }
    }
}

/// Whether the command stops or revokes something. Such a command is never refused as busy.
fn is_urgent(command: &Command) -> bool {
    use AccessCommand::{RemoveUser, RevokeInvitation, RevokeKey, SetRoles};
    use Command::{CreateFreeze, HoldNode, RemoveNode, RevokeToken};
    match command {
        Command::Steer { verb, .. } => {
            matches!(verb, RolloutVerb::Pause { .. } | RolloutVerb::Stop | RolloutVerb::Abort)
        }
        Command::Access(command) => {
            matches!(**command, RevokeKey(_) | RevokeInvitation(_) | RemoveUser(_) | SetRoles { .. })
        }
        Command::TakeBack { .. } => true,
        _ => matches!(command, CreateFreeze { .. } | HoldNode { .. } | RemoveNode { .. } | RevokeToken { .. }),
    }
}
