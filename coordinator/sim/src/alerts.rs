//! Derives a run's alerts and the failures of its Alertmanagers from its seed.

use rand::Rng as _;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rollcall_proto::v1;

use crate::schedule::{Fault, Kind};
use crate::setup::{Setup, stream};

/// How many Alertmanagers a run has.
pub const ALERTMANAGERS: usize = 2;

/// How long an Alertmanager must have run before its answer counts. It has its alerts again within this time.
pub const MIN_UPTIME_MS: u64 = 4_000;

/// An alert that concerns the first group.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::Display)]
pub enum AlertName {
    /// It only holds steps.
    Incident,
    /// It also fails the rollout.
    ErrorRate,
}

/// How an Alertmanager fails. It restarts afterwards, without its alerts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outage {
    /// It refuses connections.
    Down,
    /// It never answers.
    Hangs,
    /// It takes each request, and its answer is lost.
    LosesAnswers,
}

/// What a run with alerts has beside its schedule.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Alerts {
    /// The first group's `alert_watch_time`.
    pub watch_ms: u64,
    /// Whether the leader's clock is right, and nothing delays its entries. Only then is the age of an answer bounded.
    pub is_leader_timely: bool,
}

impl Alerts {
    /// Draws them, if the run has alerts.
    pub(crate) fn draw(seed: u64, peers: usize, kinds: &[Kind]) -> Option<Self> {
        use Kind::{Amnesia, Clock, Disk, Loss, OneWay, Partition, Slow, Stall};
        let delays = |kind: &Kind| {
            matches!(kind, Clock | Disk)
                || (peers > 1 && matches!(kind, Amnesia | Loss | OneWay | Partition | Slow | Stall))
        };
        kinds.contains(&Kind::Alerts).then(|| Self {
            watch_ms: if stream(seed, "alerts").random() { 3_000 } else { 0 },
            is_leader_timely: !kinds.iter().any(delays),
        })
    }

    /// Adds the lists of alerts to the first group's policy.
    pub(crate) fn extend(self, policy: v1::Policy) -> v1::Policy {
        let list = |matchers: String| Some(v1::StringList { values: vec![matchers] });
        v1::Policy {
            silence_alerts: list(r#"node="{{node}}""#.to_owned()),
            hold_on_alerts: list(format!("alertname={}", AlertName::Incident)),
            fail_on_alerts: list(format!("alertname={}", AlertName::ErrorRate)),
            alert_watch_time_ms: Some(self.watch_ms),
            ..policy
        }
    }
}

/// Draws alerts that flap or last, and outages of one Alertmanager or of all.
pub(crate) fn draw_events(setup: &Setup) -> Vec<(u64, Fault)> {
    let rng = &mut stream(setup.seed, "alert events");
    let mut events = Vec::new();
    let mut at_ms = rng.random_range(0..4_000);
    while setup.alerts.is_some() && at_ms < setup.faults_ms {
        let for_ms = rng.random_range(5_000..20_000);
        match rng.random_range(0..5) {
            0 => events.push((at_ms, draw_outage(rng.random_range(0..ALERTMANAGERS), for_ms, rng))),
            1 => {
                events.extend((0..ALERTMANAGERS).map(|which| (at_ms, draw_outage(which, for_ms, rng))));
                events.push((at_ms + 200, draw_alert(for_ms, rng)));
            }
            2 => events.push((at_ms, draw_alert(for_ms, rng))),
            _ => {
                let (period_ms, times) = (rng.random_range(600..6_000), rng.random_range(1..5));
                let flap = draw_alert(period_ms / 2, rng);
                events.extend((0..times).map(|time| (at_ms + time * period_ms, flap.clone())));
            }
        }
        at_ms += rng.random_range(5_000..25_000);
    }
    events
}

fn draw_alert(for_ms: u64, rng: &mut StdRng) -> Fault {
    let name = if rng.random_bool(0.7) { AlertName::Incident } else { AlertName::ErrorRate };
    Fault::FireAlert { name, only_on: rng.random_bool(0.3).then(|| rng.random_range(0..ALERTMANAGERS)), for_ms }
}

fn draw_outage(which: usize, for_ms: u64, rng: &mut StdRng) -> Fault {
    let outages = [Outage::Down, Outage::Down, Outage::Hangs, Outage::LosesAnswers];
    Fault::FailAlertmanager { which, outage: *outages.choose(rng).expect("the list is not empty"), for_ms }
}
