//! What a person can do about what an occurrence has left on a machine.

use rollcall_ident::UserName;

use crate::derived::advice::{Action, Advice, AdviceList};
use crate::derived::explain::{away_advice, release};
use crate::model::answer::WaitingOn;
use crate::model::schedule::{LeftReason, OccurrenceResult, ScheduleSpec};
use crate::model::state::{Node, SkipCause, State};
use crate::model::task::{PatchWait, quoted};

/// BOUND: the remainders whose remedies a message names.
const MAX_REMEDIES: usize = 3;

/// The remedies for the new trouble of a result that needs a person.
pub(crate) fn remedies_of_result(state: &State, name: &UserName, result: &OccurrenceResult) -> AdviceList {
    let urgent = result.remainders.news().filter(|shared| result.needs_person && shared.remainder.kind.is_trouble());
    let remedies = urgent.take(MAX_REMEDIES).filter_map(|shared| {
        Some(remedy(state, name, state.node_named(shared.nodes.first()?)?, &shared.remainder.reason))
    });
    remedies.fold(AdviceList::default(), AdviceList::or)
}

/// Empty if the reason itself is all that can be said.
pub(crate) fn remedy(state: &State, name: &UserName, node: &Node, reason: &LeftReason) -> AdviceList {
    let own = &node.name;
    match reason {
        LeftReason::Held => {
            Advice::manual(format!("release the hold on {own}, or accept it with `--exclude` in the schedule")).into()
        }
        LeftReason::Blocked(_) => {
            Advice::shown_by(format!("rollcall patch --nodes {own} --dry-run"), "what blocks them").into()
        }
        LeftReason::Suspect => Advice::shown_by("rollcall quarantine list", "the suspect versions").into(),
        LeftReason::Adopted { group, .. } => Advice::run_line(format!("rollcall upgrade {group}")).into(),
        LeftReason::DeadSources(_) => format!("repair or remove that source on {own}").into(),
        LeftReason::NoSystemSource(_) => {
            format!("restore the distribution's sources or its subscription on {own}").into()
        }
        LeftReason::NoSecuritySource => {
            format!("add the security source on {own}, or set the schedule without `--security`").into()
        }
        LeftReason::Skipped(SkipCause::Out) => {
            Advice::run(Action::In { node: own.clone() }).when("if its repair is over,").into()
        }
        LeftReason::LeftForLater(step) | LeftReason::NotUpgraded { step: Some(step), .. } => {
            of_wait(state, name, node, &step.waited_on)
        }
        LeftReason::Skipped(SkipCause::Offline) => of_absence(state, name, node),
        _ if node.is_departed() => of_absence(state, name, node),
        _ => AdviceList::default(),
    }
}

fn of_wait(state: &State, name: &UserName, node: &Node, wait: &WaitingOn) -> AdviceList {
    let named = wait.nodes();
    let mut lost = named.iter().filter_map(|other| state.node_named(other));
    // A machine that is lost in its turn keeps that, and with it the budgets of all others.
    let in_turn = || state.disruptions.keys().map(|id| &state.nodes[id]).find(|other| other.is_departed());
    match wait {
        WaitingOn::MachineNeeded { on, .. } => of_wait(state, name, node, on),
        WaitingOn::NodeAway { .. } => of_absence(state, name, node),
        WaitingOn::NodeHeld { .. } => release(&node.name).into(),
        _ => match lost.find(|other| other.is_departed()).or_else(in_turn) {
            Some(lost) => away_advice(state, lost, None),
            None if *wait == WaitingOn::Patch(PatchWait::OutOfTime) => {
                "give the schedule a longer `--length`, or a higher `--parallel`".into()
            }
            None => AdviceList::default(),
        },
    }
}

fn of_absence(state: &State, name: &UserName, node: &Node) -> AdviceList {
    let schedule = state.schedules.get(name).filter(|_| !state.disruptions.contains_key(&node.id));
    let by_day = schedule.map(|schedule| {
        Advice::run_line(schedule_by_day(name, &schedule.spec, node))
            .when(format!("if {} is off at that time,", node.name))
    });
    let of_away = node.session().is_none().then(|| away_advice(state, node, None));
    AdviceList::from(by_day).or(of_away.unwrap_or_default())
}

/// The command for a second schedule that installs the same on this machine, half a day later.
fn schedule_by_day(name: &UserName, spec: &ScheduleSpec, node: &Node) -> String {
    let ScheduleSpec { window, patch, .. } = spec;
    let hour = (window.start_minute / 60 + 12) % 24;
    let mut line = format!(
        "rollcall schedule set {name}-{} --nodes {} --start {hour:02}:00 --length 2h --time-zone {}",
        node.name, node.name, window.time_zone
    );
    line.extend(patch.rules.is_security_only.then_some(" --security"));
    line.extend(patch.rules.excluded.iter().map(|pattern| format!(" --exclude {}", quoted(pattern))));
    line.extend(patch.rules.not_restarted.iter().map(|pattern| format!(" --no-restart {}", quoted(pattern))));
    line + &format!(" --reboot {}", patch.rules.reboot)
}
