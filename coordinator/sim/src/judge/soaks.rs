//! Checks each completed soak against the health samples that the node really took.
//!
//! INVARIANT I-05: a soak starts with a good sample. It is complete only when a later good sample of the same process
//! ends `min_healthy_time` or more after that, with no bad sample in between. Silence proves nothing.

use std::collections::BTreeMap;

use rollcall_ident::Fence;

use super::Violation;

/// The coordinator times the soak on the leader's clock, which may drift.
const CLOCK_TOLERANCE_MS: u64 = 100;

/// The samples of every step, by fence. Fences are unique across nodes and groups.
pub struct Soaks {
    min_healthy_ms: u64,
    steps: BTreeMap<Fence, Samples>,
}

#[derive(Default)]
struct Samples {
    node: String,
    /// The process and the start time of the current run of good samples.
    good_since: Option<(u32, u64)>,
    first_good_ms: Option<u64>,
    /// The longest time that a run of good samples has covered.
    longest_ms: u64,
    /// An agent crash loses the outbox, so the log may never learn of a bad sample before it.
    agent_crashed: bool,
}

impl Soaks {
    /// Creates the check for this soak length.
    pub fn new(min_healthy_ms: u64) -> Self {
        Self { min_healthy_ms, steps: BTreeMap::new() }
    }

    /// Records a sample that ended at `at_ms`. `healthy_pid` is `None` for a bad sample.
    pub fn sampled(&mut self, node: &str, fence: Fence, healthy_pid: Option<u32>, at_ms: u64) {
        let samples =
            self.steps.entry(fence).or_insert_with(|| Samples { node: node.to_owned(), ..Samples::default() });
        samples.good_since =
            healthy_pid.map(|pid| samples.good_since.filter(|(of, _)| *of == pid).unwrap_or((pid, at_ms)));
        if let Some((_, since_ms)) = samples.good_since {
            let first_ms = *samples.first_good_ms.get_or_insert(at_ms);
            let start_ms = if samples.agent_crashed { first_ms } else { since_ms };
            samples.longest_ms = samples.longest_ms.max(at_ms - start_ms);
        }
    }

    /// Records that a node's agent crashed.
    pub fn agent_crashed(&mut self, node: &str) {
        self.steps.values_mut().filter(|samples| samples.node == node).for_each(|samples| samples.agent_crashed = true);
    }

    /// Checks a soak that the log has just completed.
    pub fn check(&self, fence: Fence) -> Option<Violation> {
        let covered_ms = self.steps.get(&fence).map_or(0, |samples| samples.longest_ms);
        (covered_ms + CLOCK_TOLERANCE_MS < self.min_healthy_ms).then(|| {
            Violation::new(
                "I-05",
                format_args!("the soak of fence {fence} ended, but good samples cover {covered_ms} ms"),
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_complete(samples: &[(u64, Option<u32>)]) -> bool {
        let mut soaks = Soaks::new(1_000);
        samples.iter().for_each(|(at_ms, pid)| soaks.sampled("n1", Fence(5), *pid, *at_ms));
        soaks.check(Fence(5)).is_none()
    }

    #[test]
    fn soak_needs_unbroken_good_samples_of_one_process_until_its_end() {
        assert!(is_complete(&[(0, None), (100, Some(1)), (1_100, Some(1))]));
        assert!(!is_complete(&[(100, Some(1)), (600, Some(1))]), "silence follows");
        assert!(!is_complete(&[(100, Some(1)), (600, None), (1_100, Some(1))]), "a bad sample is in between");
        assert!(!is_complete(&[(100, Some(1)), (1_100, Some(2))]), "the process changed");
    }
}
