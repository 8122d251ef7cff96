//! What the machine's risks mean for a patch, which then does less.
//!
//! A member of another cluster restarts as a whole: its further units restart only in a turn that drains and restarts the
//! group that guards it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rollcall_ident::{Accepted, GroupName, Risk};
use rollcall_packages::{PatchWish, is_unit_among};
use rollcall_steps::{Job, PatchJob, PatchRules, TaskOrder, TaskTurn};
use tokio::time::Instant;

use super::planner::Planner;
use crate::service::risks::{Findings, PutOff, Search, await_short_jobs, guards_of_further_units, running_jobs};
use crate::service::sample::has_own_guard;

/// The risks that a schedule accepts. `None` for a person's patch.
pub(super) fn accepted_by_schedule(rules: &PatchRules) -> Option<&[String]> {
    rules.keep_going.as_ref()?.accepted_risks.as_deref()
}

/// `None` if the patch seeks no risks. A rollback would take the damage for one.
fn accepted_risks(rules: &PatchRules) -> Option<Accepted> {
    let Some(of_schedule) = accepted_by_schedule(rules) else {
        return rules.guards.clone().filter(|_| rules.rollback.is_none());
    };
    Some(of_schedule.iter().cloned().chain(rules.guards.iter().flat_map(Accepted::names)).collect())
}

/// A night has its whole window to wait for a job.
fn heeds_jobs_briefly(rules: &PatchRules) -> bool {
    accepted_by_schedule(rules).is_none()
        && accepted_risks(rules).is_some_and(|accepted| !accepted.has_risk(Risk::RunningJob.name()))
}

impl Planner {
    /// The risks that are not `accepted`.
    pub async fn risks(&self, accepted: &Accepted, deadline: Option<Instant>) -> Findings {
        self.search().find(accepted, deadline).await
    }

    pub(super) fn search(&self) -> Search {
        let node = Arc::clone(&self.node);
        Search { node, guarded_units: self.guarded_units(), started_units: self.started_units() }
    }

    fn guarded_units(&self) -> Vec<String> {
        self.units_of(|group| self.services.managed[group].current_release().is_ok_and(|it| has_own_guard(&it)))
    }

    /// The groups that guard each further unit of a cluster's member.
    async fn guards_by_unit(&self) -> Result<BTreeMap<String, Vec<GroupName>>, String> {
        let groups_with = |guards: Vec<String>| {
            let has_guard = |group: &&GroupName| self.unit_of(group).is_some_and(|unit| guards.contains(&unit));
            self.services.managed.keys().filter(has_guard).cloned().collect()
        };
        let guards = guards_of_further_units(&self.guarded_units()).await?;
        Ok(guards.into_iter().map(|(unit, guards)| (unit, groups_with(guards))).collect())
    }

    fn unit_of(&self, group: &GroupName) -> Option<String> {
        self.units_of(|other| other == group).pop()
    }

    /// The groups that must restart with these units.
    pub(super) async fn guards_of(&self, units: &[String]) -> Result<BTreeSet<GroupName>, String> {
        let guards = self.guards_by_unit().await?;
        Ok(units.iter().filter_map(|unit| guards.get(unit)).flatten().cloned().collect())
    }

    /// The rules that also spare each further unit of a member whose guard can't restart.
    async fn spare_unless(
        &self,
        rules: &PatchRules,
        can_restart: impl Fn(&GroupName) -> bool,
    ) -> Result<PatchRules, String> {
        let mut rules = rules.clone();
        for (unit, guards) in self.guards_by_unit().await? {
            if !guards.iter().all(&can_restart) {
                rules.no_restart.push(glob::Pattern::escape(&unit));
            }
        }
        Ok(rules)
    }

    /// The job for the restarts in `turn`. A further unit whose restart no plan has foreseen waits for the next patch.
    pub(super) async fn job_for_restarts(&self, job: &PatchJob, turn: &TaskTurn) -> Result<PatchJob, String> {
        let job = self.restricted_job(job)?;
        Ok(PatchJob { rules: self.spare_unless(&job.rules, |group| turn.covers_group(group)).await?, ..job })
    }

    /// Looks for risks anew, unless the patch keeps those of an earlier one. A dry run has no `rollout`.
    pub(super) async fn find_put_off(&self, rules: &PatchRules, rollout: &str) -> Result<PutOff, String> {
        let Some(accepted) = accepted_risks(rules) else { return self.last_put_off(rules) };
        let Findings { risks, unknown } = self.risks(&accepted, None).await;
        if let Some(unknown) = unknown.first() {
            return Err(format!("can't tell the risks of {unknown}"));
        }
        // A night's first plan is stored, because a machine without work gets no other.
        let has_turn = self.node.sequencer.read(|sequence| sequence.tasks.turn().is_some());
        if rollout.is_empty() && (has_turn || accepted_by_schedule(rules).is_none()) {
            return Ok(PutOff::of_dry_run(risks));
        }
        Ok(PutOff::note(&self.folders, risks, rules.reboot, rollout)?.without(&accepted))
    }

    /// Before the reboot of a person's patch, waits a little for the jobs that are at work. Returns whether any outlasts
    /// that, and thus puts the reboot off.
    pub(super) async fn puts_reboot_off_for_jobs(&self, order: &TaskOrder) -> Result<bool, String> {
        if !matches!(&order.job, Job::Patch(job) if heeds_jobs_briefly(&job.rules)) {
            return Ok(false);
        }
        let jobs = await_short_jobs().await?;
        if jobs.is_empty() {
            return Ok(false);
        }
        PutOff::note_jobs(&self.folders, jobs, &order.id.rollout.to_string()).map(|()| true)
    }

    /// For the plan of a person's patch that reboots.
    pub(super) async fn warnings_about_jobs(rules: &PatchRules) -> Vec<String> {
        let jobs = if heeds_jobs_briefly(rules) { running_jobs().await.unwrap_or_default() } else { Vec::new() };
        jobs.iter().map(|job| job.in_words("unless it ends in time, this puts off the reboot", None)).collect()
    }

    /// The rules and the wish that the risks leave.
    pub(super) async fn restricted_wish(
        &self,
        rules: &PatchRules,
        put_off: &PutOff,
    ) -> Result<(PatchRules, PatchWish), String> {
        let rules = put_off.restrict(rules);
        let spared = self.spared_units(&rules);
        let is_spared =
            |unit: String| is_unit_among(&unit, &spared) || is_unit_among(unit.trim_end_matches(".service"), &spared);
        let rules = self.spare_unless(&rules, |group| !self.unit_of(group).is_some_and(is_spared)).await?;
        let wish = PatchWish { put_off: put_off.packages(), ..self.wish(&rules).await? };
        Ok((rules, wish))
    }

    /// The job with the rules of its last plan. The installation itself may have changed what a new look would find.
    pub(super) fn restricted_job(&self, job: &PatchJob) -> Result<PatchJob, String> {
        Ok(PatchJob { rules: self.last_put_off(&job.rules)?.restrict(&job.rules), ..job.clone() })
    }

    /// What the last plan has put off, if that counts for a patch with these rules.
    pub(super) fn last_put_off(&self, rules: &PatchRules) -> Result<PutOff, String> {
        let is_automatic = rules.rollback.as_ref().is_some_and(|rollback| rollback.is_automatic);
        let record = match &rules.guards {
            _ if is_automatic || accepted_by_schedule(rules).is_some() => PutOff::try_load(&self.folders),
            Some(accepted) => PutOff::load_if_present(&self.folders).map(|record| record.without(accepted)),
            None => Ok(PutOff::default()),
        };
        let record = record.map_err(|why| format!("can't tell what must wait: {why}"))?;
        // The jobs have ended long since, and the broken configuration may be what the person takes back.
        let outdated =
            [Risk::RunningJob, Risk::BrokenConfig].iter().filter(|_| rules.rollback.is_some() && !is_automatic);
        Ok(record.without(&outdated.collect()))
    }

    /// The job of a timer or of cron for which a night's reboot waits.
    pub(super) async fn job_before_reboot(&self, order: &TaskOrder) -> Option<String> {
        let Job::Patch(job) = &order.job else { return None };
        accepted_by_schedule(&job.rules)?;
        accepted_risks(&job.rules).filter(|accepted| !accepted.has_risk(Risk::RunningJob.name()))?;
        PutOff::job_before_reboot(&self.folders, &order.id.rollout.to_string(), self.node.boot_id).await
    }
}
