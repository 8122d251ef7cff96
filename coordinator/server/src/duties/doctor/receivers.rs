//! Checks that every peer could send notifications as the leader.

use std::collections::BTreeSet;

use rollcall_rollout::{Finding, ProblemSubject, SealingKeyId, Severity, State};

use crate::consensus::raft::Consensus;

/// `receiver_key_missing`
pub(super) const CHECK_COUNT: usize = 1;

/// Its checks:
///
/// - `receiver_key_missing`: A peer can't decrypt a receiver's URL. Severity: warning.
pub(super) async fn examine(consensus: &Consensus, state: &State) -> Vec<Finding> {
    let keys = Vec::from_iter(BTreeSet::from_iter(state.receivers().values().map(|it| it.subscription.key)));
    if keys.is_empty() {
        return Vec::new();
    }
    let mut found = Vec::new();
    for (peer, missing) in consensus.survey_sealing_keys(&keys).await {
        let affected = state.receivers().iter().filter(|(_, receiver)| missing.contains(&receiver.subscription.key));
        let names: Vec<&str> = affected.map(|(name, _)| name.as_str()).collect();
        let advice = match missing.last() {
            None => continue,
            Some(SealingKeyId::File(_)) => {
                "give it the `notify_key_file` of the other peers, or add these receivers again"
            }
            Some(SealingKeyId::Shared(_)) => {
                "it fetches the key by itself; if no peer has it, add these receivers again"
            }
        };
        found.push(Finding {
            severity: Severity::Warning,
            check: "receiver_key_missing",
            subject: ProblemSubject::Peer(peer),
            text: format!("as the leader, it could send nothing to {}, because it lacks their key", names.join(", ")),
            advice: advice.into(),
        });
    }
    found
}
