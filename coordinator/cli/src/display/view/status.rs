//! What needs a person, the groups and the peers.

use std::collections::BTreeMap;

use rollcall_proto::{ShortName as _, v1};
use serde::Serialize;

use super::advice::AdviceView;
use super::common::{WaitingOnView, cluster_ms, empty_as_none, wall};
use super::{PeerView, ScheduleView};

/// The answer of `rollcall status`.
#[derive(Debug, Serialize)]
pub struct StatusView {
    pub cluster_id: String,
    pub cluster_name: Option<String>,
    /// False if no leader with a majority has confirmed this state, so that it may be out of date.
    pub current: bool,
    pub answering_peer_id: String,
    pub now_at: Option<String>,
    pub now_at_cluster_ms: Option<u64>,
    /// The most severe first.
    pub concerns: Vec<ConcernView>,
    /// Those with an active rollout first.
    pub groups: Vec<GroupSummaryView>,
    /// The first few active tasks, newest first.
    pub tasks: Vec<TaskSummaryView>,
    pub more_tasks: u32,
    /// `None` unless an agent reports on system packages.
    pub pending: Option<PendingTotalsView>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub schedules: Vec<ScheduleView>,
    pub peers: Vec<PeerView>,
    /// The errors of `doctor` that are no concerns, if its checks of this revision have ended.
    #[serde(skip)]
    pub other_error_count: usize,
    /// A release is in quarantine, or a version is suspect.
    #[serde(skip)]
    pub has_barred_versions: bool,
}

/// Something that needs a person.
#[derive(Debug, Serialize)]
pub struct ConcernView {
    pub kind: String,
    /// `error` or `decision`.
    pub severity: String,
    /// `group redis.default`, `rollout r42`, `node redis-1`.
    pub subject: String,
    pub group: Option<String>,
    pub rollout_id: Option<String>,
    pub node: Option<String>,
    pub since_at: Option<String>,
    pub since_at_cluster_ms: Option<u64>,
    pub summary: String,
    pub cause: String,
    /// What to do, best first.
    pub advice_list: Vec<AdviceView>,
}

/// A group in one line.
#[derive(Debug, Serialize)]
pub struct GroupSummaryView {
    pub name: String,
    pub target: Option<String>,
    pub member_count: u32,
    /// The number of members by standing, such as `healthy` or `updating`.
    pub standings: BTreeMap<String, u32>,
    /// The kind of its first concern.
    pub needs: Option<String>,
    /// Its active or else latest rollout.
    pub rollout: Option<RolloutSummaryView>,
}

/// A rollout without its steps.
#[derive(Debug, Serialize)]
pub struct RolloutSummaryView {
    pub rollout_id: String,
    pub status: String,
    pub waiting_on: Option<WaitingOnView>,
    pub steps_done: u32,
    pub steps_total: u32,
    /// The members that a schedule's upgrade has left for later, if there are any.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub left_count: Option<u32>,
}

/// A patch, a run or a drain in one line.
#[derive(Debug, Serialize)]
pub struct TaskSummaryView {
    pub kind: String,
    pub summary: String,
    #[serde(skip)]
    pub title: String,
    #[serde(flatten)]
    pub rollout: RolloutSummaryView,
}

/// The number of nodes by what waits for a patch on them.
#[derive(Debug, Serialize)]
pub struct PendingTotalsView {
    pub reporting: u32,
    pub unknown: u32,
    pub with_updates: u32,
    pub with_security: u32,
    pub with_unclassified: u32,
    pub with_stale_units: u32,
    pub with_reboot: u32,
    pub with_old_lists: u32,
    pub with_left_out: u32,
    pub away: u32,
    pub not_reporting: u32,
    pub with_old_agent: u32,
}

impl StatusView {
    /// `overview` is the content of `view`.
    pub fn of(view: v1::View, overview: v1::Overview) -> Self {
        let doctor = overview.doctor.filter(|doctor| doctor.revision >= view.revision);
        let findings = doctor.iter().flat_map(|doctor| &doctor.findings);
        let tasks: Vec<_> = overview.tasks.into_iter().filter_map(TaskSummaryView::if_active).collect();
        Self {
            more_tasks: overview.active_tasks_total.saturating_sub(u32::try_from(tasks.len()).unwrap_or(u32::MAX)),
            tasks,
            pending: overview.pending.map(PendingTotalsView::from),
            other_error_count: findings.filter(|finding| finding.severity == "error").count(),
            has_barred_versions: overview.restrictions.iter().any(|ban| matches!(&*ban.kind, "quarantine" | "suspect")),
            now_at: wall(view.now.as_ref()),
            now_at_cluster_ms: cluster_ms(view.now.as_ref()),
            cluster_id: view.cluster_id,
            cluster_name: empty_as_none(view.cluster_name),
            current: view.current,
            answering_peer_id: view.answering_peer_id.to_string(),
            concerns: overview.concerns.into_iter().map(ConcernView::from).collect(),
            groups: overview.groups.into_iter().map(GroupSummaryView::from).collect(),
            schedules: overview.schedules.into_iter().map(ScheduleView::from).collect(),
            peers: overview.peers.into_iter().map(PeerView::from).collect(),
        }
    }
}

impl ConcernView {
    /// Whether something is broken.
    pub fn is_error(&self) -> bool {
        self.severity == "error"
    }
}

impl From<v1::Concern> for ConcernView {
    fn from(concern: v1::Concern) -> Self {
        Self {
            since_at: wall(concern.since.as_ref()),
            since_at_cluster_ms: cluster_ms(concern.since.as_ref()),
            kind: concern.kind,
            severity: concern.severity,
            subject: concern.subject,
            group: empty_as_none(concern.group),
            rollout_id: empty_as_none(concern.rollout_id),
            node: empty_as_none(concern.node),
            summary: concern.summary,
            cause: concern.cause,
            advice_list: concern.advice.into_iter().map(AdviceView::from).collect(),
        }
    }
}

impl From<v1::GroupSummary> for GroupSummaryView {
    fn from(group: v1::GroupSummary) -> Self {
        let rollout = RolloutSummaryView::of(&group);
        Self {
            name: group.name,
            target: empty_as_none(group.target),
            member_count: group.member_count,
            standings: group.standings.into_iter().map(|standing| (standing.name, standing.count)).collect(),
            needs: empty_as_none(group.needs),
            rollout,
        }
    }
}

impl RolloutSummaryView {
    fn of(summary: &v1::GroupSummary) -> Option<Self> {
        let rollout = summary.rollout.as_ref()?;
        Some(Self {
            status: rollout.status().short_name(),
            rollout_id: rollout.rollout_id.clone(),
            waiting_on: WaitingOnView::from_wire(rollout.waiting_on.clone()),
            steps_done: summary.steps_done,
            steps_total: summary.steps_total,
            left_count: Some(rollout.left_count).filter(|count| *count > 0),
        })
    }
}

impl TaskSummaryView {
    fn if_active(summary: v1::GroupSummary) -> Option<Self> {
        let rollout = RolloutSummaryView::of(&summary)?;
        let active = summary.rollout.filter(|rollout| rollout.ended_at.is_none())?;
        let task = active.task?;
        Some(Self { kind: active.kind, title: task.title.clone(), summary: task.summary, rollout })
    }
}

impl From<v1::PendingTotals> for PendingTotalsView {
    fn from(totals: v1::PendingTotals) -> Self {
        Self {
            reporting: totals.reporting,
            unknown: totals.unknown,
            with_updates: totals.with_updates,
            with_security: totals.with_security,
            with_unclassified: totals.with_unclassified,
            with_stale_units: totals.with_stale_units,
            with_reboot: totals.with_reboot,
            with_old_lists: totals.with_old_lists,
            with_left_out: totals.with_left_out,
            away: totals.away,
            not_reporting: totals.not_reporting,
            with_old_agent: totals.with_old_agent,
        }
    }
}
