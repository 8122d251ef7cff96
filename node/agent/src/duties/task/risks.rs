//! What the machine's risks mean for a patch: a schedule's does less, and a person's plan warns.

use rollcall_ident::Risk;
use rollcall_packages::PatchWish;
use rollcall_steps::{Job, PatchJob, PatchPlan, PatchRules, TaskOrder};

use super::planner::Planner;
use crate::service::risks::{FoundRisk, PutOff, Search};
use crate::service::sample::has_own_guard;

/// `None` if the patch puts nothing off.
pub(super) fn accepted_risks(rules: &PatchRules) -> Option<&[String]> {
    rules.keep_going.as_ref()?.accepted_risks.as_deref()
}

impl Planner {
    /// The risks that are not `accepted`.
    pub async fn risks(&self, accepted: &[String]) -> Result<Vec<FoundRisk>, String> {
        let has_guard = |group: &_| self.services.managed[group].current_release().is_ok_and(|it| has_own_guard(&it));
        Search::new(&self.node, self.units_of(has_guard), self.started_units()).find(accepted).await
    }

    /// Looks for risks anew if the patch puts anything off. Returns the rules and the wish that they leave.
    pub(super) async fn restricted_wish(
        &self,
        rules: &PatchRules,
        rollout: &str,
    ) -> Result<(PatchRules, PatchWish), String> {
        let put_off = match accepted_risks(rules) {
            Some(accepted) => PutOff::note(&self.folders, self.risks(accepted).await?, rules.reboot, rollout)?,
            None => PutOff::default(),
        };
        let rules = put_off.restrict(rules);
        let wish = PatchWish { put_off: put_off.packages(), ..self.wish(&rules).await? };
        Ok((rules, wish))
    }

    /// The job with the rules of its last plan. The installation itself may have changed what a new look would find.
    pub(super) fn restricted_job(&self, job: &PatchJob) -> Result<PatchJob, String> {
        if accepted_risks(&job.rules).is_none() {
            return Ok(job.clone());
        }
        let put_off = PutOff::try_load(&self.folders).map_err(|why| format!("can't tell what must wait: {why}"))?;
        Ok(PatchJob { rules: put_off.restrict(&job.rules), ..job.clone() })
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
        let risks = match self.risks(&[Risk::UnguardedDatabase.name().to_owned()]).await {
            Ok(risks) => risks,
            Err(why) => return vec![format!("the risks could not be checked: {why}")],
        };
        let is_taken =
            |risk: &&FoundRisk| reboots || risk.units.iter().any(|unit| patch.restarted_units.contains(unit));
        let is_new = |risk: &&FoundRisk| {
            !patch.warnings.iter().any(|known| known.subject == risk.subject && risk.units.is_empty())
        };
        let of_jobs = if reboots { PutOff::warnings_about_jobs().await } else { Vec::new() };
        let warning = |risk: &FoundRisk| format!("{}; {}", risk.cause, risk.remedy);
        risks.iter().filter(is_taken).filter(is_new).map(warning).chain(of_jobs).collect()
    }
}
