//! A simulated Prometheus. It evaluates three rules against the true condition of the first group's members.

use std::collections::{BTreeMap, BTreeSet};

use crate::alerts::AlertName;

/// How often it repeats each alert, or its end.
pub const RESEND_MS: u64 = 3_000;

/// How long an Alertmanager keeps an alert that is not repeated.
pub const LIFETIME_MS: u64 = 4 * RESEND_MS;

/// How long the alert of a planned restart fires. The soak and the grace together are longer.
pub const RESTART_MS: u64 = 2_000;

/// The `for` of the heartbeat and of the error rate.
const PENDING_MS: u64 = 1_000;

/// An alert's name, and its label `node`.
pub type Labels = (AlertName, String);

/// What it sends to each Alertmanager at one time.
#[derive(Default)]
pub struct Notification {
    /// The alerts that it sends, with their starts.
    pub sent: BTreeMap<Labels, u64>,
    /// The alerts whose end it sends.
    pub ended: Vec<Labels>,
}

/// The conditions, and the alerts that follow from them. Times are those of the run.
#[derive(Default)]
pub struct Prometheus {
    /// The members that run a release which makes errors, each with the time since when.
    pub failing_since_ms: BTreeMap<String, u64>,
    /// When each member has last restarted for a step.
    pub restarted_at_ms: BTreeMap<String, u64>,
    /// It is dead before this time, and then starts without its alerts.
    pub started_at_ms: u64,
    alerts: BTreeMap<Labels, Known>,
}

#[derive(Default)]
struct Known {
    /// `None` once it has ended.
    start_ms: Option<u64>,
    next_resend_ms: u64,
}

impl Prometheus {
    /// Evaluates the rules, and returns what it sends.
    pub fn evaluate(&mut self, now_ms: u64) -> Option<Notification> {
        if now_ms < self.started_at_ms + PENDING_MS {
            self.alerts.clear();
            return None;
        }
        let failing = self.failing_since_ms.iter().filter(|(_, since_ms)| now_ms >= *since_ms + PENDING_MS);
        let restarting = self.restarted_at_ms.iter().filter(|(_, at_ms)| now_ms < *at_ms + RESTART_MS);
        let mut firing = BTreeSet::from([(AlertName::Watchdog, String::new())]);
        firing.extend(failing.map(|(node, _)| (AlertName::ErrorRate, node.clone())));
        firing.extend(restarting.map(|(node, _)| (AlertName::Restarting, node.clone())));
        for labels in &firing {
            self.alerts.entry(labels.clone()).or_default();
        }
        let mut notification = Notification::default();
        for (labels, known) in &mut self.alerts {
            let start_ms = firing.contains(labels).then(|| known.start_ms.unwrap_or(now_ms));
            if start_ms != known.start_ms || now_ms >= known.next_resend_ms {
                *known = Known { start_ms, next_resend_ms: now_ms + RESEND_MS };
                match start_ms {
                    Some(start_ms) => drop(notification.sent.insert(labels.clone(), start_ms)),
                    None => notification.ended.push(labels.clone()),
                }
            }
        }
        Some(notification)
    }
}
