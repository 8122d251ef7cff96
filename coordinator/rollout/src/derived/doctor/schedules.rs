//! The checks of schedules. `rules/concerns` decides which of their findings are concerns.

use rollcall_ident::{ScheduleName, StableSort as _, natural_key};

use super::{Context, Findings, Severity, few};
use crate::derived::advice::{Advice, AdviceList};
use crate::derived::remedies::{remedies_of_result, remedy};
use crate::derived::schedule::schedule_obstacles;
use crate::derived::schedule_warnings::{ended_support, missing_listener, missing_sources, overlaps};
use crate::model::concern::{ConcernKind, Subject};
use crate::model::log::Proposal;
use crate::model::map::Map;
use crate::model::problem::{NIGHT_CHECK, ProblemKey};
use crate::model::problem_subject::ProblemSubject;
use crate::model::schedule::{Schedule, ScheduleVerb};
use crate::model::state::{Node, State};
use crate::rules::concerns::nights::{left_twice, remainder_for_person};
use crate::rules::concerns::problems::missed_night;

pub(super) fn of_schedule(name: &ScheduleName) -> ProblemSubject {
    ProblemSubject::Schedule(name.clone())
}

/// A halt stands for all else that is wrong with a schedule.
pub(super) fn working<'a>(context: &Context<'a>) -> impl Iterator<Item = (&'a ScheduleName, &'a Schedule)> {
    let state = context.state;
    let only = context.only;
    state.schedules.iter().filter(move |(name, schedule)| match only {
        Some(only) => *only == of_schedule(name),
        None => schedule.halt_in(state).is_none(),
    })
}

/// The first few of its machines for which this holds, without those that a person holds or has taken out.
pub(super) fn machines_where(
    context: &Context<'_>,
    schedule: &Schedule,
    holds: impl Fn(&Node) -> bool,
) -> Option<String> {
    let in_service = schedule.machines_in(context.state).filter(|node| node.out.is_none() && node.hold.is_none());
    few(in_service.filter(|node| holds(node)).map(|node| node.name.as_str()))
}

/// A schedule patches nothing until somebody sets it again. Severity: error.
pub(super) fn schedule_halted(context: &Context<'_>, found: &mut Findings) {
    for (name, schedule) in context.state.schedules.iter().filter(|(name, _)| context.asks_about(&of_schedule(name))) {
        if let Some(halt) = schedule.halt_in(context.state) {
            let advice =
                Advice::manual(format!("set it again, with the command that `rollcall schedule list {name}` prints"));
            found.add(Severity::Error, of_schedule(name), format!("it patches nothing, because {halt}"), advice);
        }
    }
}

/// The last window of a schedule has passed without a patch. Severity: error.
pub(super) fn occurrence_missed(context: &Context<'_>, found: &mut Findings) {
    for (name, schedule) in working(context) {
        if let Some(missed) = missed_night(schedule) {
            let text = format!("it {}: {}", missed.summary(), missed.details().join("; "));
            let may_start = context.state.would_accept(&Proposal::internal(ScheduleVerb::Start.on(name)));
            let start = Advice::run_line(format!("rollcall schedule start {name}")).when("to patch now,");
            let advice = AdviceList::from(may_start.then_some(start)).or(Advice::wait("the next night ends this too"));
            found.add(Severity::Error, of_schedule(name), text, advice);
        }
    }
}

/// Two nights in a row have not updated a machine or a group. Severity: error.
pub(super) fn machines_left(context: &Context<'_>, found: &mut Findings) {
    let state = context.state;
    for (name, schedule) in working(context) {
        let (nodes, left) = nodes_and_names(state, &left_twice(state, schedule));
        if !left.is_empty() {
            let text = format!("two or more nights in a row have not updated {left}");
            let first = nodes.first();
            let remedy = first
                .and_then(|node| Some(remedy(state, name, node, &schedule.remainders_of(node.id).first()?.reason)));
            let remedy = remedy.or_else(|| Some(remedies_of_result(state, name, schedule.last_run()?)));
            let advice =
                remedy.unwrap_or_default().or(Advice::shown_by(format!("rollcall schedule list {name}"), "why"));
            found.add(Severity::Error, of_schedule(name), text, advice);
        }
    }
}

/// The last night of a schedule has left something that no later night is expected to end. Severity: warning.
pub(super) fn night_needs_person(context: &Context<'_>, found: &mut Findings) {
    let state = context.state;
    for (name, schedule) in working(context) {
        let subject = Subject::from(ProblemKey::new(NIGHT_CHECK, of_schedule(name)));
        let is_concern =
            context.concerns.iter().any(|concern| concern.kind == ConcernKind::Problem && concern.subject == subject);
        let Some(run) = schedule.last_run().filter(|_| is_concern) else { continue };
        let (nodes, left) = nodes_and_names(state, &schedule.in_need);
        let first = nodes.iter().find_map(|node| Some((*node, remainder_for_person(state, schedule, node)?)));
        let text = match first {
            Some((node, remainder)) => format!("it has not finished {left}; {}: {remainder}", node.name),
            None if left.is_empty() => format!("it {}", run.summary()),
            None => format!("it has not finished {left}"),
        };
        let advice = match first {
            Some((node, remainder)) => remedy(state, name, node, &remainder.reason),
            None => remedies_of_result(state, name, run),
        };
        let details = Advice::shown_by(format!("rollcall schedule list {name}"), "why");
        found.add(Severity::Warning, of_schedule(name), text, advice.or(details));
    }
}

/// The machines among the subjects by name, and the first few subjects in words.
fn nodes_and_names<'a>(state: &'a State, subjects: &Map<Subject, ()>) -> (Vec<&'a Node>, String) {
    let mut nodes = Vec::new();
    let mut groups = Vec::new();
    for subject in subjects.keys() {
        match subject {
            Subject::Node(id) => nodes.extend(state.nodes.get(id)),
            Subject::Group(name) => groups.push(name.as_str()),
            Subject::Rollout(_) | Subject::Problem(_) => {}
        }
    }
    nodes.stable_sort_by_key(|&node: &&Node| natural_key(node.name.as_str()));
    let of_nodes = few(nodes.iter().map(|node| node.name.as_str()));
    let of_groups = few(groups).map(|groups| format!("all members of {groups}"));
    let names = Vec::from_iter(of_nodes.into_iter().chain(of_groups)).join(", and ");
    (nodes, names)
}

/// A schedule can't do some work alone, because of windows, a policy, a partly covered group, its rights or too little time. It
/// is an error if it selects no machine, and an earlier occurrence had some. Severity: warning or error.
pub(super) fn schedule_needs_person(context: &Context<'_>, found: &mut Findings) {
    for (name, schedule) in working(context) {
        let has_lost_all = schedule.machines_in(context.state).next().is_none()
            && (schedule.has_had_machines || schedule.has_result_with_machines());
        let severity = if has_lost_all { Severity::Error } else { Severity::Warning };
        for text in schedule_obstacles(context.state, schedule, context.now.wall_time) {
            let advice = Advice::with_help("remove that cause, or give the schedule other options", "schedule set");
            found.add(severity, of_schedule(name), text, advice);
        }
    }
}

/// A schedule's machine has no source for security updates, or none for its distribution's packages. Severity: warning.
pub(super) fn security_source_missing(context: &Context<'_>, found: &mut Findings) {
    for (name, schedule) in working(context) {
        for text in missing_sources(context.state, schedule) {
            found.add(
                Severity::Warning,
                of_schedule(name),
                text,
                "restore the distribution's sources there, or its subscription",
            );
        }
    }
}

/// The support of a machine's distribution has ended, or ends within 30 days. Severity: warning.
pub(super) fn support_ended(context: &Context<'_>, found: &mut Findings) {
    for (name, schedule) in working(context) {
        for text in ended_support(context.state, schedule, context.now.wall_time) {
            let advice = "upgrade these machines to a newer release, because this one then gets no security updates";
            found.add(Severity::Warning, of_schedule(name), text, advice);
        }
    }
}

/// Two schedules cover one machine. It is a note if both install the same. Severity: warning or note.
///
/// Two schedules with the same rules are a second chance for a machine.
pub(super) fn schedules_overlap(context: &Context<'_>, found: &mut Findings) {
    for (name, _) in working(context) {
        for overlap in overlaps(context.state, name).into_iter().filter(|overlap| overlap.other > *name) {
            let (severity, advice) = if overlap.is_conflict {
                (Severity::Warning, Advice::manual("give both the same options, or each machine one schedule"))
            } else {
                (Severity::Note, Advice::none())
            };
            found.add(severity, of_schedule(name), overlap.text, advice);
        }
    }
}

/// No receiver gets a schedule's results, and it has no ping. Severity: warning.
pub(super) fn nobody_listens(context: &Context<'_>, found: &mut Findings) {
    for (name, schedule) in working(context) {
        if let Some(text) = missing_listener(context.state, schedule) {
            let advice = "add a receiver with `rollcall notify add`, or set the schedule with `--ping-url-file`";
            found.add(Severity::Warning, of_schedule(name), text, advice);
        }
    }
}

/// The last ping of a schedule has not arrived within an hour, or its server does not know the check. Severity: warning.
pub(super) fn ping_failed(context: &Context<'_>, found: &mut Findings) {
    for (name, schedule) in working(context) {
        if let Some(problem) = schedule.ping.as_ref().and_then(|ping| ping.problem.as_ref()) {
            let advice = "check its server, or set the schedule with another `--ping-url-file`";
            found.add(
                Severity::Warning,
                of_schedule(name),
                format!("its last ping has not arrived: {problem}"),
                advice,
            );
        }
    }
}
