//! Runs `doctor` for the overview. Its checks scan the whole state and ask every peer, so no view waits for them long.

use std::sync::Arc;
use std::time::Duration;

use rollcall_ident::Revision;
use rollcall_proto::v1;
use rollcall_rollout::{CHECKS_OF_CONCERNS, Finding};
use tokio::sync::{Semaphore, watch};
use tokio::time::{Instant, timeout};

use crate::consensus::raft::Consensus;
use crate::duties::doctor::{self, Doctor};
use crate::host::task::spawn;

/// The pause between two runs is this many times the duration of the scan, within the two limits.
const PAUSE_FACTOR: u32 = 100;
const SHORTEST_PAUSE: Duration = Duration::from_secs(1);
const LONGEST_PAUSE: Duration = Duration::from_mins(2);

/// The pause while the state does not change. Peers and disks still can.
const IDLE_PAUSE: Duration = Duration::from_secs(10);

/// BOUND: how long the first view waits for a run.
const FIRST_WAIT: Duration = Duration::from_millis(100);

/// BOUND: findings in a view.
const MAX_FINDINGS: usize = 30;

struct Run {
    response: v1::DoctorResponse,
    /// The peers that were reachable at its start. Its findings hold only for as long as the same ones are.
    reachable: Vec<u64>,
    ended_at: Instant,
    pause: Duration,
}

/// The latest run.
pub struct Checks {
    doctor: Doctor,
    latest: watch::Sender<Option<Run>>,
    is_running: Arc<Semaphore>,
}

impl Checks {
    pub fn new(doctor: Doctor) -> Self {
        Self { doctor, latest: watch::Sender::new(None), is_running: Arc::new(Semaphore::new(1)) }
    }

    /// Starts a run if one is due, and returns the latest findings unless they are too old or a peer has come or gone since.
    pub async fn latest(
        &self,
        consensus: &Consensus,
        peers: &[v1::Peer],
        may_wait: bool,
    ) -> Option<v1::DoctorResponse> {
        let mut runs = self.latest.subscribe();
        let reachable: Vec<u64> = peers.iter().filter(|peer| peer.reachable).map(|peer| peer.peer_id).collect();
        let is_due = runs
            .borrow_and_update()
            .as_ref()
            .is_none_or(|run| run.reachable != reachable || run.is_outdated(consensus.applied().revision()));
        if is_due && let Ok(permit) = self.is_running.clone().try_acquire_owned() {
            let (consensus, doctor, latest) = (consensus.clone(), self.doctor.clone(), self.latest.clone());
            let reachable = reachable.clone();
            spawn(async move {
                latest.send_replace(Run::make(&consensus, &doctor, reachable).await);
                drop(permit);
            });
        }
        if is_due && may_wait {
            let _ = timeout(FIRST_WAIT, runs.changed()).await;
        }
        let holds = |run: &&Run| run.reachable == reachable && run.ended_at.elapsed() < 2 * LONGEST_PAUSE;
        runs.borrow().as_ref().filter(holds).map(|run| run.response.clone())
    }
}

impl Run {
    async fn make(consensus: &Consensus, doctor: &Doctor, reachable: Vec<u64>) -> Option<Self> {
        let mut diagnosis = doctor.examine(consensus, false).await.ok()?;
        // The overview shows the concerns from its own revision, with buttons.
        let state = consensus.state().state;
        let is_concern = |finding: &Finding| {
            CHECKS_OF_CONCERNS.contains(&finding.check) || state.has_problem(finding.check, &finding.subject)
        };
        diagnosis.findings.retain(|finding| !is_concern(finding));
        let more_count = diagnosis.findings.len().saturating_sub(MAX_FINDINGS);
        diagnosis.findings.truncate(MAX_FINDINGS);
        if let Some(last) = diagnosis.findings.last_mut().filter(|_| more_count > 0) {
            last.text += &format!("; `rollcall doctor` has {more_count} more");
        }
        let pause = (diagnosis.scan_time * PAUSE_FACTOR).clamp(SHORTEST_PAUSE, LONGEST_PAUSE);
        Some(Self { response: doctor::diagnosis(diagnosis), reachable, ended_at: Instant::now(), pause })
    }

    fn is_outdated(&self, applied: Revision) -> bool {
        let pause = if applied.0 > self.response.revision { self.pause } else { self.pause.max(IDLE_PAUSE) };
        self.ended_at.elapsed() >= pause
    }
}
