//! Explains a task and its steps, and says what gets them moving.

use rollcall_ident::{NodeId, NodeName, StableSort as _};

use super::advice::{
    AVOID_KILLS, AWAIT_RESOAK, GIVE_UP, confirmation_advice, freeze_advice, make_drainable, recheck_wait, release,
    retry_after_risk, same_package_advice,
};
use super::alerts::{alert_advice, culprit_advice};
use super::disruption::{lost_step_advice, recovery_advice};
use super::drain::out_advice;
use super::member::{away_advice, clear_health, let_go_advice, quorum_advice, repair};
use super::placement::budget_advice;
use super::remains::{shown_status, suspects_advice};
use super::revert::ignored_order_advice;
use super::{Chain, MAX_STEPS, with_detail, with_reason};
use crate::derived::advice::{Action, Advice, AdviceList};
use crate::derived::staging::end_of_trouble;
use crate::model::answer::WaitingOn;
use crate::model::disruption::Stage;
use crate::model::state::{Node, PauseCause, Phase, RolloutStatus, State, Step, StepFailure, last_line_of};
use crate::model::task::{PatchWait, Task};
use crate::rules::concerns::cycle::RepairCycle;
use crate::rules::gates::task_step::TaskStep;
use crate::rules::gates::task_turns::{task_wait_after_resume, task_waiting_on};
use crate::rules::work::aftermath::machine_gone_bad;
use crate::rules::work::units::machine_with_broken_units;

/// What one step of a task waits for.
#[must_use]
pub fn task_step_waits_on(state: &State, task: &Task, step: &Step) -> WaitingOn {
    TaskStep::new(state, task, step.node).map_or(WaitingOn::Ended, |step| step.waiting_on())
}

/// A task's steps: granted ones by fence, then the queue, then the others.
#[must_use]
pub fn task_steps_in_order(task: &Task) -> Vec<&Step> {
    let unplaced = task.steps.values().filter(|step| step.machine().place.is_none());
    let (mut begun, rest): (Vec<&Step>, Vec<&Step>) = unplaced.partition(|step| step.fence.is_some());
    begun.stable_sort_by_key(|step| step.fence);
    begun.into_iter().chain(task.machines.queue.places().map(|place| &task.steps[&place.node])).chain(rest).collect()
}

/// Every way to end the task's wait for `on`. It has only commands that the state accepts.
pub(crate) fn task_advice(state: &State, on: &WaitingOn, task: &Task) -> AdviceList {
    if let Some(rollback) = state.rollbacks_of(task.id).next() {
        return Advice::shown_by(format!("rollcall explain {}", rollback.id), "the rollback that takes it back").into();
    }
    // A patch that keeps going may wait on something else too.
    let is_beside_approval = task.status == RolloutStatus::AwaitingApproval
        && task.is_moving()
        && !matches!(on, WaitingOn::ApprovalOfMachines { .. });
    let approval = WaitingOn::ApprovalOfMachines { groups: task.awaited_groups.iter().cloned().collect() };
    let advice = AdviceList::from(stop_after_later_run(state, task))
        .or(if is_beside_approval { remedies(state, &approval, task) } else { AdviceList::default() })
        .or(ignored_order_advice(state, on).unwrap_or_else(|| remedies(state, on, task)))
        .or(lost_step_advice(state, on));
    let needs_work = advice.has(|it| matches!(it, Action::Manual | Action::Repair { .. } | Action::StartAgent { .. }));
    let may_give_up = needs_work || matches!(task.status, RolloutStatus::Paused | RolloutStatus::AwaitingApproval);
    advice.or(may_give_up.then(|| Advice::run(Action::Stop { rollout: task.id }).when(GIVE_UP))).accepted_by(state)
}

/// A later run may have corrected what a paused one has done. Going on would repeat the mistake over that correction.
fn stop_after_later_run(state: &State, task: &Task) -> Option<Advice> {
    if !task.kind.is_run() || task.status != RolloutStatus::Paused {
        return None;
    }
    let is_on_same_machine = |step: &Step| step.phase == Phase::Succeeded && task.steps.contains_key(&step.node);
    let mut later = state.tasks.values().rev().take_while(|other| other.id > task.id);
    let later = later.find(|other| {
        other.kind.is_run() && other.status == RolloutStatus::Succeeded && other.steps.values().any(is_on_same_machine)
    })?;
    let why = format!(", because {} has since run on its machines, and going on could overwrite that", later.id);
    Some(Advice::run(Action::Stop { rollout: task.id }).remark(why))
}

fn remedies(state: &State, on: &WaitingOn, task: &Task) -> AdviceList {
    let rollout = task.id;
    let skip = |node: &NodeName| Advice::run(Action::Skip { rollout, node: node.clone() });
    let skip_drain = |node: &NodeName| Advice::run(Action::SkipDrain { rollout, node: node.clone() });
    let wait = |words: &str| AdviceList::from(Advice::wait(words));
    match on {
        WaitingOn::Paused { .. } => pause_remedies(state, task),
        WaitingOn::ApprovalOfMachines { groups } => {
            let group = groups.first().map(|group| format!(" of {group}")).unwrap_or_default();
            let who = format!(" as an approver{group} other than {}", task.started_by.0);
            Advice::run(Action::Approve { rollout }).remark(who).into()
        }
        WaitingOn::MachineNeeded { node, group, on } if on.is_about_budget() => {
            let (group, node) = (&state.groups[group], state.node_named(node));
            if let Some(cycle) = node.and_then(|node| RepairCycle::through(state, node)) {
                return cycle.advice();
            }
            budget_advice(state, group, on).or(node.and_then(|node| let_go_advice(state, group, node, on)))
        }
        WaitingOn::MachineNeeded { on, .. } => remedies(state, on, task),
        WaitingOn::Frozen { freeze, until, .. } => freeze_advice(*freeze, *until),
        WaitingOn::OutsideWindow { .. } => {
            wait("wait for the window").or(Advice::shown_by("rollcall window list", "the windows"))
        }
        WaitingOn::Alerts(wait) => alert_advice(wait, Some(rollout)),
        WaitingOn::NodeHeld { node, .. } => release(node).or(skip(node)),
        WaitingOn::NodeOut { node } => out_advice(state, node).or(skip(node)),
        WaitingOn::NodeAway { node, .. } => {
            state.node_named(node).map(|it| away_advice(state, it, None)).unwrap_or_default().or(skip(node))
        }
        WaitingOn::MemberRestarted { .. } => wait(AWAIT_RESOAK),
        WaitingOn::Patch(PatchWait::OutOfTime) => wait("wait for the next patch"),
        WaitingOn::Patch(PatchWait::Setback { node, .. } | PatchWait::BeyondSchedule { node, .. }) => {
            Advice::manual(format!("remove that cause on {node}; the patch tries again by itself")).or(skip(node))
        }
        WaitingOn::Patch(PatchWait::InOtherPatch { node, rollout }) => {
            Advice::shown_by(format!("rollcall explain {rollout}"), "what that patch waits on").or(skip(node))
        }
        WaitingOn::Patch(PatchWait::UnhealthyBefore { node, group }) => {
            let member = state.node_named(node);
            member.map(|member| repair(&state.groups[group], member, "")).unwrap_or_default().or(skip(node))
        }
        WaitingOn::Patch(PatchWait::SuspectVersions { rollout: other }) => {
            suspects_advice(*other).or(Advice::run(Action::Stop { rollout }))
        }
        WaitingOn::Patch(PatchWait::SamePackageDown { node, .. }) => same_package_advice(node),
        WaitingOn::Patch(PatchWait::StagingUnwell { trouble, .. }) => end_of_trouble(trouble),
        WaitingOn::Rechecks { .. } => recheck_wait(),
        WaitingOn::UnitChecks { .. } => wait("wait for the check; a machine that does not answer pauses the patch"),
        WaitingOn::CannotDrain { node, .. } | WaitingOn::HooksMissing { node, .. } => {
            make_drainable(on).or(skip(node)).or(skip_drain(node))
        }
        WaitingOn::RightsMissing { node, .. } | WaitingOn::AdminMissing { node } => {
            skip(node).or(Advice::run(Action::Stop { rollout }).remark(", and let an admin start it again"))
        }
        WaitingOn::HostsPeerUnconfirmed { node } => confirmation_advice(node),
        WaitingOn::QuorumGuard { node, missing, .. } => quorum_advice(state, node, missing),
        WaitingOn::LeaderMoves { .. } => {
            wait("wait for the leadership transfer").or(Advice::run(Action::TransferLeader))
        }
        WaitingOn::NodeLocked { .. } | WaitingOn::UncoveredTurn { .. } | WaitingOn::MemberNotBack { .. } => {
            let node = on.nodes().first().and_then(|name| state.node_named(name));
            let open = node.and_then(|node| Some((node, state.disruptions.get(&node.id)?)));
            open.map_or_else(|| wait("wait for its turn"), |(node, open)| recovery_advice(state, node, open))
        }
        WaitingOn::StepFailed { node, .. } => {
            let step = state.node_named(node).and_then(|node| TaskStep::new(state, task, node.id));
            let others = step.map(|step| failure_remedies(&step)).unwrap_or_default().or(skip(node));
            if task.status == RolloutStatus::Paused { with_rollback(state, task, others) } else { others }
        }
        WaitingOn::Planning { nodes } => wait("wait for the downloads").or(nodes.named().first().map(skip)),
        WaitingOn::CommandRuns { node } => {
            wait("wait for the command").or(Advice::shown_by(format!("rollcall logs {rollout} {node}"), "its output"))
        }
        WaitingOn::OtherService { node, .. } => {
            let open = state.node_named(node).and_then(|node| state.disruptions.get(&node.id));
            let waits_for_hook = open.is_some_and(|open| open.stage <= Stage::Drain);
            wait("wait for that service, or repair it; the timeouts of its own group apply")
                .or(waits_for_hook.then(|| skip_drain(node)))
        }
        WaitingOn::StepRuns { .. } => wait("wait for the step's next phase"),
        WaitingOn::Ended | WaitingOn::Nothing => Advice::none().into(),
        _ => wait("wait for its turn"),
    }
}

fn pause_remedies(state: &State, task: &Task) -> AdviceList {
    let has_cause = |cause| task.pause_causes.contains(&cause);
    let resume = Advice::run(Action::Resume { rollout: task.id });
    let resume = if has_cause(PauseCause::StarterRemoved) {
        resume.when("if the job is still wanted,").remark(", which takes it over with your rights")
    } else if has_cause(PauseCause::ServiceKilled) {
        resume.when("once the killed service's data is checked,").remark(format!("; {AVOID_KILLS}"))
    } else {
        resume
    };
    let gone_bad = machine_gone_bad(state, task).filter(|_| has_cause(PauseCause::MemberUnhealthy));
    let repair_first = gone_bad.map(|(node, group)| match node.health_override {
        Some(_) => clear_health(node).into(),
        None => repair(&state.groups[group], node, ", and then resume"),
    });
    let for_units = machine_with_broken_units(state, task).map(|(node, _)| match node.session() {
        None => away_advice(state, node, None),
        Some(_) => {
            Advice::manual(format!("repair that unit on {}, or stop and reset it, and then resume", node.name)).into()
        }
    });
    let remedies = repair_first.unwrap_or_default().or(for_units.unwrap_or_default());
    with_rollback(state, task, remedies.or(remedies_for_steps(state, task, resume)))
}

/// Adds the command that takes the patch back on its first broken machine. It is safer than another try, so it comes first,
/// unless the night's own rollback has found nothing to take back.
fn with_rollback(state: &State, task: &Task, others: AdviceList) -> AdviceList {
    let Some(node) = machine_to_take_back(state, task) else { return others };
    let rollback = Advice::run_line(format!("rollcall rollback {} --nodes {}", task.id, node.name));
    let last_try = task.machines.broken.get(&node.id).and_then(|damage| state.step_in(damage.rollback?, node.id));
    if last_try.is_some_and(|step| step.failure.is_some() && !step.is_changed_by_patch()) {
        others.or(rollback.when("if a database or another series may go back, which a night never decides,"))
    } else {
        others.led_by(Some(rollback.when("to take the updates back,")))
    }
}

fn machine_to_take_back<'a>(state: &'a State, task: &Task) -> Option<&'a Node> {
    let can_go_back = |node: &&Node| node.session().is_some();
    let broken = task.machines_to_repair().filter(|node| task.has_broken(*node) && task.target.rollback().is_none());
    let has_any_left = |node: &NodeId| {
        let (step, withdrawn) = (&task.steps[node], &task.steps[node].machine().withdrawn);
        withdrawn.is_empty() || task.versions_received_by(step).iter().any(|version| !withdrawn.contains(version))
    };
    broken.filter(has_any_left).filter_map(|id| state.nodes.get(&id)).find(can_go_back)
}

/// What removes the causes of a pause that its open steps have.
fn remedies_for_steps(state: &State, task: &Task, resume: Advice) -> AdviceList {
    let is_away =
        |step: &TaskStep<'_>| task.pause_causes.contains(&PauseCause::NodeAway) && step.node.session().is_none();
    let step_of = |node: &_| TaskStep::new(state, task, *node);
    let failed = task.failed.keys().find_map(step_of);
    match failed.or_else(|| task.in_flight.values().filter_map(step_of).find(is_away)) {
        Some(step) if step.step.phase == Phase::Failed => remedies(state, &step.waiting_on(), task),
        Some(step) => remedies(state, &WaitingOn::NodeAway { node: step.node.name.clone(), departed: true }, task),
        None if task.pause_causes.contains(&PauseCause::ProgressDeadline) => {
            remedies(state, &task_wait_after_resume(state, task), task)
                .without(|action| matches!(action, Action::Wait | Action::None))
                .or(resume)
        }
        None if task.pause_causes.contains(&PauseCause::AlertFiring) => culprit_advice(state, task).or(resume),
        None => resume.into(),
    }
}

fn failure_remedies(failed: &TaskStep<'_>) -> AdviceList {
    let TaskStep { state, task, step, node } = *failed;
    let (rollout, name) = (task.id, node.name.clone());
    if step.failure.as_ref().is_some_and(StepFailure::is_refusal_for_risk) {
        return retry_after_risk(rollout);
    }
    let broken = state.groups_of(node).find(|(group, _)| node.is_broken(&group.name, group.policy.on_warning));
    let repair = broken.filter(|_| step.is_disturbed).map(|(group, _)| repair(group, node, ""));
    let failed_in = step.failure.as_ref().map(|failure| failure.phase);
    let has_run = failed_in.is_some_and(Phase::is_past_b);
    let again = if task.kind.is_run() && has_run { ", which runs the command there again" } else { "" };
    let output = has_run.then(|| Advice::shown_by(format!("rollcall logs {rollout} {name}"), "the output"));
    let hook_failed =
        step.failure.as_ref().is_some_and(|it| it.reason.starts_with("hook_") || it.reason == "drain_timeout");
    let retry = Advice::run(Action::Retry { rollout }).remark(again);
    // A retry alone repairs nothing that an update has broken.
    let needs_repair = repair.is_none() && task.has_broken(node.id);
    repair
        .unwrap_or_default()
        .or(if needs_repair { retry.when(format!("once {name} is repaired,")) } else { retry })
        .or(output)
        .or(hook_failed.then(|| Advice::run(Action::SkipDrain { rollout, node: name })))
}

/// The machines that are broken after their turn, or away in it.
fn machines_behind_pause(state: &State, task: &Task) -> Vec<NodeId> {
    let away = task.in_flight.values().filter_map(|id| state.nodes.get(id)).filter(|node| node.session().is_none());
    let with_service = machine_gone_bad(state, task).map(|(node, _)| node);
    let with_unit = machine_with_broken_units(state, task).map(|(node, _)| node);
    away.chain(with_service).chain(with_unit).map(|node| node.id).collect()
}

impl Chain<'_> {
    pub(super) fn task(&mut self, task: &Task, depth: u32) {
        let (state, subject) = (self.state, format!("rollout {}", task.id));
        if let Some(ended) = &task.ended {
            let text = format!("it has ended, {}: {}", shown_status(task), ended.why.without_secrets());
            let advice = if task.machines.left_count == 0 {
                Advice::none()
            } else {
                Advice::manual("remove the causes below, and patch again")
            };
            self.link(depth, subject, "ended", text, ended.at, advice);
        } else {
            let on = task_waiting_on(state, task);
            let since = task.waiting.as_ref().map_or(task.started_at, |waiting| waiting.since);
            let is_paused = task.status == RolloutStatus::Paused;
            let text = if is_paused { format!("it is {on}") } else { format!("it waits on {on}") };
            self.link(depth, subject.clone(), on.name(), text, since, task_advice(state, &on, task));
            if let Some(paused) = &task.paused_by {
                let text = with_reason(format!("{} has paused it", paused.by.0), paused.reason.as_deref());
                self.link(depth + 1, subject.clone(), "paused_by", text, paused.at, task_advice(state, &on, task));
            }
            if task.pause_causes.contains(&PauseCause::StarterRemoved) {
                let text = format!("{} has started it, and was removed or has lost their key", task.started_by.0);
                self.link(depth + 1, subject.clone(), "starter_removed", text, since, task_advice(state, &on, task));
            }
            if let Some((node, group)) = machine_gone_bad(state, task) {
                self.health_of(node, group, depth + 1);
            }
            if let Some((node, problem)) = machine_with_broken_units(state, task) {
                let advice = task_advice(state, &on, task);
                self.link(depth + 1, format!("node {}", node.name), "unit_failed", problem.to_string(), since, advice);
            }
            self.failing_alert(task, depth + 1);
            let is_overdue = task.pause_causes.contains(&PauseCause::ProgressDeadline);
            let next_wait =
                is_overdue.then(|| task_wait_after_resume(state, task)).filter(|on| *on != WaitingOn::Nothing);
            self.past_causes(task, &machines_behind_pause(state, task), next_wait.as_ref(), depth + 1);
            let on = if let Some(on) = next_wait {
                let text = format!("after the pause, it waits on {on}");
                self.link(depth + 1, subject, on.name(), text, since, task_advice(state, &on, task));
                on
            } else {
                on
            };
            if let WaitingOn::MachineNeeded { group, .. } = &on {
                self.members_in(&on, group, depth + 1);
            }
        }
        let open = task.failed.keys().take(MAX_STEPS).chain(task.in_flight.values().take(MAX_STEPS));
        open.filter_map(|node| TaskStep::new(state, task, *node)).for_each(|step| self.task_step(&step, depth + 1));
        for step in task.steps.values().filter(|step| step.was_killed).take(MAX_STEPS) {
            self.kill(task.id, step, depth + 1);
        }
        self.remains_of(task, depth + 1);
    }

    /// Adds the node's steps in open tasks that have no turn. `disruption_of` adds the one that has.
    pub(super) fn task_steps_of(&mut self, node: &Node, depth: u32) {
        let state = self.state;
        let steps =
            state.open_tasks().filter(|task| task.is_active()).filter_map(|task| TaskStep::new(state, task, node.id));
        steps
            .filter(|it| !it.step.phase.is_settled() && state.task_of(node.id) != Some(it.task.id))
            .for_each(|it| self.task_step(&it, depth));
        self.left_step_of(node, depth);
    }

    pub(super) fn task_step(&mut self, current: &TaskStep<'_>, depth: u32) {
        let TaskStep { state, task, step, node } = *current;
        let (on, own) = (current.waiting_on(), format!("its step in {} {}", task.kind, task.id));
        let text = match (&on, &step.failure) {
            (WaitingOn::StepFailed { reason, .. }, Some(failure)) => {
                self.has_trouble = true;
                let text = format!("{own} failed while {}: {reason}", task.kind.word_for(failure.phase));
                with_detail(text, last_line_of(&failure.output).filter(|line| !reason.ends_with(line)).as_ref())
            }
            (WaitingOn::StepRuns { .. } | WaitingOn::CommandRuns { .. }, _) => {
                format!("{own} is {}", task.kind.word_for(step.phase))
            }
            _ => format!("{own} is {} and waits on {on}", task.kind.word_for(step.phase)),
        };
        let text =
            if step.hook_says.is_empty() { text } else { format!("{text}; the node reports: {}", step.hook_says) };
        let advice = Some(task_advice(state, &on, task)).filter(|advice| !advice.as_slice().is_empty());
        let advice = advice.unwrap_or_else(|| Advice::none().into());
        self.link(depth, format!("node {}", node.name), on.name(), text, step.phase_since, advice);
    }
}
