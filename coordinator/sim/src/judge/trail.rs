//! Checks one group's events in log order. Each grant and commit point must be legal given the log so far, and a step
//! may advance only on its node's reports under its fence.
//!
//! This module builds its own model from the events alone. It does not use the product's gates.

use std::collections::{BTreeMap, BTreeSet};

use rollcall_ident::{Fence, RolloutId};
use rollcall_rollout::{
    ChainedRecord, Event, HistoryRecord, JobKind, LockChange, LockPhase, PauseCause, Phase, RolloutKind, RolloutStatus,
    StepChange, TaskEvent,
};

use super::Violation;
use super::trail_in_place::{check_finalization, check_swap, note_free_members};
use super::trail_placement::PlacementTrail;
use super::trail_state::{LoggedRollout, LoggedStep, Member};
use super::witness::Witness;
use crate::placement::Budgets;

/// The limits of a group's policy.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limits {
    /// The most steps at once.
    pub max_parallel: usize,
    /// The most members down at once.
    pub max_unavailable: usize,
    /// The length of the soak.
    pub min_healthy_ms: u64,
    /// The budgets for sets and domains, in a run whose members have places.
    pub budgets: Option<Budgets>,
    /// The members go in the order of their names. Places change that, and a schedule passes over members in trouble.
    pub is_by_name: bool,
}

/// The model of one group, built from the records read so far.
pub struct Trail {
    group: &'static str,
    limits: Limits,
    /// The revision of the last record checked.
    last: u64,
    /// Records waiting for their predecessor, by the predecessor's revision.
    ahead: BTreeMap<u64, ChainedRecord>,
    members: BTreeMap<String, Member>,
    rollouts: BTreeMap<RolloutId, LoggedRollout>,
    /// Tokens returned since the last call of `take_given_back`.
    given_back: Vec<Fence>,
    /// Soaks completed since the last call of `take_soaked`.
    soaked: Vec<Fence>,
    placement: Option<PlacementTrail>,
}

/// The record being checked.
struct Entry<'a> {
    record: &'a HistoryRecord,
    /// The nodes whose phase this record forces.
    forced: BTreeSet<&'a str>,
}

impl Entry<'_> {
    fn is_from_operator(&self) -> bool {
        is_operator(&self.record.actor.0)
    }

    fn now_ms(&self) -> u64 {
        self.record.stamp.cluster_time.0
    }

    fn violation(&self, rule: &str, what: impl std::fmt::Display) -> Violation {
        Violation::new(rule, format_args!("revision {}: {what}", self.record.revision))
    }
}

impl Trail {
    /// Creates the trail of `group`.
    #[must_use]
    pub fn new(group: &'static str, limits: Limits) -> Self {
        let (members, rollouts) = (BTreeMap::new(), BTreeMap::new());
        Self {
            group,
            limits,
            soaked: Vec::new(),
            placement: limits.budgets.map(|budgets| PlacementTrail::new(group, budgets)),
            last: 0,
            ahead: BTreeMap::new(),
            members,
            rollouts,
            given_back: Vec::new(),
        }
    }

    /// Checks a record, and any later records that were waiting for it.
    pub fn observe(&mut self, record: &ChainedRecord, witness: &Witness) -> Vec<Violation> {
        if record.record.revision.0 <= self.last {
            return Vec::new();
        }
        self.ahead.entry(record.previous.revision.0).or_insert_with(|| record.clone());
        let mut found = Vec::new();
        while let Some(next) = self.ahead.remove(&self.last) {
            self.last = next.record.revision.0;
            self.take(&next.record, witness, &mut found);
        }
        found
    }

    pub(super) fn placement(&mut self) -> Option<&mut PlacementTrail> {
        self.placement.as_mut()
    }

    /// The fences of the steps whose soak completed since the last call.
    pub fn take_soaked(&mut self) -> Vec<Fence> {
        std::mem::take(&mut self.soaked)
    }

    /// The tokens returned since the last call.
    pub fn take_given_back(&mut self) -> Vec<Fence> {
        std::mem::take(&mut self.given_back)
    }

    /// The number of records still waiting for their predecessor.
    #[must_use]
    pub fn missing(&self) -> usize {
        self.ahead.len()
    }

    fn take(&mut self, record: &HistoryRecord, witness: &Witness, found: &mut Vec<Violation>) {
        let forced = record.events.iter().filter_map(|event| match event {
            Event::StepForced { name, .. } => Some(name.as_str()),
            _ => None,
        });
        let entry = Entry { record, forced: forced.collect() };
        let own = self.group;
        let is_ours = |event: &&Event| {
            matches!(event, Event::NodeReturning { .. }) || event.group().is_none_or(|group| group.as_str() == own)
        };
        self.members.iter_mut().for_each(|(name, member)| member.has_failed_undrain = witness.has_failed_undrain(name));
        for event in &record.events {
            // Another group's reboot may leave this group's service unverified too.
            if let Event::StepEntered { name, phase: Phase::Draining, .. } = event
                && !is_ours(&event)
            {
                self.member(name).is_unfinished = true;
            }
            match event {
                Event::StepFailed { name, phase: Phase::Rebooting, .. } => self.member(name).has_failed_reboot = true,
                Event::NodeRebooted { name, .. } => {
                    let member = self.member(name);
                    member.is_unfinished |= std::mem::take(&mut member.has_failed_reboot);
                }
                _ => {}
            }
        }
        for event in record.events.iter().filter(is_ours) {
            let broken = self.placement.as_mut().and_then(|it| it.follow(record, event, &self.members, &self.rollouts));
            found.extend(broken.map(|(rule, what)| entry.violation(rule, what)));
            self.follow_members(&entry, event, found);
            self.follow_rollouts(&entry, event, found);
            self.follow_steps(&entry, event, witness, found);
        }
        note_free_members(&mut self.members, &self.rollouts);
        found.extend(record.events.iter().filter_map(|event| self.check_failure_handled(&entry, event)));
        let broken = self.placement.as_mut().and_then(|placement| placement.end_record(record));
        found.extend(broken.map(|(rule, what)| entry.violation(rule, what)));
    }

    fn member(&mut self, name: &impl ToString) -> &mut Member {
        self.members.entry(name.to_string()).or_default()
    }

    fn follow_members(&mut self, entry: &Entry<'_>, event: &Event, found: &mut Vec<Violation>) {
        let now_ms = entry.now_ms();
        match event {
            Event::SessionOpened { name, epoch, .. } => {
                let member = self.member(name);
                if epoch.0 <= member.epoch {
                    let what = format!("a session of {name} has the epoch {epoch}, after {}", member.epoch);
                    found.push(entry.violation("I-22", what));
                }
                member.epoch = epoch.0;
                member.is_present = true;
                member.refresh(now_ms);
            }
            Event::SessionClosed { name, .. } => {
                let member = self.member(name);
                member.is_present = false;
                member.refresh(now_ms);
            }
            Event::HealthChanged { name, to, .. } => {
                let member = self.member(name);
                member.is_healthy = *to == rollcall_rollout::Health::Healthy;
                member.refresh(now_ms);
            }
            Event::ReleaseChanged { name, to, .. } => self.member(name).release.clone_from(to),
            Event::NodeHeld { name, .. } => self.member(name).is_held = true,
            Event::NodeReleased { name, .. } => self.member(name).is_held = false,
            Event::NodeTakenOut { name, .. } => {
                let member = self.member(name);
                (member.is_out, member.is_returning) = (true, false);
            }
            Event::NodeReturning { name, .. } => self.member(name).is_returning = true,
            Event::NodeBroughtIn { name, .. } => {
                let member = self.member(name);
                (member.is_out, member.is_drained, member.is_returning) = (false, false, false);
            }
            Event::Task(task) => found.extend(self.follow_task(task).map(|(rule, what)| entry.violation(rule, what))),
            Event::Lock { name, change, .. } => {
                found.extend(self.follow_lock(name.as_str(), *change).map(|(rule, what)| entry.violation(rule, what)))
            }
            _ => {}
        }
    }

    /// Returns the rule that a lock violates at its grant or at a commit point, if any.
    fn follow_lock(&mut self, node: &str, change: LockChange) -> Option<(&'static str, String)> {
        let member = self.member(&node);
        let phase = match change {
            LockChange::Entered(phase) => phase,
            LockChange::Released | LockChange::TakenOver => LockPhase::Waiting,
            _ => return None,
        };
        member.is_locked = phase.is_held();
        member.is_unfinished |= member.is_locked;
        let what = format!("the lock of {node} is {phase}");
        match (phase, member.token, member.is_held) {
            (
                LockPhase::Waiting
                | LockPhase::Verifying
                | LockPhase::Finishing
                | LockPhase::TurningBack
                | LockPhase::Revoked,
                ..,
            ) => None,
            (_, Some(held), _) => Some(("I-02", format!("{what}, and it holds {held}"))),
            (_, _, true) => Some(("R8", format!("{what}, and an operator holds it"))),
            _ => None,
        }
    }

    /// Returns the rule that a task's turn violates at its grant or at a commit point, if any. It counts like a lock.
    fn follow_task(&mut self, event: &TaskEvent) -> Option<(&'static str, String)> {
        let (_, name, change) = event.step()?;
        let id = event.rollout;
        let member = self.member(name);
        let phase = match change {
            StepChange::Entered(phase) => *phase,
            StepChange::Failed(_) => Phase::Failed,
            StepChange::Skipped(_) | StepChange::Left(_) => Phase::Skipped,
            StepChange::Granted(_)
            | StepChange::SetBack(_)
            | StepChange::Forced(_)
            | StepChange::Revoked(_)
            | StepChange::Killed(_)
            | StepChange::WentBad(_) => return None,
        };
        member.is_drained |= (event.kind, phase) == (JobKind::Drain, Phase::Succeeded);
        if !phase.holds_token() {
            member.task.take_if(|task| *task == id);
            return None;
        }
        member.is_unfinished = true;
        let other = member.task.replace(id).filter(|other| *other != id);
        let what = format!("{name} is {phase} in {id}");
        match (other, member.token) {
            _ if matches!(phase, Phase::Rebooting | Phase::Verifying) => None,
            (Some(other), _) => Some(("R11", format!("{what}, in the middle of {other}"))),
            (_, Some(held)) => Some(("I-02", format!("{what}, and it holds {held}"))),
            _ => member.is_held.then(|| ("R8", format!("{what}, and an operator holds it"))),
        }
    }

    fn follow_rollouts(&mut self, entry: &Entry<'_>, event: &Event, found: &mut Vec<Violation>) {
        match event {
            Event::RolloutStarted { rollout, target, kind, .. } => {
                let finalizes = *kind == RolloutKind::Finalize;
                let target = Some(target.clone());
                self.rollouts.insert(*rollout, LoggedRollout { target, finalizes, ..LoggedRollout::default() });
            }
            Event::RolloutPaused { rollout, cause, .. } => {
                self.rollouts.entry(*rollout).or_default().causes.insert(*cause);
            }
            Event::RolloutResumed { rollout, .. } => {
                self.rollouts.entry(*rollout).or_default().causes.clear();
                if !entry.is_from_operator() {
                    let what = format!("{rollout} was resumed by {}, who is not an operator", entry.record.actor.0);
                    found.push(entry.violation("R8", what));
                }
            }
            Event::RollbackBegun { rollout, .. } => {
                let logged = self.rollouts.entry(*rollout).or_default();
                logged.goes_back = true;
                logged.causes.retain(|cause| *cause == PauseCause::Operator);
            }
            Event::RolloutEnded { rollout, status, .. } => {
                let logged = self.rollouts.entry(*rollout).or_default();
                if logged.is_ended {
                    found.push(entry.violation("R9", format_args!("{rollout} ends once more")));
                }
                logged.is_ended = true;
                let left = logged.steps.iter().find(|(_, step)| step.is_left_behind());
                if let Some((node, step)) = left.filter(|_| *status == RolloutStatus::RolledBack) {
                    let what = format!("{rollout} is back, and {node}, which it had taken down, is {}", step.phase);
                    found.push(entry.violation("R10", what));
                }
            }
            _ => {}
        }
    }

    fn follow_steps(&mut self, entry: &Entry<'_>, event: &Event, witness: &Witness, found: &mut Vec<Violation>) {
        match event {
            Event::StepQueued { rollout, name, .. } => {
                let logged = self.rollouts.entry(*rollout).or_default();
                let is_rollback = logged.goes_back;
                let step = logged.steps.entry(name.to_string()).or_default();
                if step.phase.holds_token() {
                    found.push(entry.violation("R12", format_args!("{name} is queued while it is {}", step.phase)));
                }
                (step.phase, step.is_rollback) = (Phase::Queued, is_rollback);
            }
            Event::TokenGranted { rollout, name, fence, .. } => {
                let name = name.to_string();
                found.extend(self.check_grant(*rollout, &name, *fence).map(|(rule, what)| entry.violation(rule, what)));
                let logged = self.rollouts.entry(*rollout).or_default();
                let step = logged.steps.entry(name.clone()).or_default();
                step.fence = *fence;
                if !step.is_rollback {
                    step.forward = *fence;
                }
                let member = self.member(&name);
                (member.token, member.highest_fence) = (Some(*fence), *fence);
            }
            Event::StepEntered { rollout, name, phase, .. } => {
                let name = name.to_string();
                found.extend(self.check_transition(entry, *rollout, &name, *phase, witness));
                let release = self.member(&name).release.clone();
                let logged = self.rollouts.entry(*rollout).or_default();
                let step = logged.steps.entry(name).or_default();
                if !step.is_disturbed {
                    step.had_target = release == logged.target;
                    step.had_no_release = release.is_none() && logged.target.is_some();
                }
                step.enter(*phase, entry.now_ms());
            }
            Event::StepSoaked { rollout, name, .. } => {
                self.soaked.extend(self.step(*rollout, name.as_str()).map(|step| step.fence));
                found.extend(self.check_soak(entry, *rollout, &name.to_string()));
            }
            Event::TokenEnded { rollout, name, fence, .. } => {
                let left = self.step(*rollout, name.as_str()).map(|step| step.left).unwrap_or_default();
                let member = self.member(name);
                member.token = None;
                let (is_present, fence) = (member.is_present, *fence);
                // A step that failed or was skipped may have lost its token without its node knowing.
                let phase = self.step(*rollout, name.as_str()).map(|step| step.phase);
                self.member(name).is_unfinished = phase != Some(Phase::Succeeded);
                if matches!(phase, Some(Phase::Queued | Phase::Succeeded)) {
                    self.given_back.push(fence);
                }
                if !is_present && !entry.is_from_operator() && left.is_some_and(|left| left >= Phase::Draining) {
                    let what = format!("{name} lost its token {fence} while away, without an operator command");
                    found.push(entry.violation("I-07", what));
                }
            }
            _ => {}
        }
    }

    fn step(&self, rollout: RolloutId, node: &str) -> Option<&LoggedStep> {
        self.rollouts.get(&rollout).and_then(|logged| logged.steps.get(node))
    }

    /// The rule that a grant violates, if any.
    fn check_grant(&self, id: RolloutId, node: &str, fence: Fence) -> Option<(&'static str, String)> {
        let fresh = Member::default();
        let member = self.members.get(node).unwrap_or(&fresh);
        let what = format!("{node} is granted a token of {id}");
        if fence <= member.highest_fence {
            return Some(("R2", format!("{what} with fence {fence}, after {}", member.highest_fence)));
        }
        if let Some(held) = member.token {
            return Some(("I-02", format!("{what}, and holds {held}")));
        }
        if let Some(task) = member.task {
            return Some(("R11", format!("{what}, in the middle of {task}")));
        }
        if member.is_held {
            return Some(("R8", format!("{what}, and an operator holds it")));
        }
        let logged = self.rollouts.get(&id)?;
        if logged.is_ended {
            return Some(("R9", format!("{what}, which has ended")));
        }
        let others = self.members.iter().filter(|(name, other)| *name != node && other.token.is_some());
        if others.clone().count() >= self.limits.max_parallel {
            let others: Vec<_> = others.map(|(name, _)| name).collect();
            return Some(("R4", format!("{what} while {others:?} hold theirs")));
        }
        // `PlacementTrail` checks the order with sets, domains and roles.
        let is_by_name = self.limits.is_by_name;
        if let Some(before) = logged.turn_before(node, &self.members).filter(|_| is_by_name) {
            return Some(("R10", format!("{what} on the way back, before {before}, which was updated after it")));
        }
        if let Some(ahead) = logged.turn_ahead(node, &self.members).filter(|_| is_by_name) {
            return Some(("R4", format!("{what}, and it is {ahead}'s turn")));
        }
        logged.pause().map(|why| ("I-08", format!("{what}, {why}")))
    }

    /// Checks a step's transition to `phase`.
    fn check_transition(
        &self,
        entry: &Entry<'_>,
        id: RolloutId,
        node: &str,
        phase: Phase,
        witness: &Witness,
    ) -> Option<Violation> {
        let fresh = LoggedStep::default();
        let step = self.step(id, node).unwrap_or(&fresh);
        if (step.phase, phase) == (Phase::Queued, Phase::Succeeded) && witness.has_swapped(node) {
            return check_swap(node, &self.members[node]).map(|what| entry.violation("R8", what));
        }
        if let Some(what) = self.rollouts.get(&id).and_then(|logged| check_finalization(logged, phase, &self.members)) {
            return Some(entry.violation("I-69", what));
        }
        if !step.may_become(phase) {
            return Some(entry.violation("R12", format_args!("{id} {node}: {} becomes {phase}", step.phase)));
        }
        let needed: &[&str] = match (step.phase, phase) {
            (_, Phase::Preparing) => &["accepted", "prepared"],
            (_, Phase::Draining) => &["prepared"],
            (_, Phase::Stopping) => &["drained"],
            (Phase::Stopping, Phase::Installing) => &["stopped"],
            (_, Phase::Rebooting) => &["reboot_begun"],
            (_, Phase::Starting) => &["installed", "started"],
            (_, Phase::Verifying) => &["started"],
            (_, Phase::Succeeded) => &["finished"],
            _ => &[],
        };
        let is_done = needed.is_empty() || witness.has_reported(node, step.fence, needed);
        if !is_done && !entry.forced.contains(node) {
            let fence = step.fence;
            return Some(
                entry.violation("I-04", format_args!("{id} {node} is {phase} under {fence}; it never reported that")),
            );
        }
        match phase {
            Phase::Draining | Phase::Stopping => {
                let why = self.rollouts.get(&id)?.pause()?;
                Some(entry.violation("I-08", format_args!("{id} {node} is {phase}, {why}")))
            }
            Phase::Succeeded => self.check_soak(entry, id, node),
            _ => None,
        }
    }

    /// Checks that the log shows the node healthy for the whole soak.
    fn check_soak(&self, entry: &Entry<'_>, id: RolloutId, node: &str) -> Option<Violation> {
        let verifying_ms = self.step(id, node).map_or(0, |step| step.since_ms);
        let well_ms = self.members.get(node).and_then(|member| member.well_since_ms);
        let since_ms = well_ms.map(|since| since.max(verifying_ms));
        let soaked_ms = since_ms.map(|since| entry.now_ms().saturating_sub(since));
        let is_proved = soaked_ms.is_some_and(|soaked| soaked >= self.limits.min_healthy_ms);
        (!is_proved)
            .then(|| entry.violation("I-05", format_args!("{id} {node} completed its soak after {soaked_ms:?} ms")))
    }

    /// Checks that a failure paused, ended or rolled back the rollout, or led to a retry.
    fn check_failure_handled(&self, entry: &Entry<'_>, event: &Event) -> Option<Violation> {
        let (rollout, name, is_tried_again) = match event {
            Event::StepFailed { rollout, name, .. } => {
                let step = self.step(*rollout, name.as_str());
                (rollout, name, step.is_some_and(|step| step.phase != Phase::Failed))
            }
            Event::MemberWentBad { rollout, name, .. } => (rollout, name, false),
            _ => return None,
        };
        let logged = self.rollouts.get(rollout)?;
        let is_handled = logged.is_ended || logged.goes_back || !logged.causes.is_empty();
        (!is_handled && !is_tried_again)
            .then(|| entry.violation("R7", format_args!("{name} failed, but {rollout} continues")))
    }
}

/// Whether this actor is one of the simulator's operators.
pub(super) fn is_operator(actor: &str) -> bool {
    actor.starts_with("op-")
}

#[cfg(test)]
#[path = "trail_test.rs"]
mod tests;
