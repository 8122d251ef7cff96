//! Stable sorts that share one copy of the algorithm.
//!
//! The compiler makes a copy of the standard library's sort for each type and each closure, and that sort is large. These
//! methods sort positions through a trait object, and then move the items. Their results equal those of `slice::sort`.

use std::cmp::Ordering;

/// Sorts a slice. Equal items keep their order.
pub trait StableSort<T> {
    /// Like `slice::sort`.
    fn stable_sort(&mut self)
    where
        T: Ord;

    /// Like `slice::sort_by`.
    fn stable_sort_by(&mut self, compare: impl FnMut(&T, &T) -> Ordering);

    /// Like `slice::sort_by_cached_key`: it computes each key at most once.
    fn stable_sort_by_key<K: Ord>(&mut self, key_of: impl FnMut(&T) -> K);
}

impl<T> StableSort<T> for [T] {
    fn stable_sort(&mut self)
    where
        T: Ord,
    {
        self.stable_sort_by(T::cmp);
    }

    fn stable_sort_by(&mut self, mut compare: impl FnMut(&T, &T) -> Ordering) {
        if self.len() > 1 {
            let sources = sorted_positions(self.len(), &mut |left, right| compare(&self[left], &self[right]));
            rearrange(self, sources);
        }
    }

    fn stable_sort_by_key<K: Ord>(&mut self, mut key_of: impl FnMut(&T) -> K) {
        if self.len() > 1 {
            let mut keys = Vec::with_capacity(self.len());
            for item in &*self {
                keys.push(key_of(item));
            }
            rearrange(self, sorted_positions(keys.len(), &mut |left, right| keys[left].cmp(&keys[right])));
        }
    }
}

fn sorted_positions(len: usize, compare: &mut dyn FnMut(usize, usize) -> Ordering) -> Vec<usize> {
    let mut positions: Vec<usize> = (0..len).collect();
    positions.sort_by(|left, right| compare(*left, *right));
    positions
}

/// Moves the item at `sources[position]` to each `position`, one cycle of the permutation after the other.
fn rearrange<T>(items: &mut [T], mut sources: Vec<usize>) {
    for start in 0..items.len() {
        let mut position = start;
        while sources[position] != start {
            let source = std::mem::replace(&mut sources[position], position);
            items.swap(position, source);
            position = source;
        }
        sources[position] = position;
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn results_equal_those_of_the_standard_library(pairs in prop::collection::vec((0u8..6, any::<u8>()), 0..80)) {
            let mut expected = pairs.clone();
            expected.sort_by_key(|(key, _)| *key);
            let mut by_key = pairs.clone();
            by_key.stable_sort_by_key(|(key, _)| *key);
            prop_assert_eq!(&by_key, &expected);
            let mut by_comparison = pairs.clone();
            by_comparison.stable_sort_by(|left, right| left.0.cmp(&right.0));
            prop_assert_eq!(&by_comparison, &expected);
            let mut whole = pairs;
            whole.stable_sort();
            expected.sort_unstable();
            prop_assert_eq!(whole, expected);
        }
    }
}
