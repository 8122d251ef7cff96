//! The view of one task, and the tasks of the overview.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use rollcall_ident::{GroupName, NodeId, RolloutId};
use rollcall_proto::v1;
use rollcall_rollout::{Phase, State, Step, Subject, Task, explain, task_steps_in_order};
use tonic::Status;

use super::census::MAX_LINKS;
use super::counts_only::count_packages;
use super::rollout::{ROLLOUTS, choice, failures, timeline};
use super::{Context, contains, count, page_of};
use crate::host::mutex::lock;
use crate::messages::convert;

/// BOUND: these keep the page below 200 KiB.
const MACHINES: usize = 50;
const TASKS: usize = 10;

/// Where a machine stands. The order is that of a task's bar.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, strum::Display, strum::EnumString, strum::VariantNames,
)]
#[strum(serialize_all = "snake_case", ascii_case_insensitive)]
enum Standing {
    Succeeded,
    Running,
    Queued,
    Skipped,
    Left,
    Failed,
}

impl Standing {
    fn of_step(step: &Step) -> Self {
        if step.machine().left_for.is_some() { Self::Left } else { Self::of(step.phase) }
    }

    fn of(phase: Phase) -> Self {
        match phase {
            Phase::Succeeded => Self::Succeeded,
            Phase::Queued => Self::Queued,
            Phase::Skipped => Self::Skipped,
            Phase::Failed => Self::Failed,
            _ => Self::Running,
        }
    }
}

/// What reads all steps of a task, for the tasks that views show at one revision.
#[derive(Default)]
pub struct TaskScans(Mutex<BTreeMap<RolloutId, Arc<TaskScan>>>);

struct TaskScan {
    order: Vec<NodeId>,
    notes: Vec<v1::PlanNote>,
    chain: Vec<v1::Explanation>,
}

impl TaskScans {
    fn of(&self, state: &State, task: &Task) -> Arc<TaskScan> {
        let scan = || {
            let chain = explain(state, &Subject::Rollout(task.id)).unwrap_or_default();
            Arc::new(TaskScan {
                order: task_steps_in_order(task).into_iter().map(|step| step.node).collect(),
                notes: convert::notes_of_task(state, task),
                chain: convert::explanations(chain.into_iter().take(MAX_LINKS).collect()),
            })
        };
        // The lock is held during the scan, so that other watchers wait for it and don't repeat it.
        lock(&self.0).entry(task.id).or_insert_with(scan).clone()
    }
}

impl Context<'_> {
    pub(super) fn task(&self, task: &Task, query: &v1::RolloutQuery) -> Result<v1::RolloutView, Status> {
        let state = self.state;
        let scan = self.census.task_scans.of(state, task);
        let standing = choice::<Standing>("standing", &query.standing)?;
        let passes = |step: &&Step| {
            standing.is_none_or(|standing| standing == Standing::of_step(step))
                && contains(state.nodes().get(&step.node).map_or("", |node| node.name.as_str()), &query.name)
        };
        let steps = scan.order.iter().map(|node| &task.steps[node]).filter(passes);
        let (machines, range) = page_of(steps.collect(), query.from, MACHINES);
        let concerns = self.in_words(self.all_concerns().iter().filter(|it| it.subject == Subject::Rollout(task.id)));
        let mut head = v1::Rollout { notes: scan.notes.clone(), ..convert::task_head(state, task) };
        convert::add_script(&mut head, task);
        if let Some(proof) = self.offers.personal_proof() {
            head = convert::reveal_command(head, state, proof);
        }
        let summary = v1::GroupSummary {
            rollout: Some(head),
            chain: scan.chain.clone(),
            needs: concerns.first().map(|first| first.kind.clone()).unwrap_or_default(),
            concerns,
            actions: self.offers.of_task(state, task),
            ..self.task_summary(task)
        };
        let in_brief = |step: &Step| without_packages(convert::task_step(state, task, step, self.now));
        let without_failure = |step| v1::Step { failure: None, history: Vec::new(), ..in_brief(step) };
        let of_its_kind = state.tasks().values().rev().filter(|other| other.kind == task.kind);
        Ok(v1::RolloutView {
            group: Some(summary),
            failures: failures(task, in_brief),
            timeline: timeline(task, in_brief),
            decisions: self.decisions(task),
            alerts: Some(self.alerts_of_rollout(task.id)),
            machines: machines.into_iter().map(without_failure).collect(),
            step: self.chosen_step(task, query).map(|step| convert::task_step(state, task, step, self.now)),
            range,
            rollouts: of_its_kind.take(ROLLOUTS).map(|other| self.task_in_brief(other)).collect(),
            ..v1::RolloutView::default()
        })
    }

    /// The first few tasks on the machines of `only` or of any group, and how many such tasks are active.
    pub(super) fn tasks(&self, only: Option<&GroupName>) -> (Vec<v1::GroupSummary>, u32) {
        let all = self.state.tasks().values().rev();
        let chosen = all.filter(|task| only.is_none_or(|group| task.machines.groups.contains(group)));
        let (active, ended): (Vec<&Task>, Vec<&Task>) = chosen.partition(|task| task.is_active());
        let first = active.iter().chain(&ended).take(TASKS);
        (first.map(|task| self.task_summary(task)).collect(), count(active.len()))
    }

    fn task_summary(&self, task: &Task) -> v1::GroupSummary {
        let mut standings = BTreeMap::<Standing, usize>::new();
        for (phase, steps) in task.tally.iter().filter(|(_, steps)| *steps > 0) {
            *standings.entry(Standing::of(phase)).or_default() += steps;
        }
        let left_count = task.machines.left_count as usize;
        standings.entry(Standing::Skipped).and_modify(|steps| *steps -= left_count);
        standings.insert(Standing::Left, left_count);
        standings.retain(|_, steps| *steps > 0);
        let counted =
            |(standing, steps): (Standing, usize)| v1::Count { name: standing.to_string(), count: count(steps) };
        v1::GroupSummary {
            member_count: count(task.steps.len()),
            standings: standings.into_iter().map(counted).collect(),
            rollout: Some(self.task_in_brief(task)),
            steps_done: count(task.tally.of_any(&[Phase::Succeeded, Phase::Skipped]) - left_count),
            steps_total: count(task.steps.len()),
            ..v1::GroupSummary::default()
        }
    }

    /// A task for a list. Its job can be large, so only the summary stays.
    pub(super) fn task_in_brief(&self, task: &Task) -> v1::Rollout {
        let details = v1::TaskDetails {
            summary: task.target.summary(),
            title: task.target.title(),
            left_count: task.machines.left_count,
            ..v1::TaskDetails::default()
        };
        v1::Rollout { task: Some(details), ..convert::task_head(self.state, task) }
    }
}

/// Keeps only the number of a plan's packages. The node's own view names them.
fn without_packages(mut step: v1::Step) -> v1::Step {
    step.machine.iter_mut().filter_map(|machine| machine.plan.as_mut()).for_each(count_packages);
    step
}
