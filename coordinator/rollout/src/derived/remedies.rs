//! What a person can do about what an occurrence has left. Each command works in the present state.

use rollcall_ident::{GroupName, RolloutId, ScheduleName};

use crate::derived::advice::{Action, Advice, AdviceList};
use crate::derived::explain::{advice_on, away_advice, release, task_advice, upgrade_advice};
use crate::derived::night::halted_work;
use crate::derived::staging::{end_of_trouble, end_of_wait};
use crate::model::answer::WaitingOn;
use crate::model::schedule::{
    GroupOutcome, GroupPart, LeftReason, OccurrenceOutcome, OccurrenceResult, PutOff, ScheduleSpec,
};
use crate::model::state::{Node, RolloutStatus, SkipCause, State};
use crate::model::task::{JobKind, PatchRules, PatchWait, quoted};
use crate::rules::gates::task_turns::task_waiting_on;
use crate::rules::gates::waiting::waiting_on;

/// BOUND: what begins the remedies for a second trouble and for a third. A message names no further ones.
const ORDINALS: [&str; 2] = ["second,", "third,"];

/// BOUND: the troubles that it considers. Many have the same remedy.
const MAX_TROUBLES: usize = 8;

/// The remedies for a result that needs a person: those for a pause first, then those for the machines and the groups.
pub(crate) fn remedies_of_result(state: &State, name: &ScheduleName, result: &OccurrenceResult) -> AdviceList {
    if !result.needs_person {
        return AdviceList::default();
    }
    let of_pauses = Vec::from_iter(halted_work(result).filter_map(|id| end_of_pause(state, id)));
    let mut troubles =
        Vec::from_iter(result.remainders.listed.iter().filter(|shared| shared.remainder.kind.is_trouble()));
    // The pause stands for what it has held up.
    troubles.retain(|shared| of_pauses.is_empty() || !is_held_up_by_pause(state, &shared.remainder.reason));
    let listed =
        troubles.iter().filter_map(|shared| Some((state.node_named(shared.nodes.first()?)?, &shared.remainder)));
    let unseen = state.schedules.get(name).into_iter().flat_map(|schedule| schedule.unconfirmed_needs(result));
    let unseen = unseen.filter_map(|(node, remainder)| Some((state.nodes.get(&node)?, remainder)));
    let (urgent, others): (Vec<_>, Vec<_>) = listed.chain(unseen).partition(|(_, remainder)| remainder.needs_person);
    let of_urgent = urgent.into_iter().map(|(node, remainder)| {
        let remedy = remedy(state, name, node, &remainder.reason);
        if remedy.as_slice().is_empty() { removal_of_cause(node.name.as_str()) } else { remedy }
    });
    let of_others = others.into_iter().map(|(node, remainder)| remedy(state, name, node, &remainder.reason));
    let troubled = result.groups.iter().filter(|part| part.outcome.is_trouble() && !result.has_taken_back(part));
    let of_groups = troubled.filter_map(|part| of_group(state, part));
    let remedies = of_pauses.iter().cloned().chain(of_stopped_patch(result)).chain(of_urgent).chain(of_groups);
    let mut conditions = ORDINALS.into_iter();
    let mut list = AdviceList::default();
    for further in remedies.chain(of_others).take(MAX_TROUBLES) {
        list = list.and(further, || conditions.next().unwrap_or_default());
        if conditions.len() == 0 {
            break;
        }
    }
    list
}

fn is_held_up_by_pause(state: &State, reason: &LeftReason) -> bool {
    match reason {
        LeftReason::LeftForLater(step) => matches!(step.waited_on, WaitingOn::Paused { .. }),
        LeftReason::Adopted { group, .. } | LeftReason::NotUpgraded { group, .. } => {
            state.active_rollout(group).is_some_and(|rollout| rollout.status == RolloutStatus::Paused)
        }
        LeftReason::Failed | LeftReason::Unfinished => true,
        _ => false,
    }
}

/// `None` unless the rollout or the task is paused.
fn end_of_pause(state: &State, id: RolloutId) -> Option<AdviceList> {
    if state.status_of(id)? != RolloutStatus::Paused {
        return None;
    }
    let of_task = state.tasks.get(&id).map(|task| task_advice(state, &task_waiting_on(state, task), task));
    of_task.or_else(|| state.rollouts.get(&id).map(|rollout| advice_on(state, &waiting_on(state, rollout), rollout)))
}

/// The cluster stops a patch by itself if it can't tell how the patched machines are.
fn of_stopped_patch(result: &OccurrenceResult) -> Option<AdviceList> {
    let id = result.occurrence.patch.filter(|_| result.outcome == OccurrenceOutcome::Stopped)?;
    let advice = match result.halted_by {
        Some(_) => Advice::wait("wait for the next night, which tries again"),
        None => Advice::manual("check that the services on its patched machines work"),
    };
    Some(advice.or(Advice::shown_by(format!("rollcall rollout status {id}"), "its machines")))
}

/// `None` while the group has a rollout, because that has its own advice.
fn of_group(state: &State, part: &GroupPart) -> Option<AdviceList> {
    state.active_rollout(&part.group).is_none().then(|| of_adopted(state, &part.group, Some(part.outcome), &[]))
}

/// If the leader has planned no upgrade, it has said why. A person's plan might be refused for the same cause.
fn of_adopted(state: &State, name: &GroupName, outcome: Option<GroupOutcome>, offered: &[&str]) -> AdviceList {
    let Some(group) = state.groups.get(name) else { return AdviceList::default() };
    match outcome {
        Some(GroupOutcome::Left | GroupOutcome::Withheld | GroupOutcome::Waiting) if group.active_rollout.is_none() => {
            removal_of_cause(name.as_str())
        }
        _ => upgrade_advice(state, group, offered, |upgrade| upgrade),
    }
}

fn removal_of_cause(subject: &str) -> AdviceList {
    format!("remove the cause that is named for {subject}").into()
}

/// Empty if the reason itself is all that can be said.
pub(crate) fn remedy(state: &State, name: &ScheduleName, node: &Node, reason: &LeftReason) -> AdviceList {
    let own = &node.name;
    let schedule = state.schedules.get(name);
    let options = schedule.map(|schedule| options_of_choice(&schedule.spec.patch.rules)).unwrap_or_default();
    let patch = can_patch(state, node).then(|| format!("rollcall patch --nodes {own}{options}"));
    match reason {
        LeftReason::Held => {
            Advice::manual(format!("release the hold on {own}, or accept it with `--exclude` in the schedule")).into()
        }
        LeftReason::Blocked(_) => Advice::manual(format!("make their dependencies installable on {own}"))
            .or(patch.map(|patch| Advice::shown_by(format!("{patch} --dry-run"), "what blocks them"))),
        LeftReason::PutOff(put_off) => of_risk(node, put_off, patch),
        LeftReason::Suspect => Advice::wait("wait for newer versions")
            .or(Advice::shown_by("rollcall quarantine list", "the suspect versions")),
        LeftReason::MissingKernel(kernel) if kernel.is_passed_over && kernel.failure.is_none() => {
            format!("make the boot loader of {own} start kernel {}, and reboot it", kernel.release).into()
        }
        LeftReason::MissingKernel(_) => Advice::wait("wait for the next kernel")
            .or(Advice::shown_by("rollcall quarantine list", "the suspect versions")),
        LeftReason::Adopted { group, outcome } => {
            let remainders = schedule.into_iter().flat_map(|schedule| schedule.remainders_of(node.id));
            let updates = remainders.filter(|other| other.reason == *reason).flat_map(|other| &other.updates);
            of_adopted(state, group, *outcome, &Vec::from_iter(updates.map(|update| update.version.as_str())))
        }
        LeftReason::Staging(wait) => {
            let remainders = schedule.into_iter().flat_map(|schedule| schedule.remainders_of(node.id));
            let first = remainders.filter(|other| other.reason == *reason).find_map(|other| other.updates.first());
            let has_first = |group: &&GroupName| {
                schedule.zip(first).is_some_and(|(own, update)| own.offer_on(node, &update.name, Some(group)).is_some())
            };
            end_of_wait(wait, node.services.keys().find(has_first))
        }
        LeftReason::DeadSources(_) => format!("repair or remove that source on {own}").into(),
        LeftReason::NoSystemSource(_) => {
            format!("restore the distribution's sources or its subscription on {own}").into()
        }
        LeftReason::NoSecuritySource => {
            format!("add the security source on {own}, or set the schedule without `--security`").into()
        }
        LeftReason::BeyondRights => format!("let somebody who may patch {own} set the schedule again").into(),
        LeftReason::InOtherPatch(id) => end_of_pause(state, *id).unwrap_or_default(),
        LeftReason::Skipped(SkipCause::AgentTooOld) => format!("upgrade rollcall-node on {own}").into(),
        LeftReason::Skipped(SkipCause::Out) => {
            let bring_in = Advice::run(Action::In { node: own.clone() }).when("if its repair is over,");
            node.out.as_ref().map(|_| bring_in).into()
        }
        LeftReason::LeftForLater(step) | LeftReason::NotUpgraded { step: Some(step), .. } => {
            of_wait(state, name, node, &step.waited_on)
        }
        LeftReason::Skipped(SkipCause::Offline) => of_absence(state, name, node),
        _ if node.is_departed() => of_absence(state, name, node),
        _ => AdviceList::default(),
    }
}

/// Whether a person's patch of the machine could start.
fn can_patch(state: &State, node: &Node) -> bool {
    let mut patches = state.open_tasks().filter(|task| task.is_active() && task.kind == JobKind::Patch);
    node.session().is_some()
        && node.out.is_none()
        && !patches.any(|patch| patch.steps.get(&node.id).is_some_and(|step| !step.phase.is_settled()))
}

fn of_risk(node: &Node, PutOff { risk, remedy, .. }: &PutOff, patch: Option<String>) -> AdviceList {
    AdviceList::from(format!("for {}, {remedy}", node.name))
        .or(patch.map(|patch| Advice::run_line(format!("{patch} --accept {risk}")).when("to go on while you watch,")))
        .or(Advice::manual(format!("add `--accept {risk}` to the schedule")))
}

fn of_wait(state: &State, name: &ScheduleName, node: &Node, wait: &WaitingOn) -> AdviceList {
    let named = wait.nodes();
    let mut lost = named.iter().filter_map(|other| state.node_named(other));
    // A machine that is lost in its turn keeps that, and with it the budgets of all others.
    let in_turn = || state.disruptions.keys().map(|id| &state.nodes[id]).find(|other| other.is_departed());
    match wait {
        WaitingOn::MachineNeeded { on, .. } => of_wait(state, name, node, on),
        WaitingOn::NodeAway { .. } => of_absence(state, name, node),
        WaitingOn::Patch(PatchWait::StagingUnwell { trouble, .. }) => end_of_trouble(trouble),
        WaitingOn::NodeHeld { .. } => node.hold.as_ref().map(|_| release(&node.name)).into(),
        _ => match lost.find(|other| other.is_departed()).or_else(in_turn) {
            Some(lost) => away_advice(state, lost, None),
            None if *wait == WaitingOn::Patch(PatchWait::OutOfTime) => {
                "give the schedule a longer `--length`, or a higher `--parallel`".into()
            }
            None => AdviceList::default(),
        },
    }
}

fn of_absence(state: &State, name: &ScheduleName, node: &Node) -> AdviceList {
    let schedule = state.schedules.get(name).filter(|_| !state.disruptions.contains_key(&node.id));
    let by_day = schedule.map(|schedule| {
        Advice::run_line(schedule_by_day(name, &schedule.spec, node))
            .when(format!("if {} is off at that time,", node.name))
    });
    let of_away = node.session().is_none().then(|| away_advice(state, node, None));
    AdviceList::from(by_day).or(of_away.unwrap_or_default())
}

/// The command for a second schedule that installs the same on this machine, on the same days and twelve hours apart.
fn schedule_by_day(name: &ScheduleName, spec: &ScheduleSpec, node: &Node) -> String {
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
    line.extend(spec.follows.iter().map(|follow| format!(" --follow {} --min-age {}", follow.staging, follow.min_age)));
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
