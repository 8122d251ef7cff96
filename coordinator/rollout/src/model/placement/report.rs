//! What a member says about its replica sets.

use bincode::{Decode, Encode};
use rollcall_ident::{Digest, SetNames};

/// A member's statement on its replica sets.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub enum SetReport {
    /// It says nothing.
    #[default]
    Missing,
    /// It belongs to these sets.
    Named(SetNames),
    /// Why its statement can't be used.
    Unreadable(String),
    /// Only in the log: `Named`, as the difference from its last report.
    Changed {
        /// The new sets.
        added: Vec<String>,
        /// The sets that it has left.
        removed: Vec<String>,
        /// The digest of the result. A change to another list than the expected one makes the sets unknown.
        result: Digest,
    },
}

impl SetReport {
    /// This report as it enters the log after `last`. Names that both have are left out.
    #[must_use]
    pub fn relative_to(&self, last: &Self) -> Self {
        let (Self::Named(now), Self::Named(before)) = (self, last) else { return self.clone() };
        let [added, removed]: [Vec<String>; 2] =
            [now.without(before).cloned().collect(), before.without(now).cloned().collect()];
        if added.len() + removed.len() > now.as_slice().len() {
            return self.clone();
        }
        Self::Changed { added, removed, result: digest_of(now) }
    }

    /// The reverse of [`Self::relative_to`]. Applying a change twice has no further effect.
    pub(crate) fn resolved(&self, last: &Self) -> Self {
        let names = match (self, last) {
            (Self::Changed { result, .. }, Self::Named(before)) if digest_of(before) == *result => Some(before.clone()),
            (Self::Changed { added, removed, result }, Self::Named(before)) => {
                let kept = before.as_slice().iter().filter(|name| removed.binary_search(name).is_err());
                SetNames::new(kept.chain(added)).ok().filter(|names| digest_of(names) == *result)
            }
            (Self::Changed { .. }, _) => None,
            _ => return self.clone(),
        };
        names.map_or_else(|| Self::Unreadable("its reports arrived out of order".to_owned()), Self::Named)
    }

    /// The sets that count after this report. A member that is down may have forgotten some, so it keeps the `earlier` ones.
    pub(crate) fn known(&self, earlier: Option<&SetNames>) -> Option<SetNames> {
        match (self, earlier) {
            (Self::Named(names), Some(earlier)) => earlier.union(names).ok(),
            (Self::Named(names), None) => Some(names.clone()),
            (Self::Missing, _) => earlier.cloned(),
            (Self::Unreadable(_) | Self::Changed { .. }, _) => None,
        }
    }
}

/// Names have no control character, so a line break separates them.
fn digest_of(names: &SetNames) -> Digest {
    Digest(*blake3::hash(names.as_slice().join("\n").as_bytes()).as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn named(numbers: std::ops::Range<u32>) -> SetReport {
        SetReport::Named(SetNames::new(numbers.map(|number| format!("orders-{number}"))).unwrap())
    }

    #[test]
    fn only_the_change_enters_the_log() {
        let (before, now) = (named(0..1_000), named(1..1_001));
        for (report, most_bytes) in [(&before, 50), (&now, 80)] {
            let change = report.relative_to(&before);
            assert!(bincode::sealed_len(&change) <= most_bytes, "{change:?}");
            assert_eq!(change.resolved(&before), *report);
            assert_eq!(change.resolved(report), *report, "a duplicate");
        }
    }

    #[test]
    fn change_to_another_list_makes_the_sets_unknown() {
        let change = named(0..11).relative_to(&named(0..10));
        for last in [named(1..10), SetReport::Missing] {
            assert_eq!(change.resolved(&last).known(None), None);
        }
    }
}
