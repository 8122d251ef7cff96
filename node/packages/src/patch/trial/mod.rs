//! Gives a new kernel one boot, and returns to the old one unless the agent keeps it.
//!
//! | Call | When |
//! | --- | --- |
//! | `pin` | Before the installation. Every boot then takes the running kernel. |
//! | `prepare_reboot` | Just before the reboot. The next boot tries the new kernel. |
//! | `follow_boot` | When the agent starts |
//! | `end_deadline`, and `keep` or `give_up` | While the new kernel runs |
//! | `settle` | After a turn. It removes the pin, unless the default kernel is one that has failed. |
//!
//! # Invariants
//! - No setting of GRUB changes, and `update-grub` does not run. The menu reads our scripts through `custom.cfg`.
//! - A person's `grub-reboot` or own default goes before the pin and the trial.
//! - The pin stays while GRUB's own default is a kernel from which the machine has fallen back.
//! - The fallback, and the end of a pin at the next kernel, need no program of Rollcall.

mod files;
mod menu;
mod obstacle;
mod record;
mod routes;
#[cfg(test)]
mod tests;

use std::path::PathBuf;
use std::time::Duration;

use self::files::{BootFiles, DEADLINE_UNIT};
use self::menu::{MARKER, Menu, PANIC_SECONDS};
use self::obstacle::Ground;
pub use self::obstacle::NoFallback;
use self::record::Boot;
pub use self::record::{Fallback, Trial, TrialStage, TrialTerms};
pub use self::routes::{present_routes, source_address_for};
use super::kernels::Kernels;
use super::running::boot_id;
use crate::error::{Error, Result};
use crate::plan::Pin;
use crate::store::{load_json, remove_file, store_json, text_of};
use crate::systemd;
use crate::transaction::{Folders, Transactions};

const RECORD_FILE: &str = "kernel-trial.json";

const PANIC_SETTING: &str = "/proc/sys/kernel/panic";

/// The machine's pin and trial. The caller makes one call at a time.
#[derive(Debug, Clone)]
pub struct KernelTrials {
    records: PathBuf,
    files: BootFiles,
}

impl KernelTrials {
    /// `folders` are those of the machine's patches.
    #[must_use]
    pub fn of(folders: &Folders) -> Self {
        Self::with_records(folders.records.clone())
    }

    pub(super) fn with_records(records: PathBuf) -> Self {
        Self { records, files: BootFiles("/".into()) }
    }

    /// The record of the new kernel, if there is one.
    ///
    /// # Errors
    /// It can't be read.
    pub fn load(&self) -> Result<Option<Trial>> {
        load_json(&self.records.join(RECORD_FILE), "what is known of the new kernel's trial")
    }

    fn store(&self, trial: &Trial) -> Result<()> {
        store_json(&self.records.join(RECORD_FILE), trial)
    }

    fn change(&self, change: impl FnOnce(&mut Trial)) -> Result<()> {
        let Some(mut trial) = self.load()? else { return Ok(()) };
        change(&mut trial);
        self.store(&trial)
    }

    /// Why the machine's next kernel would have no fallback, if it would have none.
    ///
    /// # Errors
    /// The settings of its boot can't be read.
    pub fn obstacle(&self) -> Result<Option<NoFallback>> {
        match Ground::of_machine(&Kernels::load(&self.records)?, &self.files) {
            Err(NoFallback::Failed(problem)) => Err(Error::Failed(problem)),
            Err(NoFallback::NoFlagPlace) if !rustix::process::geteuid().is_root() => {
                Err(Error::Failed("only root can ask GRUB about the disks".to_owned()))
            }
            ground => Ok(ground.err()),
        }
    }

    /// The same for this release, which need not be installed yet.
    pub(super) fn obstacle_for(&self, release: &str, kernels: &Kernels) -> Option<NoFallback> {
        self.ground_for(release, kernels).err()
    }

    /// Whether a reboot can pass this release over.
    pub(super) fn can_pass_over(&self, release: &str, kernels: &Kernels) -> bool {
        self.files.is_pinned() || self.obstacle_for(release, kernels).is_none()
    }

    fn ground_for(&self, release: &str, kernels: &Kernels) -> Result<Ground, NoFallback> {
        let ground = Ground::of_machine(kernels, &self.files)?;
        if release == kernels.running {
            return Err(NoFallback::SameRelease);
        }
        let was_skipped = |trial: Trial| trial.release == release && trial.stage == TrialStage::Skipped;
        if self.load()?.is_some_and(was_skipped) { Err(NoFallback::NotStarted) } else { Ok(ground) }
    }

    /// Makes the running kernel the default until `release` has passed its trial. Returns the deadline of that trial.
    ///
    /// # Errors
    /// Why there will be no trial.
    pub fn pin(&self, release: &str, terms: TrialTerms) -> Result<Duration, NoFallback> {
        let ground = self.ground_for(release, &Kernels::load(&self.records)?)?;
        Ok(self.pin_on(&ground, release, terms)?.terms.deadline)
    }

    fn pin_on(&self, ground: &Ground, release: &str, terms: TrialTerms) -> Result<Trial> {
        let earlier = self.load()?.unwrap_or_default();
        let trial = Trial {
            release: release.to_owned(),
            terms: TrialTerms { deadline: earlier.deadline_for(terms.deadline), ..terms },
            fallbacks: earlier.fallbacks,
            pinned: ground.running.clone(),
            earlier_panic: text_of(PANIC_SETTING)?,
            ..Trial::default()
        };
        // CRASH: without the record, no agent would remove the pin.
        self.store(&trial)?;
        self.files.pin(&ground.running, &ground.pin_script, release)?;
        Ok(trial)
    }

    /// The kernel for a reboot that knows no suspect versions. It gives no kernel a second trial.
    ///
    /// # Errors
    /// `/boot`, the boot loader's settings or the record can't be read.
    pub fn kernel_for_plain_reboot(&self) -> Result<Option<String>> {
        let kernels = Kernels::load(&self.records)?.without_second_trial();
        Ok(if kernels.withheld().is_some() { Some(kernels.running) } else { kernels.expected().cloned() })
    }

    /// Sets the next boot up so that `wanted` runs after it. Returns whether that is a trial.
    ///
    /// # Errors
    /// Why the machine boots a new kernel without a fallback.
    pub fn prepare_reboot(&self, wanted: Option<&str>, terms: TrialTerms) -> Result<bool, NoFallback> {
        let kernels = Kernels::load(&self.records)?;
        let trial = self.load()?;
        if trial.as_ref().is_some_and(|trial| trial.stage == TrialStage::NotServing) {
            return Ok(false);
        }
        let Some(new) = kernels.newer() else {
            trial.map_or(Ok(()), |_| self.keep())?;
            return Ok(false);
        };
        if wanted == Some(kernels.running.as_str()) {
            match trial.filter(|_| self.files.is_pinned()) {
                Some(trial) => {
                    self.store(&trial.between_turns(new))?;
                    self.renew_pin(&trial, new, Ground::of_machine(&kernels, &self.files).ok())?;
                }
                None => {
                    self.pin(new, terms)?;
                }
            }
            return Ok(false);
        }
        let Err(obstacle) = self.arm(new, &kernels, terms) else { return Ok(true) };
        let failed = trial.as_ref().and_then(|trial| self.failed_default(trial, new, kernels.has_next_initrd()));
        if failed.is_none() && !matches!(obstacle, NoFallback::Failed(_)) {
            self.forget()?;
            return Err(obstacle);
        }
        // CRASH: if the pin stays, this keeps the agent from rebooting again and again.
        self.change(|trial| (trial.release, trial.stage) = (new.clone(), TrialStage::Skipped))?;
        if failed.is_some() {
            self.files.disarm()?;
            return Ok(false);
        }
        self.files.unpin()?;
        Err(obstacle)
    }

    /// The failed kernel that still needs the pin: `newer`, or an earlier one if the installation of `newer` has broken off.
    fn failed_default<'a>(&self, trial: &'a Trial, newer: &'a str, has_next_initrd: bool) -> Option<&'a str> {
        let last = trial.fallbacks.last().filter(|_| self.files.is_pinned())?;
        if trial.failure_of(newer).is_some() {
            return Some(newer);
        }
        let menu = text_of(self.files.in_grub_folder("grub.cfg")).unwrap_or_default();
        (!has_next_initrd || !Menu::parse(&menu).begins_with(newer)).then_some(last.release.as_str())
    }

    /// A pin may stay for weeks. Meanwhile the menu's ids may change, or another tool may replace `custom.cfg`.
    fn renew_pin(&self, trial: &Trial, passed_over: &str, ground: Option<Ground>) -> Result<()> {
        match ground.filter(|ground| ground.running == trial.pinned) {
            Some(ground) => self.files.pin(&ground.running, &ground.pin_script, passed_over),
            None => self.files.disarm().and_then(|()| self.files.write_hook(passed_over)),
        }
    }

    fn arm(&self, release: &str, kernels: &Kernels, terms: TrialTerms) -> Result<(), NoFallback> {
        let ground = self.ground_for(release, kernels)?;
        let script = Menu::parse(&ground.menu).trial_script(release, &ground.flag_place)?;
        let trial = self.pin_on(&ground, release, terms)?;
        self.files.arm(&script, &ground.flag_place, trial.terms.deadline.as_secs())?;
        Ok(self.store(&Trial { stage: TrialStage::Armed, armed_in: boot_id()?, ..trial })?)
    }

    /// Notes what this boot says about the trial, and returns its record.
    ///
    /// # Errors
    /// A file can't be read or written.
    pub fn follow_boot(&self) -> Result<Option<Trial>> {
        let Some(earlier) = self.load()? else { return Ok(None) };
        let kernel = rustix::system::uname().release().to_string_lossy().into_owned();
        let mut trial = earlier.clone();
        trial.follow(Boot { id: &boot_id()?, kernel: &kernel, flag: self.files.read_flag()? });
        if trial != earlier {
            self.store(&trial)?;
        }
        Ok(Some(trial))
    }

    /// Whether GRUB has started this boot as a trial. A person's boot of the new kernel has no deadline.
    #[must_use]
    pub fn has_deadline(&self) -> bool {
        text_of("/proc/cmdline").is_ok_and(|line| line.split_whitespace().any(|word| word == MARKER))
    }

    /// Call it once the new kernel has a network.
    ///
    /// # Errors
    /// systemd has not stopped the deadline, or the record can't be written.
    pub fn end_deadline(&self) -> Result<()> {
        self.files.mark_end_of_deadline()?;
        if !systemd::running_among(&[DEADLINE_UNIT.to_owned()])?.is_empty() {
            systemd::order("stop", &[DEADLINE_UNIT])?;
        }
        self.change(|trial| {
            if trial.stage == TrialStage::Started {
                trial.stage = TrialStage::Reachable;
            }
        })
    }

    /// Notes that the old kernel has its network again, or has not got it in time.
    ///
    /// # Errors
    /// The record can't be written.
    pub fn note_time_to_network(&self) -> Result<()> {
        let uptime = Duration::try_from(rustix::time::clock_gettime(rustix::time::ClockId::Boottime)).ok();
        self.change(|trial| {
            if let Some(fallback) = trial.fallbacks.last_mut() {
                fallback.time_to_network = uptime;
            }
        })
    }

    /// Notes that the services have not come back, if a kernel runs on trial. The next reboot brings the old kernel.
    ///
    /// # Errors
    /// The record can't be written.
    pub fn give_up(&self) -> Result<()> {
        self.change(|trial| {
            if trial.is_running() {
                trial.stage = TrialStage::NotServing;
            }
        })
    }

    /// Ends the trial. The machine boots as its distribution wants again.
    ///
    /// # Errors
    /// A file can't be changed.
    pub fn keep(&self) -> Result<()> {
        // A value from `sysctl.conf` has replaced ours already.
        if let Some(trial) = self.load()?.filter(|_| self.has_deadline())
            && text_of(PANIC_SETTING)?.trim() == PANIC_SECONDS
        {
            std::fs::write(PANIC_SETTING, trial.earlier_panic).map_err(Error::at(PANIC_SETTING.as_ref()))?;
        }
        self.forget()
    }

    fn forget(&self) -> Result<()> {
        self.files.unpin()?;
        remove_file(&self.records.join(RECORD_FILE))
    }

    /// Call it outside a turn. It leaves a kernel alone that runs on trial.
    ///
    /// # Errors
    /// A file can't be read or changed.
    pub fn settle(&self) -> Result<()> {
        let Some(trial) = self.load()?.filter(|trial| !trial.is_running()) else { return Ok(()) };
        let kernels = Kernels::load(&self.records)?;
        let Some(newer) = kernels.newer() else { return self.forget() };
        self.settle_for(&trial, newer, kernels.has_next_initrd(), || Ground::of_machine(&kernels, &self.files).ok())
    }

    /// `newer` is the kernel that GRUB would take without the pin.
    fn settle_for(
        &self,
        trial: &Trial,
        newer: &str,
        has_next_initrd: bool,
        ground: impl FnOnce() -> Option<Ground>,
    ) -> Result<()> {
        // CRASH: an armed trial without its flag would count as a fallback.
        self.store(&trial.between_turns(newer))?;
        match self.failed_default(trial, newer, has_next_initrd) {
            Some(failed) => self.renew_pin(trial, failed, ground()),
            None => self.files.unpin(),
        }
    }

    /// Whether the pin holds a failed kernel back, and another trial of it would not be safe.
    fn bars_second_trial(&self, release: &str, kernels: &Kernels) -> bool {
        self.files.is_pinned() && self.obstacle_for(release, kernels).is_some()
    }
}

impl Transactions {
    /// The installed image of this release, and the kernel's other packages that need it.
    ///
    /// # Errors
    /// The package manager can't be asked.
    pub fn packages_of_kernel(&self, release: &str) -> Result<Vec<Pin>> {
        let installed = self.manager.installed()?;
        let pins = || installed.0.iter().map(|(name, package)| Pin::new(name, &package.version));
        let images = pins().filter(|pin| self.manager.kernel_in(pin).as_deref() == Some(release));
        let mut names = Vec::from_iter(images.map(|pin| pin.name));
        if !names.is_empty() {
            let dependents = self.manager.dependents_of(&names)?;
            names.extend(dependents.into_iter().filter(|name| name.starts_with("linux-")));
        }
        Ok(pins().filter(|pin| names.contains(&pin.name)).collect())
    }

    /// Keeps the boot loader's kernel from running if its installed version is suspect. A rollback knows no suspect versions,
    /// and a kernel without a package can't be suspect.
    pub(super) fn withhold_suspect_kernel(
        &self,
        kernels: Kernels,
        suspects: &[Pin],
        is_rollback: bool,
    ) -> Result<Kernels> {
        if is_rollback {
            return Ok(kernels.without_second_trial());
        }
        if let Some(failed) = kernels.failed_newer()
            && (KernelTrials::of(&self.folders).bars_second_trial(failed, &kernels)
                || self.packages_of_kernel(failed)?.is_empty())
        {
            return Ok(kernels.withholding());
        }
        let is_its = |pin: &&Pin| kernels.newer().is_some_and(|new| self.manager.kernel_in(pin).as_ref() == Some(new));
        let images = Vec::from_iter(suspects.iter().filter(is_its));
        if images.is_empty() {
            return Ok(kernels);
        }
        let installed = self.manager.installed()?;
        Ok(if images.into_iter().any(|image| installed.has(image)) { kernels.withholding() } else { kernels })
    }
}
