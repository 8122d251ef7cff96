//! What a machine's system packages need, and what a patch does about it.

use std::collections::BTreeMap;

use bincode::{Decode, Encode, record};
use rollcall_ident::{GroupName, LeftOutReason, WallTime};

use super::job::quoted;
use crate::model::state::PackageChange;

/// The version of each package, for each platform such as `debian-12/amd64`.
pub type VersionSets = BTreeMap<String, BTreeMap<String, String>>;

/// Which updates a patch installs, and what it may disturb.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct PatchRules {
    /// Only security updates.
    pub is_security_only: bool,
    /// Patterns of packages to leave out.
    pub excluded: Vec<String>,
    /// When a machine reboots.
    pub reboot: RebootRule,
    /// Patterns of units that are only listed.
    pub not_restarted: Vec<String>,
    /// Also remove the kernels that the distribution's own tools would. Since feature level 8.
    pub removes_old_kernels: bool,
    /// How many machines without a group may be down at once. Zero stands for one. Since feature level 10.
    pub ungrouped_parallel: u32,
    /// The names of the risks for which a schedule puts nothing off. Since feature level 10.
    pub accepted_risks: Vec<String>,
    /// A schedule takes a broken machine back by itself. Since feature level 10.
    pub rolls_back_on_failure: bool,
    /// Patterns of the only packages to update. None stands for all. Since feature level 11.
    pub packages: Vec<String>,
}

/// When a patch reboots a machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Encode, Decode, strum::Display, strum::EnumString)]
#[strum(serialize_all = "kebab-case")]
pub enum RebootRule {
    /// For a new kernel, or on the distribution's own signal.
    #[default]
    IfNeeded,
    /// Never.
    Never,
    /// Whatever it has installed.
    Always,
}

/// What a patch does to one machine.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct PatchPlan {
    /// The machine's platform.
    pub platform: String,
    /// The first changes.
    pub changes: Vec<PatchChange>,
    /// The number of further changes.
    pub more_change_count: u32,
    /// The first updates that it does not install.
    pub left_out: Vec<LeftOutPackage>,
    /// The number of further ones.
    pub more_left_out_count: u32,
    /// The groups whose services it restarts.
    pub groups: Vec<GroupName>,
    /// The other units that it restarts.
    pub restarted_units: Vec<String>,
    /// The units that keep replaced files, because they must not be restarted.
    pub listed_units: Vec<String>,
    /// Why the machine reboots. Empty if it does not.
    pub reboot: String,
    /// Why the machine needs a reboot that the rules forbid.
    pub reboot_left_out: String,
    /// The first packages that it removes. Since feature level 8.
    pub removed: Vec<PatchChange>,
    /// What an operator should know beforehand. Since feature level 8.
    pub warnings: Vec<String>,
    /// After its turn: the packages' new configuration files that lie beside changed ones. Since feature level 9.
    pub new_config_files: Vec<String>,
    /// The sources that could not be refreshed, each with its error. Their updates are unknown. Since feature level 9.
    pub dead_sources: Vec<String>,
    /// After its turn: the packages' scripts that have failed without failing the installation. Since feature level 10.
    pub failed_scripts: Vec<String>,
    /// What a person's patch does not do because of a risk or a suspect version, in the agent's words. Since feature level 11.
    pub put_off: Vec<String>,
    /// After a rollback's turn: how the files still differ from those before the patch. Since feature level 11.
    pub differences: Vec<String>,
    /// After its turn: what the turn could not check, such as sites or containers that it could not list. Since feature level 11.
    pub unchecked: Vec<String>,
}

/// One package of a [`PatchPlan`].
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct PatchChange {
    /// Its name.
    pub name: String,
    /// The installed version. Empty for a new package.
    pub from: String,
    /// The new version.
    pub to: String,
    /// `security`, `other` or `unclassified`. In a rollback, `suspect` or `dependent`.
    pub class: String,
}

/// An update that a patch does not install.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct LeftOutPackage {
    /// The package.
    pub name: String,
    /// The version that the sources offer.
    pub version: String,
    /// Why.
    pub reason: LeftOutReason,
    /// Such as the group that has adopted it.
    pub detail: String,
}

/// What waits for a patch on one machine.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct PendingUpdates {
    /// The updates that can be installed.
    pub update_count: u32,
    /// The security updates among them.
    pub security_count: u32,
    /// Those whose source does not say whether they are.
    pub unclassified_count: u32,
    /// The first units that still use replaced files.
    pub stale_units: Vec<String>,
    /// The number of further ones.
    pub more_stale_unit_count: u32,
    /// Why a reboot is due. Empty if none is.
    pub reboot: String,
    /// When the package lists were refreshed.
    pub lists_refreshed_at: Option<WallTime>,
    /// The programs that install or restart outside the budgets.
    pub other_updaters: Vec<String>,
    /// Why the agent could not look.
    pub problem: String,
    /// The updates that a hold, a version lock or a priority forbids. Since feature level 8, as are the fields below.
    pub held_count: u32,
    /// Those whose phase has not reached the machine.
    pub phased_count: u32,
    /// Those whose dependencies can't be met.
    pub blocked_count: u32,
    /// The security updates among these three kinds.
    pub left_out_security_count: u32,
    /// The unclassified ones among them.
    pub left_out_unclassified_count: u32,
    /// The groups that own packages on the machine.
    pub package_groups: Vec<GroupName>,
    /// Those whose packages have updates.
    pub groups_with_updates: Vec<GroupName>,
    /// The last refresh could not read a source. Since feature level 9.
    pub has_dead_source: bool,
    /// No source marks its security updates. Since feature level 10, as are the fields below.
    pub lacks_security_source: bool,
    /// The package that owns `os-release`, if no source offers it.
    pub unoffered_system_package: Option<String>,
    /// The start of the last day of the release's support, if the machine records one.
    pub support_ends_at: Option<WallTime>,
}

record! { PatchRules {
    required: [],
    optional: [
        1 is_security_only, 2 excluded, 3 reboot, 4 not_restarted, 5 removes_old_kernels, 6 ungrouped_parallel,
        7 accepted_risks, 8 rolls_back_on_failure, 9 packages,
    ],
}}

record! { PatchPlan {
    required: [],
    optional: [
        1 platform, 2 changes, 3 more_change_count, 4 left_out, 5 more_left_out_count, 6 groups, 7 restarted_units,
        8 listed_units, 9 reboot, 10 reboot_left_out, 11 removed, 12 warnings, 13 new_config_files, 14 dead_sources,
        15 failed_scripts, 16 put_off, 17 differences, 18 unchecked,
    ],
}}

record! { PendingUpdates {
    required: [],
    optional: [
        1 update_count, 2 security_count, 3 unclassified_count, 4 stale_units, 5 more_stale_unit_count, 6 reboot,
        7 lists_refreshed_at, 8 other_updaters, 9 problem, 10 held_count, 11 phased_count, 12 blocked_count,
        13 left_out_security_count, 14 left_out_unclassified_count, 15 package_groups, 16 groups_with_updates,
        17 has_dead_source, 18 lacks_security_source, 19 unoffered_system_package, 20 support_ends_at,
    ],
}}

impl PendingUpdates {
    /// Whether it counts a security update that may be neither held nor phased.
    pub(crate) fn has_security_update(&self) -> bool {
        self.security_count > 0 || (self.left_out_security_count > 0 && self.blocked_count > 0)
    }

    /// The updates that can't be installed.
    #[must_use]
    pub fn left_out_count(&self) -> u32 {
        self.held_count.saturating_add(self.phased_count).saturating_add(self.blocked_count)
    }
}

impl PatchRules {
    /// FORMAT: events store this text.
    fn choice_in_words(&self) -> String {
        let patterns = Vec::from_iter(self.packages.iter().map(|pattern| quoted(pattern))).join(" ");
        match (self.is_security_only, patterns.is_empty()) {
            (true, true) => "security updates".to_owned(),
            (false, true) => "all updates".to_owned(),
            (true, false) => format!("security updates of {patterns}"),
            (false, false) => format!("updates of {patterns}"),
        }
    }

    /// It completes a sentence that begins with "it installs".
    #[must_use]
    pub fn in_words(&self) -> String {
        let listed = |names: &[String]| Vec::from_iter(names.iter().map(|name| quoted(name))).join(" ");
        let mut updates = self.choice_in_words();
        if !self.excluded.is_empty() {
            updates += &format!(" except {}", listed(&self.excluded));
        }
        let mut clauses = vec![updates];
        clauses.extend(self.removes_old_kernels.then(|| "removes old kernels".to_owned()));
        if !self.not_restarted.is_empty() {
            clauses.push(format!("does not restart {}", listed(&self.not_restarted)));
        }
        if !self.accepted_risks.is_empty() {
            clauses.push(format!("accepts the risk of {}", self.accepted_risks.join(" ")));
        }
        if self.reboot != RebootRule::IfNeeded {
            clauses.push(format!("{} reboots", self.reboot));
        }
        match clauses.split_last() {
            Some((last, others)) if !others.is_empty() => format!("{}, and {last}", others.join(", ")),
            _ => clauses.concat(),
        }
    }

    /// The rules as a list, for the title of a patch.
    ///
    /// FORMAT: events store this text.
    #[must_use]
    pub fn description(&self) -> String {
        let mut text = self.choice_in_words();
        let listed = |patterns: &[String]| patterns.iter().map(|it| quoted(it)).collect::<Vec<_>>().join(" ");
        if !self.excluded.is_empty() {
            text += &format!(", except {}", listed(&self.excluded));
        }
        if !self.not_restarted.is_empty() {
            text += &format!(", no restart of {}", listed(&self.not_restarted));
        }
        if self.removes_old_kernels {
            text += ", removal of old kernels";
        }
        if !self.accepted_risks.is_empty() {
            text += &format!(", accepting {}", self.accepted_risks.join(" "));
        }
        if self.rolls_back_on_failure {
            text += ", rollback on failure";
        }
        if self.reboot != RebootRule::IfNeeded {
            text += &format!(", reboot {}", self.reboot);
        }
        text
    }
}

impl From<&PatchChange> for PackageChange {
    fn from(change: &PatchChange) -> Self {
        let from = Some(change.from.clone()).filter(|from| !from.is_empty());
        Self { name: change.name.clone(), from, to: Some(change.to.clone()) }
    }
}

impl PatchPlan {
    /// Whether it installs, removes, restarts and reboots nothing.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.changes.is_empty()
            && self.removed.is_empty()
            && self.groups.is_empty()
            && self.restarted_units.is_empty()
            && self.reboot.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rules_complete_a_sentence() {
        let usual = PatchRules { removes_old_kernels: true, ..PatchRules::default() };
        assert_eq!(usual.in_words(), "all updates, and removes old kernels");
        let strict =
            PatchRules { is_security_only: true, excluded: vec!["vim".to_owned()], reboot: RebootRule::Never, ..usual };
        assert_eq!(strict.in_words(), "security updates except vim, removes old kernels, and never reboots");
        assert_eq!(PatchRules::default().in_words(), "all updates");
    }
}
