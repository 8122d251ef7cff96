//! Lists the commands that a caller may run now. The state machine's own checks decide.

use std::collections::{BTreeSet, HashMap};
use std::sync::Mutex;
use std::time::{Duration, Instant};

use rollcall_ident::{Feature, NodeId, NodeName};
use rollcall_proto::v1;
use rollcall_rollout::{Command, Group, Node, Phase, Rollout, RolloutStatus, RolloutVerb, State};

use crate::security::lock;
use crate::services::Caller;

/// How long a watcher reuses a check of rights, which can scan the members. A change of its roles ends that at once, and
/// each write is checked anew.
const RIGHTS_KEPT: Duration = Duration::from_secs(30);

/// BOUND: the nodes that a rollout offers to skip.
const MAX_SKIPS: usize = 3;

/// One caller's actions.
pub struct Offers {
    caller: Caller,
    /// The caller's claimed name. `None` if it has asked for no actions.
    actor: Option<String>,
    rights: Mutex<HashMap<String, (Instant, bool)>>,
}

impl Offers {
    pub fn new(caller: Caller, actor: Option<String>) -> Self {
        Self { caller, actor, rights: Mutex::default() }
    }

    pub fn caller(&self) -> &Caller {
        &self.caller
    }

    pub fn pause(&self, state: &State, rollout: &Rollout) -> Option<v1::Action> {
        self.steer(state, rollout, RolloutVerb::Pause { until: None })
            .filter(|_| rollout.status != RolloutStatus::Paused)
    }

    /// The actions on a rollout, the most likely first.
    pub fn of_rollout(&self, state: &State, rollout: &Rollout) -> Vec<v1::Action> {
        let awaits_approval = rollout.awaits_own_approval();
        let verbs = [
            Some(RolloutVerb::Approve),
            Some(RolloutVerb::Deny),
            Some(RolloutVerb::Resume { until: None }),
            Some(RolloutVerb::Promote { full: false }),
            Some(RolloutVerb::Promote { full: true }),
            Some(RolloutVerb::Next),
            // Without a failed step, `retry` only resumes. Without anything to roll back, `abort` only stops.
            (!rollout.failed.is_empty()).then_some(RolloutVerb::Retry { node: None }),
            (!awaits_approval && !rollout.kind.is_restart()).then_some(RolloutVerb::Abort),
        ];
        let skips = in_the_way(state, rollout).into_iter().map(|node| RolloutVerb::Skip { node });
        let verbs = verbs.into_iter().flatten().chain(skips).chain([RolloutVerb::Stop]);
        let steering = verbs.take_while(|_| rollout.is_active()).filter_map(|verb| self.steer(state, rollout, verb));
        self.pause(state, rollout).into_iter().chain(steering).chain(self.undo(state, rollout)).collect()
    }

    pub fn restart(&self, state: &State, group: &Group) -> Option<v1::Action> {
        let action = v1::Action { name: "restart".to_owned(), group: group.name.to_string(), ..Default::default() };
        self.offer(state, Command::StartRestart { group: group.name.clone(), reboots: false }, action, None)
    }

    /// The actions on the concern's rollout, and the others that it advises.
    pub fn of_concern(&self, state: &State, concern: &v1::Concern) -> Vec<v1::Action> {
        if self.actor.is_none() {
            return Vec::new();
        }
        let rollout = match concern.rollout_id.parse() {
            Ok(id) => state.rollouts().get(&id),
            Err(_) => concern.group.parse().ok().and_then(|group| state.latest_rollout(&group)),
        };
        let mut actions = rollout.map(|rollout| self.of_rollout(state, rollout)).unwrap_or_default();
        let place_of = |action: &v1::Action| concern.advice.iter().position(|advice| advises(advice, action));
        actions.retain(|action| !concern.rollout_id.is_empty() || place_of(action).is_some());
        let names: BTreeSet<NodeName> = concern.advice.iter().filter_map(|advice| advice.node.parse().ok()).collect();
        let of_nodes =
            names.iter().filter_map(|name| state.node_named(name)).flat_map(|node| self.of_node(state, node));
        let further: Vec<_> =
            of_nodes.filter(|action| place_of(action).is_some() && !actions.contains(action)).collect();
        actions.extend(further);
        actions
    }

    pub fn of_node(&self, state: &State, node: &Node) -> Vec<v1::Action> {
        let id = node.id;
        let hold = match node.hold {
            None => ("hold", Command::HoldNode { node: id, until: None }),
            Some(_) => ("release", Command::ReleaseNode { node: id }),
        };
        let out = match node.out {
            None => ("out", Command::TakeNodeOut { node: id, until: None, waives_majority: false }),
            Some(_) => ("in", Command::BringNodeIn { node: id }),
        };
        let own = [Some(hold), state.has(Feature::NodesOut).then_some(out)].into_iter().flatten();
        let own = own.filter_map(|(name, command)| {
            let action = v1::Action { name: name.to_owned(), node: node.name.to_string(), ..Default::default() };
            self.offer(state, command, action, None)
        });
        let rollouts = node.services.keys().filter_map(|group| state.active_rollout(group));
        let of_steps = rollouts.flat_map(|rollout| {
            let has_failed = rollout.steps.get(&id).is_some_and(|step| step.phase == Phase::Failed);
            let verbs = has_failed.then_some(RolloutVerb::Retry { node: Some(id) }).into_iter();
            verbs.chain([RolloutVerb::Skip { node: id }]).filter_map(|verb| self.steer(state, rollout, verb))
        });
        own.chain(of_steps).collect()
    }

    fn undo(&self, state: &State, rollout: &Rollout) -> Option<v1::Action> {
        let is_latest = state.latest_rollout(&rollout.group).is_some_and(|latest| latest.id == rollout.id);
        let target = (is_latest && !rollout.kind.is_restart() && self.actor.is_some())
            .then(|| state.undo_target(&rollout.group))??
            .to_string();
        let action = v1::Action { name: "undo".to_owned(), target, ..about(rollout) };
        self.offer(state, Command::UndoRollout { group: rollout.group.clone(), to: None }, action, Some(rollout))
    }

    fn steer(&self, state: &State, rollout: &Rollout, verb: RolloutVerb) -> Option<v1::Action> {
        let node = node_of(&verb).and_then(|id| state.nodes().get(&id)).map(|node| node.name.to_string());
        let name = if verb == (RolloutVerb::Promote { full: true }) { "promote_full" } else { verb.name() };
        let action = v1::Action { name: name.to_owned(), node: node.unwrap_or_default(), ..about(rollout) };
        self.offer(state, Command::Steer { rollout: rollout.id, verb }, action, Some(rollout))
    }

    fn offer(
        &self,
        state: &State,
        command: Command,
        action: v1::Action,
        rollout: Option<&Rollout>,
    ) -> Option<v1::Action> {
        let proposal = self.caller.proposal(state, self.actor.as_ref()?, command).ok()?;
        let identity = state.identify(self.caller.proof(), state.now()).ok()?;
        let key = format!("{identity:?} {action:?} {:?}", rollout.map(|it| (&it.pause_causes, &it.paused_by)));
        let mut rights = lock(&self.rights);
        rights.retain(|_, (checked_at, _)| checked_at.elapsed() < RIGHTS_KEPT);
        let check = || (Instant::now(), state.authorize(&proposal, state.now()).is_ok());
        (rights.entry(key).or_insert_with(check).1 && state.would_accept(&proposal)).then_some(action)
    }
}

fn about(rollout: &Rollout) -> v1::Action {
    v1::Action { rollout_id: rollout.id.to_string(), group: rollout.group.to_string(), ..Default::default() }
}

fn advises(advice: &v1::Advice, action: &v1::Action) -> bool {
    let fits = |advised: &str, offered: &str| advised.is_empty() || advised == offered;
    advice.action == action.name
        && advice.node == action.node
        && fits(&advice.rollout_id, &action.rollout_id)
        && fits(&advice.group, &action.group)
}

/// The node that a command names.
pub fn node_of(verb: &RolloutVerb) -> Option<NodeId> {
    match verb {
        RolloutVerb::Skip { node } => Some(*node),
        RolloutVerb::Retry { node } | RolloutVerb::RetryPast { node, .. } => *node,
        _ => None,
    }
}

/// The members whose steps have failed, and those that are next but held or away.
fn in_the_way(state: &State, rollout: &Rollout) -> Vec<NodeId> {
    let is_stuck = |id: &&NodeId| state.nodes().get(id).is_some_and(|node| node.hold.is_some() || node.is_departed());
    let next = rollout.in_flight.values().chain(rollout.queue.values().take(1)).filter(is_stuck);
    rollout.failed.keys().chain(next).take(MAX_SKIPS).copied().collect()
}
