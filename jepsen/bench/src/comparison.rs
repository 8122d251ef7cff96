//! The only guard on speed or size that can fail a run: a limit on the ratio to a baseline from the same run.
//!
//! Both sides run in alternating rounds, and each pair of rounds gives a ratio. The spread of those ratios is the noise.

use serde::Serialize;

use crate::limit::Limit;

/// The systems with which a guard may compare. Ratios to anything else, such as curl, depend too much on the machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Baseline {
    Etcd,
    Ansible,
    /// The programs of `--beside`.
    OtherBuild,
    /// The CPU time of the same programs in a smaller cluster, or without watchers.
    LighterLoad,
}

/// An inclusive bound on a ratio. Unlike a [`Limit`], it can't bound an absolute value.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Ratio {
    AtMost(f64),
    AtLeast(f64),
}

/// A bound on a ratio, with the rounds that show its noise.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Comparison {
    baseline: Baseline,
    #[serde(skip)]
    allowed: Ratio,
    round_ratios: Vec<f64>,
}

impl Comparison {
    /// Pairs the figures of both sides, which are in the order of their rounds.
    pub fn new(baseline: Baseline, allowed: Ratio, ours: &[f64], theirs: &[f64]) -> Self {
        let round_ratios = ours.iter().zip(theirs).map(|(ours, theirs)| ours / theirs).collect();
        Self { baseline, allowed, round_ratios }
    }

    /// The bound, as a limit on a figure.
    pub fn limit(&self) -> Limit {
        match self.allowed {
            Ratio::AtMost(most) => Limit::AtMostTimes(most),
            Ratio::AtLeast(least) => Limit::AtLeastTimes(least),
        }
    }

    /// Whether at least three quarters of the pairs are outside the bound. One outlier can't cause that.
    pub fn is_beyond_noise(&self) -> bool {
        let is_within = |ratio: f64| match self.allowed {
            Ratio::AtMost(most) => ratio <= most,
            Ratio::AtLeast(least) => ratio >= least,
        };
        let within_count = self.round_ratios.iter().filter(|ratio| is_within(**ratio)).count();
        4 * within_count <= self.round_ratios.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn three_quarters_of_the_pairs_must_be_outside_the_bound() {
        for (allowed, worse) in [(Ratio::AtMost(1.1), 12.0), (Ratio::AtLeast(0.9), 8.0)] {
            for (pair_count, needed_count) in [(1, 1), (2, 2), (3, 3), (5, 4), (8, 6)] {
                let theirs = vec![10.0; pair_count];
                for worse_count in 0..=pair_count {
                    let mut ours = theirs.clone();
                    ours[..worse_count].fill(worse);
                    let comparison = Comparison::new(Baseline::Etcd, allowed, &ours, &theirs);
                    assert_eq!(comparison.is_beyond_noise(), worse_count >= needed_count, "{comparison:?}");
                }
            }
        }
    }

    #[test]
    fn machine_that_slows_down_does_not_hide_a_regression() {
        let comparison = Comparison::new(Baseline::Etcd, Ratio::AtMost(1.1), &[12.0, 24.0, 48.0], &[10.0, 20.0, 40.0]);
        assert!(comparison.is_beyond_noise());
    }
}
