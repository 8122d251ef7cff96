//! What tasks work on: a machine's packages, what still uses their old files, and the process of a job. All of it
//! survives an agent crash.

use std::ops::{Index, IndexMut};

use rand::RngExt as _;
use rand::rngs::StdRng;
use rand::seq::IteratorRandom as _;
use rollcall_ident::TrialFailure;
use rollcall_steps::{PatchRules, TaskId, TaskJournal, TaskKills};

use super::defect::Defect;
use super::trial::FailingTrial;
use super::way_back::Kept;
use crate::groups::GROUPS;
use crate::nights::Noise;
use crate::tasks::Tasks;

/// The platform of every machine.
pub const PLATFORM: &str = "debian-12/amd64";

/// A package that a patch can upgrade.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::Display, strum::EnumString)]
#[strum(serialize_all = "lowercase")]
pub enum Package {
    /// An application without a group uses it. The first group's service needs that application.
    Tool,
    /// The first group's service uses it.
    LibApp,
    /// The second group's service uses it.
    LibDb,
    /// Both use it.
    LibSsl,
    /// It needs a reboot, which a plan foresees.
    Kernel,
    /// It needs a reboot, which shows only after the installation.
    Firmware,
}

impl Package {
    /// Every package.
    pub const ALL: [Self; 6] = [Self::Tool, Self::LibApp, Self::LibDb, Self::LibSsl, Self::Kernel, Self::Firmware];

    /// Those that take effect with a boot.
    pub const BOOTED: [Self; 2] = [Self::Kernel, Self::Firmware];
}

/// A version of each package, or 0 for none.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct PackageVersions([u32; Package::ALL.len()]);

impl PackageVersions {
    /// Reads a version set of a patch.
    pub fn parse<'a>(set: impl IntoIterator<Item = (&'a String, &'a String)>) -> Self {
        let mut versions = Self::default();
        for (name, version) in set {
            versions[name.parse().expect("the package is ours")] = version.parse().expect("the version is a number");
        }
        versions
    }

    /// The packages that it has in a lower version than `wanted`.
    pub fn below(self, wanted: Self) -> impl Iterator<Item = Package> {
        Package::ALL.into_iter().filter(move |package| (1..wanted[*package]).contains(&self[*package]))
    }

    /// The packages that both have, in different versions.
    pub fn unlike(self, other: Self) -> impl Iterator<Item = Package> {
        Package::ALL.into_iter().filter(move |it| self[*it] != other[*it] && self[*it].min(other[*it]) > 0)
    }
}

impl Index<Package> for PackageVersions {
    type Output = u32;

    fn index(&self, package: Package) -> &u32 {
        &self.0[package as usize]
    }
}

impl IndexMut<Package> for PackageVersions {
    fn index_mut(&mut self, package: Package) -> &mut u32 {
        &mut self.0[package as usize]
    }
}

/// The process id of each group's service, if it runs.
pub type Pids = [Option<u32>; GROUPS.len()];

/// How a job's process ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum JobExit {
    /// It succeeds.
    Ok,
    /// It fails. An installation has then replaced only some of its packages.
    Failed,
    /// An installation replaces all of its packages, and the script of this one fails.
    ScriptFailed(Package),
    /// It dies with the program that would store its exit code.
    Lost,
}

/// The latest command or installation.
#[derive(Debug, Clone, Copy)]
pub struct JobProcess {
    /// Its task.
    pub id: TaskId,
    /// When it ends, while it runs.
    pub ends_at_ms: Option<u64>,
    /// How it ends.
    pub exit: JobExit,
}

/// The part of a machine that only tasks use.
pub struct System {
    /// The agent's task journal.
    pub journal: TaskJournal,
    /// What the disk surely holds of it.
    pub synced_journal: TaskJournal,
    /// The services that its jobs have killed.
    pub kills: TaskKills,
    /// The versions on the disk.
    pub installed: PackageVersions,
    /// What the latest job installs. The agent stores it before that job begins.
    pub transaction: PackageVersions,
    /// The service that the latest run restarts, stored likewise.
    pub restarts: Option<usize>,
    /// The latest job's process.
    pub process: Option<JobProcess>,
    /// When a unit that no group covers fails because of a patch. An operator repairs it once it is reported.
    pub unit_fails_at_ms: Option<u64>,
    /// What hinders patches, and until when.
    pub hindrance: Option<(Noise, u64)>,
    /// The package whose script has failed.
    pub half_configured: Option<Package>,
    /// The kernel from which the machine has fallen back. Boots pass it over until a patch tries it again.
    pub failed_kernel: Option<u32>,
    pub(super) failing_trial: Option<FailingTrial>,
    pub(super) trial_ends: &'static [Option<TrialFailure>],
    /// The run's bad update.
    pub(super) defect: Option<Defect>,
    pub(super) kept: Kept,
    pub(super) booted: PackageVersions,
    services: [Libraries; GROUPS.len()],
    has_faults: bool,
    rng: StdRng,
}

/// The packages that one service uses.
struct Libraries {
    used: Vec<Package>,
    /// A process that has lived through an installation, and the versions that it has open.
    loaded: Option<(u32, PackageVersions)>,
}

impl System {
    /// A system with version 1 of most packages, and without the others.
    #[must_use]
    pub(super) fn new(mut rng: StdRng, tasks: Tasks, defect: Option<Defect>) -> Self {
        let installed = PackageVersions(Package::ALL.map(|_| u32::from(rng.random_bool(0.85))));
        let uses = |own| Libraries { used: vec![own, Package::LibSsl], loaded: None };
        Self {
            journal: TaskJournal::default(),
            synced_journal: TaskJournal::default(),
            kills: TaskKills::new(),
            installed,
            transaction: PackageVersions::default(),
            restarts: None,
            process: None,
            unit_fails_at_ms: None,
            hindrance: None,
            half_configured: None,
            failed_kernel: None,
            failing_trial: None,
            trial_ends: tasks.trial_ends,
            defect,
            kept: Kept::default(),
            booted: installed,
            services: [Package::LibApp, Package::LibDb].map(uses),
            has_faults: tasks.has_faults,
            rng,
        }
    }

    /// A random number less than `below`.
    pub fn draw(&mut self, below: u64) -> u64 {
        self.rng.random_range(0..below.max(1))
    }

    /// Draws whether a fault happens.
    pub fn has_fault(&mut self, share: f64) -> bool {
        self.has_faults && self.rng.random_bool(share)
    }

    /// Draws how the trial of a kernel fails, if it does.
    pub(super) fn draw_trial_end(&mut self) -> Option<TrialFailure> {
        self.trial_ends.iter().choose(&mut self.rng).copied().flatten()
    }

    /// Turns off the random faults.
    pub fn heal(&mut self) {
        self.has_faults = false;
    }

    /// Whether the group's service uses the package.
    #[must_use]
    pub fn uses(&self, group: usize, package: Package) -> bool {
        self.services[group].used.contains(&package)
    }

    /// As a fault, lets a service load one more of the packages that `wanted` upgrades. The plan for that then grows.
    pub fn maybe_load_library(&mut self, wanted: PackageVersions) {
        let libraries = self.installed.below(wanted).filter(|package| !Package::BOOTED.contains(package));
        let Some(package) = libraries.choose(&mut self.rng).filter(|_| self.has_fault(0.3)) else { return };
        let service = &mut self.services[self.rng.random_range(0..GROUPS.len())];
        if !service.used.contains(&package) {
            service.used.push(package);
            service.loaded.iter_mut().for_each(|(_, versions)| versions[package] = self.installed[package]);
        }
    }

    /// The packages of which the group's process has replaced files open.
    pub fn replaced_in(&self, group: usize, pids: Pids) -> impl Iterator<Item = (Package, u32)> {
        let loaded = self.services[group].loaded.filter(|(pid, _)| Some(*pid) == pids[group]);
        let loaded = loaded.map_or(self.installed, |(_, versions)| versions);
        loaded.unlike(self.installed).filter(move |it| self.uses(group, *it)).map(move |it| (it, loaded[it]))
    }

    /// Whether the machine has fallen back from the installed kernel.
    #[must_use]
    pub fn is_pinned(&self) -> bool {
        self.failed_kernel == Some(self.installed[Package::Kernel])
    }

    /// Whether a patch with these rules keeps that kernel from running.
    #[must_use]
    pub fn withholds_kernel(&self, rules: &PatchRules) -> bool {
        let kernel = (Package::Kernel.to_string(), self.installed[Package::Kernel].to_string());
        self.is_pinned() && (rules.rollback.is_some() || rules.suspects.contains(&kernel))
    }

    /// A package for which such a patch reboots.
    #[must_use]
    pub fn reboot_cause(&self, rules: &PatchRules) -> Option<Package> {
        let mut unbooted = self.booted.below(self.installed).filter(|package| Package::BOOTED.contains(package));
        unbooted.find(|package| *package != Package::Kernel || !self.withholds_kernel(rules))
    }

    /// The lowest version of each package that anything runs on.
    #[must_use]
    pub fn in_use(&self, pids: Pids) -> PackageVersions {
        let mut versions = self.installed;
        Package::BOOTED.into_iter().for_each(|package| versions[package] = self.booted[package]);
        for (package, version) in (0..GROUPS.len()).flat_map(|group| self.replaced_in(group, pids)) {
            versions[package] = versions[package].min(version);
        }
        versions
    }

    /// Starts the process of a job, and draws its duration and its end. Returns when it ends.
    pub fn start_process(&mut self, id: TaskId, now_ms: u64) -> u64 {
        let exit = match (self.has_fault(0.1), self.has_fault(0.05)) {
            (true, _) => JobExit::Failed,
            (_, true) => JobExit::Lost,
            _ => JobExit::Ok,
        };
        let longest_ms = if self.has_fault(0.2) { 5_000 } else { 1_000 };
        let ends_at_ms = now_ms + 50 + self.draw(longest_ms);
        self.process = Some(JobProcess { id, ends_at_ms: Some(ends_at_ms), exit });
        ends_at_ms
    }

    /// Ends the job's process if its time has come.
    pub fn advance(&mut self, now_ms: u64, pids: Pids) {
        let Some(process) = &mut self.process else { return };
        if process.ends_at_ms.take_if(|at_ms| *at_ms <= now_ms).is_none() {
            return;
        }
        let is_complete = matches!(process.exit, JobExit::Ok | JobExit::ScriptFailed(_));
        let exit = process.exit;
        self.maybe_load_library(self.transaction);
        for (service, pid) in self.services.iter_mut().zip(pids) {
            if service.loaded.map(|(pid, _)| pid) != pid {
                service.loaded = pid.map(|pid| (pid, self.installed));
            }
        }
        for package in self.installed.unlike(self.transaction) {
            if (is_complete || self.rng.random()) && !self.cannot_install(package) {
                self.installed[package] = self.transaction[package];
                self.half_configured.take_if(|unfinished| *unfinished == package);
            }
        }
        if let JobExit::ScriptFailed(package) = exit {
            self.half_configured = Some(package);
        }
    }

    /// Installs this version, and lets everything run on it.
    pub(super) fn replace_everywhere(&mut self, package: Package, version: u32) {
        (self.installed[package], self.booted[package]) = (version, version);
        for (_, loaded) in self.services.iter_mut().filter_map(|service| service.loaded.as_mut()) {
            loaded[package] = version;
        }
    }

    /// Loses a journal that is not synced, or keeps it.
    pub fn cut_power(&mut self) {
        if self.rng.random() {
            self.journal = self.synced_journal.clone();
        }
    }

    /// Boots again, as a fault with the kernel of the last boot.
    pub fn boot_again(&mut self) {
        self.synced_journal = self.journal.clone();
        self.process.take_if(|process| process.ends_at_ms.is_some());
        let old_kernel = std::mem::replace(&mut self.booted, self.installed)[Package::Kernel];
        if self.has_fault(0.1) || self.is_pinned() {
            let fallback = self.failing_trial.filter(|_| self.is_pinned());
            self.booted[Package::Kernel] = fallback.map_or(old_kernel, |trial| trial.old_kernel);
        }
    }
}
