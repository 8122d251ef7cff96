//! The checks of schedules. Their errors last, and so become concerns.

use rollcall_ident::{GroupName, UserName, WallTime};

use super::{Context, Findings, Severity, few};
use crate::derived::advice::Advice;
use crate::derived::schedule::schedule_obstacles;
use crate::model::schedule::{GroupOutcome, OccurrenceOutcome, Schedule};
use crate::model::state::Node;
use crate::rules::occurrence::groups::times_group_left;
use crate::rules::occurrence::result::times_left;

fn of_schedule(name: &UserName) -> String {
    format!("schedule {name}")
}

/// A halt stands for all else that is wrong with a schedule.
fn working<'a>(context: &Context<'a>) -> impl Iterator<Item = (&'a UserName, &'a Schedule)> {
    let state = context.state;
    state.schedules.iter().filter(move |(_, schedule)| schedule.halt_in(state).is_none())
}

/// The first few of its machines for which this holds, without those that a person holds or has taken out.
fn machines_where(context: &Context<'_>, schedule: &Schedule, holds: impl Fn(&Node) -> bool) -> Option<String> {
    let in_service = schedule.machines_in(context.state).filter(|node| node.out.is_none() && node.hold.is_none());
    few(in_service.filter(|node| holds(node)).map(|node| node.name.as_str()))
}

pub(super) fn schedule_halted(context: &Context<'_>, found: &mut Findings) {
    for (name, schedule) in context.state.schedules.iter() {
        if let Some(halt) = schedule.halt_in(context.state) {
            let advice =
                Advice::manual(format!("set it again, with the command that `rollcall schedule list {name}` prints"));
            found.add(Severity::Error, of_schedule(name), format!("it patches nothing, because {halt}"), advice);
        }
    }
}

pub(super) fn occurrence_missed(context: &Context<'_>, found: &mut Findings) {
    for (name, schedule) in working(context) {
        let is_patching = schedule.running.as_ref().is_some_and(|running| running.patch.is_some());
        if let Some(missed) =
            schedule.results.last().filter(|last| last.outcome == OccurrenceOutcome::Missed && !is_patching)
        {
            let text = format!("it {}: {}", missed.summary(), missed.details().join("; "));
            let advice = Advice::run_line(format!("rollcall schedule start {name}")).when("to patch now,");
            found.add(
                Severity::Error,
                of_schedule(name),
                text,
                advice.or(Advice::wait("the next occurrence ends this too")),
            );
        }
    }
}

pub(super) fn machines_left(context: &Context<'_>, found: &mut Findings) {
    let state = context.state;
    for (name, schedule) in working(context) {
        let nodes = (!schedule.left_counts.is_empty())
            .then(|| machines_where(context, schedule, |node| times_left(schedule, node) >= 2));
        let groups = schedule.group_left_counts.keys().filter_map(|group| state.groups.get(group));
        let groups = groups
            .filter(|group| times_group_left(state, schedule, &group.name) >= 2 && schedule.upgrades(state, group));
        let groups = few(groups.map(|group| group.name.as_str())).map(|groups| format!("the upgrade of {groups}"));
        let left = Vec::from_iter(nodes.flatten().into_iter().chain(groups)).join(", and ");
        if !left.is_empty() {
            let text = format!("two or more occurrences in a row have left {left}");
            found.add(
                Severity::Error,
                of_schedule(name),
                text,
                Advice::shown_by(format!("rollcall schedule list {name}"), "why"),
            );
        }
    }
}

pub(super) fn machines_overdue(context: &Context<'_>, found: &mut Findings) {
    for (name, schedule) in working(context) {
        let limit = schedule.spec.overdue_after;
        let is_old =
            |since: WallTime| context.now.wall_time.0.saturating_sub(since.max(schedule.created_at).0) >= limit.0;
        let unpatched = machines_where(context, schedule, |node| {
            node.security_pending_since.is_some_and(is_old) && !may_only_lack_excluded(schedule, node)
        });
        let unknown = machines_where(context, schedule, |node| {
            node.pending.as_ref().and_then(|pending| pending.lists_refreshed_at).is_some_and(is_old)
        });
        let unpatched =
            unpatched.map(|nodes| format!("security updates have been pending on {nodes} for {limit} or more"));
        let unknown =
            unknown.map(|nodes| format!("the package lists of {nodes} have not been refreshed for {limit} or more"));
        let text = Vec::from_iter(unpatched.into_iter().chain(unknown)).join("; ");
        if !text.is_empty() {
            found.add(Severity::Error, of_schedule(name), text, Advice::shown_by("rollcall updates", "what they lack"));
        }
    }
}

/// A machine reports only counts. If the last occurrence has finished it, they may all be of excluded packages.
fn may_only_lack_excluded(schedule: &Schedule, node: &Node) -> bool {
    let last_run = schedule.results.iter().rfind(|result| result.outcome.has_run());
    let is_withheld = |group: &GroupName| {
        let mut parts = last_run.into_iter().flat_map(|run| &run.groups);
        parts.any(|part| part.group == *group && part.outcome == GroupOutcome::Withheld)
    };
    let Some(pending) = &node.pending else { return false };
    let has_other_cause = pending.blocked_count > 0 || !pending.groups_with_updates.iter().all(is_withheld);
    let is_finished = times_left(schedule, node) == 0 && last_run.is_some();
    let may_exclude = !schedule.spec.patch.rules.excluded.is_empty() || !pending.groups_with_updates.is_empty();
    may_exclude && is_finished && !has_other_cause
}

pub(super) fn schedule_needs_person(context: &Context<'_>, found: &mut Findings) {
    for (name, schedule) in working(context) {
        let has_lost_all = schedule.machines_in(context.state).next().is_none()
            && schedule.results.iter().any(|result| result.machine_count > 0);
        let severity = if has_lost_all { Severity::Error } else { Severity::Warning };
        for text in schedule_obstacles(context.state, schedule, context.now.wall_time) {
            let advice =
                Advice::manual("remove that cause, or give the schedule other options with `rollcall schedule set`");
            found.add(severity, of_schedule(name), text, advice);
        }
    }
}
