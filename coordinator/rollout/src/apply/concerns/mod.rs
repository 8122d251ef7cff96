//! Records the open concerns, and tells the receivers of their start and their end.
//!
//! # Invariants
//! - INVARIANT I-54: the records match `rules/concerns/mod.rs` after every entry, and the end of a concern goes to exactly the
//!   receivers that were told of it.
//! - Only the subjects that an entry has changed are assessed, so the size of a group does not matter.

pub(super) mod announce;
mod conditions;
mod message_delay;
mod nights;
mod problems;
mod receivers;
mod standstills;

use std::collections::BTreeSet;

use rollcall_ident::{ClusterTime, Feature, GroupName, NodeId, RolloutId, ScheduleName, UserName};

use crate::apply::Transition;
use crate::apply::concerns::conditions::ConditionSources;
use crate::model::concern::{Concern, ConcernKey, ConcernKind, ConcernRecord, Subject};
use crate::model::disruption::Disruption;
use crate::model::map::{Map, MapKey, MapValue};
use crate::model::notify::{EndedConcern, Ending, Notice, NoticeKind, Topic};
use crate::model::problem::{Problem, ProblemKey};
use crate::model::schedule::Schedule;
use crate::model::state::{Agenda, DeadlineKey, Group, Lock, Node, Rollout, State};
use crate::model::task::Task;
use crate::rules::concerns::notices::{notice_of_concern, rollout_facts, task_facts};
use crate::rules::concerns::problems::{
    is_told_by_result, state_tells_problems, subject_of_loss, subjects_of_schedule,
};
use crate::rules::concerns::{Assessment, is_checked_again};

/// The tables that concerns depend on, before an entry.
#[derive(Default)]
pub(super) struct Sources {
    groups: Map<GroupName, Group>,
    rollouts: Map<RolloutId, Rollout>,
    tasks: Map<RolloutId, Task>,
    nodes: Map<NodeId, Node>,
    locks: Map<NodeId, Lock>,
    disruptions: Map<NodeId, Disruption>,
    deadlines: Agenda<ClusterTime, DeadlineKey>,
    problems: Map<ProblemKey, Problem>,
    schedules: Map<ScheduleName, Schedule>,
    of_conditions: ConditionSources,
    state_tells_problems: bool,
}

impl Sources {
    pub fn of(state: &State) -> Self {
        Self {
            groups: state.groups.clone(),
            rollouts: state.rollouts().clone(),
            tasks: state.tasks.clone(),
            nodes: state.nodes.clone(),
            locks: state.locks.clone(),
            disruptions: state.disruptions.clone(),
            deadlines: state.deadlines.clone(),
            problems: state.problems.clone(),
            schedules: state.schedules.clone(),
            of_conditions: ConditionSources::of(state),
            state_tells_problems: state_tells_problems(state),
        }
    }

    /// The subjects whose concerns may differ in `state`, and whether the causes of a pause do.
    fn changes_in(&self, state: &State) -> (BTreeSet<Subject>, bool) {
        // Every step changes some deadlines, but few states have one that concerns depend on.
        let has_timed = [&self.deadlines, &state.deadlines].into_iter().any(has_deadline_of_concern);
        let changed_deadlines = has_timed.then(|| self.deadlines.changes(&state.deadlines)).into_iter().flatten();
        let timed = changed_deadlines.filter_map(|key| match key {
            DeadlineKey::LongLock(node) | DeadlineKey::RebootTimeout(_, node) => Some(node),
            _ => None,
        });
        let mut losses = Vec::new();
        let changed_nodes = self.nodes.changes(&state.nodes).map(|(id, earlier, node)| {
            losses.extend(earlier.into_iter().chain(node).filter_map(subject_of_loss));
            id
        });
        let nodes: BTreeSet<&NodeId> = changed_nodes
            .chain(changed(&self.locks, &state.locks))
            .chain(changed(&self.disruptions, &state.disruptions))
            .chain(timed)
            // Any rollout or member can block the return of a node.
            .chain(state.followed_drains.keys())
            .collect();
        let mut groups: BTreeSet<&GroupName> = changed(&self.groups, &state.groups).collect();
        groups.extend(nodes.iter().filter_map(|id| state.nodes.get(id)).flat_map(|node| node.services.keys()));
        let mut subjects: BTreeSet<Subject> = nodes.into_iter().copied().map(Subject::Node).collect();
        let mut has_other_pauses = false;
        for (id, earlier, rollout) in self.rollouts.changes(&state.rollouts) {
            subjects.insert(Subject::Rollout(*id));
            groups.extend(rollout.map(|rollout| &rollout.group));
            has_other_pauses |= earlier.is_some_and(|it| Some(&it.pause_causes) != rollout.map(|it| &it.pause_causes));
        }
        for (id, earlier, task) in self.tasks.changes(&state.tasks) {
            subjects.insert(Subject::Rollout(*id));
            has_other_pauses |= earlier.is_some_and(|it| Some(&it.pause_causes) != task.map(|it| &it.pause_causes));
        }
        subjects.extend(changed(&self.problems, &state.problems).map(|key| Subject::Problem(Box::new(key.clone()))));
        if self.state_tells_problems {
            // The clock, or any change of the rights, can halt a schedule.
            subjects.extend(self.schedules.keys().chain(state.schedules.keys()).flat_map(subjects_of_schedule));
            subjects.extend(losses);
        }
        // Any turn can end a standstill, and so can its deadline.
        subjects.extend(state.standstills.keys().copied().map(Subject::Rollout));
        // Any node or group can block a task.
        subjects.extend(state.open_tasks.keys().copied().map(Subject::Rollout));
        let active = groups.iter().filter_map(|name| state.groups.get(name)?.active_rollout);
        // These rollouts wait for the members of another group.
        subjects.extend(active.chain(state.blocked_reboots.keys().copied()).map(Subject::Rollout));
        subjects.extend(groups.into_iter().cloned().map(Subject::Group));
        (subjects, has_other_pauses)
    }
}

fn has_deadline_of_concern(deadlines: &Agenda<ClusterTime, DeadlineKey>) -> bool {
    let [first, last] = [NodeId([0; 16]), NodeId([u8::MAX; 16])];
    let reboots =
        DeadlineKey::RebootTimeout(RolloutId(0), first)..=DeadlineKey::RebootTimeout(RolloutId(u64::MAX), last);
    let locks = DeadlineKey::LongLock(first)..=DeadlineKey::LongLock(last);
    deadlines.first_in(reboots).or_else(|| deadlines.first_in(locks)).is_some()
}

fn changed<'a, K: MapKey, V: MapValue + PartialEq>(
    earlier: &'a Map<K, V>,
    now: &'a Map<K, V>,
) -> impl Iterator<Item = &'a K> {
    earlier.changes(now).map(|(key, ..)| key)
}

impl Transition<'_> {
    /// Opens and closes records, and announces the ends. Returns the open concerns that may need an announcement.
    ///
    /// `before` is `None` if the entry has raised the feature level.
    pub(super) fn record_concerns(&mut self, before: Option<&Sources>) -> Vec<Concern> {
        if !self.state.has(Feature::Concerns) {
            return Vec::new();
        }
        let is_first = before.is_none();
        let before = match before {
            Some(before) => before,
            None => &Sources::default(),
        };
        let begins_to_tell = !before.state_tells_problems && state_tells_problems(self.state);
        if begins_to_tell {
            self.hand_problems_to_state();
        }
        let (mut subjects, has_other_pauses) = before.changes_in(self.state);
        if begins_to_tell {
            subjects.extend(Assessment::new(self.state, self.clock()).all_open().map(|concern| concern.subject));
        } else if before.state_tells_problems {
            self.follow_needs(before, &subjects);
        }
        for subject in &subjects {
            match subject {
                Subject::Rollout(id) => self.time_standstill(*id),
                Subject::Group(name) => self.note_end_of_outage(name, before),
                Subject::Node(_) | Subject::Problem(_) => {}
            }
        }
        if state_tells_problems(self.state) {
            let problems = self.follow_conditions(before, &subjects);
            subjects.extend(problems);
        }
        let mut open = self.open_concerns_of(&subjects);
        let ended = self.ended_concerns_of(&subjects, &open);
        ended.iter().for_each(|key| self.close_concern(key, before));
        if has_other_pauses || !ended.is_empty() {
            self.uncover_conditions();
        }
        for concern in &open {
            if !self.state.concerns.contains_key(&concern.key()) {
                // The earlier level has announced all other kinds.
                let is_old_news = is_first && !matches!(concern.kind, ConcernKind::GroupDown | ConcernKind::AgentDead);
                let is_announced = is_old_news || is_told_by_result(&concern.subject);
                let record = ConcernRecord { opened_at: self.now, is_announced, hearers: BTreeSet::new() };
                self.state.concerns.insert(concern.key(), record);
            }
        }
        // What has stood for a dead agent, or for a schedule's problem, may be gone.
        let has_stood_for_others = |(_, kind): &ConcernKey| {
            *kind == ConcernKind::GroupDown || (*kind == ConcernKind::Problem && before.state_tells_problems)
        };
        if has_other_pauses || ended.iter().any(has_stood_for_others) {
            let unannounced = self.state.concerns.iter().filter(|(_, record)| !record.is_announced);
            let subjects = unannounced.map(|((subject, _), _)| subject.clone()).collect();
            open = self.open_concerns_of(&subjects);
        }
        open
    }

    /// Keeps the time at which a member last came back from an outage. The age of the group's versions counts from then.
    fn note_end_of_outage(&mut self, name: &GroupName, before: &Sources) {
        let Some((earlier, group)) = before.groups.get(name).zip(self.state.groups.get(name)) else { return };
        if earlier.absences.members.len() <= group.absences.members.len() {
            return;
        }
        let is_open = |kind| self.state.concerns.contains_key(&(Subject::Group(name.clone()), kind));
        // A group's only member with a dead agent has another concern.
        let was_empty = earlier.absences.members.len() + earlier.unprovisioned.len() >= earlier.members.len();
        if was_empty || is_open(ConcernKind::GroupDown) || is_open(ConcernKind::GroupDrained) {
            self.state.groups.get_mut(name).expect("looked up above").outage_ended_at = Some(self.now);
        }
    }

    pub(super) fn open_concerns_of(&self, subjects: &BTreeSet<Subject>) -> Vec<Concern> {
        let assessment = Assessment::new(self.state, self.clock());
        subjects.iter().flat_map(|subject| assessment.open_of(subject)).collect()
    }

    fn ended_concerns_of(&self, subjects: &BTreeSet<Subject>, open: &[Concern]) -> Vec<ConcernKey> {
        if self.state.concerns.is_empty() {
            return Vec::new();
        }
        let open: BTreeSet<ConcernKey> = open.iter().map(Concern::key).collect();
        let recorded = subjects.iter().flat_map(|subject| {
            let from_subject_on = self.state.concerns.range((subject.clone(), ConcernKind::FIRST)..);
            from_subject_on.map(|(key, _)| key).take_while(move |(other, _)| other == subject)
        });
        recorded.filter(|key| !open.contains(key) && !is_checked_again(self.state, key)).cloned().collect()
    }

    fn close_concern(&mut self, key: &ConcernKey, before: &Sources) {
        self.interrupt_delay(key);
        let Some(record) = self.state.concerns.remove(key).filter(|record| !record.hearers.is_empty()) else { return };
        let state = &*self.state;
        let (subject, kind) = key;
        let lasted = self.clock().since(record.opened_at.cluster_time);
        let mut ended =
            EndedConcern { kind: *kind, rollout: None, task: None, node: None, lasted, why: Ending::Recovered };
        let groups = match subject {
            Subject::Group(name) => {
                if !state.groups.contains_key(name) {
                    ended.why = Ending::Removed;
                }
                vec![name.clone()]
            }
            Subject::Rollout(id) => {
                let rollout = state.rollouts.get(id).or(before.rollouts.get(id));
                ended.rollout = rollout.map(rollout_facts);
                let task = state.tasks.get(id).or(before.tasks.get(id));
                ended.task = task.map(|task| task_facts(state, task));
                let of_task = task.into_iter().flat_map(|task| &task.machines.groups);
                rollout.map(|rollout| &rollout.group).into_iter().chain(of_task).cloned().collect()
            }
            Subject::Problem(key) => {
                let logged = before.problems.get(key);
                let groups = logged.map_or_else(|| state.groups_behind(subject), |problem| problem.groups.clone());
                let topic = Topic::ProblemEnded { problem: key.clone(), lasted };
                let notice = Notice { kind: NoticeKind::Resolved, groups, topic };
                return self.queue_notice_for(record.hearers.into_iter().collect(), notice);
            }
            Subject::Node(id) => {
                let node = state.nodes.get(id);
                ended.why = match node {
                    None => Ending::Removed,
                    Some(node) if node.out.is_some() => Ending::TakenOut,
                    Some(_) => Ending::Recovered,
                };
                let node = node.or(before.nodes.get(id));
                ended.node = node.map(|node| node.name.clone());
                node.into_iter().flat_map(|node| node.services.keys().cloned()).collect()
            }
        };
        let notice = Notice { kind: NoticeKind::Resolved, groups, topic: Topic::Ended(Box::new(ended)) };
        self.queue_notice_for(record.hearers.into_iter().collect(), notice);
    }

    /// Announces those of the concerns that are listed, and that nobody was told of yet. Returns those whose message is delayed.
    pub(super) fn announce_concerns(&mut self, open: &[Concern]) -> BTreeSet<ConcernKey> {
        let assessment = Assessment::new(self.state, self.clock());
        let is_news = |it: &&Concern| !self.state.concerns[&it.key()].is_announced && assessment.is_listed(it);
        let news: Vec<&Concern> = open.iter().filter(is_news).collect();
        let mut delayed = BTreeSet::new();
        for concern in news {
            if self.delay_message(concern.key()) {
                delayed.insert(concern.key());
            } else {
                self.tell(concern.subject.clone(), notice_of_concern(self.state, concern));
            }
        }
        delayed
    }

    /// Queues a notice about `subject`. If it tells of a concern, that must be open, and its receivers will hear of the end.
    pub(super) fn tell(&mut self, subject: Subject, notice: Notice) {
        if let Some(kind) = notice.concern().filter(|_| self.state.has(Feature::Concerns)) {
            let Some(record) = self.state.concerns.get_mut(&(subject, kind)) else { return };
            let wanting = self.state.notifications.receivers.iter().filter(|(_, it)| it.subscription.wants(&notice));
            record.hearers.extend(wanting.map(|(name, _)| name.clone()));
            record.is_announced = true;
        }
        self.queue_notice(notice);
    }

    /// A later receiver of the same name has heard nothing.
    pub(super) fn forget_hearer(&mut self, name: &UserName) {
        for (key, _) in self.state.concerns.clone().iter().filter(|(_, record)| record.hearers.contains(name)) {
            self.state.concerns.get_mut(key).expect("the key is from this map").hearers.remove(name);
        }
    }
}
