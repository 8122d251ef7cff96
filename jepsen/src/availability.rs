//! Each member's outages, role and release over time, as sampled from outside.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

/// One sample of one member.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Look {
    /// Why the member is unhealthy, or `None` if it is healthy.
    pub ailment: Option<String>,
    /// Whether it is a primary, if known.
    pub primary: Option<bool>,
    /// The release that it runs, if known.
    pub release: Option<String>,
    /// Its process id, if known.
    pub pid: Option<u32>,
}

/// A time in which a member was not healthy.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Outage {
    /// The member's name.
    pub member: String,
    /// The time of the first bad sample.
    pub from: Duration,
    /// The time of the next good sample, or `None` while the outage lasts.
    pub to: Option<Duration>,
    /// The problem that the first bad sample found.
    pub why: String,
}

/// A summary of all samples.
#[derive(Debug, Clone, Default)]
pub struct Availability {
    /// The number of samples of each member.
    pub looks: BTreeMap<String, u64>,
    /// Outages, ordered by start.
    pub outages: Vec<Outage>,
    /// Changes of role, in order.
    pub roles: Vec<(Duration, String, bool)>,
    /// The latest sample of each member. Role, release and process id keep their last known values.
    pub latest: BTreeMap<String, Look>,
}

impl Availability {
    /// Adds a sample that ended at `at`.
    pub fn add(&mut self, at: Duration, member: &str, look: Look) {
        *self.looks.entry(member.to_owned()).or_default() += 1;
        let open = self.outages.iter_mut().rev().find(|outage| outage.member == member && outage.to.is_none());
        match (&look.ailment, open) {
            (Some(why), None) => {
                self.outages.push(Outage { member: member.to_owned(), from: at, to: None, why: why.clone() });
            }
            (None, Some(outage)) => outage.to = Some(at),
            (Some(_), Some(_)) | (None, None) => {}
        }
        let latest = self.latest.entry(member.to_owned()).or_default();
        if let Some(primary) = look.primary
            && latest.primary != Some(primary)
        {
            self.roles.push((at, member.to_owned(), primary));
        }
        *latest = Look {
            ailment: look.ailment,
            primary: look.primary.or(latest.primary),
            release: look.release.or_else(|| latest.release.take()),
            pid: look.pid.or(latest.pid),
        };
    }

    /// Whether the member was a primary at that time, as last seen before it.
    pub fn was_primary(&self, member: &str, at: Duration) -> Option<bool> {
        self.roles.iter().rev().find(|(when, whose, _)| whose == member && *when <= at).map(|(_, _, primary)| *primary)
    }

    /// The number of members that are healthy now.
    pub fn healthy_count(&self) -> usize {
        self.latest.values().filter(|look| look.ailment.is_none()).count()
    }

    /// The outages that had not ended before `from`.
    pub fn outages_since(&self, from: Duration) -> Vec<Outage> {
        self.outages.iter().filter(|outage| outage.to.is_none_or(|to| to > from)).cloned().collect()
    }
}

/// An [`Availability`] shared between the samplers and their readers.
#[derive(Debug, Clone, Default)]
pub struct SharedAvailability(Arc<Mutex<Availability>>);

impl SharedAvailability {
    /// Adds a sample.
    pub fn add(&self, at: Duration, member: &str, look: Look) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).add(at, member, look);
    }

    /// Runs a query without copying the data.
    pub fn ask<T>(&self, question: impl FnOnce(&Availability) -> T) -> T {
        question(&self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// Copies the data.
    pub fn snapshot(&self) -> Availability {
        self.ask(Clone::clone)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn bad() -> Look {
        Look { ailment: Some("does not answer".into()), ..Look::default() }
    }

    #[test]
    fn outage_lasts_from_the_first_bad_to_the_next_good_sample() {
        let mut seen = Availability::default();
        let at = Duration::from_millis;
        for (ms, look) in [(0, Look::default()), (50, bad()), (100, bad()), (150, Look::default()), (200, bad())] {
            seen.add(at(ms), "a", look);
        }
        let spans: Vec<_> = seen.outages.iter().map(|outage| (outage.from, outage.to)).collect();
        assert_eq!(spans, [(at(50), Some(at(150))), (at(200), None)]);
        assert_eq!(seen.outages_since(at(160)).len(), 1);
    }

    #[test]
    fn a_role_holds_until_another_one_is_found() {
        let mut seen = Availability::default();
        let role = |primary| Look { primary: Some(primary), ..Look::default() };
        seen.add(Duration::from_secs(1), "a", role(true));
        seen.add(Duration::from_secs(2), "a", bad());
        seen.add(Duration::from_secs(3), "a", role(false));
        assert_eq!(seen.was_primary("a", Duration::from_millis(500)), None);
        assert_eq!(seen.was_primary("a", Duration::from_millis(2_500)), Some(true));
        assert_eq!(seen.was_primary("a", Duration::from_secs(3)), Some(false));
    }
}
