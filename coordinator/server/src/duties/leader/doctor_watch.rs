//! Runs `doctor`, and logs the start and the end of each error that lasts, so that it is a concern meanwhile.

use std::time::Duration;

use rollcall_rollout::{Command, LastingErrors, PeerStanding, ProblemChanges, State};
use tokio::time::{Instant, timeout};

use crate::consensus::proposals::propose;
use crate::consensus::raft::Consensus;
use crate::duties::doctor::Doctor;

/// The checks scan the whole state. The pause between two runs is this many times the duration of that scan, within the two
/// limits.
const PAUSE_FACTOR: u32 = 200;
const SHORTEST_PAUSE: Duration = Duration::from_secs(5);
const LONGEST_PAUSE: Duration = Duration::from_mins(1);

/// Runs while this peer is the leader.
pub(super) async fn run(consensus: Consensus, doctor: Doctor) {
    let mut errors = LastingErrors::default();
    let mut pause = SHORTEST_PAUSE;
    let mut applied = consensus.applied();
    let mut silent_count = 0;
    loop {
        // The concern about a peer ends when the peer is back, however long the pause is.
        if timeout(pause, applied.wait_until(|state| silent_peers(state) < silent_count)).await == Ok(false) {
            return;
        }
        silent_count = silent_peers(&consensus.state().state);
        let Ok(diagnosis) = doctor.examine(&consensus, true).await else { continue };
        let began_at = Instant::now();
        let changes = {
            let view = consensus.state();
            errors.follow(&view.state, doctor.clock.now(&consensus, &view).cluster_time, &diagnosis.findings)
        };
        pause = ((diagnosis.scan_time + began_at.elapsed()) * PAUSE_FACTOR).clamp(SHORTEST_PAUSE, LONGEST_PAUSE);
        if changes != ProblemChanges::default() {
            propose(&consensus, Command::NoteProblems(Box::new(changes))).await;
        }
    }
}

fn silent_peers(state: &State) -> usize {
    state.peers().values().filter(|peer| peer.standing == PeerStanding::Silent).count()
}
