//! Lists the commands that a caller may run now. The state machine's own checks decide.

use std::collections::{BTreeSet, HashMap};
use std::sync::Mutex;
use std::time::{Duration, Instant};

use rollcall_ident::{NodeId, NodeName, RolloutId};
use rollcall_proto::v1;
use rollcall_rollout::{
    Command, Group, Node, Phase, Proof, Proposal, Rollout, RolloutOf, RolloutStatus, RolloutVerb, State, Task,
    is_rollback_best,
};

use crate::api::calls::Caller;
use crate::host::mutex::lock;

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

    /// The proof of a caller who is one person. A page without actions may have many readers.
    pub fn personal_proof(&self) -> Option<Proof> {
        self.actor.as_ref().map(|_| self.caller.proof())
    }

    pub fn pause<Of: RolloutOf>(&self, state: &State, rollout: &Rollout<Of>) -> Option<v1::Action> {
        self.steer(state, rollout, RolloutVerb::Pause { until: None })
            .filter(|_| rollout.status != RolloutStatus::Paused)
    }

    /// The actions on a rollout, the most likely first.
    pub fn of_rollout(&self, state: &State, rollout: &Rollout) -> Vec<v1::Action> {
        // Without anything to roll back, `abort` only stops.
        let can_abort = !rollout.awaits_own_approval() && !rollout.kind.is_restart();
        let is_abort_first = is_rollback_best(state, rollout);
        let verbs = [
            (can_abort && is_abort_first).then_some(RolloutVerb::Abort),
            Some(RolloutVerb::Approve),
            Some(RolloutVerb::Deny),
            Some(RolloutVerb::Resume { until: None }),
            Some(RolloutVerb::Promote { full: false }),
            Some(RolloutVerb::Promote { full: true }),
            Some(RolloutVerb::Next),
            // Without a failed step, `retry` only resumes.
            (!rollout.failed.is_empty()).then_some(RolloutVerb::Retry { node: None }),
            (can_abort && !is_abort_first).then_some(RolloutVerb::Abort),
        ];
        let skips = in_the_way(state, rollout).into_iter().map(|node| RolloutVerb::Skip { node });
        let verbs = verbs.into_iter().flatten().chain(skips).chain([RolloutVerb::Stop]);
        let steering = verbs.take_while(|_| rollout.is_active()).filter_map(|verb| match verb {
            RolloutVerb::Abort if state.is_taken_back_by_rollback(rollout) => self.abort_by_rollback(state, rollout),
            verb => self.steer(state, rollout, verb),
        });
        self.pause(state, rollout).into_iter().chain(steering).chain(self.undo(state, rollout)).collect()
    }

    /// Like [`Self::of_rollout`]. A task has no batches and no way back.
    pub fn of_task(&self, state: &State, task: &Task) -> Vec<v1::Action> {
        let retry = (!task.failed.is_empty()).then_some(RolloutVerb::Retry { node: None });
        let verbs = [RolloutVerb::Approve, RolloutVerb::Deny, RolloutVerb::Resume { until: None }];
        let skips = in_the_way(state, task).into_iter().map(|node| RolloutVerb::Skip { node });
        let verbs = verbs.into_iter().chain(retry).chain(skips).chain([RolloutVerb::Stop]);
        let steering = verbs.take_while(|_| task.is_active()).filter_map(|verb| self.steer(state, task, verb));
        self.pause(state, task).into_iter().chain(steering).collect()
    }

    pub fn restart(&self, state: &State, group: &Group) -> Option<v1::Action> {
        let action = v1::Action { name: "restart".to_owned(), group: group.name.to_string(), ..Default::default() };
        self.offer(state, Command::StartRestart { group: group.name.clone(), reboots: false }, action, "")
    }

    /// Only the rights decide. A trial would lack the reason, and any alert that holds a rollout can be passed.
    pub fn pass_alert(&self, state: &State, rollout: RolloutId, name: &str) -> Option<v1::Action> {
        let action = v1::Action { name: "pass_alert".to_owned(), ..about(state, rollout) };
        let pause =
            state.rollouts().get(&rollout).map(pause_of).or_else(|| state.tasks().get(&rollout).map(pause_of))?;
        let command = Command::Steer { rollout, verb: RolloutVerb::PassAlert { name: name.to_owned() } };
        self.authorized(state, command, &action, &pause)?;
        Some(v1::Action { alert: name.to_owned(), ..action })
    }

    /// The actions on the concern's rollout, and the others that it advises.
    pub fn of_concern(&self, state: &State, concern: &v1::Concern) -> Vec<v1::Action> {
        if self.actor.is_none() {
            return Vec::new();
        }
        let (rollout, task) = match concern.rollout_id.parse() {
            Ok(id) => (state.rollouts().get(&id), state.tasks().get(&id)),
            Err(_) => (concern.group.parse().ok().and_then(|group| state.latest_rollout(&group)), None),
        };
        let mut actions = rollout.map(|rollout| self.of_rollout(state, rollout)).unwrap_or_default();
        actions.extend(task.into_iter().flat_map(|task| self.of_task(state, task)));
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
        let own = [hold, out].into_iter().filter_map(|(name, command)| {
            let action = v1::Action { name: name.to_owned(), node: node.name.to_string(), ..Default::default() };
            self.offer(state, command, action, "")
        });
        let rollouts = node.services.keys().filter_map(|group| state.active_rollout(group));
        let tasks = state.open_tasks().filter(|task| task.steps.contains_key(&id));
        own.chain(rollouts.flat_map(|rollout| self.of_step(state, rollout, id)))
            .chain(tasks.flat_map(|task| self.of_step(state, task, id)))
            .collect()
    }

    fn of_step<Of: RolloutOf>(&self, state: &State, rollout: &Rollout<Of>, node: NodeId) -> Vec<v1::Action> {
        let has_failed = rollout.steps.get(&node).is_some_and(|step| step.phase == Phase::Failed);
        let verbs = has_failed.then_some(RolloutVerb::Retry { node: Some(node) }).into_iter();
        verbs.chain([RolloutVerb::Skip { node }]).filter_map(|verb| self.steer(state, rollout, verb)).collect()
    }

    fn abort_by_rollback(&self, state: &State, rollout: &Rollout) -> Option<v1::Action> {
        let action = v1::Action { name: "abort".to_owned(), is_rollback: true, ..about(state, rollout.id) };
        let command = Command::TakeBack { group: rollout.group.clone(), update: Some(rollout.id) };
        self.offer(state, command, action, &pause_of(rollout))
    }

    fn undo(&self, state: &State, rollout: &Rollout) -> Option<v1::Action> {
        let is_latest = state.latest_rollout(&rollout.group).is_some_and(|latest| latest.id == rollout.id);
        // After a restart or a repair, the button would take back the update before it.
        let target = (is_latest && !rollout.kind.is_restart() && !rollout.is_repair() && self.actor.is_some())
            .then(|| state.undo_target(&rollout.group))??;
        let is_rollback = state.is_taken_back_by_rollback(rollout);
        let target = if is_rollback { state.rollback_target(rollout)? } else { target }.to_string();
        let action = v1::Action { name: "undo".to_owned(), target, is_rollback, ..about(state, rollout.id) };
        self.offer(state, Command::UndoRollout { group: rollout.group.clone(), to: None }, action, &pause_of(rollout))
    }

    fn steer<Of: RolloutOf>(&self, state: &State, rollout: &Rollout<Of>, verb: RolloutVerb) -> Option<v1::Action> {
        let node = node_of(&verb).and_then(|id| state.nodes().get(&id)).map(|node| node.name.to_string());
        let name = if verb == (RolloutVerb::Promote { full: true }) { "promote_full" } else { verb.name() };
        let action = v1::Action { name: name.to_owned(), node: node.unwrap_or_default(), ..about(state, rollout.id) };
        self.offer(state, Command::Steer { rollout: rollout.id, verb }, action, &pause_of(rollout))
    }

    fn offer(&self, state: &State, command: Command, action: v1::Action, pause: &str) -> Option<v1::Action> {
        state.would_accept(&self.authorized(state, command, &action, pause)?).then_some(action)
    }

    fn authorized(&self, state: &State, command: Command, action: &v1::Action, pause: &str) -> Option<Proposal> {
        let proposal = self.caller.proposal(state, self.actor.as_ref()?, command).ok()?;
        let identity = state.identify(self.caller.proof(), state.now()).ok()?;
        let key = format!("{identity:?} {action:?} {pause}");
        let mut rights = lock(&self.rights);
        rights.retain(|_, (checked_at, _)| checked_at.elapsed() < RIGHTS_KEPT);
        let check = || (Instant::now(), state.authorize(&proposal, state.now()).is_ok());
        rights.entry(key).or_insert_with(check).1.then_some(proposal)
    }
}

/// The rights to steer a rollout depend on its pause.
fn pause_of<Of: RolloutOf>(rollout: &Rollout<Of>) -> String {
    format!("{:?} {:?}", rollout.pause_causes, rollout.paused_by)
}

/// An action on a task has no group.
fn about(state: &State, id: RolloutId) -> v1::Action {
    let group = state.rollouts().get(&id).map(|rollout| rollout.group.to_string()).unwrap_or_default();
    v1::Action { rollout_id: id.to_string(), group, ..Default::default() }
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
fn in_the_way<Of: RolloutOf>(state: &State, rollout: &Rollout<Of>) -> Vec<NodeId> {
    let is_stuck = |id: &&NodeId| state.nodes().get(id).is_some_and(|node| node.hold.is_some() || node.is_departed());
    let next = rollout.in_flight.values().chain(rollout.queue.values().take(1)).filter(is_stuck);
    rollout.failed.keys().chain(next).take(MAX_SKIPS).copied().collect()
}
