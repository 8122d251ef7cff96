//! The programs that a run measures: this build, and the one of `--beside`.

use std::path::Path;

use anyhow::{Context, Result};
use rollcall_harness::binaries::Binaries;

use crate::rounds::Rounds;

/// How often each build runs to compare a size, which varies less than a time.
pub const SIZE_PAIRS: usize = 3;

/// This build, and the other one if there is one.
pub struct Builds {
    pub ours: Binaries,
    other: Option<Binaries>,
    quick: bool,
}

impl Builds {
    /// Finds the programs of both builds. In a quick run, each measurement has one round.
    pub fn find(other_folder: Option<&Path>, quick: bool) -> Result<Self> {
        let find_other = |folder: &Path| Binaries::in_folder(&std::path::absolute(folder)?);
        let other = other_folder.map(find_other).transpose().context("--beside")?;
        Ok(Self { ours: Binaries::find()?, other, quick })
    }

    /// Whether `--beside` was set.
    pub fn has_other(&self) -> bool {
        self.other.is_some()
    }

    /// Measures both builds in turn, `pair_count` times each. Without another build, measures this one once.
    pub async fn alternate<T, F>(&self, pair_count: usize, measure: impl Fn(Binaries) -> F) -> Result<Rounds<T>>
    where
        F: Future<Output = Result<T>>,
    {
        self.repeat(if self.has_other() { pair_count } else { 1 }, measure).await
    }

    /// Like [`Self::alternate`], but has `round_count` rounds without another build too.
    pub async fn repeat<T, F>(&self, round_count: usize, measure: impl Fn(Binaries) -> F) -> Result<Rounds<T>>
    where
        F: Future<Output = Result<T>>,
    {
        let mut ours = Vec::new();
        let mut theirs = Vec::new();
        for round in 0..if self.quick { 1 } else { round_count } {
            let mut sides = vec![(&self.ours, &mut ours)];
            sides.extend(self.other.as_ref().map(|other| (other, &mut theirs)));
            // ORDER: a machine that slows down must not favour the same build in every pair.
            if round % 2 == 1 {
                sides.reverse();
            }
            for (build, results) in sides {
                let measured = measure(build.clone()).await;
                results.push(measured.with_context(|| format!("with the programs in {}", build.folder.display()))?);
            }
        }
        Ok(Rounds { ours, theirs })
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::future::ready;

    use super::*;

    /// Each result names the build, and counts the earlier measurements.
    async fn three_pairs(other: Option<&str>, quick: bool) -> [String; 2] {
        let build = |name: &str| Binaries { coordinator: name.into(), node: name.into(), folder: name.into() };
        let builds = Builds { ours: build("new"), other: other.map(build), quick };
        let count = Cell::new(0);
        let measure =
            |build: Binaries| ready(Ok(format!("{}{}", build.folder.display(), count.replace(count.get() + 1))));
        let rounds = builds.alternate(3, measure).await.unwrap();
        [rounds.ours.join(" "), rounds.theirs.join(" ")]
    }

    #[tokio::test]
    async fn builds_go_first_in_turn() {
        assert_eq!(three_pairs(Some("old"), false).await, ["new0 new3 new4", "old1 old2 old5"]);
    }

    #[tokio::test]
    async fn quick_run_or_single_build_has_one_round() {
        assert_eq!(three_pairs(Some("old"), true).await, ["new0", "old1"]);
        assert_eq!(three_pairs(None, false).await, ["new0", ""]);
    }
}
