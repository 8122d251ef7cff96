//! Measures what reads cost a peer in CPU time, and how that grows with the cluster and with the watchers.

mod commands;
mod cpu_clock;
mod watchers;

use anyhow::Result;

use crate::builds::Builds;
use crate::comparison::{Baseline, Comparison, Ratio};
use crate::limit::Limit::AtMostTimes;
use crate::report::Findings;
use crate::row::{Figure, Row};
use crate::times::median;

/// Times the everyday commands in a small cluster, and in one of ten times its size.
pub async fn of_commands(builds: &Builds, quick: bool) -> Result<Findings> {
    Ok(Findings { rows: commands::measure(&builds.ours, quick).await? })
}

/// Times a step of a rollout with and without watchers.
pub async fn of_watchers(builds: &Builds, quick: bool) -> Result<Findings> {
    Ok(Findings { rows: watchers::measure(builds.ours.clone(), quick).await? })
}

/// The goal and the guard for the ratio of a cost to that under a lighter load.
#[derive(Debug, Clone, Copy)]
struct Growth {
    goal: f64,
    /// Without one, the goal is advisory.
    guard: Option<f64>,
}

impl Growth {
    /// Both lists have the milliseconds of each round.
    fn row(self, id: String, what: String, heavy: &[f64], light: &[f64]) -> Row {
        let figure = Figure::new(id, what, median(heavy.to_vec()), "ms").beside(median(light.to_vec()));
        let figure = figure.goal(AtMostTimes(self.goal));
        match self.guard {
            Some(most) => figure.guard(Comparison::new(Baseline::LighterLoad, Ratio::AtMost(most), heavy, light)),
            None => figure.advise(AtMostTimes(self.goal)),
        }
    }
}
