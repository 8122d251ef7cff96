//! The decisions of `patch`: the machines' plans in, the patch's versions or a refusal out.

use std::collections::BTreeSet;

use rollcall_ident::StableSort as _;

use crate::{NodeTexts, Refusal, VersionSets};

/// A package's name and a version.
pub type Update = (String, String);

/// What one machine would do.
#[derive(Debug, Clone, Default)]
pub struct MachinePlan {
    /// Its platform.
    pub platform: String,
    /// What it would install.
    pub updates: Vec<Update>,
    /// The packages that it leaves out, for any reason.
    pub left_out: Vec<String>,
    /// The patch's versions that none of its sources has.
    pub not_offered: Vec<Update>,
    /// Those of the patch's patterns that match one of its packages.
    pub matched_patterns: Vec<String>,
    /// It could not read one of its sources.
    pub has_dead_source: bool,
    /// It would install, remove, restart or reboot something.
    pub has_work: bool,
}

/// The answers of a patch's machines.
#[derive(Debug, Clone, Default)]
pub struct Survey {
    /// The name of each machine that takes part, with its plan or why it has none.
    pub answers: Vec<(String, Result<MachinePlan, String>)>,
    /// The machines that are offline.
    pub offline: Vec<String>,
    /// The machines whose agents are too old.
    pub too_old: Vec<String>,
    /// The patch waits for the machines that have no plan, and patches the others meanwhile.
    pub keeps_going: bool,
}

impl Survey {
    fn plans(&self) -> impl Iterator<Item = (&str, &MachinePlan)> {
        self.answers.iter().filter_map(|(node, answer)| Some((node.as_str(), answer.as_ref().ok()?)))
    }

    /// # Errors
    /// A machine has no plan, and the patch does not keep going.
    pub fn check_planned(&self) -> Result<(), Refusal> {
        let problems: NodeTexts = self
            .answers
            .iter()
            .filter_map(|(node, answer)| Some((node.as_str(), answer.as_ref().err()?.clone())))
            .collect();
        if problems.is_empty() || self.keeps_going { Ok(()) } else { Err(Refusal::NotPlanned(problems)) }
    }

    /// A mistyped name must not read as "nothing to patch".
    ///
    /// # Errors
    /// There are plans, and one of the patch's patterns matches no package in any of them.
    pub fn check_matched(&self, patterns: &[String]) -> Result<(), Refusal> {
        let is_matched = |pattern: &String| self.plans().any(|(_, plan)| plan.matched_patterns.contains(pattern));
        let unmatched: Vec<String> = patterns.iter().filter(|pattern| !is_matched(pattern)).cloned().collect();
        if unmatched.is_empty() || self.plans().next().is_none() {
            return Ok(());
        }
        Err(Refusal::NoSuchPackage(unmatched))
    }

    /// For a patch like an earlier one. A version that only some machines lack comes from a source of the others.
    ///
    /// # Errors
    /// No machine can get one of its versions.
    pub fn check_offered(&self) -> Result<(), Refusal> {
        let offered: BTreeSet<&Update> = self.plans().flat_map(|(_, plan)| &plan.updates).collect();
        let mut problems = NodeTexts::default();
        for (node, plan) in self.plans().filter(|(_, plan)| !plan.has_dead_source) {
            let gone = plan.not_offered.iter().filter(|update| !offered.contains(update));
            let gone: Vec<String> = gone.map(|(name, version)| format!("{name}={version}")).collect();
            if !gone.is_empty() {
                problems.add(node, format!("no source of this machine offers {}", gone.join(" ")));
            }
        }
        if problems.is_empty() { Ok(()) } else { Err(Refusal::VersionsWithdrawn(problems)) }
    }

    /// The highest version of each package that the machines of each platform would install.
    #[must_use]
    pub fn highest_versions(&self) -> VersionSets {
        let mut sets = VersionSets::default();
        for (_, plan) in self.plans() {
            sets.add(&plan.platform, plan.updates.iter().map(|(name, version)| (name.as_str(), version.as_str())));
        }
        sets
    }

    /// Whether a machine may plan otherwise for these versions than it has for its own.
    #[must_use]
    pub fn is_outdated_by(&self, sets: &VersionSets) -> bool {
        let has_left_one_out = |plan: &MachinePlan| {
            let mut own_sets = sets.iter().filter(|(platform, _)| *platform == plan.platform);
            own_sets.any(|(_, versions)| plan.left_out.iter().any(|package| versions.contains_key(package)))
        };
        !sets.disputed().is_empty() || self.plans().any(|(_, plan)| has_left_one_out(plan))
    }

    /// The machines that have work, or for which the patch waits.
    #[must_use]
    pub fn busy_count(&self) -> usize {
        let unplanned_count = self.answers.len() - self.plans().count() + self.offline.len();
        self.plans().filter(|(_, plan)| plan.has_work).count() + if self.keeps_going { unplanned_count } else { 0 }
    }

    /// # Errors
    /// There is no reason to start the patch. A machine that could not be asked may have updates all the same.
    pub fn check_work(&self) -> Result<(), Refusal> {
        let mut missed: Vec<String> = self.offline.iter().chain(&self.too_old).cloned().collect();
        missed.stable_sort_by_key(|name| rollcall_ident::natural_key(name));
        let unread: Vec<String> =
            self.plans().filter(|(_, plan)| plan.has_dead_source).map(|(node, _)| node.to_owned()).collect();
        match self.busy_count() {
            0 if missed.is_empty() && !unread.is_empty() => Err(Refusal::SourcesUnread(unread)),
            0 if missed.is_empty() => Err(Refusal::NothingToPatch),
            0 => Err(Refusal::MachinesMissed(missed)),
            _ => Ok(()),
        }
    }
}
