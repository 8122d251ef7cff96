//! Checks that "nothing needs a person" does not last while a service is lost or work stands still.
//!
//! The machines say who serves and whether anything happens. The judge only asks whether the list of concerns is empty,
//! and shares no code with the rules that fill it.

use std::collections::{BTreeMap, BTreeSet};

use rollcall_rollout::{Concern, ConcernKind, ConcernSeverity, State, concerns};

use super::position::Position;
use super::{Condition, Inner, Judge, Violation};
use crate::groups::GROUPS;

/// BOUND: how long a lost service may go unreported. It exceeds all deadlines of one turn together.
const LOSS_MS: u64 = 100_000;

/// BOUND: the same for work that stands still. It exceeds `progress_deadline` and the deadline of a phase.
const STANDSTILL_MS: u64 = 125_000;

/// How often the judge looks.
const INTERVAL_MS: u64 = 1_000;

/// What the machines have shown, and since when no concern has reported it.
#[derive(Default)]
pub(super) struct Needs {
    has_voters: bool,
    latest: Option<State>,
    /// The members of each group that have ever served, and whether they do now.
    members: [BTreeMap<String, bool>; GROUPS.len()],
    unreported_since_ms: BTreeMap<String, u64>,
    /// When a machine last changed, no work was open, or a concern was listed.
    moved_at_ms: u64,
    next_look_ms: u64,
}

impl Needs {
    pub fn new(has_voters: bool) -> Self {
        Self { has_voters, ..Self::default() }
    }

    /// A service that hangs and passes its check counts as serving, because nobody can know better.
    pub fn observed(&mut self, group: usize, node: &str, condition: Condition, now_ms: u64) {
        let serves = (condition.works || condition.passes) && condition.taken_under.is_none();
        self.moved_at_ms = now_ms;
        if let Some(members) = self.members.get_mut(group).filter(|members| serves || members.contains_key(node)) {
            members.insert(node.to_owned(), serves);
        }
    }

    pub fn reached(&mut self, state: &State) {
        if self.latest.as_ref().is_none_or(|latest| latest.revision() < state.revision()) {
            self.latest = Some(state.clone());
        }
    }

    /// The parts of a group that have no serving member, or no majority.
    fn lost_parts(&self, group: usize, positions: &BTreeMap<&str, &Position>, state: &State) -> Vec<String> {
        let (name, members) = (GROUPS[group].name, &self.members[group]);
        let serves = |node: &str| members.get(node).is_some_and(|serves| *serves);
        let missing: Vec<&str> = members.keys().map(String::as_str).filter(|node| !serves(node)).collect();
        let sets = missing.iter().filter_map(|node| positions.get(node)).flat_map(|it| it.sets_at(state.revision()));
        let is_lost = |set: &u8| !positions.iter().any(|(node, position)| position.may_be_in(*set) && serves(node));
        let mut lost: Vec<String> = sets.filter(is_lost).map(|set| format!("set {set} of {name}")).collect();
        if !missing.is_empty() && missing.len() == members.len() {
            lost.push(format!("all of {name}"));
        }
        if self.has_voters && !missing.is_empty() && missing.len() * 2 >= positions.len() {
            lost.push(format!("the majority of {name}"));
        }
        lost
    }

    /// A night waits for a member that does not serve until its window ends. The member's group must have a concern.
    fn night_awaits_reported_member(&self, state: &State, listed: &[Concern]) -> bool {
        let is_reported = |group: &str| {
            listed.iter().flat_map(|concern| state.groups_behind(&concern.subject)).any(|name| name.as_str() == group)
        };
        let mut degraded =
            GROUPS.iter().zip(&self.members).filter(|(_, members)| members.values().any(|serves| !serves));
        state.schedules().values().any(|schedule| schedule.running.is_some())
            && degraded.any(|(group, _)| is_reported(group.name))
    }

    fn judge(&mut self, lost: &BTreeSet<String>, state: &State, now_ms: u64) -> Option<Violation> {
        let has_work = state.rollouts().values().any(|it| it.is_active()) || state.open_tasks().next().is_some();
        // A reminder, a degraded group or a schedule's trouble reports neither an outage nor a standstill.
        let is_mild = |concern: &Concern| {
            concern.kind == ConcernKind::Problem
                && (concern.severity == ConcernSeverity::Decision || concern.subject.schedule().is_some())
        };
        let listed = concerns(state, state.clock());
        let is_reported = !listed.iter().all(is_mild);
        self.unreported_since_ms.retain(|part, _| !is_reported && lost.contains(part));
        if is_reported || !has_work || self.night_awaits_reported_member(state, &listed) {
            self.moved_at_ms = now_ms;
        }
        for part in lost.iter().filter(|_| !is_reported) {
            if now_ms - *self.unreported_since_ms.entry(part.clone()).or_insert(now_ms) > LOSS_MS {
                return Some(Violation::new("R24", format_args!("{part} does not serve, and nothing needs a person")));
            }
        }
        (now_ms - self.moved_at_ms > STANDSTILL_MS)
            .then(|| Violation::new("R24", "work stands still, and nothing needs a person"))
    }
}

impl Judge {
    /// Compares the machines with the list of concerns. The run calls it only while the peers and the network work.
    pub fn look_for_needs(&self) {
        let found = {
            let Inner { needs, serving, at_ms, .. } = &mut *self.lock();
            let Some(state) = needs.latest.as_ref().filter(|_| needs.next_look_ms <= *at_ms).cloned() else { return };
            if std::mem::replace(&mut needs.next_look_ms, *at_ms + INTERVAL_MS) == 0 {
                needs.moved_at_ms = *at_ms;
            }
            let parts_of = |group: usize| needs.lost_parts(group, &serving[group].positions(), &state);
            let lost: BTreeSet<String> = (0..GROUPS.len()).flat_map(parts_of).collect();
            needs.judge(&lost, &state, *at_ms)
        };
        found.into_iter().for_each(|violation| self.report(violation));
    }
}
