//! Tracks the revisions that recoveries skipped. A recovered cluster continues far above its last revision, and
//! retention must not count that gap.

use bincode::{Decode, Encode};
use rollcall_ident::Revision;

/// The gaps, oldest first. BOUND: one per manual recovery.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub(super) struct GapsV1(Vec<(Revision, Revision)>);

impl GapsV1 {
    /// Records that no revision exists between the two given ones.
    pub fn note(&mut self, last_before: Revision, first_after: Revision) {
        if self.0.last().is_none_or(|(_, after)| *after < first_after) {
            self.0.push((last_before, first_after));
        }
    }

    /// Returns the revision that is `count` revisions before `at`, not counting gaps.
    pub fn before(&self, at: Revision, count: u64) -> Revision {
        let (mut at, mut left) = (at, count);
        for (last_before, first_after) in self.0.iter().rev() {
            if *first_after > at {
                continue;
            }
            let after = at.0 - first_after.0 + 1;
            if after > left {
                break;
            }
            left -= after;
            at = *last_before;
        }
        Revision(at.0.saturating_sub(left))
    }
}

#[cfg(test)]
mod tests {
    use bincode::Kind;

    use super::*;

    #[test]
    fn counting_back_skips_gaps() {
        let mut gaps = GapsV1::default();
        assert_eq!(gaps.before(Revision(50), 20), Revision(30));
        assert_eq!(gaps.before(Revision(50), 70), Revision(0));
        gaps.note(Revision(50), Revision(1_000));
        assert_eq!(gaps.before(Revision(1_004), 3), Revision(1_001));
        // 1004 down to 1000 are five revisions, and 50 precedes them.
        assert_eq!(gaps.before(Revision(1_004), 5), Revision(50));
        assert_eq!(gaps.before(Revision(1_004), 25), Revision(30));
        gaps.note(Revision(1_009), Revision(2_000));
        gaps.note(Revision(1_009), Revision(2_000));
        assert_eq!(gaps.before(Revision(2_000), 11), Revision(50));
        assert_eq!(gaps.before(Revision(2_000), 1_000), Revision(0));
    }

    /// These bytes are stored on disks and must never change.
    #[test]
    fn golden_bytes_of_version_1() {
        let mut gaps = GapsV1::default();
        gaps.note(Revision(50), Revision(1_000));
        let sealed = bincode::seal(Kind::HISTORY, &gaps);
        assert_eq!(&sealed[12..], [1, 50, 251, 232, 3]);
    }
}
