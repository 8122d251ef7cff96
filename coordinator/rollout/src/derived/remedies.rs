//! What a person can do about what an occurrence has left on a machine.

use rollcall_ident::UserName;

use crate::derived::advice::{Action, Advice, AdviceList};
use crate::derived::explain::{away_advice, release};
use crate::model::answer::WaitingOn;
use crate::model::schedule::{LeftReason, OccurrenceResult, ScheduleSpec};
use crate::model::state::{Node, SkipCause, State};
use crate::model::task::{PatchRules, PatchWait, quoted};

/// BOUND: the remainders whose remedies a message names.
const MAX_REMEDIES: usize = 3;

/// The remedies for the new trouble of a result that needs a person.
pub(crate) fn remedies_of_result(state: &State, name: &UserName, result: &OccurrenceResult) -> AdviceList {
    let urgent = result.remainders.news().filter(|shared| result.needs_person && shared.remainder.kind.is_trouble());
    let remedies = urgent.take(MAX_REMEDIES).filter_map(|shared| {
        Some(remedy(state, name, state.node_named(shared.nodes.first()?)?, &shared.remainder.reason))
    });
    let mut conditions = ["second,", "third,"].into_iter();
    remedies.fold(AdviceList::default(), |list, further| list.and(further, || conditions.next().unwrap_or_default()))
}

/// Empty if the reason itself is all that can be said.
pub(crate) fn remedy(state: &State, name: &UserName, node: &Node, reason: &LeftReason) -> AdviceList {
    let own = &node.name;
    match reason {
        LeftReason::Held => {
            Advice::manual(format!("release the hold on {own}, or accept it with `--exclude` in the schedule")).into()
        }
        LeftReason::Blocked(_) => {
            let options =
                state.schedules.get(name).map(|it| options_of_choice(&it.spec.patch.rules)).unwrap_or_default();
            Advice::shown_by(format!("rollcall patch --nodes {own}{options} --dry-run"), "what blocks them").into()
        }
        LeftReason::PutOff(put_off) => AdviceList::from(format!("for {own}, {}", put_off.remedy))
            .or(Advice::run_line(format!("rollcall patch --nodes {own} --accept {}", put_off.risk))
                .when("to go on while you watch,"))
            .or(Advice::manual(format!("add `--accept {}` to the schedule", put_off.risk))),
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

/// The command for a second schedule that installs the same on this machine, on the same days and twelve hours apart.
fn schedule_by_day(name: &UserName, spec: &ScheduleSpec, node: &Node) -> String {
    let ScheduleSpec { window, patch, .. } = spec;
    let hour = (window.start_minute / 60 + 12) % 24;
    let mut line = format!(
        "rollcall schedule set {name}-{} --nodes {} --start {hour:02}:00 --length 2h --time-zone {}",
        node.name, node.name, window.time_zone
    );
    if !window.days.is_empty() {
        line += &format!(" --days {}", Vec::from_iter(window.days.iter().map(ToString::to_string)).join(","));
    }
    line += &options_of_choice(&patch.rules);
    line.extend((!patch.rules.removes_old_kernels).then_some(" --keep-old-kernels"));
    line.extend(patch.rules.not_restarted.iter().map(|pattern| format!(" --no-restart {}", quoted(pattern))));
    line.extend(patch.rules.accepted_risks.iter().map(|risk| format!(" --accept {risk}")));
    line.extend((!patch.rules.rolls_back_on_failure).then_some(" --on-failure pause"));
    line.extend((!spec.is_exclusive).then_some(" --no-exclusive"));
    line + &format!(" --reboot {}", patch.rules.reboot)
}

/// The options that choose the updates, each after a space.
fn options_of_choice(rules: &PatchRules) -> String {
    let excluded = rules.excluded.iter().map(|pattern| format!(" --exclude {}", quoted(pattern)));
    rules.is_security_only.then(|| " --security".to_owned()).into_iter().chain(excluded).collect()
}
