//! Plans the upgrade of one group for an occurrence, with the rights of whoever has set the schedule.

use std::collections::BTreeSet;

use futures::FutureExt as _;
use rollcall_ident::{GroupName, NodeName, Revision, ScheduleName};
use rollcall_planning::Cluster as _;
use rollcall_planning::upgrade::{Lists, WAIVED_AGE};
use rollcall_proto::v1::{self, UpgradeVerdict};
use rollcall_rollout::{
    Cause, GroupOutcome, GroupVerdict, PlannedUpgrade, Proposal, PutOff, Reason, RolloutStatus, Schedule,
    ScheduleRejection, ScheduleVerb, State, shortened,
};
use rollcall_upgrades::Refusal;
use rollcall_upgrades::upgrade::{Fate, VersionOptions};
use tokio::sync::OwnedSemaphorePermit;
use tokio::sync::mpsc::unbounded_channel;
use tokio::time::Instant;
use tonic::{Code, Status};

use super::host::{Host, PlanError};
use super::plan::{self, Planned, Ready};
use super::staged_offers::StagedOffers;
use crate::api::calls::{Api, Caller};
use crate::api::services::upload::{RECORD_TIMEOUT, confirm_copies};
use crate::duties::sessions::Sessions;
use crate::messages::convert;

/// BOUND: the characters of a problem in the log.
const MAX_PROBLEM: usize = 400;

/// One try for one group.
pub struct ScheduledUpgrade<'a> {
    pub name: &'a ScheduleName,
    pub schedule: &'a Schedule,
    pub occurrence: Revision,
    pub group: &'a GroupName,
    /// The state at the start of the try.
    pub state: &'a State,
}

enum Finding {
    Upgrade(Box<(v1::UpgradePlan, Ready)>),
    NoUpgrade(GroupOutcome, String),
}

impl ScheduledUpgrade<'_> {
    /// Starts the upgrade, or records why there is none. After an error, another try may succeed.
    pub async fn decide(&self, api: &Api, sessions: &Sessions, slot: OwnedSemaphorePermit) -> Result<(), Status> {
        // Only the repair of a broken member skips staging. The gates keep its version from the other members.
        let is_staged = self.state.groups().get(self.group).is_some_and(|group| self.schedule.spec.stages(group))
            && self.state.upgrade_awaiting_fix(self.group).is_none();
        let host = Host {
            staged: is_staged.then(|| StagedOffers::new(self.schedule, self.group)),
            api: api.clone(),
            consensus: api.consensus()?,
            sessions: sessions.clone(),
            caller: Caller::with_proof(self.schedule.proof, self.state.now().wall_time),
            awaits_locks: false,
            progress: unbounded_channel().0,
            _slot: slot,
        };
        let verdict = match self.find(&host, false).boxed().await? {
            Finding::Upgrade(found) => {
                // A plan has `next` if a further hop must follow.
                let outcome = if found.0.next.is_empty() { GroupOutcome::UpToDate } else { GroupOutcome::Waiting };
                let verdict = self.verdict(outcome, &found.0.next);
                return self.start(&host, *found, verdict).boxed().await;
            }
            Finding::NoUpgrade(outcome, why) => self.verdict(outcome, &why),
        };
        let has_deferred = self.state.groups().get(self.group).is_some_and(|group| !group.deferred.is_empty());
        if has_deferred && let Finding::Upgrade(found) = self.find(&host, true).boxed().await? {
            return self.start(&host, *found, verdict).boxed().await;
        }
        let note = ScheduleVerb::NoteGroup { occurrence: self.occurrence, group: self.group.clone(), verdict };
        api.commit(Proposal::internal(note.on(self.name)), Instant::now() + RECORD_TIMEOUT).await.map(drop)
    }

    fn verdict(&self, outcome: GroupOutcome, why: &str) -> GroupVerdict {
        let mut members = self.state.groups().get(self.group).into_iter().flat_map(|group| self.state.members(group));
        let has_older_hooks = members.any(|(_, service)| service.has_older_hooks());
        GroupVerdict { outcome, why: for_the_log(why), has_older_hooks }
    }

    async fn find(&self, host: &Host, only_catches_up: bool) -> Result<Finding, Status> {
        let planned = self.plan(host, only_catches_up).await;
        let error = match planned {
            // The members may differ only in what they are offered, and that is hidden.
            Ok(Finding::NoUpgrade(GroupOutcome::UpToDate, _))
            | Err(PlanError::Refused(Refusal::NoCommonVersion { .. } | Refusal::MayBeBehind { .. }))
                if let Some((outcome, why)) = host.staged.as_ref().and_then(StagedOffers::why_hidden) =>
            {
                return Ok(Finding::NoUpgrade(outcome, why));
            }
            Ok(finding) => return Ok(finding),
            Err(PlanError::Refused(Refusal::NothingToTake(why))) => {
                return Ok(Finding::NoUpgrade(GroupOutcome::Waiting, why));
            }
            Err(PlanError::Refused(Refusal::VersionFailed { version, rollout, fate, .. }))
                if fate == Fate::Undone || self.was_taken_back(&rollout) =>
            {
                let why = format!(
                    "it waits for a newer version, because the upgrade {rollout} to version {version} was taken back"
                );
                return Ok(Finding::NoUpgrade(GroupOutcome::Waiting, why));
            }
            Err(error) => error,
        };
        let may_pass = match &error {
            PlanError::Refused(
                Refusal::NoAnswer { .. } | Refusal::RolloutActive { .. } | Refusal::NotRepaired { .. },
            ) => true,
            // The patch may be changing a member's packages or lists.
            PlanError::Refused(Refusal::PlanRefused { .. } | Refusal::MayBeBehind { .. }) => self.is_patch_pending(),
            PlanError::Refused(_) | PlanError::Release(_) => false,
            PlanError::Call(status) => !matches!(
                status.code(),
                Code::PermissionDenied | Code::FailedPrecondition | Code::InvalidArgument | Code::NotFound
            ),
        };
        if may_pass { Err(error.into()) } else { Ok(self.after_refusal(error)) }
    }

    fn was_taken_back(&self, rollout: &str) -> bool {
        let upgrade = rollout.parse().ok().and_then(|id| self.state.rollouts().get(&id));
        upgrade.is_some_and(|upgrade| upgrade.status == RolloutStatus::RolledBack)
    }

    fn after_refusal(&self, error: PlanError) -> Finding {
        // There is no plan that could be checked for exclusions.
        let group = self.state.groups().get(self.group);
        if let Some(package) = group.and_then(|group| self.schedule.spec.excluded_package_of(self.state, group)) {
            return Finding::NoUpgrade(GroupOutcome::Withheld, format!("the schedule excludes {package}"));
        }
        Finding::NoUpgrade(GroupOutcome::Left, convert::for_people(&Status::from(error)))
    }

    fn is_patch_pending(&self) -> bool {
        self.schedule.running.as_ref().is_some_and(|running| {
            let status = running.patch.and_then(|id| self.state.status_of(id));
            !running.has_asked_machines() || status.is_some_and(|status| status.is_moving())
        })
    }

    async fn plan(&self, host: &Host, only_catches_up: bool) -> Result<Finding, PlanError> {
        let no_upgrade = |outcome, why: &str| Ok(Finding::NoUpgrade(outcome, why.to_owned()));
        if !self.state.groups().get(self.group).is_some_and(|group| self.schedule.upgrades(self.state, group)) {
            return no_upgrade(
                GroupOutcome::Withheld,
                "it has opted out, or the schedule does not select all its members",
            );
        }
        if !self.schedule.meets_windows_of(self.state, self.group) {
            return no_upgrade(GroupOutcome::Waiting, "a window or a freeze keeps it closed");
        }
        host.caller.authorize_routine_upgrade(self.state, self.group)?;
        let related_groups = self.state.trusted_groups_with_same_system_package(&self.state.groups()[self.group]);
        let paused = self.state.upgrade_awaiting_fix(self.group);
        let replaced_rollout = paused.map(|paused| paused.id.to_string());
        let intent = VersionOptions {
            is_scheduled: true,
            waives_age_after: Some(self.schedule.spec.waives_age_after()),
            only_catches_up,
            related_groups,
            replaced_rollout,
            ..VersionOptions::default()
        };
        let lists = if only_catches_up { Lists::Present } else { Lists::Refreshed };
        let Planned { plan, ready } = self.plan_with_least_waiver(host, &intent, lists).await?;
        let is_new = |ready: &Ready| {
            let target = &ready.upgrade.target;
            paused.is_none_or(|paused| target.version() != paused.target.version())
        };
        let Some(ready) = ready.filter(is_new) else {
            return match plan.verdict() {
                UpgradeVerdict::UpToDate => no_upgrade(GroupOutcome::UpToDate, ""),
                UpgradeVerdict::Waiting => {
                    no_upgrade(GroupOutcome::Waiting, "the members that lack its versions are out")
                }
                _ if intent.replaced_rollout.is_some() => {
                    no_upgrade(GroupOutcome::Left, "no newer version has appeared")
                }
                _ => Err(Status::aborted("another rollout has started").into()),
            };
        };
        if let Some((node, cause)) = self.objection_to(&plan, host)? {
            if matches!(cause, Cause::NotStaged { .. }) {
                let note = ScheduleVerb::NoteDependents { occurrence: self.occurrence, group: self.group.clone() };
                host.api.commit(Proposal::internal(note.on(self.name)), Instant::now() + RECORD_TIMEOUT).await?;
                return no_upgrade(GroupOutcome::Waiting, &format!("on {node}, {}", Reason::from(cause)));
            }
            let is_chosen = matches!(cause, Cause::PackageHeld { .. } | Cause::PackageExcluded { .. });
            let outcome = if is_chosen { GroupOutcome::Withheld } else { GroupOutcome::Left };
            return no_upgrade(outcome, &format!("on {node}, {}", Reason::from(cause)));
        }
        if self.schedule.spec.patch.rules.is_security_only
            && !only_catches_up
            && !has_security_update(&plan, host).await?
        {
            return no_upgrade(GroupOutcome::Withheld, "none of its packages has a security update");
        }
        if let Some(risk) = self.risk_of_restart(&plan, host).await? {
            return no_upgrade(GroupOutcome::Left, &risk);
        }
        if !plan.routine || ready.upgrade.is_named {
            return no_upgrade(
                GroupOutcome::Left,
                &ScheduleRejection::UpgradeNeedsPerson(self.group.clone()).to_string(),
            );
        }
        Ok(Finding::Upgrade(Box::new((plan, ready))))
    }

    /// A version that has its age goes before one that needs the waiver, as long as the sources have it.
    async fn plan_with_least_waiver(
        &self,
        host: &Host,
        intent: &VersionOptions,
        lists: Lists,
    ) -> Result<Planned, PlanError> {
        let now = host.caller.wall_time();
        let planned = plan::make(host, self.group, intent, lists, now).boxed().await?;
        if !planned.plan.summary.ends_with(WAIVED_AGE) {
            return Ok(planned);
        }
        let strict = VersionOptions { waives_age_after: None, ..intent.clone() };
        match plan::make(host, self.group, &strict, Lists::Present, now).boxed().await {
            Ok(aged @ Planned { ready: Some(_), .. }) => Ok(aged),
            Ok(_) | Err(PlanError::Refused(_)) => Ok(planned),
            Err(error) => Err(error),
        }
    }

    /// A risk of a member's unit that the schedule does not accept. Without an answer, that is unknown.
    async fn risk_of_restart(&self, plan: &v1::UpgradePlan, host: &Host) -> Result<Option<String>, PlanError> {
        let query = v1::InventoryQuery { group: plan.group.clone(), risks: true, ..v1::InventoryQuery::default() };
        let (accepted, checked) = (&self.schedule.spec.patch.rules.accepted_risks, checked_members(plan));
        for node in host.inspect(query).await?.into_iter().filter(|node| checked.contains(node.name.as_str())) {
            if !node.inventory.problem.is_empty() {
                return Err(Status::unavailable(format!("{} has not named its risks", node.name)).into());
            }
            let mut risks = node.inventory.risks.into_iter().flat_map(|risks| risks.values).map(convert::scan::put_off);
            if let Some(PutOff { cause, remedy, .. }) = risks.find(|found| !accepted.contains(&found.risk)) {
                return Ok(Some(format!("on {}, {cause}: {remedy}", node.name)));
            }
        }
        Ok(None)
    }

    fn objection_to(&self, plan: &v1::UpgradePlan, host: &Host) -> Result<Option<(NodeName, Cause)>, Status> {
        let state = &host.view()?.state;
        let Some(group) = state.groups().get(self.group) else { return Ok(None) };
        for shared in &plan.package_plans {
            let packages = convert::package_plan(shared.plan.clone().unwrap_or_default())?;
            let mut nodes = shared.nodes.iter().filter_map(|name| state.node_named(&name.parse().ok()?));
            let objection = nodes.find_map(|node| {
                let unstaged = || host.staged.as_ref().and(self.schedule.objection_of_staging(state, node, &packages));
                Some((
                    node.name.clone(),
                    self.schedule.spec.objection_to(state, group, node, &packages).or_else(unstaged)?,
                ))
            });
            if objection.is_some() {
                return Ok(objection);
            }
        }
        Ok(None)
    }

    async fn start(
        &self,
        host: &Host,
        (plan, ready): (v1::UpgradePlan, Ready),
        verdict: GroupVerdict,
    ) -> Result<(), Status> {
        ready.release.spread(&host.consensus).boxed().await?;
        let state = host.view()?.state;
        let checked = checked_members(&plan);
        let members = state.groups().get(self.group).into_iter().flat_map(|group| state.members(group));
        let unplanned = members.filter(|(node, _)| !checked.contains(node.name.as_str()));
        let planned = PlannedUpgrade {
            occurrence: self.occurrence,
            upgrade: ready.upgrade,
            versions: for_the_log(&plan.summary) + host.staged.as_ref().map_or("", StagedOffers::remark),
            unplanned_nodes: unplanned.map(|(node, _)| node.id).collect(),
            verdict,
        };
        let proposal = self.schedule.proposal_of_setter(self.name, ScheduleVerb::StartUpgrade(Box::new(planned)));
        let proposal = Proposal { expected_revision: Some(ready.revision), ..proposal };
        host.api.commit(proposal, Instant::now() + RECORD_TIMEOUT).await?;
        confirm_copies(&host.consensus, &host.consensus.state(), &ready.release.ident).boxed().await
    }
}

fn checked_members(plan: &v1::UpgradePlan) -> BTreeSet<&str> {
    plan.members.iter().flat_map(|members| &members.values).map(|member| member.node_name.as_str()).collect()
}

/// Whether a package of the plan has a security update on any member. Without an answer, that is unknown.
async fn has_security_update(plan: &v1::UpgradePlan, host: &Host) -> Result<bool, PlanError> {
    let changes = plan.package_plans.iter().flat_map(|shared| &shared.plan).flat_map(|packages| &packages.changes);
    let changed: BTreeSet<&String> = changes.map(|change| &change.name).collect();
    let updates = Some(v1::UpdatesQuery { security: true, ..v1::UpdatesQuery::default() });
    let answers = host
        .inspect(v1::InventoryQuery { group: plan.group.clone(), updates, ..v1::InventoryQuery::default() })
        .await?;
    let lists = || answers.iter().flat_map(|node| &node.inventory.updates);
    let pinned: BTreeSet<&String> = plan.pins.iter().flat_map(|pin| &pin.names).collect();
    // A library that the upgrade only needs is the patch's to update.
    let is_own = |update: &&v1::PackageUpdate| pinned.contains(&update.name) && changed.contains(&update.name);
    if lists().flat_map(|list| &list.packages).filter(is_own).any(|update| update.class == "security") {
        return Ok(true);
    }
    let checked = checked_members(plan);
    match answers.iter().find(|node| node.inventory.updates.is_none() && checked.contains(node.name.as_str())) {
        Some(silent) => Err(Status::unavailable(format!("{} has not named its security updates", silent.name)).into()),
        None => Ok(false),
    }
}

/// The text as one bounded line.
pub fn for_the_log(text: &str) -> String {
    shortened(&Vec::from_iter(text.lines().map(str::trim)).join("; "), MAX_PROBLEM)
}
