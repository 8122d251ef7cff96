//! What the agent knows of a new kernel, from its pin until it is kept.
//!
//! ```text
//! waiting ─→ armed ─→ started ─→ reachable ─→ kept, and the record is removed
//!              │         │           └─→ not serving ─┐
//!              │         └─── the old kernel boots ───┴─→ fallen back
//!              └─ GRUB has not started it ─→ skipped
//! ```

use std::collections::BTreeSet;
use std::time::Duration;

use rollcall_ident::TrialFailure;
use serde::{Deserialize, Serialize};

/// BOUND: the least time for a boot to reach a peer, and the most that an earlier slow boot earns.
const SHORTEST_DEADLINE: Duration = Duration::from_mins(1);
const LONGEST_EARNED_DEADLINE: Duration = Duration::from_hours(1);

/// A new kernel that has not been kept yet.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Trial {
    /// That of the new kernel.
    pub release: String,
    /// How far it has come.
    pub stage: TrialStage,
    /// What it must achieve.
    pub terms: TrialTerms,
    /// The machine's fallbacks since it has last kept a kernel: one for each release, and the latest last.
    pub fallbacks: Vec<Fallback>,
    /// The release that the pin has made the default.
    pub(in crate::patch) pinned: String,
    /// The boot in which it was armed.
    pub(in crate::patch) armed_in: String,
    /// `kernel.panic` before the trial.
    pub(in crate::patch) earlier_panic: String,
}

/// How far a [`Trial`] has come.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum TrialStage {
    /// No boot has tried the kernel yet.
    #[default]
    Waiting,
    /// The next boot tries it.
    Armed,
    /// It runs, and the agent has started.
    Started,
    /// It has a network, and no deadline any more.
    Reachable,
    /// The services have not come back, so the agent reboots into the old kernel.
    NotServing,
    /// The old kernel runs again.
    FellBack,
    /// The reboot has not tried it.
    Skipped,
}

/// What a machine must get back with a new kernel.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct TrialTerms {
    /// The time for its network, from the start of systemd.
    pub deadline: Duration,
    /// Present if no peer is on another machine: the routes that it had, with their addresses.
    pub routes: Option<BTreeSet<String>>,
    /// The groups whose services were healthy.
    pub healthy_groups: Vec<String>,
}

/// The return from a new kernel to the old one.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Fallback {
    /// That of the new kernel.
    pub release: String,
    /// The name of its [`TrialFailure`].
    failure: String,
    /// How long the old kernel has then taken to get its network, once that is known.
    pub time_to_network: Option<Duration>,
}

/// What the agent finds when it starts.
#[derive(Debug, Clone, Copy)]
pub(super) struct Boot<'a> {
    pub id: &'a str,
    pub kernel: &'a str,
    pub flag: Flag,
}

/// What the flag file says about the trial's boot.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Flag {
    Unused,
    /// GRUB has started it.
    Used,
    /// No network card has had a link at its deadline.
    NoLink,
    /// The pin has no flag, as when the EFI partition is not mounted.
    Missing,
}

impl Trial {
    /// Moves on to the stage that this boot shows.
    pub(super) fn follow(&mut self, boot: Boot<'_>) {
        use TrialStage::{Armed, FellBack, NotServing, Reachable, Skipped, Started, Waiting};
        let failure = match (self.stage, boot.kernel == self.release) {
            (Waiting | Armed | FellBack | Skipped, true) => return self.stage = Started,
            (Waiting | Armed | Started, false) if boot.flag == Flag::NoLink => TrialFailure::NoNetwork,
            (Waiting | Armed, false) if boot.flag == Flag::Used => TrialFailure::NoBoot,
            // A kernel that counts as untried would become the default.
            (Armed, false) if boot.id != self.armed_in && boot.flag == Flag::Missing => TrialFailure::NoBoot,
            (Armed, false) if boot.id != self.armed_in => return self.stage = Skipped,
            (Started, false) if self.terms.routes.is_some() => TrialFailure::NoNetwork,
            (Started, false) => TrialFailure::NoPeer,
            (Reachable, false) => TrialFailure::WentDown,
            (NotServing, false) => TrialFailure::NotServing,
            (Started | Reachable | NotServing, true) | (Waiting | Armed | FellBack | Skipped, false) => return,
        };
        self.stage = FellBack;
        let release = self.release.clone();
        self.fallbacks.retain(|earlier| earlier.release != release);
        self.fallbacks.push(Fallback { release, failure: failure.name().to_owned(), time_to_network: None });
    }

    /// The record once nothing is armed any more, and `newer` is the kernel that GRUB would take without the pin.
    pub(super) fn between_turns(&self, newer: &str) -> Self {
        let is_tried = self.release == newer && self.stage != TrialStage::Armed;
        let stage = if is_tried { self.stage } else { TrialStage::Waiting };
        Self { release: newer.to_owned(), stage, ..self.clone() }
    }

    /// Whether the new kernel runs.
    #[must_use]
    pub fn is_running(&self) -> bool {
        matches!(self.stage, TrialStage::Started | TrialStage::Reachable | TrialStage::NotServing)
    }

    /// Why the machine has fallen back from this release, if it has.
    #[must_use]
    pub fn failure_of(&self, release: &str) -> Option<TrialFailure> {
        TrialFailure::from_name(&self.fallbacks.iter().find(|fallback| fallback.release == release)?.failure)
    }

    /// Whether the old kernel has missed the deadline too.
    #[must_use]
    pub fn is_old_kernel_as_slow(&self) -> bool {
        self.fallbacks
            .last()
            .and_then(|fallback| fallback.time_to_network)
            .is_some_and(|time| time > self.terms.deadline)
    }

    /// A machine that always boots slowly would otherwise never keep a kernel.
    pub(super) fn deadline_for(&self, configured: Duration) -> Duration {
        let last_time = self.fallbacks.last().and_then(|fallback| fallback.time_to_network).unwrap_or_default();
        configured.max(SHORTEST_DEADLINE).max(last_time.saturating_mul(2).min(LONGEST_EARNED_DEADLINE))
    }
}
