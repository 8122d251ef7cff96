//! Schedules and their occurrences.

use std::collections::BTreeMap;

use rollcall_planning::schedule_command;
use rollcall_proto::v1;
use serde::Serialize;

use super::common::{empty_as_none, time};
use super::{List, WindowView};

/// A schedule.
#[derive(Debug, Serialize)]
pub struct ScheduleView {
    pub name: String,
    pub window: WindowView,
    pub nodes: Vec<String>,
    pub labels: BTreeMap<String, String>,
    pub security: bool,
    pub exclude: Vec<String>,
    pub no_restart: Vec<String>,
    pub reboot: String,
    pub remove_old_kernels: bool,
    pub ungrouped_parallel: u32,
    pub accept: Vec<String>,
    pub on_failure: String,
    pub timeout_ms: Option<u64>,
    pub parallel: u32,
    pub overdue_after_ms: u64,
    pub exclusive: bool,
    /// The schedule whose machines go first.
    pub follow: Option<String>,
    pub min_age_ms: Option<u64>,
    pub has_ping: bool,
    pub set_by: String,
    pub modified_revision: u64,
    /// Why it does nothing until somebody sets it again.
    pub halted: Option<String>,
    pub next_at: Option<String>,
    /// The newest first.
    pub occurrences: Vec<OccurrenceView>,
    /// The options of the command that sets it.
    #[serde(skip)]
    pub options: Vec<String>,
}

/// One opening of its window, or one `schedule start`.
#[derive(Debug, Serialize)]
pub struct OccurrenceView {
    pub opens_at: Option<String>,
    pub until: Option<String>,
    pub ended_at: Option<String>,
    pub status: String,
    pub by_request: bool,
    pub rollout_id: Option<String>,
    pub summary: String,
    pub details: Vec<String>,
    pub machine_count: u32,
    pub patched_count: u32,
    pub left_count: u32,
    /// The first few.
    pub left: Vec<UnfinishedMachineView>,
    /// The first adopted groups that were not up to date, the worst first.
    pub groups: Vec<ScheduledGroupView>,
    pub needs_person: bool,
    /// The machines that lack security updates.
    pub lacking_count: u32,
    pub put_off_count: u32,
    /// The machines on which updates wait as planned.
    pub waiting_count: u32,
    /// The machines of which that is unknown.
    pub unknown_count: u32,
    pub remainders: Vec<RemainderView>,
    /// The first few.
    pub rebooted: Vec<String>,
    pub taken_back: Vec<TakenBackView>,
}

/// A machine that is well after the rollback of a patch.
#[derive(Debug, Serialize)]
pub struct TakenBackView {
    pub node: String,
    pub rollout_id: String,
    pub cause: Option<String>,
    pub versions: String,
}

/// What remains on some machines for one reason.
#[derive(Debug, Serialize)]
pub struct RemainderView {
    pub nodes: Vec<String>,
    pub more_nodes: u32,
    pub kind: String,
    pub reason: String,
    pub detail: String,
    pub updates: Vec<LackedUpdateView>,
    pub more_updates: u32,
    pub needs_person: bool,
    pub is_new: bool,
    pub since_at: Option<String>,
    /// The end of a planned wait.
    pub until: Option<String>,
}

#[derive(Debug, Serialize)]
pub struct LackedUpdateView {
    pub name: String,
    pub version: String,
}

impl From<v1::Remainder> for RemainderView {
    fn from(remainder: v1::Remainder) -> Self {
        let update = |v1::LackedUpdate { name, version }| LackedUpdateView { name, version };
        Self {
            since_at: time(remainder.since.as_ref()),
            until: time(remainder.until.as_ref()),
            nodes: remainder.nodes,
            more_nodes: remainder.more_nodes,
            kind: remainder.kind,
            reason: remainder.reason,
            detail: remainder.detail,
            updates: remainder.updates.into_iter().map(update).collect(),
            more_updates: remainder.more_updates,
            needs_person: remainder.needs_person,
            is_new: remainder.is_new,
        }
    }
}

/// What an occurrence has done to an adopted group.
#[derive(Debug, Serialize)]
pub struct ScheduledGroupView {
    pub group: String,
    pub status: String,
    pub rollout_id: Option<String>,
    pub detail: String,
}

/// A machine that an occurrence has not finished.
#[derive(Debug, Serialize)]
pub struct UnfinishedMachineView {
    pub node: String,
    pub reason: String,
    pub detail: String,
}

/// A list of one schedule, whose table has its occurrences.
#[derive(Debug, Serialize)]
pub struct ScheduleHistoryView(pub List<ScheduleView>);

/// The answer of `schedule set`.
#[derive(Debug, Serialize)]
pub struct SchedulePreviewView {
    pub revision: u64,
    pub dry_run: bool,
    pub schedule: ScheduleView,
    /// The first 1,000.
    pub machines: Vec<String>,
    pub machine_count: u32,
    pub groups: Vec<String>,
    #[serde(skip)]
    pub installs: String,
    pub effects: Vec<String>,
    /// What no occurrence can do without a person.
    pub obstacles: Vec<String>,
    /// The schedule that it replaces.
    pub replaced: Option<ScheduleView>,
}

impl From<v1::Schedule> for ScheduleView {
    fn from(schedule: v1::Schedule) -> Self {
        let spec = schedule.spec.unwrap_or_default();
        let options = schedule_command::options_of(&spec);
        let patch = spec.patch.unwrap_or_default();
        let rules = patch.rules.unwrap_or_default();
        Self {
            name: schedule.name,
            window: spec.window.unwrap_or_default().into(),
            nodes: spec.nodes,
            labels: spec.labels.into_iter().collect(),
            security: rules.security,
            exclude: rules.exclude,
            no_restart: rules.no_restart,
            reboot: rules.reboot,
            remove_old_kernels: rules.remove_old_kernels,
            accept: rules.accept,
            on_failure: empty_as_none(rules.on_failure).unwrap_or_else(|| "pause".to_owned()),
            ungrouped_parallel: rules.ungrouped_parallel.max(1),
            timeout_ms: Some(patch.timeout_ms).filter(|limit| *limit > 0),
            parallel: spec.parallel,
            overdue_after_ms: spec.overdue_after_ms,
            exclusive: spec.exclusive,
            follow: empty_as_none(spec.follow),
            min_age_ms: spec.min_age_ms,
            has_ping: schedule.has_ping,
            set_by: schedule.set_by,
            modified_revision: schedule.modified_revision,
            halted: empty_as_none(schedule.halted),
            next_at: time(schedule.next_at.as_ref()),
            occurrences: schedule.occurrences.into_iter().map(OccurrenceView::from).collect(),
            options,
        }
    }
}

impl From<v1::Occurrence> for OccurrenceView {
    fn from(occurrence: v1::Occurrence) -> Self {
        let unfinished =
            |v1::UnfinishedMachine { node, reason, detail }| UnfinishedMachineView { node, reason, detail };
        let taken_back = |v1::TakenBackMachine { node, rollout_id, cause, versions }| TakenBackView {
            node,
            rollout_id,
            cause: empty_as_none(cause),
            versions,
        };
        let group = |v1::ScheduledGroup { group, status, rollout_id, detail }| ScheduledGroupView {
            group,
            status,
            rollout_id: empty_as_none(rollout_id),
            detail,
        };
        Self {
            opens_at: time(occurrence.opens_at.as_ref()),
            until: time(occurrence.until.as_ref()),
            ended_at: time(occurrence.ended_at.as_ref()),
            status: occurrence.status,
            by_request: occurrence.by_request,
            rollout_id: empty_as_none(occurrence.rollout_id),
            summary: occurrence.summary,
            details: occurrence.details,
            machine_count: occurrence.machine_count,
            patched_count: occurrence.patched_count,
            left_count: occurrence.left_count,
            left: occurrence.left.into_iter().map(unfinished).collect(),
            groups: occurrence.groups.into_iter().map(group).collect(),
            needs_person: occurrence.needs_person,
            lacking_count: occurrence.lacking_count,
            put_off_count: occurrence.put_off_count,
            waiting_count: occurrence.waiting_count,
            unknown_count: occurrence.unknown_count,
            remainders: occurrence.remainders.into_iter().map(RemainderView::from).collect(),
            rebooted: occurrence.rebooted,
            taken_back: occurrence.taken_back.into_iter().map(taken_back).collect(),
        }
    }
}

impl From<v1::PreviewScheduleResponse> for SchedulePreviewView {
    fn from(preview: v1::PreviewScheduleResponse) -> Self {
        Self {
            revision: preview.revision,
            dry_run: true,
            schedule: preview.schedule.unwrap_or_default().into(),
            machines: preview.machines,
            machine_count: preview.machine_count,
            groups: preview.groups,
            installs: preview.installs,
            effects: preview.effects,
            obstacles: preview.obstacles,
            replaced: preview.replaced.map(ScheduleView::from),
        }
    }
}
