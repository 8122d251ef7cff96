//! The part of the model in which two groups share each machine, and agents run locks, restarts and reboots.

use rollcall_ident::Millis;
use rollcall_rollout::{Command, PolicyPatch, RolloutStatus, RolloutVerb};

use super::search::{Bounds, FaultKind, Work};
use super::{Action, NAMES, OperatorCommand};
use crate::support::agent::{self, BROKEN, Caller, Effect, HookFault};
use crate::support::shared_machines::{self, REBOOTS, etcd};
use crate::support::{World, group, release};

/// Something that happens on one machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Event {
    /// A faulty planner proposes a grant for the node's lock.
    GrantLock,
    CommandEnds,
    /// The pending reboot happens.
    Boot,
    /// The next hook does not succeed, and stays so.
    BadHook(HookFault),
    HookRecovers,
    /// The health of the second group's service changes.
    ToggleOtherHealth,
}

impl Event {
    pub fn is_fault(self) -> bool {
        matches!(self, Self::BadHook(_) | Self::ToggleOtherHealth)
    }
}

/// Healthy machines whose work has just been requested. The second group has the longer soak.
pub fn start(bounds: Bounds) -> World {
    let names = &NAMES[..bounds.nodes];
    let policies = [2, 20].map(|soak| PolicyPatch {
        min_healthy_time: Some(Millis::from_secs(soak)),
        failure_action: Some(bounds.failure_action),
        max_unavailable: (bounds.work == Work::LocksOfVoters).then(|| "2".parse().unwrap()),
        ..PolicyPatch::default()
    });
    let is_covered = bounds.work != Work::UncoveredLocks;
    let mut world = shared_machines::populate(World::new(), if is_covered { names } else { &[] }, policies);
    for name in names {
        world.connect(name);
        // Without a budget, the first node has no service and the others have one that never ran.
        world.configure(name, &group(), is_covered || *name != NAMES[0]);
        agent::install(&mut world, name);
        agent::report_change(&mut world, name);
        match bounds.work {
            Work::LocksOfVoters => {
                world.machine(name).services.values_mut().for_each(|service| service.facts.voters = Some(1));
                world.within(&etcd(), |world| world.report_status(name)).unwrap();
            }
            Work::UpdateWithDependents => world.service(name).facts.dependent_groups = vec![etcd()],
            _ => continue,
        }
        world.report_status(name).unwrap();
    }
    world.suffers = bounds.suffers;
    let restart = |world: &mut World, reboots| world.propose(Command::StartRestart { group: group(), reboots });
    let (started, callers) = match bounds.work {
        Work::Locks | Work::UncoveredLocks | Work::LocksOfVoters | Work::Repair => (None, names),
        Work::RestartAndLock => (Some(restart(&mut world, false)), &names[names.len() - 1..]),
        Work::Reboot => (Some(restart(&mut world, true)), &names[..0]),
        Work::RebootingRelease => (Some(world.start(REBOOTS)), &names[..0]),
        Work::Update | Work::Sets | Work::Domains | Work::Out => unreachable!("these have one group"),
        Work::SharedUpdate | Work::UpdateWithDependents => (Some(world.start("3")), &names[..0]),
        Work::BrokenRelease => (Some(world.start(BROKEN)), &names[..0]),
    };
    assert!(started.is_none_or(|applied| applied.outcome.is_ok()));
    for name in callers {
        let effect = if bounds.work == Work::Repair && *name == NAMES[0] { Effect::Damages } else { Effect::None };
        agent::of(&mut world, name).caller = Some(Caller { effect, ..Caller::default() });
        agent::act(&mut world, name);
    }
    world
}

/// Adds the events of the machines, and removes the faults that the bounds leave out.
pub fn adjust_actions(bounds: Bounds, may_fail: bool, actions: &mut Vec<Action>) {
    use Event::{BadHook, Boot, CommandEnds, GrantLock, HookRecovers, ToggleOtherHealth};
    let faults = [BadHook(HookFault::Waits), BadHook(HookFault::Fails), ToggleOtherHealth];
    for event in [GrantLock, CommandEnds, Boot, HookRecovers].into_iter().chain(faults.into_iter().filter(|_| may_fail))
    {
        actions.extend((0..bounds.nodes).map(|node| Action::Machine(node, event)));
    }
    let has = |kind| bounds.fault_kind == kind;
    actions.retain(|action| match action {
        Action::Disconnect(0) | Action::ToggleHealth(1) | Action::Machine(1, ToggleOtherHealth)
            if has(FaultKind::Degraded) =>
        {
            true
        }
        Action::Fail(_) | Action::Machine(_, BadHook(_)) => has(FaultKind::Hook) || has(FaultKind::Any),
        Action::Disconnect(_)
        | Action::Reboot(_)
        | Action::ToggleHealth(_)
        | Action::LeaderChange
        | Action::Machine(_, ToggleOtherHealth) => has(FaultKind::Machine) || has(FaultKind::Any),
        Action::FailUnnoticed(_) => has(FaultKind::Unnoticed),
        Action::Operator(_) => !(has(FaultKind::Unnoticed) && may_fail),
        // The model of one group covers fences.
        Action::StaleReport(_) => false,
        _ => true,
    });
}

/// Performs the action. Every connected agent then checks its services.
pub fn perform(world: &mut World, action: Action) -> Option<()> {
    match action {
        Action::Act(node) => agent::act(world, NAMES[node]).then_some(())?,
        Action::Reboot(node) => agent::boot(world, NAMES[node]),
        Action::ToggleHealth(node) => world.machine(NAMES[node]).services.get_mut(&group())?.is_sick ^= true,
        Action::Fail(node) => agent::fail_step(world, NAMES[node], "hook_failed").then_some(())?,
        Action::FailUnnoticed(node) => {
            super::perform(world, action)?;
            world.service(NAMES[node]).is_sick = true;
        }
        // These commands waive the node's soak, so only its regular health check protects the group.
        Action::Operator(OperatorCommand::Skip(node) | OperatorCommand::Revoke(node)) => {
            super::perform(world, action)?;
            let _ = world.report_status(NAMES[node]);
        }
        Action::Machine(node, event) => happen(world, NAMES[node], event)?,
        _ => super::perform(world, action)?,
    }
    for name in &NAMES[..world.machines.len()] {
        agent::check_health(world, name);
        // The owner of a broken machine keeps asking for a repair.
        if world.machines[*name].services.values().any(|service| service.is_damaged) {
            agent::of(world, name).caller.get_or_insert(Caller { effect: Effect::Repairs, ..Caller::default() });
        }
    }
    Some(())
}

fn happen(world: &mut World, name: &str, event: Event) -> Option<()> {
    match event {
        Event::GrantLock => {
            let node = world.id(name);
            world.state.locks().get(&node).filter(|lock| !lock.phase.is_held())?;
            world.propose(Command::GrantLock { node }).outcome.ok()?;
        }
        Event::CommandEnds => agent::end_command(world, name).then_some(())?,
        Event::Boot => world.machines[name].awaits_reboot().then(|| agent::boot(world, name))?,
        Event::BadHook(setback) => {
            let (group, stage) = agent::hooks::next_hook(world, name)?;
            world.machine(name).services.get_mut(&group)?.bad_hook = Some((stage, setback));
            agent::act(world, name).then_some(())?;
        }
        Event::HookRecovers => drop(world.machine(name).services.values_mut().find_map(|it| it.bad_hook.take())?),
        Event::ToggleOtherHealth => world.machine(name).services.get_mut(&etcd())?.is_sick ^= true,
    }
    Some(())
}

/// Liveness: once the faults are over, every caller gets an answer, a good release reaches every member, and no record
/// stays open. A broken release and a command's damage don't heal on their own.
pub fn can_finish(mut world: World) -> bool {
    let nodes = world.machines.len();
    for name in &NAMES[..nodes] {
        world.connect(name);
        world.propose(Command::ReleaseNode { node: world.id(name) });
        world.machine(name).services.values_mut().for_each(|it| (it.is_sick, it.bad_hook) = (false, None));
    }
    let is_covered = world.machines[NAMES[0]].services.contains_key(&group());
    if is_covered {
        world.start("9");
    }
    let of_node =
        |node| [Action::Act(node), Action::Machine(node, Event::CommandEnds), Action::Machine(node, Event::Boot)];
    let actions: Vec<Action> = (0..nodes).flat_map(of_node).collect();
    for _ in 0..40 {
        for _ in 0..100 {
            let revision = world.state.revision();
            let done_count = actions.iter().filter_map(|action| perform(&mut world, *action)).count();
            perform(&mut world, Action::Plan);
            if done_count == 0 && revision == world.state.revision() {
                break;
            }
        }
        let rollout = world.state.latest_rollout(&group()).map(|rollout| (rollout.status, rollout.target.clone()));
        let is_idle = world.machines.values().all(|it| it.agent.as_ref().is_some_and(|agent| agent.caller.is_none()));
        let is_updated = !is_covered || rollout == Some((RolloutStatus::Succeeded, release("9")));
        if is_idle && is_updated && world.state.disruptions().is_empty() && world.state.locks().is_empty() {
            return true;
        }
        if rollout.is_some_and(|(status, _)| status == RolloutStatus::Paused) {
            world.steer(RolloutVerb::Resume { until: None });
            world.steer(RolloutVerb::Retry { node: None });
        }
        perform(&mut world, Action::Clock);
    }
    false
}
