//! The rules of feature level 2. Below that level, entries are applied as in version 0.1.0.

use rollcall_ident::{BootId, GroupName, NodeId, RolloutId};

use super::Transition;
use crate::planted::{Planted, is_planted};
use crate::policy::KillAction;
use crate::report::CheckedStatus;
use crate::state::{PauseCause, Phase, SkipCause, StepFailure, StepNotes};
use crate::{Event, Map, Rejection};

/// BOUND: earlier boot ids kept for each node. It takes that many to recognise as many clones that connect in turn.
const MAX_FORMER_BOOTS: usize = 32;

impl Transition<'_> {
    pub(super) fn has_level_2(&self) -> bool {
        self.state.feature_level >= 2
    }

    pub(super) fn notes(&self, id: RolloutId, node: NodeId) -> StepNotes {
        self.state.added().steps.get(&(id, node)).cloned().unwrap_or_default()
    }

    /// Changes the notes of a step.
    pub(super) fn note(&mut self, id: RolloutId, node: NodeId, change: impl FnOnce(&mut StepNotes)) {
        let mut notes = self.notes(id, node);
        change(&mut notes);
        self.state.added.0.steps.put((id, node), Some(notes));
    }

    /// Resets a step's notes for a new attempt. An operator's `--skip-drain` stays in effect.
    pub(super) fn forget_attempt(&mut self, id: RolloutId, node: NodeId) {
        if self.has_level_2() {
            let skips_hooks = self.notes(id, node).skips_hooks;
            self.state.added.0.steps.put((id, node), Some(StepNotes { skips_hooks, ..StepNotes::default() }));
        }
    }

    /// Removes the notes of a rollout that is dropped from the state.
    pub(super) fn forget_notes(&mut self, id: RolloutId) {
        let range = (id, NodeId([0; 16]))..=(id, NodeId([u8::MAX; 16]));
        let nodes: Vec<NodeId> = self.state.added().steps.range(range).map(|((_, node), _)| *node).collect();
        for node in nodes {
            self.state.added.0.steps.remove(&(id, node));
        }
        self.state.added.0.left_out.remove(&id);
        self.state.added.0.needs_machine.remove(&id);
    }

    /// Handles the end of `min_healthy_time`. The last good sample may be old, so the agent is asked for another health
    /// check if it supports that. A good result completes the soak.
    pub(super) fn end_soak(&mut self, id: RolloutId, node: NodeId) {
        let confirms = self.notes(id, node).confirms_health;
        if self.has_level_2() {
            self.state.added.0.unconfirmed.put(node, (!confirms).then_some(()));
        }
        let has_soak = self.policy_of(id).min_healthy_time.0 > 0;
        if confirms && !has_soak {
            // The sample that began the soak has just ended.
            self.note(id, node, |notes| notes.is_confirmed = true);
        }
        if !confirms || !has_soak || is_planted(Planted::SilenceCounts) {
            return self.note_soaked(id, node);
        }
        let revision = self.revision;
        self.note(id, node, |notes| notes.confirmation_asked = Some(revision));
        if let Some(group) = self.state.rollouts.get(&id).map(|rollout| rollout.group.clone()) {
            self.touch(&group);
        }
    }

    /// Discards the confirmation when the soak restarts after a bad sample or with a new process.
    pub(super) fn forget_confirmation(&mut self, id: RolloutId, node: NodeId) {
        if self.state.added().steps.contains_key(&(id, node)) {
            self.note(id, node, |notes| (notes.confirmation_asked, notes.is_confirmed) = (None, false));
        }
    }

    pub(super) fn apply_checked_status(&mut self, node: NodeId, report: &CheckedStatus) -> Result<(), Rejection> {
        self.update_service(node, &report.status)?;
        self.note_lock_check(node, report);
        let group = &report.status.group;
        let Some(id) = self.state.tokens.get(&node).filter(|token| token.group == *group).map(|token| token.rollout)
        else {
            return Ok(());
        };
        let before = self.notes(id, node);
        let is_soaked = self.step(id, node).is_soaked;
        let is_confirmed = before.confirmation_asked.is_some() && before.confirmation_asked == report.confirmed;
        let after = StepNotes {
            // This can't change once the soak is complete.
            confirms_health: if is_soaked { before.confirms_health } else { report.confirmed.is_some() },
            confirmation_asked: before.confirmation_asked.filter(|_| !is_confirmed),
            is_confirmed: before.is_confirmed || is_confirmed,
            hook_says: report.hook_says.clone(),
            ..before.clone()
        };
        if after != before {
            self.state.added.0.steps.put((id, node), Some(after));
            self.touch(group);
        }
        if is_confirmed {
            self.note_soaked(id, node);
        }
        Ok(())
    }

    /// Records that the service was killed, which may have lost data.
    pub(super) fn note_killed(&mut self, id: RolloutId, node: NodeId) {
        if !self.has_level_2() || self.notes(id, node).was_killed {
            return;
        }
        self.note(id, node, |notes| notes.was_killed = true);
        let Some(group) = self.state.rollouts.get(&id).map(|rollout| rollout.group.clone()) else { return };
        let name = self.state.name_of(node);
        self.emit(Event::ServiceKilled { rollout: id, group, node, name });
    }

    /// Applies `kill_action` after a step. The next node would probably be killed too.
    pub(super) fn apply_kill_action(&mut self, id: RolloutId, node: NodeId) {
        let Some(rollout) = self.state.rollouts.get(&id).filter(|rollout| rollout.status.is_moving()) else { return };
        let pauses = self.state.kill_action(&rollout.group) == KillAction::Pause;
        if pauses && !rollout.queue.is_empty() && self.notes(id, node).was_killed {
            self.add_pause_cause(id, PauseCause::ServiceKilled);
        }
    }

    pub(super) fn note_former_boot(&mut self, node: NodeId, boot_id: BootId) {
        if self.has_level_2() {
            let earlier = self.state.added().former_boots.get(&node).into_iter().flatten().copied();
            let boots = [boot_id].into_iter().chain(earlier).take(MAX_FORMER_BOOTS).collect();
            self.state.added.0.former_boots.insert(node, boots);
        }
    }

    /// Removes the notes of a node that has left the registry.
    pub(super) fn forget_node(&mut self, node: NodeId) {
        let added = &mut self.state.added.0;
        added.former_boots.remove(&node);
        added.unconfirmed.remove(&node);
        added.left_behind.remove(&node);
    }

    /// Whether a failure counts against the release: it was started and did not become healthy.
    pub(super) fn blames_release(&self, failure: Option<&StepFailure>) -> bool {
        let was_started = |failure: &StepFailure| matches!(failure.phase, Phase::Starting | Phase::Verifying);
        failure.is_some_and(|failure| !self.has_level_2() || was_started(failure))
    }

    /// Saves the members that were skipped before this rollout began.
    pub(super) fn keep_left_out(&mut self, id: RolloutId, left_out: &Map<NodeId, ()>) {
        if self.has_level_2() && !left_out.is_empty() {
            self.state.added.0.left_out.insert(id, left_out.keys().copied().collect());
        }
    }

    /// Skips the members that an operator has left out. A catch-up for another member must not move them.
    pub(super) fn skip_left_out(&mut self, id: RolloutId, left_out: &Map<NodeId, ()>) {
        for node in left_out.keys() {
            if self.has_level_2()
                && self.state.rollouts.get(&id).is_some_and(|rollout| rollout.steps.contains_key(node))
            {
                self.skip_step(id, *node, SkipCause::Operator);
            }
        }
    }

    /// Restores the skipped members after a rollout was rolled back or denied.
    pub(super) fn restore_left_out(&mut self, id: RolloutId, name: &GroupName) {
        let Some(nodes) = self.state.added.0.left_out.remove(&id) else { return };
        if let Some(group) = self.state.groups.get_mut(name) {
            nodes
                .into_iter()
                .filter(|node| group.members.contains_key(node))
                .for_each(|node| group.left_out.insert(node, ()));
        }
    }

    /// Makes a step skip `ready-to-update` and `drain`, in this and later attempts.
    pub(super) fn skip_hooks_of(&mut self, id: RolloutId, node: NodeId) {
        self.note(id, node, |notes| notes.skips_hooks = true);
        self.go_past_hooks(id, node);
    }

    /// Advances a step past the hooks that it skips. The checks of the commit points still apply.
    pub(super) fn go_past_hooks(&mut self, id: RolloutId, node: NodeId) {
        if !self.notes(id, node).skips_hooks {
            return;
        }
        for (phase, next, hook) in
            [(Phase::Preparing, Phase::Draining, "ready-to-update"), (Phase::Draining, Phase::Stopping, "drain")]
        {
            let step = self.step(id, node);
            if step.phase != phase || step.turn.is_some() {
                continue;
            }
            let Some(group) = self.state.rollouts.get(&id).map(|rollout| rollout.group.clone()) else { return };
            let (name, timeout) = (self.state.name_of(node), format!("an operator skips {hook}"));
            self.emit(Event::StepForced { rollout: id, group, node, name, timeout });
            self.pass_commit_point(id, node, next);
        }
    }

    /// Orders the agents of stopping steps to kill the service. Returns the number of steps.
    pub(super) fn ask_for_kill(&mut self, id: RolloutId, node: Option<NodeId>) -> usize {
        let waiting: Vec<NodeId> = self
            .in_flight(id)
            .into_iter()
            .filter(|other| node.is_none_or(|node| node == *other))
            .filter(|other| self.step(id, *other).phase == Phase::Stopping && !self.notes(id, *other).kill_asked)
            .collect();
        for node in &waiting {
            self.note(id, *node, |notes| notes.kill_asked = true);
            let Some(group) = self.state.rollouts.get(&id).map(|rollout| rollout.group.clone()) else { continue };
            let (name, timeout) = (self.state.name_of(*node), "an operator has the process killed".to_owned());
            self.emit(Event::StepForced { rollout: id, group, node: *node, name, timeout });
        }
        waiting.len()
    }
}
