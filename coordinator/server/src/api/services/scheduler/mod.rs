//! The leader's part of an occurrence: it asks the machines as `TaskService` and `UpgradeService` do, and proposes the work.
//! After the work, it brings their scans.
//!
//! `apply` begins and ends occurrences, so a new leader has nothing to recover.

mod offers;
mod scans;
mod staging;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt as _;
use rollcall_ident::{GroupName, NodeId, Revision, ScheduleName};
use rollcall_rollout::{GroupVerdict, Proposal, ScheduleVerb, State, VersionSets};
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::{CancellationToken, DropGuard};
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
use crate::messages::convert;

/// BOUND: the delay after a failed try doubles between these limits. Each try refreshes the machines' package lists.
const FIRST_DELAY: Duration = Duration::from_secs(2);
const LONGEST_DELAY: Duration = Duration::from_mins(5);

/// BOUND: one write.
const WRITE_TIMEOUT: Duration = Duration::from_secs(10);

/// BOUND: how long a patch waits for the first plans of the upgrades, which it would disturb.
const LONGEST_WAIT_FOR_GROUPS: Duration = Duration::from_secs(60);

/// A part of an occurrence that needs the leader.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct DuePart {
    name: ScheduleName,
    occurrence: Revision,
    kind: PartKind,
}

/// ORDER: the patch's planner starts after those of the groups, and waits for their first tries.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum PartKind {
    /// Lasts for as long as the schedule has a follower, and belongs to no occurrence.
    Staging,
    /// What a follower's occurrence may install. Its other parts wait for that.
    Offers,
    /// The group, and since when it is due.
    Upgrade(GroupName, Revision),
    Patch,
    Scans,
}

struct Planner {
    _task: AbortOnDropHandle<()>,
    /// Is cancelled when its first try has ended.
    has_tried: CancellationToken,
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
        let mut planners: BTreeMap<DuePart, Planner> = BTreeMap::new();
        let slots = Arc::new(Semaphore::new(MAX_PLANS));
        let mut view = Some(applied.current());
        while let Some(current) = view {
            let due = due_parts(&current.state);
            planners.retain(|part, _| due.contains(part));
            for part in due {
                if planners.contains_key(&part) {
                    continue;
                }
                let earlier = planners.iter().filter(|(other, _)| {
                    part.kind == PartKind::Patch && other.name == part.name && other.kind != PartKind::Staging
                });
                let earlier: Vec<CancellationToken> = earlier.map(|(_, planner)| planner.has_tried.clone()).collect();
                let has_tried = CancellationToken::new();
                let first_try = has_tried.clone().drop_guard();
                let task =
                    spawn(self.clone().decide(consensus.clone(), part.clone(), slots.clone(), earlier, first_try));
                planners.insert(part, Planner { _task: AbortOnDropHandle::new(task), has_tried });
            }
            view = applied.changed().await;
        }
    }

    /// Begins after the first tries of the `earlier` planners, and drops `first_try` after its own.
    async fn decide(
        self,
        consensus: Consensus,
        part: DuePart,
        slots: Arc<Semaphore>,
        earlier: Vec<CancellationToken>,
        first_try: DropGuard,
    ) {
        let DuePart { name, occurrence, kind } = part.clone();
        let _ = timeout(LONGEST_WAIT_FOR_GROUPS, async {
            for has_tried in earlier {
                has_tried.cancelled().await;
            }
        })
        .await;
        let mut first_try = Some(first_try);
        let mut delay = FIRST_DELAY;
        let mut logged_problem = String::new();
        while let Err(failure) = self.try_once(&consensus, &part, &slots).boxed().await {
            let problem = for_the_log(&convert::for_people(&failure));
            let group = if let PartKind::Upgrade(group, _) = &kind { Some(group.clone()) } else { None };
            tracing::warn!(schedule = %name, group = group.as_ref().map(GroupName::as_str), problem, "can't go on yet");
            if failure.code() != Code::Aborted
                && problem != logged_problem
                && !matches!(kind, PartKind::Scans | PartKind::Staging)
            {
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
            drop(first_try.take());
            sleep(delay).await;
            delay = (delay * 2).min(LONGEST_DELAY);
        }
    }

    async fn try_once(&self, consensus: &Consensus, part: &DuePart, slots: &Arc<Semaphore>) -> Result<(), Status> {
        let DuePart { name, occurrence, kind } = part;
        let group = match kind {
            PartKind::Upgrade(group, _) => group,
            PartKind::Staging => return self.watch_staging(consensus, name).await,
            PartKind::Offers => return self.try_to_choose(consensus, name, *occurrence).await,
            PartKind::Patch => return self.try_to_patch(consensus, name, *occurrence).await,
            PartKind::Scans => return self.try_to_scan(consensus, name, *occurrence).await,
        };
        let slot = slots.clone().acquire_owned().await.expect("nothing closes the semaphore");
        let state = &consensus.state().state;
        let Some(schedule) = state.schedules().get(name) else { return Ok(()) };
        let upgrade = ScheduledUpgrade { name, schedule, occurrence: *occurrence, group, state };
        upgrade.decide(&self.api, &self.sessions, slot).await
    }

    async fn try_to_patch(
        &self,
        consensus: &Consensus,
        name: &ScheduleName,
        occurrence: Revision,
    ) -> Result<(), Status> {
        let state = consensus.state().state;
        let Some(schedule) = state.schedules().get(name) else { return Ok(()) };
        // A machine whose package manager is locked plans again in the patch, so nobody waits for it here.
        let patch = schedule.patch_with(&state, VersionSets::new());
        let (plans, survey) = ask(&self.api, &self.sessions, &patch, None, false).await?;
        let planned = plans.iter().filter(|machine| machine.patch.is_some());
        let planned_nodes: BTreeSet<NodeId> = planned.filter_map(|machine| machine.node_id.parse().ok()).collect();
        // Only a patch records a dead source.
        let has_dead_source = plans.iter().flat_map(|machine| &machine.patch).any(|plan| !plan.dead_sources.is_empty());
        // The plans lack a follower's repairs, and only a patch records the agents that are too old to follow.
        let needs_patch =
            patch.job.staged().is_some_and(|staged| !staged.fixes.is_empty() || !survey.too_old.is_empty());
        let proposal = if survey.busy_count() == 0 && !has_dead_source && !needs_patch {
            Proposal::internal(ScheduleVerb::NoteNoWork { occurrence, planned_nodes }.on(name))
        } else {
            let versions = if patch.job.staged().is_some() { VersionSets::new() } else { highest_versions(&survey)? };
            schedule.proposal_of_setter(name, ScheduleVerb::StartPatch { occurrence, versions, planned_nodes })
        };
        self.api.commit(proposal, Instant::now() + WRITE_TIMEOUT).await.map(drop)
    }
}

fn due_parts(state: &State) -> BTreeSet<DuePart> {
    let mut due = BTreeSet::new();
    for (name, schedule) in state.schedules().iter() {
        if schedule.as_staging.is_some() {
            due.insert(DuePart { name: name.clone(), occurrence: Revision(0), kind: PartKind::Staging });
        }
        let Some(running) = &schedule.running else { continue };
        let groups = schedule.unplanned_groups(state).map(|part| PartKind::Upgrade(part.group.clone(), part.due_since));
        let offers = schedule.undecided_occurrence(state).map(|_| PartKind::Offers);
        let patch = schedule.unplanned_occurrence(state).filter(|_| !schedule.lacks_offers()).map(|_| PartKind::Patch);
        let kinds = groups.chain(offers).chain(patch).chain(schedule.occurrence_to_scan().map(|_| PartKind::Scans));
        due.extend(kinds.map(|kind| DuePart { name: name.clone(), occurrence: running.revision, kind }));
    }
    due
}
