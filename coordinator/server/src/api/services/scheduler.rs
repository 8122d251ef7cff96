//! The leader's part of an occurrence: it asks the machines as `TaskService` and `UpgradeService` do, and proposes the work.
//!
//! `apply` begins and ends occurrences, so a new leader has nothing to recover.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt as _;
use rollcall_ident::{GroupName, NodeId, Revision, UserName};
use rollcall_rollout::{GroupVerdict, Proposal, ScheduleVerb, State, VersionSets};
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::task::AbortOnDropHandle;
use tonic::{Code, Status};

use super::task_patch::ask;
use super::task_versions::highest_versions;
use super::upgrade::MAX_PLANS;
use super::upgrade::scheduled::{ScheduledUpgrade, for_the_log};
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

/// BOUND: how long a patch waits for the first plans of the upgrades, which it would disturb.
const LONGEST_WAIT_FOR_GROUPS: Duration = Duration::from_secs(60);

/// A part of an occurrence that needs a plan.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct DuePart {
    name: UserName,
    occurrence: Revision,
    /// The group to upgrade, and since when it is due. `None` for the patch.
    group: Option<(GroupName, Revision)>,
}

/// Starts the patches and the upgrades of occurrences.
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
        let slots = Arc::new(Semaphore::new(MAX_PLANS));
        let mut view = Some(applied.current());
        while let Some(current) = view {
            let due = due_parts(&current.state);
            planners.retain(|part, _| due.contains(part));
            for part in due {
                planners.entry(part).or_insert_with_key(|part| {
                    AbortOnDropHandle::new(spawn(self.clone().decide(consensus.clone(), part.clone(), slots.clone())))
                });
            }
            view = applied.changed().await;
        }
    }

    async fn decide(self, consensus: Consensus, part: DuePart, slots: Arc<Semaphore>) {
        let DuePart { name, occurrence, group } = part.clone();
        if group.is_none() {
            let have_had_a_try = |state: &State| {
                let mut parts =
                    state.schedules().get(&name).into_iter().flat_map(|schedule| schedule.unplanned_groups(state));
                parts.all(|part| !part.verdict.why.is_empty())
            };
            let _ = timeout(LONGEST_WAIT_FOR_GROUPS, consensus.applied().wait_until(have_had_a_try)).await;
        }
        let mut delay = FIRST_DELAY;
        let mut logged_problem = String::new();
        while let Err(failure) = self.try_once(&consensus, &part, &slots).boxed().await {
            let problem = for_the_log(failure.message());
            let group = group.clone().map(|(group, _)| group);
            tracing::warn!(schedule = %name, group = group.as_ref().map(GroupName::as_str), problem, "can't start the work yet");
            if failure.code() != Code::Aborted && problem != logged_problem {
                logged_problem.clone_from(&problem);
                let note = match group {
                    Some(group) => {
                        let verdict = GroupVerdict { why: problem, ..GroupVerdict::default() };
                        ScheduleVerb::NoteGroup { occurrence, group, verdict }
                    }
                    None => ScheduleVerb::NoteProblem { occurrence, problem },
                };
                propose(&consensus, note.on(&name)).await;
            }
            sleep(delay).await;
            delay = (delay * 2).min(LONGEST_DELAY);
        }
    }

    async fn try_once(&self, consensus: &Consensus, part: &DuePart, slots: &Arc<Semaphore>) -> Result<(), Status> {
        let DuePart { name, occurrence, group } = part;
        let Some((group, _)) = group else { return self.try_to_patch(consensus, name, *occurrence).await };
        let slot = slots.clone().acquire_owned().await.expect("nothing closes the semaphore");
        let state = &consensus.state().state;
        let Some(schedule) = state.schedules().get(name) else { return Ok(()) };
        let upgrade = ScheduledUpgrade { name, schedule, occurrence: *occurrence, group, state };
        upgrade.decide(&self.api, &self.sessions, slot).await
    }

    async fn try_to_patch(&self, consensus: &Consensus, name: &UserName, occurrence: Revision) -> Result<(), Status> {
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

fn due_parts(state: &State) -> BTreeSet<DuePart> {
    let mut due = BTreeSet::new();
    for (name, schedule) in state.schedules().iter() {
        let Some(running) = &schedule.running else { continue };
        let groups = schedule.unplanned_groups(state).map(|part| Some((part.group.clone(), part.due_since)));
        let parts = groups.chain(schedule.unplanned_occurrence(state).map(|_| None));
        due.extend(parts.map(|group| DuePart { name: name.clone(), occurrence: running.revision, group }));
    }
    due
}
