//! The reasons why the alert gate holds a step.

use std::fmt;

use bincode::{Decode, Encode};

use super::Alert;

/// Why a step waits for Alertmanager.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, strum::IntoStaticStr, strum::VariantNames)]
#[strum(serialize_all = "snake_case")]
pub enum AlertWait {
    /// An alert that the group's policy lists is firing. Remedy: The alert ends or is silenced, or you run `rollcall rollout
    /// pass-alert`.
    ///
    /// `None` stands for the alerts beyond the listed ones.
    AlertFiring(Option<Box<Alert>>),
    /// The leader is asking Alertmanager which alerts fire. Remedy: Alertmanager answers.
    AlertsAsked,
    /// The leader has no usable answer from any Alertmanager. `explain` says why. Remedy: One answers.
    AlertsUnknown(String),
    /// The group's policy lists alerts, but no Alertmanager is connected. Remedy: An admin connects one, or you empty the
    /// lists.
    AlertmanagerMissing,
    /// After its first and its last member, the rollout waits to see whether an alert begins to fire. Remedy: The silence's
    /// grace period passes, and then `alert_watch_time`.
    AlertWatch {
        /// It is the watch at the end of the rollout, and not that of the first member.
        is_last: bool,
    },
    /// The watch's time is over, but one of Rollcall's silences can hide its alerts. `explain` names it. Remedy: That turn and
    /// its grace end. Since feature level 8.
    AlertWatchSilenced(String),
    /// The watch's time is over, and Prometheus has not repeated the heartbeat since. Remedy: Prometheus repeats it. If it has
    /// died, the alerts become unknown. Since feature level 8.
    AlertWatchHeartbeat(String),
}

impl AlertWait {
    /// Whether the wait ends although nobody repairs the monitoring, so that it needs no deadline.
    pub(crate) fn is_expected(&self) -> bool {
        matches!(
            self,
            Self::AlertFiring(_) | Self::AlertWatch { .. } | Self::AlertWatchSilenced(_) | Self::AlertWatchHeartbeat(_)
        )
    }
}

/// It completes the sentence "it waits on …".
impl fmt::Display for AlertWait {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::AlertFiring(Some(alert)) => write!(f, "the end of {alert}"),
            Self::AlertFiring(None) => f.write_str("the end of more alerts than Rollcall lists"),
            Self::AlertsAsked => f.write_str("the answer of Alertmanager"),
            Self::AlertsUnknown(problem) => write!(f, "an answer from Alertmanager: {problem}"),
            Self::AlertmanagerMissing => f.write_str("an Alertmanager: none is connected"),
            Self::AlertWatch { is_last: false } => f.write_str("the watch for alerts after the first member"),
            Self::AlertWatch { is_last: true } => f.write_str("the watch for alerts after the last member"),
            Self::AlertWatchSilenced(comment) => {
                write!(f, "the end of a silence that can hide the watched alerts: {comment}")
            }
            Self::AlertWatchHeartbeat(heartbeat) => {
                write!(f, "the next heartbeat {heartbeat}, which shows that Prometheus still runs")
            }
        }
    }
}
