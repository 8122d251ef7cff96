//! The pending updates by name, and what the steps have installed.

use rollcall_page::{MachineUpdates, PackageRow, UpdateReport, csv_line};
use rollcall_proto::v1;
use serde::Serialize;

use super::common::{empty_as_none, time};
use super::patch::PendingView;

/// The answer of `rollcall updates`.
#[derive(Debug, Serialize)]
pub struct UpdatesView<'a> {
    /// False if a machine may have updates that `packages` lacks.
    pub complete: bool,
    pub packages: Vec<PackageUpdateView<'a>>,
    /// The packages that the patterns match, on the machines where they have no such update.
    pub without_update: Vec<InstalledPackageView<'a>>,
    pub machines: Vec<MachineUpdatesView<'a>>,
    #[serde(skip)]
    pub report: &'a UpdateReport,
    /// The query has left packages out, which the machines' counts include.
    #[serde(skip)]
    pub is_filtered: bool,
    #[serde(skip)]
    pub is_by_machine: bool,
}

/// One update, with the machines that lack it.
#[derive(Debug, Serialize)]
pub struct PackageUpdateView<'a> {
    pub name: &'a str,
    pub source: &'a str,
    pub installed: &'a str,
    pub offered: Option<&'a str>,
    /// When the first of the machines saw that version.
    pub offered_since: Option<String>,
    pub class: &'a str,
    pub status: &'a str,
    /// `quarantined` or `suspect`.
    #[serde(skip_serializing_if = "str::is_empty")]
    pub barred: &'a str,
    pub units: &'a [String],
    pub nodes: Vec<&'a str>,
}

/// One version of a package, with the machines that have it.
#[derive(Debug, Serialize)]
pub struct InstalledPackageView<'a> {
    pub name: &'a str,
    pub source: &'a str,
    pub installed: &'a str,
    pub nodes: Vec<&'a str>,
}

/// One machine's answer, without its packages.
#[derive(Debug, Serialize)]
pub struct MachineUpdatesView<'a> {
    pub node_id: &'a str,
    pub node_name: &'a str,
    pub answer: &'a str,
    /// Why it may have updates that the list lacks.
    pub incomplete: Option<String>,
    /// Of the whole machine, whatever the filters.
    pub pending: Option<PendingView>,
    pub last_patch: Option<LastPatchView>,
}

/// The last patch whose step on a machine has succeeded.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct LastPatchView {
    pub rollout_id: String,
    pub at: Option<String>,
}

/// The answer of `rollcall updates --installed`.
#[derive(Debug, Serialize)]
pub struct InstalledView {
    pub revision: u64,
    pub history_starts_at: Option<String>,
    /// False if that is later than `--since`, or a node is unheard.
    pub complete: bool,
    /// Those whose agents are away.
    pub unheard_nodes: Vec<String>,
    pub items: Vec<InstallationView>,
    #[serde(skip)]
    pub is_by_machine: bool,
}

/// Up to 50 changes of one run of a package manager.
#[derive(Debug, Clone, Serialize)]
pub struct InstallationView {
    pub at: Option<String>,
    pub node_id: String,
    pub node_name: String,
    pub rollout_id: Option<String>,
    /// `None` for a patch.
    pub group: Option<String>,
    /// The run has failed after these changes.
    pub failed: bool,
    pub changes: Vec<InstalledChangeView>,
    /// Who has started the rollout, and why. Only `updates --installed` looks them up.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub actor: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
}

/// A new package has no `from`, and a removed one no `to`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct InstalledChangeView {
    pub name: String,
    pub from: Option<String>,
    pub to: Option<String>,
    /// Only an update has these.
    pub offered_since: Option<String>,
    pub class: Option<String>,
}

impl<'a> UpdatesView<'a> {
    pub fn of(report: &'a UpdateReport, is_by_machine: bool) -> Self {
        let package = |PackageRow { update, nodes, offered_since }: PackageRow<'a>| PackageUpdateView {
            name: &update.name,
            source: &update.source,
            installed: &update.installed,
            offered: Some(update.offered.as_str()).filter(|version| !version.is_empty()),
            offered_since: time(offered_since.as_ref()),
            class: &update.class,
            status: &update.status,
            barred: &update.barred,
            units: &update.units,
            nodes,
        };
        let installed = |PackageRow { update, nodes, .. }: PackageRow<'a>| InstalledPackageView {
            name: &update.name,
            source: &update.source,
            installed: &update.installed,
            nodes,
        };
        let machine = |machine: &'a MachineUpdates| MachineUpdatesView {
            node_id: &machine.answer.node_id,
            node_name: &machine.answer.node_name,
            answer: &machine.answer.answer,
            incomplete: machine.gap(),
            pending: machine.counts.clone().map(|counts| PendingView::with_doubt(counts, machine.doubt)),
            last_patch: machine.answer.last_patch.clone().map(LastPatchView::from),
        };
        let machines: Vec<_> = report.machines().iter().map(machine).collect();
        let complete = machines.iter().all(|machine| machine.incomplete.is_none());
        Self {
            is_filtered: false,
            complete,
            packages: report.by_package().into_iter().map(package).collect(),
            without_update: report.without_update().into_iter().map(installed).collect(),
            machines,
            report,
            is_by_machine,
        }
    }
}

impl From<v1::LastPatch> for LastPatchView {
    fn from(patch: v1::LastPatch) -> Self {
        Self { at: time(patch.at.as_ref()), rollout_id: patch.rollout_id }
    }
}

impl InstallationView {
    pub fn of(node_id: String, node_name: String, installation: v1::Installation) -> Self {
        let change = |it: v1::PatchChange| InstalledChangeView {
            offered_since: time(installation.offered_since.get(&it.name)),
            class: empty_as_none(it.class),
            name: it.name,
            from: empty_as_none(it.from),
            to: empty_as_none(it.to),
        };
        Self {
            at: time(installation.at.as_ref()),
            node_id,
            node_name,
            rollout_id: empty_as_none(installation.rollout_id),
            group: empty_as_none(installation.group),
            failed: installation.failed,
            changes: installation.changes.into_iter().map(change).collect(),
            actor: None,
            reason: None,
        }
    }
}

impl InstalledView {
    /// The header, and one line for each change.
    pub fn csv(&self) -> impl Iterator<Item = String> {
        fn text(value: &Option<String>) -> &str {
            value.as_deref().unwrap_or_default()
        }
        let lines = self.items.iter().flat_map(
            |InstallationView { at, node_name, rollout_id, group, failed, changes, actor, reason, .. }| {
                let result = if *failed { "failed" } else { "succeeded" };
                changes.iter().map(move |InstalledChangeView { name, from, to, offered_since, class }| {
                    let change =
                        [text(at), node_name, text(rollout_id), text(group), name, text(from), text(to), result];
                    csv_line(change.into_iter().chain([offered_since, class, actor, reason].map(text)))
                })
            },
        );
        let header = "at,node,rollout,group,package,from,to,run,offered_since,class,actor,reason";
        std::iter::once(csv_line(header.split(','))).chain(lines)
    }
}
