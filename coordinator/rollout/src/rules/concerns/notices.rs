//! The facts that a notice holds. `apply` stores them for the receivers, and the list of concerns shows the same ones.

use rollcall_ident::{Feature, GroupName, NodeId, StableSort as _};

use crate::model::answer::{Cause, NameList, Reason};
use crate::model::concern::{Concern, ConcernKind, Subject};
use crate::model::notify::{GroupFacts, Notice, NoticeKind, OutageFacts, RolloutFacts, TaskFacts, Topic};
use crate::model::state::{
    DrainProblem, Group, Node, PauseCause, Phase, Rollout, RolloutOf, State, last_line_of, member_count,
};
use crate::model::task::Task;
use crate::rules::concerns::Assessment;
use crate::rules::concerns::drains::{blocked_return, drain_mismatch, unknown_undrain};
use crate::rules::concerns::outage::{fails_undrain, outage_of};
use crate::rules::gates::task_turns::task_wait_after_resume;
use crate::rules::gates::waiting::{away_members, bad_members};
use crate::rules::work::aftermath::machine_gone_bad;
use crate::rules::work::pace::refusal_of_hook;
use crate::rules::work::units::machine_with_broken_units;

/// The notice that tells of an open concern.
pub(crate) fn notice_of_concern(state: &State, concern: &Concern) -> Notice {
    let notice = |kind, topic| Notice { kind, groups: state.groups_behind(&concern.subject), topic };
    match &concern.subject {
        Subject::Rollout(id) if concern.kind == ConcernKind::SuspectVersions => {
            let suspects = &state.suspects[id];
            let versions = suspects.summary();
            let topic =
                Topic::Suspects { rollout: *id, versions, node: suspects.node.clone(), why: suspects.why.clone() };
            notice(NoticeKind::Problem, topic)
        }
        Subject::Rollout(id) => match state.tasks.get(id) {
            Some(task) => notice_of_waiting_task(state, task, concern.kind),
            None => notice_of_waiting(state, &state.rollouts[id], concern.kind),
        },
        Subject::Group(name) if concern.kind == ConcernKind::Adoption => {
            let proposed = state.groups[name].proposed_assignment.as_ref().expect("the concern is open");
            notice(NoticeKind::NeedsApproval, Topic::Adoption { by: proposed.assigned_by.clone() })
        }
        Subject::Group(name) if concern.kind == ConcernKind::GroupDrained => {
            let facts = outage_facts(state, &state.groups[name]).expect("the concern is open");
            notice(NoticeKind::GroupDrained, Topic::Outage(Box::new(facts)))
        }
        Subject::Group(name) if !Assessment::new(state, state.clock()).is_down(&state.groups[name]) => {
            let facts = outage_facts(state, &state.groups[name]).expect("the concern is open");
            notice(NoticeKind::GroupDown, Topic::Outage(Box::new(facts)))
        }
        Subject::Problem(key) => match state.problems.get(key) {
            Some(logged) => notice(NoticeKind::Problem, Topic::Problem(Box::new(logged.clone()))),
            None => notice(NoticeKind::Problem, Topic::ProblemOfState(key.clone())),
        },
        Subject::Group(name) => {
            let facts = group_facts(state, &state.groups[name]).expect("the concern is open");
            notice(NoticeKind::GroupDown, Topic::Group(Box::new(facts)))
        }
        Subject::Node(id) if concern.kind.is_of_drain() => {
            let node = &state.nodes[id];
            let mismatch = drain_mismatch(node).or_else(|| unknown_undrain(state, node));
            let mismatch = mismatch.map(|problem| (NoticeKind::DrainMismatch, problem));
            let found = mismatch.or_else(|| Some((NoticeKind::MissedWork, blocked_return(state, node)?)));
            let (kind, problem) = found.unwrap_or((NoticeKind::StillDrained, DrainProblem::RunsAgain));
            notice(kind, Topic::Drain { node: node.name.clone(), problem: Box::new(problem) })
        }
        Subject::Node(id) => match state.held_lock(*id) {
            Some(lock) => stuck_lock_notice(state, *id, &lock.claim.purpose, lock.is_overdue),
            None => notice(NoticeKind::AgentDead, Topic::Agent { node: state.name_of(*id) }),
        },
    }
}

fn notice_of_waiting(state: &State, rollout: &Rollout, kind: ConcernKind) -> Notice {
    // The operator's cause is the first, and says the least.
    let cause = rollout.pause_causes.iter().find(|it| **it != PauseCause::Operator).or(rollout.pause_causes.first());
    let (kind, facts) = match (cause, kind) {
        (Some(cause), _) => (NoticeKind::Paused, pause_facts(state, rollout, *cause)),
        (None, ConcernKind::Blocked) => (NoticeKind::Blocked, rollout_facts(rollout)),
        (None, ConcernKind::Stalled) => {
            (NoticeKind::Stalled, RolloutFacts { detail: hook_detail(state, rollout), ..rollout_facts(rollout) })
        }
        (None, ConcernKind::Approval) => (NoticeKind::NeedsApproval, approval_facts(rollout)),
        (None, _) => (NoticeKind::NeedsApproval, rollout_facts(rollout)),
    };
    rollout_notice(kind, rollout, facts)
}

/// What the step's own hook has said. The reason for a wait names only the hooks of other services.
fn hook_detail(state: &State, rollout: &Rollout) -> Reason {
    let is_own = |node: &&NodeId| state.disruptions.get(node).is_some_and(|open| open.awaited.is_none());
    let said = rollout.in_flight.values().next().filter(is_own).and_then(|node| refusal_of_hook(state, *node));
    said.map(Reason::from).unwrap_or_default()
}

fn notice_of_waiting_task(state: &State, task: &Task, kind: ConcernKind) -> Notice {
    let cause = task.pause_causes.iter().find(|it| **it != PauseCause::Operator).or(task.pause_causes.first());
    let mut facts = match task.failed.first().filter(|_| cause == Some(&PauseCause::StepFailed)) {
        Some((node, ())) => task_failure_facts(state, task, *node),
        None => task_facts(state, task),
    };
    facts.pause = cause.copied();
    match (cause, &task.paused_by) {
        (None, _) if kind == ConcernKind::Blocked => return task_notice(NoticeKind::Blocked, task, facts),
        (None, _) if kind == ConcernKind::Stalled => return task_notice(NoticeKind::Stalled, task, facts),
        (None, _) => {
            (facts.by, facts.reason) = (Some(task.started_by.clone()), task.reason.clone());
            return task_notice(NoticeKind::NeedsApproval, task, facts);
        }
        (Some(PauseCause::Operator), Some(paused)) => {
            (facts.by, facts.reason) = (Some(paused.by.clone()), paused.reason.clone());
        }
        (Some(PauseCause::NodeAway), _) => {
            let away = task.in_flight.values().map(|id| &state.nodes[id]).find(|node| node.session().is_none());
            facts.node = away.map(|node| node.name.clone());
        }
        (Some(PauseCause::MemberUnhealthy), _) => {
            if let Some((node, group)) = machine_gone_bad(state, task) {
                facts.node = Some(node.name.clone());
                facts.detail = service_detail(state, group, node.id);
            } else if let Some((node, problem)) = machine_with_broken_units(state, task) {
                (facts.node, facts.detail) = (Some(node.name.clone()), problem.clone());
            }
        }
        (Some(PauseCause::ServiceKilled), _) => {
            let killed = task.steps.values().filter(|step| step.was_killed).max_by_key(|step| step.fence);
            facts.node = killed.map(|step| state.name_of(step.node));
        }
        (Some(PauseCause::StarterRemoved), _) => facts.by = Some(task.started_by.clone()),
        (Some(PauseCause::AlertFiring), _) => facts.detail = task.alerts.failure.clone(),
        (Some(PauseCause::ProgressDeadline), _) => facts.waiting = Some(task_wait_after_resume(state, task)),
        _ => {}
    }
    task_notice(NoticeKind::Paused, task, with_origin(facts, task))
}

/// Adds what a pause has waited on, and its member unless the state now shows another.
fn with_origin<Of: RolloutOf, Target>(
    mut facts: RolloutFacts<Of::Kind, Target>,
    work: &Rollout<Of>,
) -> RolloutFacts<Of::Kind, Target> {
    let Some(origin) = facts.pause.and_then(|cause| work.pause_origins.get(&cause)) else { return facts };
    if facts.node.is_none() || facts.node == origin.node {
        facts.node.clone_from(&origin.node);
        facts.detail.clone_from(&origin.detail);
    }
    RolloutFacts { waiting: origin.waiting.clone().or(facts.waiting), ..facts }
}

/// The group of a machine's service, and its health.
pub(crate) fn service_detail(state: &State, group: &GroupName, node: NodeId) -> Reason {
    Cause::OfGroup { group: group.clone() }.because(health_detail(state, group, node).causes())
}

pub(crate) fn task_notice(kind: NoticeKind, task: &Task, facts: TaskFacts) -> Notice {
    Notice { kind, groups: task.machines.groups.iter().cloned().collect(), topic: Topic::Task(Box::new(facts)) }
}

pub(crate) fn task_facts(state: &State, task: &Task) -> TaskFacts {
    facts_of(
        task,
        if state.has(Feature::TitlesWithoutHashes) { task.target.logged_title() } else { task.target.logged_summary() },
    )
}

pub(crate) fn task_failure_facts(state: &State, task: &Task, node: NodeId) -> TaskFacts {
    let detail = task.steps[&node].failure.as_ref().map(|it| coded(&it.reason, &it.detail, &it.output));
    TaskFacts { node: Some(state.name_of(node)), detail: detail.unwrap_or_default(), ..task_facts(state, task) }
}

pub(crate) fn rollout_notice(kind: NoticeKind, rollout: &Rollout, facts: RolloutFacts) -> Notice {
    let approvers = rollout.awaited_groups.iter().filter(|_| kind == NoticeKind::NeedsApproval);
    let groups = std::iter::once(&rollout.group).chain(approvers).cloned().collect();
    Notice { kind, groups, topic: Topic::Rollout(Box::new(facts)) }
}

pub(crate) fn stuck_lock_notice(state: &State, node: NodeId, purpose: &str, is_overdue: bool) -> Notice {
    let topic = Topic::Lock { node: state.name_of(node), purpose: purpose.to_owned(), is_overdue };
    Notice { kind: NoticeKind::StuckLock, groups: state.group_names_of(node), topic }
}

pub(crate) fn rollout_facts(rollout: &Rollout) -> RolloutFacts {
    facts_of(rollout, rollout.target.clone())
}

fn facts_of<Of: RolloutOf, Target>(rollout: &Rollout<Of>, target: Target) -> RolloutFacts<Of::Kind, Target> {
    RolloutFacts {
        id: rollout.id,
        kind: rollout.kind,
        target,
        status: rollout.status,
        done_count: rollout.tally.of(Phase::Succeeded) as u64,
        step_count: rollout.steps.len() as u64,
        pause: None,
        waiting: rollout.waiting.as_ref().map(|waiting| waiting.on.clone()),
        node: None,
        detail: Reason::default(),
        by: None,
        reason: None,
    }
}

pub(crate) fn approval_facts(rollout: &Rollout) -> RolloutFacts {
    RolloutFacts { by: Some(rollout.started_by.clone()), reason: rollout.reason.clone(), ..rollout_facts(rollout) }
}

/// The caller adds what the rollout has waited on, and the node of a kill. No index has those.
pub(crate) fn pause_facts(state: &State, rollout: &Rollout, cause: PauseCause) -> RolloutFacts {
    let of_failed =
        |node: NodeId| Some(rollout.steps[&node].failure.as_ref()?).map(|it| coded(&it.reason, &it.detail, &it.output));
    let (node, detail) = match cause {
        PauseCause::StepFailed | PauseCause::FailureRatio | PauseCause::RollbackFailed => {
            let node = rollout.failed.keys().next().copied();
            (node, node.and_then(of_failed))
        }
        PauseCause::MemberUnhealthy => {
            let node = bad_members(state, rollout.id).keys().next().copied();
            (node, node.map(|node| health_detail(state, &rollout.group, node)))
        }
        PauseCause::NodeAway => (away_members(state, rollout).first().copied(), None),
        PauseCause::NoWayBack => {
            let node = rollout.copies.without_way_back.keys().next().copied();
            let service = node.and_then(|node| state.nodes.get(&node)?.services.get(&rollout.group));
            (node, service.map(|service| service.fetched.no_way_back.as_str().into()))
        }
        PauseCause::AlertFiring => (None, Some(rollout.alerts.failure.clone())),
        PauseCause::Operator
        | PauseCause::ProgressDeadline
        | PauseCause::ServiceKilled
        | PauseCause::StarterRemoved => (None, None),
    };
    let paused = rollout.paused_by.as_ref().filter(|_| cause == PauseCause::Operator);
    let facts = RolloutFacts {
        pause: Some(cause),
        waiting: None,
        node: node.map(|node| state.name_of(node)),
        detail: detail.unwrap_or_default(),
        by: paused.map(|paused| paused.by.clone()),
        reason: paused.and_then(|paused| paused.reason.clone()),
        ..rollout_facts(rollout)
    };
    with_origin(facts, rollout)
}

/// `None` if no member is down.
pub(crate) fn group_facts(state: &State, group: &Group) -> Option<GroupFacts> {
    let down = state.down_members(group);
    let mut named: Vec<&Node> = down.keys().take(NameList::MAX_NAMED).map(|id| &state.nodes[id]).collect();
    named.stable_sort_by_key(|node| rollcall_ident::natural_key(node.name.as_str()));
    // A failing check says more than a dead agent.
    let example = named.iter().min_by_key(|node| node.is_departed())?;
    let service = &example.services[&group.name];
    let health = Cause::Health { health: example.health_of(service) }.because(service.health_detail.causes());
    Some(GroupFacts {
        down: NameList::of(named.iter().map(|node| &node.name), down.len()),
        member_count: member_count(group),
        budget: group.policy.max_unavailable.of(member_count(group)),
        node: example.name.clone(),
        health: (!example.is_departed()).then_some(health),
    })
}

/// `None` if the group has lost no part. It reads the members that don't serve.
pub(crate) fn outage_facts(state: &State, group: &Group) -> Option<OutageFacts> {
    let outage = outage_of(state, group)?;
    let members = |is_drained: bool| {
        let absent = group.absences.members.iter().filter(|(_, it)| it.is_drained == is_drained && outage.includes(it));
        let mut nodes: Vec<&Node> = absent.map(|(id, _)| &state.nodes[id]).collect();
        nodes.stable_sort_by_key(|node| rollcall_ident::natural_key(node.name.as_str()));
        nodes
    };
    let (drained, failed) = (members(true), members(false));
    let failure = failed.first().map(|node| match state.disruptions.get(&node.id) {
        _ if node.session().is_none() => Cause::NodeAway.into(),
        Some(open) if fails_undrain(state, group, node) => open.waits_for_service(node, &group.name),
        _ => health_detail(state, &group.name, node.id),
    });
    let names = |nodes: &[&Node]| NameList::of(nodes.iter().map(|node| &node.name), nodes.len());
    let (drained, failed, failure) = (names(&drained), names(&failed), failure.unwrap_or_default());
    Some(OutageFacts { part: outage.part, drained, failed, failure })
}

/// A member's reported health, and the message of its check.
pub(crate) fn health_detail(state: &State, group: &GroupName, node: NodeId) -> Reason {
    match state.nodes.get(&node).and_then(|node| node.services.get(group)) {
        Some(service) => Cause::Health { health: service.health }.because(service.health_detail.causes()),
        None => Cause::NotAMember.into(),
    }
}

/// A failure's code, its detail, and the last line of the hook's output.
pub(crate) fn coded(code: &str, detail: &Reason, output: &str) -> Reason {
    let text = |text: &str| Cause::Text { text: text.to_owned() };
    let last_line = last_line_of(output).map(text);
    text(code).because(&detail.causes().iter().cloned().chain(last_line).collect::<Vec<_>>())
}
