//! The file `put-off.json` among the records of the patches: what the last patch has put off, and why.

use std::path::PathBuf;

use rollcall_ident::{Accepted, BootId, Risk, is_only_listed};
use rollcall_packages::{Folders, Omission, PatchPlan, Pending, RunningJob, UpdateStatus};
use rollcall_proto::v1;
use rollcall_steps::{PatchRules, RebootRule};
use serde::{Deserialize, Serialize};

use super::{FoundRisk, LIMIT};
use crate::host::disk::{create_dir, read_optional, write_atomic};
use crate::tools::package_worker::{Question, ask};

/// Jobs keep a machine from its reboot for this many nights.
const MAX_NIGHTS_FOR_JOBS: u32 = 2;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct PutOff {
    /// Those that the patch does not accept.
    risks: Vec<FoundRisk>,
    /// The schedule's own `--reboot never` and `--reboot always`.
    never_reboots: bool,
    always_reboots: bool,
    /// The patch whose reboot has found the `jobs`, and the boot in which it did.
    rollout: String,
    boot: String,
    jobs: Vec<RunningJob>,
    /// The nights of that boot in which a reboot has found any.
    night_count: u32,
}

fn file_in(folders: &Folders) -> PathBuf {
    folders.records.join("put-off.json")
}

impl PutOff {
    /// Each plan of a schedule writes the file anew, so a damaged one only loses the count of the nights.
    pub fn load(folders: &Folders) -> Self {
        Self::try_load(folders).unwrap_or_default()
    }

    /// # Errors
    /// The file is gone or damaged.
    pub fn try_load(folders: &Folders) -> Result<Self, String> {
        let file = file_in(folders);
        let bytes = read_optional(&file).map_err(|error| error.to_string())?.unwrap_or_default();
        serde_json::from_slice(&bytes).map_err(|_| format!("{} is gone or damaged", file.display()))
    }

    /// For a person's patch, which an agent that stores nothing for it may have planned.
    ///
    /// # Errors
    /// The file is damaged.
    pub fn load_if_present(folders: &Folders) -> Result<Self, String> {
        if file_in(folders).exists() { Self::try_load(folders) } else { Ok(Self::default()) }
    }

    /// The risks of a plan that must not replace those of a patch that is under way.
    pub fn of_dry_run(risks: Vec<FoundRisk>) -> Self {
        Self { risks, ..Self::default() }
    }

    /// Leaves out the risks that are `accepted`.
    pub fn without(mut self, accepted: &Accepted) -> Self {
        self.risks.retain(|risk| !accepted.has_risk(&risk.kind));
        self
    }

    /// One sentence for each risk because of which the plan leaves something out. `wants_reboot` says that the machine would
    /// reboot without them.
    pub fn sentences_about(&self, patch: &PatchPlan, wants_reboot: bool) -> Vec<String> {
        let withheld = patch.left_out.iter().filter(|update| update.reason == Omission::PutOff);
        let withheld: Vec<&String> = withheld.map(|update| &update.name).collect();
        // An update also waits with another package of its source.
        let is_named = |name: &&String| self.risks.iter().any(|risk| risk.packages.contains(name));
        let has_unnamed = !withheld.is_empty() && !withheld.iter().any(is_named);
        let sentence = |risk: &FoundRisk| {
            let updates = risk.packages.iter().filter(|name| has_unnamed || withheld.contains(name));
            let restarts = risk.units.iter().filter(|unit| !is_only_listed(unit) && patch.listed_units.contains(unit));
            let updates = updates.map(|name| format!("the update of {name}"));
            let restarts = restarts.map(|unit| format!("the restart of {unit}"));
            let waiting = Vec::from_iter(updates.chain(restarts).chain(wants_reboot.then(|| "the reboot".to_owned())));
            (!waiting.is_empty()).then(|| risk.in_words(&format!("this puts off {}", waiting.join(" and ")), None))
        };
        self.risks.iter().filter_map(sentence).collect()
    }

    fn store(&self, folders: &Folders) -> Result<(), String> {
        if Self::try_load(folders).as_ref() == Ok(self) {
            return Ok(());
        }
        let text = serde_json::to_vec(self).expect("strings and numbers always serialise");
        create_dir(&folders.records).and_then(|()| write_atomic(&file_in(folders), &text)).map_err(|it| it.to_string())
    }

    /// Records the risks that a plan has found. The plan at the beginning of a night has no `rollout`.
    ///
    /// # Errors
    /// The file can't be written.
    pub fn note(folders: &Folders, mut risks: Vec<FoundRisk>, rule: RebootRule, rollout: &str) -> Result<Self, String> {
        let earlier = Self::load(folders);
        // Only a person's patch has such risks. Its reboot has waited for those jobs once.
        let is_kept = |risk: &&FoundRisk| risk.kind == Risk::RunningJob.name() && earlier.rollout == rollout;
        risks.extend(earlier.risks.iter().filter(is_kept).cloned());
        let (never_reboots, always_reboots) = (rule == RebootRule::Never, rule == RebootRule::Always);
        let mut record = Self { risks, never_reboots, always_reboots, ..earlier };
        if record.rollout != rollout {
            record.jobs.clear();
        }
        record.store(folders).map(|()| record)
    }

    /// Adds the jobs that have outlasted the wait of a person's patch.
    ///
    /// # Errors
    /// The file can't be written.
    pub fn note_jobs(folders: &Folders, jobs: Vec<FoundRisk>, rollout: &str) -> Result<(), String> {
        let mut record = Self { rollout: rollout.to_owned(), ..Self::load(folders) };
        record.risks.extend(jobs);
        record.store(folders)
    }

    /// The rules that the patch follows on this machine.
    pub fn restrict(&self, rules: &PatchRules) -> PatchRules {
        let units = self.risks.iter().flat_map(|risk| &risk.units).map(|unit| glob::Pattern::escape(unit));
        PatchRules {
            reboot: if self.risks.is_empty() { rules.reboot } else { RebootRule::Never },
            no_restart: rules.no_restart.iter().cloned().chain(units).collect(),
            ..rules.clone()
        }
    }

    pub fn packages(&self) -> Vec<String> {
        self.risks.iter().flat_map(|risk| risk.packages.clone()).collect()
    }

    /// The job for which the reboot of this patch waits. Jobs that begin after its first question don't count.
    pub async fn job_before_reboot(folders: &Folders, rollout: &str, boot: BootId) -> Option<String> {
        let (mut record, boot) = (Self::load(folders), boot.to_string());
        if (record.rollout.as_str(), &record.boot) != (rollout, &boot) {
            let jobs: Vec<RunningJob> = match ask(Question::Jobs, LIMIT).await {
                Ok(jobs) => jobs,
                Err(why) => return Some(format!("the failed search for running jobs ({why})")),
            };
            let night_count = if record.boot == boot { record.night_count } else { 0 } + u32::from(!jobs.is_empty());
            record = Self { rollout: rollout.to_owned(), boot, jobs, night_count, ..record };
        }
        record.jobs.retain(RunningJob::is_at_work);
        if let Err(why) = record.store(folders) {
            tracing::warn!(why, "can't record the jobs for which the reboot waits");
        }
        let job = record.jobs.first().filter(|_| record.night_count <= MAX_NIGHTS_FOR_JOBS)?;
        Some(format!("the job {}", job.name))
    }

    /// The jobs that the patch's reboot has ended.
    pub fn interrupted_jobs(&self, boot: BootId) -> Vec<String> {
        let has_ended_them = self.night_count > MAX_NIGHTS_FOR_JOBS && self.boot != boot.to_string();
        self.jobs.iter().filter(|_| has_ended_them).map(|job| job.name.clone()).collect()
    }

    /// Each risk because of which something is still due, with only that.
    pub fn still_due(&self, pending: &Pending, boot: BootId) -> Vec<v1::MachineRisk> {
        let job = self.jobs.first().filter(|_| self.boot == boot.to_string()).map(|RunningJob { name, .. }| {
            let remedy = "let it end before the window does; the third night reboots regardless".to_owned();
            FoundRisk::new(Risk::RunningJob, name, format!("the job {name} was at work"), remedy)
        });
        let reboot = !self.never_reboots && (self.always_reboots || pending.reboot.is_some());
        let is_stale = |unit: &&String| {
            // No patch would restart such a unit as libvirtd, so its restart does not wait.
            !is_only_listed(unit) && (pending.stale_units.contains(unit) || pending.listed_units.contains(unit))
        };
        let due = self.risks.iter().chain(&job).map(|risk| {
            let is_own =
                |name: &String| risk.packages.iter().any(|own| pending.sources.get(own) == pending.sources.get(name));
            let updates = pending.updates.iter().filter(|it| it.status == UpdateStatus::Pending && is_own(&it.name));
            v1::MachineRisk {
                reboot,
                units: risk.units.iter().filter(is_stale).cloned().collect(),
                packages: updates.map(|update| update.name.clone()).collect(),
                ..risk.to_wire()
            }
        });
        due.filter(|risk| risk.reboot || !risk.units.is_empty() || !risk.packages.is_empty()).collect()
    }
}

impl FoundRisk {
    /// With all that would wait.
    pub fn to_wire(&self) -> v1::MachineRisk {
        let Self { kind, subject, cause, remedy, units, packages, .. } = self.clone();
        v1::MachineRisk { kind, subject, cause, remedy, reboot: true, units, packages }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_of_released_agents_lose_nothing() {
        crate::host::disk::recorded::assert_json_is_kept("put-off.json", |file| {
            let records = file.parent().unwrap().to_owned();
            let folders = Folders { group: String::new(), records, other_records: Vec::new(), installations: None };
            PutOff::try_load(&folders).unwrap()
        });
    }
}
