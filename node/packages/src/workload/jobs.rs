//! Finds the jobs of timers and of cron that are at work.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::error::Result;
use crate::processes::{age_of, all_pids, is_of_machine, name_of, parent_of, processes_by_unit, started_after_boot};
use crate::running_services::is_unit_among;
use crate::systemd;
use crate::units::Units;

/// What has run for this long is a server, or hangs.
const MAX_AGE: Duration = Duration::from_secs(24 * 3600);

/// The names of the processes that start cron's jobs.
const SCHEDULERS: [&str; 4] = ["cron", "crond", "CRON", "anacron"];

/// The names of the processes that only start a job's program.
const WRAPPERS: [&str; 7] = ["sh", "bash", "dash", "flock", "timeout", "chronic", "runuser"];

/// The distributions' own jobs, by the name of the unit or the script. Each can be interrupted, and runs again.
const HOUSEKEEPING: [&str; 31] = [
    "0anacron",
    "anacron*",
    "apt-compat",
    "apt-daily*",
    "apt-listchanges*",
    "debian-sa1",
    "dnf*-automatic*",
    "dnf*-makecache*",
    "dpkg",
    "dpkg-db-backup*",
    "e2scrub*",
    "exim4*",
    "fstrim*",
    "fwupd-refresh*",
    "insights-client*",
    "logrotate*",
    "man-db*",
    "mdcheck_*",
    "[mp]locate*",
    "motd-news*",
    "phpsessionclean*",
    "popularity-cont*",
    "raid-check*",
    "sendmail",
    "sessionclean",
    "sysstat*",
    "systemd-*",
    "ua-timer*",
    "unbound-anchor*",
    "update-notifier*",
    "updatedb*",
];

/// One run of a job.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunningJob {
    /// Its unit, or the name of its process. Arguments may be secret, and are left out.
    pub name: String,
    run: Run,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Run {
    /// The id of the unit's run.
    Invocation(String),
    /// A process, and its start after the boot.
    Process(u32, Duration),
}

impl RunningJob {
    /// Whether this run goes on. It only reads a file.
    #[must_use]
    pub fn is_at_work(&self) -> bool {
        match &self.run {
            Run::Invocation(id) => std::fs::read_link(format!("/run/systemd/units/invocation:{}", self.name))
                .is_ok_and(|present| present.as_os_str() == id.as_str()),
            Run::Process(pid, start) => started_after_boot(*pid) == Some(*start),
        }
    }
}

/// Lists them, without housekeeping, those that are over a day old, and those that call Rollcall and may wait for it.
///
/// # Errors
/// systemd or `/proc` can't be read.
pub fn running_jobs() -> Result<Vec<RunningJob>> {
    let mut tree = ProcessTree::default();
    for pid in all_pids()? {
        if let Some((name, parent)) = name_of(pid).zip(parent_of(pid)) {
            tree.add(pid, parent, name);
        }
    }
    let of_cron = tree.jobs_of_cron().into_iter().filter(|pid| is_of_machine(*pid) && is_young(*pid));
    let of_cron = of_cron.filter_map(|pid| {
        Some(RunningJob { name: tree.program_of(pid)?, run: Run::Process(pid, started_after_boot(pid)?) })
    });
    let mut jobs: Vec<RunningJob> = of_timers(&tree)?.into_iter().chain(of_cron).collect();
    jobs.retain(|job| !is_unit_among(&job.name, &HOUSEKEEPING));
    Ok(jobs)
}

fn is_young(pid: u32) -> bool {
    age_of(pid).is_some_and(|age| age < MAX_AGE)
}

fn of_timers(tree: &ProcessTree) -> Result<Vec<RunningJob>> {
    if !systemd::is_running() {
        return Ok(Vec::new());
    }
    let processes = processes_by_unit()?;
    let units = Units::load_alone(&Vec::from_iter(processes.keys().cloned()))?;
    let is_job = |(unit, pids): &(&String, &Vec<u32>)| {
        units.get(unit, "TriggeredBy").split_whitespace().any(|trigger| trigger.ends_with(".timer"))
            && matches!(units.get(unit, "SubState"), "running" | "start" | "start-pre" | "start-post")
            && pids.iter().all(|pid| (is_young(*pid) || age_of(*pid).is_none()) && !tree.calls_rollcall(*pid))
    };
    let job = |(unit, _): (&String, _)| RunningJob {
        name: unit.clone(),
        run: Run::Invocation(units.get(unit, "InvocationID").to_owned()),
    };
    Ok(processes.iter().filter(is_job).map(job).collect())
}

#[derive(Default)]
struct ProcessTree {
    names: BTreeMap<u32, String>,
    children: BTreeMap<u32, Vec<u32>>,
}

impl ProcessTree {
    fn add(&mut self, pid: u32, parent: u32, name: String) {
        self.names.insert(pid, name);
        self.children.entry(parent).or_default().push(pid);
    }

    fn children_of(&self, pid: u32) -> impl Iterator<Item = u32> {
        self.children.get(&pid).into_iter().flatten().copied()
    }

    /// The process and its descendants.
    fn family_of(&self, pid: u32) -> Vec<u32> {
        let mut family = vec![pid];
        let mut next = 0;
        // Reused ids can make a circle.
        while let Some(parent) = family.get(next).copied().filter(|_| family.len() <= self.names.len()) {
            family.extend(self.children_of(parent));
            next += 1;
        }
        family
    }

    fn has_name(&self, pid: u32, is_wanted: impl Fn(&str) -> bool) -> bool {
        self.names.get(&pid).is_some_and(|name| is_wanted(name))
    }

    /// The name of the first process of the job that is no wrapper. A script's process has the script's name.
    fn program_of(&self, first: u32) -> Option<String> {
        let program =
            self.family_of(first).into_iter().find(|pid| self.has_name(*pid, |name| !WRAPPERS.contains(&name)));
        self.names.get(&program.unwrap_or(first)).cloned()
    }

    fn calls_rollcall(&self, pid: u32) -> bool {
        self.family_of(pid).into_iter().any(|pid| self.has_name(pid, |name| name.starts_with("rollcall")))
    }

    /// The first process of each job. Below `run-parts`, the job is the script that runs now.
    fn jobs_of_cron(&self) -> Vec<u32> {
        let is_scheduler = |pid: &u32| self.has_name(*pid, |name| SCHEDULERS.contains(&name));
        let started = self.names.keys().copied().filter(is_scheduler).flat_map(|pid| self.children_of(pid));
        let jobs =
            started.filter(|pid| !is_scheduler(pid) && !self.calls_rollcall(*pid)).filter_map(|first| {
                match self.family_of(first).into_iter().find(|pid| self.has_name(*pid, |name| name == "run-parts")) {
                    Some(runner) => self.children_of(runner).next(),
                    None => Some(first),
                }
            });
        jobs.collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn job_is_the_command_below_cron_or_the_script_below_run_parts() {
        let mut tree = ProcessTree::default();
        let rows = "2 1 cron, 3 2 cron, 4 3 sh, 5 4 pg_dump, 6 2 cron, 7 6 sh, 8 7 run-parts, 9 8 backup, \
                    10 2 cron, 11 10 sh, 12 11 rollcall-node, 13 1 anacron, 14 1 sshd, 15 14 sh";
        for row in rows.split(", ") {
            let [pid, parent, name] = row.split_whitespace().collect::<Vec<_>>()[..] else { panic!("{row}") };
            tree.add(pid.parse().unwrap(), parent.parse().unwrap(), name.to_owned());
        }
        assert_eq!(tree.jobs_of_cron(), [4, 9]);
        assert_eq!([4, 9].map(|first| tree.program_of(first).unwrap()), ["pg_dump", "backup"]);
    }
}
