//! The time axis of the timeline. It shortens long waits, which would leave no room for the steps.

/// A phase is drawn at most this many times as long as a typical step.
const LONGEST_PHASE: u64 = 4;

/// Maps cluster time to a position between 0 and 1.
pub struct Axis {
    /// Each time at which a phase begins or ends, with the drawn length before it.
    marks: Vec<(u64, u64)>,
    /// The middle of each stretch that is drawn shorter than it was.
    cuts: Vec<u64>,
}

impl Axis {
    /// Each step is a list of phases, with their starts and ends.
    pub fn of(steps: &[Vec<(u64, u64)>]) -> Self {
        let mut lengths: Vec<u64> =
            steps.iter().map(|phases| phases.iter().map(|(from, to)| to - from).sum()).collect();
        lengths.retain(|length| *length > 0);
        lengths.sort_unstable();
        let typical_ms = lengths.get(lengths.len().saturating_sub(1) / 2).copied().unwrap_or(1);
        let phases = || steps.iter().flatten().copied();
        let mut times: Vec<u64> = phases().flat_map(<[u64; 2]>::from).collect();
        times.sort_unstable();
        times.dedup();
        let mut axis = Self { marks: Vec::from_iter(times.first().map(|first| (*first, 0))), cuts: Vec::new() };
        let mut drawn_ms = 0;
        for (start, end) in times.iter().copied().zip(times.iter().copied().skip(1)) {
            let is_idle = !phases().any(|(from, to)| from <= start && end <= to);
            let length_ms = match end - start {
                length_ms if is_idle && length_ms > typical_ms => typical_ms.div_ceil(2),
                length_ms => length_ms.min(LONGEST_PHASE * typical_ms),
            };
            axis.cuts.extend((length_ms < end - start).then_some(drawn_ms + length_ms / 2));
            drawn_ms += length_ms;
            axis.marks.push((end, drawn_ms));
        }
        axis
    }

    /// The position of a phase's start or end.
    pub fn position(&self, time_ms: u64) -> f64 {
        let index = self.marks.partition_point(|(time, _)| *time < time_ms);
        self.share(self.marks.get(index).map_or(0, |(_, drawn_ms)| *drawn_ms))
    }

    /// The positions at which time is left out.
    pub fn cuts(&self) -> impl Iterator<Item = f64> {
        self.cuts.iter().map(|drawn_ms| self.share(*drawn_ms))
    }

    /// The real time from the first start to the last end.
    pub fn length_ms(&self) -> u64 {
        self.marks.first().zip(self.marks.last()).map_or(0, |((first, _), (last, _))| last - first)
    }

    fn share(&self, drawn_ms: u64) -> f64 {
        drawn_ms as f64 / self.marks.last().map_or(1, |(_, total_ms)| (*total_ms).max(1)) as f64
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: u64 = 86_400_000;

    fn percent(share: f64) -> String {
        format!("{:.0}", share * 100.0)
    }

    #[test]
    fn pause_of_a_day_leaves_the_steps_their_width() {
        let axis = Axis::of(&[vec![(0, 10_000)], vec![(DAY, DAY + 10_000)]]);
        assert_eq!([0, 10_000, DAY, DAY + 10_000].map(|time| percent(axis.position(time))), ["0", "40", "60", "100"]);
        assert_eq!(axis.cuts().map(percent).collect::<Vec<_>>(), ["50"]);
        assert_eq!(axis.length_ms(), DAY + 10_000);
    }

    #[test]
    fn phase_that_hangs_leaves_the_other_steps_visible() {
        let axis = Axis::of(&[vec![(0, 10_000)], vec![(10_000, DAY)]]);
        assert_eq!(percent(axis.position(10_000)), "20");
    }

    #[test]
    fn steps_without_long_waits_keep_their_scale() {
        let axis = Axis::of(&[vec![(0, 10_000)], vec![(15_000, 20_000), (20_000, 40_000)]]);
        assert_eq!((percent(axis.position(15_000)).as_str(), axis.cuts().count()), ("38", 0));
    }
}
