//! What `upgrade` prints.

use std::collections::BTreeMap;

use rollcall_ident::{GroupName, SettingChange};
use rollcall_proto::v1;
use serde::Serialize;

use super::UpgradeArgs;
use super::package_plans::PackagePlanView;
use crate::display::output::{Page, Tone, View, cell, table, table_with_optional};
use crate::flows::guided::{RollView, SettingChangeView};

/// The upgrade of one group.
#[derive(Debug, Serialize)]
pub(super) struct UpgradeView {
    #[serde(flatten)]
    pub roll: RollView,
    /// The system package.
    pub package: String,
    /// The chosen version. If the platforms differ, it is the highest.
    pub version: String,
    pub nodes: Vec<MemberVersions>,
    /// All pinned packages.
    pub pins: Vec<PinView>,
    pub setting_changes: Vec<SettingChangeView>,
    pub package_plans: Vec<PackagePlanView>,
    /// The command swaps the group's hooks first, or would.
    pub swaps_hooks: bool,
    /// The hop to this version has no way back.
    pub one_way: bool,
    /// What follows, if the members are offered a later series.
    pub next: Option<String>,
}

#[derive(Debug, Serialize)]
pub(super) struct PinView {
    package: String,
    version: String,
    platforms: BTreeMap<String, String>,
}

/// One member's versions of the service's package.
#[derive(Debug, Serialize)]
pub(super) struct MemberVersions {
    pub node_name: String,
    installed: String,
    /// The versions that it could be upgraded to, newest first.
    offered: Vec<String>,
    platform: Option<String>,
    /// A newer version that phased updates hold back.
    phased: Option<String>,
    /// The units that use replaced files, when the command ended.
    pub stale_units: Vec<String>,
}

/// The upgrades of several groups.
#[derive(Debug, Serialize)]
pub(super) struct Summary {
    pub items: Vec<SummaryRow>,
}

#[derive(Debug, Serialize)]
pub(super) struct SummaryRow {
    pub group: String,
    pub result: Ending,
    /// The versions, or the failure.
    pub detail: String,
    /// `None` if it failed before its plan.
    pub upgrade: Option<UpgradeView>,
}

/// What has become of one group.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Ending {
    UpToDate,
    /// It needs a rollout, which has not started.
    Planned,
    Started,
    Upgraded,
    Failed,
    /// The caller's key does not cover it.
    Skipped,
    /// The group that it follows proves no version yet, or none of its members can take a turn.
    Waiting,
}

/// The result for a single group whose followed group proves no version yet.
#[derive(Debug, Serialize)]
pub(super) struct NothingToTake<'a> {
    group: &'a str,
    dry_run: bool,
    changed: bool,
    result: Ending,
    detail: &'a str,
}

impl<'a> NothingToTake<'a> {
    pub fn of(row: &'a SummaryRow, args: &UpgradeArgs) -> Self {
        let dry_run = args.roll.consent.dry_run;
        Self { group: &row.group, dry_run, changed: false, result: row.result, detail: &row.detail }
    }
}

impl SummaryRow {
    /// The row of a group that has no plan.
    pub fn without_plan(group: &GroupName, result: Ending, detail: String) -> Self {
        Self { group: group.to_string(), result, detail, upgrade: None }
    }

    pub fn waiting(group: &GroupName, why: &str) -> Self {
        Self::without_plan(group, Ending::Waiting, format!("{group} has nothing to take: {why}"))
    }
}

impl UpgradeView {
    pub fn new(roll: RollView, plan: &v1::UpgradePlan) -> Self {
        let unless_empty = |text: String| Some(text).filter(|text| !text.is_empty());
        let nodes = plan.members.iter().flat_map(|members| members.values.clone()).map(|member| MemberVersions {
            node_name: member.node_name,
            installed: member.installed,
            offered: member.offered,
            platform: unless_empty(member.platform),
            phased: unless_empty(member.phased),
            stale_units: member.stale_units,
        });
        let pins = plan.pins.iter().cloned().map(|pin| PinView {
            package: pin.names.concat(),
            version: pin.version,
            platforms: pin.platforms.into_iter().collect(),
        });
        let own = plan.pins.first().cloned().unwrap_or_default();
        Self {
            roll: RollView { target: Some(plan.target.clone()), ..roll },
            package: own.names.concat(),
            version: own.version,
            nodes: nodes.collect(),
            pins: pins.collect(),
            setting_changes: setting_changes(plan).into_iter().map(Into::into).collect(),
            package_plans: plan.package_plans.iter().cloned().map(PackagePlanView::of).collect(),
            swaps_hooks: false,
            one_way: plan.one_way,
            next: unless_empty(plan.next.clone()),
        }
    }
}

pub(super) fn setting_changes(plan: &v1::UpgradePlan) -> Vec<SettingChange> {
    plan.setting_changes
        .iter()
        .cloned()
        .map(|v1::SettingChange { key, from, to }| SettingChange { key, from, to })
        .collect()
}

/// The platforms show only if they differ.
pub(super) fn versions_table(members: &[v1::MemberVersions], page: &Page) -> String {
    let is_mixed = members.iter().any(|member| member.platform != members[0].platform);
    let rows = members.iter().map(|member| {
        let offered = member.offered.first().map_or("-", String::as_str);
        let platform = if is_mixed { member.platform.as_str() } else { "" };
        [&member.node_name, &member.installed, offered, platform].map(|text| cell(text, Tone::Plain))
    });
    let headings = ["NODE", "INSTALLED", "OFFERED", "PLATFORM"];
    table_with_optional(page, headings, &["PLATFORM"], &["PLATFORM", "OFFERED"], rows)
}

impl View for Summary {
    fn to_table(&self, page: &Page) -> String {
        if self.items.is_empty() {
            return "no group is adopted; `rollcall adopt` makes one".to_owned();
        }
        let rows = self.items.iter().map(|row| {
            let result = match row.result {
                Ending::UpToDate => cell("up to date", Tone::Good),
                Ending::Planned => cell("planned", Tone::Plain),
                Ending::Started => cell("started", Tone::Plain),
                Ending::Upgraded => cell("upgraded", Tone::Good),
                Ending::Failed => cell("failed", Tone::of("failed")),
                Ending::Waiting => cell("waiting", Tone::Plain),
                Ending::Skipped => cell("skipped", Tone::Dim),
            };
            let detail = row.detail.lines().next().unwrap_or_default().trim_start_matches("failed: ");
            [cell(&row.group, Tone::Plain), result, cell(detail, Tone::Plain)]
        });
        table(page, ["GROUP", "RESULT", "DETAIL"], &[], rows)
    }
}
