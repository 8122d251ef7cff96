//! What an operator can do, or has to wait for, to get a rollout moving.

use rollcall_ident::{FreezeId, GroupName, NodeName, RolloutId, WallTime};

use super::access::approval_advice;
use super::alerts::alert_advice;
use super::disruption::{lost_step_advice, recovery_advice};
use super::drain::out_advice;
use super::hooks::{skip_failed_hook, waiting_advice};
use super::kept::marking_downgrade;
use super::logs::log_advice;
use super::member::{away_advice, good_release, let_go_advice, quorum_advice, repair};
use super::pause::pause_advice;
use super::placement::budget_advice;
use super::remains::suspects_advice;
use super::revert::ignored_order_advice;
use crate::derived::advice::{Action, Advice, AdviceList, Guarantee};
use crate::derived::schedule::is_database_group;
use crate::derived::staging::end_of_trouble;
use crate::model::answer::{WaitingOn, failure_of};
use crate::model::state::{Group, Node, PauseCause, Phase, Rollout, RolloutStatus, State, Step, StepFailure};
use crate::model::task::PatchWait;
use crate::rules::concerns::cycle::RepairCycle;
use crate::rules::gates::waiting::bad_members;

pub(super) const AVOID_KILLS: &str = "to avoid the next kill, raise stop_timeout in the release's rollcall.toml or the \
                                      unit's TimeoutStopSec=, or find the cause in the service's log";

pub(super) const AWAIT_RESOAK: &str = "wait for the soak, and start the service if it is still stopped";

pub(super) const GIVE_UP: &str = "to give up,";

pub(super) fn stop(rollout: &Rollout) -> Advice {
    Advice::run(Action::Stop { rollout: rollout.id })
}

/// A restart has nothing to roll back.
pub(super) fn abort(state: &State, rollout: &Rollout) -> Option<Advice> {
    (!rollout.kind.is_restart()).then(|| Advice::new("roll back with", Action::abort(state, rollout)))
}

/// `resume` also accepts that there is no way back, if that is a cause of the pause.
pub(super) fn resume(rollout: &Rollout) -> Advice {
    let resume = Advice::run(Action::Resume { rollout: rollout.id });
    if rollout.pause_causes.contains(&PauseCause::NoWayBack) { resume.giving_up(Guarantee::WayBack) } else { resume }
}

/// The log of what has failed comes first. A retry checks the neighbours of a `failed` step again, so those that it has
/// broken need a repair before it.
pub(super) fn retry_advice<'a>(
    state: &State,
    rollout: &Rollout,
    failed: impl IntoIterator<Item = &'a Step>,
) -> AdviceList {
    let mut log = None;
    let retry = Advice::run(Action::Retry { rollout: rollout.id });
    for (step, node) in failed.into_iter().filter_map(|step| Some((step, state.nodes.get(&step.node)?))) {
        let mut neighbours = step.neighbours.keys().filter_map(|name| state.groups.get(name));
        if let Some(broken) = neighbours.find(|group| node.is_broken(&group.name, group.policy.on_warning)) {
            return repair(broken, node, "").or(retry.when("then"));
        }
        if step.failure.as_ref().is_some_and(StepFailure::is_refusal_for_risk) {
            return retry_after_risk(rollout.id);
        }
        if log.is_none() && node.session().is_some() {
            log = Some(log_advice(&rollout.group, &node.name, step.failure.as_ref()));
        }
    }
    AdviceList::from(log).or(retry)
}

/// Whether the rollout is paused and has harmed a member. Its rollback is then safer than another try.
#[must_use]
pub fn is_rollback_best(state: &State, rollout: &Rollout) -> bool {
    let is_changed = |node| rollout.steps.get(node).is_some_and(|step| step.is_disturbed);
    let has_harmed = rollout.failed.keys().any(is_changed) || !bad_members(state, rollout.id).is_empty();
    has_harmed && rollout.status == RolloutStatus::Paused && !rollout.kind.is_restart()
}

/// The rollback, if it is the best advice.
pub(super) fn way_back(state: &State, rollout: &Rollout) -> Option<Advice> {
    let remark = if is_database_group(state, &state.groups[&rollout.group]) { ", which restores no data" } else { "" };
    is_rollback_best(state, rollout)
        .then(|| Advice::run(Action::abort(state, rollout)).when("to undo the update,").remark(remark))
}

/// A plain `retry` would meet the same risk. Only the failure's text has the risk's name.
pub(super) fn retry_after_risk(rollout: RolloutId) -> AdviceList {
    Advice::manual("remove the cause that the failure names")
        .or(Advice::run(Action::Retry { rollout }).when("then"))
        .or(Advice::manual("retry with the `--accept` that the failure names").when("to take that risk,"))
}

/// What to do about members that differ from their release.
pub(crate) fn drift_advice(state: &State, group: &Group) -> AdviceList {
    let start = |release| Action::StartRollout { group: group.name.clone(), release };
    let again = group.target.as_ref().map(|target| {
        let advice = Advice::new("install this release again with", start(Some(target.bare())));
        marking_downgrade(state, group, target, advice)
    });
    // A rollout may be going to the target already.
    let again = again.filter(|advice| advice.action.is_accepted_by(state));
    Advice::new("roll out the version that you want", start(None)).or(again)
}

/// What to do about an adoption that waits for its approval.
pub(crate) fn adoption_advice(group: &GroupName) -> Advice {
    Advice::new("another person runs", Action::ApproveAdoption { group: group.clone() })
}

/// What to do about a `hosts_peer` that no admin has confirmed.
pub(crate) fn confirmation_advice(node: &NodeName) -> AdviceList {
    let confirm = Advice::run(Action::ConfirmPeer { node: node.clone() }).remark(" as an admin");
    confirm.when("if that peer runs on its machine,").or(Advice::manual("correct its config").when("otherwise"))
}

/// What to do about a failed prefetch.
fn prefetch_advice(why: &str) -> Advice {
    Advice::manual(match failure_of(why).0 {
        "preflight" | "unit" => "remove the cause, or roll out another release; the nodes check again automatically",
        "config" => "correct the group's `[config]` or the node's own",
        "digest_differs" => {
            "put an intact copy into the nodes' source; if the digest is wrong, stop the rollout and start it with another `--digest`"
        }
        "preflight_waits" => {
            return Advice::wait("wait for the `preflight` hook; the nodes call it again automatically");
        }
        _ => "put an intact copy of the release into the nodes' source; they retry automatically",
    })
}

pub(super) fn freeze_advice(freeze: FreezeId, until: Option<WallTime>) -> AdviceList {
    AdviceList::from(until.map(|_| Advice::wait("wait for its end"))).or(Advice::run(Action::LiftFreeze { freeze }))
}

/// What to do about a member that can't be drained, or lacks its hooks.
pub(super) fn make_drainable(on: &WaitingOn) -> AdviceList {
    if matches!(on, WaitingOn::HooksMissing { .. }) {
        Advice::wait("wait until its agent has fetched that release")
            .or(Advice::manual("remove the cause that its log names"))
    } else {
        Advice::manual("remove that cause on the service").into()
    }
}

pub(super) fn recheck_wait() -> AdviceList {
    Advice::wait("wait for those checks; a member that does not answer then counts as unavailable").into()
}

pub(crate) fn release(node: &NodeName) -> Advice {
    Advice::run(Action::Release { node: node.clone() })
}

/// Every way to end the rollout's wait for `on`. It has only commands that the state accepts.
pub(crate) fn advice_on(state: &State, on: &WaitingOn, rollout: &Rollout) -> AdviceList {
    let advice = remedies(state, on, rollout);
    // Work on a machine may be impossible, and the rollout must still be able to end.
    let needs_work = advice.has(|it| matches!(it, Action::Manual | Action::Repair { .. } | Action::StartAgent { .. }));
    let needs_ending = needs_work && rollout.status.is_moving();
    advice.or(needs_ending.then(|| stop(rollout).when(GIVE_UP))).accepted_by(state)
}

/// What removes the reason `on`.
pub(super) fn remedies(state: &State, on: &WaitingOn, rollout: &Rollout) -> AdviceList {
    remedies_in(state, on, rollout, &state.groups[&rollout.group]).or(lost_step_advice(state, on))
}

pub(super) fn same_package_advice(node: &NodeName) -> AdviceList {
    Advice::wait(format!("wait for the turn of {node}, or repair its service")).into()
}

/// `group` is the one whose gate gave the reason.
fn remedies_in(state: &State, on: &WaitingOn, rollout: &Rollout, group: &Group) -> AdviceList {
    let id = rollout.id;
    let skip = |node: &NodeName| Advice::run(Action::Skip { rollout: id, node: node.clone() });
    let wait = |words: &str| AdviceList::from(Advice::wait(words));
    let peers = |shows: &str| Advice::shown_by("rollcall cluster status", shows);
    let windows = || Advice::shown_by("rollcall window list", "the windows");
    if let Some(advice) = ignored_order_advice(state, on) {
        return advice;
    }
    match on {
        WaitingOn::Paused { .. } => pause_advice(state, rollout),
        WaitingOn::Approval => approval_advice(state, rollout),
        WaitingOn::ApprovalFor { .. } => approval_advice(state, rollout).or(stop(rollout).when(GIVE_UP)),
        WaitingOn::Promotion { .. } => {
            Advice::run(Action::Promote { rollout: id }).or(abort(state, rollout)).or(stop(rollout))
        }
        WaitingOn::Next => Advice::run(Action::Next { rollout: id }).into(),
        WaitingOn::Delay => wait("wait for the end of the delay"),
        WaitingOn::BatchRuns { .. } => wait("wait for the steps of this batch"),
        WaitingOn::OutsideWindow { opens_at: None } => Advice::manual("add a window that opens").or(windows()),
        WaitingOn::OutsideWindow { .. } => wait("wait for the window").or(windows()),
        WaitingOn::Frozen { freeze, until, .. } => freeze_advice(*freeze, *until),
        WaitingOn::Quarantined { release } => AdviceList::from(abort(state, rollout))
            .or(good_release(group))
            .or(stop(rollout))
            .or(Advice::run(Action::RemoveQuarantine { release: release.bare() })),
        WaitingOn::Alerts(wait) => alert_advice(wait, Some(id)),
        WaitingOn::NodeHeld { node, .. } => release(node).or(skip(node)),
        WaitingOn::Ended | WaitingOn::Nothing => Advice::none().into(),
        WaitingOn::Prefetching { .. } | WaitingOn::Downloading { .. } => wait("wait for the download"),
        WaitingOn::PrefetchFailed { why, .. } => prefetch_advice(why).into(),
        WaitingOn::ContentsDiffer { nodes, .. } => {
            Advice::manual("put one build into every source under a new timestamp and roll that out")
                .or(nodes.named().first().map(skip))
        }
        WaitingOn::NoWayBack { .. } if rollout.ends_by_itself() => {
            wait("wait for the end of its window; then an upgrade by hand lets you accept that")
        }
        WaitingOn::NoWayBack { .. } => stop(rollout).or(resume(rollout)),
        WaitingOn::BudgetExhausted { .. }
        | WaitingOn::MajorityNeeded { .. }
        | WaitingOn::SetBudgetExhausted { .. }
        | WaitingOn::SetsUnknown { .. }
        | WaitingOn::OtherDomain { .. }
        | WaitingOn::LastServing { .. }
        | WaitingOn::OutMajority { .. } => {
            let first = rollout.next_in_turn().map(|(_, node)| &state.nodes[node]);
            let first = first.filter(|node| node.services.contains_key(&group.name));
            budget_advice(state, group, on).or(first.and_then(|node| let_go_advice(state, group, node, on)))
        }
        WaitingOn::Rechecks { .. } | WaitingOn::UnitChecks { .. } => recheck_wait(),
        WaitingOn::Patch(PatchWait::SamePackageDown { node, .. }) => same_package_advice(node),
        WaitingOn::Patch(PatchWait::StagingUnwell { trouble, .. }) => end_of_trouble(trouble),
        WaitingOn::MovedHop { node, group, .. } => stop(rollout)
            .remark(format!(", and then choose the version of {group} with `rollcall upgrade {group}`"))
            .or(skip(node)),
        WaitingOn::Patch(PatchWait::SuspectVersions { rollout: patch }) => {
            suspects_advice(*patch).or(stop(rollout).remark(", and upgrade again with `--accept suspect-versions`"))
        }
        WaitingOn::Patch(own) => match own.node() {
            Some(node) => Advice::manual(format!("remove that cause on {node}; the upgrade tries again by itself"))
                .or(Advice::wait("at the end of its window, the schedule goes on without this member")),
            None => wait("wait for the schedule's next night"),
        },
        WaitingOn::HookSwap { node } => {
            AdviceList::from(Advice::manual(format!("let the other work on {node} end, or release its hold")))
                .or(skip(node))
        }
        WaitingOn::MemberRestarted { .. } => wait(AWAIT_RESOAK),
        WaitingOn::MembersBehind { .. } => Advice::manual("repair these members, or bring them back").or(stop(rollout)),
        WaitingOn::CannotDrain { node, .. } | WaitingOn::HooksMissing { node, .. } => {
            let skip_drain = Action::SkipDrain { rollout: id, node: node.clone() };
            make_drainable(on).or(skip(node)).or(Advice::run(skip_drain))
        }
        WaitingOn::MemberKept { .. } => wait("wait until the rollout skips it"),
        WaitingOn::NodeOut { node } if state.node_named(node).is_some_and(Node::is_returning) => {
            out_advice(state, node).or(skip(node))
        }
        WaitingOn::NodeOut { node } => {
            let repair = Advice::new("repair it", Action::Repair { node: node.clone(), group: group.name.clone() });
            repair.or(Advice::run(Action::In { node: node.clone() }).remark("; otherwise the rollout skips it"))
        }
        WaitingOn::StepRuns { node, phase: phase @ (Phase::Preparing | Phase::Draining) } => {
            waiting_advice(state, rollout, node, *phase)
        }
        WaitingOn::StepRuns { node, phase: Phase::Stopping } => wait("wait for the service to stop")
            .or(Advice::new("kill it with", Action::Kill { rollout: id, node: node.clone() })),
        WaitingOn::StepsInFlight { .. } | WaitingOn::StepRuns { .. } | WaitingOn::TurningBack { .. } => {
            wait("wait for the step's next phase")
        }
        WaitingOn::OrderTurn { .. }
        | WaitingOn::PrimaryLast { .. }
        | WaitingOn::PrimaryLastInSet { .. }
        | WaitingOn::FirstAlone { .. } => wait("wait for the earlier steps"),
        WaitingOn::QuorumGuard { voters: 0, .. } => wait("wait for a leader").or(peers("whether there is one")),
        WaitingOn::QuorumGuard { node, missing, .. } => quorum_advice(state, node, missing),
        WaitingOn::LeaderMoves { .. } => {
            wait("wait for the leadership transfer").or(Advice::run(Action::TransferLeader))
        }
        WaitingOn::NodeAway { node, .. } => {
            state.node_named(node).map_or_else(|| skip(node).into(), |node| away_advice(state, node, Some(rollout)))
        }
        // Only tasks wait on these.
        WaitingOn::ApprovalOfMachines { .. }
        | WaitingOn::Planning { .. }
        | WaitingOn::AdminMissing { .. }
        | WaitingOn::CommandRuns { .. } => Advice::none().into(),
        WaitingOn::TokenElsewhere { rollout, .. } | WaitingOn::InTask { rollout, .. } => {
            wait(&format!("wait for the end of its step in {rollout}"))
        }
        WaitingOn::HealthNotGood { node, .. } => {
            let limit = group.policy.healthy_deadline;
            log_advice(&group.name, node, None)
                .or(wait(&format!("wait for a passing health check; the step fails after {limit}")))
        }
        WaitingOn::Soak { .. } => {
            let soak = group.policy.min_healthy_time;
            wait(&format!("wait until it has been healthy for {soak}; a bad health check restarts that time"))
        }
        WaitingOn::StepFailed { node, .. } => {
            let step = state.node_named(node).and_then(|node| rollout.steps.get(&node.id));
            let skip_hook = step.and_then(|step| skip_failed_hook(state, rollout, step));
            let retry = retry_advice(state, rollout, step);
            retry.led_by(way_back(state, rollout)).or(good_release(group)).or(skip_hook)
        }
        WaitingOn::NodeLocked { node } | WaitingOn::MemberNotBack { node } => {
            let open = state.node_named(node).and_then(|node| Some((node, state.disruptions.get(&node.id)?)));
            open.map_or_else(|| wait("wait for its lock"), |(node, open)| recovery_advice(state, node, open))
        }
        WaitingOn::AgentTooOld { node } => Advice::manual("upgrade its agent").or(skip(node)),
        WaitingOn::RightsMissing { node, group } => {
            let remark = format!(", and let somebody who is also an operator of {group} start it again");
            stop(rollout).remark(remark).or(skip(node))
        }
        WaitingOn::HostsPeerUnconfirmed { node } => confirmation_advice(node),
        WaitingOn::UncoveredTurn { .. } | WaitingOn::EarlierWaiter { .. } => wait("wait for its turn"),
        WaitingOn::OtherService { .. } => {
            wait("wait for that service, or repair it; the timeouts of its own group apply")
        }
        WaitingOn::MachineNeeded { node, group, on } => {
            let cycle = state.node_named(node).and_then(|node| RepairCycle::through(state, node));
            cycle.map_or_else(|| remedies_in(state, on, rollout, &state.groups[group]), |cycle| cycle.advice())
        }
    }
}
