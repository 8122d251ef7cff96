//! The server's part of `rollcall doctor`: checks the state, queries the peers, and merges the findings.
//!
//! # Invariants
//! - Any peer of a cluster answers, even without a majority. A failed query becomes a finding.
//! - It changes nothing.

mod agents;
mod alerts;
mod keys;
mod peers;
mod receivers;
mod releases;
mod response;

use std::collections::BTreeMap;

use rollcall_ident::{Revision, StableSort as _};
use rollcall_rollout::{Finding, REFUSED_AGENT_RETRY, STATE_CHECKS, Stamp, State, copy_advice, diagnose};
use tokio::time::Instant;

use crate::consensus::cluster_clock::ClusterClock;
use crate::consensus::raft::{Consensus, View};
use crate::duties::sessions::RefusedAgents;
use crate::host::environment::{run_blocking, wall_clock};
use peers::{Evidence, Host};

pub use response::diagnosis;

/// BOUND: the wait for a linearizable read. After it, the local state is checked instead.
const READ_TIMEOUT: std::time::Duration = std::time::Duration::from_millis(1_500);

/// The result of all checks.
#[derive(Debug)]
pub struct Diagnosis {
    /// The revision that was checked.
    pub revision: Revision,
    /// The worst first.
    pub findings: Vec<Finding>,
    /// How many checks were made.
    pub checks: usize,
    /// How many peers were asked.
    pub peers_asked: usize,
    /// How long the checks took, without the wait for the peers.
    pub scan_time: std::time::Duration,
}

/// What the checks need beside consensus.
#[derive(Clone)]
pub struct Doctor {
    pub clock: ClusterClock,
    pub refused_agents: RefusedAgents,
}

impl Doctor {
    /// Runs all checks. With `stale`, uses the local state without asking a majority.
    ///
    /// # Errors
    /// A check panicked.
    pub async fn examine(&self, consensus: &Consensus, stale: bool) -> Result<Diagnosis, tokio::task::JoinError> {
        let (read, members) = tokio::join!(confirmed(consensus, stale), consensus.members());
        let (view, is_confirmed) = read.map_or_else(|| (consensus.state(), stale), |view| (view, true));
        let (peers, of_releases, of_receivers, of_alertmanager) = tokio::join!(
            consensus.examine(&members),
            releases::examine(consensus, view.state.store()),
            receivers::examine(consensus, &view.state),
            alerts::missing_keys(consensus, &view.state)
        );
        let peers_asked = peers.len();
        let leader = if stale { consensus.active_leader() } else { *consensus.leadership().borrow() }
            .map(|leadership| leadership.peer);
        let now = Stamp { cluster_time: self.clock.now(consensus, &view).cluster_time, wall_time: wall_clock() };
        let (revision, me) = (view.revision, consensus.peer_id());
        let refused_clone =
            consensus.refused_clone().filter(|(at, _)| now.cluster_time.since(*at) < REFUSED_AGENT_RETRY);
        let refused_clone = refused_clone.map(|(_, message)| (message.to_string(), copy_advice(&view.state)));
        // ORDER: after the queries, whose refusals say it.
        let is_removed = consensus.is_removed();
        let has_moved =
            members.iter().any(|member| member.peer == me && member.address != consensus.advertised_address());
        let unrecorded_address = has_moved.then(|| consensus.advertised_address().to_owned());
        let refused_agents = self.refused_agents.recent();
        // The checks visit every node, so they must not block the runtime.
        let began_at = Instant::now();
        let looked = run_blocking(move || {
            let sessions = sessions_by_host(&view.state, &members);
            let hosts = members.iter().filter_map(|it| Some((it.peer, Host::of(&view.state, it.peer)?))).collect();
            let evidence = Evidence {
                me,
                leader,
                is_confirmed,
                revision,
                members,
                peers,
                sessions,
                is_removed,
                unrecorded_address,
                refused_clone,
                hosts,
            };
            let mut findings = evidence.findings();
            if is_removed {
                return findings;
            }
            let of_keys = keys::KeyEvidence { state: &view.state, members: &evidence.peers, now: now.wall_time };
            keys::CHECKS.iter().for_each(|check| check(&of_keys, &mut findings));
            findings.extend(of_releases);
            findings.extend(of_receivers);
            findings.extend(of_alertmanager);
            findings.extend(alerts::incomplete_silences(&view.state));
            findings.extend(agents::agent_too_old(&view.state, refused_agents));
            findings.extend(diagnose(&view.state, now));
            findings.stable_sort_by_key(|finding| finding.severity);
            findings
        });
        Ok(Diagnosis {
            revision,
            findings: looked.await?,
            checks: STATE_CHECKS
                + keys::CHECKS.len()
                + peers::CHECKS.len()
                + releases::CHECK_COUNT
                + agents::CHECK_COUNT
                + alerts::CHECK_COUNT
                + receivers::CHECK_COUNT,
            peers_asked,
            scan_time: began_at.elapsed(),
        })
    }
}

/// A linearizable read, unless `stale` is set or the read fails.
async fn confirmed(consensus: &Consensus, stale: bool) -> Option<View> {
    if stale {
        return None;
    }
    consensus.read(Instant::now() + READ_TIMEOUT).await.ok()
}

/// The number of sessions per peer, according to the log.
fn sessions_by_host(
    state: &State,
    members: &[crate::consensus::raft::MemberStatus],
) -> BTreeMap<rollcall_ident::PeerId, usize> {
    members.iter().map(|member| (member.peer, state.sessions_of(member.peer).count())).collect()
}
