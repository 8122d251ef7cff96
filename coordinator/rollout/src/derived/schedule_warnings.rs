//! What may keep a schedule's silence from meaning that its machines are patched. `schedule set` and `doctor` name the same.

use std::collections::BTreeSet;

use rollcall_ident::{Millis, NodeName, ScheduleName, WallTime};

use crate::derived::staging::staging_obstacles;
use crate::model::answer::NameList;
use crate::model::notify::NoticeKind;
use crate::model::policy::day_of;
use crate::model::schedule::Schedule;
use crate::model::state::{Node, State};
use crate::model::task::PendingUpdates;

/// How long before the end of a release's support that is worth a warning.
const SUPPORT_NOTICE: Millis = Millis::from_secs(30 * 86_400);

/// These publish their security updates in a source of their own, which a machine need not have.
const WITH_SECURITY_SOURCE: [&str; 2] = ["debian-", "ubuntu-"];

/// All warnings of this module.
#[must_use]
pub fn schedule_warnings(state: &State, name: &ScheduleName, now: WallTime) -> Vec<String> {
    let schedule = &state.schedules[name];
    let overlaps = overlaps(state, name).into_iter().map(|overlap| overlap.text);
    let of_machines = missing_sources(state, schedule).into_iter().chain(ended_support(state, schedule, now));
    let of_followers = state.followers_of(name).flat_map(|(own, follower)| {
        staging_obstacles(state, follower, now).into_iter().map(move |text| format!("for the schedule {own}, {text}"))
    });
    of_machines.chain(overlaps).chain(of_followers).chain(missing_listener(state, schedule)).collect()
}

fn names_where(state: &State, schedule: &Schedule, holds: impl Fn(&Node) -> bool) -> Option<NameList> {
    let names: Vec<&NodeName> = schedule.machines_in(state).filter(|node| holds(node)).map(|node| &node.name).collect();
    (!names.is_empty()).then(|| NameList::of(names.iter().copied(), names.len()))
}

fn reports(node: &Node, holds: impl Fn(&PendingUpdates) -> bool) -> bool {
    node.pending.as_deref().is_some_and(holds)
}

pub(crate) fn missing_sources(state: &State, schedule: &Schedule) -> Vec<String> {
    let is_security_only = schedule.spec.patch.rules.is_security_only;
    let without_marks = names_where(state, schedule, |node| {
        let platform = node.task_support.as_ref().map_or("", |support| &support.platform);
        reports(node, |report| report.lacks_security_source)
            && (is_security_only || WITH_SECURITY_SOURCE.iter().any(|name| platform.starts_with(name)))
    });
    let effect =
        if is_security_only { "`--security` installs nothing there" } else { "the security source is missing" };
    let without_own =
        names_where(state, schedule, |node| reports(node, |report| report.unoffered_system_package.is_some()));
    let without_own = without_own.map(|nodes| format!("{nodes}: no source offers the distribution's own packages"));
    let without_marks = without_marks.map(|nodes| format!("{nodes}: no source marks security updates, so {effect}"));
    without_own.into_iter().chain(without_marks).collect()
}

pub(crate) fn ended_support(state: &State, schedule: &Schedule, now: WallTime) -> Vec<String> {
    let end_of = |node: &Node| node.pending.as_ref()?.support_ends_at;
    let ends: BTreeSet<WallTime> =
        schedule.machines_in(state).filter_map(end_of).filter(|end| end.0 < now.0 + SUPPORT_NOTICE.0).collect();
    let sentence = |end: WallTime| {
        let nodes = names_where(state, schedule, |node| end_of(node) == Some(end))?;
        let tense = if end < now { "has ended" } else { "ends" };
        Some(format!("{nodes}: the support of the distribution's release {tense} on {}", day_of(end)))
    };
    ends.into_iter().filter_map(sentence).collect()
}

/// Another schedule that selects some of the same machines.
pub(crate) struct Overlap {
    pub other: ScheduleName,
    pub text: String,
    /// One of the two does what the other leaves out.
    pub is_conflict: bool,
}

pub(crate) fn overlaps(state: &State, name: &ScheduleName) -> Vec<Overlap> {
    let schedule = &state.schedules[name];
    let others = state.schedules.iter().filter(|(other, _)| *other != name);
    let overlaps = others.filter_map(|(other, its)| {
        let nodes = names_where(state, schedule, |node| its.spec.selects(state, node))?;
        let is_conflict =
            (&its.spec.patch.rules, &its.spec.follows) != (&schedule.spec.patch.rules, &schedule.spec.follows);
        let mut rules = if is_conflict { its.spec.patch.rules.in_words() } else { "the same".to_owned() };
        match &its.spec.follows {
            Some(follow) if is_conflict => {
                rules += &format!(", once {} has run them for {}", follow.staging, follow.min_age)
            }
            None if schedule.spec.follows.is_some() => rules += ", without waiting for staging",
            _ => {}
        }
        let text = format!("{nodes}: the schedule {other} patches there too, and installs {rules}");
        Some(Overlap { other: other.clone(), text, is_conflict })
    });
    overlaps.collect()
}

pub(crate) fn missing_listener(state: &State, schedule: &Schedule) -> Option<String> {
    let groups: BTreeSet<_> = schedule.machines_in(state).flat_map(|node| node.services.keys().cloned()).collect();
    let groups = Vec::from_iter(groups);
    let mut enabled = state.receivers().values().filter(|receiver| !receiver.is_disabled);
    let is_heard =
        schedule.ping.is_some() || enabled.any(|it| it.subscription.wants_kind_of(NoticeKind::Finished, &groups));
    (!is_heard).then(|| "nobody hears of its results, because no receiver gets them and it has no ping".to_owned())
}
