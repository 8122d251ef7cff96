//! What an operator can do about one member that is away, unhealthy or down.

use rollcall_ident::{NodeName, PeerId};

use super::drain::return_advice;
use super::logs::log_advice;
use crate::derived::advice::{Action, Advice, AdviceList, Guarantee};
use crate::model::access::SecurityMode;
use crate::model::answer::WaitingOn;
use crate::model::disruption::{Cost, Scope, Stage};
use crate::model::state::{Group, Health, Node, Phase, Rollout, State};
use crate::rules::cluster::quorum::{may_host_a_peer, nodes_of, unmatched_at_risk};

const IF_LOST: &str = "if it is permanently lost,";

/// Removes a lost node. That needs `--force` past commit point B.
fn removal(state: &State, node: &Node) -> Advice {
    let is_past_b =
        state.work_of(node.id).and_then(|id| state.step_in(id, node.id)).is_some_and(|it| it.phase.is_past_b());
    let force = is_past_b || state.held_lock(node.id).is_some();
    Advice::run(Action::Remove { node: node.name.clone(), force }).when(IF_LOST)
}

/// Offers `node out`, unless that would not help.
fn offer_out(state: &State, node: &Node) -> Option<Advice> {
    // An update has ended the effect of an earlier `node out`.
    let counts_again = || state.groups_of(node).any(|(group, _)| group.updated_while_out.contains_key(&node.id));
    let helps = (node.out.is_none() || counts_again()) && !state.disruptions.contains_key(&node.id);
    if !helps || node.services.is_empty() {
        return None;
    }
    let advice = Advice::run(Action::Out { node: node.name.clone() }).when("to go on during a long repair,");
    // A lock on a node that is out no longer waits for the members that are worse off.
    let is_needed = state.groups_of(node).any(|(group, _)| waits_for_worse_off(state, group, node));
    Some(if is_needed { advice.giving_up(Guarantee::Availability) } else { advice })
}

/// Whether the member is unhealthy and runs, and another one is worse off without an open turn.
fn waits_for_worse_off(state: &State, group: &Group, node: &Node) -> bool {
    let worse = match Cost::of(state, group, node) {
        Cost::Warning => &group.worse_than_warning,
        Cost::Critical => &group.worse_than_critical,
        _ => return false,
    };
    worse.keys().any(|other| *other != node.id && !group.open.contains_key(other))
}

/// What to do about a node that is not connected. If `rollout` waits for its step, that can be skipped.
pub(crate) fn away_advice(state: &State, node: &Node, rollout: Option<&Rollout>) -> AdviceList {
    let name = &node.name;
    let open = state.disruptions.get(&node.id).filter(|_| !node.is_departed());
    let may_reboot = open.is_some_and(|open| open.scope == Scope::Machine && open.stage == Stage::Act);
    let skip = rollout.map(|it| Advice::run(Action::Skip { rollout: it.id, node: name.clone() }).when(IF_LOST));
    let upgrade =
        || Advice::manual(format!("upgrade rollcall-node on {name} by hand, because the peers refuse its version"));
    AdviceList::from(node.has_refused_agent().then(upgrade))
        .or(may_reboot.then(|| Advice::wait("wait for its reboot")))
        .or(Advice::new(format!("start the agent of {name}"), Action::StartAgent { node: name.clone() }))
        .or(offer_out(state, node))
        .or(skip)
        .or(state.replacement_with_peer(node))
        .or(removal(state, node))
}

impl State {
    /// The advice to replace the machine of a node that is away, if one peer runs there.
    #[must_use]
    pub fn replacement_with_peer(&self, node: &Node) -> Option<Advice> {
        let applies =
            node.session().is_none() && self.access().mode == SecurityMode::Secure && self.peers_on(node).len() == 1;
        let line = || format!("rollcall node replace {} --with-peer", node.name);
        applies.then(|| Advice::run_line(line()).when("if its machine is lost,"))
    }
}

/// Offers `node let-go` for an unhealthy member that waits for members that are worse off. Open turns would still count.
pub(super) fn let_go_advice(state: &State, group: &Group, node: &Node, on: &WaitingOn) -> Option<Advice> {
    let cost = Cost::of(state, group, node);
    let has_too_few_voters = cost == Cost::Warning && matches!(on, WaitingOn::MajorityNeeded { .. }) && on.is_lasting();
    let helps = has_too_few_voters || waits_for_worse_off(state, group, node);
    helps.then(|| Advice::run(Action::LetGo { node: node.name.clone() }).when("if it needs this turn all the same,"))
}

/// Ends the repair of a drained machine, which counts as down until then.
pub(super) fn end_repair(state: &State, node: &Node) -> AdviceList {
    let bring_in = || Advice::run(Action::In { node: node.name.clone() }).when("if its repair is over,").into();
    return_advice(state, node).unwrap_or_else(bring_in)
}

/// Tells the quorum guard which of the cloned machines host the peers.
pub(crate) fn hosts_peer_advice() -> Advice {
    Advice::manual(
        "on each peer's machine, set `hosts_peer` in the agent's config to that peer's address, and restart the agent; \
         give a peer without an agent a `machine_id` of its own",
    )
}

/// What to do about the peers that the quorum lacks.
pub(super) fn quorum_advice(state: &State, waiter: &NodeName, missing: &[PeerId]) -> AdviceList {
    let waiter = state.node_named(waiter);
    let unmatched: Vec<&Node> = waiter.into_iter().flat_map(|node| unmatched_at_risk(state, node.id)).collect();
    let hosts = missing.iter().flat_map(|peer| nodes_of(state, *peer)).filter_map(|id| state.nodes.get(&id));
    let drained = hosts.chain(unmatched.iter().copied()).find(|node| node.is_drained() && node.session().is_some());
    let work = match (missing, unmatched.first()) {
        ([], Some(other)) => Advice::wait(format!("wait until {}, which may host a peer, is back", other.name)),
        ([], None) => Advice::manual("add peers on other machines"),
        _ => Advice::manual("bring these peers back"),
    };
    let is_guess = !unmatched.is_empty() || waiter.is_some_and(|node| may_host_a_peer(state, node));
    drained
        .map(|node| end_repair(state, node))
        .unwrap_or_default()
        .or(work)
        .or(is_guess.then(hosts_peer_advice))
        .or(Advice::shown_by("rollcall cluster status", "them"))
}

/// The service's log if that can be read, and then the repair. `remark` follows the latter.
pub(crate) fn repair(group: &Group, node: &Node, remark: &str) -> AdviceList {
    let log = node.session().map(|_| log_advice(&group.name, &node.name, None));
    let action = Action::Repair { node: node.name.clone(), group: group.name.clone() };
    AdviceList::from(log).or(Advice::new(format!("repair {} on {}", group.name, node.name), action).remark(remark))
}

pub(crate) fn clear_health(node: &Node) -> Advice {
    Advice::run(Action::ClearHealth { node: node.name.clone() })
}

/// What to do about the health of a connected member.
pub(super) fn health_advice(state: &State, group: &Group, node: &Node) -> AdviceList {
    match node.health_of(&node.services[&group.name]) {
        Health::Healthy | Health::Critical if node.health_override.is_some() => clear_health(node).into(),
        Health::Healthy => Advice::none().into(),
        Health::Unprovisioned if group.active_rollout.is_some() => Advice::wait("wait for its step").into(),
        Health::Unprovisioned => Advice::new("roll out a release to install it", any_release(group)).into(),
        Health::Warning | Health::Critical => {
            repair(group, node, "").or(Advice::wait("wait until its health check passes")).or(offer_out(state, node))
        }
        Health::Unknown => {
            Advice::wait("wait for a report from its agent").or(repair(group, node, "")).or(offer_out(state, node))
        }
    }
}

/// What to do about a member that has missed the check for another node's turn.
pub(super) fn recheck_advice(group: &Group, node: &Node) -> AdviceList {
    Advice::wait("wait until its health check passes").or(repair(group, node, ""))
}

/// A rollout to a release that the operator chooses.
pub(crate) fn any_release(group: &Group) -> Action {
    Action::StartRollout { group: group.name.clone(), release: None }
}

/// A release that replaces a bad one. For an adopted group, that is a version of its package.
pub(crate) fn good_release(group: &Group) -> Advice {
    let is_adopted = group.adopted_releases().next().is_some();
    Advice::new(if is_adopted { "upgrade to a good version" } else { "roll out a good release" }, any_release(group))
}

/// How a rollout starts the member's service, if that is down and no step will start it. It may read every member.
pub(super) fn start_advice(state: &State, group: &Group, node: &Node) -> Option<Advice> {
    if !node.is_down(&group.name) {
        return None;
    }
    let advice = match state.active_rollout(&group.name) {
        Some(active) => match active.steps.get(&node.id).map(|step| step.phase) {
            Some(Phase::Failed) => Advice::run(Action::Retry { rollout: active.id }),
            Some(phase) if !phase.is_settled() => return None,
            _ => Advice::run(Action::Stop { rollout: active.id }).remark(" and start a new rollout, which starts it"),
        },
        None => match rollout_that_only_starts(state, group, node) {
            Some(start) => Advice::new("start it with", start),
            None => Advice::new("start it with a rollout", any_release(group)),
        },
    };
    Some(advice.when("if it stays down,"))
}

/// A rollout that changes no member's release or configuration. An adopted group has no target before its first rollout.
fn rollout_that_only_starts(state: &State, group: &Group, node: &Node) -> Option<Action> {
    let target = match &group.target {
        Some(target) => group.settled.then_some(target),
        None => node.services.get(&group.name)?.release.as_ref().filter(|release| !release.is_placeholder()),
    };
    let target = target.filter(|target| target.config() == group.config)?;
    let is_everywhere = state.members(group).all(|(_, service)| service.release.as_ref() == Some(target));
    let may_start = state.check_start(group, target, None).is_ok() && state.has_policy_labels(group).is_ok();
    (is_everywhere && may_start)
        .then(|| Action::StartRollout { group: group.name.clone(), release: Some(target.bare()) })
}
