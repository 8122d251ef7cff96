//! What an operator can do, or has to wait for, to get a rollout moving.

use rollcall_ident::NodeName;

use super::RepairCycle;
use super::access::approval_advice;
use super::placement::{budget_advice, offer_out};
use crate::model::answer::{WaitingOn, failure_of};
use crate::model::disruption::{Scope, Stage};
use crate::model::state::{Group, Node, PauseCause, Phase, Rollout, State, Step};
use crate::rules::candidate::Candidate;
use crate::rules::waiting::{away_members, bad_members};

pub(super) const NO_ACTION: &str = "no action needed";

pub(super) const AVOID_KILLS: &str = "to avoid the next kill, raise stop_timeout in the release's rollcall.toml or the \
                                      unit's TimeoutStopSec=, or find the cause in the service's log";

/// The command that removes a lost node. It needs `--force` past commit point B.
pub(crate) fn removal(state: &State, node: &Node) -> String {
    let is_past_b = Candidate::in_flight(state, node.id).is_some_and(|it| it.step.phase.is_past_b());
    let force = if is_past_b || state.held_lock(node.id).is_some() { " --force" } else { "" };
    format!("`rollcall node remove {}{force}`", node.name)
}

/// What to do about a node that is not connected.
pub(super) fn away_advice(state: &State, node: &Node) -> String {
    let wait = wait_or_start(state, Some(node));
    let out = offer_out(state, node);
    format!("{wait}{out}; if it is permanently lost, run {}", removal(state, node))
}

fn wait_or_start(state: &State, node: Option<&Node>) -> &'static str {
    let open = node.filter(|node| !node.is_departed()).and_then(|node| state.disruptions.get(&node.id));
    let may_reboot = open.is_some_and(|open| open.scope == Scope::Machine && open.stage == Stage::Act);
    if may_reboot { "wait for its reboot, or start its agent" } else { "start its agent" }
}

/// Suggests `--skip-drain` if a hook of the running release failed, because a plain retry would run it again.
fn skip_drain_hint(rollout: &Rollout) -> &'static str {
    let is_at_hook = |step: &Step| {
        let failure = step.failure.as_ref().filter(|failure| failure.reason != "unit_failed");
        failure.is_some_and(|failure| matches!(failure.phase, Phase::Preparing | Phase::Draining))
    };
    let has_failed = rollout.failed.keys().filter_map(|node| rollout.steps.get(node)).any(is_at_hook);
    if has_failed { " (add `--skip-drain` if the hook always fails)" } else { "" }
}

fn no_way_back_advice(rollout: &Rollout) -> String {
    let id = rollout.id;
    format!("run `rollcall rollout resume {id}` to go ahead without a way back, or `rollcall rollout stop {id}`")
}

/// What to do about members that differ from their release.
pub(crate) fn drift_advice(group: &Group) -> String {
    let release = group.target.as_ref().map_or("IDENT".to_owned(), |target| target.bare().to_string());
    format!(
        "roll out a release with the version that you want; `rollcall rollout start {} --to {release}` installs this one again",
        group.name
    )
}

/// What to do about an adoption that waits for its approval.
pub(crate) fn adoption_advice(group: &str) -> String {
    format!("another person runs `rollcall adopt {group} --approve`")
}

/// What to do about a `hosts_peer` that no admin has confirmed.
pub(crate) fn confirmation_advice(node: &NodeName) -> String {
    format!(
        "if that peer runs on its machine, run `rollcall node confirm-peer {node}` as an admin; otherwise correct its config"
    )
}

/// What to do about a failed prefetch.
pub(crate) fn prefetch_advice(why: &str) -> &'static str {
    match failure_of(why).0 {
        "preflight" | "unit" => "remove the cause, or roll out another release; the nodes check again automatically",
        "config" => "correct the group's `[config]` or the node's own",
        "digest_differs" => {
            "put an intact copy into the nodes' source; if the digest is wrong, stop the rollout and start it with another `--digest`"
        }
        "preflight_waits" => "wait for the `preflight` hook; the nodes call it again automatically",
        _ => "put an intact copy of the release into the nodes' source; they retry automatically",
    }
}

/// What to do about a pause.
fn advice_on_pause(state: &State, cause: PauseCause, rollout: &Rollout) -> String {
    let id = rollout.id;
    let past = skip_drain_hint(rollout);
    let resume = format!("run `rollcall rollout resume {id}`");
    let can_roll_back = !rollout.is_one_way && !rollout.kind.is_restart() && rollout.going_back.is_none();
    let abort = if can_roll_back { format!(" roll back with `rollcall rollout abort {id}`,") } else { String::new() };
    match cause {
        PauseCause::StepFailed | PauseCause::FailureRatio | PauseCause::RollbackFailed => format!(
            "run `rollcall rollout retry {id}`{past},{abort} roll out a good release, or run `rollcall rollout stop {id}`"
        ),
        PauseCause::MemberUnhealthy if bad_members(state, id).is_empty() => {
            format!("{resume}: its members are healthy again")
        }
        PauseCause::MemberUnhealthy => format!("repair these members and {resume},{abort} or roll out a good release"),
        PauseCause::NodeAway => match away_members(state, rollout).first().and_then(|node| state.nodes.get(node)) {
            Some(node) => format!(
                "bring {0} back and {resume}{2}; if it is permanently lost, run `rollcall rollout skip {id} --node {0}`, or {1} \
                 and then resume; offline_policy = \"skip\" or \"wait\" avoids this pause for queued nodes",
                node.name,
                removal(state, node),
                offer_out(state, node)
            ),
            None => format!("{resume}: all nodes are back"),
        },
        PauseCause::ServiceKilled => format!("{resume}; {AVOID_KILLS}"),
        PauseCause::NoWayBack => no_way_back_advice(rollout),
        PauseCause::Operator | PauseCause::ProgressDeadline => resume,
    }
}

/// What to do about the wait for `on`, as an instruction.
pub(crate) fn released_by(state: &State, on: &WaitingOn, rollout: &Rollout) -> String {
    let id = rollout.id;
    let skip = |node| format!("`rollcall rollout skip {id} --node {node}`");
    let hook = |name: &str, timeout: &str| {
        format!(
            "wait for its `{name}` hook or for {timeout}, or skip the hook with `rollcall rollout retry {id} --skip-drain`"
        )
    };
    match on {
        WaitingOn::Paused { causes } => {
            advice_on_pause(state, causes.first().copied().unwrap_or(PauseCause::Operator), rollout)
        }
        WaitingOn::Approval => approval_advice(state, rollout),
        WaitingOn::Promotion { .. } => format!("run `rollcall rollout promote {id}` or `rollcall rollout abort {id}`"),
        WaitingOn::Next => format!("run `rollcall rollout next {id}`"),
        WaitingOn::Delay => "wait for the end of the delay".to_owned(),
        WaitingOn::BatchRuns { .. } => "wait for the steps of this batch".to_owned(),
        WaitingOn::OutsideWindow { .. } => "wait for the window; `rollcall window list` shows the windows".to_owned(),
        WaitingOn::Frozen { freeze, until: None, .. } => format!("run `rollcall freeze lift {freeze}`"),
        WaitingOn::Frozen { freeze, .. } => format!("wait for its end, or run `rollcall freeze lift {freeze}`"),
        WaitingOn::Quarantined { release } => {
            format!("run `rollcall quarantine remove {release}` or `rollcall rollout abort {id}`")
        }
        WaitingOn::NodeHeld { node, .. } => format!("run `rollcall node release {node}` or {}", skip(node)),
        WaitingOn::Ended | WaitingOn::Nothing => NO_ACTION.to_owned(),
        WaitingOn::Prefetching { .. } | WaitingOn::Downloading { .. } => "wait for the download".to_owned(),
        WaitingOn::PrefetchFailed { why, .. } => prefetch_advice(why).to_owned(),
        WaitingOn::ContentsDiffer { nodes, .. } => format!(
            "put one build into every source under a new timestamp and roll that out, or run {}",
            skip(&nodes.named()[0])
        ),
        WaitingOn::NoWayBack { .. } => no_way_back_advice(rollout),
        WaitingOn::MajorityNeeded { nodes, .. } if nodes.named().is_empty() => {
            "add voters, or roll out a release that accepts the outage: `needs_majority = false` in its manifest, or \
             `accept = \"lost-majority\"` for a pack"
                .to_owned()
        }
        WaitingOn::BudgetExhausted { .. }
        | WaitingOn::MajorityNeeded { .. }
        | WaitingOn::SetBudgetExhausted { .. }
        | WaitingOn::SetsUnknown { .. }
        | WaitingOn::OtherDomain { .. }
        | WaitingOn::OutMajority { .. } => budget_advice(state, on),
        WaitingOn::NodeOut { node } => {
            format!("repair it, or run `rollcall node in {node}`; otherwise the rollout skips it")
        }
        WaitingOn::StepRuns { phase: Phase::Preparing, .. } => hook("ready-to-update", "ready_timeout"),
        WaitingOn::StepRuns { phase: Phase::Draining, .. } => hook("drain", "drain_timeout"),
        WaitingOn::StepRuns { phase: Phase::Stopping, .. } => format!(
            "wait for the service to stop, or kill it with `rollcall rollout retry {id} --kill`, which loses unsaved data"
        ),
        WaitingOn::StepsInFlight { .. } | WaitingOn::StepRuns { .. } | WaitingOn::TurningBack { .. } => {
            "wait for the step's next phase".to_owned()
        }
        WaitingOn::OrderTurn { .. }
        | WaitingOn::PrimaryLast { .. }
        | WaitingOn::PrimaryLastInSet { .. }
        | WaitingOn::FirstAlone { .. } => "wait for the earlier steps".to_owned(),
        WaitingOn::QuorumGuard { voters: 0, .. } => {
            "wait for a leader; `rollcall cluster status` shows whether there is one".to_owned()
        }
        WaitingOn::QuorumGuard { missing, .. } if missing.is_empty() => {
            "add peers on other machines; `rollcall cluster status` shows them".to_owned()
        }
        WaitingOn::QuorumGuard { .. } => "bring these peers back; `rollcall cluster status` shows them".to_owned(),
        WaitingOn::LeaderMoves { .. } => {
            "wait for the leadership transfer, or run `rollcall cluster transfer-leader`".to_owned()
        }
        WaitingOn::NodeAway { node, .. } => {
            let remove =
                state.node_named(node).map_or_else(String::new, |node| format!(" or {}", removal(state, node)));
            let out = state.node_named(node).map(|node| offer_out(state, node)).unwrap_or_default();
            format!(
                "{}{out}; if it is permanently lost, run {}{remove}",
                wait_or_start(state, state.node_named(node)),
                skip(node)
            )
        }
        WaitingOn::TokenElsewhere { rollout, .. } => format!("wait for the end of its step in {rollout}"),
        WaitingOn::HealthNotGood { .. } => {
            "wait for a passing health check; the step fails at healthy_deadline".to_owned()
        }
        WaitingOn::Soak { .. } => "wait for min_healthy_time; a bad health check restarts it".to_owned(),
        WaitingOn::StepFailed { .. } => {
            format!("run `rollcall rollout retry {id}`{}, or roll out a good release", skip_drain_hint(rollout))
        }
        WaitingOn::NodeLocked { node } => format!("wait for its lock, or run `rollcall token revoke {node} --force`"),
        WaitingOn::AgentTooOld { node } => format!("upgrade its agent, or run {}", skip(node)),
        WaitingOn::RightsMissing { node, group } => format!(
            "run `rollcall rollout stop {id}`, and let somebody who is also an operator of {group} start it again; or run {}",
            skip(node)
        ),
        WaitingOn::HostsPeerUnconfirmed { node } => confirmation_advice(node),
        WaitingOn::UncoveredTurn { .. } | WaitingOn::EarlierWaiter { .. } => "wait for its turn".to_owned(),
        WaitingOn::OtherService { .. } => {
            "wait for that service, or repair it; the timeouts of its own group apply".to_owned()
        }
        WaitingOn::MachineNeeded { node, on, .. } => {
            let cycle = state.node_named(node).and_then(|node| RepairCycle::through(state, node));
            cycle.map_or_else(|| released_by(state, on, rollout), |cycle| cycle.advice())
        }
    }
}
