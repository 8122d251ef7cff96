//! The part of the model in which steps overlap within budgets for replica sets and failure domains, and a node is out.
//! Its rules read the machines and the model's own record of sets and commands, and none of the state's indexes.

use rollcall_ident::SetNames;
use rollcall_rollout::{Command, DeadlineKey, Phase, PolicyPatch, SetReport};

use super::search::{Bounds, Work};
use super::{Action, NAMES, judge, serving};
use crate::support::{World, group, release};

/// The failure domain of each node in [`Work::Domains`].
const ZONES: [&str; 3] = ["east", "east", "west"];

/// Something that happens to one member.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Event {
    /// Its replica moves to this set. `None` makes its report unreadable.
    Move(Option<char>),
    TakeOut {
        waives_majority: bool,
    },
    BringIn,
}

/// What is true of each member, whatever the log says.
#[derive(Debug, Clone, Copy)]
pub struct Places {
    sets: [Option<char>; 3],
    /// Whether the majority is waived, if the node is out.
    out: [Option<bool>; 3],
}

impl Default for Places {
    fn default() -> Self {
        Self { sets: [Some('x'), Some('x'), Some('y')], out: [None; 3] }
    }
}

/// The policy of a model. With sets and domains, the group's own limits allow everything.
pub fn policy(work: Work) -> PolicyPatch {
    let all = || Some("3".parse().unwrap());
    let wide = PolicyPatch { max_parallel: all(), max_unavailable: all(), ..PolicyPatch::default() };
    match work {
        Work::Sets => PolicyPatch { max_unavailable_per_set: Some("1".parse().unwrap()), ..wide },
        Work::Domains => PolicyPatch { failure_domain: Some("zone".parse().unwrap()), ..wide },
        _ => PolicyPatch::default(),
    }
}

/// Gives a connected machine its label and its set.
pub fn place(world: &mut World, work: Work, node: usize) {
    if work == Work::Domains {
        world.machine(NAMES[node]).zone = Some(ZONES[node].to_owned());
        world.connect(NAMES[node]).outcome.unwrap();
    } else if work == Work::Sets {
        world.service(NAMES[node]).facts.sets = report_of(Places::default().sets[node]);
    }
}

fn report_of(set: Option<char>) -> SetReport {
    match set {
        Some(set) => SetReport::Named(SetNames::new([set.to_string()]).unwrap()),
        None => SetReport::Unreadable("damaged".to_owned()),
    }
}

/// Adds the moves and the commands, and removes what the model of one step at a time covers: failed steps, timeouts,
/// stale fences and the other commands.
pub fn adjust_actions(bounds: Bounds, world: &World, [may_fail, may_command]: [bool; 2], actions: &mut Vec<Action>) {
    let next_deadline = world.state.deadlines_in_order().next();
    actions.retain(|action| match action {
        Action::Plan | Action::Grant(_) | Action::Act(_) | Action::Connect(_) => true,
        Action::Clock => matches!(
            next_deadline,
            Some(DeadlineKey::MinHealthyTime(..) | DeadlineKey::StaleAfter(_) | DeadlineKey::LostAfter(_))
        ),
        Action::Disconnect(node) => bounds.work == Work::Out && *node == 0,
        Action::ToggleHealth(node) => match bounds.work {
            Work::Sets => *node == 1,
            Work::Domains => *node == 2,
            _ => *node == 1 && bounds.faults > 1,
        },
        _ => false,
    });
    if bounds.work == Work::Sets && may_fail {
        actions
            .extend([(1, Some('y')), (2, Some('x')), (1, None)].map(|(node, to)| Action::Place(node, Event::Move(to))));
    }
    if may_command {
        let take_out = [false, true].map(|waives_majority| Event::TakeOut { waives_majority });
        actions.extend(take_out.into_iter().chain([Event::BringIn]).map(|event| Action::Place(0, event)));
    }
}

impl Places {
    pub fn perform(&mut self, world: &mut World, action: Action) -> Option<()> {
        match action {
            Action::Place(node, Event::Move(to)) => {
                self.sets[node] = to;
                world.service(NAMES[node]).facts.sets = report_of(to);
                world.report_status(NAMES[node]).ok()
            }
            Action::Place(node, Event::TakeOut { waives_majority }) => {
                self.out[node].replace(waives_majority).is_none().then_some(())?;
                let command = Command::TakeNodeOut { node: world.id(NAMES[node]), until: None, waives_majority };
                world.propose(command).outcome.ok().map(drop)
            }
            Action::Place(node, Event::BringIn) => {
                self.out[node].take()?;
                world.propose(Command::BringNodeIn { node: world.id(NAMES[node]) }).outcome.ok().map(drop)
            }
            // A service that fails does not name its sets.
            Action::ToggleHealth(node) if is_healthy(world, node) => {
                let sets = std::mem::take(&mut world.service(NAMES[node]).facts.sets);
                super::perform(world, action)?;
                world.service(NAMES[node]).facts.sets = sets;
                Some(())
            }
            _ => super::perform(world, action),
        }
    }

    /// Checks each serving member that gets a token or passes a commit point in the transition from `before` to `after`.
    pub fn violation(&self, work: Work, before: &World, after: &World) -> Option<String> {
        let is_admitted = |node: &usize| {
            let [was, is] = [before, after].map(|world| judge::phase(&world.state, world.id(NAMES[*node])));
            was != is && matches!(is, Some(Phase::Granted | Phase::Draining | Phase::Stopping))
        };
        (0..NAMES.len()).filter(is_admitted).find_map(|node| {
            let why = if !is_healthy(before, node) && self.out[node].is_some() && !is_open(before, node) {
                "it is out and unavailable".to_owned()
            } else {
                serves(before, node).then(|| self.objection(work, before, after, node))??
            };
            Some(format!("{} is admitted while {why}", NAMES[node]))
        })
    }

    fn objection(&self, work: Work, before: &World, after: &World, node: usize) -> Option<String> {
        if before.machines[NAMES[node]].services[&group()].release == Some(release("2")) && !is_open(before, node) {
            let rollout = after.state.active_rollout(&group())?;
            return (rollout.steps[&after.id(NAMES[node])].failures == 0).then(|| "it has the target".to_owned());
        }
        let is_proved = after.state.active_rollout(&group())?.steps.values().any(|step| step.phase == Phase::Succeeded);
        let machine = |node: usize| &before.machines[NAMES[node]];
        let seems_worse = |other: usize| serving::seems_worse(machine(other), machine(node), &group());
        let is_down = |other: &usize| *other != node && (is_open(after, *other) || seems_worse(*other));
        (0..NAMES.len()).filter(is_down).find_map(|other| {
            let (own_set, other_set) = (self.sets[node], self.sets[other]);
            let why = match (work, self.out[other]) {
                (Work::Sets, _) if own_set.is_none() || other_set.is_none() => "may share a set and is down",
                (Work::Sets, _) if own_set == other_set => "is down in its set",
                (Work::Sets, _) if !is_proved && after.state.tokens().len() > 1 => "goes first",
                (Work::Domains, _) if ZONES[node] != ZONES[other] => "is down in another domain",
                (Work::Out, None) => "is down and not out",
                (Work::Out, Some(_)) if is_open(after, other) => "has an open disruption",
                (Work::Out, Some(false)) => "is out, and no majority stays up",
                _ => return None,
            };
            Some(format!("{} {why}", NAMES[other]))
        })
    }

    /// What the fingerprint of a state needs beside [`super::view::of`].
    pub fn view(&self, world: &World) -> String {
        let logged: Vec<_> = world.state.nodes().values().map(|node| &node.services[&group()].sets).collect();
        format!("{self:?} {logged:?}")
    }
}

fn serves(world: &World, node: usize) -> bool {
    serving::serves(&world.machines[NAMES[node]], &group())
}

fn is_healthy(world: &World, node: usize) -> bool {
    serving::is_healthy(&world.machines[NAMES[node]], &group())
}

fn is_open(world: &World, node: usize) -> bool {
    world.state.disruptions().contains_key(&world.machines[NAMES[node]].id)
}

/// Liveness: once all nodes are back, each gets the release without a new rollout from the operator.
pub fn can_finish(mut world: World) -> bool {
    super::recover(&mut world, "2")
        && world.machines.values().all(|machine| machine.services[&group()].release == Some(release("2")))
}
