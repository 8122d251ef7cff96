//! When each step of a finished rollout held its token, according to the cluster.

use std::time::Duration;

use anyhow::{Context, Result};
use rollcall_proto::v1;

/// One step, from its last grant to its success, in cluster time.
#[derive(Debug, Clone)]
pub struct Turn {
    pub node: String,
    pub from: Duration,
    pub to: Duration,
}

/// The turns of a rollout that has succeeded, in the order of their grants.
pub fn turns(rollout: &v1::Rollout) -> Result<Vec<Turn>> {
    let turn = |step: &v1::Step| {
        let at = |phase: v1::Phase| {
            let entered = step.history.iter().rev().find(|time| time.phase() == phase)?.entered_at.as_ref()?;
            Some(Duration::from_millis(entered.cluster_time_ms))
        };
        Some(Turn { node: step.node_name.clone(), from: at(v1::Phase::Granted)?, to: at(v1::Phase::Succeeded)? })
    };
    rollout.steps.iter().map(|step| turn(step).with_context(|| format!("{} had no turn", step.node_name))).collect()
}

/// The wave of each turn, from 0. As in a plan, a step is one wave behind the latest that had ended before its grant.
pub fn waves(turns: &[Turn]) -> Vec<usize> {
    let mut waves = Vec::with_capacity(turns.len());
    for turn in turns {
        let ended = turns.iter().zip(&waves).filter(|(earlier, _)| earlier.to <= turn.from);
        waves.push(ended.map(|(_, wave)| wave + 1).max().unwrap_or(0));
    }
    waves
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn step_is_one_wave_behind_those_that_ended_before_it() {
        let turn =
            |(from, to)| Turn { node: String::new(), from: Duration::from_secs(from), to: Duration::from_secs(to) };
        assert_eq!(waves(&[(0, 10), (10, 20), (10, 23), (20, 30), (23, 33), (31, 40)].map(turn)), [0, 1, 1, 2, 2, 3]);
    }
}
