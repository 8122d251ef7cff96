//! The checks of the units that no group covers: at the end of a patch's turn, before each later turn, and at the end.
//!
//! INVARIANT I-65: a patch goes on only after these checks have passed. A machine that does not answer has not passed.

use rollcall_ident::{Feature, Millis, NodeId, Revision, RolloutId};

use super::{Failure, Outcome, Owner};
use crate::apply::Transition;
use crate::model::answer::{Cause, Reason};
use crate::model::disruption::Stage;
use crate::model::state::{DeadlineKey, PauseCause, last_line_of};
use crate::model::task::{Harm, StepChange, UnitCheck, UnitReport};
use crate::model::testing::planted::{Planted, is_planted};
use crate::rules::work::suspects::{lost_versions, versions_to_confirm};
use crate::rules::work::turn_rules::TurnRule;
use crate::rules::work::units::{can_check_units, machines_to_check};

/// The failure reason of a step whose machine has a broken unit.
const UNIT_FAILED: &str = "unit_failed";

/// BOUND: the versions that a failure names.
const MAX_NAMED_VERSIONS: usize = 5;

/// BOUND: the wait for an answer. An agent waits two minutes for a unit that is still starting.
const ANSWER_LIMIT: Millis = Millis::from_secs(300);

impl Transition<'_> {
    /// The patch whose turn checks the units of the node.
    fn patch_that_checks(&self, owner: Owner, node: NodeId) -> Option<RolloutId> {
        let id = owner.rollout().filter(|_| self.owner_follows(owner, TurnRule::ChecksUnits))?;
        if is_planted(Planted::UnitsUnchecked) {
            return None;
        }
        // A further turn checks them, unless the patch may end before it.
        let is_last = !self.step(id, node).machine().needs_turn || self.state.tasks[&id].ends_by_itself();
        (self.state.nodes[&node].knows(Feature::UnitChecks) && is_last).then_some(id)
    }

    /// Adds a machine that gets no further turn to the later checks.
    pub(in crate::apply) fn include_in_unit_rounds(&mut self, id: RolloutId, node: NodeId) {
        let revision = self.revision;
        let checks = &mut self.task_mut(id).machines.unit_checks;
        checks.by_age.insert((Revision(0), node), ());
        checks.due_from = revision;
    }

    /// No check from before a machine's damage says what it runs after a repair.
    pub(in crate::apply) fn ask_first_in_next_round(&mut self, id: RolloutId, node: NodeId) {
        let checks = &self.state.tasks[&id].machines.unit_checks;
        let entry = checks.by_age.keys().find(|(_, other)| *other == node).copied();
        if let Some(entry) = entry.filter(|_| !checks.awaited.contains_key(&node)) {
            let by_age = &mut self.task_mut(id).machines.unit_checks.by_age;
            by_age.remove(&entry);
            by_age.insert((Revision(0), node), ());
        }
    }

    fn put_unit_check(&mut self, id: RolloutId, node: NodeId, check: Option<UnitCheck>) {
        if self.step(id, node).machine().unit_check != check {
            self.step_mut(id, node).machine_mut().unit_check = check;
        }
    }

    fn new_unit_check(&self) -> UnitCheck {
        UnitCheck { request: self.revision, due: self.clock() + ANSWER_LIMIT, has_passed: false }
    }

    /// Withdraws the request of a turn that ends, or that waits for a service again.
    pub(in crate::apply) fn forget_unit_check(&mut self, id: RolloutId, node: NodeId) {
        self.put_unit_check(id, node, None);
    }

    /// Whether a turn whose services are back must not finish yet. The first call asks for the check.
    pub(super) fn awaits_own_units(&mut self, owner: Owner, node: NodeId) -> bool {
        let Some(id) = self.patch_that_checks(owner, node) else { return false };
        let check = self.step(id, node).machine().unit_check.unwrap_or_else(|| self.new_unit_check());
        self.put_unit_check(id, node, Some(check));
        if check.has_passed {
            if !self.step(id, node).machine().needs_turn {
                self.include_in_unit_rounds(id, node);
            }
        } else if check.due <= self.clock() {
            self.end_turn(owner, node, Outcome::failed(UNIT_FAILED, Cause::UnitsUnknown));
        } else {
            self.state.deadlines.set(owner.deadline_of(node, Stage::Verify), check.due);
        }
        !check.has_passed
    }

    /// Whether commit point A must wait for a round that has begun after the turn's grant.
    pub(super) fn awaits_earlier_units(&mut self, owner: Owner, node: NodeId) -> bool {
        let Owner::Task(id) = owner else { return false };
        if self.state.tasks[&id].machines.unit_checks.ended_round.0 >= self.state.disruptions[&node].fence.0 {
            return false;
        }
        self.awaits_round(id, self.revision)
    }

    /// Whether only a round keeps the node's turn from commit point A.
    pub(super) fn waits_for_round(&self, id: RolloutId, node: NodeId) -> bool {
        self.step(id, node).machine().is_accepted && !self.state.tasks[&id].machines.unit_checks.awaited.is_empty()
    }

    /// Whether a patch that has no machine left must not succeed yet.
    pub(in crate::apply) fn awaits_last_units(&mut self, id: RolloutId) -> bool {
        self.awaits_round(id, self.state.tasks[&id].machines.unit_checks.due_from)
    }

    /// Begins a round for the machines that have passed no request since `since`, unless one is under way.
    fn awaits_round(&mut self, id: RolloutId, since: Revision) -> bool {
        let task = &self.state.tasks[&id];
        if task.machines.unit_checks.round != Revision(0) {
            return true;
        }
        let machines = machines_to_check(self.state, task, since);
        if machines.is_empty() || !task.is_moving() {
            return !machines.is_empty();
        }
        let check = self.new_unit_check();
        for (age, node) in machines {
            self.put_unit_check(id, node, Some(check));
            self.task_mut(id).machines.unit_checks.awaited.insert(node, age);
        }
        self.task_mut(id).machines.unit_checks.round = check.request;
        self.state.deadlines.set(DeadlineKey::UnitChecks(id), check.due);
        true
    }

    /// An answer to a request that is not open has no effect. `missing` are the suspect packages that the machine lacks.
    pub(in crate::apply) fn apply_unit_report(&mut self, node: NodeId, report: &UnitReport, missing: &[String]) {
        let id = report.rollout;
        let step = self.state.tasks.get(&id).and_then(|task| task.steps.get(&node));
        let open = step.and_then(|step| step.machine().unit_check).filter(|it| !it.has_passed);
        let Some(check) = open.filter(|check| check.request == report.request) else { return };
        let is_in_turn = self.state.task_of(node) == Some(id);
        let problem = Reason::from(report.problem.as_str());
        let is_asked = !versions_to_confirm(self.state, &self.state.tasks[&id], &self.state.nodes[&node]).is_empty();
        if is_asked && self.step(id, node).machine().missing != missing {
            self.step_mut(id, node).machine_mut().missing = missing.to_vec();
        }
        let mut lost = lost_versions(self.state, &self.state.tasks[&id], &self.state.nodes[&node], missing);
        match (is_in_turn, report.problem.is_empty()) {
            // INVARIANT I-91: the check has proved nothing about a version that the machine no longer has.
            (true, true) if !lost.is_empty() => {
                lost.truncate(MAX_NAMED_VERSIONS);
                let cause = Cause::VersionsGone { versions: lost.join(" ") };
                self.end_turn(Owner::Task(id), node, Outcome::failed("versions_changed", cause));
            }
            (true, true) => {
                self.put_unit_check(id, node, Some(UnitCheck { has_passed: true, ..check }));
                self.verify(node);
            }
            (true, false) => {
                let failure =
                    Failure { reason: UNIT_FAILED.to_owned(), detail: problem, output: report.output.clone() };
                self.end_turn(Owner::Task(id), node, Outcome::Failed(failure));
            }
            (false, true) => {
                self.stop_awaiting_units(id, node, Some(check.request));
                // ORDER: the turns that wait for this round must not install a version that stays suspect.
                if self.state.has(Feature::PatchRollbacks) {
                    self.follow_suspects(id);
                }
                self.follow_unit_checks(id);
            }
            (false, false) => {
                let logged = last_line_of(&report.output).map(|line| format!("{}: {line}", report.problem));
                self.pause_for_units(id, node, logged.map_or(problem, |text| text.as_str().into()));
            }
        }
    }

    /// Takes the machine out of the round, and gives it a new age.
    fn stop_awaiting_units(&mut self, id: RolloutId, node: NodeId, new_age: Option<Revision>) {
        self.forget_unit_check(id, node);
        let checks = &mut self.task_mut(id).machines.unit_checks;
        if let Some((old_age, new_age)) = checks.awaited.remove(&node).zip(new_age) {
            checks.by_age.remove(&(old_age, node));
            checks.by_age.insert((new_age, node), ());
        }
    }

    /// After `resume`, the next round asks this machine first.
    fn pause_for_units(&mut self, id: RolloutId, node: NodeId, problem: Reason) {
        self.stop_awaiting_units(id, node, Some(Revision(0)));
        self.task_mut(id).machines.unit_checks.broken = Some((node, problem.clone()));
        self.emit_task_step(id, node, StepChange::WentBad(problem.clone()));
        self.pause_task(id, PauseCause::MemberUnhealthy);
        let harm = if problem == Cause::UnitsUnknown.into() { Harm::Other } else { Harm::OfPackages };
        self.suspect_versions_of(id, node, &problem, harm);
    }

    pub(in crate::apply) fn time_out_unit_checks(&mut self, id: RolloutId) {
        let awaited = &self.state.tasks[&id].machines.unit_checks.awaited;
        let silent = awaited.keys().copied().find(|node| can_check_units(self.state, *node));
        match silent {
            Some(silent) => self.pause_for_units(id, silent, Cause::UnitsUnknown.into()),
            None => self.follow_unit_checks(id),
        }
    }

    /// Ends the round of a patch that pauses or ends, without a result.
    pub(in crate::apply) fn cancel_unit_checks(&mut self, id: RolloutId) {
        let checks = &self.state.tasks[&id].machines.unit_checks;
        if checks.round != Revision(0) {
            let awaited: Vec<NodeId> = checks.awaited.keys().copied().collect();
            awaited.into_iter().for_each(|node| self.stop_awaiting_units(id, node, None));
            self.task_mut(id).machines.unit_checks.round = Revision(0);
            self.state.deadlines.clear(&DeadlineKey::UnitChecks(id));
        }
    }

    /// No check from before a pause counts for the end of the patch.
    pub(in crate::apply) fn renew_unit_checks(&mut self, id: RolloutId) {
        let revision = self.revision;
        let checks = &mut self.task_mut(id).machines.unit_checks;
        if !checks.by_age.is_empty() {
            (checks.due_from, checks.broken) = (revision, None);
        }
    }

    /// Drops the machines from the round that other work has taken, and lets the turns go on once the others have answered.
    pub(in crate::apply) fn follow_unit_checks(&mut self, id: RolloutId) {
        let checks = &self.state.tasks[&id].machines.unit_checks;
        let round = checks.round;
        let taken = checks.awaited.keys().copied().filter(|node| !can_check_units(self.state, *node));
        taken.collect::<Vec<NodeId>>().into_iter().for_each(|node| self.stop_awaiting_units(id, node, None));
        if round == Revision(0) || !self.state.tasks[&id].machines.unit_checks.awaited.is_empty() {
            return;
        }
        self.cancel_unit_checks(id);
        self.task_mut(id).machines.unit_checks.ended_round = round;
        for node in self.state.tasks[&id].in_flight.values().copied().collect::<Vec<NodeId>>() {
            let is_before_a =
                self.state.task_of(node) == Some(id) && self.state.disruptions[&node].stage == Stage::Ready;
            if is_before_a {
                self.repeat_commit_point(node);
            }
        }
    }
}
