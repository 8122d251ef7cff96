//! Records the current leader and each voter's standing in the log, for the quorum guard.

use std::time::Duration;

use rollcall_ident::PeerId;
use rollcall_rollout::{Command, PeerStanding, State};
use tokio::time::sleep;

use crate::consensus::proposals::propose;
use crate::consensus::raft::{Consensus, MemberStatus};

/// Interval between checks. Only changes are written to the log.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// BOUND: how long a voter may be silent before it counts as unavailable. This covers three consecutive elections.
/// Until then the quorum guard still counts the voter.
const SILENT_MS: u64 = 2_000;

/// BOUND: a caught-up voter counts as lagging once it is more than `LAGGING` entries behind, and as caught up again at
/// `CAUGHT_UP` or fewer. The gap prevents flapping under load. A lagging voter needs seconds to acknowledge a new
/// entry.
const LAGGING: u64 = 5_000;
const CAUGHT_UP: u64 = 256;

/// Checks the voters while this peer is the leader.
pub(super) async fn run(consensus: Consensus) {
    let me = consensus.peer_id();
    loop {
        if let Some(standings) = changed_standings(&consensus, me) {
            tracing::debug!(?standings, "the voters' standings have changed");
            propose(&consensus, Command::NotePeers { leader: me, standings }).await;
        }
        sleep(CHECK_INTERVAL).await;
    }
}

/// Returns the voters' standings if they or the leader differ from what the state records.
///
/// The state is released before the caller awaits. Dropping an old state frees everything that was replaced since,
/// which blocks the thread.
fn changed_standings(consensus: &Consensus, me: PeerId) -> Option<Vec<(PeerId, PeerStanding)>> {
    let state = consensus.state().state;
    let standings = standings(&consensus.members_here(), consensus.status().last_log.0, &state, me)?;
    differs_from_state(&state, me, &standings).then_some(standings)
}

/// Returns each voter's standing, or `None` while a new leader still waits for a voter's first response.
fn standings(
    members: &[MemberStatus],
    last_log: u64,
    state: &State,
    me: PeerId,
) -> Option<Vec<(PeerId, PeerStanding)>> {
    let voters = members.iter().filter(|member| member.voter && state.peers().contains_key(&member.peer));
    voters
        .map(|member| {
            if member.peer == me {
                return Some((me, PeerStanding::CaughtUp));
            }
            let was = state.peers().get(&member.peer).map(|peer| peer.standing);
            let is_silent = member.last_heard_ms.is_none_or(|ms| ms > SILENT_MS);
            let standing = match member.matched {
                _ if is_silent => PeerStanding::Silent,
                None => return None,
                Some(matched) => {
                    let lag = last_log.saturating_sub(matched.0);
                    let limit = if was == Some(PeerStanding::CaughtUp) { LAGGING } else { CAUGHT_UP };
                    if lag <= limit { PeerStanding::CaughtUp } else { PeerStanding::Lagging }
                }
            };
            Some((member.peer, standing))
        })
        .collect()
}

/// Whether the state records a different leader or different standings.
fn differs_from_state(state: &State, me: PeerId, standings: &[(PeerId, PeerStanding)]) -> bool {
    let noted = state.peers().values().map(|peer| (peer.id, peer.standing));
    let named = |id| standings.iter().find(|(peer, _)| *peer == id).map_or(PeerStanding::Learner, |(_, it)| *it);
    state.leader() != Some(me) || noted.into_iter().any(|(peer, standing)| standing != named(peer))
}

#[cfg(test)]
mod tests {
    use rollcall_ident::{ClusterId, Revision};
    use rollcall_rollout::{LogEntry, Proposal};

    use super::*;

    fn state_with_peers() -> State {
        let mut state = State::default();
        let address = |n: u64| format!("p{n}:1");
        let init = Command::InitCluster { cluster_id: ClusterId([1; 16]) };
        let peers = [1, 3, 4].map(|n| Command::AddPeer { address: address(n) });
        for (n, command) in (1..).zip([init].into_iter().chain(peers)) {
            let entry = LogEntry::new(state.now(), Proposal::internal(command));
            state.apply(Revision(n), &entry).outcome.unwrap();
        }
        state
    }

    fn member(peer: u64, last_heard_ms: Option<u64>, matched: Option<u64>) -> MemberStatus {
        MemberStatus {
            peer: PeerId(peer),
            address: String::new(),
            voter: true,
            leader: peer == 1,
            last_heard_ms,
            matched: matched.map(Revision),
            problem: None,
        }
    }

    #[test]
    fn standings_are_proposed_once_all_are_known_and_only_on_change() {
        let mut state = state_with_peers();
        let at = |members: &[MemberStatus], state: &State| standings(members, 10_000, state, PeerId(1));
        let new_leader = [member(1, Some(0), None), member(3, Some(10), None), member(4, Some(10), Some(10_000))];
        assert_eq!(at(&new_leader, &state), None, "peer 3 hasn't answered yet");
        let known = [member(1, Some(0), None), member(3, Some(2_001), None), member(4, Some(10), Some(9_000))];
        let proposed = at(&known, &state).unwrap();
        let expected = [PeerStanding::CaughtUp, PeerStanding::Silent, PeerStanding::Lagging];
        assert_eq!(proposed.iter().map(|(_, standing)| *standing).collect::<Vec<_>>(), expected);
        assert!(differs_from_state(&state, PeerId(1), &proposed));
        let note = Command::NotePeers { leader: PeerId(1), standings: proposed.clone() };
        state.apply(Revision(9), &LogEntry::new(state.now(), Proposal::internal(note))).outcome.unwrap();
        assert!(!differs_from_state(&state, PeerId(1), &proposed), "an idle cluster writes nothing");
        assert!(differs_from_state(&state, PeerId(3), &proposed), "a new leader is a change");
    }

    #[test]
    fn standing_does_not_flap_under_load() {
        let mut state = state_with_peers();
        let with = |missing: u64, state: &State| {
            let members = [member(1, Some(0), None), member(3, Some(1), Some(10_000 - missing))];
            standings(&members, 10_000, state, PeerId(1)).unwrap()[1].1
        };
        assert_eq!(with(257, &state), PeerStanding::Lagging, "it has never been caught up");
        assert_eq!(with(256, &state), PeerStanding::CaughtUp);
        let standings = vec![(PeerId(3), PeerStanding::CaughtUp)];
        let note = Command::NotePeers { leader: PeerId(1), standings };
        state.apply(Revision(9), &LogEntry::new(state.now(), Proposal::internal(note))).outcome.unwrap();
        assert_eq!(with(5_000, &state), PeerStanding::CaughtUp);
        assert_eq!(with(5_001, &state), PeerStanding::Lagging);
    }
}
