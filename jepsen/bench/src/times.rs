//! Statistics over measured durations.

use std::time::Duration;

/// Sorted durations.
#[derive(Debug, Clone, Default)]
pub struct Times(Vec<Duration>);

impl Times {
    /// Sorts the samples.
    pub fn new(mut times: Vec<Duration>) -> Self {
        times.sort_unstable();
        Self(times)
    }

    /// The number of samples.
    pub fn count(&self) -> usize {
        self.0.len()
    }

    /// The nearest-rank percentile. Zero if there are no samples.
    pub fn percentile(&self, percent: f64) -> Duration {
        let count = self.0.len();
        let above = (count as f64 * (100.0 - percent) / 100.0).floor() as usize;
        self.0.get(count.saturating_sub(above + 1)).copied().unwrap_or_default()
    }

    /// The percentile in milliseconds.
    pub fn percentile_ms(&self, percent: f64) -> f64 {
        ms(self.percentile(percent))
    }
}

/// Converts a duration to milliseconds.
pub fn ms(duration: Duration) -> f64 {
    duration.as_secs_f64() * 1_000.0
}

/// The lower median. Zero if there are no values.
pub fn median(mut values: Vec<f64>) -> f64 {
    values.sort_by(f64::total_cmp);
    values.get(values.len().saturating_sub(1) / 2).copied().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percentiles_use_the_nearest_rank() {
        let times = Times::new((1..=200).rev().map(Duration::from_millis).collect());
        assert_eq!([50.0, 99.0, 100.0].map(|percent| times.percentile(percent).as_millis()), [100, 198, 200]);
        let ten = Times::new((1..=10).map(Duration::from_millis).collect());
        assert_eq!(ten.percentile(99.0), Duration::from_millis(10), "p99 of ten samples is the maximum");
        assert_eq!(Times::default().percentile(50.0), Duration::ZERO);
    }

    #[test]
    fn median_is_the_lower_middle_value() {
        assert_eq!(median(vec![3.0, 1.0, 2.0]), 2.0);
        assert_eq!(median(vec![4.0, 1.0]), 1.0);
        assert_eq!(median(Vec::new()), 0.0);
    }
}
