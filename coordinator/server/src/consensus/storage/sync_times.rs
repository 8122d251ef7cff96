//! Measures the log's syncs for the metrics, for `doctor` and for the failure detector.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};
use tokio::time::Instant;

/// BOUND: syncs that the median is taken from. A few spikes don't move it, and a lasting change soon does.
const RECENT: usize = 15;

/// The durations of the log's syncs. Clones share their state.
#[derive(Debug, Clone)]
pub struct SyncTimes {
    histogram: Histogram,
    recent: Arc<Mutex<Recent>>,
}

#[derive(Debug, Default)]
struct Recent {
    finished: VecDeque<Duration>,
    in_progress_since: Option<Instant>,
}

impl Default for SyncTimes {
    fn default() -> Self {
        // From 0.125 ms to 16 s.
        Self { histogram: Histogram::new(exponential_buckets(0.000_125, 2.0, 18)), recent: Arc::default() }
    }
}

impl SyncTimes {
    /// All syncs since the log was opened, in seconds.
    pub fn histogram(&self) -> &Histogram {
        &self.histogram
    }

    /// The median of the latest syncs; zero before the first.
    pub fn recent_median(&self) -> Duration {
        let mut sorted = Vec::from(self.lock().finished.clone());
        sorted.sort_unstable();
        sorted.get(sorted.len().saturating_sub(1) / 2).copied().unwrap_or_default()
    }

    /// How long the current sync has been running.
    pub fn in_progress_for(&self) -> Option<Duration> {
        self.lock().in_progress_since.map(|since| since.elapsed())
    }

    pub(super) fn begin(&self) {
        self.lock().in_progress_since = Some(Instant::now());
    }

    pub(super) fn end(&self) {
        let mut recent = self.lock();
        let Some(duration) = recent.in_progress_since.take().map(|since| since.elapsed()) else { return };
        self.histogram.observe(duration.as_secs_f64());
        recent.finished.truncate(RECENT - 1);
        recent.finished.push_front(duration);
    }

    fn lock(&self) -> MutexGuard<'_, Recent> {
        self.recent.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
