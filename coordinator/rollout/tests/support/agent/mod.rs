//! An agent of the present version. It takes every service of a disruption through its stages, and reports
//! [`Report::Sequence`]. It follows the rules of `node/steps/src/sequence`.

pub mod hooks;
mod rechecks;
mod step;
mod turn;

use rollcall_ident::{Feature, Fence, GroupName, SessionEpoch};
use rollcall_rollout::{GroupOrders, Health, MachineOrders, Rejection, Report, SequenceReport};

pub use self::hooks::HookFault;
pub use self::rechecks::answer_rechecks;
pub use self::step::fail_step;
pub use self::turn::{Caller, Effect, end_command};
use super::{Machine, Service, World, group, release};

/// The release that never becomes healthy.
pub const BROKEN: &str = "13";

/// When a member's health check warns or fails because of another member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Suffers {
    Never,
    /// While a release or a command has broken the other.
    FromBrokenNeighbour,
    /// Also while the other is stopped or runs a command. A drain alone has no effect.
    FromAbsentNeighbour,
}

/// What the agent keeps for the whole machine.
#[derive(Debug, Clone, Default)]
pub struct Agent {
    /// Its version, unless it is the present one.
    pub version: Option<&'static str>,
    /// It keeps its session, and answers no check for another node's turn.
    pub is_silent: bool,
    /// It has the level with which an occurrence asks for a scan.
    pub scans: bool,
    /// It scans, but has not the way back of feature level 11.
    pub is_of_0_7: bool,
    pub caller: Option<Caller>,
    /// The step that has run the reboot command in this boot.
    pub pending_reboot: Option<Fence>,
    /// The step that has asked for a reboot.
    pub asked_to_reboot: Option<Fence>,
    /// The last report, without its number.
    sent: Option<(SessionEpoch, SequenceReport)>,
}

impl Machine {
    pub fn runs_command(&self) -> bool {
        self.agent.as_ref().and_then(|agent| agent.caller).is_some_and(|caller| caller.is_running)
    }

    pub fn awaits_reboot(&self) -> bool {
        self.agent.as_ref().is_some_and(|agent| agent.pending_reboot.is_some())
    }

    /// Whether the service stays down because the one that it depends on is stopped.
    pub fn lacks_dependency(&self, group: &GroupName) -> bool {
        self.services.values().any(|it| it.instance.is_none() && it.facts.dependent_groups.contains(group))
    }

    /// Whether the service is drained or stopped, or a command or a reboot may stop it at any time.
    pub fn is_down(&self, group: &GroupName) -> bool {
        self.services.get(group).is_some_and(|service| {
            service.release.is_some()
                && (service.is_drained || service.instance.is_none() || self.runs_command() || self.awaits_reboot())
        })
    }
}

pub fn of<'a>(world: &'a mut World, name: &str) -> &'a mut Agent {
    world.machine(name).agent.as_mut().unwrap_or_else(|| panic!("{name} has an older agent"))
}

/// Replaces the machine's agent with this one.
pub fn install(world: &mut World, name: &str) {
    world.confirms = true;
    world.machine(name).agent = Some(Agent::default());
    world.connect(name);
}

/// Takes the agent's next action and reports it. Returns false if there is none.
pub fn act(world: &mut World, name: &str) -> bool {
    if !world.machines[name].connected {
        return false;
    }
    let has_acted = check_health(world, name)
        || turn::act(world, name)
        || hooks::call_next(world, name)
        || answer_requests(world, name)
        || step::act(world, name)
        || start_services(world, name)
        || hooks::undrain_without_orders(world, name);
    has_acted | report_change(world, name) | answer_rechecks(world)
}

/// The machine boots. That ends a command that runs.
pub fn boot(world: &mut World, name: &str) {
    let agent = of(world, name);
    agent.pending_reboot = None;
    agent.caller.take_if(|caller| caller.is_running);
    world.reboot(name);
    report_change(world, name);
}

/// Sends the report, if the session has not carried it yet.
pub fn report_change(world: &mut World, name: &str) -> bool {
    let is_due = has_news(world, name);
    if is_due {
        report(world, name).unwrap();
    }
    is_due
}

pub fn has_news(world: &World, name: &str) -> bool {
    let machine = &world.machines[name];
    machine.connected && machine.agent.as_ref().unwrap().sent != Some((machine.epoch, current_report(world, name)))
}

pub fn report(world: &mut World, name: &str) -> Result<(), Rejection> {
    let (report, number) = (current_report(world, name), world.state.revision().0);
    of(world, name).sent = Some((world.machines[name].epoch, report.clone()));
    world.report(name, Report::Sequence(Box::new(SequenceReport { number, ..report })))
}

fn current_report(world: &World, name: &str) -> SequenceReport {
    let agent = world.machines[name].agent.as_ref().unwrap();
    let (fence, services) = hooks::progress(world, name);
    let is_read = agent.version.is_none() && world.confirms && world.state.has(Feature::DrainFacts);
    let newest = match agent.scans {
        true if world.state.has(Feature::OneWayBack) && !agent.is_of_0_7 => Feature::OneWayBack,
        true => Feature::Remainders,
        false => Feature::DrainFacts,
    };
    SequenceReport {
        agent_level: if is_read { newest.level() } else { 0 },
        unrecorded_drain: hooks::unrecorded_drain(world, name),
        number: 0,
        claim: turn::claim(world, name, &services),
        skips_drain: agent.caller.is_some_and(|caller| caller.skips_drain),
        fence,
        services,
        pending_reboot: agent.pending_reboot.unwrap_or_default(),
    }
}

fn machine_orders(world: &World, name: &str) -> Option<MachineOrders> {
    Some(world.all_orders(name)?.machine)
}

fn groups_of(world: &World, name: &str) -> Vec<GroupName> {
    world.machines[name].services.keys().cloned().collect()
}

/// Checks each running service, and reports a change.
pub fn check_health(world: &mut World, name: &str) -> bool {
    let mut has_changed = false;
    for group in groups_of(world, name) {
        let service = &world.machines[name].services[&group];
        let health = true_health(world, name, &group, service);
        if service.instance.is_some() && service.health != health && world.machines[name].connected {
            world.within(&group, |world| {
                world.service(name).health = health;
                world.report_status(name).unwrap();
            });
            has_changed = true;
        }
    }
    has_changed
}

/// Without a neighbour, the first group fails and the other warns.
fn true_health(world: &World, name: &str, of: &GroupName, service: &Service) -> Health {
    let is_broken =
        |it: &Service| it.is_damaged || it.release.as_ref().is_some_and(|running| running.bare() == release(BROKEN));
    let is_missed = |machine: &Machine| {
        machine.services.get(of).is_some_and(|it| match world.suffers {
            Suffers::Never => false,
            Suffers::FromBrokenNeighbour => is_broken(it),
            Suffers::FromAbsentNeighbour => is_broken(it) || it.instance.is_none() || machine.runs_command(),
        })
    };
    if service.is_sick || is_broken(service) {
        Health::Critical
    } else if world.machines.iter().any(|(other, it)| other != name && is_missed(it)) {
        if *of == group() { Health::Critical } else { Health::Warning }
    } else if service.is_degraded {
        Health::Warning
    } else {
        Health::Healthy
    }
}

/// Answers the open requests for a health check.
fn answer_requests(world: &mut World, name: &str) -> bool {
    let Some(orders) = world.all_orders(name) else { return false };
    let request = |orders: &GroupOrders| orders.check_request.or(orders.step.as_ref().and_then(|step| step.confirm));
    let own = orders.groups.into_iter().filter_map(|orders| request(&orders).map(|asked| (orders.group, asked)));
    let passive = orders.machine.sequence.services;
    let mut has_answered = false;
    for (group, asked) in own.chain(passive.into_iter().filter_map(|order| Some((order.group, order.confirm?)))) {
        has_answered |= world.within(&group, |world| {
            let on_warning = world.orders(name).unwrap().on_warning;
            let service = world.service(name);
            let is_due = service.health.is_good(on_warning) && !service.is_flaky && service.confirmed < asked;
            service.confirmed = if is_due { asked } else { service.confirmed };
            is_due && world.report_status(name).is_ok()
        });
    }
    has_answered
}

/// Starts the services that are down, unless their own step has stopped them.
fn start_services(world: &mut World, name: &str) -> bool {
    let mut has_started = false;
    for group in groups_of(world, name) {
        world.within(&group, |world| {
            let is_stopped = world.orders(name).and_then(|orders| orders.step).is_some_and(|it| it.phase.is_past_b())
                || world.machines[name].lacks_dependency(&group);
            let service = world.service(name);
            if let Some(release) = service.release.clone().filter(|_| service.instance.is_none() && !is_stopped) {
                world.start_process(name, &release);
                has_started = true;
            }
        });
    }
    has_started
}
