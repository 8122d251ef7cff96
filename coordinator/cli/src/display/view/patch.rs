//! What a machine's system packages need, and what a patch does about it.

use rollcall_page::{Doubt, pending_in_words};
use rollcall_proto::v1;
use serde::Serialize;

use super::common::{empty_as_none, time};

/// What a patch does to one machine.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct PatchPlanView {
    pub platform: String,
    /// A step has only the first few changes and packages that are left out.
    pub changes: Vec<PatchChangeView>,
    pub more_changes: u32,
    pub left_out: Vec<LeftOutView>,
    pub more_left_out: u32,
    /// The groups whose services are drained, restarted and verified.
    pub groups: Vec<String>,
    pub restarted_units: Vec<String>,
    /// The units that keep replaced files, because they must not be restarted.
    pub listed_units: Vec<String>,
    /// Why the machine reboots.
    pub reboot: Option<String>,
    /// Why the machine needs a reboot that the rules forbid.
    pub reboot_left_out: Option<String>,
    /// The obsolete packages and old kernels that it removes.
    pub removed: Vec<RemovedView>,
    pub warnings: Vec<String>,
    /// After its turn: the packages' new configuration files that lie beside changed ones.
    pub new_config_files: Vec<String>,
    /// The sources that could not be refreshed. Their updates are unknown.
    pub dead_sources: Vec<String>,
    /// After its turn: the packages' scripts that have failed without failing the installation.
    pub failed_scripts: Vec<String>,
    /// What it does not do because of a risk or a suspect version, one sentence for each.
    pub put_off: Vec<String>,
    /// After a rollback's turn: how the files still differ from those before the patch.
    pub differences: Vec<String>,
    /// After its turn: what the turn could not check, such as sites or containers that it could not list.
    pub unchecked: Vec<String>,
    #[serde(skip)]
    pub has_work: bool,
}

/// A package that a patch removes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct RemovedView {
    pub name: String,
    pub version: String,
}

/// A package that a patch installs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct PatchChangeView {
    pub name: String,
    /// `None` for a new package.
    pub from: Option<String>,
    pub to: String,
    /// `security`, `other` or `unclassified`.
    pub class: String,
}

/// An update that a patch does not install.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct LeftOutView {
    pub name: String,
    pub version: String,
    pub reason: String,
    pub detail: Option<String>,
}

/// What waits for a patch on one machine.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct PendingView {
    pub updates: u32,
    pub security: u32,
    /// The updates whose source does not say whether they are security updates.
    pub unclassified: u32,
    pub stale_units: Vec<String>,
    pub more_stale_units: u32,
    /// Why a reboot is due.
    pub reboot: Option<String>,
    pub lists_refreshed_at: Option<String>,
    pub other_updaters: Vec<String>,
    /// Why the agent could not look. The counts then mean nothing.
    pub problem: Option<String>,
    /// The updates that can't be installed, by reason. `updates` leaves them out.
    pub held: u32,
    pub phased: u32,
    pub blocked: u32,
    /// Of those three.
    pub left_out_security: u32,
    pub left_out_unclassified: u32,
    /// Why the machine may have more.
    pub doubt: Option<Doubt>,
    #[serde(skip)]
    pub words: String,
}

impl From<v1::PatchPlan> for PatchPlanView {
    fn from(plan: v1::PatchPlan) -> Self {
        let has_work = rollcall_planning::patch::has_work(&plan);
        let changes = plan.changes.into_iter().map(|v1::PatchChange { name, from, to, class }| PatchChangeView {
            name,
            from: empty_as_none(from),
            to,
            class,
        });
        let left_out = plan.left_out.into_iter().map(|v1::LeftOutPackage { name, version, reason, detail }| {
            LeftOutView { name, version, reason, detail: empty_as_none(detail) }
        });
        Self {
            platform: plan.platform,
            changes: changes.collect(),
            more_changes: plan.more_changes,
            left_out: left_out.collect(),
            more_left_out: plan.more_left_out,
            groups: plan.groups,
            restarted_units: plan.restarted_units,
            listed_units: plan.listed_units,
            reboot: empty_as_none(plan.reboot),
            reboot_left_out: empty_as_none(plan.reboot_left_out),
            removed: plan.removed.into_iter().map(|it| RemovedView { name: it.name, version: it.from }).collect(),
            warnings: plan.warnings,
            new_config_files: plan.new_config_files,
            dead_sources: plan.dead_sources,
            failed_scripts: plan.failed_scripts,
            put_off: plan.put_off,
            differences: plan.differences,
            unchecked: plan.unchecked,
            has_work,
        }
    }
}

impl LeftOutView {
    /// Whether `--security` leaves it out because its source does not say what it is.
    pub fn is_unclassified(&self) -> bool {
        self.reason == "not_security" && self.detail.as_deref() == Some("unclassified")
    }
}

impl PatchPlanView {
    pub fn change_count(&self) -> usize {
        self.changes.len() + self.more_changes as usize
    }

    pub fn left_out_count(&self) -> usize {
        self.left_out.len() + self.more_left_out as usize
    }
}

impl PendingView {
    pub fn of(pending: v1::PendingUpdates, is_away: bool) -> Self {
        let doubt = Doubt::about(&pending, is_away, jiff::Timestamp::now().as_second());
        Self::with_doubt(pending, doubt)
    }

    pub fn with_doubt(pending: v1::PendingUpdates, doubt: Option<Doubt>) -> Self {
        Self {
            words: pending_in_words(&pending, doubt),
            doubt,
            held: pending.held,
            phased: pending.phased,
            blocked: pending.blocked,
            left_out_security: pending.left_out_security,
            left_out_unclassified: pending.left_out_unclassified,
            updates: pending.updates,
            security: pending.security,
            unclassified: pending.unclassified,
            stale_units: pending.stale_units,
            more_stale_units: pending.more_stale_units,
            reboot: empty_as_none(pending.reboot),
            lists_refreshed_at: time(pending.lists_refreshed_at.as_ref()),
            other_updaters: pending.other_updaters,
            problem: empty_as_none(pending.problem),
        }
    }
}
