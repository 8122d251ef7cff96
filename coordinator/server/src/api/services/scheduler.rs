//! The leader's part of an occurrence: it asks the machines as `TaskService` does, and proposes the patch.
//!
//! `apply` begins and ends occurrences, so a new leader has nothing to recover.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::FutureExt as _;
use rollcall_ident::{NodeId, Revision, UserName};
use rollcall_rollout::{Proposal, ScheduleVerb, VersionSets};
use tokio::time::{Instant, sleep};
use tokio_util::task::AbortOnDropHandle;
use tonic::{Code, Status};

use super::task_patch::ask;
use super::task_versions::highest_versions;
use crate::api::calls::Api;
use crate::consensus::proposals::propose;
use crate::consensus::raft::Consensus;
use crate::duties::sessions::Sessions;
use crate::host::task::spawn;

/// BOUND: the delay after a failed try doubles between these limits. Each try refreshes the machines' package lists.
const FIRST_DELAY: Duration = Duration::from_secs(2);
const LONGEST_DELAY: Duration = Duration::from_mins(5);

/// BOUND: one write.
const WRITE_TIMEOUT: Duration = Duration::from_secs(10);

/// BOUND: the characters of a problem in the log.
const MAX_PROBLEM: usize = 400;

/// Starts the patches of occurrences.
#[derive(Clone)]
pub struct Scheduler {
    /// Access to the state.
    pub api: Api,
    /// The agents that are connected to this peer.
    pub sessions: Sessions,
}

impl Scheduler {
    /// Runs while this peer is the leader. One occurrence's slow machines delay no other schedule.
    pub async fn run(self, consensus: Consensus) {
        let mut applied = consensus.applied();
        let mut planners = BTreeMap::new();
        let mut view = Some(applied.current());
        while let Some(current) = view {
            let schedules = current.state.schedules().iter();
            let due: BTreeSet<_> =
                schedules.filter_map(|(name, it)| Some((name.clone(), it.unplanned_occurrence()?))).collect();
            planners.retain(|key, _| due.contains(key));
            for key in due {
                planners.entry(key).or_insert_with_key(|(name, occurrence)| {
                    AbortOnDropHandle::new(spawn(self.clone().start_patch(
                        consensus.clone(),
                        name.clone(),
                        *occurrence,
                    )))
                });
            }
            view = applied.changed().await;
        }
    }

    async fn start_patch(self, consensus: Consensus, name: UserName, occurrence: Revision) {
        let mut delay = FIRST_DELAY;
        let mut logged_problem = String::new();
        while let Err(failure) = self.try_to_start(&consensus, &name, occurrence).boxed().await {
            let problem: String = failure.message().chars().take(MAX_PROBLEM).collect();
            tracing::warn!(schedule = %name, problem, "can't start the patch");
            if failure.code() != Code::Aborted && problem != logged_problem {
                logged_problem.clone_from(&problem);
                propose(&consensus, ScheduleVerb::NoteProblem { occurrence, problem }.on(&name)).await;
            }
            sleep(delay).await;
            delay = (delay * 2).min(LONGEST_DELAY);
        }
    }

    async fn try_to_start(&self, consensus: &Consensus, name: &UserName, occurrence: Revision) -> Result<(), Status> {
        let state = consensus.state().state;
        let Some(schedule) = state.schedules().get(name) else { return Ok(()) };
        // A machine whose package manager is locked plans again in the patch, so nobody waits for it here.
        let (plans, survey) =
            ask(&self.api, &self.sessions, &schedule.patch_with(&state, VersionSets::new()), false).await?;
        let planned = plans.iter().filter(|machine| machine.patch.is_some());
        let planned_nodes: BTreeSet<NodeId> = planned.filter_map(|machine| machine.node_id.parse().ok()).collect();
        // Only a patch records a dead source.
        let has_dead_source = plans.iter().flat_map(|machine| &machine.patch).any(|plan| !plan.dead_sources.is_empty());
        let proposal = if survey.busy_count() == 0 && !has_dead_source {
            Proposal::internal(ScheduleVerb::NoteNoWork { occurrence, planned_nodes }.on(name))
        } else {
            let versions = highest_versions(&survey)?;
            schedule.proposal_of_setter(name, ScheduleVerb::StartPatch { occurrence, versions, planned_nodes })
        };
        self.api.commit(proposal, Instant::now() + WRITE_TIMEOUT).await.map(drop)
    }
}
