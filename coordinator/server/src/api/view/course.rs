//! How far a rollout is, what it changes, and what lies ahead. Each part reads many steps, so it is computed at most once.

use std::sync::OnceLock;

use rollcall_proto::v1;
use rollcall_rollout::{Group, Phase, PlannedRound, Rollout, State, Way, waves_ahead};

use super::count;
use crate::messages::convert;

/// BOUND: the nodes that a wave names.
const NAMED_IN_WAVE: usize = 8;

/// What is known of one rollout at one revision.
#[derive(Default)]
pub struct Course {
    steps_back: OnceLock<Progress>,
    notes: OnceLock<Vec<v1::PlanNote>>,
    waves: OnceLock<Vec<v1::Wave>>,
}

/// The steps in a rollout's present direction.
#[derive(Debug, Clone, Copy, Default)]
pub struct Progress {
    pub done_count: usize,
    pub step_count: usize,
}

impl Course {
    pub fn progress(&self, rollout: &Rollout) -> Progress {
        if rollout.going_back.is_none() {
            let done_count = rollout.tally.of_any(&[Phase::Succeeded, Phase::Skipped]) - rollout.left_count() as usize;
            return Progress { done_count, step_count: rollout.steps.len() };
        }
        *self.steps_back.get_or_init(|| {
            let back = || rollout.steps.values().filter(|step| step.way == Way::Back);
            let done_count = back().filter(|step| step.phase == Phase::Succeeded).count();
            Progress { done_count, step_count: back().count() }
        })
    }

    /// Adds what the rollout changes and its next waves to its summary.
    pub fn add_outlook(&self, summary: &mut v1::GroupSummary, state: &State, group: &Group, rollout: &Rollout) {
        if let Some(head) = &mut summary.rollout {
            head.notes.clone_from(self.notes.get_or_init(|| convert::rollout_notes(state, rollout)));
        }
        let waves = || waves_ahead(state, rollout).iter().map(|round| wave(group, rollout, round)).collect();
        summary.waves.clone_from(self.waves.get_or_init(waves));
        let in_waves: u32 = summary.waves.iter().map(|wave| count(wave.nodes.len()) + wave.more_nodes).sum();
        let queued_count = if rollout.is_active() { count(rollout.queue.len()) } else { 0 };
        summary.steps_after_waves = queued_count.saturating_sub(in_waves);
    }
}

fn wave(group: &Group, rollout: &Rollout, round: &PlannedRound) -> v1::Wave {
    v1::Wave {
        nodes: round.steps.iter().take(NAMED_IN_WAVE).map(|step| step.node.to_string()).collect(),
        more_nodes: count(round.steps.len().saturating_sub(NAMED_IN_WAVE)),
        canary: is_canary(group, rollout, round.batch),
        awaits_promotion: round.awaits_promotion,
    }
}

pub fn is_canary(group: &Group, rollout: &Rollout, batch: u32) -> bool {
    group.policy.canary > 0 && batch == 0 && rollout.going_back.is_none()
}
