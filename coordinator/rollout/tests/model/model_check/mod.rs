//! A model around the real `apply` and `plan`: a few nodes, operator commands, faults, leader changes and a faulty
//! planner, in every order up to small bounds. The checks see both the replicated state and the machines' actual state.
//! [`machines`] adds locks, restarts and reboots, and [`placement`] adds sets, domains and nodes that are out.

use std::fmt;
use std::hash::{Hash, Hasher};

use rollcall_ident::{Millis, PeerId, SessionEpoch};
use rollcall_rollout::{
    Command, Go, GroupPatch, Health, Phase, PolicyPatch, RolloutStatus, RolloutVerb, StepEvent, Subject, check, explain,
};
use stateright::{Model, Property};

use self::placement::Places;
use self::search::Bounds;
use self::witness::Witness;
use crate::support::{World, group, release};

mod judge;
mod machines;
mod placement;
pub mod search;
mod serving;
mod view;
mod witness;

pub const NAMES: [&str; 3] = ["a", "b", "c"];

/// Liveness is checked in one of this many states. A check costs about a thousand steps.
const LIVENESS_EVERY: u64 = 64;

pub struct Cluster {
    pub bounds: Bounds,
    pub start: World,
    /// Leaves out the linter and the other properties. The search then ends at the first broken rule of the model.
    pub has_only_own_rules: bool,
}

/// One transition of the model.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Action {
    /// The planner's choice is proposed.
    Plan,
    /// A faulty planner proposes a grant for this node.
    Grant(usize),
    /// Cluster time advances to the next deadline.
    Clock,
    /// The agent takes the next action in its orders.
    Act(usize),
    /// A report with a stale fence arrives.
    StaleReport(usize),
    Connect(usize),
    Disconnect(usize),
    Reboot(usize),
    ToggleHealth(usize),
    /// A service becomes unhealthy during verification, and no health check has noticed yet.
    FailUnnoticed(usize),
    Fail(usize),
    /// The leader's sessions close. Agents reconnect one by one.
    LeaderChange,
    Operator(OperatorCommand),
    /// Something that only machines with locks and hooks do.
    Machine(usize, machines::Event),
    /// A replica moves, or an operator takes a node out or brings it in.
    Place(usize, placement::Event),
}

/// An operator command.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum OperatorCommand {
    Pause,
    Resume,
    Stop,
    Abort,
    Retry,
    Skip(usize),
    Start(u8),
    Hold(usize),
    Release(usize),
    Revoke(usize),
    Quarantine,
}

/// One state of the model.
#[derive(Clone)]
pub struct ModelState {
    pub world: World,
    commands: u8,
    faults: u8,
    witness: Witness,
    places: Places,
    /// The violation found in the transition to this state, if any.
    pub violation: Option<String>,
    view: String,
}

impl Hash for ModelState {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.view.hash(hasher);
    }
}

impl PartialEq for ModelState {
    fn eq(&self, other: &Self) -> bool {
        self.view == other.view
    }
}

impl fmt::Debug for ModelState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.view)
    }
}

impl Cluster {
    pub fn new(bounds: Bounds) -> Self {
        let mut world = if bounds.work.has_sequences() { machines::start(bounds) } else { Self::one_group(bounds) };
        fetch(&mut world);
        world.log.clear();
        Self { bounds, start: world, has_only_own_rules: false }
    }

    /// Healthy members on release 1, with a new rollout to release 2.
    fn one_group(bounds: Bounds) -> World {
        let mut world = World::new();
        world.confirms = true;
        let policy = PolicyPatch {
            min_healthy_time: Some(Millis::from_secs(2)),
            failure_action: Some(bounds.failure_action),
            ..placement::policy(bounds.work)
        };
        let package = Some("acme/redis".parse().unwrap());
        let patch = GroupPatch {
            name: group(),
            package,
            channel: None,
            update_condition: None,
            policy,
            config: None,
            windows: None,
        };
        world.declare(patch).outcome.unwrap();
        for (node, name) in NAMES[..bounds.nodes].iter().enumerate() {
            world.connect(name).outcome.unwrap();
            placement::place(&mut world, bounds.work, node);
        }
        world.start("1").outcome.unwrap();
        world.run_to_end(true);
        world.start("2").outcome.unwrap();
        world
    }
}

impl Model for Cluster {
    type State = ModelState;
    type Action = Action;

    fn init_states(&self) -> Vec<ModelState> {
        let (world, witness, places) = (self.start.clone(), Witness::default(), Places::default());
        let state = ModelState { world, commands: 0, faults: 0, witness, places, violation: None, view: String::new() };
        vec![state.with_view(self.bounds)]
    }

    fn actions(&self, state: &ModelState, actions: &mut Vec<Action>) {
        if state.violation.is_some() {
            return;
        }
        let is_up = |node: usize| state.world.machines[NAMES[node]].connected;
        actions.extend([Action::Plan, Action::Clock]);
        for node in 0..self.bounds.nodes {
            let free = if is_up(node) { Action::Act(node) } else { Action::Connect(node) };
            actions.extend([free, Action::Grant(node), Action::StaleReport(node)]);
        }
        if state.faults < self.bounds.faults {
            actions.push(Action::LeaderChange);
            for node in (0..self.bounds.nodes).filter(|node| is_up(*node)) {
                actions.extend([
                    Action::Disconnect(node),
                    Action::Reboot(node),
                    Action::ToggleHealth(node),
                    Action::FailUnnoticed(node),
                    Action::Fail(node),
                ]);
            }
        }
        if state.commands < self.bounds.commands {
            let everybody = [
                OperatorCommand::Pause,
                OperatorCommand::Resume,
                OperatorCommand::Stop,
                OperatorCommand::Abort,
                OperatorCommand::Retry,
                OperatorCommand::Quarantine,
            ];
            actions.extend(everybody.map(Action::Operator));
            actions.extend([1, 2, 3].map(|version| Action::Operator(OperatorCommand::Start(version))));
            for node in 0..self.bounds.nodes {
                let words = [
                    OperatorCommand::Skip(node),
                    OperatorCommand::Hold(node),
                    OperatorCommand::Release(node),
                    OperatorCommand::Revoke(node),
                ];
                actions.extend(words.map(Action::Operator));
            }
        }
        let (may_fail, may_command) = (state.faults < self.bounds.faults, state.commands < self.bounds.commands);
        if self.bounds.work.has_sequences() {
            machines::adjust_actions(self.bounds, may_fail, actions);
        } else if self.bounds.work.has_places() {
            placement::adjust_actions(self.bounds, &state.world, [may_fail, may_command], actions);
        }
    }

    fn next_state(&self, last: &ModelState, action: Action) -> Option<ModelState> {
        let mut world = last.world.clone();
        let (mut commands, mut faults) = (last.commands, last.faults);
        match action {
            Action::Operator(_) => commands += 1,
            Action::Disconnect(_)
            | Action::Reboot(_)
            | Action::ToggleHealth(_)
            | Action::FailUnnoticed(_)
            | Action::Fail(_)
            | Action::LeaderChange => faults += 1,
            Action::Machine(_, event) if event.is_fault() => faults += 1,
            Action::Place(_, placement::Event::Move(_)) => faults += 1,
            Action::Place(..) => commands += 1,
            _ => {}
        }
        let (work, mut places) = (self.bounds.work, last.places);
        if work.has_sequences() {
            machines::perform(&mut world, action)?
        } else if work.has_places() {
            places.perform(&mut world, action)?
        } else {
            perform(&mut world, action)?
        }
        // Only a new entry can order a prefetch.
        if !world.log.is_empty() {
            fetch(&mut world);
        }
        let mut witness = last.witness.clone();
        let (before, after) = (&last.world, &world);
        let violation = if work.has_places() {
            places.violation(work, before, after).or_else(|| judge::outcome_violation(before, after))
        } else {
            let violation = work.has_sequences().then(|| witness.observe(before, after, action)).flatten();
            violation.or_else(|| judge::find_violation(before, after, action))
        };
        // The linter comes last, so that it can't hide whether the model's own rules notice a fault.
        let is_linted = !self.has_only_own_rules && !world.log.is_empty();
        let violation = violation.or_else(|| is_linted.then(|| check(&world.state))?.first().map(ToString::to_string));
        if action == Action::Plan && world.log.is_empty() && violation.is_none() {
            return None;
        }
        world.log.clear();
        let next = ModelState { world, commands, faults, witness, places, violation, view: String::new() };
        Some(next.with_view(self.bounds)).filter(|next| next.view != last.view)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        let mut properties = vec![
            Property::always("nothing is wrong", |_, state: &ModelState| state.violation.is_none()),
            Property::always("explain says something", |_, state: &ModelState| {
                explain(&state.world.state, &Subject::Group(group())).is_some_and(|chain| !chain.is_empty())
            }),
            Property::always("there is a way forward", |model: &Self, state: &ModelState| {
                let can_finish = match model.bounds.work {
                    work if work.has_sequences() => machines::can_finish,
                    work if work.has_places() => placement::can_finish,
                    _ => can_finish,
                };
                !state.is_sampled(LIVENESS_EVERY) || can_finish(state.world.clone())
            }),
        ];
        properties.truncate(if self.has_only_own_rules { 1 } else { properties.len() });
        properties
    }
}

impl ModelState {
    fn with_view(self, bounds: Bounds) -> Self {
        let Self { world, commands, faults, witness, violation, .. } = &self;
        let places = if bounds.work.has_places() { self.places.view(world) } else { String::new() };
        let view = format!("{commands} {faults} {violation:?} {}{places}\n{}", witness.view(), view::of(world));
        Self { view, ..self }
    }

    fn is_sampled(&self, one_of: u64) -> bool {
        let mut hasher = std::hash::DefaultHasher::new();
        self.view.hash(&mut hasher);
        hasher.finish().is_multiple_of(one_of)
    }
}

/// Completes all prefetches at once. The model does not vary their timing.
fn fetch(world: &mut World) {
    for name in &NAMES[..world.machines.len()] {
        world.prefetch(name);
    }
}

fn perform(world: &mut World, action: Action) -> Option<()> {
    match action {
        Action::Plan => drop(world.plan()),
        Action::Grant(node) => {
            let rollout = world.state.active_rollout(&group())?.id;
            let (node, based_on) = (world.id(NAMES[node]), world.state.revision());
            world.propose(Command::GrantToken { rollout, node, based_on }).outcome.ok()?;
        }
        Action::Clock => {
            let at = world.state.next_deadline()?;
            world.advance(at.since(world.clock));
        }
        Action::Act(node) => act(world, NAMES[node])?,
        Action::StaleReport(node) => send_stale_report(world, NAMES[node])?,
        Action::Connect(node) => {
            let is_refused = world.connect(NAMES[node]).outcome.is_err();
            world.machine(NAMES[node]).connected = !is_refused;
        }
        Action::Disconnect(node) => drop(world.disconnect(NAMES[node], Millis(0))),
        Action::Reboot(node) => drop(world.reboot(NAMES[node])),
        Action::ToggleHealth(node) => {
            let service = world.service(NAMES[node]);
            service.instance.as_ref()?;
            service.health = if service.health == Health::Healthy { Health::Critical } else { Health::Healthy };
            world.report_status(NAMES[node]).ok()?;
        }
        Action::FailUnnoticed(node) => {
            let id = world.id(NAMES[node]);
            let token = world.state.tokens().get(&id)?.clone();
            let step = world.state.rollouts().get(&token.rollout)?.steps.get(&id)?;
            (step.phase == Phase::Verifying && !step.is_soaked).then_some(())?;
            let service = world.service(NAMES[node]);
            (service.health == Health::Healthy).then_some(())?;
            service.health = Health::Critical;
        }
        Action::Fail(node) => {
            let phase = world.orders(NAMES[node])?.step?.phase;
            let (reason, detail, output) = ("hook_failed".to_owned(), String::new(), String::new());
            world.report_step(NAMES[node], StepEvent::Failed { phase, reason, detail, output }).ok()?;
        }
        Action::LeaderChange => {
            let up_to = SessionEpoch(world.state.revision().0);
            world.propose(Command::OrphanSessions { host: PeerId(1), silent_for: Millis(0), up_to });
            world.machines.values_mut().for_each(|machine| machine.connected = false);
        }
        Action::Operator(command) => run_command(world, command)?,
        Action::Machine(..) | Action::Place(..) => return None,
    }
    Some(())
}

/// The agent's next action. After a reboot during the verification, it starts the service before it checks its health.
fn act(world: &mut World, name: &str) -> Option<()> {
    match world.orders(name).and_then(|orders| orders.step) {
        Some(order)
            if (order.phase, order.go) == (Phase::Verifying, Go::Replace) && world.service(name).instance.is_none() =>
        {
            let instance = world.start_process(name, &order.to);
            world.report_step(name, StepEvent::Started { instance }).ok()
        }
        _ => world.act(name, true).then_some(()),
    }
}

/// Reports `Drained` with a stale fence. Returns `None` if the report is rejected, as it must be.
fn send_stale_report(world: &mut World, name: &str) -> Option<()> {
    let order = world.orders(name)?.step?;
    let report = rollcall_rollout::StepReport {
        group: group(),
        rollout: order.rollout,
        fence: rollcall_ident::Fence(order.fence.0 - 1),
        attempt: order.attempt,
        event: StepEvent::Drained,
    };
    world.machines[name].connected.then_some(())?;
    world.report(name, rollcall_rollout::Report::Step(report)).ok()
}

fn run_command(world: &mut World, command: OperatorCommand) -> Option<()> {
    let node = |world: &World, n: usize| world.id(NAMES[n]);
    let target = world.state.latest_rollout(&group()).map(|rollout| rollout.target.clone())?;
    let applied = match command {
        OperatorCommand::Pause => world.steer(RolloutVerb::Pause { until: None }),
        OperatorCommand::Resume => world.steer(RolloutVerb::Resume { until: None }),
        OperatorCommand::Stop => world.steer(RolloutVerb::Stop),
        OperatorCommand::Abort => world.steer(RolloutVerb::Abort),
        OperatorCommand::Retry => world.steer(RolloutVerb::Retry { node: None }),
        OperatorCommand::Skip(n) => world.steer(RolloutVerb::Skip { node: node(world, n) }),
        OperatorCommand::Start(version) => world.start(&version.to_string()),
        OperatorCommand::Hold(n) => world.propose(Command::HoldNode { node: node(world, n), until: None }),
        OperatorCommand::Release(n) => world.propose(Command::ReleaseNode { node: node(world, n) }),
        OperatorCommand::Revoke(n) => world.propose(Command::RevokeToken { node: node(world, n), force: true }),
        OperatorCommand::Quarantine => world.propose(Command::AddQuarantine { release: target }),
    };
    applied.outcome.ok()?;
    // The cluster can't ask an agent of version 0.2 for a health check after its step. A regular check must come first.
    for name in &NAMES[..world.machines.len()] {
        let machine = &world.machines[*name];
        let is_verifying = judge::phase(&world.state, machine.id) == Some(Phase::Verifying);
        if machine.agent.is_none() && machine.connected && !is_verifying {
            world.report_status(name).ok()?;
        }
    }
    Some(())
}

/// Liveness: once all nodes are connected and healthy and the operator resumes and retries, a rollout to a good release
/// succeeds.
fn can_finish(mut world: World) -> bool {
    world.propose(Command::StartRollout {
        group: group(),
        target: release("9"),
        digest: None,
        kind: rollcall_rollout::RolloutKind::Update,
    });
    recover(&mut world, "9")
}

/// Connects and heals all nodes, and resumes and retries. Returns whether a rollout to `version` then succeeds.
fn recover(world: &mut World, version: &str) -> bool {
    for name in &NAMES[..world.machines.len()] {
        world.connect(name);
        let node = world.id(name);
        world.propose(Command::ReleaseNode { node });
        if let Some(old) =
            world.service(name).release.clone().filter(|_| world.machines[*name].services[&group()].instance.is_none())
        {
            world.start_process(name, &old);
        }
        world.service(name).health = Health::Healthy;
        let _ = world.report_status(name);
    }
    for _ in 0..20 {
        world.run_to_end(true);
        let Some(rollout) = world.state.active_rollout(&group()) else { break };
        if rollout.status == RolloutStatus::Paused {
            world.steer(RolloutVerb::Resume { until: None });
            world.steer(RolloutVerb::Retry { node: None });
        }
    }
    let latest = world.state.latest_rollout(&group());
    latest.is_some_and(|rollout| rollout.status == RolloutStatus::Succeeded && rollout.target == release(version))
}
