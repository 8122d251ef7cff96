//! What the machine's risks mean for a patch: a schedule's does less, and a person's plan warns.
//!
//! A member of another cluster restarts as a whole: its further units restart only in a turn that drains and restarts the
//! group that guards it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rollcall_ident::{GroupName, Risk};
use rollcall_packages::{PatchWish, is_unit_among};
use rollcall_steps::{Job, PatchJob, PatchPlan, PatchRules, TaskOrder, TaskTurn};
use tokio::time::Instant;

use super::planner::Planner;
use crate::service::risks::{Findings, FoundRisk, PutOff, Search, guards_of_further_units};
use crate::service::sample::has_own_guard;

/// `None` if the patch puts nothing off.
pub(super) fn accepted_risks(rules: &PatchRules) -> Option<&[String]> {
    rules.keep_going.as_ref()?.accepted_risks.as_deref()
}

/// It puts off what its patch has. A new look would take the damage for a risk.
fn is_automatic_rollback(rules: &PatchRules) -> bool {
    rules.rollback.as_ref().is_some_and(|rollback| rollback.is_automatic)
}

impl Planner {
    /// The risks that are not `accepted`.
    pub async fn risks(&self, accepted: &[String], deadline: Option<Instant>) -> Findings {
        let node = Arc::clone(&self.node);
        let search = Search { node, guarded_units: self.guarded_units(), started_units: self.started_units() };
        search.find(accepted, deadline).await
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

    /// Looks for risks anew if the patch puts anything off. Returns the rules and the wish that they leave.
    pub(super) async fn restricted_wish(
        &self,
        rules: &PatchRules,
        rollout: &str,
    ) -> Result<(PatchRules, PatchWish), String> {
        let put_off = match accepted_risks(rules) {
            Some(accepted) => {
                let Findings { risks, unknown } = self.risks(accepted, None).await;
                if let Some(unknown) = unknown.first() {
                    return Err(format!("can't tell the risks of {unknown}"));
                }
                PutOff::note(&self.folders, risks, rules.reboot, rollout)?
            }
            None if is_automatic_rollback(rules) => self.last_put_off()?,
            None => PutOff::default(),
        };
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
        if accepted_risks(&job.rules).is_none() && !is_automatic_rollback(&job.rules) {
            return Ok(job.clone());
        }
        Ok(PatchJob { rules: self.last_put_off()?.restrict(&job.rules), ..job.clone() })
    }

    fn last_put_off(&self) -> Result<PutOff, String> {
        PutOff::try_load(&self.folders).map_err(|why| format!("can't tell what must wait: {why}"))
    }

    /// The job of a timer or of cron for which the patch's reboot waits.
    pub(super) async fn job_before_reboot(&self, order: &TaskOrder) -> Option<String> {
        let Job::Patch(job) = &order.job else { return None };
        accepted_risks(&job.rules).filter(|names| !names.iter().any(|name| name == Risk::RunningJob.name()))?;
        PutOff::job_before_reboot(&self.folders, &order.id.rollout.to_string(), self.node.boot_id).await
    }

    /// Names the risks that the plan takes. It has its own warnings of databases and of disabled units.
    pub(super) async fn warnings_about_risks(
        &self,
        patch: &rollcall_packages::PatchPlan,
        plan: &PatchPlan,
    ) -> Vec<String> {
        let reboots = !plan.reboot.is_empty();
        if !reboots && patch.restarted_units.is_empty() {
            return Vec::new();
        }
        let Findings { risks, unknown } = self.risks(&[Risk::UnguardedDatabase.name().to_owned()], None).await;
        let unknown = unknown.iter().map(|what| format!("can't tell the risks of {what}"));
        let is_taken =
            |risk: &&FoundRisk| reboots || risk.units.iter().any(|unit| patch.restarted_units.contains(unit));
        let is_new = |risk: &&FoundRisk| {
            !patch.warnings.iter().any(|known| known.subject == risk.subject && risk.units.is_empty())
        };
        let of_jobs = if reboots { PutOff::warnings_about_jobs().await } else { Vec::new() };
        let warning = |risk: &FoundRisk| format!("{}; {}", risk.cause, risk.remedy);
        risks.iter().filter(is_taken).filter(is_new).map(warning).chain(unknown).chain(of_jobs).collect()
    }
}
