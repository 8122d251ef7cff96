//! Remembers archives that have the wrong digest, so that retries do not download them over and over.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use crate::tools::releases::SourceDigests;

/// How long such an archive is left alone at first. The time doubles whenever it turns out to be the same.
const FIRST_WAIT: Duration = Duration::from_secs(60);
const LONGEST_WAIT: Duration = Duration::from_secs(3600);

/// The archives, by URL.
#[derive(Debug, Default)]
pub(super) struct Mismatches(BTreeMap<String, Mismatch>);

#[derive(Debug)]
pub(super) struct Mismatch {
    pub found: SourceDigests,
    /// The headers that change when the file is replaced.
    pub version: String,
    at: Instant,
    wait: Duration,
}

impl Mismatches {
    /// What is known about an archive, unless it is due for another download.
    pub fn current(&self, url: &str, now: Instant) -> Option<&Mismatch> {
        self.0.get(url).filter(|known| now < known.at + known.wait)
    }

    /// The digests of an archive at its last download.
    pub fn last_found(&self, url: &str) -> Option<SourceDigests> {
        self.0.get(url).map(|known| known.found)
    }

    pub fn note(&mut self, url: String, found: SourceDigests, version: String, now: Instant) {
        // BOUND: an archive that is no longer wanted is forgotten.
        self.0.retain(|_, known| now < known.at + 2 * LONGEST_WAIT);
        let known = self.0.get(&url).filter(|known| known.found == found);
        let wait = known.map_or(FIRST_WAIT, |known| LONGEST_WAIT.min(2 * known.wait));
        self.0.insert(url, Mismatch { found, version, at: now, wait });
    }
}

#[cfg(test)]
mod tests {
    use rollcall_ident::Digest;

    use super::*;

    #[test]
    fn wait_doubles_from_a_minute_to_an_hour() {
        let (mut mismatches, mut now) = (Mismatches::default(), Instant::now());
        let found = SourceDigests { blake3: Digest([1; 32]), sha256: None };
        for minutes in [1, 2, 4, 8, 16, 32, 60, 60] {
            mismatches.note("url".to_owned(), found, String::new(), now);
            now += Duration::from_secs(60 * minutes);
            assert!(mismatches.current("url", now - Duration::from_secs(1)).is_some());
            assert!(mismatches.current("url", now).is_none());
        }
    }
}
