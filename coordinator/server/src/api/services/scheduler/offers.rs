//! Finds out what the machines of a follower are offered, has the rules decide what its night may install, and logs that.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use rollcall_ident::{GroupName, NodeId, Revision, ScheduleName, StableSort as _};
use rollcall_proto::v1;
use rollcall_rollout::{
    Following, KeepGoingOrder, Node, Offer, OfferKey, PatchRules, PendingPackage, Proposal, RolloutStatus, Schedule,
    ScheduleVerb, StagingTrouble, State, VersionSets, dependency_wait, passed_versions,
};
use rollcall_upgrades::Manager;
use tokio::time::{Instant, timeout};
use tonic::Status;

use super::staging::Survey;
use super::{Scheduler, WRITE_TIMEOUT};
use crate::api::services::current_scans::{ask_machines, await_scans};
use crate::api::services::task_patch::ask;
use crate::consensus::proposals::propose;
use crate::consensus::raft::Consensus;
use crate::messages::convert::{self, parse_package_names, scan};

/// BOUND: how late the wait for staging sees that time has passed.
const POLL_INTERVAL: Duration = Duration::from_secs(2);

/// BOUND: the offers of one night, which are one entry. The others wait for the next night.
const MAX_OFFER_BYTES: usize = 768 * 1024;

/// BOUND: the suspect packages for which one broken machine seeks a fix.
const MAX_FIXED: usize = 50;

type Offers = BTreeMap<OfferKey, Offer>;
type Plans = BTreeMap<NodeId, v1::PatchPlan>;

impl Scheduler {
    pub(super) async fn try_to_choose(
        &self,
        consensus: &Consensus,
        name: &ScheduleName,
        occurrence: Revision,
    ) -> Result<(), Status> {
        self.await_staging(consensus, name, occurrence).await;
        let state = consensus.state().state;
        let Some((schedule, follow)) =
            state.schedules().get(name).and_then(|own| Some((own, own.spec.follows.as_ref()?)))
        else {
            return Ok(());
        };
        let newest = self.plans_of_newest(&state, schedule).await?;
        let mut pending = self.pending_packages(&state, schedule, &newest).await?;
        // ORDER: last, so that these are the versions that staging runs now.
        let Survey { silent, phased } = self.survey_staging(consensus, &follow.staging).await?;
        for (key, package) in &mut pending {
            package.is_phased_in_staging = phased.contains(&(key.platform.clone(), key.name.clone()));
        }

        let view = consensus.state();
        let state = &view.state;
        let now = self.api.now(consensus, &view);
        let Some(schedule) = state.schedules().get(name) else { return Ok(()) };
        let is_well = schedule.staging(state).is_some_and(|(staging, _)| staging.trouble_as_staging(state).is_none());
        if let Some(silent) = silent.as_ref().filter(|_| is_well && schedule.has_time_for_staging(now.wall_time)) {
            return Err(Status::unavailable(format!("{silent} of {} has not named its versions", follow.staging)));
        }
        if !is_well && schedule.awaits_staging(state, now) {
            return Err(Status::aborted("staging has changed"));
        }
        let Some(following) = Following::of(state, schedule, silent.map(StagingTrouble::Silent), now.wall_time) else {
            return Ok(());
        };
        let mut offers: Offers =
            pending.iter().map(|(key, package)| (key.clone(), following.decide(key, package))).collect();
        add_new_packages(&mut offers, &following, &newest);
        add_waits_of_predecessors(&mut offers, &pending);
        if offers.values().any(|offer| offer.wait.is_some()) && offers.values().any(|offer| offer.passed.is_some()) {
            let bound = self.plans_of_passed(state, schedule, &following, &newest, &mut offers).await?;
            mark_dependents(&mut offers, &follow.staging, &newest, &bound);
        }
        let fixes = self.fixes(state, schedule, &newest).await?;
        let note = ScheduleVerb::NoteOffers { occurrence, chosen_at: view.revision, offers: first_of(offers), fixes };
        self.api.commit(Proposal::internal(note.on(name)), Instant::now() + WRITE_TIMEOUT).await.map(drop)
    }

    /// Two schedules with the same window begin together. A version that staging is about to replace may be gone from the sources.
    async fn await_staging(&self, consensus: &Consensus, name: &ScheduleName, occurrence: Revision) {
        let mut applied = consensus.applied();
        loop {
            let view = applied.current();
            let now = self.api.now(consensus, &view);
            let waiting = view.state.schedules().get(name).filter(|schedule| schedule.awaits_staging(&view.state, now));
            let Some((running, follow)) = waiting.and_then(|own| own.running.as_ref().zip(own.spec.follows.as_ref()))
            else {
                return;
            };
            if running.problem.is_empty() && !running.has_asked_machines() {
                let problem = format!("it waits until {} has ended its night, and is well", follow.staging);
                propose(consensus, ScheduleVerb::NoteProblem { occurrence, problem }.on(name)).await;
            }
            if let Ok(None) = timeout(POLL_INTERVAL, applied.changed()).await {
                return;
            }
        }
    }

    /// What each machine would install without staging. This refreshes their lists.
    async fn plans_of_newest(&self, state: &State, schedule: &Schedule) -> Result<Plans, Status> {
        let (plans, _) =
            ask(&self.api, &self.sessions, &schedule.patch_with(state, VersionSets::new()), None, false).await?;
        Ok(plans.into_iter().filter_map(|machine| machine.node_id.parse().ok().zip(machine.patch)).collect())
    }

    /// The updates of its machines, and those of the groups that it shares with staging.
    async fn pending_packages(
        &self,
        state: &State,
        schedule: &Schedule,
        newest: &Plans,
    ) -> Result<BTreeMap<OfferKey, PendingPackage>, Status> {
        let staged =
            state.groups().values().filter(|group| schedule.upgrades(state, group) && schedule.spec.stages(group));
        let groups: BTreeSet<&GroupName> = staged.map(|group| &group.name).collect();
        let own: BTreeSet<NodeId> = schedule.patch_with(state, VersionSets::new()).nodes;
        let is_asked = |node: &&Node| {
            let is_involved = own.contains(&node.id) || node.services.keys().any(|group| groups.contains(group));
            is_involved && node.session().is_some() && node.out.is_none() && state.inability_of(node).is_none()
        };
        let asked = state.nodes().values().filter(is_asked).map(|node| node.id).collect();
        let is_excluded = schedule.spec.exclusion_test();
        let mut pending: BTreeMap<OfferKey, PendingPackage> = BTreeMap::new();
        for (id, answer) in await_scans(&self.api, &self.sessions, v1::UpdatesQuery::default(), asked).await? {
            let Some(support) = &state.nodes()[&id].task_support else { continue };
            let planned: BTreeSet<&String> =
                newest.get(&id).iter().flat_map(|plan| &plan.changes).map(|change| &change.name).collect();
            for row in answer.updates.into_iter().flat_map(|list| list.packages) {
                let group = row.group.parse::<GroupName>().ok();
                let is_taken = group.as_ref().map_or(own.contains(&id), |group| groups.contains(group));
                let is_wanted = !schedule.spec.patch.rules.is_security_only
                    || row.class == "security"
                    || planned.contains(&row.name);
                // A group's upgrade may remove packages, which a patch does not.
                let can_be_installed = row.status == "pending" || (row.status == "blocked" && group.is_some());
                if !(is_taken && is_wanted && can_be_installed)
                    || scan::names_of(&row.name).into_iter().any(&is_excluded)
                {
                    continue;
                }
                let key = OfferKey { platform: support.platform.clone(), name: row.name.clone(), group };
                let words = [&[row.name.clone(), row.installed.clone()], &row.newer_versions[..]].concat();
                if let Some((name, successor)) = successor_in(&row) {
                    pending.entry(OfferKey { name, ..key }).or_insert(successor);
                } else if !row.newer_versions.is_empty() && parse_package_names(&words).is_ok() {
                    merge(pending.entry(key).or_default(), row, Manager::of_platform(&support.platform));
                }
            }
        }
        Ok(pending)
    }

    /// What each machine would install of the versions that have passed. An older version may need other new packages than the
    /// newest, so the first question leaves those to the solver.
    async fn plans_of_passed(
        &self,
        state: &State,
        schedule: &Schedule,
        following: &Following<'_>,
        newest: &Plans,
        offers: &mut Offers,
    ) -> Result<Plans, Status> {
        let rules = &schedule.spec.patch.rules;
        let asked = Vec::from_iter(
            newest.iter().filter(|(_, plan)| !(plan.changes.is_empty() && plan.left_out.is_empty())).map(|(id, _)| *id),
        );
        let upgrades = passed_versions(offers.iter().filter(|(_, offer)| !offer.installed.is_empty()));
        if upgrades.values().all(BTreeMap::is_empty) {
            return Ok(Plans::new());
        }
        let plans = self.plans_for(state, rules, (&upgrades, false), &asked).await?;
        add_new_packages(offers, following, &plans);
        let passed = passed_versions(offers.iter());
        let is_final = |plan: &v1::PatchPlan| {
            let set = passed.get(&plan.platform);
            plan.changes
                .iter()
                .all(|change| change.from == change.to || set.and_then(|set| set.get(&change.name)) == Some(&change.to))
        };
        if plans.len() == asked.len() && plans.values().all(is_final) {
            return Ok(plans);
        }
        self.plans_for(state, rules, (&passed, true), &asked).await
    }

    /// Asks for plans without a refresh. With `lists_all`, the sets also bind new packages.
    async fn plans_for(
        &self,
        state: &State,
        rules: &PatchRules,
        (sets, lists_all): (&VersionSets, bool),
        nodes: &[NodeId],
    ) -> Result<Plans, Status> {
        let order = KeepGoingOrder { barred: BTreeMap::new(), takes_unlisted: false, puts_off_risks: true, lists_all };
        let mut patch = convert::patch_query(rules, sets, true, Some(&order));
        patch.keep_going.get_or_insert_default().keeps_lists = true;
        // The peer waits longer for a question that may refresh, as it must for any plan.
        let query = v1::InventoryQuery { patch: Some(patch), refresh: true, ..v1::InventoryQuery::default() };
        let answers = ask_machines(&self.api, &self.sessions, state, query, nodes).await?;
        Ok(answers.into_iter().filter_map(|(id, answer)| Some((id, answer.patch?))).collect())
    }

    /// The newer versions of the suspect packages on the machines that a patch has broken, with what those need.
    async fn fixes(&self, state: &State, schedule: &Schedule, newest: &Plans) -> Result<VersionSets, Status> {
        let paused = Vec::from_iter(state.tasks().values().filter(|task| task.status == RolloutStatus::Paused));
        let mut fixes = rollcall_upgrades::VersionSets::default();
        for (id, plan) in newest.iter().filter(|(id, _)| paused.iter().any(|patch| patch.has_broken(**id))) {
            let suspects = state.nodes().get(id).map(|node| state.barred_versions_on(node)).unwrap_or_default();
            let replaced =
                plan.changes.iter().filter(|change| change.from != change.to && suspects.contains_key(&change.name));
            let packages = Vec::from_iter(replaced.take(MAX_FIXED).map(|change| change.name.clone()));
            if packages.is_empty() {
                continue;
            }
            let rules = PatchRules { packages, ..schedule.spec.patch.rules.clone() };
            for fix in self.plans_for(state, &rules, (&VersionSets::new(), false), &[*id]).await?.into_values() {
                fixes.add(&fix.platform, fix.changes.iter().map(|change| (change.name.as_str(), change.to.as_str())));
            }
        }
        Ok(convert::parse_sets(&rollcall_planning::patch::sets_to_wire(&fixes))?)
    }
}

/// With dnf, a new package may make an installed one obsolete. The row then offers `NAME=VERSION`.
fn successor_in(row: &v1::PackageUpdate) -> Option<(String, PendingPackage)> {
    let (name, version) = row.offered.split_once('=')?;
    parse_package_names(&[row.name.clone(), name.to_owned(), version.to_owned()]).ok()?;
    let (offered, predecessor) = (vec![version.to_owned()], Some(row.name.clone()));
    Some((name.to_owned(), PendingPackage { offered, predecessor, ..PendingPackage::default() }))
}

/// A scan names the obsolete package, and not its successor.
fn add_waits_of_predecessors(offers: &mut Offers, pending: &BTreeMap<OfferKey, PendingPackage>) {
    for (key, name) in pending.iter().filter_map(|(key, package)| Some((key, package.predecessor.clone()?))) {
        if let Some(waiting) = offers.get(key).filter(|offer| offer.passed.is_none()).cloned() {
            offers.entry(OfferKey { name, ..key.clone() }).or_insert(waiting);
        }
    }
}

/// Adds what one machine has and is offered.
fn merge(package: &mut PendingPackage, row: v1::PackageUpdate, manager: Manager) {
    if package.installed.is_empty() || manager.compare(&row.installed, &package.installed).is_gt() {
        package.installed = row.installed;
    }
    let further = Vec::from_iter(row.newer_versions.into_iter().filter(|version| !package.offered.contains(version)));
    if !further.is_empty() {
        package.offered.extend(further);
        package.offered.stable_sort_by(|left, right| manager.compare(right, left));
    }
}

/// Decides about the packages that these plans would install for the first time.
fn add_new_packages(offers: &mut Offers, following: &Following<'_>, plans: &Plans) {
    for plan in plans.values() {
        for change in plan.changes.iter().filter(|change| change.from.is_empty()) {
            let key = OfferKey { platform: plan.platform.clone(), name: change.name.clone(), group: None };
            if !offers.contains_key(&key)
                && parse_package_names(&[key.platform.clone(), key.name.clone(), change.to.clone()]).is_ok()
            {
                let others = offers.iter().filter(|(other, _)| other.platform == plan.platform).map(|(_, offer)| offer);
                let offer = following.decide_new(&key, &change.to, others);
                offers.insert(key, offer);
            }
        }
    }
}

/// Marks the versions that have passed, but that a machine can install only together with one that has not.
fn mark_dependents(offers: &mut Offers, staging: &ScheduleName, newest: &Plans, bound: &Plans) {
    let blocked_in = |plan: &v1::PatchPlan| -> BTreeSet<String> {
        plan.left_out.iter().filter(|package| package.reason == "blocked").map(|package| package.name.clone()).collect()
    };
    let mut dependents = BTreeSet::new();
    for (id, plan) in bound {
        let names = &blocked_in(plan) - &newest.get(id).map(blocked_in).unwrap_or_default();
        dependents.extend(names.into_iter().map(|name| OfferKey {
            platform: plan.platform.clone(),
            name,
            group: None,
        }));
    }
    for key in dependents {
        if let Some(offer) = offers.get(&key).filter(|offer| offer.passed.is_some()) {
            let wait = Some(dependency_wait(staging, offers.iter(), &key));
            offers.insert(key, Offer { wait, ..offer.clone() });
        }
    }
}

/// As many as fit into one entry, those that have passed first.
fn first_of(offers: Offers) -> Vec<(OfferKey, Offer)> {
    let mut offers = Vec::from_iter(offers);
    offers.stable_sort_by_key(|(_, offer)| offer.passed.is_none());
    let mut bytes = 0;
    offers.retain(|offer| {
        bytes += bincode::sealed_len(offer);
        bytes <= MAX_OFFER_BYTES
    });
    offers
}
