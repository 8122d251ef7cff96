//! Rollouts.

use std::collections::BTreeMap;

use rollcall_ident::{StableSort as _, escape_controls, natural_key};
use rollcall_proto::{ShortName as _, v1};
use serde::Serialize;

use super::List;
use super::common::{WaitingOnView, cluster_ms, empty_as_none, time, wall};
use super::plan::PlanNoteView;
use super::step::StepView;
use super::task::TaskView;

/// A rollout and its steps.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct RolloutView {
    pub rollout_id: String,
    pub group: String,
    pub target: String,
    pub status: String,
    pub pause_causes: Vec<String>,
    pub kind: String,
    pub source: Option<String>,
    pub started_by: Option<String>,
    pub reason: Option<String>,
    /// The values of `--accept`.
    pub accepted: Vec<String>,
    pub started_at: Option<String>,
    pub started_at_cluster_ms: Option<u64>,
    pub ended_at: Option<String>,
    pub ended_at_cluster_ms: Option<u64>,
    /// The time of the response. It is not set in lists.
    pub now_at: Option<String>,
    pub now_at_cluster_ms: Option<u64>,
    pub waiting_on: Option<WaitingOnView>,
    pub modified_revision: u64,
    pub unchanged_nodes: Vec<String>,
    pub steps: Vec<StepView>,
    /// Who approved it.
    pub approved_by: Option<String>,
    /// Why and since when it rolls back, if it does.
    pub going_back_why: Option<String>,
    pub going_back_since_at: Option<String>,
    pub going_back_since_at_cluster_ms: Option<u64>,
    /// The batch whose steps may start now, from 0. A canary is batch 0.
    pub batch: u32,
    /// Nodes that run the target can't go back.
    pub one_way: bool,
    /// When it resumes automatically.
    pub resumes_at: Option<String>,
    /// When it pauses automatically.
    pub pauses_at: Option<String>,
    /// Set while an operator's pause lasts.
    pub paused_by: Option<String>,
    pub pause_reason: Option<String>,
    pub paused_at: Option<String>,
    /// The members and the waits that have caused the pause.
    pub paused_for: Vec<String>,
    pub paused_at_cluster_ms: Option<u64>,
    /// Who denied, stopped or aborted it.
    pub ended_by: Option<String>,
    pub ended_why: Option<String>,
    /// What it changes: the version, settings, keys of `[config]`, and the packages of its open steps.
    pub notes: Vec<PlanNoteView>,
    /// The other groups whose packages it changes, and whose approval it waits for.
    pub awaited_approvals: Vec<String>,
    /// Set for a patch, a run or a drain, whose `group` and `target` are empty.
    pub task: Option<TaskView>,
    /// The group had reached its target before.
    #[serde(skip)]
    pub is_repair: bool,
}

/// The rollouts of one group.
#[derive(Debug, Serialize)]
#[serde(transparent)]
pub struct History(pub List<RolloutView>);

impl From<v1::Rollout> for RolloutView {
    fn from(rollout: v1::Rollout) -> Self {
        let mut unchanged_nodes = rollout.unchanged_nodes.clone();
        unchanged_nodes.stable_sort_by_key(|name| natural_key(name));
        let status = rollout.status().short_name();
        let with_kind = |step: v1::Step| StepView { rollout_kind: rollout.kind.clone(), ..step.into() };
        let mut steps: Vec<StepView> = rollout.steps.into_iter().map(with_kind).collect();
        note_queue(&mut steps);
        Self {
            status,
            started_at: wall(rollout.started_at.as_ref()),
            started_at_cluster_ms: cluster_ms(rollout.started_at.as_ref()),
            ended_at: wall(rollout.ended_at.as_ref()),
            ended_at_cluster_ms: cluster_ms(rollout.ended_at.as_ref()),
            now_at: None,
            now_at_cluster_ms: None,
            rollout_id: rollout.rollout_id,
            group: rollout.group,
            target: rollout.target,
            pause_causes: rollout.pause_causes,
            kind: rollout.kind,
            source: empty_as_none(rollout.source),
            started_by: empty_as_none(rollout.started_by),
            reason: empty_as_none(rollout.reason),
            accepted: rollout.accepted,
            waiting_on: WaitingOnView::from_wire(rollout.waiting_on),
            modified_revision: rollout.modified_revision,
            unchanged_nodes,
            steps,
            approved_by: empty_as_none(rollout.approved_by),
            going_back_why: empty_as_none(rollout.going_back_why),
            going_back_since_at: wall(rollout.going_back_since.as_ref()),
            going_back_since_at_cluster_ms: cluster_ms(rollout.going_back_since.as_ref()),
            batch: rollout.batch,
            one_way: rollout.one_way,
            resumes_at: time(rollout.resumes_at.as_ref()),
            pauses_at: time(rollout.pauses_at.as_ref()),
            paused_by: empty_as_none(rollout.paused_by),
            pause_reason: empty_as_none(rollout.pause_reason),
            paused_for: rollout.paused_for,
            paused_at: wall(rollout.paused_at.as_ref()),
            paused_at_cluster_ms: cluster_ms(rollout.paused_at.as_ref()),
            ended_by: empty_as_none(rollout.ended_by),
            ended_why: empty_as_none(rollout.ended_why),
            notes: rollout.notes.into_iter().map(PlanNoteView::from).collect(),
            awaited_approvals: rollout.awaited_approvals,
            task: rollout.task.map(TaskView::from),
            is_repair: rollout.is_repair,
        }
    }
}

/// A budget counts a running step as "not known healthy". For the steps behind it, that is only their place in the queue.
fn note_queue(steps: &mut [StepView]) {
    let is_running: BTreeMap<String, bool> =
        steps.iter().map(|step| (step.node_name.clone(), step.holds_token)).collect();
    for step in steps.iter_mut().filter(|step| step.phase == "queued") {
        let Some(waiting) = step.waiting_on.as_ref().filter(|waiting| !waiting.blocked && waiting.is_about_budget())
        else {
            continue;
        };
        // The reason of a task's step names the other nodes only in its text.
        let in_text = waiting.detail.split([' ', ',', ';', ':']).filter(|word| is_running.contains_key(*word));
        let mut others: Vec<&str> = waiting.nodes.iter().map(String::as_str).chain(in_text).collect();
        others.retain(|name| *name != step.node_name);
        others.stable_sort_by_key(|name| natural_key(name));
        others.dedup();
        if others.iter().all(|name| is_running.get(*name) == Some(&true)) {
            step.queued_behind = others.into_iter().map(str::to_owned).collect();
        }
    }
}

impl RolloutView {
    /// The group and what happens to it, or the job of a task.
    pub fn headline(&self) -> String {
        match (self.kind.as_str(), &self.task) {
            (kind, Some(task)) => format!("{kind}: {}", escape_controls(&task.title)),
            (kind @ ("restart" | "reboot" | "reload" | "finalize"), None) => format!("{kind} of {}", self.group),
            _ => format!("{} to {}", self.group, self.target),
        }
    }

    /// Sets the time of the response.
    pub fn at_moment(mut self, now: Option<&v1::Moment>) -> Self {
        self.now_at = wall(now);
        self.now_at_cluster_ms = cluster_ms(now);
        self
    }

    /// Whether the rollout has ended.
    pub fn is_ended(&self) -> bool {
        matches!(self.status.as_str(), "succeeded" | "stopped" | "rolled_back" | "superseded" | "denied")
    }

    /// What it waits on, if it is not paused but can't go on without an operator.
    pub fn blocker(&self) -> Option<&WaitingOnView> {
        self.waiting_on.as_ref().filter(|waiting| waiting.blocked)
    }

    /// Whether it is a `run --now`.
    pub fn is_run_now(&self) -> bool {
        self.task.as_ref().and_then(|task| task.run.as_ref()).is_some_and(|run| run.now)
    }

    /// The status for people.
    pub fn shown_status(&self) -> &str {
        match self.status.as_str() {
            _ if self.blocker().is_some() => "blocked",
            "succeeded" if self.left_count() > 0 => "incomplete",
            status => status,
        }
    }

    /// The machines that a patch or a schedule's upgrade has left for later.
    pub fn left_count(&self) -> u32 {
        let of_upgrade = || self.steps.iter().map(|step| u32::from(step.left_detail().is_some())).sum();
        self.task.as_ref().map_or_else(of_upgrade, |task| task.left_count)
    }

    /// Whether it is rolling back or has rolled back.
    pub fn is_going_back(&self) -> bool {
        self.going_back_why.is_some() || matches!(self.status.as_str(), "rolling_back" | "rolled_back")
    }

    /// Counts the finished steps in the current direction.
    pub fn done_count(&self) -> usize {
        self.steps_on_the_way().filter(|step| step.phase == "succeeded").count()
    }

    /// Counts all steps in the current direction.
    pub fn step_count(&self) -> usize {
        self.steps_on_the_way().count()
    }

    /// A rollback excludes the nodes that were never updated.
    fn steps_on_the_way(&self) -> impl Iterator<Item = &StepView> {
        let is_back = self.is_going_back();
        self.steps.iter().filter(move |step| !is_back || step.is_rollback())
    }

    /// `2 of 6 done`.
    pub fn progress(&self) -> String {
        let word = if self.is_going_back() { "back" } else { "done" };
        let left = if self.left_count() > 0 { format!(", {} not updated", self.left_count()) } else { String::new() };
        format!("{} of {} {word}{left}", self.done_count(), self.step_count())
    }

    /// Returns the command that an operator must run for the rollout to continue.
    pub fn next_command(&self) -> Option<String> {
        let id = &self.rollout_id;
        let reason = self.waiting_on.as_ref().map(|waiting| waiting.reason.as_str());
        match (self.status.as_str(), reason) {
            ("awaiting_approval", _) => {
                let by = self.started_by.as_deref().unwrap_or("who started it");
                let also = match self.awaited_approvals.join(", ") {
                    groups if groups.is_empty() => groups,
                    groups => format!("; it needs an approver of {groups}"),
                };
                let uploader = if self.task.is_some() { "" } else { " and the release's uploader" };
                Some(format!(
                    "`rollcall rollout approve {id}` by somebody other than {by}{uploader}, or `rollcall rollout deny {id}`{also}"
                ))
            }
            ("awaiting_promotion", _) => {
                // After a restart or a repair, `rollback` would take back the update before it.
                let end = if self.kind == "update" && !self.is_repair {
                    format!("`rollcall rollback {}` to go back", self.group)
                } else {
                    format!("`rollcall rollout stop {id}` to end it")
                };
                Some(format!("`rollcall rollout promote {id}` to begin batch {}, or {end}", self.batch))
            }
            ("paused", _) if self.pause_causes == ["operator"] => Some(format!("`rollcall rollout resume {id}`")),
            ("paused", _) => Some(format!("`rollcall explain {id}` says why it is paused, and what helps")),
            _ if self.blocker().is_some() => Some(format!("`rollcall explain {id}` says what unblocks it")),
            (_, Some("next")) => Some(format!("`rollcall rollout next {id}` to begin one step")),
            _ => None,
        }
    }

    /// For how long it runs or ran.
    pub fn elapsed_ms(&self) -> Option<u64> {
        let end = self.ended_at_cluster_ms.or(self.now_at_cluster_ms)?;
        Some(end.saturating_sub(self.started_at_cluster_ms?))
    }

    /// Returns the cluster time elapsed since the given one.
    pub fn lasts_ms(&self, since_cluster_ms: Option<u64>) -> Option<u64> {
        Some(self.now_at_cluster_ms?.saturating_sub(since_cluster_ms?))
    }
}
