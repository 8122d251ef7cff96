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

    /// The nearest-rank percentile. `None` if there are no samples.
    pub fn percentile(&self, percent: f64) -> Option<Duration> {
        let count = self.0.len();
        let above = (count as f64 * (100.0 - percent) / 100.0).floor() as usize;
        self.0.get(count.saturating_sub(above + 1)).copied()
    }

    /// The percentile in milliseconds. NaN if there are no samples, which no goal or guard accepts.
    pub fn percentile_ms(&self, percent: f64) -> f64 {
        self.percentile(percent).map_or(f64::NAN, ms)
    }
}

/// Converts a duration to milliseconds.
pub fn ms(duration: Duration) -> f64 {
    duration.as_secs_f64() * 1_000.0
}

/// The lower median. NaN if there are no values, or if one is NaN.
pub fn median(mut values: Vec<f64>) -> f64 {
    if values.iter().any(|value| value.is_nan()) {
        return f64::NAN;
    }
    values.sort_by(f64::total_cmp);
    values.get(values.len().saturating_sub(1) / 2).copied().unwrap_or(f64::NAN)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percentiles_use_the_nearest_rank() {
        let times = Times::new((1..=200).rev().map(Duration::from_millis).collect());
        assert_eq!([50.0, 99.0, 100.0].map(|percent| times.percentile(percent).unwrap().as_millis()), [100, 198, 200]);
        let ten = Times::new((1..=10).map(Duration::from_millis).collect());
        assert_eq!(ten.percentile(99.0), Some(Duration::from_millis(10)), "p99 of ten samples is the maximum");
    }

    #[test]
    fn median_is_the_lower_middle_value() {
        assert_eq!(median(vec![3.0, 1.0, 2.0]), 2.0);
        assert_eq!(median(vec![4.0, 1.0]), 1.0);
    }

    #[test]
    fn missing_samples_do_not_look_like_a_fast_result() {
        assert!(Times::default().percentile_ms(50.0).is_nan());
        assert!(median(Vec::new()).is_nan());
        assert!(median(vec![1.0, 2.0, f64::NAN]).is_nan());
    }
}
