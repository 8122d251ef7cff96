//! Explains why a group, rollout or node is waiting, as a chain from the subject to the causes. The reasons come from
//! the gates.

mod access;
mod advice;
mod alerts;
mod concerns;
mod cycle;
mod degraded;
mod disruption;
mod drain;
mod explanation;
mod hooks;
mod kept;
mod logs;
mod member;
mod pause;
mod placement;
mod remains;
mod revert;
mod task;
mod upgrade;

use std::collections::BTreeSet;
use std::fmt::Display;

pub(crate) use access::allow_operators;
use advice::AVOID_KILLS;
pub use advice::is_rollback_best;
pub(crate) use advice::{adoption_advice, advice_on, confirmation_advice, drift_advice, release};
pub(crate) use alerts::{alert_advice, connection_advice};
pub(crate) use concerns::{down_advice, outage_advice};
pub(crate) use degraded::Degradation;
pub(crate) use disruption::recovery_advice;
pub(crate) use drain::drain_advice;
pub use explanation::Explanation;
pub(crate) use kept::kept_members;
pub(crate) use logs::log_advice;
pub(crate) use member::{any_release, away_advice, clear_health, good_release, hosts_peer_advice, repair};
use member::{health_advice, recheck_advice, start_advice};
use pause::members_behind_pause;
pub(crate) use pause::wait_after_resume;
pub(crate) use remains::{remains_in_words, shown_status, suspects_advice};
pub(crate) use revert::revert_advice;
use rollcall_ident::{GroupName, NodeId, RolloutId, StableSort as _, mask_secrets};
pub(crate) use task::task_advice;
pub use task::{task_step_waits_on, task_steps_in_order};
pub(crate) use upgrade::{upgrade_advice, why_nothing_went_back};

use crate::derived::advice::{Action, Advice, AdviceList};
use crate::derived::plan::notes_of_kind;
use crate::model::answer::{NameList, WaitingOn};
use crate::model::concern::Subject;
use crate::model::log::Stamp;
use crate::model::policy::{WarningPolicy, in_words};
use crate::model::state::{Group, Health, Node, Phase, Presence, Rollout, State, Step, last_line_of};
use crate::rules::gates::waiting::{step_waiting_on, waiting_on};
use crate::rules::gates::{fetched, package_plans};
use crate::rules::work::candidate::Candidate;

/// BOUND: steps or members listed for each kind of cause.
const MAX_STEPS: usize = 8;
/// BOUND: the links that are searched for repeated advice. A group's chain has one for each unavailable member.
const MAX_LOOK_BACK: usize = 100;

pub(crate) const APPLY_GROUP: &str = "rollcall group apply -f FILE";

/// The non-empty chain of reasons for `subject`, or `None` if the subject does not exist.
#[must_use]
pub fn explain(state: &State, subject: &Subject) -> Option<Vec<Explanation>> {
    let mut chain = Chain { state, links: Vec::new(), down_groups: BTreeSet::new(), has_trouble: false };
    match subject {
        Subject::Group(name) => chain.group(state.groups.get(name)?),
        Subject::Rollout(id) => match state.tasks.get(id) {
            Some(task) => chain.task(task, 0),
            None => chain.rollout(state.rollouts.get(id)?, 0),
        },
        Subject::Node(id) => chain.node(state.nodes.get(id)?, 0),
        Subject::Problem(key) => state.has_problem(&key.check, &key.subject).then(|| chain.problem(key, 0))?,
    }
    chain.point_to_trouble();
    debug_assert!(!chain.links.is_empty(), "explain says nothing of {subject:?}");
    Some(chain.links)
}

/// A rollout's steps, each with what it waits for: granted ones by fence, then the queue, then the skipped ones.
#[must_use]
pub fn turns<'a>(state: &'a State, rollout: &'a Rollout) -> Vec<(&'a Step, WaitingOn)> {
    let (mut begun, rest): (Vec<&Step>, Vec<&Step>) =
        rollout.steps.values().filter(|step| step.rank.is_none()).partition(|step| step.fence.is_some());
    begun.stable_sort_by_key(|step| step.fence);
    let queued = rollout.queue.values().filter_map(|node| rollout.steps.get(node));
    begun.into_iter().chain(queued).chain(rest).map(|step| (step, step_waits_on(state, rollout, step))).collect()
}

/// What one step of a rollout waits for.
#[must_use]
pub fn step_waits_on(state: &State, rollout: &Rollout, step: &Step) -> WaitingOn {
    Candidate::with_step(state, rollout, step).map_or(WaitingOn::Ended, |candidate| step_waiting_on(&candidate))
}

fn with_detail(text: String, detail: Option<&impl Display>) -> String {
    detail.map(|detail| format!("{text}: {detail}")).unwrap_or(text)
}

/// Adds a person's reason. Version 0.7 has stored it with its secrets.
fn with_reason(text: String, reason: Option<&str>) -> String {
    with_detail(text, reason.map(mask_secrets).as_ref())
}

/// Offers `rollback` for the group's last rollout that was no restart.
pub(crate) fn undo_of_last_rollout(state: &State, group: &Group) -> Option<Advice> {
    undo_advice(state, group, state.rollouts_of(&group.name).into_iter().rfind(|it| !it.kind.is_restart())?)
}

/// Offers `rollback`, if that takes this rollout back and the group's earlier target may start.
fn undo_advice(state: &State, group: &Group, rollout: &Rollout) -> Option<Advice> {
    let is_taken_back = state.is_taken_back_by_rollback(rollout);
    let target = state.undo_target(&group.name).filter(|_| is_taken_back)?;
    Some(kept::marking_downgrade(state, group, target, Advice::run(Action::Undo { group: group.name.clone() })))
}

/// Builds the chain.
struct Chain<'a> {
    state: &'a State,
    links: Vec<Explanation>,
    /// The groups for which a link says how to start a service that is down.
    down_groups: BTreeSet<GroupName>,
    /// A link shows a member that is unhealthy or away, or something else that may need a person.
    has_trouble: bool,
}

impl Chain<'_> {
    fn link(
        &mut self,
        depth: u32,
        subject: String,
        reason: &'static str,
        text: String,
        since: Stamp,
        advice: impl Into<AdviceList>,
    ) {
        self.links.push(Explanation { subject, reason, text, since, advice: advice.into(), depth });
    }

    /// Replaces advice that an earlier link gives for the same node.
    fn unless_given(&self, node: &Node, advice: AdviceList) -> AdviceList {
        let subject = format!("node {}", node.name);
        let is_given =
            self.links.iter().rev().take(MAX_LOOK_BACK).any(|link| link.subject == subject && link.advice == advice);
        if is_given { Advice::new("see above", Action::None).into() } else { advice }
    }

    fn group(&mut self, group: &Group) {
        self.group_down(group);
        self.course_of(group);
        self.adoption(group, 1);
        self.tasks_in_trouble(group, 1);
        self.members_in_trouble(group, 1);
        self.problems_of(group, 1);
    }

    /// Adds the group's active rollout, or else how it stands to its target.
    fn course_of(&mut self, group: &Group) {
        let subject = format!("group {}", group.name);
        let now = self.state.now;
        if let Some(active) = self.state.active_rollout(&group.name) {
            let is_blocked = active.is_blocked(self.state);
            let status = if is_blocked { "blocked".to_owned() } else { active.status.to_string() };
            let text = format!("{} is {status}", active.id);
            let since = active.started_at;
            self.link(0, subject, "in_rollout", text, since, Advice::new("see the rollout below", Action::None));
            self.rollout(active, 1);
            return self.kept_in(group, 1);
        }
        let start = Advice::new("roll out a release", any_release(group));
        match (&group.target, group.settled) {
            (Some(target), _) if group.members.is_empty() => {
                let text = format!("its target is {target}, and it has no members");
                let by = format!("add {} to the config of an agent", group.name);
                self.link(0, subject, "no_members", text, now, by);
            }
            (None, _) if group.channel.is_none() && !group.members.is_empty() && group.unprovisioned.is_empty() => {
                let text = "it has no target, and its members run what they have installed".to_owned();
                self.link(0, subject, "no_target", text, now, Advice::none());
            }
            (None, _) => {
                let promote = |channel| Advice::manual(format!("promote a release to {channel}"));
                let by = AdviceList::from(group.channel.as_ref().map(promote)).or(start);
                let by = by.or(Advice::shown_by("rollcall rollout start --help", "how"));
                self.link(0, subject, "no_target", "it has no target".to_owned(), now, by);
            }
            (Some(target), true) => {
                let left_out: Vec<&NodeId> = group.left_out.keys().collect();
                let has_kept = !kept_members(self.state, group).is_empty();
                let is_behind = |id: &&NodeId| {
                    let release = &self.state.nodes[*id].services[&group.name].release;
                    release.as_ref() != Some(target) && !group.left_out.contains_key(*id)
                };
                let behind = self.names(&group.astray.keys().filter(is_behind).collect::<Vec<_>>());
                let text = match (self.names(&left_out), &behind) {
                    _ if has_kept => format!("its target is {target}, but some members keep another release"),
                    (_, Some(names)) => format!("its target is {target}, which has not reached {names}"),
                    (None, None) => format!("it runs its target, {target}"),
                    (Some(names), None) => {
                        format!("it runs its target, {target}, except for the skipped members: {names}")
                    }
                };
                let since = self.last_end(&group.name).unwrap_or(now);
                let is_down = !self.links.is_empty();
                let by = if has_kept || is_down {
                    Advice::new("see the members below", Action::None).into()
                } else if !group.deferred.is_empty() && self.state.quarantined(&group.name, target).is_none() {
                    upgrade_advice(self.state, group, &[], |upgrade| upgrade.when("to go before the schedule,"))
                } else if behind.is_some() && !group.policy.catch_up {
                    kept::start(self.state, group, &target.bare()).unwrap_or(start).into()
                } else {
                    Advice::none().into()
                };
                self.link(0, subject, "settled", text, since, by);
                for note in notes_of_kind(self.state, group, "drift", |service| service.facts.drift.clone()) {
                    self.link(1, note.nodes.to_string(), "drift", note.text, now, drift_advice(self.state, group));
                }
            }
            (Some(target), false) => {
                let last = self.state.latest_rollout(&group.name).filter(|last| !last.kind.is_restart());
                let last = last.and_then(|last| Some((last, last.ended.as_ref()?)));
                let how = last.map_or_else(
                    || "did not finish".to_owned(),
                    |(_, ended)| format!("has ended: {}", ended.why.without_secrets()),
                );
                let last_target = last.map_or(target, |(last, _)| &last.target);
                let text = format!("its last rollout, to {last_target}, {how}; no rollout starts automatically");
                let since = last.map_or(now, |(_, ended)| ended.at);
                let by = start.or(undo_of_last_rollout(self.state, group));
                self.link(0, subject, "not_settled", text, since, by);
            }
        }
        self.admin_only(group);
        self.kept_in(group, 1);
        self.disruptions_in(group, 1);
        let unhealthy: Vec<_> = group.unavailable.keys().filter_map(|id| self.state.nodes.get(id)).cloned().collect();
        for node in unhealthy {
            self.health_of(&node, &group.name, 1);
        }
    }

    /// The names of the nodes, or `None` if there are none.
    fn names(&self, nodes: &[&NodeId]) -> Option<NameList> {
        let names: Vec<_> = nodes.iter().filter_map(|id| self.state.nodes.get(*id)).map(|node| &node.name).collect();
        (!names.is_empty()).then(|| NameList::of(names.iter().copied(), names.len()))
    }

    fn last_end(&self, group: &GroupName) -> Option<Stamp> {
        self.state.latest_rollout(group).and_then(|rollout| rollout.ended.as_ref()).map(|ended| ended.at)
    }

    fn rollout(&mut self, rollout: &Rollout, depth: u32) {
        let subject = format!("rollout {}", rollout.id);
        if let Some(ended) = &rollout.ended {
            let text = format!(
                "it has ended, {}: {}",
                remains::status_with(rollout.status, rollout.left_count()),
                ended.why.without_secrets()
            );
            let by = Advice::new("start a new rollout to change the group", Action::None);
            self.link(depth, subject, "ended", text, ended.at, by);
            self.left_steps("upgrade", rollout, rollout.left_count(), depth + 1);
        } else {
            let on = waiting_on(self.state, rollout);
            let since = rollout.waiting.as_ref().map_or(rollout.started_at, |waiting| waiting.since);
            let text = match &on {
                WaitingOn::Paused { .. } => format!("it is {on}"),
                _ => format!("it waits on {on}"),
            };
            self.link(depth, subject.clone(), on.name(), text, since, advice_on(self.state, &on, rollout));
            if let Some(back) = &rollout.going_back {
                let text = format!("it is rolling back: {}", back.why.without_secrets());
                let by = Advice::wait("wait until every updated member is rolled back");
                self.link(depth + 1, subject, "going_back", text, back.at, by);
            }
            self.paused_by(rollout, depth + 1);
            self.failing_alert(rollout, depth + 1);
            if matches!(on, WaitingOn::Approval | WaitingOn::ApprovalFor { .. }) {
                self.blockers_after_approval(rollout, depth + 1);
            }
            self.no_way_back(rollout, depth + 1);
            self.causes(&on, rollout, depth + 1);
            self.after_resume(rollout, depth + 1);
        }
        self.suspects_of(rollout.id, depth + 1);
        let failed = rollout.failed.keys().filter_map(|node| rollout.steps.get(node)).take(MAX_STEPS);
        let open: Vec<&Step> = failed.chain(rollout.steps_in_flight().take(MAX_STEPS)).collect();
        for step in open {
            self.step(rollout, step, depth + 1);
        }
        let killed = rollout.steps.values().filter(|step| step.was_killed);
        for step in killed.take(MAX_STEPS).collect::<Vec<_>>() {
            self.kill(rollout.id, step, depth + 1);
        }
        if rollout.is_active() {
            self.blocked_sets(rollout, depth + 1);
            self.disruptions_in(&self.state.groups[&rollout.group], depth + 1);
        }
    }

    /// Adds that the step's service was killed.
    fn kill(&mut self, rollout: RolloutId, step: &Step, depth: u32) {
        let subject = format!("node {}", self.state.name_of(step.node));
        let text =
            format!("its service was killed or ended uncleanly in its stop in {rollout}; unsaved data may be lost");
        let by = format!("check its data; {AVOID_KILLS}");
        self.link(depth, subject, "service_killed", text, step.phase_since, by);
    }

    /// Adds what the members have found that an approval would not remove.
    fn blockers_after_approval(&mut self, rollout: &Rollout, depth: u32) {
        let of_fetches = fetched::known_blockers(self.state, &self.state.groups[&rollout.group], &rollout.target);
        for on in of_fetches.into_iter().chain(package_plans::all_are_within_limit(self.state, rollout).err()) {
            let text = format!("after the approval, it waits on {on}");
            let by = advice_on(self.state, &on, rollout);
            self.link(depth, format!("rollout {}", rollout.id), on.name(), text, rollout.progress_at, by);
        }
    }

    /// Adds the members for which the rollout needs a go-ahead.
    fn no_way_back(&mut self, rollout: &Rollout, depth: u32) {
        let lacking = rollout.copies.without_way_back.keys().filter(|_| !rollout.accepts_no_way_back).take(MAX_STEPS);
        for node in lacking.map(|id| &self.state.nodes[id]) {
            let text = format!("it could not be rolled back: {}", node.services[&rollout.group].fetched.no_way_back);
            let by = "restore what it names, or see \"The way back\" in the manual; \
                      then stop this rollout and start it again"
                .to_owned();
            self.link(depth, format!("node {}", node.name), "no_way_back", text, rollout.progress_at, by);
        }
    }

    /// Adds the health of the members that `on` refers to.
    fn causes(&mut self, on: &WaitingOn, rollout: &Rollout, depth: u32) {
        match on {
            WaitingOn::Paused { .. } => {
                for id in members_behind_pause(self.state, rollout).iter().take(MAX_STEPS) {
                    self.health_of(&self.state.nodes[id], &rollout.group, depth);
                }
            }
            _ => self.members_in(on, &rollout.group, depth),
        }
    }

    /// Adds the members of `group`, or of the group that needs the machine, that `on` refers to.
    fn members_in(&mut self, on: &WaitingOn, group: &GroupName, depth: u32) {
        let state = self.state;
        if let WaitingOn::MachineNeeded { group, on, .. } = on {
            self.disruptions_in(&state.groups[group], depth);
            self.members_in(on, group, depth);
        } else if on.is_about_budget() || matches!(on, WaitingOn::NodeAway { .. }) {
            for node in on.nodes().iter().filter_map(|name| state.node_named(name)).take(MAX_STEPS) {
                self.health_of(node, group, depth);
            }
        }
    }

    fn step(&mut self, rollout: &Rollout, step: &Step, depth: u32) {
        let Some(candidate) = Candidate::new(self.state, rollout, step.node) else { return };
        let on = step_waiting_on(&candidate);
        let subject = format!("node {}", candidate.node.name);
        let mut text = match (&on, step.phase) {
            (WaitingOn::StepFailed { reason, .. }, _) => {
                let phase = step.failure.as_ref().map_or(step.phase, |failure| failure.phase);
                let text = format!("its step to {} failed while {phase}: {reason}", rollout.target_of(step));
                let last_line = step.failure.as_ref().and_then(|failure| last_line_of(&failure.output));
                with_detail(text, last_line.filter(|line| !reason.ends_with(line)).as_ref())
            }
            (WaitingOn::Ended, phase) => match step.skipped {
                Some(cause) => format!("it was skipped in {}: {cause}", rollout.id),
                None => format!("its step in {} has {phase}", rollout.id),
            },
            (WaitingOn::StepRuns { .. }, phase) => format!("its step to {} is {phase}", rollout.target_of(step)),
            (_, phase) => format!("its step to {} is {phase} and waits on {on}", rollout.target_of(step)),
        };
        if step.phase.holds_token() && !step.hook_says.is_empty() {
            text.push_str(&format!("; the node reports: {}", step.hook_says));
        }
        self.link(depth, subject, on.name(), text, step.phase_since, advice_on(self.state, &on, rollout));
    }

    fn presence_of(&mut self, node: &Node, depth: u32) {
        let subject = format!("node {}", node.name);
        match &node.presence {
            Presence::Present(session) => {
                let text = format!("it is connected to peer {}", self.state.label_of(session.host));
                self.link(depth, subject, "present", text, session.opened_at, Advice::none());
            }
            Presence::Away { since } | Presence::Departed { since } => {
                let reason = if node.is_departed() { "departed" } else { "away" };
                let by = away_advice(self.state, node, None);
                self.link(depth, subject, reason, "its agent isn't connected".to_owned(), *since, by);
                self.missing_key(node, *since, depth + 1);
            }
        }
    }

    fn node(&mut self, node: &Node, depth: u32) {
        self.presence_of(node, depth);
        self.drain_of(node, depth + 1);
        self.disruption_of(node, depth + 1);
        self.task_steps_of(node, depth + 1);
        self.lock_request_of(node, depth + 1);
        self.cycle_through(node, depth + 1);
        let groups: Vec<GroupName> = node.services.keys().cloned().collect();
        for group in groups {
            self.health_of(node, &group, depth + 1);
            self.kept_on(node, &group, depth + 1);
            let Some(rollout) = self.state.latest_rollout(&group) else { continue };
            match rollout.steps.get(&node.id) {
                Some(step) => {
                    self.step(rollout, step, depth + 1);
                    if step.phase == Phase::Queued || step.phase == Phase::Failed {
                        self.rollout(rollout, depth + 2);
                    } else if step.was_killed {
                        self.kill(rollout.id, step, depth + 1);
                    }
                }
                None if rollout.unchanged.contains_key(&node.id)
                    || node.services[&group].release.as_ref() == Some(&rollout.target) =>
                {
                    let text = format!("it runs {} already, so it has no step in {}", rollout.target, rollout.id);
                    let subject = format!("node {}", node.name);
                    self.link(depth + 1, subject, "unchanged", text, rollout.started_at, Advice::none());
                }
                None => {
                    let text = format!("it has no step in {}, the group's latest rollout", rollout.id);
                    let by = Advice::new(
                        "include it in a new rollout",
                        Action::StartRollout { group: group.clone(), release: None },
                    );
                    self.link(depth + 1, format!("node {}", node.name), "no_step", text, rollout.started_at, by);
                    self.rollout(rollout, depth + 2);
                }
            }
        }
    }

    fn hold_of(&mut self, node: &Node, depth: u32) {
        let Some(hold) = &node.hold else { return };
        let text = with_reason(format!("{} holds it", hold.by.0), hold.reason.as_deref());
        let wait = hold.until.map(|until| Advice::wait(format!("wait until {}", in_words(until))));
        let by = self.unless_given(node, AdviceList::from(wait).or(release(&node.name)));
        self.link(depth, format!("node {}", node.name), "held", text, hold.at, by);
    }

    fn health_of(&mut self, node: &Node, group: &GroupName, depth: u32) {
        let Some(service) = node.services.get(group) else { return };
        self.has_trouble |=
            service.release.is_some() && (node.session().is_none() || node.is_broken(group, WarningPolicy::Pass));
        self.hold_of(node, depth);
        self.out_of(node, group, depth);
        if let Presence::Away { since } | Presence::Departed { since } = node.presence
            && service.release.is_some()
        {
            let mut text = format!("its agent isn't connected, so the health of {group} is unknown");
            text.extend((service.health != Health::Unknown).then(|| format!("; it was {}", service.health)));
            let by = self.unless_given(node, away_advice(self.state, node, None));
            self.link(depth, format!("node {}", node.name), "away", text, since, by);
            return self.missing_key(node, since, depth + 1);
        }
        let health = node.health_of(service);
        let detail = Some(&service.health_detail).filter(|detail| !detail.is_empty());
        let mut text = with_detail(format!("{group} is {health}"), detail);
        if let Some(word) = &node.health_override {
            text.push_str(&format!("; {} set this, and the checks report {}", word.by.0, service.health));
        }
        if service.missed_recheck.is_some() {
            self.has_trouble = true;
            let text =
                format!("{text}; it is unavailable, because it has not passed the check for another node's turn");
            let by = self.state.groups.get(group).map(|group| recheck_advice(group, node)).unwrap_or_default();
            return self.link(depth, format!("node {}", node.name), "recheck_missed", text, self.state.now, by);
        }
        let by = match self.state.groups.get(group) {
            Some(group) => {
                let is_first_down = node.is_down(&group.name) && self.down_groups.insert(group.name.clone());
                let start = is_first_down.then(|| start_advice(self.state, group, node)).flatten();
                health_advice(self.state, group, node).or(start).accepted_by(self.state)
            }
            None => Advice::new("declare the group with", Action::Run { line: APPLY_GROUP.to_owned() }).into(),
        };
        self.link(depth, format!("node {}", node.name), health.into(), text, service.health_since, by);
    }
}
