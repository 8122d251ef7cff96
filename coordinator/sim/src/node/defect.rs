//! What the run's bad update does to one machine, and what ends that.

use rollcall_ident::RolloutId;

use super::agent::Agent;
use super::system::{JobExit, Package, Pids, System};
use crate::nights::{BadUpdate, Harm};

/// When a service that has passed its soak breaks, counted from the installation.
const LATE_HARM_MS: u64 = 8_000;

/// The bad update on one machine.
pub struct Defect {
    /// The update.
    pub update: BadUpdate,
    /// The patch whose installation harms the machine now.
    pub caused_by: Option<RolloutId>,
    /// A person holds the package below the bad version.
    pub is_held: bool,
    is_victim: bool,
    /// The patch that has installed it, and the earliest time of the harm.
    installed_by: Option<(RolloutId, u64)>,
}

impl Defect {
    /// The update on the machine with this index.
    pub fn new(update: &BadUpdate, node: usize) -> Self {
        let is_victim = update.victims.contains(&node);
        Self { update: update.clone(), caused_by: None, is_held: false, is_victim, installed_by: None }
    }
}

impl System {
    /// Begins or ends the harm, and returns whether it has.
    pub fn follow_defect(&mut self, now_ms: u64, pids: Pids) -> bool {
        let Some(defect) = &self.defect else { return false };
        let Some((patch, from_ms)) = defect.installed_by else { return false };
        let BadUpdate { package, version, harm, changes_data, .. } = defect.update;
        let is_installed = self.installed[package] == version;
        let was_harmed = defect.caused_by.is_some();
        let is_loaded = || self.replaced_in(0, pids).any(|loaded| loaded == (package, version));
        let is_harmed = match harm {
            Harm::Installation => false,
            _ if was_harmed && changes_data && self.installed[package] <= version => true,
            Harm::Script => self.half_configured.is_some(),
            Harm::Unit => is_installed,
            Harm::Service | Harm::ServiceLater => (is_installed && now_ms >= from_ms) || (was_harmed && is_loaded()),
            Harm::AfterReboot => self.booted[package] == version,
        };
        self.defect.iter_mut().for_each(|defect| defect.caused_by = is_harmed.then_some(patch));
        is_harmed != was_harmed
    }

    /// What the machine suffers now, and from which patch.
    pub fn harm(&self) -> Option<(Harm, RolloutId)> {
        self.defect.as_ref().and_then(|defect| Some((defect.update.harm, defect.caused_by?)))
    }

    /// Whether the stored transaction has the version of this package whose installation fails here.
    pub(super) fn cannot_install(&self, package: Package) -> bool {
        self.defect.as_ref().is_some_and(|defect| {
            let BadUpdate { package: bad, version, harm, .. } = defect.update;
            defect.is_victim && harm == Harm::Installation && (package, self.transaction[package]) == (bad, version)
        })
    }

    /// The version of the package that a hold keeps from the machine.
    pub fn held_below(&self, package: Package) -> Option<u32> {
        let held = self.defect.as_ref().filter(|defect| defect.is_held && defect.update.package == package);
        held.map(|defect| defect.update.version)
    }

    /// A person makes the machine work with the version that it has.
    pub fn work_around_defect(&mut self) {
        self.half_configured = None;
        self.defect.iter_mut().for_each(|defect| (defect.installed_by, defect.caused_by) = (None, None));
    }

    /// A person downgrades the package of a broken machine, holds it, and restarts what uses it.
    pub fn downgrade_by_hand(&mut self) {
        let Some(defect) = self.defect.as_mut().filter(|defect| defect.caused_by.is_some()) else { return };
        defect.is_held = true;
        let (package, version) = (defect.update.package, defect.update.version - 1);
        self.half_configured = None;
        self.replace_everywhere(package, version);
    }
}

impl Agent {
    /// Follows the start of an installation that ends at this time.
    pub(super) fn suffer_bad_update(&self, patch: RolloutId, ends_at_ms: u64) {
        let machine = &mut *self.machine.borrow_mut();
        let Some(system) = &mut machine.system else { return };
        let Some((defect, process)) = system.defect.as_mut().zip(system.process.as_mut()) else { return };
        let BadUpdate { package, version, harm, .. } = defect.update;
        if system.half_configured.is_some() && system.transaction[package] == 0 {
            process.exit = JobExit::ScriptFailed(package);
        }
        if system.transaction[package] != version || system.installed[package] >= version {
            return;
        }
        self.judge.installs_bad_update(&self.name, patch, defect.is_victim);
        match harm {
            _ if !defect.is_victim => return,
            Harm::Installation => {
                process.exit = JobExit::Failed;
                return self.judge.bad_update_strikes(&self.name, patch);
            }
            Harm::Script => process.exit = JobExit::ScriptFailed(package),
            // The patch does not answer for a service that it has never seen healthy.
            Harm::ServiceLater if !machine.services[0].borrow_mut().is_well(self.judge.now_ms()) => return,
            Harm::Unit | Harm::Service | Harm::ServiceLater | Harm::AfterReboot => {}
        }
        defect.installed_by = Some((patch, if harm == Harm::ServiceLater { ends_at_ms + LATE_HARM_MS } else { 0 }));
    }
}
