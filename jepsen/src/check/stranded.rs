//! R27: every agent finds the cluster after all peers that it has started with are gone.

use crate::check::Verdict;
use crate::hosts::evidence::Logged;
use crate::hosts::turnover::{REPLACED_COUNT, Turnover};

const PROMISE: &str = "R27 no agent is stranded when all peers are replaced during rollouts";

/// Checks a run that replaces its peers. The log must show that steps were granted between the changes.
pub fn check(turnover: &Turnover, log: &[Logged]) -> Verdict {
    if !turnover.stranded.is_empty() {
        return Verdict::violated(PROMISE, format!("{} found no peer", turnover.stranded.join(", ")));
    }
    if let Some(why) = &turnover.failed {
        return Verdict::unknown(PROMISE, why);
    }
    let removals = turnover.changes.iter().filter(|change| change.is_removal);
    let gone: Vec<String> = removals.map(|change| format!("{} in {}", change.peer, change.rollout)).collect();
    if gone.len() < REPLACED_COUNT {
        return Verdict::unknown(PROMISE, format!("only {} of {REPLACED_COUNT} peers have left", gone.len()));
    }
    let revisions = || turnover.changes.iter().map(|change| change.revision);
    let meanwhile = revisions().min().unwrap_or_default()..revisions().max().unwrap_or_default();
    if !log.iter().any(|record| meanwhile.contains(&record.revision) && !record.granted.is_empty()) {
        return Verdict::unknown(PROMISE, "no step was granted while the peers changed");
    }
    Verdict::held(PROMISE, format!("removed {}; the agents are at {}", gone.join(", "), turnover.member_names()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::Outcome;
    use crate::hosts::turnover::PeerChange;

    fn with_removals(count: usize) -> Turnover {
        let removal = |revision| PeerChange { is_removal: true, revision, ..PeerChange::default() };
        Turnover { changes: (10..).step_by(10).take(count).map(removal).collect(), ..Turnover::default() }
    }

    fn judge(turnover: &Turnover, granted_at: u64) -> Outcome {
        check(turnover, &[Logged { revision: granted_at, granted: vec!["node-1".into()], ..Logged::default() }]).outcome
    }

    #[test]
    fn stranded_agent_is_found() {
        assert_eq!(judge(&with_removals(REPLACED_COUNT), 15), Outcome::Held);
        assert_eq!(judge(&Turnover { stranded: vec!["node-1".into()], ..with_removals(0) }, 15), Outcome::Violated);
    }

    #[test]
    fn run_that_keeps_an_old_peer_or_grants_no_step_meanwhile_is_unknown() {
        assert_eq!(judge(&with_removals(REPLACED_COUNT - 1), 15), Outcome::Unknown);
        assert_eq!(judge(&with_removals(REPLACED_COUNT), 5), Outcome::Unknown);
        let unconfirmed = Turnover { failed: Some("no answer".into()), ..with_removals(REPLACED_COUNT) };
        assert_eq!(judge(&unconfirmed, 15), Outcome::Unknown);
    }
}
