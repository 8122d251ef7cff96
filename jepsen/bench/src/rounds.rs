//! Turns the repeated measurements of one or two builds into rows.

use anyhow::{Context, Result};

use crate::comparison::{Baseline, Comparison, Ratio};
use crate::row::{Figure, Row};
use crate::times::median;

/// A time or a size may grow by 10% beside the other build.
pub const ALLOWED_GROWTH: Ratio = Ratio::AtMost(1.1);

/// The result of each round, in order.
pub struct Rounds<T> {
    pub ours: Vec<T>,
    /// Empty without `--beside`.
    pub theirs: Vec<T>,
}

impl<T> Rounds<T> {
    /// Selects a part of each result.
    pub fn map<U>(&self, select: impl Fn(&T) -> U) -> Rounds<U> {
        Rounds { ours: self.ours.iter().map(&select).collect(), theirs: self.theirs.iter().map(&select).collect() }
    }
}

impl Rounds<f64> {
    /// The row `ID.beside`, which guards the ratio of both builds' medians. `None` without another build.
    pub fn compare(&self, id: &str, what: &str, unit: &'static str, allowed: Ratio) -> Option<Row> {
        if self.theirs.is_empty() {
            return None;
        }
        let comparison = Comparison::new(Baseline::OtherBuild, allowed, &self.ours, &self.theirs);
        let what = format!("{what}, beside the other build");
        let figure = Figure::new(format!("{id}.beside"), what, median(self.ours.clone()), unit);
        Some(figure.beside(median(self.theirs.clone())).guard(comparison))
    }
}

impl Rounds<u64> {
    /// Like [`Rounds::compare`], for a size in bytes.
    pub fn compare_bytes(&self, id: &str, what: &str) -> Option<Row> {
        self.map(|bytes| *bytes as f64 / f64::from(1 << 20)).compare(id, what, "MiB", ALLOWED_GROWTH)
    }
}

impl Rounds<Vec<Row>> {
    /// This build's median row for each id. A round that breaks a guard on correctness takes precedence.
    pub fn median_rows(&self) -> Vec<Row> {
        let choose = |first: &Row| {
            let mut rows: Vec<&Row> = self.ours.iter().filter_map(|rows| find(rows, &first.figure.id)).collect();
            rows.sort_by(|left, right| left.figure.value.total_cmp(&right.figure.value));
            let broken = rows.iter().copied().find(|row| row.is_broken_in_every_run());
            broken.unwrap_or(rows[(rows.len() - 1) / 2]).clone()
        };
        self.ours.first().into_iter().flatten().map(choose).collect()
    }

    /// The [median rows](Self::median_rows), and a comparison with the other build for each of `size_ids`.
    pub fn rows_comparing(&self, size_ids: &[&str]) -> Result<Vec<Row>> {
        let mut rows = self.median_rows();
        for id in size_ids {
            let figure = &find(&rows, id).with_context(|| format!("{id} was not measured"))?.figure;
            let sizes = self.map(|round| find(round, id).map_or(f64::NAN, |row| row.figure.value));
            let compared = sizes.compare(id, &figure.what, figure.unit, ALLOWED_GROWTH);
            rows.extend(compared);
        }
        Ok(rows)
    }
}

fn find<'a>(rows: &'a [Row], id: &str) -> Option<&'a Row> {
    rows.iter().find(|row| row.figure.id == id)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::conditions::Conditions;
    use crate::limit::Limit::AtMost;
    use crate::summary::Summary;

    fn round(size: f64, lost: f64) -> Vec<Row> {
        vec![
            Figure::new("size", "memory", size, "MiB").advise(AtMost(1.0)),
            Figure::new("lost", "lost writes", lost, "").require(AtMost(0.0)),
        ]
    }

    fn exit_code(ours: Vec<Vec<Row>>, theirs: Vec<Vec<Row>>) -> u8 {
        let rows = Rounds { ours, theirs }.rows_comparing(&["size"]).unwrap();
        Summary::of(&rows, Conditions { quick: false, release: true }).exit_code(&[])
    }

    #[test]
    fn size_may_grow_by_a_tenth() {
        assert_eq!(exit_code(vec![round(110.0, 0.0); 3], vec![round(100.0, 0.0); 3]), 0);
        assert_eq!(exit_code(vec![round(111.0, 0.0); 3], vec![round(100.0, 0.0); 3]), 1);
    }

    #[test]
    fn one_incorrect_round_of_this_build_fails_the_run() {
        let correct = vec![round(1.0, 0.0); 3];
        let incorrect = vec![round(1.0, 0.0), round(1.0, 1.0), round(1.0, 0.0)];
        assert_eq!(exit_code(incorrect.clone(), correct.clone()), 1);
        assert_eq!(exit_code(correct, incorrect), 0);
    }

    #[test]
    fn single_build_has_only_its_median_rows() {
        let rounds = Rounds { ours: vec![round(3.0, 0.0), round(1.0, 0.0), round(2.0, 0.0)], theirs: Vec::new() };
        assert_eq!(rounds.rows_comparing(&["size"]).unwrap(), round(2.0, 0.0));
        assert!(rounds.rows_comparing(&["misspelt"]).is_err());
    }
}
